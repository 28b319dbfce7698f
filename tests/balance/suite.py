"""The balancer on real brokers, under load from idempotent producers.

Each part is a file PART_cases.py with the lists CASES and LONG_CASES. Each case has a cluster of its own: see scenes.py and admins.py.
RINGLOG_TEST_PART chooses parts, separated by commas. RINGLOG_TEST_CASE chooses the cases whose names contain its text, also long ones.
"""

import importlib
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from parts import CASE, chosen, side_by_side
from scenes import Scene
from suite import TARGET, Skip

# The longest come first, so that none of them runs alone at the end.
PARTS = ["rebalancing", "decommission", "disks", "reassign", "healing", "cordon", "racks", "manual", "cores"]
LONG_PARTS = ["kills", "workloads", "stores"]
# Cases mostly wait: for an election, for reports, or for a window.
BESIDE = 4


def run(t):
    if TARGET == "kafka":
        with t.case("the balancer"):
            raise Skip("Kafka has no balancer")
        return
    parts = {part: importlib.import_module(f"{part}_cases") for part in chosen(t, PARTS, LONG_PARTS)}
    quick = [case for part in parts.values() for case in part.CASES]
    long = [case for name, part in parts.items() if name in LONG_PARTS or t.pace != "quick" or CASE for case in part.LONG_CASES]
    side_by_side(t, long + quick, lambda name: Scene(t, name), BESIDE)
