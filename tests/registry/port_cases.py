"""The registry's HTTP port on a broker without authentication: its address, web pages, limits and metrics."""

import json
import socket
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from broker import TIMEOUT_SECONDS, StartFailed
from registries import CONTENT_TYPE, one_broker, record, request
from shell import Shell
from suite import wait_until

BODY_BYTES_MAX = 4 << 20
REGISTER = "/subjects/planted/versions"


def run(t):
    broker = one_broker(t, {"ringlog.schema.registry.hosts": "schemas.example.org"})
    schema_id = broker.registry.register("orders-value", record("Order", id="long"))
    web_pages(t, broker.registry)
    limits(t, broker, schema_id)
    unread_answers(t)
    addresses(t, broker)

    with t.case("the metrics count requests, versions and unreadable records"):
        def sample(name):
            lines = broker.http("/metrics")[1].replace("{}", "").splitlines()
            [value] = [line.split()[1] for line in lines if line.startswith(f"ringlog_schema_registry_{name} ")]
            return float(value)

        assert broker.registry.refused("GET", "/schemas/ids/999") == 40403
        assert sample('requests_total{status="404"}') == 1 and sample('requests_total{status="200"}') > 1
        assert [sample(name) for name in ["loaded", "subjects", "versions", "schemas", "unreadable_records_total"]] == [1, 1, 1, 1, 0]
        offset = sample("offset")
        Shell(broker.bootstrap).text("produce _schemas --key-separator :", input=b"no:sense\n")
        wait_until(lambda: (sample("unreadable_records_total"), sample("offset")) == (1, offset + 1), "the skipped record")


def web_pages(t, registry):
    with t.case("a foreign web page neither reads nor writes"):
        for headers in [{"Origin": "https://other.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"},
                        {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site", "Sec-Fetch-Dest": "script"}]:
            page = registry.with_headers(headers)
            assert page.refused("POST", REGISTER, request('"int"')) == page.refused("GET", "/subjects") == 40301, headers
        form = registry.call("POST", REGISTER, request('"int"'), {"Content-Type": "text/plain"})
        assert form.status == 415, form
        link = registry.call("GET", "/subjects", headers={"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document"})
        assert link.body == ["orders-value"] and link.headers["X-Content-Type-Options"] == "nosniff", link

    with t.case("a port on loopback answers only under its own names"):
        for host in ["other.example:8081", "localhost.other.example", "broker:8081", "printer.local"]:
            answer = registry.call("GET", "/subjects", headers={"Host": host})
            assert answer.status == 403 and "ringlog.schema.registry.hosts" in answer.body["message"], (host, answer)
        for host in ["localhost:8081", "[::1]:8081", "192.0.2.1", "Schemas.example.org."]:
            registry.with_headers({"Host": host}).get("/subjects")


def limits(t, broker, schema_id):
    registry = broker.registry

    with t.case("a hundred connections stay open between requests"), ExitStack() as stack:
        connections = [stack.enter_context(closing(registry.connect())) for _ in range(100)]
        for connection in 2 * connections:
            connection.request("GET", f"/schemas/ids/{schema_id}")
            response = connection.getresponse()
            assert "Order" in json.load(response)["schema"] and not response.will_close

    with t.case("a body above the limit gets 413, with a length or in chunks"):
        assert registry.refused("POST", REGISTER, request(" " * 10_000_000 + '"int"')) == 413
        with closing(registry.connect()) as connection:
            connection.request("POST", REGISTER, iter([b" " * (1 << 20)] * 5), {"Content-Type": CONTENT_TYPE})
            assert connection.getresponse().status == 413
        with begun(registry, 1 << 40) as endless:
            assert endless.recv(12) == b"HTTP/1.1 413"
        found = json.dumps(request(record("Order", id="long"))).encode().ljust(BODY_BYTES_MAX)
        assert registry.post("/subjects/orders-value", found)["id"] == schema_id

    with t.case("clients that stop half-way hold up neither other clients nor the probes"), ExitStack() as stack:
        stalled = [stack.enter_context(begun(registry, BODY_BYTES_MAX)) for _ in range(20)]
        # 300 silent ones take all connection slots, until the port closes them.
        for _ in range(100 if t.pace == "quick" else 300):
            stack.enter_context(socket.create_connection((registry.host, registry.port)))
        assert registry.post("/subjects/orders-value", request(record("Order", id="long")))["id"] == schema_id
        assert broker.http("/health")[0] == 200
        if t.pace != "quick":
            assert stalled[0].recv(12) == b"HTTP/1.1 400"

    with t.case("bytes that are no request end only their connection"):
        for nonsense in [b"\x16\x03\x01\x00\x05hello", b"GET /" + b"a" * 100_000 + b" HTTP/1.1\r\n\r\n"]:
            with socket.create_connection((registry.host, registry.port), TIMEOUT_SECONDS) as client, suppress(ConnectionError):
                client.sendall(nonsense)
                assert client.recv(10) in (b"HTTP/1.1 4", b"")
        assert registry.get("/subjects") == ["orders-value"]


def begun(registry, length):
    """A connection that has announced a body, and sent one byte of it."""
    client = socket.create_connection((registry.host, registry.port), TIMEOUT_SECONDS)
    client.sendall(f"POST {REGISTER} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n{{".encode())
    return client


def unread_answers(t):
    with t.case("large answers that nobody reads take bounded memory, and small ones pass"):
        registry = one_broker(t).registry
        schema_id = registry.register("large", record("Large", id="long") | {"doc": "x" * 1_000_000})
        # The broker only copies this answer. JSON takes so long on a busy machine that the first clients time out before the last ask.
        path = f"/schemas/ids/{schema_id}/schema"
        with ExitStack() as stack:
            def status_of_unread_answer():
                client = stack.enter_context(socket.socket())
                client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                # With small segments the kernel's send buffer stays smaller than the answer.
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
                client.connect((registry.host, registry.port))
                client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
                return client.recv(12)

            assert any(status_of_unread_answer() == b"HTTP/1.1 503" for _ in range(200))
            assert registry.get("/subjects") == ["large"]
        wait_until(lambda: registry.call("GET", path).status == 200, "room for a large answer")


def addresses(t, broker):
    with t.case("serve prints the URL, and names the property if the port is taken"):
        assert f", schema registry at {broker.registry.url}," in broker.output()
        try:
            t.broker(broker.settings)
        except StartFailed as failure:
            assert f"cannot listen on 127.0.0.1:{broker.registry.port}" in str(failure), failure
            assert "ringlog.schema.registry.listen sets another address" in str(failure), failure
        else:
            raise AssertionError("two brokers listen on one port")

    with t.case("with the flag, a port on all interfaces answers under the names of containers and pods"):
        other = one_broker(t, start=False)
        del other.settings["ringlog.schema.registry"]
        other.settings["ringlog.schema.registry.listen"] = f":{other.registry.port}"
        line = [*other.ringlog_command(), "--schema-registry"]
        other.ringlog_command = lambda: line
        other.start()
        for host in ["broker:8081", "ringlog.shop.svc:8081", "ringlog.shop.svc.cluster.local"]:
            assert other.registry.with_headers({"Host": host}).get("/subjects") == []
        assert other.registry.with_headers({"Host": "other.example"}).refused("GET", "/subjects") == 40301
        assert "need no authentication: ringlog.schema.registry.listen" in other.output()
        assert other.stop() == 0

    with t.case("a broker without the registry has neither its thread nor its metrics"):
        def threads(of):
            names = []
            for task in Path(f"/proc/{of.process.pid}/task").iterdir():
                with suppress(OSError):  # a helper thread has ended
                    names.append((task / "comm").read_text().strip())
            return names

        plain = t.broker()
        assert "registry" in threads(broker) and "registry" not in threads(plain)
        assert "schema_registry" not in plain.http("/metrics")[1] and "schema registry" not in plain.output()
