"""The two set-ups. The suite prepares and checks them with raw requests, on a listener without SASL."""

import os

from broker import TARGET, Broker, free_port
from cluster import STEADY, Cluster, Reader
from links import Link
from sides import Side
from waiting import eventually, same
from wire import FIND_COORDINATOR, LIST_OFFSETS, Wire, batches, int8, int32, int64, string, uvarint

PARTITIONS = range(3)  # of every topic; the drivers have the same number
USER, PASSWORD = "application", "its-password"
SHARDS = 2
DESCRIBE_GROUPS = 15
EARLIEST, EARLIEST_LOCAL = -2, -4
# The value of records that only close a segment. The clients' own numbers are smaller.
FILLER = 1_000_000

SETTINGS = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
            "auto.create.topics.enable": "false", "ringlog.journal.file.bytes": 4 << 20, "ringlog.journal.file.count": 2}


class Plain(Side):
    """One broker without security."""

    name = "plain"

    def __init__(self, t, brokers=None):
        super().__init__(brokers or Broker(SETTINGS, name="plain"))
        self.callback(self.brokers.remove)
        t.keep(*self.nodes)
        self.addresses, self.login = [node.bootstrap for node in self.nodes], []

    def start(self):
        self.brokers.start()
        return self

    def create_topic(self, topic, is_tiered=False):
        self.create(topic, len(PARTITIONS), len(self.nodes))

    def await_in_sync(self, *topics):
        """One broker has no followers."""

    def evict(self, topic):
        """This broker has no bucket."""

    def assert_read_from_bucket(self, topic):
        """This broker has no bucket."""

    def append(self, topic, numbers):
        """Writes numbers to the same partitions as a driver."""
        for partition in PARTITIONS:
            self.write(topic, [str(number) for number in numbers if number % len(PARTITIONS) == partition], partition)

    def ends(self, topic):
        return eventually(lambda: [self.end(topic, partition) for partition in PARTITIONS], f"the ends of {topic}")

    def group_offsets(self, topic):
        return [self.committed(topic, topic, partition)[0] for partition in PARTITIONS]

    def log(self, topic, partition):
        """The bytes of each batch."""
        def attempt():
            found, offset, end = [], 0, self.end(topic, partition)
            with self.leader(topic, partition) as wire:
                while offset < end:
                    error, _, records = wire.fetch(topic, partition, offset, max_wait_ms=10_000)
                    assert error == 0 and records, f"error {error} or no records at offset {offset}"
                    for base, last_delta, data in batches(records):
                        found.append(data)
                        offset = base + last_delta + 1
            return found

        return eventually(attempt, f"the log of {topic}-{partition}")

    def offset_at(self, topic, partition, timestamp):
        """Sends ListOffsets v8, the first version with EARLIEST_LOCAL. The zeros are empty lists of tagged fields."""
        asked = b"\2" + uvarint(len(topic) + 1) + topic.encode() + b"\2" + int32(partition)
        with self.leader(topic, partition) as wire:
            answer = wire.call(LIST_OFFSETS, 8, b"\0" + int32(-1) + int8(0) + asked + int32(-1) + int64(timestamp) + bytes(3))
        answer = Reader(answer[5 + len(asked):])
        error, _, offset = answer.number(2), answer.number(8), answer.number(8)
        same(error, 0)
        return offset

    def group_state(self, group):
        """The state and the number of members."""
        with self.wire() as wire:
            answer = Reader(wire.call(FIND_COORDINATOR, 0, string(group)))
        same(answer.number(2), 0)
        with Wire(self.metadata().brokers[answer.number(4)]) as wire:
            answer = Reader(wire.call(DESCRIBE_GROUPS, 0, int32(1) + string(group))[4:])
        same(answer.number(2), 0)
        _, state, _, _ = (answer.string() for _ in range(4))
        return state, answer.number(4)


class KafkaCluster(Plain):
    """Three brokers, which clients reach with SASL. Kafka gets no more than this: it has no mirrors, and its buckets need a plug-in."""

    name = "cluster"

    def __init__(self, t, settings=None):
        super().__init__(t, Cluster("quorum", settings=SETTINGS | (settings or {}), name="cluster"))
        self.addresses, self.login = [f"127.0.0.1:{free_port()}" for _ in self.nodes], [USER, PASSWORD]
        for node, address in zip(self.nodes, self.addresses, strict=True):
            controller = f",CONTROLLER://127.0.0.1:{node.controller_port}" if TARGET == "kafka" else ""
            node.settings |= {
                "listeners": f"PLAINTEXT://{node.bootstrap},CLIENTS://{address}{controller}",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": "PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN", "min.insync.replicas": 2,
                "listener.name.clients.plain.sasl.jaas.config":
                    f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";'}

    def create_topic(self, topic, is_tiered=False):
        self.brokers.create_topic(topic, len(PARTITIONS))

    def await_in_sync(self, *topics):
        self.brokers.await_in_sync(*topics)

    def take_over(self, source, topics):
        """Repeats the records and the group offsets of these topics, which have no gaps."""
        for topic in topics:
            self.create_topic(topic)
            self.append(topic, range(sum(source.ends(topic))))
            for partition, offset in enumerate(source.group_offsets(topic)):
                eventually(lambda at=(topic, partition, offset): self._commit(*at), f"a commit for {topic}")

    def _commit(self, topic, partition, offset):
        self.committed(topic, topic)  # it creates the offsets topic
        errors = []
        for node in self.nodes:
            with Wire(node.address) as wire:
                errors.append(wire.commit(topic, topic, offset, partition))
        assert 0 in errors, errors


class FullCluster(KafkaCluster):
    """Three brokers with several shards, SASL, a directory as the bucket, and a mirror."""

    def __init__(self, t, bucket):
        # The machine lacks these cores, so the shards run unpinned.
        super().__init__(t, STEADY | {
            "ringlog.cores": f"{os.cpu_count()}-{os.cpu_count() + SHARDS - 1}", "ringlog.mirror.refresh.ms": 500,
            "ringlog.remote.url": f"file://{bucket}", "ringlog.remote.upload.ms": 500, "remote.log.manager.task.interval.ms": 500,
            "log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0, "log.segment.delete.delay.ms": 0})
        self.fetched_bytes = {}  # from the bucket, for each topic at the end of its eviction

    def create_topic(self, topic, is_tiered=False):
        configs = {"remote_storage_enable": "true", "local_retention_bytes": "1"} if is_tiered else {}
        self.brokers.create_topic(topic, len(PARTITIONS), **configs)

    def evict(self, topic):
        """Returns when only the bucket has the topic's records. A disk keeps the last segment, so fillers must follow them."""
        def is_evicted():
            local = [partition for partition in PARTITIONS if self.offset_at(topic, partition, EARLIEST_LOCAL) < ends[partition]]
            for partition in local:
                self.write(topic, [FILLER], partition)
            assert not local, f"the disks still have records of the partitions {local}"

        ends = self.ends(topic)
        eventually(is_evicted, f"the uploads of {topic}", every=1)
        self.fetched_bytes[topic] = self._remote_fetch_bytes(topic)

    def assert_read_from_bucket(self, topic):
        eventually(lambda: self._remote_fetch_bytes(topic) > self.fetched_bytes[topic], f"a fetch of {topic} from the bucket")

    def _remote_fetch_bytes(self, topic):
        return sum(node.metrics().get(f'ringlog_remote_fetch_bytes_total{{topic="{topic}"}}', 0) for node in self.nodes)

    def take_over(self, source, topics):
        """Mirrors the topics and their groups, and promotes the mirror."""
        link = Link("moved", source, self).create()
        for topic in topics:
            link.wait(lambda topic=topic: same(self.ends(topic), source.ends(topic)), f"the copy of {topic}")
        link.promote()
        self.await_in_sync(*topics)
