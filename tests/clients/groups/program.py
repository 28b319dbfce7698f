"""Consumers of librdkafka in groups that the broker assigns. usage: program.py HOST:PORT [again]"""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))

from confluent_kafka import Consumer, ConsumerGroupType, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from report import case, check, equal, finish

BOOTSTRAP = sys.argv[1]
TIMEOUT = 120
admin = AdminClient({"bootstrap.servers": BOOTSTRAP})


def create(name, partitions):
    for future in admin.create_topics([NewTopic(name, num_partitions=partitions, replication_factor=1)]).values():
        future.result(TIMEOUT)


def fill(topic, partitions, count):
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for number in range(count):
        for partition in range(partitions):
            producer.produce(topic, f"{partition}-{number}", partition=partition)
    equal(producer.flush(TIMEOUT), 0, "records not sent")


def joined(group, *topics):
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": group, "group.protocol": "consumer", "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "topic.metadata.refresh.interval.ms": 1000})
    consumer.subscribe(list(topics))
    return consumer


def poll_until(condition, what, *consumers):
    """Polls the consumers in turns. Returns the values that they read."""
    values, end = [], time.monotonic() + TIMEOUT
    while not condition(values):
        check(time.monotonic() < end, what)
        for consumer in consumers:
            message = consumer.poll(0.05)
            if message is not None and not message.error():
                values.append(message.value().decode())
    return values


def have(*sizes):
    """Whether the consumers have these numbers of partitions, and no partition twice."""
    def is_met(consumers):
        assigned = [consumer.assignment() for consumer in consumers]
        names = [(found.topic, found.partition) for part in assigned for found in part]
        return sorted(map(len, assigned)) == sorted(sizes) and len(set(names)) == len(names)
    return is_met


if sys.argv[2:] == ["again"]:
    with case("the group continues at its offsets"):
        consumer = joined("kept", "rd-resumed")
        equal(poll_until(lambda values: len(values) >= 6, "the other records", consumer)[0], "0-4", "first record")
        consumer.close()
    finish()

with case("two members share the partitions"):
    create("rd-shared", 4)
    fill("rd-shared", 4, 10)
    first = joined("rd-sharing", "rd-shared")
    values = poll_until(lambda values: len(values) >= 40, "all records", first)
    equal(len(set(values)), 40, "different records")
    second = joined("rd-sharing", "rd-shared")
    poll_until(lambda _: have(2, 2)([first, second]), "two partitions each", first, second)
    group = admin.describe_consumer_groups(["rd-sharing"])["rd-sharing"].result(TIMEOUT)
    equal(group.type, ConsumerGroupType.CONSUMER, "type")
    equal(len(group.members), 2, "members")
    second.close()
    poll_until(lambda _: have(4)([first]), "all partitions", first)
    first.close()

with case("commit and resume"):
    create("rd-resumed", 1)
    fill("rd-resumed", 1, 10)
    for group in ["rd-resuming", "kept"]:
        consumer = joined(group, "rd-resumed")
        poll_until(lambda values: len(values) >= 4, "records", consumer)
        consumer.commit(offsets=[TopicPartition("rd-resumed", 0, 4)], asynchronous=False)
        consumer.close()
    consumer = joined("rd-resuming", "rd-resumed")
    equal(poll_until(lambda values: len(values) >= 6, "the other records", consumer)[0], "0-4", "first record")
    consumer.close()

with case("a pattern finds a new topic"):
    create("rd-pattern-a", 1)
    consumer = joined("rd-patterns", "^rd-pattern-.*")
    poll_until(lambda _: have(1)([consumer]), "the first topic", consumer)
    create("rd-pattern-b", 2)
    poll_until(lambda _: have(3)([consumer]), "the second topic", consumer)
    consumer.close()
finish()
