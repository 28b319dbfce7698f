"""A client of the admin port that sends exactly the given headers, from an address of the test's choice."""

import base64
import http.client
import json
import socket
from collections import namedtuple
from contextlib import closing, contextmanager, suppress
from urllib.parse import urlencode

from broker import TIMEOUT_SECONDS
from cluster import Cluster

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class FarBroker(Cluster):
    """One broker in a network namespace. For it, the test runs on another machine."""

    store_url = "embedded"

    def __init__(self, settings=None):
        super().__init__("quorum", nodes=1, network=True, settings={"default.replication.factor": "1", **(settings or {})})


def sent(broker, request, source="127.0.0.1"):
    """A connection to the admin port that has sent these bytes."""
    connection = socket.create_connection((broker.host, broker.admin_port), TIMEOUT_SECONDS, (source, 0))
    with suppress(ConnectionError):
        connection.sendall(request)
    return connection


def hold_forms(stack, broker, path, count, source):
    """Announces forms and never sends them. Returns their statuses: 100 if the console waits for the form."""
    head = f"POST /console/{path} HTTP/1.1\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n".encode()
    return [int(stack.enter_context(sent(broker, head, source)).recv(4096).split()[1]) for _ in range(count)]


class Answer(namedtuple("Answer", "status headers text")):
    @property
    def json(self):
        assert self.status == 200, self
        return json.loads(self.text)

    def says(self, status, words=""):
        assert self.status == status and words in self.text, (status, words, self.status, self.text[:600])
        return self


class Web:
    """Paths without a slash at the start lie below the console."""

    def __init__(self, broker, source=None, tls=None, headers=None):
        self.broker, self.source, self.tls, self.headers = broker, source, tls, headers or {}

    def sending(self, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        return Web(self.broker, self.source, self.tls, {**self.headers, **headers})

    def at(self, source):
        return Web(self.broker, source, self.tls, self.headers)

    def basic(self, user, password=None):
        return self.sending(Authorization="Basic " + base64.b64encode(f"{user}:{password or user}".encode()).decode())

    def logged_in(self, user, password=None):
        answer = self.post("login", user=user, password=password or user).says(303)
        return self.sending(Cookie=answer.headers["Set-Cookie"].split(";")[0])

    def connect(self):
        where = {"host": self.broker.host, "port": self.broker.admin_port, "timeout": TIMEOUT_SECONDS,
                 "source_address": self.source and (self.source, 0)}
        return http.client.HTTPSConnection(**where, context=self.tls) if self.tls else http.client.HTTPConnection(**where)

    @contextmanager
    def response(self, method, path, body=None):
        """The response, before its body is read."""
        with closing(self.connect()) as connection:
            headers = {**self.headers, **(FORM if body else {})}
            connection.request(method, path if path.startswith("/") else f"/console/{path}", body, headers)
            with connection.getresponse() as response:
                yield response

    def ask(self, method, path, body=None):
        with self.response(method, path, body) as response:
            return Answer(response.status, response.headers, response.read().decode())

    def get(self, path=""):
        return self.ask("GET", path)

    def post(self, path, **fields):
        return self.ask("POST", path, urlencode(fields))

    @contextmanager
    def tail(self, topic):
        """A live tail that runs. Gives a function that waits for its end."""
        with self.response("GET", f"records-tail?topic={topic}") as response:
            assert response.status == 200 and response.readline(), response.status

            def await_end():
                # The tail says something at least every ten seconds.
                for _ in range(TIMEOUT_SECONDS // 5):
                    try:
                        if not response.readline():
                            return
                    except (http.client.IncompleteRead, ConnectionResetError):
                        return
                raise AssertionError("the tail goes on")

            yield await_end
