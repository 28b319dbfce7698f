"""Reads the copies of all copiers from the first to the last, and follows the offsets that the copiers commit.

usage: reader.py HOST:PORT PARTITIONS RECORDS_PER_PARTITION COPIER...

While its input is open, it prints how many copies of each copier it has read. Then it reads to the end, and fails if a copy is missing,
was there twice, or came out of order, if a committed offset has gone back, or if a transaction stays open.
"""

import sys
import threading
import time
from collections import Counter, defaultdict

from confluent_kafka import Consumer, IsolationLevel, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

BOOTSTRAP, PARTITIONS, RECORDS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
COPIERS = sys.argv[4:]
TIMEOUT_SECONDS = 120
PROGRESS_SECONDS = 0.2
# With connections on demand, librdkafka sometimes makes no further attempt after it has lost its last one.
CONNECTING = {"bootstrap.servers": BOOTSTRAP, "enable.sparse.connections": False}


class Findings:
    """Counts violations of each kind and keeps the first examples."""

    def __init__(self):
        self.examples, self.counts = defaultdict(list), Counter()

    def add(self, what, where):
        self.counts[what] += 1
        if len(self.examples[what]) < 5:
            self.examples[what].append(where)

    def finish(self):
        for what, count in self.counts.items():
            print(f"{count} {what}: {'; '.join(self.examples[what])}", file=sys.stderr)
        sys.exit(1 if self.counts else 0)


class Offsets(threading.Thread):
    """Asks for the committed offsets of one copier, again and again."""

    def __init__(self, copier, findings):
        super().__init__(daemon=True)
        self.copier, self.findings = copier, findings
        self.committed = [0] * PARTITIONS
        # with this isolation level, the answer does not wait for open transactions
        self.client = Consumer({**CONNECTING, "group.id": f"{copier}-copier", "isolation.level": "read_uncommitted"})

    def run(self):
        while True:
            self.ask()
            time.sleep(PROGRESS_SECONDS)

    def ask(self):
        try:
            found = self.client.committed([TopicPartition("originals", partition) for partition in range(PARTITIONS)], 5)
        except KafkaException:  # no coordinator
            return
        for at in found:
            if at.error is None and max(at.offset, 0) < self.committed[at.partition]:
                self.findings.add("committed offsets went back",
                                  f"{self.copier}, partition {at.partition}: {self.committed[at.partition]}, then {at.offset}")
            self.committed[at.partition] = max(self.committed[at.partition], at.offset)


class Copies:
    """The records that were read from one partition of copies."""

    def __init__(self, topic, partition):
        self.name = f"{topic}-{partition}"
        self.original = str((partition - topic.endswith("-twins")) % PARTITIONS).encode()
        self.next_offset = self.next_value = 0

    def read(self, message, findings):
        self.next_offset = message.offset() + 1
        value, where = int(message.value()), f"{self.name} at {message.offset()}"
        if message.key() != self.original:
            findings.add("copies in the wrong partition", where)
        elif value < self.next_value:
            findings.add("records copied twice", f"{where}: {value} after {self.next_value - 1}")
        elif value > self.next_value:
            findings.add("gaps", f"{where}: {value} after {self.next_value - 1}")
        self.next_value = max(self.next_value, value + 1)


def ends(partitions):
    """The ends of the partitions, when no transaction is open."""
    admin, until = AdminClient({"bootstrap.servers": BOOTSTRAP}), time.monotonic() + TIMEOUT_SECONDS
    while True:
        found = []
        for level in [IsolationLevel.READ_COMMITTED, IsolationLevel.READ_UNCOMMITTED]:
            answers = admin.list_offsets({TopicPartition(*key): OffsetSpec.latest() for key in partitions}, isolation_level=level)
            found.append({(at.topic, at.partition): answer.result().offset for at, answer in answers.items()})
        if found[0] == found[1]:
            return found[0]
        if time.monotonic() > until:
            sys.exit(f"transactions stay open: committed records end at {found[0]}, all records at {found[1]}")
        time.sleep(PROGRESS_SECONDS)


def last_offsets(copier):
    """Asks with a new client. One that has seen the kills may never find the coordinator again, and then has only its last answer."""
    client = Consumer({**CONNECTING, "group.id": f"{copier}-copier", "isolation.level": "read_committed"})
    found = client.committed([TopicPartition("originals", partition) for partition in range(PARTITIONS)], TIMEOUT_SECONDS / 4)
    client.close()
    return [at.error or at.offset for at in found]


def main():
    findings = Findings()
    for copier in COPIERS:
        Offsets(copier, findings).start()
    copies = {(topic, partition): Copies(topic, partition) for copier in COPIERS for topic in [f"{copier}-copies", f"{copier}-twins"]
              for partition in range(PARTITIONS)}
    consumer = Consumer({**CONNECTING, "group.id": "reader", "isolation.level": "read_committed",
                         "enable.auto.commit": False, "enable.partition.eof": True, "auto.offset.reset": "error"})
    consumer.assign([TopicPartition(*key, 0) for key in copies])
    is_ended = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), is_ended.set()), daemon=True).start()
    until, last, printed = None, {}, 0.0
    while True:
        if is_ended.is_set() and until is None:
            until, last = time.monotonic() + TIMEOUT_SECONDS, ends(copies)
        if until and all(copies[key].next_offset >= end for key, end in last.items()):
            break
        if until and time.monotonic() > until:
            sys.exit(f"read up to { {key: one.next_offset for key, one in copies.items()} } of {last}")
        for message in consumer.consume(10_000, PROGRESS_SECONDS):
            one = copies.get((message.topic(), message.partition()))
            if not message.error():
                one.read(message, findings)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                one.next_offset = message.offset()  # behind markers and aborted records
            elif not message.error().retriable():
                findings.add("errors", str(message.error()))
        if time.monotonic() > printed + PROGRESS_SECONDS:
            printed = time.monotonic()
            print(*(sum(one.next_value for key, one in copies.items() if key[0] == f"{copier}-copies") for copier in COPIERS), flush=True)

    for one in copies.values():
        if one.next_value != RECORDS:
            findings.add("partitions without the last copies", f"{one.name}: {one.next_value} of {RECORDS}")
    for copier in COPIERS:
        if (committed := last_offsets(copier)) != [RECORDS] * PARTITIONS:
            findings.add("groups whose last offsets are not the ends", f"{copier}: {committed}")
    findings.finish()


main()
