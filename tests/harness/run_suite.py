"""Runs one suite in this process and writes its result into a file for run.py.

usage: run_suite.py SUITE quick|thorough|long RESULT
"""

import importlib.util
import json
import os
import signal
import sys
from pathlib import Path

import kafka_tools
import needs
from suite import TARGET, Suite

TESTS = Path(__file__).resolve().parents[1]


def load(path):
    spec = importlib.util.spec_from_file_location(path.replace("/", "_"), TESTS / path / "suite.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def main(path, pace, result):
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # a suite that is ended still cleans up
    suite = Suite(path.rsplit("/", 1)[-1], TESTS / path, pace)
    undeclared = needs.watch(path, pace)
    try:
        load(path).run(suite)
        assert not undeclared or TARGET == "kafka", f"it uses {', '.join(sorted(undeclared))}: add that to its line in tests/suites.txt"
    except Exception as problem:  # a suite that cannot start counts as one failure; the other suites still run
        suite._fail("suite", f"{type(problem).__name__}: {problem}")
    finally:
        suite.close()
        kafka_tools.close()
        cpu_seconds = sum(os.times()[:4])  # of this process, and of all descendants that were waited for
        Path(result).write_text(json.dumps({"passed": suite.passed, "skipped": suite.skipped, "failures": suite.failures,
                                            "cpu_seconds": cpu_seconds}))


main(*sys.argv[1:])
