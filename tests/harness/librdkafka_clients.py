"""Clients of confluent-kafka for librdkafka.py. Each line of the input calls a function, and gets a line with the error or the result.

usage: librdkafka_clients.py HOST:PORT
"""

import functools
import itertools
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import (
    OFFSET_BEGINNING,
    AcknowledgeType,
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    ShareConsumer,
    TopicPartition,
    admin,
)

SECONDS = int(os.environ.get("RINGLOG_TEST_WAIT", 150))
SETTINGS = {"bootstrap.servers": sys.argv[1], "reconnect.backoff.max.ms": 300, "retry.backoff.ms": 30, "log_level": 0}
CONSUMER = SETTINGS | {"group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 50, "check.crcs": True}
NO_COORDINATOR = [KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE, KafkaError.COORDINATOR_LOAD_IN_PROGRESS]
producers, consumers, loads = {}, {}, {}


@functools.cache
def administrator():
    return admin.AdminClient(SETTINGS)


def result(futures):
    return next(iter(futures.values())).result(SECONDS)


def write(topic, count, codec="none", size=20):
    """An idempotent producer writes records with headers. Every third key is null."""
    failures = []
    producer = Producer(SETTINGS | {"enable.idempotence": True, "compression.type": codec, "message.max.bytes": 16 << 20})
    for number in range(count):
        producer.produce(topic, f"{codec} {number}".ljust(size, "."), f"key-{number}" if number % 3 else None,
                         headers=[("number", str(number)), ("null", None)], on_delivery=lambda error, _: error and failures.append(error))
    assert producer.flush(SECONDS) == 0 and not failures, failures


def try_write(topic):
    """Sends one record with acks=all, without a retry. Returns the name of its error, if it has one."""
    errors = []
    producer = Producer(SETTINGS | {"acks": "all", "retries": 0})
    producer.produce(topic, "once", on_delivery=lambda error, _: errors.append(error and error.name()))
    assert producer.flush(SECONDS) == 0
    return errors[0]


def begin(name, topic, values, partition=0):
    """The transactional producer `name` writes these values, and leaves its transaction open."""
    if name not in producers:
        producers[name] = transactional(name)
    producers[name].begin_transaction()
    for value in values:
        producers[name].produce(topic, value, partition=partition)
    assert producers[name].flush(SECONDS) == 0


def commit(name):
    producers[name].commit_transaction(SECONDS)


def abort(name):
    producers[name].abort_transaction(SECONDS)


def transactional(name):
    producer = Producer(SETTINGS | {"transactional.id": name, "transaction.timeout.ms": 600_000, "linger.ms": 0})
    producer.init_transactions(SECONDS)
    return producer


def start_load(name, topics, partitions):
    """Writes transactions with 20 keys to all these partitions, and aborts every third, until `stop_load`."""
    def repeated(step):
        while True:
            try:
                return step(SECONDS)
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise

    def transact():
        producer, committed = transactional(name), 0
        for number in itertools.takewhile(lambda _: not stop.wait(0.05), itertools.count()):
            producer.begin_transaction()
            try:
                for topic, partition, index in itertools.product(topics, range(partitions), range(3)):
                    producer.produce(topic, f"{number}.{index}", f"key-{(number + index) % 20}", partition)
                producer.flush(SECONDS)
                if number % 3:
                    repeated(producer.commit_transaction)
                    committed += 1
                    continue
            except KafkaException as error:
                if error.args[0].fatal():
                    raise
            repeated(producer.abort_transaction)
        return committed

    stop = threading.Event()
    loads[name] = stop, ThreadPoolExecutor(1).submit(transact)


def stop_load(name):
    """Returns the number of committed transactions."""
    stop, future = loads.pop(name)
    stop.set()
    return future.result(SECONDS)


def read(topic, partition=0):
    """The committed records up to the last stable offset: offset, key and value."""
    consumer = Consumer(CONSUMER | {"enable.partition.eof": True, "auto.offset.reset": "error"})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    records = []
    try:
        while True:
            message = consumer.poll(SECONDS)
            assert message is not None, "no record and no end"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                return records
            records.append([message.offset(), *(text if text is None else text.decode() for text in [message.key(), message.value()])])
    finally:
        consumer.close()


def join(group, topic, protocol="classic", reset="earliest"):
    consumers[group] = Consumer(CONSUMER | {"group.id": group, "group.protocol": protocol, "auto.offset.reset": reset})
    consumers[group].subscribe([topic])


def take(group, count, seconds=SECONDS):
    """The member reads at most so many records, and commits them. Returns their offsets."""
    offsets, end = [], time.monotonic() + seconds
    while len(offsets) < count and time.monotonic() < end:
        if (message := consumers[group].poll(0.1)) is not None:
            assert not message.error(), message.error()
            offsets.append(message.offset())
    if offsets:
        consumers[group].commit(asynchronous=False)
    return offsets


def is_assigned(group):
    return bool(consumers[group].assignment())


def leave(group):
    consumers.pop(group).close()


def accept(group, topic, count):
    """A new member of a share group accepts so many records, and releases the others that it gets. Returns their offsets."""
    member = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": group, "share.acknowledgement.mode": "explicit", "log_level": 0})
    member.subscribe([topic])
    offsets, end = [], time.monotonic() + SECONDS
    while len(offsets) < count and time.monotonic() < end:
        for message in (message for message in member.poll(0.2) if not message.error()):
            is_wanted = len(offsets) < count
            member.acknowledge(message, AcknowledgeType.ACCEPT if is_wanted else AcknowledgeType.RELEASE)
            if is_wanted:
                offsets.append(message.offset())
        errors = [error for error in member.commit_sync(SECONDS).values() if error]
        assert not errors, errors
    member.close()
    return offsets


def set_offset(group, topic, offset, metadata=""):
    asked = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, offset, metadata)])
    end = time.monotonic() + SECONDS
    while True:
        [found] = result(administrator().alter_consumer_group_offsets([asked])).topic_partitions
        # The first group of a cluster creates the topic of offsets. The admin client does not wait for its coordinator.
        if not found.error or found.error.code() not in NO_COORDINATOR or time.monotonic() > end:
            break
        time.sleep(0.1)
    assert not found.error, found.error


def configs(topic):
    return {name: entry.value for name, entry in result(administrator().describe_configs([admin.ConfigResource("topic", topic)])).items()}


def set_config(name, key, value, kind="topic"):
    """The value None removes the config."""
    operation = admin.AlterConfigOpType.DELETE if value is None else admin.AlterConfigOpType.SET
    entry = admin.ConfigEntry(key, value, incremental_operation=operation)
    result(administrator().incremental_alter_configs([admin.ConfigResource(kind, name, incremental_configs=[entry])]))


def add_partitions(topic, total):
    result(administrator().create_partitions([admin.NewPartitions(topic, total)]))


def delete_topic(topic):
    result(administrator().delete_topics([topic]))


def set_password(user, password):
    info = admin.ScramCredentialInfo(admin.ScramMechanism.SCRAM_SHA_256, 4096)
    result(administrator().alter_user_scram_credentials([admin.UserScramCredentialUpsertion(user, info, password.encode())]))


def add_acl(user, permission, operation, kind, name, pattern="literal"):
    result(administrator().create_acls([admin.AclBinding(kind, name, pattern, f"User:{user}", "*", operation, permission)]))


def remove_acl(user, permission, operation, kind, name, pattern="literal"):
    assert result(administrator().delete_acls([admin.AclBindingFilter(kind, name, pattern, f"User:{user}", "*", operation, permission)]))


def acls(topic):
    """User, permission and operation of the ACLs with this name."""
    found = administrator().describe_acls(admin.AclBindingFilter("topic", topic, "literal", None, None, "any", "any")).result(SECONDS)
    return sorted(f"{acl.principal[5:]} {acl.permission_type.name.lower()} {acl.operation.name.lower()}" for acl in found)


for line in sys.stdin:
    function, arguments, options = json.loads(line)
    try:
        answer = [None, globals()[function](*arguments, **options)]
    except Exception as problem:  # the case reports it
        answer = [repr(problem), None]
    print(json.dumps(answer), flush=True)
