"""`ringlog.balance=heal`: dead brokers, brokers that return, and failures that are too large to heal."""

from collections import Counter

from admins import DEAD, MODE, RATE
from filling import fill
from librdkafka import Librdkafka
from scenes import KIB, LARGE, SLOW, racks
from waiting import eventually, same

HEALING = {MODE: "heal", DEAD: 1000}


def assert_waits(admin, cause):
    """Returns the obstacle, when the balancer has had the time to begin a step in spite of it."""
    obstacle = admin.await_obstacle(cause)
    admin.let_windows_pass(1)
    same(admin.steps(), [])
    return obstacle


def one_of_five(scene):
    """one of five brokers dies: nothing moves before dead.ms, then all replicas are replaced in as many racks; it returns and frees its disk"""
    names = "abcab"
    admin = scene.cluster(5, {MODE: "heal"}, racks(names))
    dying = admin.cluster[5]
    fill(admin, "orders", ["5:1:3", "4:5:3", "3:1:5", "2:3:4", "2:1:3"], 256 * KIB)
    traffic = scene.traffic()
    lost = admin.replicas_on(5)
    admin.kill(5)
    obstacle = assert_waits(admin, "not_dead_yet")
    same([obstacle["goal"], obstacle["broker"], obstacle["transient"]], ["heal", 5, True])

    admin.configure({DEAD: 1000})
    admin.await_in_sync(without=[5])
    same({"".join(sorted(names[broker - 1] for broker in replicas)) for replicas in admin.replicas().values()}, {"abc"})
    same(sorted((step.key, step.goal) for step in admin.steps()), [(key, "heal") for key in sorted(lost)])
    assert admin.brokers()[5]["fenced"] and list(dying.data_dir.glob("orders-*"))

    dying.start()
    eventually(lambda: same([*dying.data_dir.glob("orders-*"), *dying.data_dir.glob("*-stray")], []), "the deletion of its former replicas")
    admin.await_healthy()
    traffic.finish()


def halfway(scene):
    """a healing is cancelled when the balancer is switched off, and when the broker returns"""
    admin = scene.cluster(4, {RATE: SLOW})
    fill(admin, "orders", ["1:2:4", "4:3:1"], LARGE)
    traffic = scene.traffic()

    def await_original():
        eventually(lambda: same([sorted(replicas) for replicas in admin.replicas("orders").values()], [[1, 2, 4], [1, 3, 4]]),
                   "the original replicas")

    def await_reason(reason):
        eventually(lambda: reason in [step.reason for step in admin.steps("cancelled", "orders")], f"a cancellation because {reason}")

    admin.kill(4)
    admin.configure(HEALING)
    admin.await_progress("orders", "heal")
    admin.configure({MODE: "off"})
    await_original()
    admin.await_nothing_left()
    await_reason("ringlog.balance was lowered")

    admin.configure(HEALING)
    admin.await_progress("orders", "heal")
    admin.cluster[4].start()
    await_original()
    admin.await_idle()
    await_reason("the replica on broker 4 is back")
    traffic.finish()


def three_of_six(scene):
    """three of six brokers die: nothing moves, and the status, the health and a metric say why; when two return, the third is replaced"""
    # With three replicas, a partition of the offsets might lose all.
    admin = scene.cluster(6, {"offsets.topic.replication.factor": 4})
    traffic = scene.traffic(["1:2:4", "5:2:3", "3:1:6"])
    admin.kill(4, 5, 6)
    admin.configure(HEALING)
    obstacle = assert_waits(admin, "too_many_down")
    same([obstacle["goal"], obstacle["transient"]], ["heal", False])
    admin.await_note(kind="balancer", goal="heal", cause="too_many_down")
    eventually(lambda: sum(admin.samples("balance_obstacles", goal="heal", cause="too_many_down")) > 0, "the metric")

    # Without the delay, the broker that starts second would be replaced, too.
    admin.configure({DEAD: 3_600_000})
    for broker in [4, 5]:
        admin.cluster[broker].start()
    admin.configure({DEAD: 1000})
    admin.await_in_sync(without=[6])
    traffic.finish()


def rack_away(scene):
    """one of three racks dies: producers continue, nothing moves, and the health says why"""
    admin = scene.cluster(6, prepare=racks("abcabc"))
    traffic = scene.traffic(has_java=True)
    before = admin.replicas()
    admin.kill(3, 6)
    admin.configure(HEALING)
    assert_waits(admin, "too_many_down")
    admin.await_note(kind="balancer", goal="heal", cause="too_many_down")
    traffic.await_acks()
    admin.configure({DEAD: 3_600_000})
    admin.cluster.start_all()
    traffic.finish()
    same(admin.replicas(), before)


def two_of_seven(scene):
    """two of seven brokers die and share partitions: all heal, each in one move"""
    admin = scene.cluster(7)
    fill(admin, "orders", ["6:7:1", "2:6:7", "7:3:6", "6:4:5", "5:7:4"], LARGE)
    traffic = scene.traffic(["6:7:4", "5:6:7", "1:2:7"], has_java=True)
    admin.kill(6, 7)
    admin.configure(HEALING)
    admin.await_in_sync(without=[6, 7])
    same({len(replicas) for replicas in admin.replicas().values()}, {3})
    same(set(Counter(step.key for step in admin.moves()).values()), {1})
    traffic.finish()


def internal_topics(scene):
    """a cluster that began with one broker gets three replicas of its internal topics, and their min.insync.replicas"""
    admin, topics = scene.cluster(1), ["__consumer_offsets", "__transaction_state"]
    traffic, client = scene.traffic(["1"]), scene.enter_context(Librdkafka(admin.bootstrap))
    admin.create("ledger", ["1"])
    client.begin("bank", "ledger", ["open"])
    same({len(replicas) for replicas in admin.replicas(*topics).values()}, {1})

    scene.add_brokers(2)
    eventually(lambda: same({len(row["isr"]) for row in admin.partitions(*topics).values()}, {3}), "three replicas")
    eventually(lambda: same(admin.json("topic describe __transaction_state")[0]["configs"].get("min.insync.replicas"), "2"), "the minimum")
    same(admin.replicas("load", "ledger"), {("load", 0): [1], ("ledger", 0): [1]})
    client.commit("bank")
    eventually(lambda: same([value for _, _, value in client.read("ledger")], ["open"]), "the commit")
    traffic.finish()


CASES = [one_of_five, halfway]
LONG_CASES = [three_of_six, rack_away, two_of_seven, internal_topics]
