"""No group skips a record after a restart, a deletion or a failover, and a mirror deletes only what its source has deleted."""

import os
from concurrent.futures import ThreadPoolExecutor

import logs
from cluster import Reader
from movers import with_java
from sides import OFFSET_FETCH
from waiting import eventually, same
from wire import FIND_COORDINATOR, Wire, int32, string

COORDINATOR_LOAD_IN_PROGRESS = 14


def run(t, lab):
    lab.cases(early, released, rewound, output_lags, retention, purged)


def hold_back(link, topic):
    """Creates the link. One large record then uses up its throttle, so that only offsets arrive. Returns the topic's end."""
    link.create("--throttle", 1000).await_equal(topic)
    link.source.write(topic, [os.urandom(300_000).hex()])
    link.await_equal(topic)
    return link.source.end(topic)


def ahead_of_mirror(scene, source, *groups):
    """The groups have committed 20 offsets beyond the end of the mirror. Returns the link, the topic and that end."""
    link, topic = scene.link(source), source.create(scene.name)
    end = hold_back(link, topic)
    source.write(topic, ["late"] * 20)
    for group in groups:
        source.client.set_offset(group, topic, end + 20)
        link.await_offset(group, topic)
    same(link.target.end(topic), end)
    return link, topic, end


def join(link, group, topic, protocol):
    client = link.target.client
    client.join(group, topic, protocol, reset="latest")
    link.wait(lambda: same(client.take(group, 1, 0.2), []) or client.is_assigned(group), "the assignment")
    return client


def fetch_by_name(side, group, topic):
    """The offset and the error code that a consumer gets which joins no group, and cannot ask for stable offsets."""
    with side.wire() as wire:
        broker = Reader(wire.call(FIND_COORDINATOR, 0, string(group))[2:]).number(4)
    with Wire(side.metadata(topic).brokers[broker]) as wire:
        asked = int32(1) + string(topic) + int32(1) + int32(0)
        answer = wire.call(OFFSET_FETCH, 1, string(group) + asked)
    return Reader(answer[len(asked):]).number(8), Reader(answer[-2:]).number(2)


def early(scene):
    """consumers of librdkafka and Java that reach a lagging standby before its failover read all new records"""
    link, topic, end = ahead_of_mirror(scene, scene.lab.kafka, "early-c", "early-java")
    same(fetch_by_name(link.target, "early-c", topic), (-1, COORDINATOR_LOAD_IN_PROGRESS))
    client, expected = join(link, "early-c", topic, "classic"), list(range(end + 30))
    with ThreadPoolExecutor() as threads:
        java = threads.submit(with_java, link.target, topic, "early-java", len(expected))
        link.wait(lambda: "early-java" in link.status()["groups"]["moved"], "Java's member")
        assert "early-c" in link.run("failover", "--yes")
        link.target.write(topic, ["new"] * 30)
        same(client.take("early-c", len(expected)), expected)
        same(java.result(), expected)
    client.leave("early-c")


def released(scene):
    """a consumer that waits for its offset repeats nothing when the mirror arrives there, also while the source is down"""
    source = scene.ringlog()
    other = source.create("released-other")
    link, topic, end = ahead_of_mirror(scene, source, "released", "released-late")
    # The link no longer writes or deletes this group's offsets, so its commit stays marked as ahead of the mirror.
    link.await_state(other, "copying")
    link.target.client.set_offset("released-late", other, 0)
    source.run("group", "delete", "released-late")
    client = join(link, "released", topic, "consumer")
    link.source.write(topic, ["next"])
    link.run("alter", "--throttle", "100MB")
    same(client.take("released", 1), [end + 20])
    client.leave("released")
    source.brokers.kill()
    link.await_problem("unreachable")
    link.wait(lambda: same(fetch_by_name(link.target, "released-late", topic), (end + 20, 0)), "the offset of a group without members")
    client.join("released-late", topic, "consumer", reset="latest")
    same(client.take("released-late", 1), [end + 20])
    client.leave("released-late")


def rewound(scene):
    """groups that the source rewinds or deletes while the standby is down follow, and the standby's own group stays"""
    source, target = scene.lab.kafka, scene.ringlog()
    topic = source.create("rewound")
    source.write(topic, ["x"] * 100)
    link = scene.link(target=target).create()
    for group in ["rewound", "rewound-deleted"]:
        source.client.set_offset(group, topic, 100)
        link.await_offset(group, topic)
    target.client.set_offset("rewound-own", topic, 7)
    target.brokers.kill()
    source.client.set_offset("rewound", topic, 40)
    source.run("group", "delete", "rewound-deleted")
    target.brokers.start()
    link.promote()
    same([target.committed(group, topic)[0] for group in ["rewound", "rewound-deleted", "rewound-own"]], [40, -1, 7])


def output_lags(scene):
    """a failover repeats the input whose output has not arrived, also after a restart of the standby"""
    source, target = scene.ringlog(), scene.ringlog()
    orders, invoices, group = source.create("output-lags-orders"), source.create("output-lags-invoices"), scene.name
    link = scene.link(source, target)
    source.write(orders, ["x"] * 10)
    hold_back(link, orders)
    source.client.set_offset(group, orders, 3)
    link.await_offset(group, orders)
    source.write(invoices, ["x"] * 7)
    source.client.set_offset(group, orders, 10)
    link.await_offset(group, orders)
    link.wait(lambda: f"until {invoices}-0 catches up" in link.run("status"), "the partition that holds the offsets back")
    for side in [source, target]:
        side.brokers.kill()
    target.brokers.start()
    assert "from offset 10 to 3" in link.run("failover", "--yes")
    same((target.end(invoices), target.committed(group, orders)[0]), (0, 3))


def retention(scene):
    """a mirror applies no retention of its own until its promotion"""
    source, target = scene.ringlog(settings={"log.retention.check.interval.ms": "3600000"}), scene.lab.ringlog
    topic = source.create("retention", retention_ms="1")
    source.write(topic, ["kept"])
    link = scene.link(source).create()
    link.await_equal(topic)
    witness = target.create("RETENTION", 1, 3, retention_ms="1000")
    target.write(witness, ["expires"])
    eventually(lambda: same(logs.read(target, witness).batches, []), "a check of the retention")
    same(logs.values(target, topic), ["kept"])
    link.promote()
    eventually(lambda: same(logs.read(target, topic).batches, []), "the retention of the promoted topic")


def purged(scene):
    """a mirror follows the purge of a repartition topic that has overtaken it, and saves no file"""
    source = scene.lab.kafka
    topic = source.create("purged-by-key-repartition")
    source.write(topic, ["old"] * 3)
    link = scene.link().create()
    link.await_equal(topic)
    link.pause()
    for _ in range(2):
        source.write(topic, ["new"] * 10)
    same(source.delete_records(topic, 13), 0)
    link.run("resume")
    link.await_equal(topic)
    link.await_no_problem()
    same([path for node in link.target.nodes for path in node.data_dir.glob(f"ringlog-truncated/{topic}-0")], [])
