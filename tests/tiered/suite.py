"""Tiered storage, with SeaweedFS as the bucket. RINGLOG_TEST_PART chooses one part.

Each part is a file PART_cases.py with `run(t, store)`. places.py describes `store`, and s3_proxy.py the faults.
"""

import importlib
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from places import Store
from suite import TARGET, Skip

PARTS = ["contract", "bucket", "cloud", "log", "writer", "reader", "restore", "rebuild", "drill", "successor",
         "mishap", "keeping", "deleted", "monitoring", "stores"]


def run(t):
    if TARGET == "kafka":
        with t.case("tiered storage"):
            raise Skip("Kafka has no store of its own")
        return
    only = os.environ.get("RINGLOG_TEST_PART")
    with Store() as store:
        for part in [only] if only in PARTS else PARTS:
            # A part that cannot continue does not hide the others.
            with t.case(f"the part {part} runs to its end"):
                importlib.import_module(f"{part}_cases").run(t, store)
            t.close()
            store.close_places()
