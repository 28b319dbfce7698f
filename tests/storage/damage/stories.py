"""Single faults on idle topics. If one of these cases fails, one bad disk erases or hides records that two good disks have."""

import json
import os
import time
from contextlib import contextmanager
from functools import partial

import replicas
import wire
from broker import RINGLOG
from storage import metric
from suite import TIMEOUT_SECONDS, command, wait_until

# A broker assigns the fields of a batch before this position.
CRC_AT = 17
# Eight batches of 1,000 bytes are shorter than this, and the ninth is torn.
SHORT_BYTES = 9_000
# Such batches bypass the journal, so the segment has their only copy.
LARGE_BYTES = 530_000
# In one of the first batches of the metadata log, so that valid ones follow.
METADATA_BYTE = 400
IDLE = {"ringlog.log.idle.ms": "1000"}


def numbered(sequence, value):
    """A batch of an idempotent producer. Its retry after a change of the leader is not stored twice."""
    return wire.batch([wire.record(value)], producer_id=7, producer_epoch=0, base_sequence=sequence)


class Topic:
    """A topic with the same batches in each partition, all of them acknowledged and on every replica."""

    def __init__(self, cluster, name, partitions, batches, value_bytes):
        self.cluster, self.name, self.partitions = cluster, name, range(partitions)
        self.sent = [numbered(number, bytes([number]) * value_bytes) for number in range(batches)]
        cluster.create_topic(name, partitions)
        self.assigned = {partition: found.replicas for (_, partition), found in cluster.metadata(name).partitions.items()}
        for offset, batch in enumerate(self.sent):
            for partition in self.partitions:
                assert self.write(partition, batch) == offset
        # A broker that was fenced meanwhile may lack the last batches.
        cluster.await_in_sync(name)

    def segment(self, partition, place):
        """The only segment of the replica at this place of the assignment. Place 0 is the preferred leader."""
        [segment] = replicas.folder(self.cluster[self.assigned[partition][place]], self.name, partition).glob("*.log")
        return segment

    def write(self, partition, batch):
        [offset] = replicas.at_leader(self.cluster, self.name, partition, lambda leader: leader.produce(self.name, partition, batch))
        return offset

    def read(self, partition):
        """Reads up to the high watermark, which may be low under a new leader. Returns the number of sent batches that it has found."""
        offset = 0
        while offset < len(self.sent):
            high_watermark, batches = replicas.at_leader(self.cluster, self.name, partition, partial(self.fetch, partition, offset))
            if offset >= high_watermark:
                break
            for base, _, _ in batches:
                assert base == offset, f"{self.name}-{partition}: a consumer skips from offset {offset} to {base}"
                offset += 1
        return offset

    def fetch(self, partition, offset, leader):
        """A leader does not check the CRC of what it sends. A consumer does, and asks again until the damage is repaired."""
        error, high_watermark, records = leader.fetch(self.name, partition, offset, max_wait_ms=0)
        batches = list(wire.batches(records))[:len(self.sent) - offset]
        if any(batch[CRC_AT:] != self.sent[base][CRC_AT:] for base, _, batch in batches if base < len(self.sent)):
            error = wire.CORRUPT_MESSAGE
        return error, high_watermark, batches

    def check_served(self):
        """Each partition has all batches, and takes another record. Returns the offsets behind these records."""
        ends = []
        for partition in self.partitions:
            self.read(partition)  # a damaged replica must not serve before a write opens the logs, either
            offset = self.write(partition, wire.batch([wire.record(b"later")]))
            assert offset >= len(self.sent), f"{self.name}-{partition} has only {offset} of {len(self.sent)} acknowledged records"
            wait_until(lambda at=partition: self.read(at) == len(self.sent), f"the leader of {self.name}-{partition} to serve all batches")
            ends.append(offset + 1)
        return ends

    def check_repaired(self):
        replicas.await_repair(self.cluster, self.name, self.check_served())

    def prefer(self, node):
        """Moves the broker to place 0 in the assignment of partition 0. The leader stays."""
        self.assigned[0].sort(key=lambda number: number != node.id)
        plan = node.home / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": self.name, "partition": 0, "replicas": self.assigned[0]}]}))
        command([RINGLOG, "reassign", "--from", plan, "--execute", "--bootstrap", self.cluster.bootstrap])

    def elect(self, node):
        """Waits until the preferred replica of partition 0 leads. After a fencing it would wait minutes for its leadership."""
        elect = [RINGLOG, "cluster", "elect-leaders", "--bootstrap", self.cluster.bootstrap]
        wait_until(lambda: command(elect, check=False) and self.cluster.leader_of(self.name) == node.id, f"broker {node.id} to lead")


def lost_records(cluster):
    """The subjects of each such reason of `cluster health`. It leaves out a broker that its metadata does not list yet."""
    _, out, _ = command([RINGLOG, "cluster", "health", "--json", "--bootstrap", cluster.bootstrap], check=False)
    reasons = json.loads(out)["reasons"] if out else []
    return [reason["subjects"] for reason in reasons if reason["code"] == "records_lost"]


@contextmanager
def story(t, cluster, name):
    """A case that leaves all brokers running, also if it fails."""
    with t.case(name):
        yield
    cluster.start_all()


def run(t, cluster):
    with story(t, cluster, "after kill -9 of all three, two brokers serve every partition"):
        topic = Topic(cluster, "absent", 3, 5, 100)
        cluster.kill_all()
        began = time.monotonic()
        for node in [node.spawn() for node in cluster.nodes[:2]]:
            node.await_ready()
        topic.check_served()
        t.note(f"two brokers serve every partition {time.monotonic() - began:.1f} s after their start")
        cluster.start_all()
        topic.check_repaired()

    with story(t, cluster, "after kill -9 of all three, a flipped bit in the newest batch of any replica loses nothing"):
        topic = Topic(cluster, "flipped", 9, 3, LARGE_BYTES)
        cluster.kill_all()
        for partition in topic.partitions:
            replicas.flip(topic.segment(partition, partition // 3), 2 * LARGE_BYTES + LARGE_BYTES // 2)
        cluster.start_all()
        topic.check_repaired()

    with story(t, cluster, "after a clean stop of all three, a shortened segment of any replica loses nothing"):
        topic = Topic(cluster, "shortened", 9, 20, 1000)
        replicas.stop_together(cluster)
        for partition in topic.partitions:
            os.truncate(topic.segment(partition, partition // 3), SHORT_BYTES)
        cluster.start_all()
        topic.check_repaired()

    replicas.stop_together(cluster)
    for node in cluster.nodes:
        node.settings |= IDLE
    cluster.start_all()
    with story(t, cluster, "a follower whose idle log was shortened fetches what it lacks, and serves all records as the next leader"):
        topic = Topic(cluster, "idle", 1, 20, 1000)
        leader, follower = (cluster[number] for number in topic.assigned[0][:2])
        # An open log has no descriptor either while its records are only in the journal.
        wait_until(lambda: topic.segment(0, 1).stat().st_size >= sum(map(len, topic.sent)), "the follower to write its segment")
        wait_until(lambda: not any("/idle-0/" in path for path in follower.open_files().values()), "the follower to close its log")
        repairs = metric(follower, "replica_repairs_total")
        os.truncate(topic.segment(0, 1), SHORT_BYTES)
        topic.check_repaired()
        wait_until(lambda: metric(follower, "replica_repairs_total") > repairs, "the metrics to count the repair")
        wait_until(lambda: metric(follower, "damaged_replicas") == 0, "the metrics to show no damaged replica")
        topic.prefer(follower)
        leader.stop()
        topic.elect(follower)
        topic.check_served()

    cluster.start_all()
    with story(t, cluster, "a voter with a damaged metadata log names the remedy, keeps its partitions, and leads them again"):
        topic = Topic(cluster, "voter", 3, 5, 100)
        voter = cluster[topic.assigned[0][0]]
        voter.stop()
        folder = voter.data_dir / "__cluster_metadata-0"
        replicas.flip(min(folder.glob("*.log")), METADATA_BYTE)
        assert voter.spawn().process.wait(TIMEOUT_SECONDS) == 1
        assert f"move all files out of the folder {folder}" in voter.tail(), voter.tail()
        for path in folder.iterdir():
            path.unlink()
        voter.start()
        cluster.await_vote(voter.id)
        topic.check_repaired()
        topic.elect(voter)
        topic.check_served()

    with story(t, cluster, "records that a truncation was removing at a crash do not count as lost"):
        topic = Topic(cluster, "truncated", 1, 20, 1000)
        follower = cluster[topic.assigned[0][1]]
        follower.stop()
        # A crash after these two steps leaves a checkpoint beyond the end of the log.
        note = topic.segment(0, 1).with_name("ringlog-truncating-8-20")
        note.touch()
        os.truncate(topic.segment(0, 1), sum(map(len, topic.sent[:8])))
        follower.start()
        topic.check_repaired()
        assert not note.exists(), "the note would hide a later loss"
        assert metric(follower, "replica_repairs_total") == 0, follower.tail()

    with story(t, cluster, "a directory that returns in place of its successor has no replica that was rebuilt there"):
        node = cluster[1]

        def restart_with(*names):
            assert node.stop() == 0
            node.settings["log.dirs"] = ",".join(map(str, [node.data_dir, *(node.home / name for name in names)]))
            node.settings["cordoned.log.dirs"] = str(node.data_dir) if names else ""
            node.start()

        for name in ["former", "successor"]:
            (node.home / name).mkdir()
        restart_with("former")
        topic = Topic(cluster, "returned", 1, 5, 100)
        outdated = node.home / "former/returned-0"
        assert outdated.exists()
        restart_with("successor")
        wait_until((node.home / "successor/returned-0").exists, "the replica to be rebuilt")
        cluster.await_in_sync("returned")
        restart_with("former")
        assert f"stray={outdated}." in node.output(), node.tail()
        restart_with()
        topic.check_repaired()

    with story(t, cluster, "cluster health names the offsets that the only replica has lost"):
        cluster.create_topic("alone", 1, replicas=1, **{"min.insync.replicas": "1"})
        owner = cluster[cluster.leader_of("alone")]
        for batch in [numbered(sequence, bytes(1000)) for sequence in range(20)]:
            replicas.at_leader(cluster, "alone", 0, lambda leader, batch=batch: leader.produce("alone", 0, batch))
        owner.stop()
        os.truncate(next(replicas.folder(owner, "alone", 0).glob("*.log")), SHORT_BYTES)
        owner.start()
        replicas.at_leader(cluster, "alone", 0, lambda leader: leader.fetch("alone", 0, 0, max_wait_ms=0))
        lost = wait_until(lambda: lost_records(cluster), "cluster health to name lost records")
        assert lost == [[f"alone-0 on broker {owner.id} (offsets 8 to 19)"]], lost
        assert metric(owner, "partitions_with_lost_records") == 1
        command([RINGLOG, "topic", "delete", "alone", "--yes", "--bootstrap", cluster.bootstrap])
