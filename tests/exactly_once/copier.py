"""Writes each record of `originals` to `librdkafka-copies`, and to the next partition of `librdkafka-twins`, until its input ends.

usage: copier.py HOST:PORT PARTITIONS
"""

import os
import sys
import threading
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "harness"))

import stall
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

BOOTSTRAP, PARTITIONS = sys.argv[1], int(sys.argv[2])
NAME = "librdkafka-copier"
RECORDS = 500
is_ended = threading.Event()
# So many transactions are committed for one that is aborted.
COMMITS = 9
# A program that starts again gets its partitions when the group has given up its predecessor.
SESSION_MS = 10_000
CALL_SECONDS = 10
HANGS_SECONDS = 3 * CALL_SECONDS


class Watch:
    """Starts the program again if the block takes too long. librdkafka can wait forever for a coordinator that has left the cluster,
    and its calls may time out again and again (confluentinc/librdkafka#5511). If a broker stalls, the program fails."""

    def __init__(self, what):
        self.timer = threading.Timer(HANGS_SECONDS, start_again, [what])

    def __enter__(self):
        self.timer.start()

    def __exit__(self, *_):
        self.timer.cancel()


def start_again(what):
    if stalled := stall.found(BOOTSTRAP, NAME, ["originals", "librdkafka-copies", "librdkafka-twins"], PARTITIONS):
        print(f"{what} has no result, and {stalled}", file=sys.stderr, flush=True)
        os._exit(1)
    print(f"starts again: {what} has no result", file=sys.stderr, flush=True)
    os.execv(sys.executable, [sys.executable, *sys.argv])


def persist(call, *arguments):
    """Repeats a call until it succeeds, or the client says that this is no use."""
    with Watch(call.__name__):
        while True:
            try:
                return call(*arguments, CALL_SECONDS)
            except KafkaException as problem:
                if not problem.args[0].retriable():
                    raise
                print(f"calls {call.__name__} again:", problem, file=sys.stderr, flush=True)


def consume(consumer):
    """Waits for records."""
    with Watch("consume"):
        while True:
            messages = [message for message in consumer.consume(RECORDS, 0.1) if not message.error()]
            if messages or is_ended.is_set():
                return messages


def produce(producer, topic, partition, message):
    while True:
        try:
            return producer.produce(topic, message.value(), message.key(), partition)
        except BufferError:
            producer.poll(0.1)


def rewind(consumer):
    """Continues with the first record whose copies are not committed."""
    for found in persist(consumer.committed, consumer.assignment()):
        offset = found.offset if found.offset >= 0 else OFFSET_BEGINNING
        consumer.seek(TopicPartition(found.topic, found.partition, offset))


def copy():
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": NAME})
    persist(producer.init_transactions)
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": NAME, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "isolation.level": "read_committed", "session.timeout.ms": SESSION_MS})
    consumer.subscribe(["originals"])
    transactions = 0
    try:
        while not is_ended.is_set():
            messages = consume(consumer)
            if not messages:
                break
            transactions += 1
            producer.begin_transaction()
            for message in messages:
                produce(producer, "librdkafka-copies", message.partition(), message)
                produce(producer, "librdkafka-twins", (message.partition() + 1) % PARTITIONS, message)
            persist(producer.send_offsets_to_transaction, consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            if transactions % (COMMITS + 1):
                persist(producer.commit_transaction)
                continue
            producer.flush(CALL_SECONDS)  # or the client drops the records before they are sent
            persist(producer.abort_transaction)
            rewind(consumer)
    finally:
        with Watch("close"):
            consumer.close()


def main():
    threading.Thread(target=lambda: (sys.stdin.read(), is_ended.set()), daemon=True).start()
    while not is_ended.is_set():
        try:
            copy()
        except KafkaException as problem:
            # A new producer aborts the transaction. If librdkafka aborts it after an error, it may use sequence numbers again that
            # the broker already has, and the broker would take the new records for old ones.
            print("starts again:", problem, file=sys.stderr, flush=True)


main()
