"""Replicas of brokers that were away, or that only follow. Each must be in sync in the end, with the leader's records."""

import json

from broker import RINGLOG
from cluster import STEADY, Cluster
from storage import metric
from suite import command, wait_until
from wire import OFFSET_OUT_OF_RANGE, Wire, batch, batches, int32, record, string

ALTER_REPLICA_LOG_DIRS, DESCRIBE_PRODUCERS = 34, 61
REPLICA_NOT_AVAILABLE = 9


def ringlog(cluster, *arguments):
    return command([RINGLOG, *arguments, "--bootstrap", cluster[1].bootstrap])[1]


def directories(node):
    return [node.home / "data", node.home / "second"]


def create(cluster, topic):
    """Broker 1 leads the only partition."""
    ringlog(cluster, "topic", "create", topic, "--replica-assignment", "1:2:3")
    cluster.await_in_sync(topic)


def produce(cluster, topic, count):
    """Writes one batch."""
    with Wire(cluster[1].address) as wire:
        error, _ = wire.produce(topic, 0, batch([record(b"%d" % at, offset_delta=at) for at in range(count)]))
    assert error == 0, f"produce: error {error}"


def reassign(cluster, topic, replicas):
    plan = cluster[1].home / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]}))
    ringlog(cluster, "reassign", "--from", plan, "--execute")


def read_as_leader(cluster, node, topic, offsets):
    """Makes the broker the only replica. Returns its answers to fetches at these offsets."""
    reassign(cluster, topic, [node.id])
    with Wire(node.address) as wire:
        wait_until(lambda: wire.fetch(topic, 0, offsets[-1])[2], f"{node.name} to serve {topic}")
        return [wire.fetch(topic, 0, offset) for offset in offsets]


def log_start_inside_a_batch(t, cluster):
    with t.case("DeleteRecords ends inside a batch while a replica is away: it returns with that batch and that log start"):
        create(cluster, "inside")
        assert cluster[3].stop() == 0
        for _ in range(3):
            produce(cluster, "inside", 10)
        ringlog(cluster, "topic", "delete-records", "inside", "--before", 15)
        with Wire(cluster[1].address) as wire:
            kept = wire.fetch("inside", 0, 15)
        cluster[3].start()
        cluster.await_in_sync("inside")
        deleted, found = read_as_leader(cluster, cluster[3], "inside", [14, 15])
        assert deleted[0] == OFFSET_OUT_OF_RANGE, deleted
        assert found == kept and len(list(batches(found[2]))) == 2, (found, kept)


def crash_of_all(t, cluster):
    def send(node):
        """Sends the same five batches of an idempotent producer. Returns their error codes and offsets."""
        with Wire(node.address) as wire:
            numbered = [batch([record(b"x")], producer_id=7, producer_epoch=0, base_sequence=at) for at in range(5)]
            return [wire.produce("retried", 0, records) for records in numbered]

    with t.case("all brokers are killed after DeleteRecords: no replica has the records again"):
        for topic in ["deleted", "retried"]:
            create(cluster, topic)
        first = send(cluster[1])
        # A clean stop leaves the producer in a snapshot.
        assert cluster[3].stop() == 0
        cluster[3].start()
        cluster.await_in_sync("deleted", "retried")
        produce(cluster, "deleted", 20)
        ringlog(cluster, "topic", "delete-records", "deleted", "--before", 15)
        cluster.kill_all()
        for node in cluster.nodes:
            assert [path.name[-2:] for path in node.home.glob("*/deleted-0/ringlog-log-start-*")] == ["15"], node.name
        cluster.start_all()
        cluster.await_in_sync("deleted", "retried")
        assert read_as_leader(cluster, cluster[2], "deleted", [14, 15])[0][0] == OFFSET_OUT_OF_RANGE

    with t.case("a follower that was restarted and becomes the leader recognises retries of five batches"):
        read_as_leader(cluster, cluster[3], "retried", [0])
        assert send(cluster[3]) == first == [(0, offset) for offset in range(5)]


def move(node, topic, directory):
    """Returns the error code of AlterReplicaLogDirs v1."""
    with Wire(node.address) as wire:
        body = int32(1) + string(str(directory)) + int32(1) + string(topic) + int32(1) + int32(0)
        return int.from_bytes(wire.call(ALTER_REPLICA_LOG_DIRS, 1, body)[-2:], "big")


def producers(node, topic):
    """Returns the response to DescribeProducers v0. Its request begins with the tagged fields of the header."""
    with Wire(node.address) as wire:
        return wire.call(DESCRIBE_PRODUCERS, 0, bytes([0, 2, len(topic) + 1]) + topic.encode() + bytes([2]) + int32(0) + bytes([0, 0]))


def followers(t, cluster):
    follower = cluster[2]
    with t.case("DescribeProducers: a follower knows the same producers as its leader"):
        create(cluster, "moved")
        without = producers(cluster[1], "moved")
        command(["kcat", "-b", cluster[1].bootstrap, "-P", "-t", "moved", "-X", "enable.idempotence=true"], input=b"first\n")
        assert producers(follower, "moved") == producers(cluster[1], "moved") != without

    with t.case("a follower's replica moves to another log directory while records arrive"):
        source, target = sorted(directories(follower), key=lambda directory: not (directory / "moved-0").exists())
        assert move(follower, "moved", target) == 0

        def has_moved():
            produce(cluster, "moved", 1)
            return (target / "moved-0").exists() and not (source / "moved-0").exists()

        wait_until(has_moved, "the replica to move")
        produce(cluster, "moved", 1)
        cluster.await_in_sync("moved")
        consume = ["kcat", "-b", cluster[1].bootstrap, "-C", "-t", "moved", "-e", "-q", "-f", "%o %s\\n"]
        written = command(consume)[1]
        read_as_leader(cluster, follower, "moved", [0])
        assert command(consume)[1] == written and written.startswith("0 first\n1 0\n"), written[:200]
        wait_until(lambda: move(cluster[1], "moved", cluster[1].data_dir) == REPLICA_NOT_AVAILABLE, "broker 1 to have no replica")


def first_group(t, cluster):
    with t.case("a broker is down at the first use of a group: the topic of offsets gets three replicas"):
        cluster.kill(3)
        wait_until(lambda: metric(cluster[1], "brokers_fenced") == 1, "broker 3 to be fenced")
        with Wire(cluster[1].address) as wire:
            wait_until(lambda: wire.has_coordinator("first"), "a coordinator")
        cluster[3].start()
        cluster.await_in_sync("__consumer_offsets")
        assert metric(cluster[1], "internal_topics_short_of_replicas") == 0

    with t.case("an internal topic with too few replicas is reported, and grows again unless it is excluded from the balancer"):
        ringlog(cluster, "config", "set", "--topic", "__consumer_offsets", "ringlog.balance.exclude=true")
        reassign(cluster, "__consumer_offsets", [1, 2])
        wait_until(lambda: metric(cluster[2], "internal_topics_short_of_replicas") == 1, "the metric")
        # A new controller does not know that an operator has assigned the partition.
        cluster.kill_all()
        cluster.start_all()
        ringlog(cluster, "config", "unset", "--topic", "__consumer_offsets", "ringlog.balance.exclude")
        cluster.await_in_sync("__consumer_offsets")
        wait_until(lambda: metric(cluster[2], "internal_topics_short_of_replicas") == 0, "the metric")


def run(t):
    cluster = Cluster("quorum", settings={**STEADY, "offsets.topic.num.partitions": "3"}, name="replicas")
    t.keep(*cluster.nodes)
    cluster[2].data_dir = ",".join(map(str, directories(cluster[2])))
    with cluster:
        log_start_inside_a_batch(t, cluster)
        crash_of_all(t, cluster)
        followers(t, cluster)
        first_group(t, cluster)
