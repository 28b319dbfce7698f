"""Three replicas are three copies: a damaged one is repaired without an operator, and never erases the others.

RINGLOG_TEST_PART=stories or rounds runs one half. RINGLOG_TEST_ROUNDS=n sets the number of rounds, and RINGLOG_TEST_DAMAGE=bit,short
selects their kinds of damage; `none` leaves the files alone.
"""

import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py
sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster"))

import rounds
import stories
from cluster import Cluster
from suite import TARGET, Skip

SETTINGS = {"min.insync.replicas": "2", "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
            "ringlog.scrub.interval.ms": "1000", "ringlog.election.wait.ms": "10000"}
PARTS = {"stories": stories, "rounds": rounds}


def run(t):
    if TARGET == "kafka":
        with t.case("damaged replicas"):
            raise Skip("Kafka does not repair a damaged replica")
        return
    only = os.environ.get("RINGLOG_TEST_PART")
    cluster = Cluster("quorum", settings=SETTINGS, name="damage")
    t.keep(*cluster.nodes)
    try:
        cluster.start()
        for part in [PARTS[only]] if only in PARTS else PARTS.values():
            part.run(t, cluster)
    finally:
        cluster.remove()
