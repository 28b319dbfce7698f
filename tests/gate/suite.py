"""Tests the harness itself: a skip fails in CI, a timeout keeps stacks and logs, and every suite is in the list."""

import contextlib
import io
import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

import evidence
import needs
from broker import RINGLOG
from suite import CACHE, ROOT, TARGET, Skip, Suite, wait_until

HARNESS = ROOT / "tests/harness"
# Starts a broker, and waits for something that never happens.
WAITS_IN_VAIN = """
from broker import Broker
from suite import wait_until
with Broker(name="stuck"):
    wait_until(lambda: False, "nothing", seconds=0)
"""
# Starts a child in a session of its own, tells so with a file, and hangs.
HANGS = f"""
import os, subprocess, time
subprocess.Popen(["sleep", "1000"], start_new_session=True)
os.mkdir(os.environ["{evidence.VARIABLE}"] + "/started")
time.sleep(1000)
"""


def run(t):
    with t.case("every suite in tests/ is in tests/suites.txt"):
        found = {str(path.parent.relative_to(ROOT / "tests")) for path in (ROOT / "tests").glob("**/suite.py")} - {"harness"}
        assert found == set(needs.DECLARED), found ^ set(needs.DECLARED)

    with t.case("a program that a suite has not declared is noticed"):
        assert needs.used_by(["java", "-cp", CACHE / "java/flink/*"]) == {"java", "java/flink"}
        program = "import needs, sys; found = needs.watch('clients/kcat', 'quick')\n" \
                  "for name in ['kcat', 'tmux', 'true']: sys.audit('subprocess.Popen', name, [name], None, None)\nprint(*found)"
        assert subprocess.check_output([sys.executable, "-c", program], cwd=HARNESS, text=True) == "tmux\n"
    if TARGET == "kafka":
        return

    with t.case("a skipped case fails in CI, and only there"):
        assert skipping({"CI": "true"}) == (0, 1)
        assert skipping({"CI": ""}) == (1, 0)

    with t.case("a timeout keeps the stack of each thread of a broker, and its log"), kept(WAITS_IN_VAIN, 300) as (code, folder):
        assert code == 1, code
        [stacks] = [path.read_text() for path in folder.glob("timeout-*/ringlog-*.txt")]
        assert "shard" in stacks and "state" in stacks, stacks
        # Without root, Linux may refuse the debugger. A release build has frames, but no names for them.
        has_symbols = ".symtab" in subprocess.check_output(["readelf", "--sections", RINGLOG], text=True)
        assert os.geteuid() != 0 or ("::background::" if has_symbols else "#2 ") in stacks, stacks
        [log] = folder.glob("ringlog-test-stuck-*/output.txt")
        assert "ringlog ready:" in log.read_text()

    with t.case("a run that hangs is ended with its stacks, and so are its children"), after_the_start(), kept(HANGS, 0) as (code, folder):
        assert code is None, code
        [child] = folder.glob("timeout-*/sleep-*.txt")
        assert has_ended(child.stem.split("-")[1])


def skipping(variables):
    """The numbers of skipped and of failed cases, after a case has asked for a skip."""
    other = Suite("other", None, "quick")
    with mock.patch.dict(os.environ, variables), contextlib.redirect_stdout(io.StringIO()), other.case("skips"):
        raise Skip("it cannot run here")
    return other.skipped, len(other.failures)


@contextlib.contextmanager
def kept(program, seconds):
    with contextlib.redirect_stdout(io.StringIO()):
        code, folder = evidence.run("planted", [sys.executable, "-c", program], seconds, cwd=HARNESS, stdout=subprocess.DEVNULL,
                                    stderr=subprocess.DEVNULL)
    try:
        yield code, folder
    finally:
        shutil.rmtree(folder)


def after_the_start():
    """Lets the timeout come when the child runs, however slow the machine is."""
    keep_stacks = evidence.keep_stacks

    def when_started(what, folder=None):
        if folder:
            wait_until((folder / "started").exists, "the child to start")
        keep_stacks(what, folder)

    return mock.patch.object(evidence, "keep_stacks", when_started)


def has_ended(pid):
    try:
        return wait_until(lambda: not Path(f"/proc/{pid}/cmdline").read_bytes(), "the child to end")
    except OSError:
        return True
