"""Steps of the tests of restores, with confluent-kafka (librdkafka). usage: restore_client.py HOST:PORT STEP ARGUMENT..."""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

CONFIG = {"bootstrap.servers": sys.argv[1]}
TIMEOUT = 120


def transactions(topic):
    """Two transactions begin, three segments follow, and then come the markers: a commit and an abort."""
    producers = {name: Producer(CONFIG | {"transactional.id": f"{topic}-{name}"}) for name in ["committed", "aborted"]}
    for name, producer in producers.items():
        producer.init_transactions(TIMEOUT)
        producer.list_topics(topic, TIMEOUT)
        producer.begin_transaction()
        producer.produce(topic, name, partition=0)
        assert producer.flush(TIMEOUT) == 0
    plain = Producer(CONFIG)
    for _ in range(3):
        plain.produce(topic, "x" * 15_000, partition=0)
        assert plain.flush(TIMEOUT) == 0
    producers["committed"].commit_transaction(TIMEOUT)
    producers["aborted"].abort_transaction(TIMEOUT)


def commit(group, topic, *offsets):
    consumer = Consumer(CONFIG | {"group.id": group})
    wanted = [TopicPartition(topic, number, int(offset), f"note {number}") for number, offset in enumerate(offsets)]
    consumer.commit(offsets=wanted, asynchronous=False)
    consumer.close()


def committed(group, topic, count):
    consumer = Consumer(CONFIG | {"group.id": group})
    found = consumer.committed([TopicPartition(topic, number) for number in range(int(count))], TIMEOUT)
    print(json.dumps([[partition.offset, partition.metadata] for partition in found]))
    consumer.close()


def earliest(topic):
    consumer = Consumer(CONFIG | {"group.id": "unused"})
    print(consumer.get_watermark_offsets(TopicPartition(topic, 0), TIMEOUT)[0])
    consumer.close()


{"transactions": transactions, "commit": commit, "committed": committed, "earliest": earliest}[sys.argv[2]](*sys.argv[3:])
