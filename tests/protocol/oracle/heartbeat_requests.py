"""Sequences of the groups whose members only send heartbeats: consumer groups, share groups and streams groups."""

from brokers import ADMIN
from group_requests import SESSION_MS, administer, commit, fetch_offsets, subscription
from sequence import Diverged

# One, two and three members get equal shares of these, so every assignor gives each the same number.
PARTITION_COUNT = 6
JOINS, LEAVES, LEAVES_FOR_A_WHILE = 0, -1, -2
TASK_ROLES = ["active_tasks", "standby_tasks", "warmup_tasks"]


class Member:
    def __init__(self, member_id, instance):
        self.id, self.instance, self.epoch = member_id, instance, JOINS
        self.owned = {}  # for each side, the fields of its last assignment


class Group:
    """The members of one group. A subclass has the fields of its kind."""
    API = DESCRIBE = None
    HAS_INSTANCES = False

    def __init__(self, s):
        self.s, self.name, self.members = s, s.name("group"), []
        self.topic = s.create("a", PARTITION_COUNT)

    def beat(self, member, version=None, **fields):
        fields = {"group_id": self.name, "member_id": member.id, "member_epoch": member.epoch} | fields
        answer = self.s.ask(self.API, version, **fields | {"member_epoch": self.epoch_for_sides(fields["member_epoch"])})
        if answer.is_ok and (fields["group_id"], fields["member_id"]) == (self.name, member.id):
            member.epoch = answer["member_epoch"]
            for side, raw in answer.raw.items():
                member.owned[side] = member.owned.get(side, {}) | self.assignment(raw)
            self.members = [other for other in self.members if other is not member] + ([member] if member.epoch > 0 else [])
        return answer

    def epoch_for_sides(self, epoch):
        return epoch

    def new_member(self):
        number = len(self.s.history)
        return Member(f"member-{number}", self.s.any(None, None, f"instance-{number}") if self.HAS_INSTANCES else None)

    def someone(self):
        return self.s.any(*self.members or [Member("stranger", None)])

    def add(self):
        member = self.new_member()
        self.beat(member, **self.joining(member))

    def stay(self):
        if self.members:
            member = self.someone()
            self.beat(member, **self.owning(member) if self.s.chance(0.7) else {})

    def rejoin(self):
        member = self.someone()
        self.beat(member, **self.joining(member) | {"member_epoch": JOINS})

    def leave(self):
        self.beat(self.someone(), member_epoch=LEAVES)

    def err(self):
        s, member = self.s, self.someone()
        if s.chance(0.5):
            self.beat(member, **s.any({"member_epoch": member.epoch + 5}, {"member_epoch": max(member.epoch - 1, 1)}, {"member_epoch": -3},
                                      {"member_id": "stranger", "member_epoch": 1}, {"group_id": s.name("absent"), "member_epoch": 1},
                                      {"group_id": s.name("absent"), "member_epoch": LEAVES}, {"member_epoch": LEAVES_FOR_A_WHILE}))
        else:
            member = self.new_member()
            mistakes = [{"group_id": ""}, {"member_id": ""}, {"rack_id": ""}, *self.wrong_joins()]
            self.beat(member, self.s.version(self.API, 1), **self.joining(member) | s.any(*mistakes))

    def describe(self):
        self.s.ask(self.DESCRIBE, group_ids=[self.name], include_authorized_operations=self.s.chance(0.5))

    def use_offsets(self):
        member = self.someone()
        self.s.any(commit, fetch_offsets)(self.s, self.name, member.id, member.epoch)

    def join_classically(self):
        """A classic member whose protocol is not that of consumers."""
        if self.members:
            self.s.ask("JoinGroup", group_id=self.name, session_timeout_ms=SESSION_MS, rebalance_timeout_ms=SESSION_MS, protocol_type="connect",
                       protocols=[{"name": "range", "metadata": subscription(self.topic)}])
            api, more = self.s.any(("Heartbeat", {}), ("LeaveGroup", {}), ("SyncGroup", {"protocol_type": "consumer", "protocol_name": "range"}))
            self.s.ask(api, group_id=self.name, member_id="nobody", **more)

    def run(self, *more):
        self.s.admit_guest()
        self.s.steps(40, self.add, self.add, self.stay, self.stay, self.stay, self.stay, self.rejoin, self.leave, self.err, self.err, self.describe,
                     self.describe, self.use_offsets, self.join_classically, lambda: administer(self.s, self.name), *more)


class ConsumerGroup(Group):
    API, DESCRIBE, HAS_INSTANCES = "ConsumerGroupHeartbeat", "ConsumerGroupDescribe", True

    def __init__(self, s):
        super().__init__(s)
        self.assignor = s.any(None, "uniform")

    def beat(self, member, version=None, **fields):
        """A member gets a partition only when its owner has revoked it. So assignors that choose other partitions of the same number
        can make the answers differ, which ends the sequence."""
        known = len(self.s.differences)
        try:
            return super().beat(member, version, **fields)
        finally:
            found = {difference.field.split(".")[0] for difference in self.s.differences[known:]}
            if found and found <= {"assignment", "member_epoch"} and self.have_other_choices():
                del self.s.differences[known:]
                raise Diverged

    def have_other_choices(self):
        def targets(side):
            [group] = side.ask(self.DESCRIBE, 0, group_ids=[self.name])["groups"]
            return {member["member_id"]: sorted(index for topic in member["target_assignment"]["topic_partitions"]
                                                for index in topic["partitions"]) for member in group["members"]}

        kafka, ringlog = map(targets, self.s.sides)
        counts = [{member: len(partitions) for member, partitions in found.items()} for found in (kafka, ringlog)]
        return kafka != ringlog and counts[0] == counts[1]

    def joining(self, member):
        return {"instance_id": member.instance, "rack_id": self.s.any(None, "rack"), "rebalance_timeout_ms": SESSION_MS,
                "subscribed_topic_names": [self.topic], "server_assignor": self.assignor, "topic_partitions": []}

    def wrong_joins(self):
        taken = [{"instance_id": member.instance} for member in self.members if member.instance]
        return [{"instance_id": ""}, {"rebalance_timeout_ms": -1}, {"subscribed_topic_names": None}, {"server_assignor": "other"},
                {"topic_partitions": None}, {"topic_partitions": [{"topic_id": self.s.topic_id(self.topic), "partitions": [0]}]},
                {"subscribed_topic_regex": "("}, *taken]

    def assignment(self, answer):
        return answer["assignment"] or {}

    def owning(self, member):
        return {"topic_partitions": lambda side: member.owned[side].get("topic_partitions", [])}

    def restart(self):
        """A static member leaves for a while, and returns with another member id."""
        for member in [member for member in self.members if member.instance][:1]:
            self.beat(member, user=ADMIN, member_epoch=LEAVES_FOR_A_WHILE, instance_id=member.instance)
            self.describe()
            successor = Member(self.new_member().id, member.instance)
            self.beat(successor, user=ADMIN, **self.joining(successor))
            self.beat(member, member_epoch=1, instance_id=member.instance)

    def remove(self):
        member = self.someone()
        if self.s.ask("LeaveGroup", self.s.version("LeaveGroup", 3), group_id=self.name,
                      members=[{"group_instance_id": member.instance or "stranger"}]).is_ok:
            self.members.remove(member)


class ShareGroup(Group):
    API, DESCRIBE = "ShareGroupHeartbeat", "ShareGroupDescribe"

    def __init__(self, s):
        super().__init__(s)
        # Kafka assigns a partition only after it has stored the group's offset there, which a heartbeat starts in the background.
        s.ask("AlterShareGroupOffsets", user=ADMIN, group_id=self.name, topics=[
            {"topic_name": self.topic, "partitions": [{"partition_index": index} for index in range(PARTITION_COUNT)]}])

    def epoch_for_sides(self, epoch):
        """ringlog has raised the epoch for the change of the offsets."""
        return (lambda side: epoch + (side.name == "ringlog")) if epoch > 0 else epoch

    def joining(self, _):
        return {"rack_id": self.s.any(None, "rack"), "subscribed_topic_names": [self.topic]}

    def wrong_joins(self):
        return [{"subscribed_topic_names": None}, {"subscribed_topic_names": []}]

    def assignment(self, _):
        return {}

    def owning(self, _):
        return {}


class StreamsGroup(Group):
    API, DESCRIBE = "StreamsGroupHeartbeat", "StreamsGroupDescribe"

    def __init__(self, s):
        super().__init__(s)
        # Kafka creates missing internal topics in the background, so the changelog exists already.
        changelogs = s.any([], [{"name": s.create("changelog", PARTITION_COUNT)}])
        self.subtopology = {"subtopology_id": "0", "source_topics": [s.any(self.topic, self.topic, self.topic, s.name("absent"))],
                            "state_changelog_topics": changelogs}

    def joining(self, member):
        return {"rebalance_timeout_ms": SESSION_MS, "topology": {"subtopologies": [self.subtopology]}, "process_id": f"process of {member.id}",
                "client_tags": self.s.any([], [{"key": "zone", "value": "a"}]), **{role: [] for role in TASK_ROLES}}

    def wrong_joins(self):
        def topology(**change):
            return {"topology": {"subtopologies": [self.subtopology | change]}}

        return [{"instance_id": ""}, {"rebalance_timeout_ms": -1}, {"topology": None}, {"active_tasks": None},
                {"active_tasks": [{"subtopology_id": "0", "partitions": [0]}]}, topology(source_topics=["__consumer_offsets"]),
                topology(source_topics=[self.s.name("with space")]), topology(source_topic_regex=["a.*"]),
                topology(state_changelog_topics=[{"name": self.s.name("changelog"), "partitions": 3}])]

    def assignment(self, answer):
        return {role: answer[role] for role in TASK_ROLES if answer[role] is not None}

    def owning(self, member):
        return {role: lambda side, role=role: member.owned[side].get(role, []) for role in TASK_ROLES}


def consumer_groups(s):
    group = ConsumerGroup(s)
    group.run(group.restart, group.remove)


def share_groups(s):
    ShareGroup(s).run()


def streams_groups(s):
    StreamsGroup(s).run()
