"""Disaster recovery between two ringlog clusters. Each has one broker in the gate, and three with --thorough."""

import logs
from broker import RINGLOG
from samples import assert_failing, metric
from sides import POLICY_VIOLATION
from suite import command
from waiting import eventually, same

OLD = ["old".ljust(10_000, ".")] * 10
# Far above the few records and markers after a reversal, and far below the old records.
COPIED_BYTES_MAX = 5_000


def run(t, lab):
    lab.cases(failback)


def saved_files(side):
    return [path for node in side.nodes for path in node.data_dir.glob("ringlog-truncated/*/*/*.log")]


def assert_little_copied(link):
    copied = link.wait(lambda: metric(link.target, "copied_bytes_total", link.name) or False, "the count of copied bytes")
    assert copied < COPIED_BYTES_MAX, f"{link.name} has copied {copied} bytes"


def failback(scene):
    """a lagging standby fails over inside a transaction, and two reversals copy only new records and save the lost ones"""
    count = 3 if scene.is_thorough else 1
    east, west = scene.ringlog(count), scene.ringlog(count)
    # Both names of links select these.
    topic, group = east.create("failback-again-orders", 2, count), "failback-again-billing"
    fail_over(scene.link(east, west), topic, group)
    back = scene.link(west, east)
    reverse_with_loss(back, topic, group)

    back.promote()
    back.run("delete", "--yes")
    same(east.write(topic, ["east again"]), 13)
    again = scene.link(east, west, "failback-again").create("--failback")
    again.await_equal(topic)
    again.await_no_problem()
    assert_little_copied(again)
    same(saved_files(west), [])
    same(logs.values(west, topic), [*OLD, "west", "east again"])
    same(west.produce(topic, ["refused"])[0], POLICY_VIOLATION)


def fail_over(link, topic, group):
    """The offsets 0 to 9 are old, and 10 is in a transaction. The east commits it at 11, and the west aborts it there."""
    east, west = link.source, link.target
    east.write(topic, OLD)
    east.write(topic, ["other partition"], 1)
    link.create().await_equal(topic)
    east.client.set_offset(group, topic, 10)
    link.await_offset(group, topic)
    east.client.begin(topic, topic, ["torn"])
    producer = logs.read(east, topic).batches[-1].producer
    # A paused link copies no offsets, so the group is ahead before the records exist.
    east.client.set_offset(group, topic, 14)
    link.await_equal(topic)
    link.await_offset(group, topic)
    link.wait(lambda: metric(west, "copied_bytes_total", link.name) > sum(map(len, OLD)), "the metric to count the first copy")
    link.pause()
    east.client.commit(topic)
    eventually(lambda: same(east.end(topic), 12), "the marker")
    east.write(topic, ["lost-1", "lost-2"])
    for node in east.nodes:
        node.kill()

    said = link.run("failover", "--yes")
    assert f"producer {producer}" in said and "from offset 14 to 10" in said, said
    same(west.committed(group, topic)[0], 10)
    same(west.write(topic, ["west"]), 12)
    link.wait(lambda: same(logs.values(west, topic), [*OLD, "west"]), "the end of the aborted transaction")
    west.client.set_offset(group, topic, 13)

    link.run("resume")
    for node in east.nodes:
        node.spawn()
    for node in east.nodes:
        node.await_ready()
    left_behind = [{"partition": 0, "promoted_at": 11, "source_end": 14}]
    link.wait(lambda: same(link.topic(topic)["stray_writes"], left_behind), "the report of the records that stayed in the east")
    link.run("delete", "--yes")


def reverse_with_loss(back, topic, group):
    west, east = back.source, back.target
    assert "--failback" in east.refusal("mirror", "check", *back.selection())
    back.create("--failback")
    back.await_problem("diverged", topic)
    same(east.produce(topic, ["refused"])[0], POLICY_VIOLATION)
    same(logs.values(east, topic), [*OLD, "torn", "lost-1", "lost-2"])
    back.wait(lambda: assert_failing(east, ["mirrors_stopped"]), "a note of the health")
    west.write(topic, ["continues"], 1)
    back.wait(lambda: same(east.end(topic, 1), 2), "the partition that has not diverged")

    back.run("resume", "--truncate", "--yes")
    back.await_equal(topic)
    logs.assert_same_committed(west, east, topic)
    back.await_offset(group, topic)
    assert_little_copied(back)
    [saved] = saved_files(east)
    dump = command([RINGLOG, "log", "dump", saved, "--records"])[1]
    assert "lost-1" in dump and "lost-2" in dump and "old..." not in dump, dump
