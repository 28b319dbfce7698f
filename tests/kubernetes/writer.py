"""librdkafka's side of the load.

usage: writer.py PROPERTIES TOPIC         writes until its input has a byte, and prints PARTITION VALUE TIME_MS [ERROR] for each record
       writer.py PROPERTIES TOPIC read    prints all values
"""

import itertools
import select
import sys
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition


def report(error, record):
    print(record.partition(), record.value().decode(), round(time.time() * 1000), *([error] if error else []), flush=True)


def write(properties, topic):
    producer = Producer(properties)
    partitions = len(producer.list_topics(topic, 60).topics[topic].partitions)
    for number in itertools.count():
        producer.produce(topic, str(number), partition=number % partitions, on_delivery=report)
        producer.poll(0)
        if select.select([sys.stdin], [], [], 0.02)[0]:
            break
    producer.flush()


def read(properties, topic):
    consumer = Consumer(properties | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True})
    unread = set(consumer.list_topics(topic, 60).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unread])
    while unread:
        for record in consumer.consume(1000, 0.2):
            if not record.error():
                print(record.value().decode())
            elif record.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(record.partition())


if __name__ == "__main__":
    settings = dict(line.split("=", 1) for line in Path(sys.argv[1]).read_text().splitlines())
    (read if sys.argv[3:] else write)(settings, sys.argv[2])
