"""One action of confluent-kafka (librdkafka) on partition 0 of a topic. Prints its result as JSON.

usage: log_client.py HOST:PORT TOPIC  write COUNT | abort COUNT | read | delete-records OFFSET
"""

import json
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

TIMEOUT_SECONDS = 120
bootstrap, topic, action, *numbers = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, "topic.metadata.refresh.interval.ms": 200, "log_level": 0}
# Batches of five records, so that an offset can lie inside one.
WRITER = settings | {"enable.idempotence": True, "batch.num.messages": 5, "linger.ms": 1000}


def send(producer, count, value):
    outcomes = []
    producer.list_topics(topic, timeout=TIMEOUT_SECONDS)
    for _ in range(count):
        producer.produce(topic, value.ljust(500), partition=0, on_delivery=lambda error, message: outcomes.append((error, message.offset())))
    producer.flush(TIMEOUT_SECONDS)
    assert len(outcomes) == count and not any(error for error, _ in outcomes), outcomes
    return [offset for _, offset in outcomes]


def write(count):
    return send(Producer(WRITER), count, "kept")


def abort(count):
    producer = Producer(WRITER | {"transactional.id": topic, "retry.backoff.ms": 20})
    producer.init_transactions(TIMEOUT_SECONDS)
    producer.begin_transaction()
    offsets = send(producer, count, "aborted")
    producer.abort_transaction(TIMEOUT_SECONDS)
    return offsets


def read():
    """Offsets of the committed records."""
    consumer = Consumer(settings | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True,
                                    "isolation.level": "read_committed", "auto.offset.reset": "error", "fetch.wait.max.ms": 20})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    offsets = []
    while (message := consumer.poll(TIMEOUT_SECONDS)) is not None and not message.error():
        offsets.append(message.offset())
    assert message is not None and message.error().code() == KafkaError._PARTITION_EOF, message and message.error()
    consumer.close()
    return offsets


def delete_records(offset):
    admin = AdminClient(settings)
    [future] = admin.delete_records([TopicPartition(topic, 0, offset)], operation_timeout=TIMEOUT_SECONDS,
                                    request_timeout=TIMEOUT_SECONDS).values()
    return future.result(TIMEOUT_SECONDS).low_watermark


ACTIONS = {"write": write, "abort": abort, "read": read, "delete-records": delete_records}
print(json.dumps(ACTIONS[action](*map(int, numbers))))
