"""Runs the commands of README.md and of some pages in docs/ as a reader would paste them.

A comment `<!-- test NAME -->` marks a block of commands. The test pastes the whole block into one shell in an empty directory. There
are no pauses between the commands, so each must wait for what it needs.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import evidence
from broker import RINGLOG, ROOT, Broker
from cluster import Metadata
from suite import TIMEOUT_SECONDS, command, wait_until
from wire import Closed, Wire

DOCUMENTS = [ROOT / "README.md", *(ROOT / "docs/operate" / name for name in ["cluster.md", "tiered-storage.md", "schema-registry.md"])]
BLOCK = re.compile(r"(?:<!-- test (?P<name>\S+) -->\s*)?^```sh\n(?P<commands>.*?)^```", re.DOTALL | re.MULTILINE)


def blocks(name):
    """Every block with this mark, and the documents that contain it."""
    found = {}
    for document in DOCUMENTS:
        for block in BLOCK.finditer(document.read_text()):
            if block["name"] == name:
                found.setdefault(block["commands"], []).append(document.name)
    assert found, f"no document has commands marked {name}"
    return found.items()


class Shell:
    """An interactive shell in a process group of its own, so that its background processes end with it."""

    def __init__(self, commands):
        self.folder = Path(tempfile.mkdtemp(prefix="ringlog-test-operations-"))
        path = f"{RINGLOG.resolve().parent}{os.pathsep}{os.environ['PATH']}"
        self.output = self.folder / "output.txt"
        with open(self.output, "wb") as output:
            self.process = subprocess.Popen(["bash", "-e", "-o", "pipefail"], cwd=self.folder, stdin=subprocess.PIPE, stdout=output,
                                            stderr=subprocess.STDOUT, env={**os.environ, "PATH": path}, start_new_session=True)
        self.process.stdin.write(commands.encode())
        self.process.stdin.close()

    def finish(self):
        """Waits for the last command. Background processes continue."""
        code = self.process.wait(TIMEOUT_SECONDS)
        assert code == 0, f"exit code {code}"

    def said(self):
        return self.output.read_text(errors="replace")

    def close(self):
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.process.wait()
        evidence.set_aside(self.folder)
        shutil.rmtree(self.folder, ignore_errors=True)


def paste(commands, judge):
    """Pastes the commands. `judge` checks their results while the brokers that they started still run."""
    shell = Shell(commands)
    try:
        shell.finish()
        judge(shell)
    except (AssertionError, subprocess.TimeoutExpired) as problem:
        raise AssertionError(f"{problem}: {shell.said()[-1500:]}") from None
    finally:
        shell.close()


def run(t, kind):
    """Pastes the commands for a cluster on this store."""
    for commands, documents in blocks(kind):
        with t.case(f"{kind}: a three-broker cluster, pasted from {' and '.join(documents)}"):
            assert len(commands.splitlines()) <= 3, commands
            paste(commands, judge_cluster)


def judge_cluster(shell):
    created = re.search(r"^created topic (\S+)$", shell.said(), re.MULTILINE)
    assert created, "no topic was created"

    def spread():
        try:
            with Wire(("127.0.0.1", 9092), timeout=3) as wire:
                seen = Metadata.of(wire, created.group(1))
        except (OSError, Closed):
            return False
        replicas = [found.isr for found in seen.partitions.values()]
        return sorted(seen.brokers) == [1, 2, 3] and replicas and all(sorted(isr) == [1, 2, 3] for isr in replicas)

    wait_until(spread, "the topic on three brokers")
    # A busy machine can fence a broker for a moment, and the checks are then unknown.
    check = [RINGLOG, "cluster", "check", "replicas", "guarantees"]
    code, said, _ = wait_until(lambda: (done := command(check, check=False))[0] != 4 and done, "the answers of all brokers")
    assert code == 0, said


def first_hour(t):
    """Pastes the first steps of a new user with one broker."""
    with t.case("every block of commands in README.md is tested, except the build"):
        untested = [block["commands"] for block in BLOCK.finditer((ROOT / "README.md").read_text()) if not block["name"]]
        assert all(line.startswith("cargo ") for block in untested for line in block.splitlines()), untested

    for commands, documents in blocks("broker"):
        with t.case(f"one broker and its clients, pasted from {' and '.join(documents)}"):
            paste(commands, judge_clients)

    for commands, documents in blocks("tiered"):
        with t.case(f"a tiered topic in a directory, pasted from {' and '.join(documents)}"):
            paste(commands, judge_tiers)

    for commands, documents in blocks("schemas"):
        with t.case(f"a record by its schema, pasted from {' and '.join(documents)}"):
            paste(commands, judge_schemas)

    # The runs take a minute, which is too long for the gate.
    for commands, documents in blocks("bench") if t.pace != "quick" else []:
        with t.case(f"a benchmark beside Kafka, pasted from {' and '.join(documents)}"):
            kafka = Broker(name="kafka", target="kafka")
            t.keep(kafka)
            with kafka:
                paste(f"ln -s {shlex.quote(str(ROOT / 'benches'))} .\nKAFKA={kafka.bootstrap}\n{commands}", judge_report)


def judge_report(shell):
    page = (shell.folder / "report.html").read_text()
    assert "Kafka" in page and "ringlog" in page and "<svg" in page, page[:500]


def judge_schemas(shell):
    assert shell.said().endswith('\n{"id":7}\n["orders-value"]')


def judge_tiers(shell):
    assert "REMOTE-BYTES" in shell.said() and "\n1\n2\n3\n" in shell.said()
    wait_until(lambda: list(shell.folder.glob("bucket/*/topics/events-*/0/*/00000000000000000000.log")), "the first segment in the bucket")


def judge_clients(shell):
    said = shell.said().splitlines()
    assert said[0] == "created topic numbers", said[:1]
    # one consumer without a group, and one with a group
    assert said.count("1000000") == 2, said
