"""Authorization as librdkafka's producers, consumers and administrators see it. usage: program.py HOST:PORT ADMIN_HOST:PORT"""

import sys
import time
import urllib.request
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewPartitions,
    NewTopic,
    OffsetSpec,
    ResourcePatternType,
    ResourceType,
)
from report import case, check, equal, finish

BOOTSTRAP, ADMIN = sys.argv[1:3]
TIMEOUT_SECONDS = 120
admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
ALLOW, DENY = AclPermissionType.ALLOW, AclPermissionType.DENY
PREFIXED = ResourcePatternType.PREFIXED


def done(futures):
    return {name: future.result(TIMEOUT_SECONDS) for name, future in futures.items()}


def create(*names):
    done(admin.create_topics([NewTopic(name, num_partitions=1, replication_factor=1) for name in names]))


def entry(permission, operation, name, who="User:ANONYMOUS", kind=ResourceType.TOPIC, pattern=ResourcePatternType.LITERAL):
    return AclBinding(kind, name, pattern, who, "*", operation, permission)


def selecting(binding):
    """The filter for exactly this entry."""
    return AclBindingFilter(binding.restype, binding.name, binding.resource_pattern_type, binding.principal, binding.host, binding.operation,
                            binding.permission_type)


@contextmanager
def entries(*bindings):
    """Adds entries, and removes them at the end."""
    filters = [selecting(binding) for binding in bindings]
    done(admin.create_acls(list(bindings)))
    await_count(filters, 1)
    try:
        yield
    finally:
        done(admin.delete_acls(filters))
        await_count(filters, 0)


def await_count(filters, count):
    """Kafka answers before its brokers know the change."""
    end = time.monotonic() + TIMEOUT_SECONDS
    while any(len(admin.describe_acls(one).result(TIMEOUT_SECONDS)) != count for one in filters):
        check(time.monotonic() < end, "the entries do not change")


def produce(topic):
    """The error for one record, or None."""
    errors = []
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    try:
        producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error and error.code()))
    except KafkaException as refused:  # the topic's metadata has come before the record was queued
        return refused.args[0].code()
    equal(producer.flush(TIMEOUT_SECONDS), 0, "messages left after flush")
    return errors[0]


def reader(topic):
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "reader", "fetch.wait.max.ms": 60_000, "socket.timeout.ms": 90_000,
                         "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    return consumer


def read(consumer):
    """The next error or value."""
    end = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < end:
        message = consumer.poll(1)
        if message is not None:
            return message.error().code() if message.error() else message.value()
    raise AssertionError("neither a record nor an error")


def fetch(topic):
    consumer = reader(topic)
    try:
        return read(consumer)
    finally:
        consumer.close()


with case("an entry closes a topic to others"):
    create("t", "u")
    with entries(entry(ALLOW, AclOperation.READ, "t", who="User:bob")):
        equal(produce("t"), KafkaError.TOPIC_AUTHORIZATION_FAILED, "bob's topic")
        equal(produce("u"), None, "a topic without entries")
    equal(produce("t"), None, "the entry is gone")

with case("a prefix opens topics"):
    create("pa", "pay", "payments")
    for topic in ["pa", "pay", "payments"]:
        equal(produce(topic), None, topic)
    # the first entry closes all topics to reading
    with entries(entry(ALLOW, AclOperation.DESCRIBE, "*"), entry(ALLOW, AclOperation.READ, "pay", pattern=PREFIXED)):
        equal([fetch(topic) for topic in ["pay", "payments", "pa"]], [b"x", b"x", KafkaError.TOPIC_AUTHORIZATION_FAILED], "read")

with case("DENY READ leaves DESCRIBE"), entries(entry(DENY, AclOperation.READ, "u"), entry(ALLOW, AclOperation.ALL, "u")):
    equal(fetch("u"), KafkaError.TOPIC_AUTHORIZATION_FAILED, "read")
    latest = done(admin.list_offsets({TopicPartition("u", 0): OffsetSpec.latest()}))
    equal([found.offset for found in latest.values()], [1], "end offset")

with case("lists leave out hidden topics"):
    create("hidden")
    with entries(entry(DENY, AclOperation.DESCRIBE, "hidden", pattern=PREFIXED)):
        fresh = AdminClient({"bootstrap.servers": BOOTSTRAP})  # the other one remembers topics
        names = fresh.list_topics(timeout=TIMEOUT_SECONDS).topics
        check("u" in names and "hidden" not in names, f"{sorted(names)}")
        for name in ["hidden", "hidden-and-missing"]:
            error = fresh.list_topics(name, timeout=TIMEOUT_SECONDS).topics[name].error
            equal(error.code(), KafkaError.TOPIC_AUTHORIZATION_FAILED, name)

with case("a closed group"), entries(entry(DENY, AclOperation.READ, "closed", kind=ResourceType.GROUP)):
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "closed"})
    consumer.subscribe(["u"])
    equal(read(consumer), KafkaError.GROUP_AUTHORIZATION_FAILED, "subscribe")
    consumer.close()

with case("a pattern finds no hidden topics"):
    create("rx-open", "rx-hidden")
    equal([produce("rx-open"), produce("rx-hidden")], [None, None], "produce")
    with entries(entry(DENY, AclOperation.DESCRIBE, "rx-hidden")):
        consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "rx", "group.protocol": "consumer", "auto.offset.reset": "earliest"})
        consumer.subscribe(["^rx-.*"])
        equal(read(consumer), b"x", "record")
        equal([partition.topic for partition in consumer.assignment()], ["rx-open"], "assignment")
        consumer.close()

with case("authorized operations"), entries(entry(ALLOW, AclOperation.READ, "t")):
    described = done(admin.describe_topics(TopicCollection(["t"]), include_authorized_operations=True))
    equal(sorted(operation.name for operation in described["t"].authorized_operations), ["DESCRIBE", "READ"], "operations on t")
    try:
        done(admin.create_partitions([NewPartitions("t", 2)]))
        raise AssertionError("t has more partitions")
    except KafkaException as problem:
        equal(problem.args[0].code(), KafkaError.TOPIC_AUTHORIZATION_FAILED, "create partitions")


def fetches_waiting():
    with urllib.request.urlopen(f"http://{ADMIN}/metrics", timeout=TIMEOUT_SECONDS) as answer:
        lines = answer.read().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("ringlog_fetches_waiting"))


if ADMIN != "-":
    with case("a permission is revoked while a fetch waits"):
        consumer = reader("t")
        equal(read(consumer), b"x", "before")
        end = time.monotonic() + TIMEOUT_SECONDS
        while not fetches_waiting():
            check(time.monotonic() < end, "no fetch waits")
            consumer.poll(0.05)
        with entries(entry(DENY, AclOperation.READ, "t"), entry(ALLOW, AclOperation.WRITE, "t")):
            equal(produce("t"), None, "produce")
            equal(read(consumer), KafkaError.TOPIC_AUTHORIZATION_FAILED, "after")
        consumer.close()

    with case("nobody changes the audit topic"):
        audit = "__ringlog_audit"
        equal(produce(audit), KafkaError.TOPIC_EXCEPTION, "produce")
        for futures, code in [(admin.delete_records([TopicPartition(audit, 0, 0)]), KafkaError.TOPIC_EXCEPTION),
                              (admin.delete_topics([audit]), KafkaError.TOPIC_DELETION_DISABLED)]:
            for future in futures.values():
                error = future.exception(TIMEOUT_SECONDS)
                equal(error and error.args[0].code(), code, "error")
finish()
