"""Provides a suite with named cases, with brokers that are removed at the end, and with foreign client programs.

A foreign program (Go, Java, JavaScript, Python) gets the broker's address as its first argument. It prints one line per case: `ok NAME`
or `not ok NAME -- why`. Its other output is shown if it fails.
"""

import os
import subprocess
import time
import traceback
from contextlib import contextmanager

import evidence
from broker import CACHE, ROOT, SEED, TARGET, TIMEOUT_SECONDS, Broker


class Suite:
    def __init__(self, name, folder, pace):
        self.name = name
        self.folder = folder
        self.pace = pace  # "quick", "thorough" or "long"
        self.passed = 0
        self.failures = []
        self.skipped = 0
        self._brokers = []

    # -- reporting ----------------------------------------------------------------------------------------------

    @contextmanager
    def case(self, name):
        """Runs one test. After a failure the suite continues, so that one finding does not hide the next."""
        began = time.monotonic()
        try:
            yield
        except Skip as reason:
            if os.environ.get("CI") == "true" and TARGET == "ringlog":
                self._fail(name, f"skipped in CI: {reason}")
            else:
                self.skipped += 1
                self._say(f"skip {name}: {reason}")
        except Exception as problem:  # every exception of a test is a finding
            if isinstance(problem, TimeoutError | subprocess.TimeoutExpired):
                evidence.keep_stacks(name)
            where = traceback.extract_tb(problem.__traceback__)[-1]
            text = f"{type(problem).__name__}: {problem}" if not isinstance(problem, AssertionError) else str(problem)
            self._fail(name, f"{text or where.line} ({where.filename.rsplit('/', 1)[-1]}:{where.lineno})")
        else:
            self._pass(name, time.monotonic() - began)

    def _pass(self, name, seconds=None):
        self.passed += 1
        self._say(f"ok {name}" + (f" ({seconds:.1f} s)" if seconds is not None else ""))

    def _fail(self, name, why):
        self.failures.append((f"{self.name}: {name}", why))
        self._say(f"FAIL {name}: {why}")

    def _say(self, line):
        print(f"{self.name}: {line}", flush=True)

    def note(self, line):
        self._say(f"# {line}")

    # -- brokers ------------------------------------------------------------------------------------------------

    def broker(self, settings=None, start=True):
        broker = Broker(settings, name=self.name)
        self._brokers.append(broker)
        return broker.start() if start else broker

    def keep(self, *brokers):
        """Registers brokers that the suite started itself. They are reported and removed like the others."""
        self._brokers += brokers

    def close(self):
        for broker in self._brokers:
            if broker.starts and not broker.alive and not broker.removed and self.failures:
                self.note(f"a broker of this suite has ended with {broker.process.returncode}; its last words:")
                print(broker.tail(), flush=True)
            broker.remove()

    # -- foreign programs ---------------------------------------------------------------------------------------

    def program(self, command, *, label="", timeout=900, env=None, expect=()):
        """Runs a client program and adopts its cases. `expect` lists cases that it must report. So a program that ends early or does
        nothing fails."""
        prefix = f"{label} " if label else ""
        code, out, err = _finished(command, timeout, env=env, cwd=self.folder)
        seen, failed = set(), False
        for line in out.splitlines():
            if line.startswith("ok "):
                name = line[3:].strip()
                seen.add(name.split(" (")[0])
                self._pass(prefix + name)
            elif line.startswith("not ok "):
                name, _, why = line[7:].partition(" -- ")
                seen.add(name)
                failed = True
                self._fail(prefix + name, why)
        for name in expect:
            if name not in seen:
                failed = True
                self._fail(prefix + name, f"the program never reported this case (exit code {code})")
        if code is None:
            self._fail(prefix + "program", f"still running after {timeout} s")
        elif code != 0 and not failed:
            self._fail(prefix + "program", f"exit code {code}")
        if code != 0 or failed:
            for line in (out + err).splitlines()[-40:]:
                if not line.startswith(("ok ", "not ok ")):
                    print(f"    | {line}", flush=True)
        return out


class Skip(Exception):
    """Raised by a case that cannot run here. The reason is printed. With `CI=true` the case fails, because nobody reads that."""


def need_root(what):
    """Skips the calling case for an ordinary user."""
    if os.geteuid() != 0:
        raise Skip(f"{what} needs root")


def wait_until(condition, what, seconds=TIMEOUT_SECONDS, every=0.05):
    """Polls until another process has reached the condition. A failure names `what`."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            evidence.keep_stacks(what)
            raise AssertionError(f"waited {seconds} s for {what}")
        time.sleep(every)


def command(line, *, input=None, timeout=2 * TIMEOUT_SECONDS, check=True):
    """Runs a command. Returns exit code, stdout and stderr as text."""
    code, out, err = _finished(line, timeout, input=input)
    if code is None or (check and code != 0):
        result = f"still running after {timeout} s" if code is None else code
        raise AssertionError(f"{' '.join(map(str, line))} -> {result}: {(err or out).strip()[-800:]}")
    return code, out, err


def _finished(line, timeout, input=None, **options):
    """Returns exit code, stdout and stderr. At the timeout the stacks are kept before the process is killed, and the code is None."""
    stdin = subprocess.DEVNULL if input is None else subprocess.PIPE
    with subprocess.Popen(list(map(str, line)), stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options) as process:
        try:
            out, err = process.communicate(input, timeout)
            code = process.returncode
        except subprocess.TimeoutExpired as late:
            evidence.keep_stacks(f"{line[0]} to end")
            code, out, err = None, late.stdout or b"", late.stderr or b""
        finally:
            process.kill()
    return code, out.decode(errors="replace"), err.decode(errors="replace")


def closed_pipe():
    """A pipe without a reader, for a command's output."""
    reader = subprocess.Popen(["true"], stdin=subprocess.PIPE)
    reader.wait()
    return reader.stdin


__all__ = ["CACHE", "ROOT", "SEED", "TARGET", "TIMEOUT_SECONDS", "Skip", "Suite", "closed_pipe", "command", "need_root", "wait_until"]
