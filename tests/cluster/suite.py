"""Tests three brokers on each store: faults under load, rejected brokers, and the commands of docs/operate/cluster.md.

RINGLOG_TEST_STORE=etcd,quorum selects stores, RINGLOG_TEST_DRILL=SIGSTOP selects drills by words of their names. `--quick` does not
need root. The other modes need it for network namespaces, in which they isolate brokers.
"""

import os
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import addresses
import bad_input
import drills
import election
import epochs
import history
import lesson
import majority
import misconfigured
import operations
import wire
from broker import TARGET
from cluster import Cluster

STORES = ["etcd", "quorum", "zookeeper"]


def chosen(name, default):
    return [word for word in os.environ.get(name, "").split(",") if word] or default


def judgement(t):
    """If the checks missed violations, every drill would pass."""
    def ack(offset, sequence):
        return history.Ack(0, offset, "p", sequence, 0, offset * 1_000_000)

    log = [(0, "p", 0), (1, "p", 1), (2, "p", 2)]
    acknowledged = [ack(*pair) for pair in enumerate(range(3))]

    def found(acknowledged, *logs):
        return set(history.check(acknowledged, {str(name): defaultdict(list, {0: one}) for name, one in enumerate(logs)}).counts)

    with t.case("the checks detect losses, duplicates, another order and gaps"):
        assert found(acknowledged, log, log) == set()
        assert found([*acknowledged, ack(3, 3)], log) == {"acknowledged records lost"}
        assert found(acknowledged, [*log, (3, "p", 1)]) == {"duplicates"}
        assert found(acknowledged, log, log[:2]) == {"partitions in another order"}
        assert found([], [(0, "p", 1), (1, "p", 0)]) == {"records out of order"}
        assert found([ack(7, 1)], log) == {"records at another offset than acknowledged"}
        assert found(acknowledged, [*log, (2, "q", 0)]) == {"offsets read twice"}
        assert history.longest_gap(acknowledged, [0], 0, 5_000_000) == (3.0, 0)
        with tempfile.TemporaryDirectory() as folder:
            dirs = [Path(folder) / name for name in "abc"]
            for number, data in enumerate(dirs):
                (data / "t-0").mkdir(parents=True)
                batches = b"".join(wire.batch([wire.record(b"x")], base_offset=at, timestamp=at) for at in range(3 - number // 2))
                (data / "t-0" / f"{0:020}.log").write_bytes(batches)
            assert not history.compare_replicas("t", dirs[:2])
            assert history.compare_replicas("t", dirs).counts["replicas differ"] == 1


def run(t):
    judgement(t)
    only = chosen("RINGLOG_TEST_DRILL", [])
    for kind in ["kafka"] if TARGET == "kafka" else chosen("RINGLOG_TEST_STORE", STORES):
        cluster = Cluster(kind, network=t.pace != "quick")
        t.keep(*cluster.nodes)
        try:
            with t.case(f"{kind}: three brokers start"):
                cluster.start()
            if len(cluster.brokers()) == 3:
                drills.run(t, cluster, only)
                if TARGET != "kafka" and not only:
                    election.run(t, cluster)
        finally:
            cluster.remove()
        if TARGET == "kafka" or only:
            continue
        with t.case(f"{kind}: bad input"):
            bad_input.run(t, kind)
        operations.run(t, kind)
    if not only:
        epochs.run(t)  # the same on every store
        if TARGET != "kafka":
            majority.run(t)
            addresses.run(t)
            misconfigured.run(t)
            operations.first_hour(t)
            lesson.run(t)
