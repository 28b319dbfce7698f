"""Writes the number of each transaction to every partition, until its input ends. Prints `committed N`, `aborted N` or `unknown N`.

usage: transactions.py HOST:PORT TOPIC PARTITIONS
"""

import sys
import threading
import time
from itertools import count

from confluent_kafka import KafkaException, Producer

BOOTSTRAP, TOPIC, PARTITIONS = sys.argv[1], sys.argv[2], int(sys.argv[3])
CALL_SECONDS = 10
PAUSE_SECONDS = 0.05
ABORT_EVERY = 5


def connect():
    """A new producer ends the transaction of its predecessor. An old one may use sequences twice, or wait for a dead coordinator."""
    while True:
        producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": TOPIC, "linger.ms": 0, "reconnect.backoff.max.ms": 500})
        try:
            producer.init_transactions(CALL_SECONDS)
            return producer
        except KafkaException as problem:
            print("no producer id:", problem, file=sys.stderr, flush=True)
            time.sleep(PAUSE_SECONDS)


def transact(producer, number):
    producer.begin_transaction()
    for partition in range(PARTITIONS):
        producer.produce(TOPIC, str(number), partition=partition)
    if number % ABORT_EVERY:
        producer.commit_transaction(CALL_SECONDS)
        return "committed"
    if producer.flush(CALL_SECONDS):  # an abort drops the records that are not sent yet
        return "unknown"
    producer.abort_transaction(CALL_SECONDS)
    return "aborted"


def main():
    is_ended = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), is_ended.set()), daemon=True).start()
    producer = connect()
    for number in count(1):
        try:
            outcome = transact(producer, number)
        except KafkaException as problem:
            print(f"transaction {number}:", problem, file=sys.stderr, flush=True)
            outcome = "unknown"
        print(outcome, number, flush=True)
        if outcome == "unknown":
            producer = connect()
        elif outcome == "committed" and is_ended.is_set():
            return
        time.sleep(PAUSE_SECONDS)


main()
