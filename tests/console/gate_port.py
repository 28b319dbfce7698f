"""The admin port serves probes and browsers side by side, and bounds both."""

import socket
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from broker import free_port
from cluster import Cluster
from suite import wait_until
from web import Web, hold_forms, sent

REQUESTS_OF_USER = 32


def run(t):
    # Nothing listens at the advertised address, as inside a container whose port is mapped to another one.
    broker = t.broker({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}", "ringlog.console.remote.open": "true"})
    web = Web(broker)

    with t.case("the ready line ends with the console's address, and its thread starts with the first page"):
        assert f", console at http://127.0.0.1:{broker.admin_port}/console/\n" in broker.output()
        for path in ["/", "/console"]:
            assert web.get(path).says(302).headers["Location"] == "console/"
        assert console_nice(broker) is None
        web.post("topic-create", name="orders").says(303)
        assert console_nice(broker) >= 10

    with t.case("probes answer under any name, once for each connection"):
        foreign = web.sending(Host="load-balancer.example", Origin="http://other.example")
        for path in ["/health", "/ready/", "/in-sync?x=1", "/metrics"]:
            assert foreign.get(path).says(200).headers["Connection"] == "close"
        head = foreign.ask("HEAD", "/health").says(200)
        assert (head.text, head.headers["Content-Length"]) == ("", "3")
        assert foreign.post("/health").says(405).headers["Allow"] == "GET, HEAD"
        for path in ["/groups/none", "/consoles", "/groups/%zz"]:
            web.get(path).says(404)
        foreign.sending(Padding="x" * 9000).get("/health").says(400)
        for request, status in [(b"GET /health HTTP/1.0\r\n\r\n", b"200"), (b"\x00\x01 no HTTP\r\n\r\n", b"400")]:
            with sent(broker, request) as half_closed:
                half_closed.shutdown(socket.SHUT_WR)
                assert half_closed.recv(4096).split()[1] == status

    with t.case("a browser keeps its connection, and unknown pages and methods are refused"), closing(web.connect()) as connection:
        for method, path, status in [("GET", "topics", 200), ("HEAD", "topics", 200), ("GET", "console.css", 200), ("GET", "none", 404),
                                     ("GET", "topic-create?name=x", 405), ("DELETE", "topics", 405)]:
            connection.request(method, f"/console/{path}")
            response = connection.getresponse()
            response.read()
            assert (response.status, response.will_close) == (status, False), (path, response.status)
            assert "default-src 'self'" in response.headers["Content-Security-Policy"]

    with t.case("huge forms are refused"):
        web.post("topic-create", name="x" * (5 << 20)).says(413, "too large")
        web.ask("POST", "topic-create", "a&" * 100_000).says(413, "fields")
        with sent(broker, b"POST /console/topic-create HTTP/1.1\r\nContent-Length: 1000000000000\r\n\r\n") as huge:
            assert huge.recv(4096).startswith(b"HTTP/1.1 413 ")

    with t.case("slow browsers of one address take neither the places of probes nor those of others"):
        with ExitStack() as stack:
            statuses = hold_forms(stack, broker, "topic-create", 2 * REQUESTS_OF_USER, "127.0.0.2")
            assert statuses[:REQUESTS_OF_USER] == [100] * REQUESTS_OF_USER and 429 in statuses, statuses
            for _ in range(200):
                stack.enter_context(sent(broker, b"GET /console/ HTTP/1.1\r\nHo", "127.0.0.2"))
            wait_until(lambda: is_served(web, "/health") and is_served(web, "topics"), "a probe and another browser to be served")
        wait_until(lambda: is_served(web.at("127.0.0.2"), "topics"), "the places to be free again")

    with t.case("a stream ends when its browser leaves"):
        # Streams that went on would use up the requests of this user.
        for _ in range(REQUESTS_OF_USER + 1):
            wait_until(lambda: is_served(web, "records-tail?topic=orders"), "a place for a tail")

    with t.case("the broker stops while a stream is open"), web.tail("orders") as await_end:
        assert broker.stop() == 0
        await_end()

    with t.case("the console says that the broker is starting"):
        lonely, *absent = Cluster("quorum").nodes
        t.keep(lonely, *absent)
        lonely.spawn()
        wait_until(lambda: is_served(Web(lonely), "/health"), "the admin port")
        assert Web(lonely).get("topics").says(503, "The broker is starting").headers["Refresh"]
        Web(lonely).get("console.css").says(200)
        lonely.remove()


def is_served(web, path):
    """A crowded port closes the connection of a client that pauses before its request."""
    with suppress(ConnectionError), web.response("GET", path) as response:
        return response.status == 200
    return False


def console_nice(broker):
    """None if the console has no thread."""
    for stat in Path(f"/proc/{broker.process.pid}/task").glob("*/stat"):
        with suppress(OSError):  # a helper thread has ended
            name, fields = stat.read_text().split("(", 1)[1].rsplit(")", 1)
            if name == "console":
                return int(fields.split()[16])
    return None
