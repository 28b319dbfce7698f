"""Writes a record to partitions 0 and 1 in a transaction, and commits at a line of input. usage: producer.py HOST:PORT ID TOPIC"""

import sys

from confluent_kafka import KafkaException, Producer

TIMEOUT = 120
bootstrap, name, topic = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 900_000})
producer.init_transactions(TIMEOUT)
producer.begin_transaction()
for partition in [0, 1]:
    producer.produce(topic, name.encode(), partition=partition)
print("open" if producer.flush(TIMEOUT) == 0 else "unsent", flush=True)
sys.stdin.readline()
try:
    producer.commit_transaction(TIMEOUT)
    print("committed")
except KafkaException as error:
    print(error.args[0].name())
