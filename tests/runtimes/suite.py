"""Runs the commands of docs/start/install.md in real container engines and under a real systemd.

RINGLOG_TEST_PART=containers or systemd selects one half.
"""

import contextlib
import os
import shutil
import sys
import tempfile
from pathlib import Path

import evidence
from broker import RINGLOG
from manual import marked_blocks
from package import package
from suite import CACHE, ROOT, TARGET, Skip, command

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py
import container_cases
import systemd_cases
from engines import Engines
from guest import Guest


def run(t):
    if TARGET == "kafka":
        with t.case("runtimes"):
            raise Skip("they run ringlog's packages")
        return
    only = os.environ.get("RINGLOG_TEST_PART")
    assert only in [None, "containers", "systemd"], f"RINGLOG_TEST_PART={only}: expected containers or systemd"
    os.umask(0o022)  # the brokers run as other users
    manual = marked_blocks((ROOT / "docs/start/install.md").read_text())
    with tempfile.TemporaryDirectory(prefix="ringlog-test-runtimes-") as folder, contextlib.ExitStack() as stack:
        home, share = Path(folder), Path(folder) / "share"
        stack.callback(evidence.set_aside, home)
        # The manual's commands find the files where a checkout has them.
        package(share / "target/package")
        stack.callback(shutil.rmtree, share)
        shutil.copytree(ROOT / "deploy", share / "deploy", ignore=shutil.ignore_patterns(".env"))
        shutil.copytree(t.folder, share / "tests")
        shutil.copytree(CACHE / "java/testcontainers", share / "jars")
        if only != "systemd":
            with contextlib.closing(Engines(home, share)) as engines:
                container_cases.run(t, engines.ready(), manual, "localhost/ringlog:" + command([RINGLOG, "--version"])[1].split()[1])
        if only != "containers":
            with contextlib.closing(Guest(home, share)) as guest:
                systemd_cases.run(t, guest, manual, *share.glob("target/package/*.deb"))
