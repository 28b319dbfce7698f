"""Kafka 3.9 on ZooKeeper as the source."""

import logs
from movers import with_librdkafka
from sources import KafkaOnZooKeeper
from waiting import same


def run(t, lab):
    lab.cases(old_format, *([] if t.pace == "quick" else [latest_protocol]), beside=1)


def move(scene, source):
    """Transactions and a group move. Returns the link."""
    topic, group = source.create(scene.name), f"{scene.name}-group"
    source.client.write(topic, 10, "lz4")
    same(with_librdkafka(source, topic, group, 5), list(range(5)))
    link = scene.link(source).create()
    for end in ["abort", "commit"]:
        source.client.begin(topic, topic, [end])
        getattr(source.client, end)(topic)
    link.promote("--topic", topic)
    link.await_equal(topic)
    same(link.target.write(topic, ["here"]), 14)
    same(with_librdkafka(link.target, topic, group, 7), [5, 6, 7, 8, 9, 12, 14])
    return link


def old_format(scene):
    """a topic of Kafka 3.9 on ZooKeeper moves, while records from before Kafka 0.11 stop another one"""
    # From the protocol 3.0 on, Kafka ignores message.format.version.
    source = scene.start(KafkaOnZooKeeper({"inter.broker.protocol.version": "2.8"}))
    old = source.create("old-format-v1", message_format_version="0.10.2")
    source.write(old, ["long enough for the header of a batch" * 2])
    with source.leader(old) as wire:
        same(wire.fetch(old, 0, 0)[2][16], 1)  # the magic byte
    link = move(scene, source)
    assert "offset 0" in link.await_problem("old_format", old)["cause"], link.explain()
    same(logs.values(link.target, old), [])


def latest_protocol(scene):
    """a topic of Kafka 3.9 on ZooKeeper with its default protocol moves"""
    move(scene, scene.start(KafkaOnZooKeeper()))
