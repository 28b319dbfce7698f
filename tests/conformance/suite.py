"""Runs the tests of control/metadata/tests/conformance that need a real etcd or ZooKeeper, which `cargo test` ignores."""

import os
import shutil

from store import ZOOKEEPER_JAR
from suite import TARGET, Skip, command


def run(t):
    if TARGET == "kafka":
        with t.case("metadata stores"):
            raise Skip("they test ringlog's clients of the stores")
        return
    os.environ |= {"RINGLOG_TEST_ETCD": shutil.which("etcd"), "RINGLOG_TEST_ZOOKEEPER": ZOOKEEPER_JAR}
    ignored = [os.environ["RINGLOG_TEST_CONFORMANCE"], "--ignored", *(["--skip=::thorough_"] if t.pace == "quick" else [])]
    for line in command([*ignored, "--list", "--format=terse"])[1].splitlines():
        name = line.removesuffix(": test")
        with t.case(name):
            output = command([*ignored, "--exact", name])[1]
            assert " 1 passed;" in output, output
