"""Tests what `cargo xtask package` builds from the broker under test, and the files in deploy/."""

import contextlib
import functools
import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from broker import RINGLOG
from package import package
from suite import TARGET, Skip, command

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py
import bitnami
import chart
import deb
import kafka_examples
import testcontainers_modules
from api_server import ApiServer
from containers import Image


def run(t):
    if TARGET == "kafka":
        with t.case("packages"):
            raise Skip("they contain ringlog")
        return
    os.umask(0o022)  # the brokers run as other users, in folders of this process
    with tempfile.TemporaryDirectory(prefix="ringlog-test-packages-") as folder, contextlib.ExitStack() as stack:
        home = Path(folder)
        out, version = home / "out", command([RINGLOG, "--version"])[1].split()[1]
        package(out)
        [debian], [tarball], [archive] = (list(out.glob(f"ringlog[-_]{version}[-_]*.{ending}")) for ending in ["deb", "tar.gz", "oci.tar"])
        lintian = stack.enter_context(ThreadPoolExecutor()).submit(
            command, ["nice", "lintian", "--no-cfg", "--allow-root", "--fail-on", "error,warning", debian], timeout=900, check=False)

        # Made by the first case that needs them, so that each of those cases is skipped or fails by itself.
        @functools.cache
        def image():
            return Image(archive, version, home)

        @functools.cache
        def server():
            return stack.enter_context(contextlib.closing(ApiServer(home / "api")))

        with t.case("the checksums cover all packages, and the tarball has the layout of /usr/local"):
            checked = command(["env", f"--chdir={out}", "sha256sum", "--check", "SHA256SUMS"])[1]
            assert {line.split(":")[0] for line in checked.splitlines()} == {file.name for file in out.iterdir()} - {"SHA256SUMS"}
            (local := home / "local").mkdir()
            command(["tar", "-xzf", tarball, "-C", local, "--strip-components=1"])
            assert command([local / "bin/ringlog", "--version"]) == command([RINGLOG, "--version"])
            assert (local / "share/man/man1/ringlog.1.gz").exists() and (local / "share/doc/ringlog/deploy/ringlog.service").exists()
            command([local / "bin/ringlog", "bench", "run", local / "share/doc/ringlog/benches/workloads/steady.yaml", "--dry-run"])
            licenses = (local / "share/doc/ringlog/third-party.txt").read_text()
            assert "\nrustls " in licenses and "Permission is hereby granted" in licenses and "\ncriterion " not in licenses

        if t.pace != "quick":
            with t.case("a second run with another umask writes the same bytes"):
                package(home / "again", "sh", "-c", 'umask 077; exec "$@"', "sh")
                assert (home / "again/SHA256SUMS").read_text() == (out / "SHA256SUMS").read_text()

        deb.run(t, debian, home)
        kafka_examples.run(t, image)
        bitnami.run(t, image)
        testcontainers_modules.run(t, image)
        chart.run(t, image, server)

        with t.case("lintian has no error and no warning"):
            code, found, said = lintian.result()
            assert (code, found) == (0, ""), found + said
