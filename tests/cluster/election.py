"""An operator kills the controller, and sees who was elected."""

import json

from broker import RINGLOG
from suite import command, wait_until


def ringlog(node, *arguments):
    """`cluster health` exits with 3 or 4 while a broker is down."""
    return json.loads(command([RINGLOG, *arguments, "--bootstrap", node.bootstrap, "--json"], check=False)[1] or "null")


def elected(cluster, node):
    """Waits until the command and the metrics of `node` name the controller of the brokers' logs. Returns it and its epoch."""
    def agreed():
        info, metrics = ringlog(node, "cluster", "info"), node.metrics()
        shown = info and (info["controller"], info["controller_epoch"])
        measured = (metrics.get("ringlog_controller_id{}"), metrics.get("ringlog_controller_epoch{}"))
        return shown == measured and shown[0] == cluster.controller() and info["metadata_store"] == cluster.kind and shown

    return wait_until(agreed, f"broker {node.id} to show the controller")


def run(t, cluster):
    """The brokers are stopped."""
    with t.case(f"{cluster.kind}: commands and metrics show a new controller with its epoch, and the old one as down"):
        cluster.start_all()
        wait_until(lambda: len(cluster.brokers()) == 3, "three brokers")
        first, first_epoch = elected(cluster, cluster[1])
        survivor = cluster[cluster.others(first)[0]]
        cluster.kill(first)
        second, second_epoch = elected(cluster, survivor)
        assert second != first and second_epoch > first_epoch, (first, first_epoch, second, second_epoch)

        def is_fenced():
            return any(broker["broker"] == first and broker["fenced"] for broker in ringlog(survivor, "cluster", "brokers") or [])

        wait_until(is_fenced, f"broker {first} to be fenced")
        reasons = {reason["code"]: reason["subjects"] for reason in ringlog(survivor, "cluster", "health")["reasons"]}
        assert reasons.get("brokers_down") == [str(first)] and "brokers_unreachable" not in reasons, reasons
        if cluster.kind == "quorum":
            dumped = command([RINGLOG, "log", "dump", survivor.data_dir / "__cluster_metadata-0", "--records"])[1]
            assert f"LeaderChange leader {second}, voters 1,2,3" in dumped, dumped[-2000:]
