"""`ringlog cluster decommission`: its end, what it shows meanwhile, its cancellation, and its refusals."""

from admins import RATE, Admin, added, await_line
from cluster import Cluster
from filling import fill
from scenes import FAST, KIB, LARGE, SETTINGS, SLOW
from secured import MECHANISM, PASSWORD, login, secure
from waiting import SECONDS, eventually, same


def emptied(scene):
    """a broker is emptied while topics are created, although the command and the controller are killed; then it is forgotten"""
    admin = scene.cluster(4, {RATE: SLOW})
    leaving = admin.cluster[4]
    fill(admin, "orders", ["4:1:2", "1:4:3", "2:3:4"], LARGE)
    traffic = scene.traffic(has_java=True)
    with admin.started("cluster decommission 4 --wait"):
        admin.await_progress("orders", "decommission")
    admin.create("early", 8)

    with admin.started("cluster decommission 4 --wait") as (waiting, said):
        await_line(said, " left, ")
        admin.kill_controller()
        admin.await_brokers(1, 2, 3, 4)
        admin.create("late", 8)
        same(admin.replicas_on(4, "early", "late"), [])
        admin.await_progress("orders", "decommission")
        admin.configure({RATE: FAST})
        assert waiting.wait(SECONDS) == 0 and "broker 4 is empty: stop it now; the cluster then unregisters it" in said(), said()
    admin.await_in_sync(without=[4])
    same(admin.steps(topic="early") + admin.steps(topic="late"), [])
    same({len(replicas) for replicas in admin.replicas().values()}, {3})
    eventually(lambda: same(admin.brokers()[4]["decommission"], "empty"), "the broker to be listed as empty")
    eventually(lambda: same(list(leaving.data_dir.glob("orders-*")), []), "the deletion of its replicas")

    same(leaving.stop(), 0)
    admin.await_brokers(1, 2, 3)
    admin.await_nothing_left()
    admin.await_healthy()
    leaving.start()
    admin.await_brokers(1, 2, 3, 4)
    admin.create("returned", 2, factor=4)
    traffic.finish()


def held(scene, settings=None):
    """A decommission of broker 4 that cannot end soon. Only `orders` is left on that broker."""
    admin = scene.cluster(4, {RATE: SLOW} | (settings or {}))
    # Each has another target. Two slow moves into one broker would hold up the small ones.
    fill(admin, "orders", ["4:1:2", "3:1:4"], LARGE)
    traffic = scene.traffic()
    ordered = admin.json("cluster decommission 4")
    same([ordered["state"], ordered["brokers"], [order["broker"] for order in ordered["decommissions"]]], ["begun", [4], [4]])
    eventually(lambda: same([admin.replicas_on(4), len(admin.running("orders"))], [[("orders", 0), ("orders", 1)], 2]), "the small moves")
    return admin, traffic


def observed(scene):
    """a running decommission shows in the status, the metrics, the log and the audit topic, and the cluster stays healthy"""
    admin, traffic = held(scene, {"ringlog.audit.topic.events": "changes", "ringlog.cluster.secret": "known only to these brokers"})
    step = admin.await_progress("orders", "decommission")["orders", 0]
    assert sorted(step["from"]) == [1, 2, 4] and added(step) == {3} and step["bytes"] == LARGE and "broker 4" in step["reason"], step
    eventually(lambda: same(admin.status()["decommissions"], [{"broker": 4, "directories": [], "up": True, "replicas": 2, "bytes": 2 * LARGE}]),
               "the decommission in the status")
    assert "broker 4 is being decommissioned: 2 replicas" in admin.text("cluster balance --no-preview")
    same(admin.brokers()[4]["decommission"], "emptying")
    same(admin.cordoned(), {str(admin.cluster[4].data_dir)})
    overview = admin.json("reassign --status")
    same([overview["balancer"]["running"], [move["goal"] for move in overview["moves"]]], [2, ["decommission"] * 2])
    same(admin.throttles(), ({}, []))

    admin.text(f"cluster health --wait {SECONDS}s --interval 200ms")
    eventually(lambda: same(sum(admin.samples("under_replicated_partitions")), 0), "no under-replicated partition")
    eventually(lambda: same([admin.samples("balance_moves", goal="decommission"), admin.samples("decommission_replicas", broker_id=4)], [[2], [2]]),
               "the gauges")
    same(len(admin.running("orders")), 2)

    admin.configure({RATE: FAST})
    admin.decommission(4)
    eventually(lambda: same(admin.samples("balance_steps_total", goal="decommission", outcome="started"), [len(admin.steps())]), "the counter")
    logged = admin.steps(topic="orders")
    same(sorted(one.key for one in logged), [("orders", 0), ("orders", 1)])
    assert all(one.goal == "decommission" and "broker 4" in one.reason for one in logged), logged

    def is_audited():
        events = admin.json("audit --last 1000")["events"]
        steps = [event["details"] for event in events if (event["api"], event["resource"]) == ("Balancer", "orders")]
        assert len(steps) == 2 and all(text.startswith("step started: ") and "goal=decommission, reason=" in text for text in steps), steps
        asked = [(event["principal"], event["details"]) for event in events if event["api"] == "BalancerAdmin"]
        assert ("User:ANONYMOUS", "decommission broker 4") in asked, events

    eventually(is_audited, "the audit events")
    traffic.finish()


def cancelled(scene):
    """a decommission outlasts --timeout and `reassign --cancel`, keeps replicas off its broker, and --cancel leaves nothing behind"""
    admin, traffic = held(scene)
    code, message = admin.error("cluster decommission 4 --wait --timeout 300ms")
    assert code == "UNFINISHED" and "cluster decommission 4 --cancel" in message, (code, message)
    same(admin.error("topic create by-hand --replica-assignment 4:1")[0], "INVALID_REPLICA_ASSIGNMENT")
    fill(admin, "crowded", ["1"] * 8, 256 * KIB)
    plan = admin.json("reassign --sample 0 --topic crowded")["moves"]
    assert plan and not any(4 in move["to"] for move in plan), plan

    verified = admin.json("reassign --verify")
    same([verified["done"], verified["balancer_moves"]], [True, 2])
    code, _, err = admin.run("reassign --cancel")
    assert code == 0 and "will plan again" in err, (code, err)
    eventually(lambda: len(admin.steps(topic="orders")) >= 4 and len(admin.running("orders")) == 2, "the moves to begin again")

    with admin.started("cluster decommission 4 --wait") as (waiting, said):
        await_line(said, " left, ")
        same(admin.json("cluster decommission 4 --cancel")["state"], "cancelled")
        assert waiting.wait(SECONDS) == 1 and "the decommission of broker 4 was cancelled" in said()[-1], said()
    admin.await_nothing_left()
    admin.await_in_sync("orders")
    same([sorted(replicas) for replicas in admin.replicas("orders").values()], [[1, 2, 4], [1, 3, 4]])
    admin.create("by-hand", ["4:1"])
    traffic.finish()


def refused(scene):
    """a decommission that cannot end is refused with its cause, and changes nothing; a voter needs a successor"""
    admin = scene.cluster(4, {"ringlog.cluster.secret": "known only to these brokers"})
    fill(admin, "lone", ["4"], LARGE)
    admin.create("wide", 1, factor=4)
    before = admin.replicas()

    def assert_refused(words, cause):
        for flags in ["", "--dry-run"]:
            _, message = admin.error(f"cluster decommission {words} {flags}")
            assert cause in message, (words, message)

    assert_refused("4", "Too few brokers would be left: 3, for partitions with 4 replicas")
    assert_refused("--from 4", "Too few brokers would be left: 3, for partitions with 4 replicas")
    admin.text("topic delete wide")
    del before["wide", 0]
    assert_refused("2", "no other broker can take its vote. Restart broker 4 with")
    assert_refused("9", "Broker 9 is not registered")
    assert_refused("4 --directory /no/such/directory", "/no/such/directory")
    assert_refused("3 4 --directory /data", "exactly one broker")
    checked = admin.json("cluster decommission 4 --dry-run")
    same([checked["state"], [(order["replicas"], order["bytes"]) for order in checked["decommissions"]]], ["valid", [(1, LARGE)]])
    same(admin.text("cluster decommission --from 5 --wait"), "nothing to decommission\n")

    admin.kill(4)
    assert_refused("4", "no leader")
    admin.cluster[4].settings["ringlog.control.listener"] = f"127.0.0.1:{admin.cluster.quorum_ports[4]}"
    admin.cluster[4].start()
    admin.await_nothing_left()
    same([admin.replicas(), admin.steps()], [before, []])
    handed_over(admin)


def handed_over(admin):
    """The controller hands its own vote to broker 4, and later takes that of a dead voter."""
    def await_voters(expected):
        eventually(lambda: same({row["node"] for row in admin.json("cluster quorum") if row["role"] != "observer"}, expected), "the voters")

    first = admin.cluster.controller()
    second, third = sorted({1, 2, 3} - {first})
    takes_vote = f"Broker 4 takes the vote of broker {first}"
    assert takes_vote in admin.json(f"cluster decommission {first} --dry-run")["warnings"][0]
    await_voters({1, 2, 3})
    ordered = admin.json(f"cluster decommission {first}")
    assert ordered["state"] == "done" and takes_vote in ordered["warnings"][0], ordered
    await_voters({second, third, 4})
    admin.await_healthy()

    admin.text(f"cluster decommission {first} --cancel")
    admin.kill(second)
    admin.decommission(second)
    await_voters({first, third, 4})
    admin.await_healthy()

    assert "two voters are left" in admin.run(f"cluster remove-voter {first}")[2]
    eventually(lambda: same([reason["code"] for reason in admin.health()["reasons"] if reason["status"] == "degraded"], ["two_voters"]),
               "the verdict on two voters")


def dead(scene):
    """one of two dead brokers is decommissioned, and then the other, which an operator has unregistered with its replicas"""
    admin = scene.cluster(5)
    fill(admin, "orders", ["1:4:5", "4:5:2", "5:3:4"], LARGE)
    traffic = scene.traffic(["1:2:4", "5:2:3", "4:3:5"])
    admin.kill(4, 5)
    same(admin.decommission(4), "broker 4 is decommissioned and unregistered\n")
    eventually(lambda: same([sorted(admin.brokers()), admin.replicas_on(4)], [[1, 2, 3, 5], []]), "broker 4 to be forgotten")
    same([(5 in row["replicas"], len(row["isr"])) for row in admin.partitions("orders").values()], [(True, 2)] * 3)

    code, _, err = admin.run("cluster unregister 5")
    assert code == 0 and "ringlog cluster decommission 5" in err, (code, err)
    admin.decommission(5)
    admin.await_in_sync(without=[4, 5])
    admin.await_nothing_left()
    traffic.finish()


def secured(scene):
    """with TLS, SCRAM and ACLs a decommission needs ALTER, moves topics that its user may not describe, and survives the controller"""
    cluster = Cluster("quorum", nodes=4, voters=3, settings=SETTINGS | {RATE: SLOW}, name=scene.name)
    addresses = secure(cluster, scene.folder)
    admin, operator, watcher, stranger = (Admin(cluster, addresses, login(scene.folder, name))
                                          for name in ["admin", "operator", "watcher", "stranger"])
    scene.start(admin)
    eventually(lambda: admin.text("topic list"), "the first user")
    for name in ["stranger", "watcher", "operator"]:
        admin.text(f"user create {name} --mechanism {MECHANISM}", input=PASSWORD.encode())
    # Anonymous requests get no right on the cluster, so the balancer cannot work by sending such requests.
    for grant in ["ANONYMOUS --topic * --operation read --operation write", "operator --topic orders --operation describe",
                  "watcher --cluster --operation describe", "operator --cluster --operation alter"]:
        admin.text(f"acl add --allow-principal User:{grant}")
    fill(admin, "orders", ["4:1:2"], LARGE)
    fill(admin, "salaries", ["3:1:4"], LARGE)
    traffic = scene.traffic(["1:2:3"] * 2, client={"security.protocol": "SASL_SSL", "ssl.ca.location": scene.folder / "ca.pem",
                                                   "sasl.mechanism": MECHANISM, "sasl.username": "admin", "sasl.password": PASSWORD})
    same(stranger.error("cluster balance")[0], "CLUSTER_AUTHORIZATION_FAILED")
    for flags in ["", "--dry-run", "--cancel"]:
        same(watcher.error(f"cluster decommission 4 {flags}")[0], "CLUSTER_AUTHORIZATION_FAILED")
    same(watcher.status()["decommissions"], [])

    with operator.started("cluster decommission 4 --wait") as (waiting, said):
        admin.await_progress("salaries", "decommission")
        eventually(lambda: same([[step["topic"] for step in user.status()["running"]] for user in [operator, watcher]], [["orders"], []]),
                   "only the moves that each user may describe")
        eventually(lambda: same([order["replicas"] for order in watcher.status()["decommissions"]], [2]), "the count of all replicas")
        shown = operator.text("cluster balance --json") + operator.run("cluster health --json")[1]
        admin.kill_controller()
        admin.configure({RATE: FAST})
        assert waiting.wait(SECONDS) == 0 and "salaries" not in shown + "".join(said()), (shown, said())
    same(admin.replicas_on(4, "salaries"), [])
    admin.await_in_sync(without=[4])
    traffic.finish()


CASES = [emptied, secured, observed, cancelled, dead, refused]
LONG_CASES = []
