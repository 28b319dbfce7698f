"""Sequences that write, read and delete records."""

import gzip

import wire
from brokers import ADMIN, GUEST
from normal import HOUR_MS, STARTED_MS

# Timestamps of records lie before the start of the suite, so they differ from those that a broker sets.
EARLIER_MS = STARTED_MS - 24 * HOUR_MS
GZIP, TRANSACTIONAL, CONTROL = 1, 16, 32


def batch(s, count, producer=None, sequence=-1, attributes=0, key=b"key", **more):
    """A function of the side, because each side has given the producer another id. `producer` is an id and an epoch."""
    records = [wire.record(b"value", index, key, timestamp_delta=index) for index in range(count)]
    timestamp = EARLIER_MS + s.random.randrange(100)
    producer_id, epoch = producer or (-1, -1)
    fields = {"timestamp": timestamp, "max_timestamp": timestamp + count - 1, "producer_epoch": epoch, "base_sequence": sequence,
              "attributes": attributes, "payload": gzip.compress(b"".join(records), mtime=0) if attributes == GZIP else None} | more
    return Batch(records, producer_id, fields)


class Batch:
    def __init__(self, records, producer_id, fields):
        self.records, self.producer_id, self.fields = records, producer_id, fields

    def __call__(self, side):
        return wire.batch(self.records, producer_id=side.aliases.value(self.producer_id), **self.fields)

    def __repr__(self):
        return f"<{len(self.records)} records of {self.producer_id}: {self.fields}>"


def produce(s, topic, partition, records, version=None, **more):
    """Returns the answer for the partition."""
    data = [s.topic(topic) | {"partition_data": [{"index": partition, "records": records}]}]
    answer = s.ask("Produce", version, **{"acks": -1, "timeout_ms": 60_000, "topic_data": data} | more)
    return answer["responses"][0]["partition_responses"][0] if answer.get("responses") else answer


def fetch(s, version=None, small_limits=(1, 0), **more):
    def partition(index):
        return {"partition": index, "fetch_offset": s.mostly(s.any(0, 0, 1, 3), 1000, -1), "current_leader_epoch": s.mostly(s.any(-1, 0), 5),
                "last_fetched_epoch": s.mostly(-1, 0, 5), "partition_max_bytes": s.mostly(1 << 20, *small_limits)}

    topics = [s.topic(name, "topic") | {"partitions": [partition(index) for index in s.some_partitions()]} for name in s.some_topics()]
    return s.ask("Fetch", version, **{"topics": topics, "isolation_level": s.any(0, 1), "max_bytes": s.mostly(1 << 20, *small_limits)} | more)


def list_offsets(s):
    def partition(index):
        timestamp = s.any(-1, -1, -2, -3, -4, -5, -6, -9, 0, EARLIER_MS + s.random.randrange(120))
        return {"partition_index": index, "timestamp": timestamp, "current_leader_epoch": s.mostly(s.any(-1, 0), 5)}

    s.ask("ListOffsets", replica_id=-1, isolation_level=s.any(0, 1), timeout_ms=60_000, topics=[
        {"name": name, "partitions": [partition(index) for index in s.repeating(s.some_partitions())]} for name in s.some_topics()])


def describe_producers(s):
    s.ask("DescribeProducers", topics=[{"name": name, "partition_indexes": s.some_partitions()} for name in s.some_topics()])


def records(s):
    plain = s.create("plain", configs={"max.message.bytes": "1000"})
    s.create("other", configs=s.any({"cleanup.policy": "compact"}, {"message.timestamp.type": "LogAppendTime"}, {"min.insync.replicas": "2"},
                                    {"message.timestamp.before.max.ms": "1000"}, {"compression.type": "uncompressed"}))
    s.admit_guest()
    producer = s.ask("InitProducerId", user=ADMIN, transactional_id=None)["producer_id"]
    epoch, next_sequence = 0, 0

    def write():
        def some_batch():
            valid = batch(s, s.any(1, 3), attributes=s.any(0, 0, GZIP))
            one = wire.batch([wire.record(b"value", key=b"key")], timestamp=EARLIER_MS)
            wrong = [batch(s, 1, key=None), batch(s, 100), batch(s, 1, crc=1), batch(s, 2, last_offset_delta=5), batch(s, 1, base_offset=5),
                     batch(s, 1, attributes=CONTROL), batch(s, 1, timestamp=EARLIER_MS * 2), batch(s, 0), one + one, one[:-3], b""]
            return s.any(*wrong) if s.chance(0.2) else valid

        data = [s.topic(name) | {"partition_data": [{"index": index, "records": some_batch()} for index in s.some_partitions()]}
                for name in s.some_topics()]
        s.ask("Produce", acks=s.mostly(s.any(-1, 1), 2), timeout_ms=60_000, topic_data=data)

    def write_once():
        nonlocal epoch, next_sequence
        sent_epoch, sequence = s.any(*[(epoch, next_sequence)] * 4, (epoch, max(next_sequence - 2, 0)), (epoch, next_sequence + 5),
                                     (epoch + 1, 0), (epoch + 1, 4), (max(epoch - 1, 0), next_sequence), (epoch, -1))
        if produce(s, plain, 0, batch(s, 2, (producer, sent_epoch), sequence))["error_code"] == "NONE":
            epoch, next_sequence = sent_epoch, sequence + 2 if sent_epoch > epoch else max(next_sequence, sequence + 2)

    def read_in_session():
        version, user = s.version("Fetch", 7), s.mostly(ADMIN, GUEST)
        session = fetch(s, version, [1 << 20], user=user, session_epoch=0)["session_id"]
        for session_epoch in range(1, 4):
            s.any(write, lambda: None)()
            forgotten = [s.topic(plain, "topic") | {"partitions": [0]}] if s.chance(0.3) else []
            if not s.ask("Fetch", version, user=user, session_id=s.mostly(session, 12345), session_epoch=s.mostly(session_epoch, 9),
                         forgotten_topics_data=forgotten).is_ok:
                break
        fetch(s, version, user=user, session_id=session, session_epoch=-1)

    def end_of_epoch():
        s.ask("OffsetForLeaderEpoch", replica_id=-1, topics=[{"topic": name, "partitions": [
            {"partition": index, "leader_epoch": s.any(0, 0, 3, -1), "current_leader_epoch": s.mostly(s.any(-1, 0), 5)}
            for index in s.some_partitions()]} for name in s.some_topics()])

    def delete():
        s.ask("DeleteRecords", timeout_ms=60_000, topics=[{"name": name, "partitions": [
            {"partition_index": index, "offset": s.mostly(s.any(0, 1, 2, -1), 1000, -2)} for index in s.some_partitions()]}
            for name in s.some_topics()])

    s.steps(40, write, write, write, write_once, write_once, lambda: fetch(s), lambda: fetch(s), read_in_session, lambda: list_offsets(s),
            lambda: list_offsets(s), end_of_epoch, delete, lambda: describe_producers(s))
