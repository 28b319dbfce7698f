"""Brokers with the registry, and a client of its REST API.

    broker = one_broker(t)
    schema_id = broker.registry.register("orders-value", record("Order", id="long"))
    assert broker.registry.refused("GET", "/schemas/ids/99") == 40403

    with three_brokers() as cluster:
        cluster[2].registry.get("/subjects")
"""

import base64
import http.client
import json
from collections import namedtuple
from urllib.parse import quote

from broker import TIMEOUT_SECONDS, free_port
from cluster import STEADY, Cluster

CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"

# `body` is parsed if the answer has a JSON type and is JSON. Otherwise it is `text`.
Answer = namedtuple("Answer", "status body text headers")


class Registry:
    """One broker's REST API. Each request has a connection of its own, so threads can share the object."""

    def __init__(self, port, host="127.0.0.1", tls=None, headers=None):
        """`tls`: an ssl.SSLContext."""
        self.host, self.port, self.tls, self.headers = host, port, tls, headers or {}

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.host}:{self.port}"

    def with_headers(self, headers):
        return Registry(self.port, self.host, self.tls, self.headers | headers)

    def as_user(self, name, password=None):
        """The user's name is the password, too, unless there is one."""
        pair = f"{name}:{name if password is None else password}"
        return self.with_headers({"Authorization": "Basic " + base64.b64encode(pair.encode()).decode()})

    def connect(self, timeout=TIMEOUT_SECONDS):
        if self.tls:
            return http.client.HTTPSConnection(self.host, self.port, timeout=timeout, context=self.tls)
        return http.client.HTTPConnection(self.host, self.port, timeout=timeout)

    def call(self, method, target, body=None, headers=None, timeout=TIMEOUT_SECONDS):
        """Returns any Answer. `body` is sent as JSON, unless it is bytes. A broker that is down raises OSError or HTTPException."""
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        typed = {} if content is None else {"Content-Type": CONTENT_TYPE}
        connection = self.connect(timeout)
        try:
            connection.request(method, target, content, typed | self.headers | (headers or {}))
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        try:
            parsed = json.loads(text) if "json" in response.headers.get("Content-Type", "") else text
        except ValueError:
            parsed = text
        return Answer(response.status, parsed, text, response.headers)

    def ok(self, method, target, body=None):
        """The body of a request that must succeed."""
        answer = self.call(method, target, body)
        assert answer.status in (200, 204), f"{method} {target}: {answer.status} {answer.text[:500]}"
        return answer.body

    def refused(self, method, target, body=None):
        """The `error_code` of a request that must fail."""
        answer = self.call(method, target, body)
        assert answer.status >= 400 and isinstance(answer.body, dict), f"{method} {target}: {answer.status} {answer.text[:500]}"
        assert str(answer.body["error_code"]).startswith(str(answer.status)) and answer.body["message"], answer.text[:500]
        return answer.body["error_code"]

    def get(self, target):
        return self.ok("GET", target)

    def post(self, target, body):
        return self.ok("POST", target, body)

    def put(self, target, body):
        return self.ok("PUT", target, body)

    def delete(self, target):
        return self.ok("DELETE", target)

    def register(self, subject, schema, schema_type=None, references=None):
        """Returns the id."""
        return self.post(f"/subjects/{quote(subject, safe='')}/versions", request(schema, schema_type, references))["id"]


def request(schema, schema_type=None, references=None):
    """The body of a registration, a lookup or a check. `schema` is text, or a value that is sent as JSON text."""
    members = {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": schema_type, "references": references}
    return {name: value for name, value in members.items() if value is not None}


def record(name, /, **fields):
    """An Avro record whose fields have these types."""
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def switch_on(broker):
    """Gives a broker the registry from its next start on, and `broker.registry`."""
    broker.registry = Registry(free_port(), broker.host)
    broker.settings |= {"ringlog.schema.registry": "true", "ringlog.schema.registry.listen": f"{broker.host}:{broker.registry.port}"}
    return broker


def one_broker(t, settings=None, start=True):
    """The suite removes the broker when the part ends."""
    broker = switch_on(t.broker(settings, start=False))
    return broker.start() if start else broker


def three_brokers(settings=STEADY, store="quorum", **options):
    """A Cluster that `with` starts and removes. Pass other `settings` for the default sessions of one second."""
    cluster = Cluster(store, settings=settings, name="registry", **options)
    for node in cluster.nodes:
        switch_on(node)
    return cluster
