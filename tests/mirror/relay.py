"""An exactly-once application: copies each record to the same partition of another topic, until its input is closed.

usage: relay.py HOST:PORT GROUP INPUT OUTPUT
"""

import select
import sys

from confluent_kafka import Consumer, Producer

bootstrap, group, source, sink = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": group, "log_level": 0})
producer.init_transactions()
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
consumer.subscribe([source])
while not select.select([sys.stdin], [], [], 0)[0]:
    if messages := [message for message in consumer.consume(50, 0.1) if not message.error()]:
        producer.begin_transaction()
        for message in messages:
            producer.produce(sink, message.value(), message.key(), message.partition())
        producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
        producer.commit_transaction()
consumer.close()
