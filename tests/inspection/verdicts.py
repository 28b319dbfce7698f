"""`cluster health`, and what the other commands say while brokers are down."""

import json
from itertools import pairwise

from broker import free_port
from shell import Shell
from suite import TIMEOUT_SECONDS, wait_until

WAIT = f"cluster health --wait {TIMEOUT_SECONDS}s --interval 100ms"


def await_reasons(shell, *codes):
    """Waits until the verdict has exactly these reasons, apart from notes. Returns the exit code, the status, and the subjects by reason."""
    def verdict():
        code, out, _ = shell.run("cluster health --json")
        found = json.loads(out) if code != 1 else {"reasons": []}
        reasons = {reason["code"]: reason["subjects"] for reason in found["reasons"] if reason["status"] != "healthy"}
        return set(reasons) == set(codes) and (code, found["status"], reasons)

    return wait_until(verdict, f"the reasons {codes}")


def run(t, cluster, admin, stranger):
    victim = cluster.others(cluster.controller())[0]

    with t.case("a healthy cluster exits with 0, and a user without permissions learns what was not checked"):
        assert admin.text(WAIT).splitlines()[0] == "healthy"
        assert "not_permitted" not in admin.text(WAIT, "--json")
        assert "not_permitted" in [reason["code"] for reason in stranger.json(WAIT)["reasons"]]

    with t.case("a user who may describe only the cluster learns that topics are left out"):
        assert not admin.json("cluster info")["is_partial"] and not admin.run("cluster brokers")[2]
        admin.text("acl add --allow-principal User:bob --cluster --operation describe")
        wait_until(lambda: "not_checked" in stranger.run("cluster health --json")[1], "the permission")
        assert "not_permitted" in [reason["code"] for reason in stranger.json(WAIT)["reasons"]]
        assert stranger.json("cluster info")["is_partial"]
        assert "only the topics that this user may describe" in stranger.run("cluster brokers")[2]

    with t.case("may-stop counts the partitions that a user may not see, and does not name them"):
        def offline(shell):
            code, out, _ = shell.run("cluster may-stop 1 2 3 --json")
            [cost] = [cost for cost in json.loads(out)["costs"] if cost["code"] == "offline_partitions"]
            return code, cost["partitions"], cost["unnamed_partitions"]

        code, names, unnamed = offline(admin)
        assert (code, unnamed) == (4, 0) and "orders-2" in names, (code, names, unnamed)
        assert offline(stranger) == (4, [], len(names))

    with t.case("without a cluster there is no verdict, also at the end of --wait"):
        nowhere = Shell(f"127.0.0.1:{free_port()}")
        assert "can be reached" in nowhere.refused("cluster health --timeout-ms 200")
        assert "--wait" in nowhere.refused("cluster health --wait 200ms --timeout-ms 3600000")

    with t.case("a killed broker degrades the cluster; --watch reports each change, and --wait ends when it is in sync again"):
        with admin.started("cluster health --watch --interval 100ms --json") as (_, watched):
            def statuses():
                return [json.loads(line)["status"] for line in watched() if line.startswith('{"')]

            wait_until(lambda: statuses()[-1:] == ["healthy"], "the first verdict")
            cluster.kill(victim)
            # The metadata still lists the broker, until its session expires.
            plan = admin.json(f"reassign --drain {victim} --topic unused --sample 0")
            assert plan["moves"] and all(victim not in move["to"] for move in plan["moves"]), plan
            assert {row["broker"] for row in admin.json("cluster log-dirs")} == set(cluster.others(victim))
            code, status, reasons = await_reasons(admin, "brokers_down", "under_replicated")
            assert (code, status, reasons["brokers_down"]) == (3, "degraded", [str(victim)]), (code, status, reasons)
            assert "orders-2" in reasons["under_replicated"], reasons
            code, out, _ = admin.run("cluster health")
            assert code == 3 and out.startswith("degraded\n") and f"fenced\n  {victim}\n  to do: start" in out and " more\n" in out, out
            assert "first add a broker" in out, out
            assert admin.json("group lag billing")["total_lag"] == 548
            # The first look may take longer than the deadline.
            wait_until(lambda: admin.run("cluster health --wait 500ms --interval 100ms")[0] == 3, "a verdict at the deadline")
            wait_until(lambda: "degraded" in statuses(), "--watch to report the failure")
            with admin.started(WAIT) as (waiting, said):
                wait_until(lambda: "ringlog: waiting: brokers that are down or fenced" in said(), "--wait to tell its reason")
                cluster[victim].start()
                assert waiting.wait(2 * TIMEOUT_SECONDS) == 0 and "healthy" in said(), said()
            views = [cluster.metadata("orders", of=node, timeout=TIMEOUT_SECONDS).partitions.values() for node in cluster.nodes]
            assert any(view and all(victim in partition.isr for partition in view) for view in views), views
            wait_until(lambda: statuses()[-1] == "healthy", "--watch to report the recovery")
            verdicts = [line for line in watched() if line.startswith('{"')]
            assert all(one != following for one, following in pairwise(verdicts)), verdicts

    with t.case("partitions without a leader or below min.insync.replicas make it unavailable; lag and sizes say what they lack"):
        admin.text(f"topic create lone --replica-assignment {victim}")
        cluster.create_topic("strict", 1, min_insync_replicas="3")
        admin.produce("lone", 0, 5)
        admin.text("group reset-offsets billing --topic lone --to-earliest")
        assert admin.json("group lag billing")["total_lag"] == 553
        cluster[victim].stop()
        code, status, reasons = await_reasons(admin, "offline_partitions", "under_min_isr", "brokers_down", "under_replicated")
        assert (code, status, reasons["offline_partitions"], reasons["under_min_isr"]) == (4, "unavailable", ["lone-0"], ["strict-0"]), reasons
        code, _, reasons = await_reasons(stranger, "hidden_partitions_unavailable", "brokers_down", "hidden_partitions_under_replicated")
        assert (code, reasons["hidden_partitions_unavailable"]) == (4, ["2 partitions"]), reasons
        code, out, err = admin.run("group lag billing")
        assert code == 0 and out.endswith("total lag at least 548\n") and "without a leader: 1" in err, (code, out, err)
        code, out, err = admin.run("topic list --sizes --json")
        sizes = {row["topic"]: row["size"] for row in json.loads(out)}
        assert sizes["lone"] is None and sizes["orders"] > 0 and "live broker: 1" in err, (sizes, err)
        # On a busy machine, an answer may take longer than this timeout.
        wait_until(lambda: "lone-0 has no leader" in admin.refused("transaction find-hanging lone --timeout-ms 1000"), "the partition's name")

    with t.case("a quorum without a majority is unavailable"):
        cluster.kill(cluster.controller())
        wait_until(lambda: (done := admin.run("cluster health --json"))[0] == 4 and "no_controller" in done[1], "a verdict without controller")
        for words in ["topic list", "topic describe orders", "topic describe --under-replicated-partitions", "cluster brokers"]:
            assert "in-sync replicas may be out of date" in admin.run(words)[2], words
