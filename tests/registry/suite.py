"""The schema registry. RINGLOG_TEST_PART chooses one part.

Each part is a file PART_cases.py with `run(t)`. registries.py starts brokers with the registry, and speaks its REST API.
"""

import importlib
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from suite import TARGET, Skip

PARTS = ["api", "port", "security", "client", "validation", "command", "copy", "takeover", "cluster"]


def run(t):
    if TARGET == "kafka":
        with t.case("schema registry"):
            raise Skip("Kafka has no registry of its own")
        return
    only = os.environ.get("RINGLOG_TEST_PART")
    for part in [only] if only in PARTS else PARTS:
        # A part that cannot continue does not hide the others.
        with t.case(f"the part {part} runs to its end"):
            importlib.import_module(f"{part}_cases").run(t)
        t.close()
