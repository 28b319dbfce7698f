"""Runs the tests of control/metadata/tests/conformance that need a real etcd or ZooKeeper, which `cargo test` ignores.

Then runs a broker on such stores: broker_cases.py. RINGLOG_TEST_PART=contract,brokers and RINGLOG_TEST_CASE choose.
"""

import os
import shutil
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import broker_cases
import parts
from store import ZOOKEEPER_JAR
from suite import TARGET, Skip, command


def run(t):
    if TARGET == "kafka":
        with t.case("metadata stores"):
            raise Skip("they test ringlog's clients of the stores")
        return
    chosen = parts.chosen(t, ["contract", "brokers"], [])
    if "contract" in chosen:
        contract(t)
    if "brokers" in chosen:
        cases = broker_cases.CASES + ([] if t.pace == "quick" else broker_cases.LONG_CASES)
        parts.side_by_side(t, cases, broker_cases.Scene, 3)


def contract(t):
    os.environ |= {"RINGLOG_TEST_ETCD": shutil.which("etcd"), "RINGLOG_TEST_ZOOKEEPER": ZOOKEEPER_JAR}
    ignored = [os.environ["RINGLOG_TEST_CONFORMANCE"], "--ignored", *(["--skip=::thorough_"] if t.pace == "quick" else [])]
    for line in command([*ignored, "--list", "--format=terse"])[1].splitlines():
        name = line.removesuffix(": test")
        if parts.CASE not in name:
            continue
        with t.case(name):
            output = command([*ignored, "--exact", name])[1]
            assert " 1 passed;" in output, output
