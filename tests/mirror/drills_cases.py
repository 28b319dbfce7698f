"""Two regions of three brokers take turns as the active one."""

import random
import time

import logs
from copy_cases import COMPACTED
from librdkafka import Librdkafka
from secured import AUTHORIZER
from suite import SEED
from verify_cases import assert_verified
from waiting import eventually, same

PLAIN, TABLE, PARTITIONS, ROUNDS = "drills-plain", "drills-table", 2, 5
CONTROL = 0x20


def run(t, lab):
    lab.cases(drills)


def drills(scene):
    """five failovers and failbacks under transactions, with kill -9: verify passes after each, and only reported records are lost"""
    chance = random.Random(SEED)
    active, standby = (scene.ringlog(3, AUTHORIZER | {"log.cleaner.backoff.ms": 300}) for _ in range(2))
    active.create(PLAIN, PARTITIONS, 3)
    active.create(TABLE, PARTITIONS, 3, **COMPACTED | {"segment_ms": "500"})
    link = scene.link(active, standby).create(copies_access=True)
    load = start_load(scene, active)
    change(active, 0)
    for number in range(1, ROUNDS + 1):
        await_copy(link)
        assert_verified(link)
        if number % 2:
            link.pause()  # the lag is certain, and the cleaner replaces records of the standby with ones that will be lost
            active.write(TABLE, [(f"kept-{number - 1}", "lost")])
        time.sleep(chance.uniform(1, 3))
        active.brokers.kill_all()
        load.process.kill()
        link.run("failover", "--yes")
        link.run("resume")
        load = start_load(scene, standby)
        change(standby, number)
        restart(active)
        assert_only_reported_loss(link)
        assert_verified(link)
        link.run("delete", "--yes")

        active, standby = standby, active
        link = scene.link(active, standby).create("--failback", "--follow-truncation", copies_access=True)
        time.sleep(chance.random())
        chance.choice(standby.nodes).kill()
        restart(standby)
    await_copy(link)
    assert_verified(link)

    # These comparisons do not rely on the command.
    assert load.stop_load("drills") > 0
    link.await_equal(PLAIN)
    link.await_same_keys(TABLE)
    values = {key: value for key, (_, value) in logs.last_values(standby, TABLE).items() if not key.startswith("key-")}
    same(values, {f"kept-{number}": "kept" for number in range(ROUNDS + 1)} | {f"brief-{ROUNDS}": "brief"})
    for side in [active, standby]:
        same(side.client.acls(PLAIN), [f"reader-{ROUNDS} allow read"])
        same([side.committed(f"drills-{number}", PLAIN)[0] for number in range(ROUNDS + 1)], [-1] * ROUNDS + [1])


def start_load(scene, side):
    """The producer has its own process, which dies with its region."""
    load = scene.enter_context(Librdkafka(side.bootstrap))
    load.start_load("drills", [PLAIN, TABLE], PARTITIONS)
    return load


def restart(side):
    side.brokers.start_all()
    side.brokers.await_in_sync(PLAIN, TABLE)


def change(side, number):
    """Adds a key, an ACL and a group, and removes those of the round before."""
    side.write(TABLE, [(f"kept-{number}", "kept"), (f"brief-{number}", "brief"), (f"brief-{number - 1}", None)])
    with Librdkafka(side.bootstrap) as client:
        client.add_acl(f"reader-{number}", "allow", "read", "topic", PLAIN)
        client.set_offset(f"drills-{number}", PLAIN, 1)
        client.set_offset("drills-lasting", PLAIN, side.end(PLAIN))
        if number:
            client.remove_acl(f"reader-{number - 1}", "allow", "read", "topic", PLAIN)
            side.run("group", "delete", f"drills-{number - 1}", "--yes")


def await_copy(link):
    """Waits until each partition has copied records that are written from now on."""
    def has_copied(topic, ends):
        partitions = link.topic(topic)["partitions"]
        same([one["is_verified"] and not one["problem"] and one["high_watermark"] > ends[one["partition"]] + 10 for one in partitions],
             [True] * PARTITIONS)

    for topic in [PLAIN, TABLE]:
        ends = eventually(lambda topic=topic: [link.source.end(topic, index) for index in range(PARTITIONS)], "the leaders")
        link.wait(lambda topic=topic, ends=ends: has_copied(topic, ends), f"the copy of {topic}")


def assert_only_reported_loss(link):
    """Each committed record of the old region is in the new one, in a reported range, or in a transaction that is reported as aborted."""
    def check(index):
        old, new = ({tuple(record) for record in side.client.read(PLAIN, index)} for side in [link.source, link.target])
        status, reported = link.topic(PLAIN), set()
        for stray in (stray for stray in status["stray_writes"] if stray["partition"] == index):
            reported.update(range(stray["promoted_at"], stray["source_end"]))
            copied = [batch for batch in logs.read(link.source, PLAIN, index).batches if batch.offset < stray["promoted_at"]]
            while copied and not copied[-1].attributes & CONTROL and [index, copied[-1].producer] in status["failover"]["aborted"]:
                batch = copied.pop()
                reported.update(range(batch.offset, batch.last + 1))
        assert old & new
        same(sorted(record for record in old - new if record[0] not in reported), [])

    for index in range(PARTITIONS):
        link.wait(lambda index=index: check(index), "the report of all lost records")
