"""Replicas of brokers that were away, or that only follow. Each must be in sync in the end, with the leader's records."""

import json

from broker import RINGLOG
from cluster import STEADY, Cluster
from suite import command, wait_until
from wire import OFFSET_OUT_OF_RANGE, Wire, batch, batches, record


def ringlog(cluster, *arguments):
    return command([RINGLOG, *arguments, "--bootstrap", cluster[1].bootstrap])[1]


def create(cluster, topic):
    """Broker 1 leads the only partition."""
    ringlog(cluster, "topic", "create", topic, "--replica-assignment", "1:2:3")
    cluster.await_in_sync(topic)


def produce(cluster, topic, count):
    """Writes one batch."""
    with Wire(cluster[1].address) as wire:
        error, _ = wire.produce(topic, 0, batch([record(b"%d" % at, offset_delta=at) for at in range(count)]))
    assert error == 0, f"produce: error {error}"


def read_as_leader(cluster, node, topic, offsets):
    """Makes the broker the only replica. Returns its answers to fetches at these offsets."""
    plan = node.home / "alone.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": [node.id]}]}))
    ringlog(cluster, "reassign", "--from", plan, "--execute")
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


def run(t):
    cluster = Cluster("quorum", settings=STEADY, name="replicas")
    t.keep(*cluster.nodes)
    with cluster:
        log_start_inside_a_batch(t, cluster)
