"""Administers three brokers with Kafka's own tools, librdkafka, franz-go's kadm, sarama and `ringlog`. The part durability tests the
default replicas of topics.

RINGLOG_TEST_STORE=quorum selects another store than etcd. Most of these tests do not depend on the store. quorum.py tests the voters of
a quorum, controllers.py dedicated controllers, and checklist.py `cluster check`, in clusters of their own. RINGLOG_TEST_PART chooses among
tools, quorum, controllers, checklist and long_controllers. The last one, with the move from combined nodes, runs only with --thorough.
"""

import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import checklist
import controllers
import durability
import parts
import quorum
import reassign_command
import tools
from broker import CACHE, RINGLOG, TARGET
from cluster import STEADY, Cluster

CONFLUENT = ["describe the cluster", "replication factor and assignments by hand", "elect leaders", "configs of one broker and of all"] + (
    ["delete a protected topic", "the audit topic has the events of every broker"] if TARGET == "ringlog" else [])
GO = [f"{library} {case}" for library in ["kadm", "sarama"] for case in ["create with assignments", "reassign, list, cancel", "elect leaders"]]


def with_tools(t):
    store = (os.environ.get("RINGLOG_TEST_STORE") or "etcd").split(",")[0]
    cluster = Cluster(store, settings=STEADY)
    for node, rack in zip(cluster.nodes, "abc", strict=True):
        node.settings["broker.rack"] = rack
    t.keep(*cluster.nodes)
    try:
        cluster.start()
        if cluster.store is None:
            quorum.status(t, cluster, [1, 2, 3], [])
        tools.run(t, cluster)
        t.program([CACHE / "python/bin/python", "confluent.py", cluster.bootstrap, TARGET], label="confluent:", expect=CONFLUENT)
        t.program([CACHE / "go/administration", cluster.bootstrap], label="go:", expect=GO)
        if RINGLOG.exists():
            reassign_command.run(t, cluster)
    finally:
        cluster.remove()


def run(t):
    runs, long_runs = {"tools": with_tools}, {}
    if TARGET == "ringlog":  # Kafka's test clusters have their voters in the properties, which cannot change
        runs |= {"quorum": quorum.run, "controllers": controllers.run, "checklist": checklist.run}
        long_runs = {"long_controllers": controllers.run_long}
        runs["durability"] = durability.run
    for part in parts.chosen(t, list(runs), list(long_runs)):
        (runs | long_runs)[part](t)
