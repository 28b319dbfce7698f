"""Two of a quorum's three voters stop. Everything that an operator checks on the third one must report the problem."""

import json
import urllib.error

from broker import RINGLOG
from cluster import Cluster
from suite import command, wait_until


def ready(node):
    try:
        return node.http("/ready", timeout=5)
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()


def ringlog(node, *arguments, check=True):
    """`check=False` accepts any exit code, such as 3 or 4 of `cluster health`. A command that prints nothing then gives None."""
    return json.loads(command([RINGLOG, *arguments, "--bootstrap", node.bootstrap, "--json"], check=check)[1] or "null")


def run(t):
    cluster = Cluster("quorum", name="majority")
    t.keep(*cluster.nodes)
    try:
        with t.case("quorum: the gauge, /ready, `cluster info` and `cluster quorum` report a lost majority"):
            cluster.start()
            survivor = cluster[cluster.controller()]
            others = cluster.others(survivor.id)
            for node in cluster.nodes:
                def is_well(node=node):
                    info = ringlog(node, "cluster", "info")
                    return info and (info["controller"], info["metadata_log_writable"]) == (survivor.id, True)
                wait_until(is_well, f"broker {node.id} to name a controller that can write")
                wait_until(lambda node=node: ready(node) == (200, "ready\n"), f"broker {node.id} to be ready")
            voters = ringlog(cluster[others[0]], "cluster", "quorum")
            assert {voter["node"]: voter["answers"] for voter in voters} == {1: True, 2: True, 3: True}, voters
            for number in others:
                cluster.pause(number)

            def log_is_refused():
                return survivor.metrics(timeout=10)["ringlog_metadata_log_writable{}"] == 0

            wait_until(log_is_refused, "the gauge to fall")
            named = [f"voter {number} " for number in others]
            wait_until(lambda: all(name in ready(survivor)[1] for name in named), f"/ready to name {named}")
            metrics = survivor.metrics()
            assert (metrics["ringlog_quorum_voters_answering{}"], metrics["ringlog_quorum_voters{}"]) == (1, 3)
            info = ringlog(survivor, "cluster", "info")
            assert not info["metadata_log_writable"] and all(name in info["metadata_log_refusal"] for name in named), info
            told = {survivor.id: True, others[0]: False, others[1]: False}
            wait_until(lambda: {voter["node"]: voter["answers"] for voter in ringlog(survivor, "cluster", "quorum")} == told, f"{told}")
            assert all(voter["last_heard"] for voter in ringlog(survivor, "cluster", "quorum")), "the time of the loss is missing"
            for number in others:
                cluster.resume(number)
            wait_until(lambda: ready(survivor) == (200, "ready\n"), "the survivor to be ready again")
            wait_until(lambda: ringlog(survivor, "cluster", "info")["metadata_log_writable"], "the log to accept writes")
    finally:
        cluster.remove()
