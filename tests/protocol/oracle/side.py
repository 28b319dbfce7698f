"""One of the two brokers: its connections, the ids that it has chosen, and the waits that hide its transient states."""

import select
import time

from brokers import ADMIN
from normal import Aliases
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, code, plain
from suite import TIMEOUT_SECONDS, wait_until
from wire import Closed, Wire, int32, string

# Clients repeat a request after these errors. One that outlasts RETRY_SECONDS is the answer.
TRANSIENT = {"COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR", "CONCURRENT_TRANSACTIONS"}
RETRY_SECONDS = 20
# These APIs change the metadata. Kafka's controller answers before its broker has applied the change.
CONTROLLER_APIS = {
    "CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs", "CreateAcls", "DeleteAcls",
    "AlterClientQuotas", "AlterUserScramCredentials", "CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken",
    "AlterPartitionReassignments", "ElectLeaders", "UpdateFeatures"}
BARRIER_CLIENT = "sequence0-barrier"


def error_codes(value):
    """All error codes in an answer."""
    if isinstance(value, dict):
        return {inner for name, inner in value.items() if name.endswith("error_code")} | error_codes(list(value.values()))
    return set().union(*map(error_codes, value)) if isinstance(value, list) else set()


class Side:
    def __init__(self, name, address, codec):
        self.name, self.address, self.codec = name, address, codec
        self.aliases = Aliases(address[1])
        self.alter = lambda api, answer: None  # plants a difference
        self._connections = {}
        self._barriers = time.time_ns() // 1000

    def send(self, request):
        frame = self.codec.encode(request.api, request.version, self.aliases.resolve(request.fields, self))
        self._connection(request.user, request.connection).send(int32(len(frame)) + frame)

    def receive(self, request):
        wire = self._connection(request.user, request.connection)
        try:
            frame = wire.read(int.from_bytes(wire.read(4), "big"))
        except Closed:
            self._connections.pop((request.user, request.connection)).close()
            return {"error_code": "closed"}
        answer = self.codec.decode(request.api, request.version, frame)
        assert "malformed" not in answer, f"{self.name} answers {request} with {frame.hex()}: {answer['malformed']}"
        self.alter(request.api, answer)
        return answer

    def has_answer(self, request, seconds):
        return bool(select.select([self._connection(request.user, request.connection).socket], [], [], seconds)[0])

    def finish(self, request):
        """Receives the answer, and repeats the request while its error is transient."""
        end = time.monotonic() + RETRY_SECONDS
        while error_codes(answer := self.receive(request)) & TRANSIENT and time.monotonic() < end:
            time.sleep(0.02)
            self.send(request)
        if request.api in CONTROLLER_APIS and not request.fields.get("validate_only"):
            self.await_metadata()
        return answer

    def ask(self, api, version, user=ADMIN, **fields):
        """An answer that is not compared."""
        request = Request(api, version, fields, user, connection="own")
        self.send(request)
        return self.receive(request)

    def until(self, condition, what):
        return wait_until(lambda: condition(self), f"{what} on {self.name}", every=0.005)

    def await_metadata(self):
        """Changes a quota and waits until it shows. Kafka shows an image before it has applied all of it, so this takes two changes."""
        def rates(_):
            entries = self.ask("DescribeClientQuotas", 1, components=[{"entity_type": "client-id", "match": BARRIER_CLIENT}])["entries"]
            return [quota["value"] for entry in entries for quota in entry["values"]]

        for _ in range(2):
            self._barriers += 1
            self.ask("AlterClientQuotas", 1, entries=[{"entity": [{"entity_type": "client-id", "entity_name": BARRIER_CLIENT}],
                                                       "ops": [{"key": "producer_byte_rate", "value": self._barriers}]}])
            self.until(lambda _: rates(_) == [self._barriers], "the metadata")

    def await_coordinators(self):
        """Creates the internal topics, and waits until their partitions are loaded."""
        for key_type, key in enumerate(["group", "transaction", "group:AAAAAAAAAAAAAAAAAAAAAQ:0"]):
            self.until(lambda _, key_type=key_type, key=key: error_codes(
                self.ask("FindCoordinator", 6, key_type=key_type, coordinator_keys=[key])) == {"NONE"}, "a coordinator")
        self.await_metadata()
        self.until(lambda _: error_codes([self.ask("ListGroups", 0), self.ask("ListTransactions", 0)]) == {"NONE"}, "the coordinators")
        # Kafka's first producer id is 0, which is also the field's value beside an error.
        self.until(lambda _: self.ask("InitProducerId", 0, transactional_id=None)["error_code"] == "NONE", "a producer id")

    def disconnect(self):
        while self._connections:
            self._connections.popitem()[1].close()

    def _connection(self, user, name):
        if (user, name) not in self._connections:
            wire = self._connections[user, name] = Wire(self.address, timeout=TIMEOUT_SECONDS)
            if user:
                assert code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == code(wire.call(SASL_AUTHENTICATE, 0, plain(user, user))) == 0
        return self._connections[user, name]


class Request:
    """`user` is None on a connection that has not authenticated. A field may be a function of the side."""

    def __init__(self, api, version, fields, user=ADMIN, connection="first", earlier=()):
        self.api, self.version, self.fields, self.user, self.connection = api, version, fields, user, connection
        self.earlier = earlier

    def __str__(self):
        return f"{self.api} v{self.version} as {self.user} {self.fields}"
