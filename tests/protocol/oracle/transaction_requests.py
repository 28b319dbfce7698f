"""Sequences of a transactional producer, which its successors fence."""

from brokers import ADMIN
from group_requests import fetch_offsets, offsets, some_group
from record_requests import TRANSACTIONAL, batch, describe_producers, fetch, list_offsets, produce

TIMEOUT_MS = 600_000
# From these versions on, each transaction has a new epoch, and the broker adds partitions to it by itself (KIP-890).
IMPLICIT_SINCE = {"Produce": 12, "TxnOffsetCommit": 5, "EndTxn": 5}


class Producer:
    def __init__(self, s):
        self.s, self.name, self.group = s, s.name("producer"), s.name("group")
        self.is_implicit = s.chance(0.5)
        self.id, self.epoch, self.sequences = -1, -1, {}

    def version(self, api):
        since = IMPLICIT_SINCE[api]
        return self.s.version(api, since) if self.is_implicit else self.s.version(api, 0, since - 1)

    def own_identity(self):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}

    def identity(self):
        s = self.s
        return self.own_identity() | s.mostly({}, {"transactional_id": s.name("absent")}, {"transactional_id": ""}, {"producer_id": 2**60},
                                              {"producer_epoch": self.epoch + 1}, *[{"producer_epoch": max(self.epoch - 1, 0)}] * 3)

    def continue_with(self, answer):
        if answer.is_ok and answer.get("producer_epoch", -1) >= 0:
            self.id, self.epoch, self.sequences = answer["producer_id"], answer["producer_epoch"], {}
        self.s.until(lambda side: not self.state(side).startswith("Prepare"), "the markers")

    def state(self, side):
        return side.ask("DescribeTransactions", 0, transactional_ids=[self.name])["transaction_states"][0]["transaction_state"]

    def start(self):
        self.continue_with(self.s.ask("InitProducerId", user=ADMIN, transactional_id=self.name, transaction_timeout_ms=TIMEOUT_MS))

    def restart(self):
        s = self.s
        # Kafka aborts an open transaction even for a producer that it then rejects.
        identity = self.own_identity() if self.state(s.sides[0]) == "Ongoing" else self.identity()
        fields = s.any({"transactional_id": self.name}, identity, identity)
        fields |= s.mostly({}, {"producer_id": -1, "producer_epoch": 0}, {"transactional_id": None})
        answer = s.ask("InitProducerId", **fields, transaction_timeout_ms=s.mostly(TIMEOUT_MS, 0, 2**31 - 1))
        if fields["transactional_id"] == self.name:
            self.continue_with(answer)

    def add_partitions(self, topics=None):
        s, identity = self.s, self.identity()
        topics = topics or [{"name": name, "partitions": s.some_partitions()} for name in s.some_topics()]
        s.ask("AddPartitionsToTxn", transactions=[identity | {"topics": topics, "verify_only": s.chance(0.3)}],
              **{f"v3_and_below_{name}": value for name, value in (identity | {"topics": topics}).items()})

    def write(self):
        s, identity = self.s, self.identity()
        topic, partition = s.any(*s.topics), s.any(0, 1)
        if not self.is_implicit and s.chance(0.8):
            self.add_partitions([{"name": topic, "partitions": [partition]}])
        sequence = self.sequences.get((topic, partition), 0)
        # Kafka adds the partition to the transaction even if it then rejects the first batch.
        gap = s.mostly(0, 5) if sequence or not self.is_implicit else 0
        records = batch(s, 2, (identity["producer_id"], identity["producer_epoch"]), sequence + gap, s.mostly(TRANSACTIONAL, 0))
        answer = produce(s, topic, partition, records, self.version("Produce"), transactional_id=s.mostly(identity["transactional_id"], None))
        if answer["error_code"] == "NONE":
            self.sequences[topic, partition] = records.fields["base_sequence"] + 2

    def commit_offsets(self):
        s = self.s
        if not self.is_implicit and s.chance(0.8):
            s.ask("AddOffsetsToTxn", **self.identity(), group_id=some_group(s, self.group))
        member = s.mostly({}, {"member_id": "stranger", "generation_id_or_member_epoch": 1}, {"generation_id_or_member_epoch": 1})
        s.ask("TxnOffsetCommit", self.version("TxnOffsetCommit"), **self.identity(), **member, group_id=some_group(s, self.group), topics=offsets(s))

    def end(self):
        self.continue_with(self.s.ask("EndTxn", self.version("EndTxn"), **self.identity(), committed=self.s.chance(0.6)))

    def describe(self):
        self.s.ask("DescribeTransactions", transactional_ids=self.s.repeating(self.s.some([self.name, self.s.any(self.s.name("absent"), "")])))

    def list_transactions(self):
        s = self.s
        s.ask("ListTransactions", state_filters=s.any([], s.some(["Ongoing", "Empty", "CompleteCommit", "CompleteAbort", "ongoing", "Dead"])),
              producer_id_filters=s.any([], [self.id], [2**60]), duration_filter=s.any(-1, -1, 3_600_000),
              transactional_id_pattern=s.any(None, None, "", ".*producer", "producer", "("))


def transactions(s):
    s.create("a")
    s.create("b")
    producer = Producer(s)
    producer.start()
    s.admit_guest()
    s.steps(40, *[producer.write, producer.commit_offsets, producer.end] * 3, producer.add_partitions, producer.restart, producer.describe,
            producer.list_transactions, lambda: fetch(s), lambda: list_offsets(s), lambda: describe_producers(s),
            lambda: fetch_offsets(s, producer.group))
    producer.start()
    # An operator aborts a hanging transaction with a marker.
    for _ in range(2):
        producer.write()
        s.ask("WriteTxnMarkers", markers=[{
            "producer_id": producer.id, "producer_epoch": s.any(producer.epoch, producer.epoch, producer.epoch - 1),
            "coordinator_epoch": s.any(0, 0, -1), "topics": [{"name": name, "partition_indexes": s.some_partitions()} for name in s.some_topics()]}])
        fetch(s)
