"""Runs a client beside the suite: an application that the suite pauses, kills and starts again."""

import signal
import subprocess

from broker import java
from suite import wait_until


class Client:
    """A context manager. At the end of the block the process gets kill -9, if it still runs."""

    def __init__(self, folder, name, command):
        self.name, self.out, self.err = name, folder / f"{name}.out", folder / f"{name}.err"
        self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=open(self.out, "wb"),
                                        stderr=open(self.err, "wb"), cwd=folder)

    def lines(self):
        """The whole lines that the program has printed. It must still run."""
        assert self.process.poll() is None, f"the {self.name} has ended with {self.process.returncode}: {self.tail()}"
        return self.out.read_text().split("\n")[:-1]

    def await_line(self, line):
        """Waits until the program has printed this line."""
        wait_until(lambda: line in self.lines(), f"the {self.name} to print {line!r}")

    def resume(self):
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()

    def stop(self):
        """Stops the program with SIGTERM. A JVM then runs its shutdown hooks."""
        self.process.terminate()
        self.await_end(128 + signal.SIGTERM)

    def close(self):
        """Ends the program's input, and expects that it closes in order."""
        self.process.stdin.close()
        self.await_end(0)

    def await_end(self, expected):
        # At a timeout, wait_until keeps the stacks before the process is killed.
        wait_until(lambda: self.process.poll() is not None, f"the {self.name} to end")
        code = self.process.returncode
        assert code == expected, f"the {self.name} has ended with {code}, expected {expected}: {self.tail()}"

    def tail(self):
        return self.err.read_text(errors="replace")[-2000:]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


class Application(Client):
    """A JVM."""

    def __init__(self, folder, jars, *arguments):
        # Flink leaves its temporary folders behind when it is killed.
        super().__init__(folder, "application", java(jars, f"-Djava.io.tmpdir={folder}", *arguments))
