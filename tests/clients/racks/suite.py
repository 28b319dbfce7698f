"""Consumers read from the replica in their own rack (KIP-392): Java's client and librdkafka, with three brokers in three racks.

The metric `ringlog_topic_bytes_out_total` shows which broker sent the records. It counts the fetches of consumers and of followers.
"""

import tempfile
from pathlib import Path

import history
from broker import TARGET
from cluster import STEADY, Cluster
from load import Load
from suite import wait_until

RACKS = {1: "a", 2: "b", 3: "c"}
PARTITIONS = 1  # one broker leads and two follow
INTERVAL_US = 2_000
# A consumer gives up a dead broker when the connection breaks. These settings only limit the time between its metadata requests.
CONFIGS = {"java": {}, "librdkafka": {"consumer.reconnect.backoff.max.ms": 500}}
SETTINGS = {**STEADY, "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}


def bytes_out(cluster, topic):
    """broker -> bytes of the topic that it has read for fetches since its start. Kafka has another metric for this, so the suite only
    checks that clients read all records from Kafka."""
    if TARGET == "kafka":
        return {}
    name = f'ringlog_topic_bytes_out_total{{topic="{topic}"}}'
    return {node.id: int(node.metrics().get(name, 0)) for node in cluster.nodes}


def size(cluster, number, topic):
    return sum(len(data) for _, _, data in history.batches(cluster[number].data_dir / f"{topic}-0"))


def produced(load, cluster, topic):
    """Creates a topic with some hundred records and ends its producer."""
    cluster.create_topic(topic, PARTITIONS)
    load.start(cluster.bootstrap, topic, PARTITIONS, INTERVAL_US, **CONFIGS[load.kind])
    wait_until(lambda: acknowledged(load) > 300, "acknowledgements")
    for word in ["stop", "drain"]:
        load.ask(word)
        counts = load.answered()
    assert not load.failures and counts["sent"] == counts["acknowledged"], f"{counts}; {load.failures}"
    cluster.await_in_sync(topic)


def acknowledged(load):
    return len(history.acks(load.acks())) if load.acks().exists() else 0


def judge(load, path):
    findings = history.check(history.acks(load.acks()), {load.kind: history.reads(path)})
    assert not findings and not load.failures, f"{findings}; {load.failures}"


def read_in(load, cluster, topic, rack):
    """Reads the topic as a client of this rack. Returns broker -> bytes that it read for this."""
    before = bytes_out(cluster, topic)
    load.read(cluster.bootstrap, topic, PARTITIONS, **({"consumer.client.rack": rack} if rack else {}))
    judge(load, load.again())
    after = bytes_out(cluster, topic)
    return {number: after[number] - before[number] for number in after}


def from_one(load, cluster, topic, rack, number):
    """Checks that all records come from this broker and none from the others."""
    served = read_in(load, cluster, topic, rack)
    if TARGET == "kafka":
        return
    others = {other: count for other, count in served.items() if other != number and count}
    assert not others and served[number] >= size(cluster, number, topic) > 0, f"rack {rack}, from broker {number} expected: {served}"


def closest(t, cluster, load):
    topic = f"near-{load.kind}"
    produced(load, cluster, topic)
    leader = cluster.leader_of(topic)
    for which, number in zip(["one", "other"], cluster.others(leader), strict=True):
        with t.case(f"{load.kind}: a consumer in the rack of the {which} follower reads from that follower"):
            from_one(load, cluster, topic, RACKS[number], number)
    for what, rack in [("without a rack", None), ("in the leader's rack", RACKS[leader]), ("in a rack without a broker", "z")]:
        with t.case(f"{load.kind}: a consumer {what} reads from the leader"):
            from_one(load, cluster, topic, rack, leader)


def dies(cluster, load, topic, role):
    """Kills the leader, or the follower that the consumer reads from, while the producer runs. Returns the follower."""
    cluster.create_topic(topic, PARTITIONS)
    leader, controller = cluster.leader_of(topic), cluster.controller()
    # preferably not the controller, whose death would test something else
    near = next(number for number in cluster.others(leader) if number != controller)
    dead = {"leader": leader, "follower": near}[role]
    load.start(cluster.bootstrap, topic, PARTITIONS, INTERVAL_US, **CONFIGS[load.kind], **{"consumer.client.rack": RACKS[near]})
    wait_until(lambda: acknowledged(load) > 300 and read_live(load) > 300, "records to be read")
    assert TARGET == "kafka" or bytes_out(cluster, topic)[near] > 0, f"nothing was read from {near}: {bytes_out(cluster, topic)}"
    cluster.kill(dead)
    known = acknowledged(load)
    wait_until(lambda: acknowledged(load) > known + 300, "new acknowledgements")
    known = acknowledged(load)
    wait_until(lambda: read_live(load) > known, "the consumer to continue")
    cluster[dead].start()
    cluster.await_in_sync(topic)
    for word in ["stop", "drain"]:
        load.ask(word)
        counts = load.answered()
    judge(load, load.live())
    assert counts["sent"] == counts["acknowledged"], counts
    return near


def deaths(t, cluster, load):
    with t.case(f"{load.kind}: the follower that a consumer reads from dies: the consumer continues at the leader without a loss, and can return"):
        near = dies(cluster, load, f"follower-dies-{load.kind}", "follower")
        from_one(load, cluster, load.topic, RACKS[near], near)
    with t.case(f"{load.kind}: the leader dies while a consumer reads from a follower: the consumer continues without a loss"):
        dies(cluster, load, f"leader-dies-{load.kind}", "leader")


def read_live(load):
    """Number of records that the consumer has written into its file."""
    return load.live().read_bytes().count(b"\n") if load.live().exists() else 0


def run(t):
    cluster = Cluster("quorum", settings=SETTINGS, name="racks")
    for node in cluster.nodes:
        node.settings["broker.rack"] = RACKS[node.id]
    t.keep(*cluster.nodes)
    loads = []
    with tempfile.TemporaryDirectory(prefix="ringlog-test-racks-") as folder:
        try:
            cluster.start()
            for kind in ["java", "librdkafka"]:
                # The librdkafka of the drills can stay with a dead leader for good, if the follower that it was reading from is elected.
                loads.append(load := Load(kind, Path(folder) / kind, python="python"))
                closest(t, cluster, load)
                deaths(t, cluster, load)
        finally:
            for load in loads:
                load.remove()
            cluster.remove()
