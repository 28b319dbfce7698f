"""Replicas of tiered partitions: what followers delete, and how new and late ones start at the tiered end."""

import json
import struct
from pathlib import Path

from broker import CACHE
from cluster import STEADY, Cluster
from shell import Shell
from suite import command, wait_until
from wire import Wire, batch, int16, int32, record, string, uvarint

OFFSET_FOR_LEADER_EPOCH, ALTER_PARTITION_REASSIGNMENTS = 23, 45
OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER = 1, 6
SETTINGS = STEADY | {"ringlog.log.idle.ms": "1000", "replica.fetch.backoff.ms": "100", "replica.fetch.wait.max.ms": "100",
                     "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"}
TIERED = {"remote.storage.enable": "true", "internal.segment.bytes": "8192", "file.delete.delay.ms": "0"}
SMALL_DISK = TIERED | {"local.retention.bytes": "1"}


class Topic:
    """A topic with one partition. `written` has the offsets of its committed records."""

    def __init__(self, cluster, name, replicas, configs):
        self.cluster, self.name, self.written = cluster, name, []
        self.shell = Shell(cluster[1].bootstrap)
        self.shell.text(f"topic create {name} --replica-assignment {':'.join(map(str, replicas))}",
                        *(word for key, value in configs.items() for word in ["-c", f"{key}={value}"]))
        self.await_in_sync(*replicas)

    def client(self, *words):
        program = Path(__file__).with_name("log_client.py")
        return json.loads(command([CACHE / "python/bin/python", program, self.cluster[1].bootstrap, self.name, *map(str, words)])[1])

    def write(self, count):
        self.written += self.client("write", count)

    def check_records(self, start=0):
        found = self.client("read")
        assert found == [offset for offset in self.written if offset >= start], (start, found)

    def configure(self, **configs):
        self.shell.text(f"config set --topic {self.name}", *(f"{key.replace('_', '.')}={value}" for key, value in configs.items()))

    def state(self, node=1):
        return self.cluster.metadata(self.name, of=self.cluster[node]).partitions.get((self.name, 0))

    def reassign(self, *replicas):
        partition = int32(0) + uvarint(len(replicas) + 1) + b"".join(map(int32, replicas)) + b"\0"
        body = b"\0" + int32(60000) + uvarint(2) + uvarint(len(self.name) + 1) + self.name.encode() + uvarint(2) + partition + b"\0\0"
        with Wire(self.cluster[1].address) as wire:
            answer = wire.call(ALTER_PARTITION_REASSIGNMENTS, 0, body)
        assert answer[5:7] == answer[-6:-4] == int16(0), answer

    def await_in_sync(self, *replicas):
        def agrees(node):
            state = self.state(node)
            return state and state.leader in replicas and sorted(state.isr) == sorted(state.replicas) == sorted(replicas)

        wait_until(lambda: all(map(agrees, {1, *replicas})), f"{self.name} to be in sync on {replicas}")

    def move(self, *replicas):
        self.reassign(*replicas)
        self.await_in_sync(*replicas)

    def file(self, node, name=""):
        return self.cluster[node].data_dir / f"{self.name}-0" / name

    def segments(self, node):
        return sorted(int(path.stem) for path in self.file(node).glob("*.log"))

    def tiered_end(self, node):
        """As `ringlog-remote` has it. None without the file."""
        try:
            return struct.unpack_from(">q", self.file(node, "ringlog-remote").read_bytes(), 20)[0]
        except FileNotFoundError:
            return None

    def await_uploads(self, leader):
        """Waits until all closed segments are in the bucket. Returns the tiered end."""
        wait_until(lambda: self.tiered_end(leader) == max(self.segments(leader), default=-1), f"the uploads of {self.name}")
        return self.tiered_end(leader)

    def await_small_disk(self, node):
        """Followers roll at other offsets, so a segment that is partly uploaded stays."""
        wait_until(lambda: (segments := self.segments(node)) and 0 < segments[0] and len(segments) <= 2, f"local retention on broker {node}")

    def end_of_epoch(self, node, epoch):
        body = int32(1) + string(self.name) + int32(1) + int32(0) + int32(-1) + int32(epoch)
        with Wire(self.cluster[node].address) as wire:
            error, _, found, end = struct.unpack(">hiiq", wire.call(OFFSET_FOR_LEADER_EPOCH, 2, body)[-18:])
        return (found, end) if error == 0 else None


def run(t, store):
    place = store.fresh("log")
    cluster = Cluster("quorum", settings=SETTINGS | place.settings, name="tiered-log")
    proxies = {node.id: store.proxy() for node in cluster.nodes}
    for node in cluster.nodes:
        node.settings["ringlog.remote.endpoint"] = proxies[node.id].endpoint
    t.keep(*cluster.nodes)
    with cluster:
        for cases in [followers, new_replica, empty_replicas, late_replica, switching_off]:
            cases(t, cluster, proxies)
        with t.case("log verify finds no fault in logs that started at the tiered end"):
            cluster[3].stop()
            cluster[3].verify_logs()


def followers(t, cluster, proxies):
    topic = Topic(cluster, "followed", [1, 2], SMALL_DISK)
    with t.case("a follower deletes only segments that its leader has uploaded, and never asks the bucket"):
        with proxies[1].fail(503, "PUT", "/followed-") as fault:
            topic.write(100)
            wait_until(lambda: fault.hits > 1, "failed uploads")
            assert topic.segments(1)[0] == topic.segments(2)[0] == 0
        end = topic.await_uploads(1)
        topic.await_small_disk(2)
        wait_until(lambda: topic.tiered_end(2) == end, "the follower's tiered end")
        assert topic.segments(2)[0] <= end and proxies[2].count(path="/followed-") == 0

    with t.case("a follower that has lost ringlog-remote keeps its log start, and an idle leader replaces the file"):
        cluster[2].stop()
        topic.file(2, "ringlog-remote").unlink()
        cluster[2].start()
        wait_until(lambda: topic.tiered_end(2) == end, "the file")
        topic.await_in_sync(1, 2)
        assert proxies[2].count(path="/followed-") == 0

    with t.case("DeleteRecords inside a remote batch holds after a failover"):
        assert topic.client("delete-records", 22) == 22
        topic.move(2)
        topic.check_records(22)
        with Wire(cluster[2].address) as wire:
            assert wire.fetch(topic.name, 0, 21)[0] == OFFSET_OUT_OF_RANGE


def new_replica(t, cluster, proxies):
    topic = Topic(cluster, "moved", [1], SMALL_DISK)
    old = batch([record(b"old")], producer_id=1 << 40, producer_epoch=0, base_sequence=0)
    with t.case("a new replica copies only the tail, also after a kill in its bootstrap; a bucket that is away delays no other partition"):
        with Wire(cluster[1].address) as wire:
            assert wire.produce(topic.name, 0, old) == (0, 0)
        topic.written.append(0)
        topic.write(40)
        topic.move(2)
        topic.write(2000 if t.pace == "thorough" else 40)
        # The transaction begins in the bucket, and its marker stays on the disk.
        aborted = topic.client("abort", 40)
        wait_until(lambda: (topic.tiered_end(2) or 0) > aborted[0], "the upload of aborted records")
        end = topic.await_uploads(2)
        topic.await_small_disk(2)
        other = Topic(cluster, "other", [2, 3], {})
        paths = ["manifest", "indexes"] if t.pace == "thorough" else ["indexes"]
        for path in paths:
            with proxies[3].hang("GET", f"/moved-.*{path}") as fault:
                # Only once: the killed broker may be the controller, and a request that is sent to it then times out.
                if path == paths[0]:
                    topic.reassign(2, 3)
                cluster.start_all()
                wait_until(lambda fault=fault: fault.hits, f"the request for {path}")
                other.write(5)
                assert 3 not in topic.state().isr
                cluster.kill(3)
        cluster.start_all()
        topic.await_in_sync(2, 3)
        assert topic.segments(3)[0] == end and proxies[3].count(path=r"/moved-.*\.log") == 0, (end, topic.segments(3))

    with t.case("as the leader it knows old producers, old epochs, and transactions that began in the bucket"):
        topic.move(3)
        with Wire(cluster[3].address) as wire:
            # The metadata already names the new leader while it fetches the last records of the old one.
            wait_until(lambda: wire.latest_offset(topic.name, 0)[0] != NOT_LEADER_OR_FOLLOWER, "the end of the leader transfer")
            assert (answer := wire.produce(topic.name, 0, old)) == (0, 0), answer
        assert topic.end_of_epoch(3, 0) == (0, 41)
        topic.write(5)
        topic.check_records()


def empty_replicas(t, cluster, proxies):
    topic = Topic(cluster, "whole", [1], TIERED)
    with t.case("an empty replica starts at the tiered end although the leader's disk has all records"):
        topic.write(60)
        end = topic.await_uploads(1)
        topic.move(1, 2)
        assert topic.segments(1)[0] == 0 and topic.segments(2)[0] == end > 0

    with t.case("it copies the leader's disk if the bucket refuses"):
        with proxies[3].fail(403, "GET", "/whole-", code="AccessDenied"):
            topic.move(1, 3)
        assert topic.segments(3)[0] == 0

    with t.case("it copies the leader's disk if the copy is disabled, so that a switch-off loses nothing"):
        topic.configure(remote_log_copy_disable="true")
        topic.move(1, 2)
        assert topic.segments(2)[0] == 0
        topic.configure(remote_storage_enable="false", remote_log_delete_on_disable="true")
        topic.move(2)
        topic.check_records()


def late_replica(t, cluster, _):
    topic = Topic(cluster, "late", [1, 3], SMALL_DISK)
    with t.case("a follower that returns after the leader has deleted its next segments starts over at the tiered end"):
        topic.write(10)
        cluster[3].stop()
        topic.write(100)
        end = topic.await_uploads(1)
        topic.await_small_disk(1)
        cluster[3].start()
        topic.await_in_sync(1, 3)
        assert topic.segments(3)[0] == end > 10
        topic.move(3)
        topic.check_records()


def switching_off(t, cluster, _):
    topic = Topic(cluster, "off", [1, 2], SMALL_DISK)
    with t.case("after a switch-off no replica keeps a tiered end, and the log has no hole when tiered storage is on again"):
        topic.write(100)
        topic.await_uploads(1)
        for node in [1, 2]:
            topic.await_small_disk(node)
        topic.configure(remote_storage_enable="false", remote_log_delete_on_disable="true")
        wait_until(lambda: topic.tiered_end(1) is None and topic.tiered_end(2) is None, "both replicas to forget the tiered end")
        start = max(topic.segments(1)[0], topic.segments(2)[0])
        topic.write(60)
        topic.move(2)
        topic.check_records(start)
        # The controller may refuse until the old objects are deleted.
        wait_until(lambda: topic.shell.run("config set --topic off remote.storage.enable=true")[0] == 0, "tiered storage to be on again", every=0.2)
        topic.write(40)
        topic.await_uploads(2)
        topic.await_small_disk(2)
        topic.move(1)
        topic.check_records(start)
