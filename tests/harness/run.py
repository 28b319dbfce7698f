"""Runs the suites, each in its own process and some side by side.

Prints the output of a suite when it ends. The last line is `N passed, N failed`.

usage: run.py [--thorough | --long] [--only NAME]... [--beside N]   (cargo xtask test calls this after installing the clients)
"""

import argparse
import json
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import broker

HERE = Path(__file__).resolve().parent
# The cheapest and most basic suite is first: its failure explains the others. Then the longest come first, so that no long suite runs alone
# at the end.
SUITES = ["lifecycle", "cluster", "administration", "dataset", "adoption", "storage/directories", "clients/kafkajs", "storage/cleaning",
          "clients/java", "recovery", "clients/go", "clients/transactions", "clients/streams", "clients/groups", "clients/flink",
          "clients/shares", "clients/connect", "exactly_once", "storage/many", "storage/full_disk", "clients/confluent",
          "clients/authentication", "clients/kerberos", "clients/tls", "clients/tokens", "clients/quotas", "clients/racks", "commands",
          "clients/permissions", "clients/listeners", "clients/oauthbearer", "protocol/hostile", "operator", "released", "clients/kcat",
          "clients/aiokafka", "storage/shortage", "storage/recent", "protocol/walk", "clients/unserved"]
# Suites mostly wait: for elections, sessions, timers and JVMs.
BESIDE = 3

said = threading.Lock()


def run(path, pace, is_alone):
    """Runs a suite. Returns the result that run_suite.py writes, and the time it took."""
    began = time.monotonic()
    with tempfile.NamedTemporaryFile(prefix="ringlog-test-result-") as result:
        done = subprocess.run([sys.executable, HERE / "run_suite.py", path, pace, result.name], stdin=subprocess.DEVNULL,
                              stdout=None if is_alone else subprocess.PIPE, stderr=None if is_alone else subprocess.STDOUT)
        text = result.read()
    seconds = time.monotonic() - began
    if not is_alone:
        with said:
            print(f"== {path}, {seconds:.0f} s\n{done.stdout.decode(errors='replace')}", flush=True)
    result = json.loads(text) if text else {"passed": 0, "skipped": 0, "failures": []}
    if done.returncode != 0 or not text:
        result["failures"].append([path, f"its process ended with {done.returncode}"])
    return result, seconds


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--quick", action="store_true", help="the default")
    options.add_argument("--thorough", action="store_true", help="also what takes minutes, or network namespaces")
    options.add_argument("--long", action="store_true", help="the same, several times")
    options.add_argument("--only", action="append", default=[])
    options.add_argument("--beside", type=int, default=BESIDE, help="how many suites run side by side")
    options.add_argument("--list", action="store_true")
    chosen = options.parse_args()
    pace = "long" if chosen.long else "thorough" if chosen.thorough else "quick"
    if chosen.list:
        print("\n".join(SUITES))
        return 0

    wanted = [path for path in SUITES if not chosen.only or any(word in path for word in chosen.only)]
    if not wanted:
        print(f"no suite is called {' or '.join(chosen.only)}; there are: {', '.join(SUITES)}")
        return 2
    if broker.TARGET == "ringlog" and not broker.RINGLOG.exists():
        print(f"{broker.RINGLOG} is not built: cargo build --release")
        return 2

    began = time.monotonic()
    is_alone = len(wanted) == 1 or chosen.beside == 1
    with ThreadPoolExecutor(chosen.beside) as pool:
        done = list(pool.map(lambda path: run(path, pace, is_alone), wanted))

    print(f"\nsuites against {broker.TARGET} ({pace}), {time.monotonic() - began:.0f} s:")
    for path, (result, seconds) in zip(wanted, done, strict=True):
        print(f"  {path:22} {seconds:6.1f} s   {result['passed']:3} passed, {len(result['failures'])} failed")
    results = [result for result, _ in done]
    failures = [failure for result in results for failure in result["failures"]]
    for name, why in failures:
        print(f"FAILED {name}: {why}")
    skipped = sum(result["skipped"] for result in results)
    print(f"{sum(result['passed'] for result in results)} passed, {len(failures)} failed" + (f", {skipped} skipped" if skipped else ""))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
