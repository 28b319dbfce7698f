"""Tests the commands that write, read, copy and measure records, against kcat and Apache Kafka, and their progress on a terminal."""

import sys
from pathlib import Path

from cluster import STEADY, Cluster
from suite import TARGET, Skip

sys.path.append(str(Path(__file__).resolve().parent))

import benchmarks
import clusters
import consuming
import copying
import producing
import screens
from tools import Tools

# Few partitions of the internal topics: the first group and the first transaction wait for them.
QUICK = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "log.cleaner.backoff.ms": "100"}


def run(t):
    if TARGET == "kafka":
        with t.case("records"):
            raise Skip("this suite starts both brokers")
        return
    broker = t.broker(QUICK)
    tools = Tools(broker.bootstrap)
    copying.prepare_compacted(tools)
    producing.run(t, tools)
    consuming.run(t, tools)
    kafka = clusters.start_kafka(t)
    copying.run(t, tools, broker)
    screens.run(t, tools, broker)
    benchmarks.run(t, tools, broker)
    clusters.login(t, tools)
    benchmarks.with_kafka(t, kafka)
    clusters.with_kafka(t, tools, kafka)
    cluster = Cluster("quorum", settings={**STEADY, **QUICK}, name="records")
    t.keep(*cluster.nodes)
    with cluster:
        screens.reassignment(t, cluster)
        clusters.replicas(t, cluster, tools)
        clusters.failover(t, cluster)
        benchmarks.failover(t, cluster)
    if t.pace != "quick":
        clusters.unreplicated(t, tools)
