"""Promotion and failover: producers continue on ringlog, and nothing is lost or doubled."""

import logs
from sides import POLICY_VIOLATION
from waiting import same


def run(t, lab):
    lab.cases(open_transaction, failover, producer_ids, single_topic)


def producer_ids(scene):
    """100 new idempotent producers and 5 older ones lose no record as a duplicate, and a repeated batch keeps its old offset"""
    source, target = scene.lab.kafka, scene.ringlog()
    older = [target.producer_id() for _ in range(5)]
    topic, first = source.create("producer-ids"), {"producer_epoch": 0, "base_sequence": 0}
    # Kafka accepts ids that it has not issued.
    for producer in range(100):
        source.write(topic, [f"source {producer}"], producer_id=producer, **first)
    repeated = first | {"producer_id": 5_000_000}
    same(source.write(topic, ["its response is lost"], **repeated), 100)
    link = scene.link(target=target).create()
    link.promote()
    same(target.write(topic, ["its response is lost"], **repeated), 100)
    producers = older + [target.producer_id() for _ in range(100)]
    same([target.write(topic, [f"ringlog {producer}"], producer_id=producer, **first) for producer in producers], list(range(101, 206)))
    same(logs.values(target, topic), logs.values(source, topic) + [f"ringlog {producer}" for producer in producers])


def open_transaction(scene):
    """a promotion waits for an open transaction, names its producer, and can be cancelled"""
    source = scene.lab.kafka
    topic = source.create("open-transaction")
    source.client.begin(topic, topic, ["late"])
    [batch] = logs.read(source, topic).batches
    link = scene.link().create()

    def names_producer():
        reason = link.topic(topic)["waits_for"] or ""
        assert "transaction" in reason and str(batch.producer) in reason, reason

    link.run("promote", "--no-wait", "--yes")
    link.wait(names_producer, "the promotion to name the producer")
    assert link.target.produce(topic, ["early"])[0] != 0
    link.run("promote", "--cancel", "--yes")
    link.await_state(topic, "copying")
    link.wait(lambda: same(link.target.produce(topic, ["early"])[0], POLICY_VIOLATION), "a final refusal")
    link.run("promote", "--no-wait", "--yes")
    source.client.commit(topic)
    link.await_state(topic, "promoted")
    link.await_equal(topic)
    link.target.client.begin(topic, topic, ["here"])
    link.target.client.commit(topic)
    link.wait(lambda: same(logs.values(link.target, topic), ["late", "here"]), "both transactions")


def failover(scene):
    """a failover aborts an open transaction, moves a group back to the time before it, and reports both"""
    source = scene.lab.kafka
    topic, group = source.create("failover"), "failover-group"
    source.write(topic, ["before"])
    link = scene.link().create()
    link.await_equal(topic)
    source.client.set_offset(group, topic, 1)
    link.await_offset(group, topic)
    source.client.begin(topic, topic, ["open"])
    source.write(topic, ["after"])
    producer = logs.read(source, topic).batches[1].producer
    source.client.set_offset(group, topic, 50)
    link.await_equal(topic)
    link.await_offset(group, topic)
    link.run("failover", "--yes")
    link.await_state(topic, "promoted")
    same(link.target.write(topic, ["new"]), 4)
    link.wait(lambda: same(logs.values(link.target, topic), ["before", "after", "new"]), "a consumer of committed records to reach the end")
    same(link.target.committed(group, topic)[0], 1)
    report = link.topic(topic)["failover"]
    same(report["aborted"], [[0, producer]])
    same(report["clamps"], [{"group": group, "topic": topic, "partition": 0, "from": 50, "to": 1}])


def single_topic(scene):
    """one topic is promoted before the other, a stray write raises the alarm, and the link's deletion keeps all records"""
    source = scene.lab.kafka
    first, second = source.create("single-topic-a", 3), source.create("single-topic-b")
    source.write(first, ["a"], 1)
    link = scene.link().create()
    target = link.target
    link.promote("--topic", first)
    same(target.write(first, ["here"], 1), 1)
    source.write(second, ["b"])
    link.await_equal(second)
    same(target.produce(second, ["here"])[0], POLICY_VIOLATION)
    source.write(first, ["stray", "stray"], 1)
    link.wait(lambda: same(link.topic(first)["stray_writes"], [{"partition": 1, "promoted_at": 1, "source_end": 3}]), "the alarm")
    link.promote()
    link.run("delete", "--yes")
    same(target.write(second, ["here"]), 1)
    same([logs.values(target, first, 1), logs.values(target, second)], [["a", "here"], ["b", "here"]])
