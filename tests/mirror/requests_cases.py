"""Raw requests: a commit that is repeated after the promotion, as Flink sends it, and the API key of the admin requests."""

import json

from cluster import Reader
from sides import INIT_PRODUCER_ID
from waiting import eventually, same
from wire import FIND_COORDINATOR, INVALID_REQUEST, PRODUCE, Wire, batch, int8, int16, int32, int64, produce_body, record, string, uvarint

ADD_PARTITIONS_TO_TXN, END_TXN, DESCRIBE_CLUSTER, SERVICE_ADMIN, TAG = 24, 26, 60, 32019, 10_100
RETRIABLE, INVALID_TXN_STATE, INVALID_PRODUCER_ID_MAPPING = [14, 15, 16, 51], 48, 49
# The versions of EndTxn that make a coordinator use each transaction protocol.
PROTOCOL_1, PROTOCOL_2 = 3, 5
TRANSACTIONAL = 16


def run(t, lab):
    lab.cases(commits, lost_commits, admin_key)


class Producer:
    def __init__(self, side, name):
        self.side, self.name = side, name
        answer = self.ask(side, INIT_PRODUCER_ID, 0, string(name) + int32(600_000), 4)
        same(answer.number(2), 0)
        self.id, self.epoch = answer.number(8), answer.number(2)

    def ask(self, side, key, version, body, code_at):
        """The coordinator's response, from its error code on."""
        def attempt():
            with side.wire() as wire:
                found = Reader(wire.call(FIND_COORDINATOR, 1, string(self.name) + int8(1))[4:])
            same(found.number(2), 0)
            _, _, host, port = found.string(), found.number(4), found.string(), found.number(4)
            with Wire((host, port)) as wire:
                answer = wire.call(key, version, body)[code_at:]
            assert Reader(answer).number(2) not in RETRIABLE, answer
            return Reader(answer)

        return eventually(attempt, f"the coordinator of {self.name}", every=0.02)

    def write(self, topic, partition=0):
        body = string(self.name) + int64(self.id) + int16(self.epoch) + int32(1) + string(topic) + int32(1) + int32(partition)
        same(self.ask(self.side, ADD_PARTITIONS_TO_TXN, 0, body, -2).number(2), 0)
        one = batch([record(b"x")], attributes=TRANSACTIONAL, producer_id=self.id, producer_epoch=self.epoch, base_sequence=0)
        with self.side.leader(topic, partition) as wire:
            answer = wire.call(PRODUCE, 7, string(self.name) + produce_body(topic, partition, one)[2:])
        same(Reader(answer[14 + len(topic):]).number(2), 0)
        return self

    def end_at(self, side, version=PROTOCOL_1, commits=True, epochs_later=0):
        """The error code of EndTxn. The zeros are empty lists of tagged fields."""
        fields = uvarint(len(self.name) + 1) + self.name.encode() + int64(self.id) + int16(self.epoch + epochs_later) + int8(commits)
        return self.ask(side, END_TXN, version, b"\0" + fields + b"\0", 5).number(2)

    def end(self, version, commits=True):
        same(self.end_at(self.side, version, commits), 0)
        return self


def commits(scene):
    """a repeated commit succeeds only if the promoted logs prove it, with both protocols, and also after the link's deletion"""
    source, target = scene.ringlog(), scene.ringlog(3)
    topic = source.create("commits", 3)
    versions = [PROTOCOL_1, PROTOCOL_2]
    proved = [Producer(source, f"proved-{version}-{at}").write(topic, at).end(version) for version in versions for at in range(3)]
    aborted = [Producer(source, f"aborted-{version}").write(topic).end(version, commits=False) for version in versions]
    aborted += [Producer(source, "aborted-later").write(topic, 1).end(PROTOCOL_1).write(topic, 0).end(PROTOCOL_1, commits=False)]
    unknown = [Producer(source, "empty"), Producer(source, "not-copied").write(source.create("other")).end(PROTOCOL_1)]
    # The transactions of partition 0 are beyond the first depth of a search.
    filler = batch([record(bytes(50_000), at) for at in range(3)])
    with source.leader(topic) as wire:
        same({wire.produce(topic, 0, filler)[0] for _ in range(30)}, {0})
    link = scene.link(source, target).create()
    link.promote()

    def check():
        same({one.end_at(target, version) for one in aborted[::-1] for version in versions}, {INVALID_TXN_STATE})
        same({one.end_at(target, version) for one in unknown for version in versions}, {INVALID_PRODUCER_ID_MAPPING})
        for one in proved:
            same([one.end_at(target, version) for version in versions], [0, 0])
            same({one.end_at(target, commits=False), one.end_at(target, epochs_later=1)}, {INVALID_PRODUCER_ID_MAPPING})

    check()
    Producer(target, proved[0].name).write(topic).end(PROTOCOL_2, commits=False)  # Flink reuses its ids
    link.run("delete", "--yes")
    if scene.is_thorough:
        target.brokers.kill_all()
        target.brokers.start_all()
    check()


def lost_commits(scene):
    """after a failover, no repeated commit succeeds, and each gets the error after which Flink continues"""
    source, target = scene.ringlog(), scene.ringlog()
    early, late = source.create("lost-commits-early"), source.create("lost-commits-late")
    whole, continued = (Producer(source, f"whole-{version}").write(early).end(version) for version in [PROTOCOL_2, PROTOCOL_1])
    torn, unfinished = Producer(source, "torn").write(early).write(late), Producer(source, "open").write(late)
    link = scene.link(source, target).create()
    link.wait(lambda: same(target.end(early), 5), "the records of the torn transaction")
    link.run("failover", "--topic", early, "--yes")
    torn.end(PROTOCOL_2)
    link.wait(lambda: same(target.end(late), 3), "its marker in the other topic")
    link.run("failover", "--yes")
    continued.write(late)
    lost = Producer(source, "lost").write(late).end(PROTOCOL_2)
    same([one.end_at(target) for one in [whole, continued, torn, unfinished, lost]], [INVALID_TXN_STATE] * 5)


def admin_key(scene):
    """the private API key and the tag of 0.4.0 take the same requests, and the audit topic names their service"""
    target = scene.ringlog(settings={"ringlog.audit.topic.events": "changes"})
    link = scene.link(scene.ringlog(), target).create()
    question = json.dumps({"about": "mirror", "request": {"pause": {"link": link.name}}}).encode()
    with target.wire() as wire:
        for wrong in [b"", b"\xff", b'{"about":"clock"}', b'{"about":"mirror","request":7}', question + b" " * 300_000]:
            same(json.loads(wire.call(SERVICE_ADMIN, 0, wrong))["Err"]["code"], INVALID_REQUEST)
        answer = wire.call(SERVICE_ADMIN, 0, question)
        assert "Ok" in json.loads(answer), answer
        assert wire.call(DESCRIBE_CLUSTER, 0, b"\0\0\1" + uvarint(TAG) + uvarint(len(question)) + question).endswith(answer)

    def is_audited():
        same([event["api"] for event in target.json("audit")["events"] if event["resource_type"] == "MIRROR"], ["MirrorAdmin"] * 3)

    eventually(is_audited, "the audit events")
