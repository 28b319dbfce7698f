"""Log directories on file systems in user space (FUSE), such as the folders that a container shares with macOS or Windows."""

import contextlib

from broker import RINGLOG
from storage import SmallDisk, kcat, produce
from suite import TARGET, Skip, command, wait_until

# From 64 files on, a checkpoint on a local disk uses syncfs.
PARTITIONS = 70
SETTINGS = {"ringlog.cores": "0", "num.partitions": "1"}


def run(t):
    for case in [power_cuts, names_that_differ_in_case]:
        with t.case(case.__doc__), contextlib.ExitStack() as stack:
            if TARGET == "kafka":
                raise Skip("Kafka does not promise this")
            broker = t.broker(SETTINGS, start=False)
            try:
                case(broker, stack)
            finally:
                broker.kill()


def mount(stack, point, *line):
    point.mkdir()
    command([*line, point])
    stack.callback(command, ["umount", "-l", point])
    return point


def ringlog(broker, *arguments, **more):
    return command([RINGLOG, *arguments, "--bootstrap", broker.bootstrap], **more)[1]


def values(broker, topic):
    return sorted(kcat(broker, "-C", "-t", topic, "-e", "-q")[1].split())


def power_cuts(broker, stack):
    """acknowledged records on FUSE survive a power cut: in the journal, after a replay, and after a checkpoint"""
    disk = SmallDisk(broker.home, 400)
    stack.callback(disk.remove)
    layers = {name: disk.mount / name for name in ["lowerdir", "upperdir", "workdir"]}
    for layer in layers.values():
        layer.mkdir()
    options = ",".join(f"{name}={path}" for name, path in layers.items())
    broker.data_dir = mount(stack, broker.home / "shared", "fuse-overlayfs", "-o", options) / "data"
    written, cuts = [], {}

    def write():
        lines = [str(len(written) + number) for number in range(20 * PARTITIONS)]
        kcat(broker, "-P", "-t", "spread", "-K:", input="".join(f"{line}:{line}\n" for line in lines).encode())
        written.extend(lines)

    def cut(name):
        """The image has what has reached the disk, without the page cache above it."""
        broker.kill()
        image = broker.home / f"{name}.img"
        # A write-back during the copy would give a state that the disk never had.
        while command(["cmp", "--silent", disk.image, image], check=False)[0] != 0:
            command(["cp", "--sparse=always", disk.image, image])
        cuts[image] = sorted(written)

    broker.start()
    ringlog(broker, "topic", "create", "spread", "--partitions", PARTITIONS)
    write()
    cut("journal")
    broker.start()
    cut("replay")
    broker.start()
    write()
    assert broker.stop() == 0
    cut("checkpoint")
    for image, expected in cuts.items():
        broker.data_dir = mount(stack, image.with_suffix(""), "mount", "-o", "loop", image) / "upperdir/data"
        found = values(broker.start(), "spread")
        assert found == expected, f"{image.stem}: {len(found)} of {len(expected)} records"
        broker.kill()


def names_that_differ_in_case(broker, stack):
    """where file names ignore case, neither writing to `Orders` nor deleting it touches `orders`"""
    image = broker.home / "ntfs.img"
    command(["truncate", "--size=300M", image])
    command(["mkntfs", "-qFf", image])
    broker.data_dir = mount(stack, broker.home / "ntfs", "lowntfs-3g", "-o", "ignore_case,big_writes", image) / "data"
    broker.start()
    produce(broker, "orders", 0, ["kept"])
    ringlog(broker, "topic", "create", "Orders")

    def is_refused():
        assert produce(broker, "Orders", 0, ["refused"], check=False, timeout_ms=1000)[0] != 0
        return "the file system ignores case" in broker.output()

    wait_until(is_refused, "the refusal")
    ringlog(broker, "topic", "delete", "Orders", "--yes")
    assert values(broker.restart(), "orders") == ["kept"]
