"""`ringlog.balance=on`: new brokers get their share, and a cluster that is even, or not stable, is left alone."""

import spread
from admins import DEAD, MODE, RATE, WINDOW, key_of
from filling import fill, rotations
from scenes import FAST, LARGE, SLOW
from waiting import eventually, same


def growth(scene):
    """from 3 to 6 brokers all end within 10 % of even, at most 1.2 times the least bytes are copied, and no partition moves twice"""
    admin = scene.cluster(3)
    fill(admin, "orders", rotations(18), LARGE)
    fill(admin, "clicks", rotations(3), 2 * LARGE)
    fill(admin, "pinned", rotations(2), LARGE, "-c", "ringlog.balance.exclude=true")
    # With these, each broker's share is 12 leaders, so that one more or less is within 10 %.
    admin.create("unused", rotations(40))
    traffic = scene.traffic()
    scene.add_brokers(3)
    before, least = admin.replicas(), spread.least_bytes(spread.stored_bytes(admin))

    status = admin.json("cluster balance")
    assert status["mode"] == "off" and 0.8 * least <= status["preview"]["bytes"] <= 1.2 * least, (least, status)
    same([admin.replicas(), admin.steps()], [before, []])

    admin.configure({MODE: "on"})
    eventually(lambda: spread.assert_even(admin), "an even cluster", every=1)
    admin.await_settled()
    eventually(lambda: spread.assert_even(admin), "the cluster to stay even")
    assert spread.copied_bytes(admin) <= 1.2 * least, f"{spread.copied_bytes(admin)} bytes copied, and {least:.0f} needed"
    same([spread.most_moves(admin), admin.steps(topic="pinned"), admin.json("cluster balance")["preview"]], [1, [], None])
    traffic.finish()


def rolling(scene):
    """during a rolling restart with `on` no move begins, running ones end, and `health --wait` does not wait for them"""
    admin = scene.cluster(3, {RATE: SLOW})
    fill(admin, "orders", rotations(12), LARGE)
    traffic = scene.traffic(has_java=True)
    scene.add_brokers(1)
    admin.configure({MODE: "on"})
    admin.await_progress("orders", "load")
    # No restart takes as long as this window.
    admin.configure({WINDOW: 3_600_000})
    admin.await_obstacle("not_calm")
    begun, running = admin.moves(), set(admin.running("orders"))
    for broker in [4, 3, 2, 1]:
        admin.restart(broker)
    same([admin.moves(), set(admin.running("orders"))], [begun, running])

    # While a broker is down, the length of the window does not matter.
    same(admin.cluster[3].stop(), 0)
    admin.configure({WINDOW: 2000, RATE: FAST})
    eventually(lambda: same(admin.status()["running"], []), "the end of the running moves")
    assert running <= set(admin.replicas_on(4)), running
    admin.let_windows_pass()
    same(admin.moves(), begun)
    admin.cluster[3].start()
    spread.await_share(admin, 4)
    traffic.finish()


def even_and_idle(scene):
    """an even cluster with `on` moves nothing in a rolling restart, and then writes no metadata and opens no log"""
    admin = scene.cluster(4, {"ringlog.log.idle.ms": 1000})
    fill(admin, "orders", ["1:2:3", "2:3:4", "3:4:1", "4:1:2"] * 3, LARGE)
    admin.configure({MODE: "on"})
    for broker in [1, 2, 3, 4]:
        admin.restart(broker)
    eventually(lambda: spread.assert_even(admin), "the preferred leaders")
    eventually(lambda: same(sum(admin.samples("partitions_open")), 0), "all logs to be closed")
    written = admin.samples("metadata_appends_total")
    for _ in range(4):
        admin.let_windows_pass(1)
        same([admin.samples("metadata_appends_total"), sum(admin.samples("partitions_open"))], [written, 0])
    same([admin.steps(), admin.samples("balance_planned_steps")], [[], [0]])


def returning(scene):
    """a broker gets load again when it returns after its healing, and after its decommission on its old disk and on a new one"""
    admin = scene.cluster(4, {WINDOW: 1000})
    node = admin.cluster[4]
    fill(admin, "orders", ["1:2", "2:3", "3:4", "4:1"] * 4, LARGE)
    traffic = scene.traffic()
    admin.kill(4)
    admin.configure({MODE: "on", DEAD: 1000})
    admin.await_in_sync(without=[4])
    node.start()
    spread.await_share(admin, 4)

    for has_new_disk in [False, True]:
        admin.configure({MODE: "off"})
        admin.decommission(4)
        same(node.stop(), 0)
        admin.await_brokers(1, 2, 3)
        admin.await_nothing_left()
        if has_new_disk:
            node.empty_disk()
        node.start()
        admin.configure({MODE: "on"})
        spread.await_share(admin, 4)
    traffic.finish()


def hot(scene):
    """a partition with most of the traffic is an obstacle, and stays"""
    admin = scene.cluster(3)
    admin.create("hot", ["1"])
    traffic = scene.traffic()
    with admin.started("bench produce --topic hot --rate 500 --batch-records 10 --seconds 3600"):
        admin.configure({MODE: "on"})
        obstacle = admin.await_obstacle("hot_partition")
        same(list(map(key_of, obstacle["partitions"])), [("hot", 0)])
        admin.let_windows_pass(3)
        same([admin.steps(topic="hot"), admin.replicas("hot")], [[], {("hot", 0): [1]}])
    traffic.finish()


CASES = [growth]
LONG_CASES = [returning, rolling, even_and_idle, hot]
