"""Writes committed, aborted and open transactions of two producers to partition 0. usage: transactions.py HOST:PORT TOPIC

Values begin with their fate. Those of the large transactions fill compressed batches that `ringlog copy` passes on whole.
"""

import random
import sys

from confluent_kafka import Producer

BOOTSTRAP, TOPIC = sys.argv[1:]
TIMEOUT = 120


def write(producer, fate, count):
    for number in range(count):
        producer.produce(TOPIC, f"{fate}-{number}-{random.Random(number).randbytes(100).hex()}", key=str(number), partition=0)
    assert producer.flush(TIMEOUT) == 0


one, other = (Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": f"{TOPIC}-{name}", "compression.type": "lz4",
                        "linger.ms": 60_000, "transaction.timeout.ms": 600_000}) for name in ["one", "other"])
for producer in [one, other]:
    producer.list_topics(TOPIC, TIMEOUT)
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
write(one, "committed", 200)
write(other, "aborted", 200)
write(one, "committed", 3)
one.commit_transaction(TIMEOUT)
other.abort_transaction(TIMEOUT)
other.begin_transaction()
write(other, "committed", 2)
other.commit_transaction(TIMEOUT)
one.begin_transaction()
write(one, "aborted", 4)
one.abort_transaction(TIMEOUT)
one.begin_transaction()
write(one, "open", 5)
print("open", flush=True)
sys.stdin.readline()
one.commit_transaction(TIMEOUT)
