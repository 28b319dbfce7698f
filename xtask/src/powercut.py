"""The load of `cargo xtask powercut`: idempotent producers of librdkafka that keep running through every power cut. It records the
acknowledgements and compares them with the records that it reads back. powercut.rs starts it and sends commands, one a line:

  go            produce until the next command
  verify new    pause, wait for all acknowledgements, read the records since the last verification
  verify all    the same, but read from the first offset
"""

import itertools
import json
import random
import struct
import sys
import threading
import time
import zlib
from collections import Counter, defaultdict
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PartitionKey = tuple[str, int]  # topic, partition

BOOTSTRAP, ACK_LOG = sys.argv[1:3]
QUIET: dict[str, Any] = {"bootstrap.servers": BOOTSTRAP, "log_level": 0}
# small segments, so that power cuts also hit segment rolls and their directory entries
TOPICS = {"small": 6, "large": 3, "packed": 2, "reused": 2, "wide": 24}
KEPT = {"segment.bytes": str(4 << 20), "retention.ms": "-1"}
# the topic that writes its segments over deleted ones
REUSED = {"segment.bytes": str(1 << 20), "retention.bytes": str(3 << 20), "file.delete.delay.ms": "0"}
RETENTION_SETTLES_S = 0.5
PRODUCERS: list[tuple[str, int, int, dict[str, Any]]] = [
    ("small", 1, 0, {"linger.ms": 0}),
    ("small", 50, 1200, {"linger.ms": 5}),
    ("small", 50, 1200, {"linger.ms": 1, "max.in.flight.requests.per.connection": 1}),
    ("large", 50_000, 400_000, {"linger.ms": 5, "batch.size": 900_000}),
    ("packed", 50, 3000, {"linger.ms": 20, "compression.codec": "lz4", "batch.num.messages": 500}),
    # with more than 16 active logs, batches of 32 KiB bypass the journal
    ("wide", 20_000, 70_000, {"linger.ms": 0}),
    # a short queue, so that retention still has the records around a cut when the queue is empty
    ("reused", 13_000, 60_000, {"linger.ms": 0, "queue.buffering.max.kbytes": 1024}),
]
# for each producer: a hundred rounds must fit into the image, because a full disk would end the load
BYTES_PER_SECOND = 12_000_000
NO_DELIVERY_GIVEN_UP = 3_600_000
FLUSH_S = 120
READ_S = 120

acked: dict[PartitionKey, dict[int, int]] = defaultdict(dict)  # offset -> checksum of the value
failed: Counter[str] = Counter()
twice: list[tuple[str, int, int]] = []  # (topic, partition, offset) acknowledged for two records: the first one is lost
identities = itertools.count()
going = threading.Event()
pauses = [threading.Event() for _ in PRODUCERS]
log = open(ACK_LOG, "wb", buffering=0)
lock = threading.Lock()


def value_of(me: int, partition: int, sequence: int, size: int) -> bytes:
    head = f"{me}:{partition}:{sequence}:".encode()
    filler = random.Random(f"{me}/{partition}/{sequence}").randbytes(64) + bytes(64)
    return head + (filler * (size // len(filler) + 1))[: max(0, size - len(head))]


def parts(message: Message) -> tuple[str, int, int, bytes]:
    """Topic, partition, offset and value. Every message without an error has them."""
    topic, partition, offset, value = message.topic(), message.partition(), message.offset(), message.value()
    assert topic is not None and partition is not None and offset is not None and value is not None
    return topic, partition, offset, value


def delivered(error: KafkaError | None, message: Message) -> None:
    if error is not None:
        failed[str(error.name())] += 1
        return
    topic, partition, offset, value = parts(message)
    place = (topic, partition)
    checksum = zlib.crc32(value)
    with lock:
        if offset in acked[place]:
            twice.append((*place, offset))
        acked[place][offset] = checksum
    log.write(struct.pack("<10sIqI", topic.encode(), partition, offset, checksum))


def produce(at: int, topic: str, size_min: int, size_max: int, config: dict[str, Any]) -> None:
    while True:
        try:
            produce_as(next(identities), at, topic, size_min, size_max, config)
        except (KafkaException, SystemError) as error:
            # a fatal error ends the producer; the next one starts new sequences
            failed[f"fatal: {error.__cause__ or error}"[:300]] += 1


def produce_as(me: int, at: int, topic: str, size_min: int, size_max: int, config: dict[str, Any]) -> None:
    producer = Producer(
        {
            **QUIET,
            "acks": "all",
            "enable.idempotence": True,
            "message.timeout.ms": NO_DELIVERY_GIVEN_UP,
            "queue.buffering.max.messages": 2000,
            "queue.buffering.max.kbytes": 32_768,
            "reconnect.backoff.ms": 10,
            "reconnect.backoff.max.ms": 100,
            "retry.backoff.ms": 20,
            "retry.backoff.max.ms": 200,
            "socket.timeout.ms": 5000,
            **config,
        }
    )
    chance = random.Random()
    sequence: Counter[int] = Counter()
    while True:
        if not going.is_set():
            if producer.flush(FLUSH_S) > 0:
                failed["still in flight"] += 1
            pauses[at].set()
            going.wait()
            pauses[at].clear()
        partition = chance.randrange(TOPICS[topic])
        value = value_of(me, partition, sequence[partition], chance.randint(size_min, max(size_min, size_max)))
        try:
            producer.produce(topic, value, partition=partition, on_delivery=delivered)
            sequence[partition] += 1
        except BufferError:
            producer.poll(0.02)
        producer.poll(len(value) / BYTES_PER_SECOND)
        if chance.random() < 0.05:
            producer.poll(0.01)


class Check:
    """The records read so far in each partition, and the order of each producer's records."""

    def __init__(self) -> None:
        self.next: Counter[PartitionKey] = Counter()  # offsets
        self.last: dict[tuple[str, int, int], int] = {}  # (topic, partition, producer) -> sequence
        self.skipped: set[PartitionKey] = set()

    def skip_to(self, place: PartitionKey, start: int) -> None:
        """Retention has deleted records that were not read, so each producer may continue with any sequence."""
        self.next[place] = start
        self.last = {mine: sequence for mine, sequence in self.last.items() if mine[:2] != place}
        self.skipped.add(place)

    def run(self) -> tuple[Counter[str], list[Any]]:
        found: Counter[str] = Counter()
        examples: list[Any] = []

        def wrong(what: str, *where: object) -> None:
            found[what] += 1
            if len(examples) < 20:
                examples.append([what, *where])

        for where in twice:
            wrong("lost", *where, "offset acknowledged twice")
        reader = Consumer({**QUIET, "group.id": "powercut", "enable.auto.commit": False, "check.crcs": True,
                           "auto.offset.reset": "error", "fetch.wait.max.ms": 10, "queued.max.messages.kbytes": 65_536})
        for topic, count in TOPICS.items():
            for partition in range(count):
                place = (topic, partition)
                start, end = reader.get_watermark_offsets(TopicPartition(*place), timeout=30)
                if topic == "reused" and start > self.next[place]:
                    self.skip_to(place, start)
                elif topic != "reused" and start != 0:
                    wrong("log start moved", *place, start)
                begin = self.next[place]
                wanted = {offset: sum for offset, sum in acked[place].items() if offset >= begin}
                reader.assign([TopicPartition(topic, partition, begin)])
                at, deadline = begin, time.monotonic() + READ_S
                while at < end and time.monotonic() < deadline:
                    for message in reader.consume(2000, 0.5):
                        if message.error():
                            wrong("read error", *place, at, str(message.error()))
                            continue
                        _, _, offset, value = parts(message)
                        if offset != at:
                            wrong("offset skipped", *place, at, offset)
                        at = offset + 1
                        found["read"] += 1
                        if offset in wanted and wanted.pop(offset) != zlib.crc32(value):
                            wrong("wrong bytes", *place, offset)
                        me, of, sequence = value.split(b":", 3)[:3]
                        if int(of) != partition:
                            wrong("wrong partition", *place, offset)
                        if value != value_of(int(me), int(of), int(sequence), len(value)):
                            wrong("wrong bytes", *place, offset)
                        mine = (topic, partition, int(me))
                        before = self.last.get(mine, int(sequence) - 1 if place in self.skipped else -1)
                        if int(sequence) <= before:
                            wrong("duplicate", *mine, int(sequence), before)
                        elif int(sequence) != before + 1:
                            wrong("gap", *mine, int(sequence), before)
                        self.last[mine] = max(before, int(sequence))
                if at < end:
                    wrong("not readable to the end", *place, at, end)
                for offset in sorted(wanted):
                    wrong("lost", *place, offset, end)
                    del acked[place][offset]
                self.next[place] = at
        reader.close()
        twice.clear()
        return found, examples


def main() -> None:
    admin = AdminClient(QUIET)
    topics = [NewTopic(t, n, config=REUSED if t == "reused" else KEPT) for t, n in TOPICS.items()]
    for future in admin.create_topics(topics).values():
        future.result(30)
    for me, (topic, size_min, size_max, extra) in enumerate(PRODUCERS):
        threading.Thread(target=produce, args=(me, topic, size_min, size_max, extra), daemon=True).start()
    check = Check()
    for line in sys.stdin:
        if line.strip() == "go":
            going.set()
            print("{}", flush=True)
            continue
        going.clear()
        for paused in pauses:
            paused.wait(FLUSH_S + 30)
        time.sleep(RETENTION_SETTLES_S)
        if line.strip() == "verify all":
            check = Check()
        try:
            found, examples = check.run()
        except KafkaException as error:
            found, examples = Counter({"unreadable": 1}), [str(error)]
        answer = {"acknowledged": sum(len(of) for of in acked.values()), "read": found.pop("read", 0),
                  "wrong": dict(found), "failed": dict(failed), "examples": examples}
        print(json.dumps(answer), flush=True)


main()
