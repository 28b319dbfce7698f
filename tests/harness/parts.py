"""Chooses the parts and the cases of a suite, and runs independent cases side by side.

RINGLOG_TEST_PART chooses parts, separated by commas. RINGLOG_TEST_CASE chooses the cases whose names contain its text.
"""

import os
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from pathlib import Path

CASE = os.environ.get("RINGLOG_TEST_CASE", "")
SAMPLE_SECONDS = 2
# A case with a cluster and its clients needs about this part of a core.
SPARE_CORES_MIN = 0.4


def chosen(t, parts, long_parts):
    """The long parts run only with --thorough, or by their names."""
    named = [part for part in os.environ.get("RINGLOG_TEST_PART", "").split(",") if part in parts + long_parts]
    return named or (parts if t.pace == "quick" else parts + long_parts)


def side_by_side(t, cases, scene_of, beside):
    """Each case is a function of a scene, and its docstring names it. `scene_of` makes that context manager from the function's name.

    Up to `beside` cases run at once, but a further one begins only while the processor has time to spare. On a saturated machine it would
    gain nothing, and the brokers of all suites would miss their heartbeats."""
    def run(case):
        with t.case(case.__doc__), scene_of(case.__name__.replace("_", "-")) as scene:
            case(scene)

    begun = []
    with ThreadPoolExecutor(beside) as pool:
        for case in [case for case in cases if CASE in case.__doc__]:
            while running := [one for one in begun if not one.done()]:
                if len(running) >= beside:
                    wait(running, return_when=FIRST_COMPLETED)
                elif spare_cores_beside(running) >= SPARE_CORES_MIN:
                    break
            begun.append(pool.submit(run, case))
    for one in begun:
        one.result()


def spare_cores_beside(running):
    """Samples the processor while these cases run."""
    began, before = time.monotonic(), spare_seconds()
    wait(running, SAMPLE_SECONDS)
    return (spare_seconds() - before) / (time.monotonic() - began)


def spare_seconds():
    """The time in which our cores were idle, or did work with a low priority, such as `cargo xtask verify`. It ignores a cgroup's quota."""
    ours = {f"cpu{core}" for core in os.sched_getaffinity(0)}
    rows = [map(int, row[1:6]) for row in map(str.split, Path("/proc/stat").read_text().splitlines()) if row[0] in ours]
    return sum(nice + idle + iowait for _user, nice, _system, idle, iowait in rows) / os.sysconf("SC_CLK_TCK")
