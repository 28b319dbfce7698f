"""Uploads in a cluster whose leaders change."""

import json
import struct

from cluster import Cluster
from suite import wait_until
from wire import Wire, int16, int32, int64, string, uvarint
from writer_topic import SETTINGS, SMALL_DISK, Topic, has_cleanup

LIST_OFFSETS, ELECT_LEADERS, ALTER_PARTITION_REASSIGNMENTS = 2, 43, 45
OFFSET_OUT_OF_RANGE = 1
PARTITIONS = 3


def run(t, store):
    place = store.fresh("failover")
    # A killed broker is noticed by its closed connections, or replaced by its next process.
    long_timeouts = {"broker.session.timeout.ms": "6000", "controller.quorum.fetch.timeout.ms": "3000"}
    cluster = Cluster("quorum", settings=place.settings | SETTINGS | long_timeouts | {"auto.leader.rebalance.enable": "false"}, name="tiered-writer")
    t.keep(*cluster.nodes)
    with cluster:
        elections(t, cluster, place)
        kills(t, cluster, place)
        with t.case("log verify finds no fault and no orphan after the failovers"):
            cluster.kill_all()
            assert not json.loads(place.verify("--json")[1])["orphans"]


def create(cluster, place, name, partitions):
    cluster.create_topic(name, partitions, **SMALL_DISK)
    topic = Topic(cluster[cluster.leader_of(name)], place, name, partitions=partitions)
    topic.bootstrap = cluster.bootstrap
    return topic


def elect_next(cluster, topic):
    """Makes the next broker the preferred leader, and elects it."""
    replicas = [(topic.broker.id + step) % 3 + 1 for step in range(3)]
    partition = int32(0) + uvarint(4) + b"".join(map(int32, replicas)) + b"\0"
    body = b"\0" + int32(60000) + uvarint(2) + uvarint(len(topic.name) + 1) + topic.name.encode() + uvarint(2) + partition + b"\0\0"
    topic.broker = cluster[replicas[0]]
    with Wire(topic.broker.address) as wire:
        assert wire.call(ALTER_PARTITION_REASSIGNMENTS, 0, body)[5:7] == int16(0)

        def is_elected():
            wire.call(ELECT_LEADERS, 0, int32(1) + string(topic.name) + int32(1) + int32(0) + int32(60000))
            return cluster.metadata(topic.name, of=topic.broker).partitions[topic.name, 0].leader == topic.broker.id

        wait_until(is_elected, "the election")


def elections(t, cluster, place):
    topic = create(cluster, place, "elected", 1)
    with t.case("replicas roll at different offsets and the leader changes: the list has no hole and no overlap"):
        for number in range(50 if t.pace == "thorough" else 6):
            topic.write(3 + number % 5, records_per_batch=2)
            # Only the leader rolls for an upload. Every other election comes while one is due.
            if number % 2:
                topic.await_uploads()
            elect_next(cluster, topic)
        topic.write(1, records_per_batch=4)
        topic.await_uploads()
        entries = topic.await_clean()
        assert entries[0]["base_offset"] == 0 and len({entry["name"].split("-")[2] for entry in entries}) >= 3
        topic.check_records()

    with t.case("an election makes no request for an idle partition"):
        wait_until(lambda: topic.metric("segments") == len(entries), "the leader's status")
        files = [node.data_dir / "elected-0/ringlog-remote" for node in cluster.nodes]
        wait_until(lambda: len({file.read_bytes()[20:] for file in files}) == 1 and not has_cleanup(files[0]), "the totals")
        before = place.proxy.count(path="/elected-")
        elect_next(cluster, topic)
        wait_until(lambda: topic.metric("segments") == len(entries), "the new leader's status")
        assert place.proxy.count(path="/elected-") == before

    with t.case("the next leader carries DeleteRecords inside a remote batch into the manifest, and deletes the objects"):
        start = topic.end - 2
        with place.proxy.outage(path="/elected-"):
            topic.delete_records(start)
            elect_next(cluster, topic)
        topic.await_manifest("the log start", lambda manifest: manifest["log_start"] == start)
        assert len(topic.await_clean()) == 1
        topic.check_records(start)
        with Wire(topic.broker.address) as wire:
            assert wire.fetch(topic.name, 0, start - 1)[0] == OFFSET_OUT_OF_RANGE


def stable_end(cluster, topic, partition):
    """The end of the log, if no transaction is open."""
    def end(isolation):
        body = int32(-1) + bytes([isolation]) + int32(1) + string(topic.name) + int32(1) + int32(partition) + int64(-1)
        error, _, offset = struct.unpack(">hqq", wire.call(LIST_OFFSETS, 2, body)[-18:])
        return None if error else offset

    with Wire(cluster[cluster.leader_of(topic.name, partition)].address) as wire:
        found = end(0)
        return found if found == end(1) else None


def await_backlog(cluster, topic, partition):
    """Waits as long as uploads advance. Each transaction fills a segment, so on a busy machine the producer leaves hundreds behind."""
    end = wait_until(lambda: stable_end(cluster, topic, partition), "the end of the last transaction")
    while (uploaded := topic.manifest(partition).get("end", 0)) < end:
        topic.await_manifest("more uploads", lambda manifest, before=uploaded: manifest["end"] > before, partition)


def kills(t, cluster, place):
    topic = create(cluster, place, "transacted", PARTITIONS)
    with t.case("kill -9 of leaders during uploads, with transactions: every committed record is read once, and no orphan stays"):
        with topic.client("transact", PARTITIONS) as producer:
            for number in range(20 if t.pace == "thorough" else 1):
                partition, request = number % PARTITIONS, ["indexes", r"\.log", "manifest"][number % 3]
                end = topic.manifest(partition).get("end", 0)
                topic.await_manifest("more uploads", lambda manifest, end=end: manifest["end"] > end, partition)
                with place.proxy.hold_answers("PUT", f"/transacted-[^/]*/{partition}/.*{request}", times=1) as fault:
                    wait_until(lambda fault=fault: fault.hits, "an upload")
                    cluster.kill(cluster.leader_of(topic.name, partition))
                cluster.start_all()
                cluster.await_in_sync(topic.name)
            committed = json.loads(producer.communicate()[0])
        for partition in range(PARTITIONS):
            await_backlog(cluster, topic, partition)
            assert topic.await_clean(partition)[0]["base_offset"] == 0
        assert committed and all([value for _, value in records] == committed for records in topic.read())
        assert place.proxy.count("GET", r"/transacted-.*\.log"), "no record was read from the bucket"
