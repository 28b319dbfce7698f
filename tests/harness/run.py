"""Runs the suites, each in its own process and some side by side. `cargo xtask test` calls this after installing the clients.

Prints the output of a suite when it ends. The last line is `N passed, N failed`.
"""

import argparse
import json
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import broker
import evidence

HERE = Path(__file__).resolve().parent
# In each list the longest suites come first, so that none of them runs alone at the end.
#
# These suites have clusters with the default sessions of one second. A broker that waits so long for a core or an fsync is fenced, so no
# compiler may run beside them. A simulation at the lowest priority may: it writes no file.
SENSITIVE = ["cluster", "exactly_once", "storage/damage", "clients/shares", "clients/tls", "storage/directories", "released", "security",
             "operator", "lifecycle"]
# Suites that need the processor alternate with suites that wait.
STEADY = ["tiered", "console", "administration", "storage/cleaning", "clients/kafkajs", "storage/full_disk", "registry", "recovery", "mirror",
          "balance", "packages", "storage/many", "adoption", "clients/go", "dataset", "clients/java", "records", "inspection", "clients/transactions",
          "clients/streams", "clients/groups", "clients/flink", "clients/connect", "clients/confluent", "clients/authentication",
          "clients/kerberos", "clients/tokens", "clients/quotas", "monitoring", "clients/racks", "commands", "clients/permissions",
          "clients/listeners", "clients/oauthbearer", "protocol/hostile", "clients/kcat", "clients/aiokafka", "storage/shortage",
          "storage/recent", "storage/reuse", "protocol/walk", "clients/telemetry", "clients/unserved", "profiles", "gate"]
# Only the soak runs these, by their names.
SOAK = ["story"]
GROUPS = {"sensitive": SENSITIVE, "steady": STEADY}
# Suites mostly wait: for elections, sessions, timers and JVMs.
BESIDE, BESIDE_STEADY = 3, 4
# A suite that takes longer hangs. Several of its cases may each have run into their timeout before.
SUITE_SECONDS = {"quick": 1500, "thorough": 3 * 3600, "long": 9 * 3600}

said = threading.Lock()


def run(path, pace, is_alone):
    """Runs a suite. Returns the result that run_suite.py writes, with its name and the time that it took."""
    began = time.monotonic()
    with tempfile.NamedTemporaryFile(prefix="ringlog-test-result-") as written, tempfile.TemporaryFile() as output:
        streams = {} if is_alone else {"stdout": output, "stderr": subprocess.STDOUT}
        code, kept = evidence.run(path, [sys.executable, HERE / "run_suite.py", path, pace, written.name], SUITE_SECONDS[pace], **streams)
        text = written.read()
        output.seek(0)
        lines = output.read().decode(errors="replace")
    result = json.loads(text) if text else {"passed": 0, "skipped": 0, "failures": []}
    result |= {"suite": path, "seconds": time.monotonic() - began}
    if code is None:
        result["failures"].append([path, f"still running after {SUITE_SECONDS[pace]} s"])
    elif code != 0 or not text:
        result["failures"].append([path, f"its process ended with {code}"])
    elif not result["passed"] + result["skipped"] + len(result["failures"]):
        result["failures"].append([path, "it ran no case"])
    if result["failures"]:
        (kept / "suite.txt").write_text(lines)
        lines += f"logs of {path}: {kept}\n"
    else:
        shutil.rmtree(kept)
    with said:
        print(lines if is_alone else f"== {path}, {result['seconds']:.0f} s\n{lines}", flush=True)
    return result


def run_all(paths, pace, beside, end=None):
    """Runs suites side by side. None begins after the time `end`."""
    is_alone = len(paths) == 1 or beside == 1

    def in_time(path):
        return None if end and time.monotonic() > end else run(path, pace, is_alone)

    with ThreadPoolExecutor(beside) as pool:
        return [result for result in pool.map(in_time, paths) if result]


def soak(paths, pace, beside, seconds):
    """Runs the suites in the order of the seed, again and again. So short soaks with different seeds try different suites."""
    end, chance, results = time.monotonic() + seconds, random.Random(broker.SEED), []
    while time.monotonic() < end:
        results += run_all(chance.sample(paths, len(paths)), pace, beside, end)
    return results


def report(results, heading):
    print(f"\n{heading}:")
    for result in results:
        print(f"  {result['suite']:22} {result['seconds']:6.1f} s   {result['passed']:3} passed, {len(result['failures'])} failed")
    failures = [failure for result in results for failure in result["failures"]]
    for name, why in failures:
        # xtask repeats these lines at the end of its output. The suite's own output has the line breaks.
        print(f"FAILED {name}: {' '.join(why.split())}")
    skipped = sum(result["skipped"] for result in results)
    print(f"{sum(result['passed'] for result in results)} passed, {len(failures)} failed" + (f", {skipped} skipped" if skipped else ""))
    return 1 if failures else 0


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--quick", action="store_true", help="the default")
    options.add_argument("--thorough", action="store_true", help="also what takes minutes, or network namespaces")
    options.add_argument("--long", action="store_true", help="the same, several times")
    options.add_argument("--only", action="append", default=[], help="only the suites whose names contain this text")
    options.add_argument("--group", choices=GROUPS, help="only the suites with sessions of one second, or only the others")
    options.add_argument("--beside", type=int, help="how many suites run side by side")
    options.add_argument("--seconds", type=int, help="repeat the suites in a random order for so long")
    options.add_argument("--list", action="store_true")
    chosen = options.parse_args()
    pace = "long" if chosen.long else "thorough" if chosen.thorough else "quick"
    suites = GROUPS.get(chosen.group, [*SENSITIVE, *STEADY, *(path for path in SOAK if path in chosen.only)])
    if chosen.list:
        print("\n".join(suites))
        return 0

    wanted = [path for path in suites if not chosen.only or any(word in path for word in chosen.only)]
    if not wanted:
        print(f"no suite is called {' or '.join(chosen.only)}; there are: {', '.join(suites)}")
        return 2
    if broker.TARGET == "ringlog" and not broker.RINGLOG.exists():
        print(f"{broker.RINGLOG} is not built: use cargo xtask test")
        return 2

    began = time.monotonic()
    beside = chosen.beside or (BESIDE_STEADY if chosen.group == "steady" else BESIDE)
    results = soak(wanted, pace, beside, chosen.seconds) if chosen.seconds else run_all(wanted, pace, beside)
    return report(results, f"suites against {broker.TARGET} ({pace}), {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    sys.exit(main())
