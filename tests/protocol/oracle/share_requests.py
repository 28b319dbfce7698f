"""Sequences that deliver the records of a share group, and that change its offsets and its stored state."""

from brokers import ADMIN, GUEST
from group_requests import some_group, some_groups
from record_requests import batch, produce

OPENS, CLOSES = 0, -1
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
MEMBER_IDS = ["b25lLW9mLXR3by1tZW1iZQ", "dGhlLW90aGVyLW1lbWJlcg"]


def describe_offsets(s, group):
    # Kafka retries for half a minute if a partition does not exist.
    topics = s.any(None, [{"topic_name": name, "partitions": [0]} for name in s.some_topics()])
    s.ask("DescribeShareGroupOffsets", groups=[{"group_id": name, "topics": topics} for name in some_groups(s, group)])


def share_offsets(s):
    group = s.name("group")
    topic = s.create("a")
    s.create("b")
    produce(s, topic, 0, batch(s, 5))
    s.ask("OffsetCommit", 9, group_id=group + "-other", topics=[{"name": topic, "partitions": [{"partition_index": 0}]}])
    s.admit_guest()

    def either():
        return s.mostly(some_group(s, group), group + "-other")

    def alter():
        # Kafka cannot delete a group after it has rejected all partitions of one of its topics, so partition 0 is always there.
        s.ask("AlterShareGroupOffsets", group_id=either(), topics=[{"topic_name": name, "partitions": [
            {"partition_index": index, "start_offset": s.mostly(s.any(0, 2), 1000, -1)} for index in sorted({0, *s.some_partitions()})]}
            for name in s.some_topics()])

    def delete():
        s.ask("DeleteShareGroupOffsets", group_id=either(), topics=[{"topic_name": name} for name in s.repeating(s.some_topics())])

    s.steps(25, alter, alter, delete, delete, *[lambda: describe_offsets(s, group)] * 3, lambda: s.ask("DeleteGroups", groups_names=[group]))


def share_states(s):
    """These are requests of brokers, which name one partition in each."""
    group = s.name("group")
    topic = s.create("a")
    s.admit_guest()

    def ask(api, **fields):
        partitions = [{"partition": s.mostly(0, 1, 7, -1), **fields}]
        s.ask(api, group_id=s.mostly(group, s.name("absent")),
              topics=[{"topic_id": s.topic_id(s.mostly(topic, "absent")), "partitions": partitions}])

    def epoch():
        return s.any(1, 1, 2, 0)

    def write():
        start = s.any(0, 0, 5, 10)
        batches = [{"first_offset": start + first, "last_offset": start + first + 2, "delivery_state": s.any(0, 2, 4), "delivery_count": 1}
                   for first in sorted(s.some([0, 3, 8], 0))]
        ask("WriteShareGroupState", state_epoch=epoch(), leader_epoch=epoch(), start_offset=start, state_batches=batches,
            delivery_complete_count=s.any(0, 3))

    def initialize():
        ask("InitializeShareGroupState", state_epoch=epoch(), start_offset=s.any(0, 5))

    if s.chance(0.5):
        ask("InitializeShareGroupState", state_epoch=1, start_offset=-1)
    s.steps(25, initialize, initialize, write, write, write, lambda: ask("ReadShareGroupState", leader_epoch=epoch()),
            lambda: ask("ReadShareGroupState", leader_epoch=epoch()), lambda: ask("ReadShareGroupStateSummary", leader_epoch=epoch()),
            lambda: ask("DeleteShareGroupState"))


class Consumer:
    """A member's share session. It reads one partition, because a broker may divide a request's limits among several."""

    def __init__(self, s, group, topic, member_id):
        self.s, self.group, self.topic, self.id = s, group, topic, member_id
        self.epoch, self.acquired = OPENS, []

    def ask(self, api, version, epoch, batches, **more):
        s = self.s
        fields = {"group_id": self.group, "member_id": self.id, "share_session_epoch": epoch,
                  "topics": [{"topic_id": s.topic_id(self.topic), "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}]}
        fields |= more
        answer = s.ask(api, version, **{"user": ADMIN, "connection": self.id} | fields)
        if answer["error_code"] == "NONE":
            self.epoch = fields["share_session_epoch"] + 1
        self.acquired += [(acquired["first_offset"], acquired["last_offset"]) for topic in answer.raw[s.sides[0]].get("responses", [])
                          for partition in topic["partitions"] for acquired in partition.get("acquired_records", [])]

    def acknowledgements(self, kinds=(ACCEPT, ACCEPT, RELEASE, REJECT)):
        s = self.s
        if not self.acquired:
            return s.mostly([], [{"first_offset": 500, "last_offset": 501, "acknowledge_types": [ACCEPT]}])
        first, last = self.acquired.pop(0)
        types = s.any([s.any(*kinds)], [s.any(*kinds) for _ in range(first, last + 1)])
        valid = {"first_offset": first, "last_offset": last, "acknowledge_types": types}
        return s.mostly([valid], [valid, valid], [valid | {"acknowledge_types": []}], [valid | {"acknowledge_types": [9]}],
                        [valid | {"acknowledge_types": [RENEW]}], [valid | {"first_offset": last + 1}])

    def fetch(self):
        """There is always a new record, so no answer depends on the time that a broker waits."""
        s = self.s
        produce(s, self.topic, 0, batch(s, 3))
        # Kafka reads while it applies the acknowledgements, so the same fetch may or may not get a released record.
        batches = self.acknowledgements([ACCEPT, REJECT]) if self.epoch != OPENS and s.chance(0.3) else []
        self.ask("ShareFetch", None, self.epoch, batches, max_wait_ms=60_000, min_bytes=1, max_records=s.any(500, 500, 2), batch_size=500,
                 share_acquire_mode=s.any(0, 1))

    def acknowledge(self):
        self.ask("ShareAcknowledge", None, self.epoch, self.acknowledgements())

    def renew(self):
        for first, last in self.acquired[:1]:
            self.ask("ShareAcknowledge", 2, self.epoch, [{"first_offset": first, "last_offset": last, "acknowledge_types": [RENEW]}],
                     is_renew_ack=True)

    def err(self):
        s = self.s
        mistake = s.any({"share_session_epoch": self.epoch + 5}, {"member_id": "c3RyYW5nZXItdG8tYm90aA", "share_session_epoch": 3},
                        {"member_id": ""}, {"member_id": None}, {"group_id": None}, {"user": GUEST},
                        {"member_id": "c3RyYW5nZXItdG8tYm90aA", "share_session_epoch": CLOSES})
        self.ask(s.any("ShareFetch", "ShareAcknowledge"), None, self.epoch, [], **mistake)


def share_deliveries(s):
    group, topic = s.name("group"), s.create("a", 1)
    s.ask("AlterShareGroupOffsets", group_id=group, topics=[{"topic_name": topic, "partitions": [{"partition_index": 0, "start_offset": 0}]}])
    consumers = [Consumer(s, group, topic, member_id) for member_id in MEMBER_IDS]
    for consumer in consumers:
        consumer.fetch()
    for _ in range(25):
        consumer = s.any(*consumers)
        s.any(consumer.fetch, consumer.fetch, consumer.acknowledge, consumer.acknowledge, consumer.renew, consumer.err,
              lambda: describe_offsets(s, group))()
    for consumer in consumers:
        consumer.ask(s.any("ShareFetch", "ShareAcknowledge"), None, CLOSES, consumer.acknowledgements([ACCEPT]))
