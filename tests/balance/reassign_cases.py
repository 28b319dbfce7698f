"""Reassignments of operators: they end, leave no throttle behind, and win against the balancer."""

from admins import DEAD, MODE, RATE, added, await_line
from filling import fill
from scenes import FAST, LARGE, SLOW
from waiting import SECONDS, eventually, same


def throttled(scene):
    """a throttled move does not degrade the cluster; after --no-wait its throttle disappears, and that of another tool stays"""
    admin = scene.cluster(4)
    fill(admin, "orders", ["1:2"], LARGE)
    traffic = scene.traffic()
    plan = admin.plan({("orders", 0): [1, 3]})
    admin.text(f"reassign --execute --no-wait --throttle {SLOW} --from", plan)
    eventually(lambda: same(admin.throttles(), (dict.fromkeys([1, 2, 3], SLOW), ["orders"])), "the throttle")
    admin.await_healthy()
    same([move["goal"] for move in admin.json("reassign --status")["moves"]], [None])
    admin.text("reassign --cancel")

    foreign = admin.throttle_foreign(4, "load")
    eventually(lambda: same(admin.replicas("orders"), {("orders", 0): [1, 2]}), "the cancellation")
    admin.text("reassign --execute --no-wait --throttle 1MB --from", plan)
    admin.await_in_sync("orders", without=[2])
    admin.await_nothing_left(foreign)
    assert admin.log("balancer: throttles removed")
    traffic.finish()


def two_throttled(scene):
    """a throttled reassignment that ends leaves the throttle of one that still runs; a cancelled one is not reported as done"""
    admin = scene.cluster(4)
    fill(admin, "orders", ["1:2"], LARGE)
    admin.create("empty", ["4"])
    slow = admin.plan({("orders", 0): [1, 3]})
    with admin.started(f"reassign --execute --throttle {SLOW} --from {slow}") as (waiting, said):
        await_line(said, "0 of 1 partitions done")
        admin.text(f"reassign --execute --throttle {SLOW} --from", admin.plan({("empty", 0): [2]}))
        rates, topics = admin.throttles()
        same([rates.get(1), "orders" in topics], [SLOW, True])
        same(admin.json("reassign --cancel")["results"], [{"topic": "orders", "partition": 0, "state": "cancelled", "error": None}])
        assert waiting.wait(SECONDS) == 1 and any("no move brings it to [1, 3]" in line for line in said()), said()
    code, out, _ = admin.run("reassign --verify --from", admin.plan({("orders", 0): [1, 3]}))
    assert code == 1 and "elsewhere" in out and "complete" not in out, (code, out)
    admin.await_nothing_left()


def only_replica(scene):
    """a partition with fewer replicas than min.insync.replicas takes acks=all while it moves"""
    admin = scene.cluster(3, {"replica.fetch.max.bytes": 1})
    traffic = scene.traffic(["1"], interval_us=20_000)
    admin.configure({"min.insync.replicas": 2}, "--topic load")
    # The log has more than a follower's first fetch gets, so the move does not end.
    traffic.await_acks(20)
    admin.text("reassign --execute --no-wait --throttle 1 --from", admin.plan({("load", 0): [2]}))
    traffic.await_acks(50)
    same([admin.replicas("load"), admin.json("topic describe --under-replicated-partitions")], [{("load", 0): [2, 1]}, []])
    same(admin.samples("request_errors_total", api="Produce", code="NOT_ENOUGH_REPLICAS"), [])
    admin.await_healthy()
    admin.text("reassign --cancel")
    traffic.finish()


def drained(scene):
    """`reassign --drain` of one of two dead brokers ends"""
    admin = scene.cluster(5)
    fill(admin, "orders", ["1:4:5", "4:5:2", "5:3:4"], LARGE)
    traffic = scene.traffic(["1:2:4", "5:2:3", "4:3:5"])
    admin.kill(4, 5)
    with admin.started("reassign --drain 4 --sample 0 --execute") as (draining, said):
        assert draining.wait(SECONDS) == 0, said()
    eventually(lambda: same(admin.replicas_on(4), []), "broker 4 to be empty")
    same([(5 in row["replicas"], len(row["isr"])) for row in admin.partitions("orders").values()], [(True, 2)] * 3)
    admin.cluster.start_all()
    traffic.finish()


def overruled(scene):
    """kafka-reassign-partitions.sh takes over a move of the balancer: its target wins and stays, while the healing goes on beside it"""
    admin, key = scene.cluster(5, {RATE: SLOW}), ("orders", 0)
    fill(admin, "orders", ["1:5", "2:5"], LARGE)
    traffic = scene.traffic()
    admin.kill(5)
    admin.configure({MODE: "on", DEAD: 1000})
    eventually(lambda: len(admin.running("orders")) == 2, "both moves")
    target = [min({2, 3, 4} - added(admin.running("orders")[key])), 1]
    admin.kafka("reassign.ReassignPartitionsCommand", f"--execute --additional --reassignment-json-file {admin.plan({key: target})}")
    eventually(lambda: same(admin.replicas("orders")[key], target), "the operator's target")
    same(list(admin.await_progress("orders", "heal")), [("orders", 1)])

    admin.configure({RATE: FAST})
    admin.await_in_sync(without=[5])
    admin.await_settled()
    same(admin.replicas("orders")[key], target)
    same([step.goal for step in admin.steps(topic="orders") if step.key == key], ["heal"])
    traffic.finish()


CASES = [throttled, two_throttled, overruled, drained, only_replica]
LONG_CASES = []
