"""Keeps what explains a failure: the logs of brokers and clients, and after a timeout the stacks of all threads.

A run has a folder in `.cache/failures/`, which stays only if the run fails. A variable of the environment names it. Every process of the
run inherits that variable, so it also identifies them when their parent has ended.

usage: evidence.py NAME SECONDS COMMAND...   runs a command, and ends it with its stacks if it takes longer
"""

import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from checkout import CACHE

VARIABLE = "RINGLOG_TEST_EVIDENCE"
LOGS = ["*.txt", "*.out", "*.err", "member-*/output.txt", "load/*", "logs/*", "pods-logs/*/*/*"]
LOG_BYTES_MAX = 16 << 20
DEBUGGER_SECONDS = 60
# After SIGTERM a suite stops its brokers, saves their logs and unmounts its disks.
CLEANUP_SECONDS = 60
# The output shows so many lines of each stack of ours, because a CI machine may be gone when somebody reads it.
SHOWN_LINES = 200

_timeouts = itertools.count(1)


def run(name, command, seconds, **streams):
    """Runs a command with a folder for evidence. Returns its exit code, or None if it had to be ended, and that folder."""
    (CACHE / "failures").mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f"{name.replace('/', '-')}-", dir=CACHE / "failures"))
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, env={**os.environ, VARIABLE: str(folder)}, **streams)
    try:
        code = process.wait(seconds)
    except subprocess.TimeoutExpired:
        code = None
        keep_stacks(f"{name} to end within {seconds} s", folder)
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(CLEANUP_SECONDS)
    # also after an end in time: a suite that was killed has left its brokers behind
    for pid in _processes(folder):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    process.wait()
    return code, folder


def mark():
    """The variable that a process needs in its environment to belong to this run."""
    return {VARIABLE: os.environ[VARIABLE]} if VARIABLE in os.environ else {}


def set_aside(home):
    """Copies the logs of a directory that is about to be removed. Only the end of the run shows whether they are needed."""
    folder = _folder()
    if folder is None:
        return
    for log in (path for pattern in LOGS for path in home.glob(pattern) if path.is_file()):
        copy = folder / home.name / log.relative_to(home)
        copy.parent.mkdir(parents=True, exist_ok=True)
        with open(log, "rb") as file:
            file.seek(max(0, log.stat().st_size - LOG_BYTES_MAX))
            copy.write_bytes(file.read())


def keep_stacks(what, folder=None):
    """Writes the stacks of all other processes of the run. Call it at the timeout, before anything is stopped."""
    folder = folder or _folder()
    if folder is None:
        return
    stacks = folder / f"timeout-{time.strftime('%H%M%S')}-{next(_timeouts)}"
    stacks.mkdir(parents=True, exist_ok=True)
    print(f"# timeout while waiting for {what}; stacks: {stacks}", flush=True)
    for pid in _processes(folder):
        try:
            program = Path(f"/proc/{pid}/exe").readlink()
            arguments = Path(f"/proc/{pid}/cmdline").read_bytes().decode(errors="replace").split("\0")
            states = _thread_states(pid)
        except OSError:  # it has ended meanwhile
            continue
        traces = _traces(pid, program)
        (stacks / f"{program.name}-{pid}.txt").write_text("\n".join([" ".join(arguments), *states, "", *traces, ""]))
        if program.name == "ringlog" or program.parent.name == "deps":
            print("\n".join(f"    {pid} | {line[:200]}" for line in [*states, *traces][:SHOWN_LINES]), flush=True)


def _folder():
    return Path(os.environ[VARIABLE]) if VARIABLE in os.environ else None


def _processes(folder):
    mark = f"{VARIABLE}={folder}".encode()
    found = []
    for environment in Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if mark in environment.read_bytes().split(b"\0"):
                found.append(int(environment.parent.name))
    return sorted(pid for pid in found if pid != os.getpid())


def _thread_states(pid):
    """The kernel's state of each thread. It is available also where no debugger may attach."""
    states = []
    for task in sorted(Path(f"/proc/{pid}/task").iterdir(), key=lambda task: int(task.name)):
        head, rest = (task / "stat").read_text().rsplit(")", 1)
        states.append(f"thread {head}) state {rest.split()[0]} in {(task / 'wchan').read_text()}")
    return states


def _traces(pid, program):
    if program.name == "java":
        command = [program.with_name("jstack"), pid]
    else:
        command = ["gdb", "-batch", "-nx", "-iex", "set debuginfod enabled off", "-p", pid, "-ex", "thread apply all backtrace 40"]
    try:
        done = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=DEBUGGER_SECONDS)
    except (OSError, subprocess.TimeoutExpired) as problem:
        return [f"no stacks: {problem}"]
    return [line for line in done.stdout.decode(errors="replace").splitlines() if line and not line.startswith("[New LWP")]


def main(name, seconds, *command):
    code, folder = run(name, command, int(seconds))
    if code is None:
        return 1
    shutil.rmtree(folder)  # without a timeout, the command's own output has everything
    return code


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
