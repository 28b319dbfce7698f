"""Mirrors of other clusters, with Apache Kafka 4.3 and 3.9 as sources.

Each part is a file PART_cases.py with `run(t, lab)`. lab.py describes `lab`, sides.py a cluster, links.py a link, and logs.py the comparisons.
RINGLOG_TEST_PART chooses parts, separated by commas. RINGLOG_TEST_CASE chooses the cases whose names contain its text.
"""

import importlib
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from lab import Lab
from parts import chosen
from suite import TARGET, Skip

PARTS = ["copy", "rehearsal", "cutover", "requests", "groups", "skips", "stops", "access", "zookeeper", "manual", "rollback", "failback",
         "secured", "schemas", "monitoring", "verify", "users"]
# These run only with --thorough, or by their names.
LONG_PARTS = ["elections", "kills", "drills", "round_trip", "streams", "jobs", "idle", "tiered"]


def run(t):
    if TARGET == "kafka":
        with t.case("mirrors"):
            raise Skip("Kafka has no mirrors")
        return
    with Lab(t) as lab:
        for part in chosen(t, PARTS, LONG_PARTS):
            if part in LONG_PARTS:
                lab.close()  # a long part needs the processor for its own clusters
            # A part that cannot continue does not hide the others.
            with t.case(f"the part {part} runs to its end"):
                importlib.import_module(f"{part}_cases").run(t, lab)
