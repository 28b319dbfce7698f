"""Tests for operators: the log, the audit topic, and the limits of connections."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import audit
import commits
import lines
import output
import places
from broker import TARGET
from cluster import STEADY, Cluster


def run(t):
    if TARGET == "kafka":
        t.note("nothing to run: Kafka logs other lines")
        return
    output.run(t)
    broker = t.broker()
    lines.run(t, broker)
    places.run(t)
    audit.run(t)
    # With this session, a follower that hangs stays in the ISR for a minute.
    settings = {**STEADY, "broker.session.timeout.ms": "60000", "offsets.commit.timeout.ms": "1000"}
    with Cluster("quorum", settings=settings, name="operator") as cluster:
        t.keep(*cluster.nodes)
        commits.run(t, cluster)
        lines.run_cluster(t, cluster)
    lines.run_to_the_end(t, broker)
