"""Three brokers' machines and an operator's, each a network namespace with a folder of its own."""

import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import evidence
from broker import READY, RINGLOG, TIMEOUT_SECONDS
from network import Network
from suite import command, wait_until

BROKERS = [1, 2, 3]
OPERATOR = 4


class Machines:
    def __init__(self):
        self.network = Network([*BROKERS, OPERATOR])
        self.home = Path(tempfile.mkdtemp(prefix="ringlog-test-security-"))
        self.programs = []
        self.brokers = {}
        # stands for the DNS; only the namespaces see it
        names = "".join(f"{self.network.address(number)} broker-{number}\n" for number in BROKERS)
        (self.home / "hosts").write_text(f"127.0.0.1 localhost\n{names}")
        for number in self.network.hosts:
            self.folder(number).mkdir()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for program in self.programs:
            if program.process.poll() is None:
                os.killpg(program.process.pid, signal.SIGKILL)
                program.process.wait()
        self.network.remove()
        evidence.set_aside(self.home)
        shutil.rmtree(self.home, ignore_errors=True)

    def folder(self, number):
        return self.home / f"machine-{number}"

    def shell(self, number, commands):
        """The command line of a shell on this machine. It gets no proxy of the test's environment."""
        path = f"PATH={RINGLOG.resolve().parent}{os.pathsep}{os.environ['PATH']}"
        variables = [f"{name}={value}" for name, value in os.environ.items() if name.startswith("RINGLOG_")]
        with_names = ["sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', self.home / "hosts"]
        return [*self.network.inside(number), *with_names, "env", "-i", f"--chdir={self.folder(number)}", path, *variables,
                "bash", "-e", "-o", "pipefail", "-c", commands]

    def paste(self, commands, number=OPERATOR, **options):
        """Runs the commands to their end. Returns exit code, stdout and stderr."""
        return command(self.shell(number, commands), **options)

    def copy_folders(self):
        for number in BROKERS:
            shutil.copytree(self.folder(OPERATOR) / f"broker-{number}", self.folder(number), dirs_exist_ok=True)

    def spawn(self, number, line):
        """Starts a command that keeps running."""
        self.programs.append(Program(self.shell(number, f"exec {line}"), self.home / f"program-{len(self.programs)}-on-{number}.txt"))
        return self.programs[-1]

    def start_brokers(self, line, numbers=BROKERS):
        self.brokers |= {number: self.spawn(number, line) for number in numbers}
        for number in numbers:
            self.brokers[number].await_line(READY)


class Program:
    def __init__(self, line, output):
        self.output = output
        with open(output, "wb") as file:
            self.process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT, start_new_session=True)

    def said(self):
        return self.output.read_text(errors="replace")

    def await_line(self, text):
        wait_until(lambda: text in self.said() or self.process.poll() is not None, text)
        assert text in self.said(), f"ended with {self.process.returncode}: {self.said()[-800:]}"

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT_SECONDS) == 0, self.said()[-800:]
