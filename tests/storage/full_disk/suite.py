"""A full disk: the broker rejects producers before the disk is full, serves all other clients, and accepts producers again once there
is space. Followers do the same. A broker starts and deletes topics even if another program has taken the last block."""

import math
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import handover
from broker import RINGLOG, TARGET
from cluster import STEADY, Cluster
from storage import SmallDisk, admin, consume, delete_records, fill, fill_completely, free_bytes, metric, produce, take_the_rest, tool
from suite import Skip, command, wait_until
from wire import CREATE_TOPICS, Wire, batch, int8, int16, int32, record, string

DISK_MIB = 160
# Small journals for a small disk.
SETTINGS = {"ringlog.journal.file.bytes": str(4 << 20), "ringlog.journal.file.count": "2", "log.segment.bytes": str(1 << 20),
            "log.segment.delete.delay.ms": "0", "log.retention.check.interval.ms": "500"}
LINES = [f"{i} " + "x" * 1000 for i in range(1000)]


def delete_topic(broker, topic):
    command([RINGLOG, "topic", "delete", topic, "--bootstrap", broker.bootstrap])


def has_journal_writes(broker):
    lines = broker.http("/metrics")[1].splitlines()
    return any(float(line.split()[-1]) > 0 for line in lines if line.startswith("ringlog_journal_writes_total"))


def least_free_bytes(node):
    return min(value for name, value in node.metrics().items() if name.startswith("ringlog_log_directory_free_bytes"))


def write(wire, topic, partition, records, acks=-1):
    wait_until(lambda: wire.produce(topic, partition, records, acks)[0] == 0, f"a write to {topic}-{partition}")


def crash_on_a_full_disk(t, broker, small):
    # The directory needs further blocks for so many new names.
    doomed, large, few = "d" * 150, batch([record(b"x" * 500_000)]), batch([record(b"y" * 9000)])
    with Wire(broker.address) as wire:
        assert wire.create_topic(doomed, 12) == 0 and wire.create_topic("kept", 4) == 0
        for number in range(96):
            write(wire, doomed, number % 12, large)
        for number in range(8):  # only the journal has the last ones, unless the machine is slow
            write(wire, "kept", number % 4, few)
    broker.kill()
    ballast = fill_completely(small.mount)
    before = len(broker.output())
    broker.start()
    t.note(f"the replay {'waits' if 'partitions are offline until' in broker.output(before) else 'needs no space'}")
    assert broker.stop() == 0, broker.tail()  # must keep the journal
    broker.start()
    assert metric(broker, "offline_log_directories") == 0
    delete_topic(broker, doomed)
    wait_until(lambda: not list(broker.data_dir.glob("ddd*")), "the removal of the deleted partitions")
    with Wire(broker.address) as wire:
        for partition in range(4):
            wait_until(lambda partition=partition: wire.fetch("kept", partition, 0)[0] == 0, "the end of the replay")
            assert consume(broker, "kept", partition) == ["y" * 9000] * 2
    ballast.unlink()


def full_follower(t, cluster, small):
    """Broker 1 leads all partitions. Broker 2 follows, with one small and one large directory."""
    with Wire(cluster[1].address) as wire:
        replicas = b"".join(int32(index) + int32(2) + int32(1) + int32(2) for index in range(4))
        wire.call(CREATE_TOPICS, 2, int32(1) + string("t") + int32(-1) + int16(-1) + int32(4) + replicas + int32(0) + int32(30000) + int8(0))
        large, little = batch([record(b"x" * 500_000)]), batch([record(b"y")])
        for partition in range(4):
            write(wire, "t", partition, little)
        wait_until(lambda: len(list(cluster[2].home.glob("**/t-?"))) == 4, "the follower's directories")
        tight = next(index for index in range(4) if (small.mount / "data" / f"t-{index}").exists())
        other = next(index for index in range(4) if not (small.mount / "data" / f"t-{index}").exists())

        def has_isr(partition, *brokers):
            return sorted(cluster.metadata("t", of=cluster[1]).partitions["t", partition].isr) == list(brokers)

        def only_the_full_directory_falls_behind(batch_count):
            for _ in range(batch_count):
                write(wire, "t", tight, large, acks=1)
            wait_until(lambda: has_isr(tight, 1), "the replica on the full disk to leave the ISR")
            write(wire, "t", other, little)
            wait_until(lambda: has_isr(other, 1, 2), "the replica in the other directory to be in sync")

        with t.case("a follower leaves the reserved space free, and catches up when there is space"):
            ballast = fill(small.mount, 32 << 20)
            wait_until(lambda: least_free_bytes(cluster[2]) < 40 << 20, "the follower to measure its disk")
            only_the_full_directory_falls_behind(70)
            t.note(f"{free_bytes(small.mount) >> 20} MiB are left")
            assert free_bytes(small.mount) > 16 << 20
            ballast.unlink()
            cluster.await_in_sync("t")

        with t.case("a follower whose disk another program fills replicates into its other directory, and deletes"):
            fill_completely(small.mount)
            only_the_full_directory_falls_behind(8)
            delete_topic(cluster[1], "t")
            wait_until(lambda: free_bytes(small.mount) > 30 << 20, "the space of the deleted topic")


def full_member(cluster, small):
    """Broker 2 has its metadata on the small disk. Broker 1 is the only voter."""
    cluster.create_topic("last", 1, 2)
    with Wire(cluster[cluster.leader_of("last")].address) as wire:
        write(wire, "last", 0, batch([record(b"x" * 500_000)]))
    wait_until((small.mount / "data" / "last-0").exists, "the directory of the replica")
    ballast = fill_completely(small.mount)
    assert cluster[2].stop() == 0, cluster[2].tail()
    cluster[1].restart()  # begins an epoch, which broker 2 has to store
    take_the_rest(ballast)
    cluster[2].start()
    take_the_rest(ballast)
    delete_topic(cluster[1], "last")
    wait_until(lambda: not list(small.mount.glob("data/last-0*")), "the removal of the deleted partition")


def is_refused(broker, topic):
    code, _, _ = produce(broker, topic, 0, ["no room"], check=False, timeout_ms=2000)
    return code != 0


def full(t, broker, small, topic):
    """Fills the disk, checks which requests still work, and frees space again."""
    produce(broker, topic, 0, LINES)
    ballast = fill(small.mount, 8 << 20)
    wait_until(lambda: is_refused(broker, topic), "the broker to reject producers")
    t.note(f"{free_bytes(small.mount) >> 20} MiB are left")
    assert consume(broker, topic, 0)[: len(LINES)] == LINES, "readers are not served"
    assert broker.alive
    ballast.unlink()
    wait_until(lambda: not is_refused(broker, topic), "producers to be served again")
    produce(broker, topic, 0, ["room again"])
    lines = consume(broker, topic, 0)
    assert lines[: len(LINES)] == LINES and lines[-1] == "room again", lines[-3:]


def run(t):
    if TARGET == "kafka":
        with t.case("full disk"):
            raise Skip("Kafka stops on a full disk")
        return
    disks = []
    try:
        with t.case("one of two directories is full: its partitions reject producers, the others are served"):
            broker = t.broker({**SETTINGS, "num.partitions": "1"}, start=False)
            small = SmallDisk(broker.home, DISK_MIB)
            disks.append((broker, small))
            large = broker.home / "large"
            broker.settings["log.dirs"] = f"{large},{small.mount / 'data'}"
            broker.start()
            admin(broker, "create", "a", "1")
            admin(broker, "create", "b", "1")
            produce(broker, "a", 0, ["a"])
            produce(broker, "b", 0, ["b"])
            there, elsewhere = ("a", "b") if (small.mount / "data" / "a-0").exists() else ("b", "a")
            assert (large / f"{elsewhere}-0").exists()
            admin(broker, "delete", there)
            admin(broker, "create", "tight", "1")
            produce(broker, "tight", 0, LINES[:1])
            assert (small.mount / "data" / "tight-0").exists()
            admin(broker, "delete", "tight")
            admin(broker, "create", "tight2", "1")
            full(t, broker, small, "tight2")
            assert metric(broker, "offline_log_directories") == 0
            produce(broker, elsewhere, 0, ["served"])
            broker.stop()

        with t.case("the only directory is full, and the broker keeps running"):
            broker = t.broker({**SETTINGS, "num.partitions": "1"}, start=False)
            small = SmallDisk(broker.home, DISK_MIB)
            disks.append((broker, small))
            broker.data_dir = small.mount / "data"
            broker.start()
            full(t, broker, small, "only")

        def makes_room(topic, deed):
            """Frees the space of `topic` while the disk is full. Producers must be served again without any other action."""
            for _ in range(10):  # a segment exceeds its size by what arrives during one write to the disk, here 4 MB
                produce(broker, topic, 0, LINES * 4)
            ballast = fill(small.mount, 8 << 20)
            wait_until(lambda: is_refused(broker, "only"), "the broker to reject producers")
            deed()
            wait_until(lambda: not is_refused(broker, "only"), "producers to be served again")
            assert ballast.exists() and consume(broker, "only", 0)[: len(LINES)] == LINES
            return ballast

        def log_bytes(topic):
            try:
                return sum(os.path.getsize(path) for path in (broker.data_dir / f"{topic}-0").glob("*.log"))
            except FileNotFoundError:  # a segment was deleted meanwhile
                return math.inf

        with t.case("DeleteRecords frees space on a full disk"):
            ballast = makes_room("trimmed", lambda: delete_records(broker, "trimmed", len(LINES) * 40))
            produce(broker, "trimmed", 0, ["room again"])
            assert consume(broker, "trimmed", 0) == ["room again"]
            ballast.unlink()

        with t.case("a shorter retention frees space on a full disk"):
            ballast = makes_room("aged", lambda: tool(broker, "kafka.admin.ConfigCommand", "--entity-type", "topics", "--entity-name", "aged",
                                                      "--alter", "--add-config", "retention.bytes=2097152"))
            # producers may be served before retention is finished; it leaves 2 MiB and less than one segment
            kept_bytes = (2 << 20) + (1 << 20) + 4 * 1100 * len(LINES)
            wait_until(lambda: log_bytes("aged") < kept_bytes, "the deletion of the other segments")
            lines = consume(broker, "aged", 0)
            assert 2000 < len(lines) < kept_bytes // 1000 and lines == (LINES * 40)[-len(lines):], len(lines)
            produce(broker, "aged", 0, ["room again"])
            assert consume(broker, "aged", 0)[-1] == "room again"
            ballast.unlink()

        with t.case("the deletion of a topic frees space on a full disk"):
            makes_room("doomed", lambda: admin(broker, "delete", "doomed")).unlink()

        with t.case("the broker starts on a full disk and serves its records"):
            ballast = fill(small.mount, 8 << 20)
            broker.restart()
            assert consume(broker, "only", 0)[: len(LINES)] == LINES
            broker.kill()
            broker.start()
            assert consume(broker, "only", 0)[: len(LINES)] == LINES
            ballast.unlink()
            wait_until(lambda: not is_refused(broker, "only"), "producers to be served again")

        with t.case("a log that was opened on the full disk gets its journal"):
            wait_until(lambda: not is_refused(broker, "only") and has_journal_writes(broker), "a write of the journal")

        with t.case("after a crash on a disk without a free block, a topic is deleted, and no acknowledged record is lost"):
            crash_on_a_full_disk(t, broker, small)
            broker.stop()

        settings = {**SETTINGS, **STEADY, "ringlog.cores": str(min(os.sched_getaffinity(0))), "replica.lag.time.max.ms": "1000",
                    "replica.fetch.wait.max.ms": "100", "replica.fetch.backoff.ms": "100"}
        cluster = Cluster("quorum", nodes=2, voters=1, settings=settings)
        t.keep(*cluster.nodes)
        with t.case("a cluster starts with a small disk"):
            small = SmallDisk(cluster[2].home, DISK_MIB)
            disks.append((cluster[2], small))
            cluster[2].settings["log.dirs"] = f"{cluster[2].home / 'large'},{small.mount / 'data'}"
            cluster.start()
            full_follower(t, cluster, small)
        for node in cluster.nodes:
            node.kill()

        # A single voter cannot lose an election, and starts sooner with the default timeouts.
        settings = {name: value for name, value in settings.items() if not name.startswith("controller.quorum.")}
        cluster = Cluster("quorum", nodes=2, voters=1, settings=settings)
        t.keep(*cluster.nodes)
        with t.case("a broker whose metadata is on a disk without a free block stops, starts, follows a new controller and deletes"):
            small = SmallDisk(cluster[2].home, DISK_MIB)
            disks.append((cluster[2], small))
            cluster[2].settings["log.dirs"] = str(small.mount / "data")
            cluster.start()
            handover.run(t, cluster, small)
            full_member(cluster, small)
    finally:
        for broker, small in disks:
            broker.kill()
            small.remove()
