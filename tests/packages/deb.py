"""The life of the Debian package, on an overlay of this machine's files. What dpkg changes stays in a tmpfs of a private namespace."""

import json
import re
import shlex
import signal
import socket
import subprocess

import evidence
from broker import STOP_SECONDS, TIMEOUT_SECONDS
from containers import ENTER, read, round_trip
from suite import command, wait_until

UNIT, PROPERTIES, DATA = "/lib/systemd/system/ringlog.service", "/etc/ringlog/server.properties", "/var/lib/ringlog"
# With an empty /run, no script reaches the services of this machine. A systemctl that only records its arguments takes their place.
OVERLAY = """
set -e
ip link set lo up
mount -t tmpfs tmpfs layers
mkdir layers/upper layers/work
mount -t overlay overlay -o lowerdir=/,upperdir=$PWD/layers/upper,workdir=$PWD/layers/work root
mount -t proc proc root/proc
mount --bind /dev root/dev
mount -t tmpfs tmpfs root/run
mkdir -p root/run/systemd/system root/run/shared
mount --bind shared root/run/shared
chroot root sh -ec '
    rm -f /usr/sbin/policy-rc.d /usr/bin/systemctl /var/lib/man-db/auto-update /etc/dpkg/dpkg.cfg.d/*
    install /run/shared/systemctl /usr/bin/systemctl'
echo mounted
read -r _ || true
"""


class Machine:
    def __init__(self, home):
        self.home, self.shared, self.broker = home, home / "shared", None
        for folder in ["layers", "root", "shared"]:
            (home / folder).mkdir(parents=True)
        (self.shared / "systemctl").write_text('#!/bin/sh\necho "$*" >>/run/shared/calls\n')
        self.holder = subprocess.Popen(["unshare", "--mount", "--net", "sh", "-c", OVERLAY], cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"mounted\n", "cannot mount an overlay"
        self.inside = ["nsenter", f"--target={self.holder.pid}", "--mount", "--net"]

    def run(self, *line, **options):
        return command([*self.inside, "chroot", self.home / "root", "env", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *line], **options)

    def ringlog(self, *arguments, input=None):
        return self.run("ringlog", *arguments, input=input and input.encode())[1]

    def has(self, path):
        return self.run("test", "-e", path, check=False)[0] == 0

    def calls(self):
        """The calls of systemctl since the last time."""
        calls = self.shared / "calls"
        lines = calls.read_text().splitlines()
        calls.write_text("")
        return lines

    def start(self):
        """Starts the unit's command as systemd would: with its user, folder and filter of system calls. Waits for its notification."""
        unit = dict(line.split("=", 1) for line in self.run("cat", UNIT)[1].splitlines() if "=" in line and line[0] != "#")
        assert unit["Type"] == "notify"
        user, group = (int(self.run("getent", kind, unit[key])[1].split(":")[2]) for kind, key in [("passwd", "User"), ("group", "Group")])
        wanted = {"root": str(self.home / "root"), "user": user, "group": group, "folder": unit["WorkingDirectory"],
                  "command": shlex.split(unit["ExecStart"]), "env": {"NOTIFY_SOCKET": "/run/shared/notify"},
                  "seccomp": {"syscalls": [{"action": "SCMP_ACT_ALLOW", "names": sorted(system_calls(unit["SystemCallFilter"].split()))}]}}
        notify = self.shared / "notify"
        notify.unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, open(self.home / "broker.txt", "ab") as log:
            manager.bind(str(notify))
            notify.chmod(0o666)
            manager.settimeout(TIMEOUT_SECONDS)
            self.broker = subprocess.Popen([*self.inside, *ENTER, json.dumps(wanted)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            while b"READY=1" not in manager.recv(65536).split(b"\n"):
                pass
        # The notification does not wait for the quorum.
        wait_until(lambda: self.run("ringlog", "probe", "ready", check=False)[0] == 0, "the installed broker")

    def stop(self):
        self.broker.send_signal(signal.SIGTERM)
        assert self.broker.wait(STOP_SECONDS) == 0, (self.home / "broker.txt").read_text()[-1500:]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in filter(None, [self.broker, self.holder]):
            process.kill()
            process.wait()
        evidence.set_aside(self.home)


def system_calls(names):
    """Replaces systemd's groups by their members."""
    groups = [name for name in names if name.startswith("@")]
    if not groups:
        return set(names)
    listed = [line.strip() for line in command(["systemd-analyze", "syscall-filter", *groups])[1].splitlines() if line.startswith(" ")]
    return {*names} - {*groups} | system_calls([name for name in listed if not name.startswith("#")])


def run(t, package, home):
    with t.case("the Debian package installs, serves as its user, upgrades and goes; the data stays"), Machine(home / "debian") as machine:
        (machine.shared / "first.deb").hardlink_to(package)
        machine.run("dpkg", "--install", "/run/shared/first.deb")
        assert machine.calls() == ["daemon-reload"], "an installation must start no broker before its configuration"
        assert machine.run("stat", "--format=%U:%G %a", PROPERTIES, DATA)[1].splitlines() == ["root:ringlog 640", "ringlog:ringlog 750"]
        assert machine.run("dpkg", "--verify", "ringlog")[1] == ""
        assert machine.has("/usr/share/man/man1/ringlog-topic.1.gz")
        machine.run("bash", "-c", ". /usr/share/bash-completion/completions/ringlog && complete -p ringlog")
        assert machine.run("systemd-analyze", "verify", UNIT)[1:] == ("", "")
        machine.run("systemd-analyze", "security", "--offline=true", "--threshold=20", UNIT)  # of 100; lower is safer
        assert not re.search("^(PrivateTmp|DynamicUser)=", machine.run("cat", UNIT)[1], re.M), "a stop would erase a log directory in /tmp"

        # A quorum of one, so that the watchdog runs under the filter, too.
        edited = "ringlog.store=quorum://1@127.0.0.1:9192\nbroker.session.timeout.ms=9000\n"
        machine.run("tee", "-a", PROPERTIES, input=edited.encode())
        machine.start()
        lines = round_trip(machine)
        assert machine.run("find", DATA, "!", "-user", "ringlog")[1] == "" and machine.has(f"{DATA}/orders-0")

        machine.run("sh", "-ec", "cd /run; dpkg-deb -R shared/first.deb next; sed -i '/^Version/s/$/+1/' next/DEBIAN/control; "
                    "dpkg-deb -Znone -b next next.deb; dpkg --install next.deb")
        assert machine.run("dpkg-query", "--show", "ringlog")[1].endswith("+1\n")
        assert machine.calls() == ["daemon-reload"] and machine.broker.poll() is None, "an upgrade must restart no broker"
        assert machine.run("cat", PROPERTIES)[1].endswith(edited)
        assert machine.run("stat", "--format=%U:%G %a", PROPERTIES)[1] == "root:ringlog 640\n"
        machine.stop()
        machine.start()
        assert read(machine, len(lines)) == lines
        machine.stop()

        machine.run("dpkg", "--remove", "ringlog")
        assert any(call.endswith("stop ringlog.service") for call in machine.calls())
        assert machine.has(PROPERTIES) and not machine.has("/usr/bin/ringlog") and not machine.has(UNIT)
        machine.run("dpkg", "--purge", "ringlog")
        assert not machine.has("/etc/ringlog")
        machine.run("dpkg", "--install", "/run/shared/first.deb")
        machine.run("tee", "-a", PROPERTIES, input=edited.encode())
        machine.start()
        assert read(machine, len(lines)) == lines
        machine.stop()
