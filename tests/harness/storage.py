"""Shared by the storage suites: shows a broker's directories through Java's Admin client and the file system."""

import contextlib
import json
import os
import re
import subprocess
from collections import namedtuple

from broker import java
from suite import command, need_root

Replica = namedtuple("Replica", "dir topic partition size lag is_future")
Dir = namedtuple("Dir", "path error total usable is_cordoned")


def admin(broker, *arguments):
    """Runs one command of Storage.java. Returns its last line: `done`, or `refused` with the exception."""
    _, out, err = command(java("classes+clients-4.4.0", "Storage", broker.bootstrap, *arguments))
    lines = out.splitlines()
    assert lines and re.match("done|refused", lines[-1]), out + err
    return lines


def describe(broker):
    dirs, replicas = {}, []
    for line in admin(broker, "describe"):
        kind, *rest = line.split(" ")
        if kind == "dir":
            path, error, total, usable, is_cordoned = rest
            dirs[path] = Dir(path, error, int(total), int(usable), is_cordoned == "true")
        elif kind == "replica":
            path, topic, partition, size, lag, is_future = rest
            replicas.append(Replica(path, topic, int(partition), int(size), int(lag), is_future == "true"))
    return dirs, replicas


def tool(broker, name, *arguments):
    """Runs one of Kafka's console tools."""
    return command(java("tools-4.3.1", name, "--bootstrap-server", broker.bootstrap, *arguments))[1]


def delete_records(broker, topic, offset):
    """Deletes the records before the offset with Kafka's tool. Returns the log start offset that it prints."""
    plan = broker.home / "offsets.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}))
    out = tool(broker, "org.apache.kafka.tools.DeleteRecordsCommand", "--offset-json-file", plan)
    told = re.search(r"low_watermark: (\d+)", out)
    assert told, out
    return int(told.group(1))


def kcat(broker, *arguments, **more):
    return command(["kcat", "-b", broker.bootstrap, *arguments], **more)


def produce(broker, topic, partition, lines, check=True, timeout_ms=120_000):
    text = "".join(f"{line}\n" for line in lines).encode()
    return kcat(broker, "-P", "-t", topic, "-p", str(partition), "-X", f"message.timeout.ms={timeout_ms}", input=text, check=check)


def consume(broker, topic, partition, check=True):
    code, out, err = kcat(broker, "-C", "-t", topic, "-p", str(partition), "-o", "beginning", "-e", "-q", check=check)
    return out.splitlines() if check else (code, out.splitlines(), err)


def metric(broker, name):
    _, text = broker.http("/metrics")
    values = [float(line.rsplit(" ", 1)[1]) for line in text.splitlines() if re.match(rf"ringlog_{name}(\{{.*\}})? ", line)]
    assert values, f"no {name} in /metrics"
    return sum(values)


def free_bytes(path):
    space = os.statvfs(path)
    return space.f_bavail * space.f_frsize


def fill(path, leave):
    """Writes a file that leaves this number of bytes free."""
    ballast = path / "ballast"
    with open(ballast, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, max(free_bytes(path) - leave, 1))
    return ballast


def fill_completely(path):
    """Takes the last block, as another program would."""
    return take_the_rest(fill(path, 4 << 20))


def take_the_rest(ballast):
    with open(ballast, "ab", buffering=0) as file:
        for size in [1 << 16, 1 << 10]:
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)
    return ballast


def copy_image(image, copy):
    """Copies a mounted disk's image as a power cut would leave it: with what has reached the disk, and without the page cache above it."""
    # A write-back during the copy would give a state that the disk never had.
    while subprocess.run(["cmp", "--silent", image, copy], stdin=subprocess.DEVNULL).returncode:
        subprocess.run(["cp", "--sparse=always", image, copy], stdin=subprocess.DEVNULL, check=True)


class SmallDisk:
    """An ext4 in a file. Needs root and loop devices."""

    def __init__(self, home, mib):
        need_root("a mount")
        self.image, self.mount = home / "small.img", home / "small"
        self.mount.mkdir(parents=True)
        with open(self.image, "wb") as file:
            file.truncate(mib << 20)
        for step in [["mkfs.ext4", "-q", "-F", "-m", "0", str(self.image)], ["mount", "-o", "loop", str(self.image), str(self.mount)]]:
            done = subprocess.run(step, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            if done.returncode:
                raise AssertionError(f"this suite needs loop devices: {' '.join(step)}: {done.stdout.decode().strip()}")

    def remove(self):
        subprocess.run(["umount", "-l", str(self.mount)], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
