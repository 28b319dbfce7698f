"""Transactions of librdkafka, as applications use them. usage: program.py HOST:PORT [again]"""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from report import case, check, equal, finish

BOOTSTRAP = sys.argv[1]
TIMEOUT = 120


def create(name, partitions):
    admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
    for future in admin.create_topics([NewTopic(name, num_partitions=partitions, replication_factor=1)]).values():
        future.result(TIMEOUT)


def transactional(name, **config):
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": name,
                         **{key.replace("_", "."): value for key, value in config.items()}})
    producer.init_transactions(TIMEOUT)
    return producer


def read(topic, partitions, count, isolation="read_committed"):
    """The first `count` values of the topic, by partition, and checks that no other one follows."""
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "reader", "isolation.level": isolation,
                         "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, index, 0) for index in range(partitions)])
    values, ended, found, end = {index: [] for index in range(partitions)}, set(), 0, time.monotonic() + TIMEOUT
    while found < count or len(ended) < partitions:
        check(time.monotonic() < end, f"{found} of {count} records, ends of {ended}")
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            equal(message.error().code(), KafkaError._PARTITION_EOF, "error")
            ended.add(message.partition())
            continue
        ended.discard(message.partition())
        values[message.partition()].append(message.value().decode())
        found += 1
    consumer.close()
    equal(found, count, "records")
    return values


def send(producer, topic, partition, values):
    for value in values:
        producer.produce(topic, value, partition=partition)


def committed(group, topic):
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": group})
    [found] = consumer.committed([TopicPartition(topic, 0)], TIMEOUT)
    consumer.close()
    return found.offset


if len(sys.argv) > 2:
    with case("committed records are still there"):
        values = read("rdkafka-commits", 3, 300)
        equal(values[2], [f"first {i}" for i in range(80)] + [f"third {i}" for i in range(20)], "records of partition 2")
        producer = transactional("rdkafka-commits")
        producer.begin_transaction()
        send(producer, "rdkafka-copies", 0, ["after the crash"])
        producer.commit_transaction(TIMEOUT)
    finish()

with case("commits and aborts"):
    create("rdkafka-commits", 3)
    producer = transactional("rdkafka-commits")
    for name, count, ends in [("first", 80, producer.commit_transaction), ("second", 50, producer.abort_transaction),
                              ("third", 20, producer.commit_transaction)]:
        producer.begin_transaction()
        for partition in range(3):
            send(producer, "rdkafka-commits", partition, [f"{name} {i}" for i in range(count)])
        if name == "second":
            producer.flush(TIMEOUT)  # or the client drops the records before they are sent
        ends(TIMEOUT)
    expected = [f"first {i}" for i in range(80)] + [f"third {i}" for i in range(20)]
    equal(read("rdkafka-commits", 3, 300), dict.fromkeys(range(3), expected), "committed records")
    everything = read("rdkafka-commits", 3, 450, "read_uncommitted")
    equal([len(values) for values in everything.values()], [150] * 3, "all records")

with case("consume, transform and produce"):
    create("rdkafka-source", 1)
    create("rdkafka-copies", 1)
    source = Producer({"bootstrap.servers": BOOTSTRAP})
    send(source, "rdkafka-source", 0, [str(i) for i in range(500)])
    source.flush(TIMEOUT)
    copied, attempt = 0, 0
    while copied < 500:
        attempt += 1
        producer = transactional("rdkafka-copier")
        consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "rdkafka-copiers", "auto.offset.reset": "earliest",
                             "enable.auto.commit": False, "isolation.level": "read_committed"})
        consumer.subscribe(["rdkafka-source"])
        for batch in range(4):
            messages = consumer.consume(40, 2)
            if not messages:
                break
            producer.begin_transaction()
            send(producer, "rdkafka-copies", 0, [f"copy of {message.value().decode()}" for message in messages])
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), TIMEOUT)
            if batch == 3:
                producer.flush(TIMEOUT)
                break  # a crash: the next producer with this id aborts the transaction
            producer.commit_transaction(TIMEOUT)
            copied += len(messages)
        consumer.close()
        check(attempt < 50, f"{copied} records after {attempt} attempts")
    equal(read("rdkafka-copies", 1, 500)[0], [f"copy of {i}" for i in range(500)], "copies")
    equal(committed("rdkafka-copiers", "rdkafka-source"), 500, "committed offset")

with case("offsets of an aborted transaction do not count"):
    producer = transactional("rdkafka-offsets")
    member = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "rdkafka-offsets"})
    for offset, ends in [(7, producer.commit_transaction), (9, producer.abort_transaction)]:
        producer.begin_transaction()
        producer.send_offsets_to_transaction([TopicPartition("rdkafka-source", 0, offset)], member.consumer_group_metadata(), TIMEOUT)
        ends(TIMEOUT)
        equal(committed("rdkafka-offsets", "rdkafka-source"), 7, "committed offset")
    member.close()

with case("a new producer fences the one before"):
    create("rdkafka-fenced", 1)
    old = transactional("rdkafka-fenced")
    old.begin_transaction()
    send(old, "rdkafka-fenced", 0, ["of the old one"])
    old.flush(TIMEOUT)
    new = transactional("rdkafka-fenced")
    try:
        old.commit_transaction(TIMEOUT)
    except KafkaException as problem:
        check(problem.args[0].fatal(), str(problem))
    else:
        raise AssertionError("the old producer has committed")
    new.begin_transaction()
    send(new, "rdkafka-fenced", 0, ["of the new one"])
    new.commit_transaction(TIMEOUT)
    equal(read("rdkafka-fenced", 1, 1)[0], ["of the new one"], "committed records")

with case("a transaction ends after its timeout"):
    create("rdkafka-late", 1)
    late = transactional("rdkafka-late", transaction_timeout_ms=2000)
    late.begin_transaction()
    send(late, "rdkafka-late", 0, ["late"])
    late.flush(TIMEOUT)
    other = Producer({"bootstrap.servers": BOOTSTRAP})
    send(other, "rdkafka-late", 0, ["behind it"])
    other.flush(TIMEOUT)
    # until the broker has aborted the transaction, readers of committed records stop before it
    equal(read("rdkafka-late", 1, 1)[0], ["behind it"], "committed records")
    try:
        late.commit_transaction(TIMEOUT)
    except KafkaException:
        pass
    else:
        raise AssertionError("an aborted transaction was committed")
finish()
