"""Moves a data directory between brokers: Apache Kafka writes it, ringlog serves it in place, Kafka takes it back.

The expected content is what Kafka showed before it stopped (program.py). Needs Kafka's jars, which `cargo xtask test` installs for the
console tools.
"""

import re
import shutil
import socket
import time

import wire
from broker import CACHE, RINGLOG, TARGET, Broker, StartFailed, java
from kafka_tools import kafka_tool
from suite import TIMEOUT_SECONDS, command, wait_until

PYTHON = CACHE / "python/bin/python"
TOOLS = "tools-4.3.1"
FILLED = ["fill topics", "fill removed", "fill transactions", "fill groups", "fill cluster", "save the state"]
COMPARED = [f"{kind} are unchanged" for kind in ["topics", "groups", "offsets", "uncommitted", "committed"]]
WENT_ON = ["new records in old partitions, new partitions and new topics", "groups resume from their committed offsets", "save the state"]

IDEMPOTENT = "__idempotent"  # program.py ignores topics with this prefix

# Kafka accepts ACLs only with an authorizer
KAFKA = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
         "allow.everyone.if.no.acl.found": "true", "log.cleaner.backoff.ms": "500"}


def run(t):
    if TARGET == "kafka":
        t.note("nothing to do: this suite needs both brokers")
        return
    parts = [refusals, there_and_back]
    if t.pace != "quick":
        parts += [after_a_kill, dynamic_quorum, formatted_only, several_brokers]
    for part in parts:
        try:
            part(t)
        except NoBroker:  # the broker did not start, or has ended
            t._fail(part.__name__, "no broker runs: the rest of this part is left out")


class NoBroker(Exception):
    """The broker did not start. Otherwise clients would wait for it for minutes."""


class Hands:
    """A data directory and its two brokers. One of them runs at a time."""

    def __init__(self, t, name, kafka_settings=None, ringlog_settings=None):
        self.t, self.state = t, None
        self.kafka = Broker(kafka_settings or {}, name=f"{name}-kafka", target="kafka")
        self.ringlog = Broker(ringlog_settings or {}, name=f"{name}-ringlog", target="ringlog")
        self.ringlog.data_dir = self.kafka.data_dir
        self.ringlog.port = self.kafka.port  # both use the same port, so that running clients find the new broker
        t.keep(self.kafka, self.ringlog)
        self.state = self.kafka.home / "state.json"

    def program(self, mode, label, expect):
        if not (self.kafka.alive or self.ringlog.alive):
            raise NoBroker
        self.t.program([PYTHON, "-X", "faulthandler", "program.py", self.kafka.bootstrap, mode, self.state], label=label, expect=expect)

    def remove(self):
        self.ringlog.remove()
        self.kafka.remove()


def has_started(ringlog):
    """False if the start is refused because the directory is in use."""
    try:
        ringlog.start()
    except StartFailed as refusal:
        assert "is in use by another process" in str(refusal), refusal
    return ringlog.alive


def there_and_back(t):
    hands = Hands(t, "back", KAFKA)
    kafka, ringlog = hands.kafka.start(), hands.ringlog
    hands.program("fill", "Kafka:", FILLED)
    with t.case("Kafka: a client quota and a default for all brokers"):
        for entity in [["--entity-type", "users", "--entity-name", "alice", "--alter", "--add-config", "producer_byte_rate=1048576"],
                       ["--entity-type", "brokers", "--entity-default", "--alter", "--add-config", "log.retention.ms=700000000"]]:
            kafka_tool("kafka.admin.ConfigCommand", "--bootstrap-server", kafka.bootstrap, *entity)
    idempotent = idempotent_batch(t, kafka)
    kafka.stop()
    put_beside(kafka.data_dir)
    with t.case("ringlog serves the directory of a cleanly stopped Kafka"):
        ringlog.start()
        said = ringlog.output()
        assert "adopting" in said and "clean=true" in said, said[-2000:]
        assert "recovered" not in said, "the broker recovered a clean directory"
        assert "access control entries have no effect" in said, "the log does not mention the missing authorizer"
    hands.program("compare", "adopted:", COMPARED)
    still_idempotent(t, ringlog, idempotent)
    hands.program("go-on", "adopted, gone on:", WENT_ON)

    with t.case("kill -9, restart"):
        ringlog.kill()
        ringlog.start()
    hands.program("compare", "after the kill:", COMPARED)
    with t.case("SIGTERM, restart, SIGTERM"):
        assert ringlog.stop() == 0
        ringlog.start()
        ringlog.kill()
        ringlog.start()
        assert ringlog.stop() == 0  # before it has opened every partition
        assert not (ringlog.data_dir / "ringlog-journal").exists(), "Kafka would not start"
        for name in [STRAY, FUTURE]:
            assert (ringlog.data_dir / name).exists(), f"{name} was deleted, but only the operator may do that"
        assert not (ringlog.data_dir / DELETED).exists(), "ringlog did not finish a deletion"
        shutil.rmtree(ringlog.data_dir / FUTURE)  # Kafka creates these only in a second log directory
    dump(t, ringlog.data_dir)

    with t.case("Kafka takes it back"):
        kafka.start()
        t.note(f"Kafka was ready again after {kafka.ready_seconds:.1f} s")
    hands.program("compare", "back in Kafka:", COMPARED)
    with t.case("back in Kafka: settings that ringlog does not use are preserved"):
        at = ["--bootstrap-server", kafka.bootstrap, "--describe"]
        _, out, _ = kafka_tool("kafka.admin.ConfigCommand", *at, "--entity-type", "users", "--entity-name", "alice")
        assert "producer_byte_rate=1048576" in out and "SCRAM-SHA-256" in out, out
        _, out, _ = kafka_tool("kafka.admin.ConfigCommand", *at, "--entity-type", "brokers", "--entity-default")
        assert "log.retention.ms=700000000" in out, out
        _, out, _ = kafka_tool("org.apache.kafka.tools.AclCommand", "--bootstrap-server", kafka.bootstrap, "--list")
        assert "User:alice" in out and "READ" in out, out
    still_idempotent(t, kafka, idempotent)
    hands.program("go-on", "back in Kafka, gone on:", WENT_ON)

    with t.case("ringlog adopts it a second time, but only when Kafka has closed the metadata log"):
        assert not has_started(ringlog), "Kafka still runs"
        kafka.stop()
        # A stopping Kafka has this file open for longer than it holds its lock.
        with open(max(kafka.data_dir.glob("__cluster_metadata-0/*.log")), "ab"):
            assert not has_started(ringlog), "the metadata log is still open"
        ringlog.start()
    hands.program("compare", "adopted again:", COMPARED)
    hands.remove()


# -- idempotent producers ---------------------------------------------------------------------------------------------

def numbered(sequence, count=5):
    """One batch of an idempotent producer."""
    records = [wire.record(b"idempotent %d" % (sequence + i), offset_delta=i) for i in range(count)]
    return wire.batch(records, producer_id=7_000_001, producer_epoch=2, base_sequence=sequence)


def idempotent_batch(t, kafka):
    """Sends the last batch of a producer and returns its offset."""
    with wire.Wire(kafka.address) as connection:
        assert connection.create_topic(IDEMPOTENT) == 0
        # Kafka's broker may learn of the topic after its controller has answered, and rejects records until then
        wait_until(lambda: connection.produce(IDEMPOTENT, 0, numbered(0))[0] == 0, "the topic")
        error, first = connection.produce(IDEMPOTENT, 0, numbered(0))
        assert error == 0, error
        batch = numbered(5)
        error, offset = connection.produce(IDEMPOTENT, 0, batch)
        assert (error, offset) == (0, first + 5), (error, offset)
    return batch, offset, 10


def still_idempotent(t, broker, idempotent):
    batch, offset, following = idempotent
    with t.case("the next broker detects an idempotent producer's retry as a duplicate, and rejects a gap"):
        with wire.Wire(broker.address) as connection:
            error, found = connection.produce(IDEMPOTENT, 0, batch)
            assert (error, found) == (0, offset), f"error {error}, offset {found}; it was written at {offset}"
            error, _ = connection.produce(IDEMPOTENT, 0, numbered(following + 100))
            assert error == wire.OUT_OF_ORDER_SEQUENCE, error


# -- what lies about --------------------------------------------------------------------------------------------------

STRAY = "stray-0.6e6ac5b2b2f84f1e8dbe1c9b6a8a2b3c-stray"
FUTURE = "codec-none-0.6e6ac5b2b2f84f1e8dbe1c9b6a8a2b3d-future"
DELETED = "gone-0.6e6ac5b2b2f84f1e8dbe1c9b6a8a2b3e-delete"


def put_beside(data_dir):
    """Creates directories that Kafka leaves behind: stray, moving and deleted partitions."""
    for name in [STRAY, FUTURE, DELETED]:
        shutil.copytree(data_dir / "codec-none-2", data_dir / name)


def dump(t, data_dir):
    def dumped(*arguments):
        return command(java(TOOLS, "org.apache.kafka.tools.DumpLogSegments", *arguments), check=False)

    def files(pattern):
        found = sorted(path for path in data_dir.glob(pattern) if path.stat().st_size)
        assert found, f"no {pattern}"
        return ",".join(map(str, found))

    with t.case("DumpLogSegments reads segments, indexes and producer snapshots"):
        _, out, err = dumped("--deep-iteration", "--files", files("codec-*/*.log"))
        assert out.count("isvalid: true") > 15 and "isvalid: false" not in out, (out + err)[-800:]
        for pattern in ["*/*.index", "*/*.timeindex"]:
            _, out, err = dumped("--files", files(pattern), "--index-sanity-check")
            assert "passed sanity check" in out and "xception" not in out + err, (out + err)[-800:]
            _, out, err = dumped("--files", files(pattern))
            assert not re.search("mismatch|not in log|xception", out + err, re.I), (out + err)[-800:]
        _, out, err = dumped("--files", files(f"{IDEMPOTENT}-0/*.snapshot"))
        assert "producerId: 7000001 producerEpoch: 2" in out and "lastSequence: 9" in out, (out + err)[-800:]

    with t.case("DumpLogSegments reads __consumer_offsets and __cluster_metadata with their decoders"):
        _, out, err = dumped("--offsets-decoder", "--print-data-log", "--files", files("__consumer_offsets-*/*.log"))
        assert '"group":"went-on"' in out and '"group":"committed"' in out and "isvalid: false" not in out, (out + err)[-800:]
        _, out, err = dumped("--cluster-metadata-decoder", "--files", files("__cluster_metadata-0/*.log"))
        assert '"made-later-' in out and '"codec-none"' in out, (out + err)[-800:]
        assert "xception" not in out + err and "isvalid: false" not in out, (out + err)[-800:]
        starts = re.findall(r"LeaderChange: .*", out)
        assert len(starts) >= 4, f"Kafka's own epoch and one for each of ringlog's starts: {starts}"


# -- Kafka was killed -------------------------------------------------------------------------------------------------

def after_a_kill(t):
    """After a kill, indexes end with up to 10 MiB of zeros, producer snapshots are missing, and checkpoints are old."""
    hands = Hands(t, "killed", {**KAFKA, "num.partitions": "2"})
    kafka, ringlog = hands.kafka.start(), hands.ringlog
    hands.program("fill", "Kafka, to be killed:", FILLED)
    idempotent = idempotent_batch(t, kafka)
    kafka.kill()
    with t.case("ringlog recovers the directory of a killed Kafka"):
        sizes = {path.stat().st_size for path in kafka.data_dir.glob("codec-*/*.index")}
        assert 10 << 20 in sizes, f"index files are {sizes}: this case needs preallocated ones"
        ringlog.start()
        assert "clean=false" in ringlog.output() and "truncation: Some" not in ringlog.output(), ringlog.tail()
    hands.program("compare", "adopted after a kill:", COMPARED)
    still_idempotent(t, ringlog, idempotent)
    hands.program("go-on", "adopted after a kill, gone on:", WENT_ON)
    with t.case("Kafka takes back what a killed ringlog leaves, once ringlog has recovered it"):
        ringlog.kill()
        recover(ringlog)
        kafka.start()
    hands.program("compare", "back in Kafka after two kills:", COMPARED)
    hands.remove()


def recover(ringlog):
    """Runs the broker until every partition is recovered. Only the journal shows this: a clean stop removes it. A run that stopped
    earlier is repeated."""
    seconds = 5
    while True:
        ringlog.start()
        time.sleep(seconds)
        assert ringlog.stop() == 0, ringlog.tail()
        if not (ringlog.data_dir / "ringlog-journal").exists():
            return
        seconds *= 2
        assert seconds < TIMEOUT_SECONDS, ringlog.tail()


# -- how Kafka can be set up ------------------------------------------------------------------------------------------

def dynamic_quorum(t):
    """`kafka-storage format --standalone` writes the voters into the log (KIP-853), so ringlog's snapshots must contain them."""
    between_snapshots = {"metadata.log.max.record.bytes.between.snapshots": "2000"}
    hands = Hands(t, "dynamic", between_snapshots, between_snapshots)
    kafka, ringlog = hands.kafka, hands.ringlog
    kafka.dynamic_quorum = True
    with t.case("a dynamic quorum: from Kafka to ringlog, which writes snapshots, and back to Kafka"):
        kafka.start()
        for number in range(12):
            with wire.Wire(kafka.address) as connection:
                assert connection.create_topic(f"by-kafka-{number}", 3) == 0
        kafka.stop()
        for turn in range(2):
            ringlog.start()
            for number in range(12):
                with wire.Wire(ringlog.address) as connection:
                    assert connection.create_topic(f"by-ringlog-{turn}-{number}", 3) == 0
            assert ringlog.stop() == 0, ringlog.tail()
        made = sorted((kafka.data_dir / "__cluster_metadata-0").glob("*.checkpoint"))
        _, out, _ = command(java(TOOLS, "org.apache.kafka.tools.DumpLogSegments", "--cluster-metadata-decoder", "--files", made[-1]))
        assert "by-ringlog-0-0" in out and "KRaftVersion" in out and "KRaftVoters" in out, out[:1500]
        kafka.start()
        topics = command(["kcat", "-b", kafka.bootstrap, "-L"])[1]
        for name in ["by-kafka-0", "by-kafka-11", "by-ringlog-0-0", "by-ringlog-1-11"]:
            assert f'"{name}" with 3 partitions' in topics, f"{name} is missing: {topics[:600]}"
    hands.remove()


def formatted_only(t):
    """A directory that `kafka-storage format` created and no Kafka broker has used."""
    hands = Hands(t, "formatted")
    kafka, ringlog = hands.kafka, hands.ringlog
    with t.case("a directory that was only formatted keeps the settings of the format"):
        kafka.format("--add-scram", "SCRAM-SHA-256=[name=bob,password=secret]")
        ringlog.start()
        users = command([RINGLOG, "user", "list", "--bootstrap", ringlog.bootstrap])[1]
        assert "bob" in users, users
        command(["kcat", "-b", ringlog.bootstrap, "-P", "-t", "first"], input=b"x\n")
        assert ringlog.stop() == 0
        kafka.start()
        assert command(["kcat", "-b", kafka.bootstrap, "-C", "-t", "first", "-e", "-q"])[1] == "x\n"
        _, out, _ = command(java(TOOLS, "kafka.admin.ConfigCommand", "--bootstrap-server", kafka.bootstrap, "--describe",
                                 "--entity-type", "users", "--entity-name", "bob"))
        assert "SCRAM-SHA-256" in out, out
    hands.remove()


def several_brokers(t):
    hands = Hands(t, "several")
    kafka, ringlog = hands.kafka, hands.ringlog
    second = Broker({"process.roles": "broker", "node.id": "2", "controller.quorum.voters": f"1@127.0.0.1:{kafka.controller_port}"},
                    name="second-kafka", target="kafka")
    second.settings["listeners"] = f"PLAINTEXT://127.0.0.1:{second.port}"
    t.keep(second)
    with t.case("the directories of a cluster of two are rejected and stay unchanged"):
        kafka.start()
        second.start()
        for topic, replicas in [("own", "1"), ("shared", "1:2,2:1")]:
            command(java(TOOLS, "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", kafka.bootstrap, "--create",
                         "--topic", topic, "--replica-assignment", replicas))
        second.stop()
        kafka.stop()
        said = refused(ringlog)
        assert re.search(r"2 of \d+ partitions have replicas on other brokers than 1, the first is shared-0 on 1, 2", said), said
        ringlog.data_dir = second.data_dir
        said = refused(ringlog)
        assert "its controllers are 1, and this is node 2" in said, said
        for directory in [kafka.data_dir, second.data_dir]:
            assert (directory / ".kafka_cleanshutdown").exists(), "the rejected start left the directory unclean"
        kafka.start()
    hands.remove()
    second.remove()


# -- refusals ---------------------------------------------------------------------------------------------------------

def refused(ringlog):
    """The message of a ringlog that rejects the directory. It must leave every byte unchanged for the next broker."""
    before = contents(ringlog.data_dir)
    try:
        ringlog.start()
    except StartFailed as said:
        assert "panicked" not in str(said), said
        after = contents(ringlog.data_dir)
        changed = sorted(str(path) for path in before.keys() | after.keys() if before.get(path) != after.get(path))
        assert not changed, f"the rejected start changed {changed}"
        return str(said)
    raise AssertionError("the broker served the directory")


def contents(directory):
    """Every file and folder except the lock."""
    return {path.relative_to(directory): path.read_bytes() if path.is_file() else None
            for path in directory.rglob("*") if path.name != ".lock"}


def set_metadata_version(directory, level):
    """Sets the level of a later Kafka: a big-endian number after the feature's name."""
    name, patched = b"metadata.version", 0
    for path in directory.glob("__cluster_metadata-0/*.log"):
        log, at = bytearray(path.read_bytes()), 0
        while len(log) - at > 61:
            end = at + 12 + int.from_bytes(log[at + 8:at + 12], "big")
            found = log.find(name, at, end)
            if found >= 0:
                log[found + len(name):found + len(name) + 2] = level.to_bytes(2, "big")
                log[at + 17:at + 21] = wire.crc32c(bytes(log[at + 21:end])).to_bytes(4, "big")
                patched += 1
            at = end
        path.write_bytes(log)
    assert patched, "the log names no metadata.version"


def refusals(t):
    ringlog = Broker({}, name="refusing", target="ringlog")
    t.keep(ringlog)
    directory = ringlog.data_dir

    def begin(meta):
        shutil.rmtree(directory, ignore_errors=True)
        (directory / "orders-0").mkdir(parents=True)
        (directory / "orders-0/partition.metadata").write_text("version: 0\ntopic_id: 4L6g3nShT-eMCtK--X86sw\n")
        if meta:
            (directory / "meta.properties").write_text(meta)

    with t.case("the directory of a Kafka with ZooKeeper is rejected, and the message names ZooKeeper"):
        begin("version=0\nbroker.id=3\ncluster.id=4L6g3nShT-eMCtK--X86sw\n")
        said = refused(ringlog)
        assert "ZooKeeper" in said and "KRaft" in said and str(directory) in said, said

    with t.case("partitions without meta.properties, or without a metadata log, are rejected"):
        begin(None)
        said = refused(ringlog)
        assert "no meta.properties" in said and "orders-0" in said, said
        begin("version=1\nnode.id=3\ncluster.id=4L6g3nShT-eMCtK--X86sw\n")
        said = refused(ringlog)
        assert "no metadata log" in said and "orders-0" in said, said
        assert (directory / "orders-0").exists(), "the partition was moved aside"

    with t.case("another node id is rejected"):
        begin("version=1\nnode.id=3\ncluster.id=4L6g3nShT-eMCtK--X86sw\n")
        shutil.rmtree(directory / "orders-0")
        ringlog.settings["node.id"] = "5"
        said = refused(ringlog)
        assert "node.id is 5" in said and "node 3" in said, said
        del ringlog.settings["node.id"]
        ringlog.start()
        assert "node 3 on" in ringlog.output(), "the broker ignored the node id of the directory"
        ringlog.stop()

    with t.case("a clean directory stays clean after a start that fails: port in use, cluster of a later version"):
        with socket.socket() as other:
            other.bind(("127.0.0.1", ringlog.port))
            other.listen()
            assert "in use" in refused(ringlog)
        set_metadata_version(directory, 33)  # Kafka 4.4's
        ringlog.start()
        ringlog.stop()
        set_metadata_version(directory, 99)
        said = refused(ringlog)
        assert "level 99 of metadata.version" in said and "7 to 33" in said, said
        assert (directory / ".kafka_cleanshutdown").exists(), "the directory was not clean"
    ringlog.remove()
