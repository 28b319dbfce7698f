"""Docker and Podman in namespaces of their own. They see neither this machine's files nor its network, so they can pull nothing."""

import shutil
from pathlib import Path

from isolation import Isolation
from suite import CACHE, command, wait_until

ENVIRONMENT = ["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root"]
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
        self.isolation = Isolation(["bash", "-ec", INIT, "init", CACHE / "engines/root", share], groups=[self.group], leaf="engines",
                                   environment=ENVIRONMENT, folder=self.folder, log=self.log)

    def ready(self):
        self.isolation.wait()
        wait_until(lambda: self.run("docker info >/dev/null && echo up || true"), "Docker", every=1)
        return self

    def run(self, script):
        """Returns the standard output."""
        return command([*self.isolation.entering(), "bash", "-ec", f"cd /share; {script}"], timeout=300)[1].strip()

    def close(self):
        self.isolation.close()
        wait_until(lambda: "populated 0" in (self.group / "cgroup.events").read_text(), "the end of the containers")
        command(["find", self.group, "-depth", "-type", "d", "-delete"])
        shutil.rmtree(self.folder)
