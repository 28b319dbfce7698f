"""Runs the image's entry point on its unpacked files. No container runtime takes part: each process gets namespaces for its network,
mounts, host name and process ids, and the user and variables that the image names."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import evidence
from broker import READY, STOP_SECONDS
from network import Network
from suite import ROOT, command, wait_until

ENTER = [sys.executable, Path(__file__).with_name("enter.py")]
PROFILE = json.loads((ROOT / "deploy/seccomp.json").read_text())
NOT_IN_DOCKER = {"io_uring_setup", "pidfd_getfd"}
# As the default profile of Docker, as far as a broker notices.
RUNTIME_DEFAULT = {"syscalls": [rule | {"action": "SCMP_ACT_ERRNO"} if NOT_IN_DOCKER & {*rule["names"]} else rule for rule in PROFILE["syscalls"]]}
# Compilers and simulations run beside this suite.
LONG_TIMEOUTS = {"KAFKA_BROKER_SESSION_TIMEOUT_MS": "9000", "KAFKA_CONTROLLER_QUORUM_FETCH_TIMEOUT_MS": "3000"}


class Image:
    def __init__(self, archive, version, home):
        """umoci checks every digest while it unpacks."""
        self.home = home
        layout, bundle = home / "layout", home / "bundle"
        layout.mkdir()
        command(["tar", "-xf", archive, "-C", layout])
        command(["umoci", "unpack", "--image", f"{layout}:{version}", bundle])
        assert len(json.loads((layout / "index.json").read_text())["manifests"]) > 1, "Podman would drop the health check"
        self.files = bundle / "rootfs"
        self.process = json.loads((bundle / "config.json").read_text())["process"]
        [self.of_docker] = json.loads((layout / "manifest.json").read_text())
        self.config = json.loads((layout / self.of_docker["Config"]).read_text())["config"]


class Containers:
    """Hosts on one bridge that know each other's names. A context manager."""

    def __init__(self, image, names):
        self.image = image
        self.home = Path(tempfile.mkdtemp(prefix="containers-", dir=image.home))
        self.network = Network(range(1, len(names) + 1))
        self.hosts = "127.0.0.1 localhost\n" + "".join(f"{self.network.address(at)} {name}\n" for at, name in enumerate(names, 1))
        self.all = [Container(self, at, name.split(".")[0].split()[0]) for at, name in enumerate(names, 1)]

    def __enter__(self):
        return self.all

    def __exit__(self, *_):
        for container in self.all:
            container.kill()
        self.network.remove()
        evidence.set_aside(self.home)
        shutil.rmtree(self.home)


class Container:
    def __init__(self, containers, host, name):
        self.image, self.name = containers.image, name
        self.address, self.inside = containers.network.address(host), containers.network.inside(host)
        self.root, self.log = containers.home / name, containers.home / f"{name}.txt"
        self.env, self.seccomp, self.process = {}, RUNTIME_DEFAULT, None
        self.volumes = None  # the only folders that can be written; None: all
        command(["cp", "-al", self.image.files, self.root])
        for folder in ["proc", "dev"]:
            (self.root / folder).mkdir()
        self.write("/etc/hosts", containers.hosts)

    def write(self, name, content):
        (self.root / name.lstrip("/")).write_text(content)
        (self.root / name.lstrip("/")).chmod(0o644)

    def command_config(self, *properties):
        """Writes the file of a client. Returns the flag that names it."""
        self.write("client.properties", "\n".join(properties))
        (self.root / "client.properties").chmod(0o600)
        os.chown(self.root / "client.properties", self.image.process["user"]["uid"], -1)
        return ["--command-config", "/client.properties"]

    def line(self, arguments):
        root, process = str(self.root), self.image.process
        mounts = [["--bind", root, root], ["-t", "proc", "proc", f"{root}/proc"], ["--bind", "/dev", f"{root}/dev"]]
        if self.volumes is not None:
            mounts += [["--bind", root + volume, root + volume] for volume in self.volumes] + [["-o", "remount,bind,ro", root]]
        wanted = {"root": root, "user": process["user"]["uid"], "group": process["user"]["gid"], "folder": process["cwd"],
                  "env": dict(pair.split("=", 1) for pair in process["env"]) | self.env, "command": arguments,
                  "seccomp": self.seccomp, "hostname": self.name, "mounts": mounts}
        return [*self.inside, "unshare", "--mount", "--uts", "--pid", "--fork", *ENTER, json.dumps(wanted)]

    def start(self, *arguments, entry_point=None):
        line = self.line([*(entry_point or self.image.process["args"]), *arguments])
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def said(self):
        return self.log.read_text(errors="replace")

    def wait_for(self, condition, what):
        def reached():
            assert self.process.poll() is None, f"{self.name} ended with {self.process.returncode}: {self.said()[-1500:]}"
            return condition()

        wait_until(reached, f"{self.name}: {what}")

    def ended(self):
        """Returns the exit code."""
        wait_until(lambda: self.process.poll() is not None, f"the end of {self.name}")
        return self.process.returncode

    def ready(self):
        self.wait_for(lambda: READY in self.said(), "its start")
        return self

    def healthy(self, check):
        """`check` is a health check in Docker's format."""
        kind, *arguments = check
        assert kind == "CMD", kind
        self.wait_for(lambda: command(self.line(arguments), check=False)[0] == 0, "its health check")

    def ringlog(self, *arguments, input=None):
        """As `docker exec`. Returns the standard output."""
        return command(self.line(["ringlog", *arguments]), input=input and input.encode())[1]

    def pid(self):
        return int(command(["pgrep", "-P", self.process.pid])[1])

    def stop(self):
        os.kill(self.pid(), signal.Signals[self.image.config["StopSignal"]])
        assert self.process.wait(STOP_SECONDS) == 0, f"{self.name} ended with {self.process.returncode}: {self.said()[-1500:]}"

    def kill(self):
        """Returns when nothing writes to its files any more. The broker would survive a killed `unshare`, even with `--kill-child`: a
        change of the user cancels that."""
        def has_ended():
            if self.process.poll() is None:
                for child in command(["pgrep", "-P", self.process.pid], check=False)[1].split():
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(int(child), signal.SIGKILL)
            return self.process.poll() is not None

        if self.process:
            wait_until(has_ended, f"the end of {self.name}")


def round_trip(client, *target, topic="orders"):
    """Writes records to every partition of a new topic, and reads them."""
    lines = [f"order {number}" for number in range(30)]
    client.ringlog("topic", "create", topic, "--partitions", "3", *target)
    client.ringlog("produce", topic, *target, input="\n".join(lines) + "\n")
    assert read(client, len(lines), *target, topic=topic) == sorted(lines)
    return sorted(lines)


def read(client, count, *target, topic="orders"):
    return sorted(client.ringlog("consume", topic, "--from", "earliest", "--count", str(count), *target).splitlines())


def info(client, *target):
    return json.loads(client.ringlog("cluster", "info", "--json", *target))
