"""The files of the Debian package, on an overlay of this machine's. What dpkg changes stays in a tmpfs of a private namespace."""

import re
import subprocess

from suite import ROOT, command

UNIT, PROPERTIES, DATA = "/lib/systemd/system/ringlog.service", "/etc/ringlog/server.properties", "/var/lib/ringlog"
# With an empty /run, no script reaches the services of this machine. The suite `runtimes` has a real systemd.
OVERLAY = """
set -e
mount -t tmpfs tmpfs layers
mkdir layers/upper layers/work
mount -t overlay overlay -o lowerdir=/,upperdir=$PWD/layers/upper,workdir=$PWD/layers/work root
mount -t proc proc root/proc
mount --bind /dev root/dev
mount -t tmpfs tmpfs root/run
mkdir root/run/shared
mount --bind shared root/run/shared
chroot root sh -c 'rm -f /var/lib/man-db/auto-update /etc/dpkg/dpkg.cfg.d/*'
echo mounted
read -r _ || true
"""


class Machine:
    def __init__(self, home):
        self.home, self.shared = home, home / "shared"
        for folder in ["layers", "root", "shared"]:
            (home / folder).mkdir(parents=True)
        self.holder = subprocess.Popen(["unshare", "--mount", "--net", "sh", "-c", OVERLAY], cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"mounted\n", "cannot mount an overlay"
        self.inside = ["nsenter", f"--target={self.holder.pid}", "--mount", "--net"]

    def run(self, *line, **options):
        return command([*self.inside, "chroot", self.home / "root", "env", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *line], **options)

    def has(self, path):
        return self.run("test", "-e", path, check=False)[0] == 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.holder.kill()
        self.holder.wait()


def unit_profile():
    """The unit's filter of system calls, as a seccomp profile for a container."""
    names = set(re.search("^SystemCallFilter=(.*)", (ROOT / "deploy/ringlog.service").read_text(), re.M)[1].split())
    while groups := {name for name in names if name.startswith("@")}:
        members = re.findall(r"^ +([@\w-]+)$", command(["systemd-analyze", "syscall-filter", *groups])[1], re.M)
        names = (names - groups) | set(members)
    # Where systemd's groups lack cachestat, the unit answers it with EPERM, and the broker has a fallback. Any other gap kills it here.
    refused = {"action": "SCMP_ACT_ERRNO", "names": sorted({"cachestat"} - names)}
    return {"syscalls": [{"action": "SCMP_ACT_ALLOW", "names": sorted(names)}, refused]}


def run(t, package, home):
    with t.case("the Debian package installs a valid unit and its user, and a purge leaves the data"), Machine(home / "debian") as machine:
        (machine.shared / "first.deb").hardlink_to(package)
        machine.run("dpkg", "--install", "/run/shared/first.deb")
        assert machine.run("stat", "--format=%U:%G %a", PROPERTIES, DATA)[1].splitlines() == ["root:ringlog 640", "ringlog:ringlog 750"]
        assert machine.run("dpkg", "--verify", "ringlog")[1] == ""
        assert machine.has("/usr/share/man/man1/ringlog-topic.1.gz")
        machine.run("bash", "-c", ". /usr/share/bash-completion/completions/ringlog && complete -p ringlog")
        assert machine.run("systemd-analyze", "verify", UNIT)[1:] == ("", "")
        machine.run("systemd-analyze", "security", "--offline=true", "--threshold=20", UNIT)  # of 100; lower is safer
        assert not re.search("^(PrivateTmp|DynamicUser)=", machine.run("cat", UNIT)[1], re.M), "a stop would erase a log directory in /tmp"

        machine.run("dpkg", "--remove", "ringlog")
        assert machine.has(PROPERTIES) and not machine.has("/usr/bin/ringlog") and not machine.has(UNIT)
        machine.run("dpkg", "--purge", "ringlog")
        assert not machine.has("/etc/ringlog") and machine.has(DATA)
