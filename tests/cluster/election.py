"""An operator kills the controller, and sees who was elected."""

import json

from broker import RINGLOG
from majority import ringlog
from suite import command, wait_until


def log_lines(node, *arguments):
    return command([RINGLOG, "cluster", "log", "--bootstrap", node.bootstrap, *arguments])[1].splitlines()


def elected(cluster, node):
    """Waits until the command and the metrics of `node` name the controller of the brokers' logs. Returns it and its epoch."""
    def agreed():
        info, metrics = ringlog(node, "cluster", "info", check=False), node.metrics()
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
            brokers = ringlog(survivor, "cluster", "brokers", check=False) or []
            return any(broker["broker"] == first and broker["fenced"] for broker in brokers)

        wait_until(is_fenced, f"broker {first} to be fenced")
        health = ringlog(survivor, "cluster", "health", check=False)
        reasons = {reason["code"]: reason["subjects"] for reason in health["reasons"]}
        assert reasons.get("brokers_down") == [str(first)] and "brokers_unreachable" not in reasons, reasons
        if cluster.kind == "quorum":
            dumped = command([RINGLOG, "log", "dump", survivor.data_dir / "__cluster_metadata-0", "--records"])[1]
            assert f"LeaderChange leader {second}, voters 1,2,3" in dumped, dumped[-2000:]

        # The drills before this case may have left a long log.
        for node in map(cluster.__getitem__, cluster.others(first)):
            wait_until(lambda node=node: any(line.endswith(f"broker {first} is fenced") for line in log_lines(node, "--last", "1000")),
                       f"broker {node.id} to show the fenced broker in the metadata log")
            election = f"epoch {second_epoch}  broker {second} is elected as the controller"
            assert any(line.endswith(election) for line in log_lines(node)), log_lines(node)[-30:]

    with t.case(f"{cluster.kind}: `cluster log` shows registrations, leaders and configs, and no secret"):
        end = int(log_lines(survivor, "--last", "1")[-1].split()[0]) + 1
        cluster.start_all()
        cluster.create_topic("shown", partitions=1)
        ringlog(survivor, "config", "set", "--topic", "shown", "retention.ms=1234567")
        ringlog(survivor, "config", "set", "--broker", "default", "plugin.password=swordfish")
        text = "\n".join(log_lines(survivor, "--from", str(end)))
        for expected in [f"broker {first} registers in epoch", f"broker {first} is unfenced", "topic shown is created",
                         f"partition shown-0 is created: leader {cluster.leader_of('shown')}, replicas",
                         'config retention.ms of topic shown is set to "1234567"', "plugin.password of all brokers is set to (hidden)"]:
            assert expected in text, (expected, text[-3000:])
        lines = [json.loads(line) for line in log_lines(cluster[first], "--json")]
        assert not [line for line in lines if line["kind"] == "ProducerIdsRecord" and "producer id" not in line["text"]]
        offsets = [line["offset"] for line in lines]
        assert offsets == list(range(offsets[0], offsets[-1] + 1)) and "swordfish" not in text + str(lines)
