"""Log directories on the volumes of containers: small ones, and file systems in user space (FUSE) as on macOS or Windows."""

import contextlib
import fcntl
import os
import shutil
import struct

from broker import RINGLOG, StartFailed
from storage import SmallDisk, copy_image, kcat, produce
from suite import TARGET, Skip, command, wait_until
from wire import Closed, Wire, batch, record

# From 64 files on, a checkpoint on a local disk uses syncfs.
PARTITIONS = 70
SETTINGS = {"ringlog.cores": "0", "num.partitions": "1"}
# After this ioctl, each access to an ext4 fails with EIO.
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)


def run(t):
    cases = [power_cuts, names_that_differ_in_case, many_cores, own_journal_disk, read_only_journal, copied_journal]
    for case in [*cases, failed_journal_disk, journal_in_memory, below_a_read_only_image]:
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
        broker.kill()
        image = broker.home / f"{name}.img"
        copy_image(disk.image, image)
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


def many_cores(broker, stack):
    """the journal and the reserve of 16 cores leave room for records on a volume of 160 MiB"""
    disk = SmallDisk(broker.home, 160)
    stack.callback(disk.remove)
    broker.data_dir = disk.mount / "data"
    broker.settings["ringlog.cores"] = f"{os.cpu_count()}-{os.cpu_count() + 15}"  # the machine lacks them, so the shards run unpinned
    records = batch([record(b"x" * 25_000)])
    with Wire(broker.start().address) as wire:
        assert wire.create_topic("spread", 16) == 0
        for number in range(400):
            wait_until(lambda number=number: wire.produce("spread", number % 16, records, -1)[0] == 0, f"room for batch {number}")
    sizes = [file.stat().st_size for file in broker.data_dir.glob("ringlog-journal/*/*.journal")]
    assert sizes and sum(sizes) <= 20 << 20, sizes


def own_journal_disk(broker, stack):
    """with the journal of 16 cores on its own disk, records survive a power cut, and a start without that disk is refused"""
    data, journal = (SmallDisk(broker.home / name, 400) for name in ["data-disk", "journal-disk"])
    stack.callback(data.remove)
    stack.callback(journal.remove)
    broker.data_dir = data.mount / "data"
    broker.settings["ringlog.journal.dir"] = str(journal.mount / "ringlog")
    broker.settings["ringlog.cores"] = f"{os.cpu_count()}-{os.cpu_count() + 15}"
    ringlog(broker.start(), "topic", "create", "spread", "--partitions", 16)
    lines = sorted(map(str, range(1000)))
    kcat(broker, "-P", "-t", "spread", "-K:", input="".join(f"{line}:{line}\n" for line in lines).encode())
    broker.kill()
    cuts = {disk: disk.image.with_name("cut.img") for disk in [data, journal]}
    for disk, image in cuts.items():
        copy_image(disk.image, image)
        command(["umount", "-l", disk.mount])
    command(["mount", "-o", "loop", cuts[data], data.mount])
    try:
        broker.start()
        raise AssertionError("the broker started without its journal")
    except StartFailed:
        assert "is missing, and may have had acknowledged records" in broker.output()
    command(["mount", "-o", "loop", cuts[journal], journal.mount])
    assert str(journal.mount) in command([RINGLOG, "log", "dump", broker.data_dir])[1]
    assert values(broker.start(), "spread") == lines
    assert broker.stop() == 0
    assert not (broker.data_dir / "ringlog-journal").exists() and not any((journal.mount / "ringlog").iterdir())


def crash_with_journal(broker, journals):
    """Returns the records of the topic `orders`."""
    broker.settings["ringlog.journal.dir"] = str(journals)
    lines = sorted(map(str, range(100)))
    produce(broker.start(), "orders", 0, lines)
    broker.kill()
    # No sync has covered the segment, so a power cut may leave it empty.
    os.truncate(broker.data_dir / "orders-0/00000000000000000000.log", 0)
    return lines


def read_only_journal(broker, stack):
    """a journal is replayed from a read-only mount at another path"""
    lines = crash_with_journal(broker, broker.home / "journals")
    rescued = mount(stack, broker.home / "rescued", "mount", "-o", "bind,ro", broker.home / "journals")
    broker.settings["ringlog.journal.dir"] = str(rescued)
    produce(broker.start(), "orders", 0, ["new"])
    assert str(rescued) not in broker.http("/metrics")[1], "the log directory still depends on that disk"
    assert values(broker, "orders") == [*lines, "new"] and broker.stop() == 0


def copied_journal(broker, _stack):
    """`log verify` judges a backup by its own journal, and not by that of its original"""
    backup = broker.home / "backup"
    crash_with_journal(broker, broker.home / "journals")
    for name in ["data", "journals"]:
        shutil.copytree(broker.home / name, backup / name)
    command([RINGLOG, "log", "verify", broker.data_dir])
    for problem in ["belongs to its original", "is missing"]:
        code, output, _ = command([RINGLOG, "log", "verify", backup / "data"], check=False)
        assert code == 1 and problem in output, output
        command([RINGLOG, "log", "verify", backup])
        command([RINGLOG, "log", "verify", backup / "data", backup / "journals"])
        assert broker.start().stop() == 0


def failed_journal_disk(broker, stack):
    """when the journal's disk fails for good, the broker saves the acknowledged records of 16 cores before it exits"""
    journal = SmallDisk(broker.home, 400)
    stack.callback(journal.remove)
    broker.settings["ringlog.journal.dir"] = str(journal.mount / "ringlog")
    broker.settings["ringlog.cores"] = f"{os.cpu_count()}-{os.cpu_count() + 15}"
    records, descriptor = batch([record(b"x")]), os.open(journal.mount, os.O_RDONLY)
    stack.callback(os.close, descriptor)
    with Wire(broker.start().address) as wire:
        assert wire.create_topic("spread", 16) == 0
        for number in range(48):
            wait_until(lambda number=number: wire.produce("spread", number % 16, records)[0] == 0, f"batch {number}")
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        with contextlib.suppress(Closed, OSError):
            assert wire.produce("spread", 0, records)[0] != 0
    wait_until(lambda: not broker.alive, "the broker's exit")
    journal.remove()
    (broker.data_dir / "ringlog-journal/external/lost").touch()
    assert len(values(broker.start(), "spread")) >= 48


def journal_in_memory(broker, stack):
    """a journal on tmpfs gets a warning, and the metrics have the size of its file system"""
    journals = mount(stack, broker.home / "memory", "mount", "-t", "tmpfs", "-o", "size=256m", "none") / "ringlog"
    broker.settings["ringlog.journal.dir"] = str(journals)
    broker.start()
    wait_until(lambda: f"a reboot loses acknowledged records dir={journals}" in broker.output(), "the warning")
    size = f'ringlog_log_directory_total_bytes{{directory="{journals}"}} {256 << 20}'
    wait_until(lambda: size in broker.http("/metrics")[1], "the size of the journal's disk")


def below_a_read_only_image(broker, stack):
    """a broker and its journal start on a mount point or a symbolic link in SquashFS, which has no fsync"""
    tree, volume, journals, image = (broker.home / name for name in ["tree", "volume", "journals", "system.img"])
    for folder in [tree / "mounted", tree / "journals", volume, journals]:
        folder.mkdir(parents=True)
    (tree / "linked").symlink_to(volume)
    command(["mksquashfs", tree, image, "-quiet"])
    system = mount(stack, broker.home / "system", "mount", "-o", "loop,ro", image)
    command(["mount", "--bind", volume, system / "mounted"])
    command(["mount", "--bind", journals, system / "journals"])
    broker.settings["ringlog.journal.dir"] = str(system / "journals")
    for name in ["mounted", "linked"]:
        broker.data_dir = system / name
        produce(broker.start(), "orders", 0, [name])
        assert name in values(broker, "orders") and broker.stop() == 0
