"""Brokers of both sides are killed under transactions and compaction."""

import random
import time

import logs
from copy_cases import COMPACTED
from sources import three_kafkas
from suite import SEED

PARTITIONS = 3


def run(t, lab):
    lab.cases(kills)


def kills(scene):
    """kill -9 on both sides under transactions and compaction, also during the promotion: no batch differs"""
    chance = random.Random(SEED)
    source, target = scene.start(three_kafkas({"min.insync.replicas": "2"})), scene.ringlog(3)
    plain = source.create("kills-plain", PARTITIONS, 3)
    compacted = source.create("kills-compacted", PARTITIONS, 3, **COMPACTED | {"segment_ms": "3000"})
    link = scene.link(source, target).create()
    source.client.start_load("kills", [plain, compacted], PARTITIONS)
    for number in range(30 if scene.lab.t.pace == "long" else 9):
        copied = link.wait(lambda: target.end(plain), "a leader")
        link.wait(lambda copied=copied: target.end(plain) > copied + 20, "the copy to advance")
        time.sleep(chance.random())
        victims = [[chance.choice(source.nodes)], [chance.choice(target.nodes)], [chance.choice(source.nodes), *target.nodes]][number % 3]
        for node in victims:
            node.kill()
        time.sleep(chance.uniform(0, 12))  # shorter or longer than the sessions
        for side in [target, source]:
            side.brokers.start_all()
            side.brokers.await_in_sync(plain, compacted)
    assert source.client.stop_load("kills") > 0
    link.run("promote", "--no-wait", "--yes")
    time.sleep(chance.uniform(0, 3))
    target.brokers.kill(target.brokers.controller())
    target.brokers.start_all()
    for topic in [plain, compacted]:
        link.await_state(topic, "promoted")
    link.await_equal(plain)
    logs.assert_same_committed(source, target, plain)
    link.await_same_keys(compacted)
    target.brokers.stop_all()
    for node in target.nodes:
        node.verify_logs()
