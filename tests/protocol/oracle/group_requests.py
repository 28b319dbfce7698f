"""Requests that apply to every kind of group, and sequences of classic groups."""

from brokers import ADMIN
from wire import int16, int32, string

SESSION_MS = 600_000


def some_group(s, group):
    return s.mostly(group, s.name("absent"), "")


def some_groups(s, group):
    return s.repeating(s.some([group, s.any(group + "-other", s.name("absent"), "")], 1, 2))


def offsets(s):
    """The topics of a commit."""
    def partition(index):
        return {"partition_index": index, "committed_offset": s.mostly(s.random.randrange(100), -1),
                "committed_leader_epoch": s.any(-1, 0), "committed_metadata": s.any("", "note", None)}

    if s.chance(0.1):
        # Kafka would keep an empty group if it rejected all partitions.
        return [s.topic(s.any(*s.topics)) | {"partitions": [partition(0), partition(1) | {"committed_metadata": "x" * 4097}]}]
    return [s.topic(name) | {"partitions": [partition(index) for index in s.some_partitions()]} for name in s.repeating(s.some_topics())]


def commit(s, group, member_id="", epoch=-1, instance=None, version=None):
    s.ask("OffsetCommit", version, group_id=some_group(s, group), member_id=s.mostly(member_id, "stranger", ""), group_instance_id=instance,
          generation_id_or_member_epoch=s.mostly(epoch, epoch + 1, epoch - 1, -1), topics=offsets(s))


def fetch_offsets(s, group, member_id=None, epoch=-1):
    version = s.version("OffsetFetch")

    def topics(naming):
        if version >= 2 and s.chance(0.3):
            return None
        return [naming(name) | {"partition_indexes": s.some_partitions()} for name in s.some_topics()]

    groups = [{"group_id": name, "member_id": s.mostly(member_id, "stranger"), "member_epoch": s.mostly(epoch, epoch + 1), "topics": topics(s.topic)}
              for name in some_groups(s, group)]
    s.ask("OffsetFetch", version, group_id=some_group(s, group), topics=topics(lambda name: {"name": name}), groups=groups,
          require_stable=s.chance(0.5))


def administer(s, group):
    """One request of an administrator. Most of them describe the group as one of its possible kinds."""
    def describe(api):
        field = "groups" if api == "DescribeGroups" else "group_ids"
        more = {"include_topology_description": s.chance(0.3)} if api == "StreamsGroupDescribe" else {}
        return lambda: s.ask(api, include_authorized_operations=s.chance(0.5), **{field: some_groups(s, group)}, **more)

    def list_groups():
        s.ask("ListGroups", states_filter=s.any([], s.some(["Stable", "empty", "PreparingRebalance", "Reconciling", "NotReady", "Lost"])),
              types_filter=s.any([], s.some(["classic", "Consumer", "share", "streams", "other"])))

    def delete_offsets():
        s.ask("OffsetDelete", group_id=some_group(s, group), topics=[
            {"name": name, "partitions": [{"partition_index": index} for index in s.some_partitions()]} for name in s.some_topics()])

    def find():
        version = s.version("FindCoordinator")
        key_type = s.mostly(s.any(0, 1), 2, 9)
        s.ask("FindCoordinator", version, key=some_group(s, group), key_type=key_type, coordinator_keys=some_groups(s, group))

    s.any(describe("DescribeGroups"), describe("ConsumerGroupDescribe"), describe("ShareGroupDescribe"), describe("StreamsGroupDescribe"),
          list_groups, delete_offsets, find, lambda: s.ask("DeleteGroups", groups_names=some_groups(s, group)), lambda: fetch_offsets(s, group))()


def committed_offsets(s):
    group = s.name("group")
    s.create("a")
    doomed = s.create("b")
    s.admit_guest()

    def round_of_requests():
        s.steps(20, lambda: commit(s, group), lambda: fetch_offsets(s, group), lambda: administer(s, group))

    round_of_requests()
    s.ask("DeleteTopics", user=ADMIN, topic_names=[doomed], topics=[{"name": doomed}], timeout_ms=60_000)
    s.until(lambda side: doomed not in str(side.ask("OffsetFetch", 7, group_id=group, topics=None)), "the offsets of a deleted topic to vanish")
    round_of_requests()


def subscription(topic):
    """A consumer's metadata in version 0."""
    return int16(0) + int32(1) + string(topic) + int32(-1)


class ClassicGroup:
    """Each member has a connection, because its JoinGroup waits for the other member."""

    def __init__(self, s):
        self.s, self.name = s, s.name("group")
        self.topic = s.create("a")
        s.create("b")
        self.protocol_type = s.any("consumer", "consumer", "connect")
        self.members = {}  # the instance id of each member id
        self.generation, self.leader = 0, None

    def join_fields(self, member_id, instance):
        return {"group_id": self.name, "session_timeout_ms": SESSION_MS, "rebalance_timeout_ms": SESSION_MS, "member_id": member_id,
                "group_instance_id": instance, "protocol_type": self.protocol_type,
                "protocols": [{"name": name, "metadata": subscription(self.topic)} for name in ["range", "roundrobin"]]}

    def send_join(self, member_id, instance, version=None):
        version = self.s.version("JoinGroup", 5 if instance else 0) if version is None else version
        return self.s.send("JoinGroup", version, user=ADMIN, connection=member_id or "new", **self.join_fields(member_id, instance))

    def state(self, side):
        return side.ask("DescribeGroups", 5, groups=[self.name])["groups"][0]["group_state"]

    def add(self):
        s, member_id = self.s, ""
        instance = s.any(None, None, f"instance-{len(s.history)}")
        version = s.version("JoinGroup", 5 if instance else 0)
        if len(self.members) == 2:
            s.receive(self.send_join(member_id, instance, version))
            return
        if version >= 4 and not instance:
            member_id = s.receive(self.send_join(member_id, instance, version))["member_id"]
        self.rebalance([self.send_join(member_id, instance, version)], list(self.members))

    def rebalance(self, pending, others):
        """The other members join, and then all of them get their assignments."""
        s = self.s
        if others:
            s.until(lambda side: self.state(side) == "PreparingRebalance", "the rebalance")
            s.steps(2, self.heartbeat, self.commit, self.sync, lambda: s.ask("DescribeGroups", groups=[self.name]))
        for request in pending + [self.send_join(member_id, self.members[member_id]) for member_id in others]:
            answer = s.receive(request)
            self.members[answer["member_id"]] = request.fields["group_instance_id"]
            self.generation, self.leader = answer["generation_id"], answer["leader"]
        s.steps(2, self.heartbeat, self.commit, lambda: s.ask("DescribeGroups", groups=[self.name]))
        assignments = [{"member_id": member_id, "assignment": bytes([index])} for index, member_id in enumerate(self.members) if s.chance(0.9)]
        s.ask("SyncGroup", user=ADMIN, group_id=self.name, generation_id=self.generation, member_id=self.leader,
              group_instance_id=self.members[self.leader], protocol_type=self.protocol_type, protocol_name="range", assignments=assignments)

    def rejoin(self):
        """The leader starts a rebalance. Another member gets the current generation."""
        if self.members:
            member_id = self.s.any(*self.members)
            request = self.send_join(member_id, self.members[member_id])
            if member_id == self.leader:
                self.rebalance([request], [other for other in self.members if other != member_id])
            else:
                self.s.receive(request)

    def restart(self):
        """A static member returns without its member id, and fences its former self."""
        for former, instance in self.members.items():
            if instance:
                member_id = self.s.receive(self.send_join("", instance))["member_id"]
                if not member_id:  # the group is full
                    return
                self.members[member_id] = self.members.pop(former)
                self.leader = member_id if self.leader == former else self.leader
                self.s.ask("Heartbeat", group_id=self.name, generation_id=self.generation, member_id=former, group_instance_id=instance)
                return

    def join_wrongly(self):
        s = self.s
        mistakes = [{"group_id": ""}, {"session_timeout_ms": 1}, {"session_timeout_ms": 2**31 - 1}, {"member_id": "stranger"},
                    {"member_id": "stranger", "group_id": s.name("absent")}]
        # Kafka would keep an empty group after these.
        if self.members:
            mistakes += [{"protocols": []}, {"protocol_type": ""}, {"protocol_type": "other"},
                         {"protocols": [{"name": "other", "metadata": b""}]}]
        s.ask("JoinGroup", **self.join_fields("", None) | s.any(*mistakes))

    def someone(self):
        """The fields with which a member names itself."""
        s = self.s
        member_id, instance = s.any(*self.members.items() or [("stranger", None)])
        return {"group_id": some_group(s, self.name), "generation_id": s.mostly(self.generation, self.generation - 1, self.generation + 1),
                "member_id": s.mostly(member_id, "stranger", ""), "group_instance_id": s.mostly(instance, "stranger", None)}

    def heartbeat(self):
        self.s.ask("Heartbeat", **self.someone())

    def sync(self):
        s = self.s
        s.ask("SyncGroup", **self.someone(), protocol_type=s.mostly(self.protocol_type, None, "other"),
              protocol_name=s.mostly("range", None, "other"))

    def commit(self):
        member = self.someone()
        commit(self.s, self.name, member["member_id"], member["generation_id"], member["group_instance_id"])

    def leave(self):
        s, member = self.s, self.someone()
        leaving = {"member_id": member["member_id"], "group_instance_id": member["group_instance_id"]}
        s.ask("LeaveGroup", group_id=member["group_id"], member_id=member["member_id"], members=s.repeating([leaving]))
        described = s.ask("DescribeGroups", user=ADMIN, groups=[self.name])["groups"][0]
        remaining = {member["member_id"] for member in described["members"]}
        if remaining != set(self.members):
            self.members = {member_id: instance for member_id, instance in self.members.items() if member_id in remaining}
            if self.members:
                self.rebalance([], list(self.members))


def classic_groups(s):
    group = ClassicGroup(s)
    s.admit_guest()
    s.steps(30, group.add, group.add, group.rejoin, group.restart, group.join_wrongly, group.heartbeat, group.sync, group.commit, group.leave,
            lambda: administer(s, group.name), lambda: administer(s, group.name))
