"""Controls one broker process: start, stop, kill, restart, memory.

`RINGLOG_TEST_TARGET=kafka` starts Apache Kafka instead of ringlog. All expectations of the suites were verified this way: an
expectation that Kafka does not meet says nothing about compatibility.
"""

import fcntl
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from contextlib import suppress
from pathlib import Path

import evidence
from checkout import CACHE, ROOT

TARGET = os.environ.get("RINGLOG_TEST_TARGET", "ringlog")
RINGLOG = Path(os.environ.get("RINGLOG_TEST_BINARY", ROOT / "target/debug/ringlog"))
# For suites that choose by chance. The soak sets other values.
SEED = int(os.environ.get("RINGLOG_TEST_SEED", "1"))
# No command of a test may reach the cluster of a developer's own profile.
os.environ |= {"RINGLOG_BOOTSTRAP": "", "RINGLOG_PROFILE": "", "XDG_CONFIG_HOME": str(CACHE / "config")}

# Limit for events that must happen at some time. It is not an expected duration: a shared machine may be several times slower than ours,
# and stop for seconds.
TIMEOUT_SECONDS = 150
READY = "ringlog ready:"  # the whole text, because "ready" is also part of "Address already in use"
READY_SECONDS = TIMEOUT_SECONDS  # for two cores that start JVMs; ringlog itself needs well below a second
STOP_SECONDS = TIMEOUT_SECONDS

# A rebalance waits this long for further members. Kafka's default of 3 s would only slow down every group test.
COMMON_SETTINGS = {"group.initial.rebalance.delay.ms": "300"}


# A process that reserves port N locks byte N of this file until it ends. The port stays reserved while its broker is down.
HANDED_OUT = open(Path(tempfile.gettempdir()) / f"ringlog-test-ports-{os.getuid()}", "a")
# The addresses of the voters and of a mirror's source are part of the data in tests/released, so no suite may take their ports.
RELEASED_VOTERS = {1: 21921, 2: 21922, 3: 21923}
RELEASED_SOLE_VOTER = 21918
RELEASED_SOURCE = 21910
# Browsers refuse to connect to this port, so no console may get it.
UNSAFE_PORT = 10080
handed_out = {UNSAFE_PORT, RELEASED_SOLE_VOTER, RELEASED_SOURCE, *RELEASED_VOTERS.values()}  # a process does not see its own locks


def free_port():
    """Returns an unused port below the range of ports for outgoing connections. In that range, a client of a stopped broker could
    connect to itself and occupy the port."""
    lowest_outgoing = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    while True:
        port = random.randrange(10_000, lowest_outgoing)
        if port in handed_out:
            continue
        try:
            fcntl.lockf(HANDED_OUT, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except OSError:
            continue
        handed_out.add(port)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        return port


def suspend(process):
    """Sends SIGSTOP and waits until every thread has stopped. On a busy machine some threads run for milliseconds more."""
    process.send_signal(signal.SIGSTOP)
    end = time.monotonic() + TIMEOUT_SECONDS
    while not is_stopped(process):
        assert time.monotonic() < end, "SIGSTOP has no effect"
        time.sleep(0.001)


def is_stopped(process):
    try:
        return all(stat.read_text().rsplit(")", 1)[1].split()[0] == "T" for stat in Path(f"/proc/{process.pid}/task").glob("*/stat"))
    except OSError:  # the thread has ended
        return False


def java(jars, *arguments, heap="512m"):
    """Command line of a JVM program whose jars are in one folder of the cache. `+` joins several folders."""
    path = os.pathsep.join(f"{CACHE / 'java' / folder}" + ("" if folder.startswith("classes") else "/*") for folder in jars.split("+"))
    # xtask/src/install/java.rs archives the classes of Kafka's tools. Another JDK ignores the archive, and must not say so in a tool's output.
    archive = CACHE / "java" / f"{jars.removesuffix('+classes')}.jsa"
    sharing = [f"-XX:SharedArchiveFile={archive}", "-Xlog:cds*=off"] if archive.exists() else []
    # why these flags: on two cores, short-lived JVMs would otherwise spend their time in the optimising compiler
    return ["java", f"-Xmx{heap}", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", *sharing,
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path, *map(str, arguments)]


class StartFailed(Exception):
    """The process ended, or printed nothing, before it was ready. Contains its output."""


class Broker:
    def __init__(self, settings=None, name="broker", target=None):
        self.name = name
        self.target = target or TARGET
        self.kafka_jars = "tools-4.3.1"
        self.dynamic_quorum = False  # Kafka only: the voters are in the log (KIP-853), not in the properties
        self.settings = {**COMMON_SETTINGS, **(settings or {})}
        self.host = "127.0.0.1"
        self.home = Path(tempfile.mkdtemp(prefix=f"ringlog-test-{name}-"))
        self.data_dir = self.home / "data"
        self.output_path = self.home / "output.txt"
        self.port = free_port()
        self.admin_port = free_port()
        self.controller_port = free_port()
        self.process = None
        self.ready_seconds = None
        self.starts = 0
        self.removed = False

    # -- life ---------------------------------------------------------------------------------------------------

    def start(self):
        self.spawn()
        return self.await_ready()

    def spawn(self):
        """Starts the process without waiting: members of a cluster need each other to become ready."""
        command = self._kafka_command() if self.target == "kafka" else self.ringlog_command()
        self.starts += 1
        self._seen = self.output_path.stat().st_size if self.output_path.exists() else 0
        self._began = time.monotonic()
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=open(self.output_path, "ab"),
                                        stderr=subprocess.STDOUT, cwd=self.home)
        return self

    def await_ready(self, marker=None):
        marker = marker or ("Kafka Server started" if self.target == "kafka" else READY)
        # A suite may start a broker long before it needs it.
        while marker in self.output(self._seen) or time.monotonic() - self._began < READY_SECONDS:
            if self.process.poll() is not None:
                raise StartFailed(f"{self.name} ended with {self.process.returncode}:\n{self.tail(self._seen)}")
            if marker in self.output(self._seen):
                self.ready_seconds = time.monotonic() - self._began
                return self
            time.sleep(0.01)
        said = self.tail(self._seen)
        evidence.keep_stacks(f"the start of {self.name}")
        self.kill()
        raise StartFailed(f"{self.name} not ready after {READY_SECONDS} s:\n{said}")

    def ringlog_command(self, data_dir=None, port=None, admin_port=None):
        command = [str(RINGLOG), "serve", "--listen", self.settings.get("listeners", f"127.0.0.1:{port or self.port}"),
                   "--data-dir", str(data_dir or self.data_dir), "--admin", f"127.0.0.1:{admin_port or self.admin_port}"]
        for key, value in self.settings.items():
            if key != "listeners":
                command += ["--set", f"{key}={value}"]
        return command

    def _kafka_command(self):
        properties = self.home / "server.properties"
        if not properties.exists():
            self.format()
        command = java(self.kafka_jars, "kafka.Kafka", properties, heap="1g")
        return [argument.replace("LogLevel=warn", "LogLevel=info") for argument in command]

    def format(self, *arguments):
        """Writes Kafka's properties and formats the directory with kafka-storage, unless that was done before."""
        properties = self.home / "server.properties"
        settings = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.quorum.bootstrap.servers" if self.dynamic_quorum else "controller.quorum.voters":
                ("" if self.dynamic_quorum else "1@") + f"127.0.0.1:{self.controller_port}",
            "controller.listener.names": "CONTROLLER",
            "listeners": self.settings.get("listeners", f"PLAINTEXT://127.0.0.1:{self.port}")
                + f",CONTROLLER://127.0.0.1:{self.controller_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "log.dirs": str(self.data_dir),
            # ringlog limits the replicas of internal topics to the running brokers, Kafka needs a setting
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "offsets.topic.num.partitions": "5",
            **{key: value for key, value in self.settings.items() if not key.startswith(("ringlog.", "listeners"))},
        }
        properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        if self.dynamic_quorum:
            arguments = ["--standalone", *arguments]
        subprocess.run(java(self.kafka_jars, "kafka.tools.StorageTool", "format", "-t", "cmluZ2xvZy10ZXN0LTAwMQ",
                            "-c", properties, *arguments), check=True, stdout=subprocess.DEVNULL)

    def stop(self):
        """Stops the broker with SIGTERM. Returns the exit code."""
        if self.process is None or self.process.poll() is not None:
            return self.process.returncode if self.process else None
        self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            evidence.keep_stacks(f"the stop of {self.name}")
            self.kill()
            raise AssertionError(f"{self.name} still runs {STOP_SECONDS} s after SIGTERM:\n{self.tail()}") from None

    def kill(self):
        """Kills the broker (SIGKILL). Clients see the same as during a power failure, but the page cache survives."""
        if self.process is not None and self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def restart(self):
        self.stop()
        return self.start()

    def remove(self):
        self.removed = True
        self.kill()
        evidence.set_aside(self.home)
        if os.environ.get("RINGLOG_TEST_KEEP"):
            print(f"# kept {self.home}", file=sys.stderr)
        else:
            shutil.rmtree(self.home, ignore_errors=True)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.remove()

    # -- looking at it ------------------------------------------------------------------------------------------

    @property
    def address(self):
        return (self.host, self.port)

    @property
    def bootstrap(self):
        return f"{self.host}:{self.port}"

    @property
    def alive(self):
        return self.process is not None and self.process.poll() is None

    def output(self, since=0):
        if not self.output_path.exists():
            return ""
        with open(self.output_path, "rb") as file:
            file.seek(since)
            return file.read().decode("utf-8", "replace")

    def tail(self, since=0, lines=25):
        return "\n".join(self.output(since).splitlines()[-lines:])

    def rss_bytes(self):
        with open(f"/proc/{self.process.pid}/status") as status:
            for line in status:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
        return 0

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))

    def open_files(self):
        """The target of each descriptor, by its link in /proc. One that closes meanwhile is left out."""
        found = {}
        for link in Path(f"/proc/{self.process.pid}/fd").iterdir():
            with suppress(FileNotFoundError):
                found[link] = os.readlink(link)
        return found

    def http(self, path, timeout=60):
        with urllib.request.urlopen(f"http://{self.host}:{self.admin_port}{path}", timeout=timeout) as answer:
            return answer.status, answer.read().decode()


class MemoryWatch:
    """Samples a broker's resident memory while a hostile client runs. A context manager; the result is `growth`."""

    def __init__(self, broker):
        self.broker = broker
        self.base = broker.rss_bytes()
        self.peak = self.base
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._sample, daemon=True)

    def _sample(self):
        while not self._stop.wait(0.02):
            try:
                self.peak = max(self.peak, self.broker.rss_bytes())
            except OSError:
                return

    @property
    def growth(self):
        return self.peak - self.base

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._thread.join()
