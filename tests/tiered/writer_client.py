"""Consumers and transactional producers of confluent-kafka (librdkafka). Prints results as JSON.

usage: writer_client.py HOST:PORT TOPIC  read PARTITIONS | hold | transact PARTITIONS
"""

import itertools
import json
import select
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

TIMEOUT_SECONDS = 120
bootstrap, topic, action, *numbers = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, "topic.metadata.refresh.interval.ms": 200, "reconnect.backoff.max.ms": 200, "log_level": 0}


def read(partitions):
    """The committed records of each partition: offset, and value without its padding."""
    consumer = Consumer(settings | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True,
                                    "isolation.level": "read_committed", "auto.offset.reset": "error", "fetch.wait.max.ms": 20})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    records, ended = [[] for _ in range(partitions)], set()
    while len(ended) < partitions:
        message = consumer.poll(TIMEOUT_SECONDS)
        assert message is not None, "no record and no end"
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            ended.add(message.partition())
        else:
            records[message.partition()].append((message.offset(), message.value().decode().strip()))
    consumer.close()
    return records


def transactional():
    producer = Producer(settings | {"transactional.id": topic, "transaction.timeout.ms": 600_000, "retry.backoff.ms": 20, "linger.ms": 0})
    producer.init_transactions(TIMEOUT_SECONDS)
    return producer


def hold():
    """Writes one record, says so, and commits it when the input ends."""
    producer = transactional()
    producer.begin_transaction()
    producer.produce(topic, "held", partition=0)
    assert producer.flush(TIMEOUT_SECONDS) == 0
    print("open", flush=True)
    sys.stdin.read()
    producer.commit_transaction(TIMEOUT_SECONDS)


def repeated(step):
    while True:
        try:
            return step(TIMEOUT_SECONDS)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def transact(partitions):
    """Commits two of three transactions until the input ends. Returns the committed values, which each partition has."""
    producer, committed = transactional(), []
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0.1)[0]:
            return committed
        values = [f"{number}.{index}" for index in range(3)]
        producer.begin_transaction()
        try:
            for value, partition in itertools.product(values, range(partitions)):
                producer.produce(topic, value.ljust(700), partition=partition)
            producer.flush(TIMEOUT_SECONDS)
            if number % 3:
                repeated(producer.commit_transaction)
                committed += values
                continue
        except KafkaException as error:
            if error.args[0].fatal():
                raise
        repeated(producer.abort_transaction)
    return None


ACTIONS = {"read": read, "hold": hold, "transact": transact}
print(json.dumps(ACTIONS[action](*map(int, numbers))))
