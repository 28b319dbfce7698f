"""Packages the broker under test."""

import os

from broker import RINGLOG
from suite import ROOT, command

XTASK = os.environ.get("RINGLOG_TEST_XTASK", RINGLOG.with_name("xtask"))


def package(out, *wrapper, program=RINGLOG):
    """As `cargo xtask package`, which would wait for the lock of a build that runs beside the suites."""
    command([*wrapper, "env", f"CARGO_MANIFEST_DIR={ROOT / 'xtask'}", XTASK, "package", "--binary", program, "--out", out], timeout=900)
