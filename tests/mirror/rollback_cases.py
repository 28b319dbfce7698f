"""`mirror rollback`: the way back to Kafka, and the end of a failover drill."""

import json
from concurrent.futures import ThreadPoolExecutor

import logs
from broker import RINGLOG
from failback_cases import OLD, saved_files
from samples import metric
from sides import POLICY_VIOLATION
from suite import command
from waiting import eventually, same


def run(t, lab):
    lab.cases(undo, strays, drill)


def records(side, topic, partition):
    """The committed records with their keys, timestamps and headers, and without their offsets."""
    lines = side.run("consume", topic, "--partition", partition, "--from", "earliest", "--until", "latest", "--json",
                     "--isolation-level", "read_committed")[1].splitlines()
    return [{key: value for key, value in json.loads(line).items() if key in ["key", "value", "timestamp", "headers"]} for line in lines]


def set_offset(side, group, topic, offset):
    """librdkafka's admin client can hang while a new cluster creates its topic of offsets."""
    side.run("group", "reset-offsets", group, "--topic", f"{topic}:0", "--to-offset", offset, "--yes")


def unread(side, group, topic):
    offset = side.committed(group, topic)[0]
    return [value for at, _, value in side.client.read(topic) if at >= offset]


def undo(scene):
    """a rollback waits for a transaction, appends each committed record once, adds partitions, and translates the groups"""
    kafka, ringlog = scene.lab.kafka, scene.lab.ringlog
    topic = kafka.create("undo")
    kafka.write(topic, ["a", "b"])
    set_offset(kafka, "undo-stayed", topic, 1)
    set_offset(kafka, "undo-replays", topic, 2)
    link = scene.link().create()
    assert "not promoted" in ringlog.refusal("mirror", "rollback", link.name)
    link.promote()
    ringlog.client.begin(topic, topic, ["aborted"] * 3)
    ringlog.client.abort(topic)
    set_offset(ringlog, "undo-moved", topic, ringlog.write(topic, ["read", "unread"]) + 1)
    set_offset(ringlog, "undo-replays", topic, 1)
    ringlog.client.join("undo-active", topic)
    ringlog.client.take("undo-active", 4)
    ringlog.client.add_partitions(topic, 2)
    ringlog.write(topic, [("deleted", None)], 1)
    ringlog.client.write(topic, 30, "zstd")
    ringlog.client.begin(topic, topic, ["open"])
    ringlog.create("undo-later")
    assert "belongs to the cluster" in ringlog.refusal("mirror", "rollback", link.name, "--to-bootstrap", ringlog.bootstrap)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(ringlog.refusal, "mirror", "rollback", link.name)
        link.wait(lambda: running.done() or ringlog.produce(topic, ["racing"])[0] == POLICY_VIOLATION, "a read-only topic")
        early = ringlog.run("mirror", "rollback", link.name, "--discard", check=False)[2]
        ringlog.client.commit(topic)
        said = running.result()
    assert "may lack" in early, early
    assert "undo-later" in said and "not the offsets of group undo-active" in said, said
    assert "undo-active" in ringlog.refusal("mirror", "rollback", link.name, "--discard")
    ringlog.client.leave("undo-active")
    again = ringlog.json("mirror", "rollback", link.name)
    same((again["records"], again["groups"], again["repeating_groups"]), (0, ["undo-active"], []))
    same(again["skipping_groups"], ["undo-replays"])
    assert "group undo-replays is at offset 1" in said, said
    assert "open" in logs.values(kafka, topic)
    for partition in range(2):
        same(records(kafka, topic, partition), records(ringlog, topic, partition))
    same([kafka.committed(group, topic)[0] for group in ["undo-stayed", "undo-moved", "undo-active"]], [1, 3, 4])
    for verb in ["promote", "delete"]:
        assert "--cancel" in ringlog.refusal("mirror", verb, link.name)

    link.run("rollback", "--discard")
    link.await_equal(topic)
    link.await_offset("undo-moved", topic)


def strays(scene):
    """a rollback needs --append after stray writes, lets no group skip them, continues after --cancel, and stops without its progress"""
    kafka, ringlog = scene.lab.kafka, scene.lab.ringlog
    topic, group = kafka.create("strays"), "strays-group"
    kafka.write(topic, ["old"])
    link = scene.link().create()
    link.promote()
    kafka.write(topic, ["stray"])
    assert "--append" in ringlog.refusal("mirror", "rollback", link.name)
    set_offset(ringlog, group, topic, ringlog.write(topic, ["new"]) + 1)
    same(ringlog.json("mirror", "rollback", link.name, "--append")["repeating_groups"], [group])
    link.run("rollback", "--cancel")
    same(ringlog.delete_records(topic, ringlog.write(topic, ["deleted", "later"]) + 1), 0)
    kafka.write(topic, ["stray"])
    assert "--append" in ringlog.refusal("mirror", "rollback", link.name)
    same(ringlog.json("mirror", "rollback", link.name, "--append")["records"], 1)
    eventually(lambda: same(unread(kafka, group, topic), ["stray", "new", "stray", "later"]), "each record once")

    same(ringlog.json("mirror", "rollback", link.name)["deleted_offsets"], 1)
    progress = "ringlog-rollback-" + link.status()["link"]["id"].replace("-", "")
    kafka.run("group", "delete", progress)
    assert "twice" in ringlog.refusal("mirror", "rollback", link.name, "--append")


def drill(scene):
    """after each of two drills, the standby saves their records, copies only the new ones, and takes the source's offsets and topics"""
    east, west = scene.lab.ringlog, scene.ringlog(3 if scene.is_thorough else 1)
    topic, group = east.create("drill-orders", 2), "drill-billing"
    east.write(topic, OLD)
    set_offset(east, group, topic, 3)
    link = scene.link(east, west).create()
    for number in range(2):
        east.client.begin(topic, topic, ["aborted only in the drill"])
        link.await_equal(topic)
        end = east.end(topic)
        link.run("failover", "--yes")
        for name in [group, "drill-only"]:
            set_offset(west, name, topic, west.write(topic, ["rehearsed"]) + 1)
        east.client.commit(topic)
        later = east.create(f"drill-later-{number}")
        assert "--discard" in west.refusal("mirror", "rollback", link.name)
        same([west.json("mirror", "rollback", link.name, "--discard")["topics"][-1:] for _ in range(2)], [[topic], []])
        link.await_equal(topic, later)
        logs.assert_same_committed(east, west, topic)
        link.await_offset(group, topic)
        assert west.committed("drill-only", topic)[0] <= end
        same(west.produce(topic, ["refused"])[0], POLICY_VIOLATION)
    assert metric(west, "copied_bytes_total", link.name) < sum(map(len, OLD)) * 1.5
    dumps = [command([RINGLOG, "log", "dump", path, "--records"])[1] for path in saved_files(west)]
    same([(dump.count("rehearsed"), "old..." in dump) for dump in dumps], [(2, False)] * 2)

    link.run("failover", "--yes")
    east.client.delete_topic(topic)
    eventually(lambda: not east.partitions(topic), "the deletion")
    assert "no longer has it" in west.refusal("mirror", "rollback", link.name, "--discard")
