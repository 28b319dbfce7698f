"""One cluster of a case, Kafka or ringlog, with raw requests, librdkafka and the commands."""

import json
import threading
from contextlib import ExitStack

from broker import RINGLOG
from cluster import Metadata, Reader
from librdkafka import Librdkafka
from suite import command
from waiting import eventually, same
from wire import FIND_COORDINATOR, Wire, batch, int8, int16, int32, int64, record, string, uvarint

OFFSET_FETCH, DELETE_RECORDS, INIT_PRODUCER_ID, ELECT_LEADERS, ALTER_REASSIGNMENTS = 9, 21, 22, 43, 45
POLICY_VIOLATION = 44


class Side(ExitStack):
    def __init__(self, brokers):
        super().__init__()
        self.brokers, self.nodes, self.bootstrap = brokers, getattr(brokers, "nodes", [brokers]), brokers.bootstrap
        self._threads = threading.local()

    @property
    def client(self):
        """The librdkafka of this thread: `side.client.NAME(...)` calls the function NAME of librdkafka_clients.py."""
        if not hasattr(self._threads, "client"):
            self._threads.client = self.enter_context(Librdkafka(self.bootstrap))
        return self._threads.client

    def run(self, *words, **options):
        """Exit code, output and errors of a command."""
        return command([RINGLOG, *words, "--bootstrap", self.bootstrap], **options)

    def json(self, *words):
        return json.loads(self.run(*words, "--json")[1])

    def refusal(self, *words, codes=(1,)):
        """The text of a command that must fail."""
        code, out, err = self.run(*words, check=False)
        assert code in codes, f"{' '.join(map(str, words))} -> {code}: {out}{err}"
        return out + err

    def output(self):
        return "".join(node.output() for node in self.nodes)

    def wire(self):
        return Wire(next(node for node in self.nodes if node.alive).address)

    def metadata(self, *topics):
        with self.wire() as wire:
            return Metadata.of(wire, *topics)

    def partitions(self, topic):
        """Leader, replicas and ISR by partition. Empty if the topic does not exist."""
        return {index: found for (_, index), found in sorted(self.metadata(topic).partitions.items())}

    def leader(self, topic, partition=0):
        """A connection to the leader."""
        metadata = self.metadata(topic)
        found = metadata.partitions.get((topic, partition))
        assert found and found.leader in metadata.brokers, f"{topic}-{partition} has no leader: {found}"
        return Wire(metadata.brokers[found.leader])

    def create(self, topic, partitions=1, replicas=1, **configs):
        with self.wire() as wire:
            same(wire.create_topic(topic, partitions, replicas, **configs), 0)
        eventually(lambda: [self.end(topic, index) for index in range(partitions)], f"the leaders of {topic}", every=0.05)
        return topic

    def end(self, topic, partition=0):
        with self.leader(topic, partition) as wire:
            error, offset = wire.latest_offset(topic, partition)
        same(error, 0)
        return offset

    def produce(self, topic, values, partition=0, **fields):
        """Sends one batch, once. A value may be a pair of key and value. Returns the error code and the base offset."""
        pairs = [value if isinstance(value, tuple) else (None, value) for value in values]
        records = [record(value and str(value).encode(), at, key and key.encode()) for at, (key, value) in enumerate(pairs)]
        with self.leader(topic, partition) as wire:
            return wire.produce(topic, partition, batch(records, **fields))

    def write(self, topic, values, partition=0, **fields):
        """Repeats one batch until it is accepted. Returns its base offset."""
        def attempt():
            error, offset = self.produce(topic, values, partition, **fields)
            assert error == 0, f"error {error}"
            return offset

        return eventually(attempt, f"a write to {topic}-{partition}")

    def producer_id(self):
        def attempt():
            with self.wire() as wire:
                answer = Reader(wire.call(INIT_PRODUCER_ID, 0, int16(-1) + int32(60_000))[4:])
            same(answer.number(2), 0)
            return answer.number(8)

        return eventually(attempt, "a producer id")

    def committed(self, group, topic, partition=0):
        """Offset, leader epoch and metadata. librdkafka's admin client appends random bytes to the metadata, and hangs after a kill."""
        def attempt():
            with self.wire() as wire:
                answer = Reader(wire.call(FIND_COORDINATOR, 0, string(group)))
            same(answer.number(2), 0)
            with Wire(self.metadata(topic).brokers[answer.number(4)]) as wire:
                # A request that names the partition would wait for an offset beyond a mirror's end.
                answer = Reader(wire.call(OFFSET_FETCH, 5, string(group) + int32(-1))[4:])
            found = {}
            for name in (answer.string() for _ in range(answer.number(4))):
                for index in (answer.number(4) for _ in range(answer.number(4))):
                    found[name, index] = answer.number(8), answer.number(4), answer.string()
                    same(answer.number(2), 0)
            same(answer.number(2), 0)
            return found.get((topic, partition), (-1, -1, ""))

        return eventually(attempt, f"the coordinator of {group}")

    def delete_records(self, topic, offset):
        """Returns the error code for partition 0."""
        with self.leader(topic) as wire:
            answer = wire.call(DELETE_RECORDS, 1, int32(1) + string(topic) + int32(1) + int32(0) + int64(offset) + int32(30_000))
        return Reader(answer[-2:]).number(2)

    def reassign(self, topic, replicas, partition=0):
        """Returns when all these replicas are in sync."""
        def attempt():
            one = int32(partition) + uvarint(len(replicas) + 1) + b"".join(map(int32, replicas))
            with self.wire() as wire:  # the zeros are empty lists of tagged fields
                wire.call(ALTER_REASSIGNMENTS, 0, b"\0" + int32(30_000) + b"\2" + uvarint(len(topic) + 1) + topic.encode() + b"\2" + one + bytes(3))
            found = self.partitions(topic)[partition]
            same((found.replicas, sorted(found.isr)), (replicas, sorted(replicas)))

        eventually(attempt, f"the replicas {replicas} of {topic}-{partition}", every=0.05)

    def move_leader(self, topic, partition=0):
        """Makes the next replica the leader."""
        found = self.partitions(topic)[partition]
        at = found.replicas.index(found.leader) + 1
        replicas = found.replicas[at:] + found.replicas[:at]
        self.reassign(topic, replicas, partition)

        def elect():
            with self.wire() as wire:
                wire.call(ELECT_LEADERS, 1, int8(0) + int32(1) + string(topic) + int32(1) + int32(partition) + int32(30_000))
            same(self.partitions(topic)[partition].leader, replicas[0])

        eventually(elect, f"a new leader of {topic}-{partition}", every=0.05)
