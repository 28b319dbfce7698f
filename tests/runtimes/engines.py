"""Docker and Podman in namespaces of their own. They see neither this machine's files nor its network, so they can pull nothing."""

import shutil
import subprocess
from pathlib import Path

from suite import CACHE, command, wait_until

ENVIRONMENT = ["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root"]
NAMESPACES = ["--mount", "--net", "--pid", "--uts", "--ipc", "--cgroup"]
# The first process. It ends when the suite closes its input or dies, and the kernel then kills the others and removes the mounts.
INIT = """
mkdir upper work root docker containers
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
cd root
mkdir -p old share var/lib/docker var/lib/containers
mount --bind "$2" share
for store in docker containers; do mount --bind ../$store var/lib/$store; done # their layers cannot be on an overlay
mount -t proc proc proc
for settings in kernel vm fs; do mount --bind -o ro proc/sys/$settings proc/sys/$settings; done # these have no namespace
mount -t sysfs -o ro sys sys
mount -t cgroup2 none sys/fs/cgroup
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
for folder in run dev/shm; do mount -t tmpfs none $folder; done
pivot_root . old
cd /
hash -r
umount -l /old
mount --make-rshared /
ip link set lo up
dockerd --bip 172.17.0.1/16 --dns 172.17.0.1 >&2 &
echo isolated
exec tini-static -- cat
"""


class Engines:
    """Commands run in the folder `share`. Call `close` in the end."""

    def __init__(self, home, share):
        self.folder, self.log = home / "engines", home / "dockerd.txt"
        self.folder.mkdir()
        self.group = Path(command(["findmnt", "-nft", "cgroup2", "-o", "TARGET"])[1].strip()) / home.name
        (self.group / "engines").mkdir(parents=True)
        line = [*joining(self.group), *ENVIRONMENT, "unshare", *NAMESPACES, "--fork",
                # A control group with processes cannot pass its controllers on to those of containers.
                *joining(self.group / "engines"), "bash", "-ec", INIT, "init", CACHE / "engines/root", share]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(line, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def ready(self):
        assert self.process.stdout.readline() == b"isolated\n", self.log.read_text()
        (self.group / "engines/cgroup.procs").write_text(str(self.process.pid))
        self.init = int(command(["pgrep", "-P", self.process.pid])[1])
        wait_until(lambda: self.run("docker info >/dev/null && echo up || true"), "Docker", every=1)
        return self

    def run(self, script):
        """Returns the standard output."""
        enter = [*joining(self.group / "engines"), "nsenter", f"--target={self.init}", *NAMESPACES, *ENVIRONMENT]
        return command([*enter, "bash", "-ec", f"cd /share; {script}"], timeout=300)[1].strip()

    def close(self):
        self.process.communicate()
        wait_until(lambda: "populated 0" in (self.group / "cgroup.events").read_text(), "the end of the containers")
        command(["find", self.group, "-depth", "-type", "d", "-delete"])
        shutil.rmtree(self.folder)


def joining(group):
    """The start of a command line that runs in a control group."""
    return ["sh", "-ec", 'echo 0 >"$0/cgroup.procs"; exec "$@"', group]
