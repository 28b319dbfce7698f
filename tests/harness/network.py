"""Gives each broker a network namespace on a common bridge, and interrupts connections between them.

An interruption drops packets silently at the receiver, as a broken switch does: nobody gets an error, and connections stay open.
Clients and the store's members run outside of the namespaces, at the address of the bridge. Needs root and nftables.
"""

import ctypes
import itertools
import os
import random
import subprocess

from suite import need_root

CLONE_NEWNET = 0x40000000
# Each network of a process has its own names.
_made = itertools.count()


def run(line, **more):
    done = subprocess.run(line.split() if isinstance(line, str) else line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, **more)
    if done.returncode:
        raise AssertionError(f"network namespaces need root and nftables: {line} -> {done.stdout.decode().strip()}")


def isolate():
    """Moves this thread, and all that it starts later, into a network namespace that has only loopback. Needs root."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    run("ip link set lo up")


class Network:
    def __init__(self, hosts):
        """`hosts`: numbers of the brokers, 1 to 200."""
        need_root("a network namespace")
        self.name = f"rl{os.getpid() % 100_000}{next(_made) % 100}"
        self.subnet = f"10.{random.randrange(64, 128)}.{random.randrange(256)}"
        self.outside = f"{self.subnet}.254"
        self.hosts = list(hosts)
        run(f"ip link add {self.name} type bridge")
        try:
            run(f"ip addr add {self.outside}/24 dev {self.name}")
            run(f"ip link set {self.name} up")
            for host in self.hosts:
                self._add(host)
            self._table(None)
        except AssertionError:
            self.remove()
            raise

    def _add(self, host):
        space, outer = self.space(host), f"{self.name}v{host}"
        run(f"ip netns add {space}")
        run(f"ip link add {outer} type veth peer name eth0 netns {space}")
        run(f"ip link set {outer} master {self.name} up")
        run(f"ip -n {space} addr add {self.address(host)}/24 dev eth0")
        run(f"ip -n {space} link set eth0 up")
        run(f"ip -n {space} link set lo up")
        self._table(host)

    def space(self, host):
        return f"{self.name}n{host}"

    def address(self, host):
        return f"{self.subnet}.{host}"

    def inside(self, host):
        """Prefix of a command that runs on this host."""
        return ["ip", "netns", "exec", self.space(host)]

    def _nft(self, host, words):
        run([*(self.inside(host) if host else []), "nft", words])

    def _table(self, host):
        self._nft(host, f"add table inet {self.name}; add chain inet {self.name} in {{ type filter hook input priority 0; }}")

    # -- cuts ---------------------------------------------------------------------------------------------------

    def one_way(self, source, target):
        """Drops all packets from `source` to `target`."""
        self._nft(target, f"add rule inet {self.name} in ip saddr {self.address(source)} drop")

    def drop_large(self, source, target):
        """Drops the packets from `source` to `target` that a link with a small MTU would not pass."""
        self._nft(target, f"add rule inet {self.name} in ip saddr {self.address(source)} meta length > 1400 drop")

    def apart(self, one, other):
        self.one_way(one, other)
        self.one_way(other, one)

    def from_ports(self, host, ports):
        """Drops packets between this host and these ports outside of the namespaces, in both directions."""
        of = "{ " + ", ".join(map(str, ports)) + " }"
        self._nft(host, f"add rule inet {self.name} in ip saddr {self.outside} tcp sport {of} drop")
        self._nft(None, f"add rule inet {self.name} in ip saddr {self.address(host)} tcp dport {of} drop")

    def heal(self):
        for host in [None, *self.hosts]:
            self._nft(host, f"flush chain inet {self.name} in")

    def remove(self):
        quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        for host in self.hosts:
            # The kernel would remove the link only later, during another case.
            subprocess.run(["ip", "link", "del", f"{self.name}v{host}"], **quiet)
            subprocess.run(["ip", "netns", "del", self.space(host)], **quiet)
        subprocess.run(["nft", f"delete table inet {self.name}"], **quiet)
        subprocess.run(["ip", "link", "del", self.name], **quiet)
