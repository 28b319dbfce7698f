"""A busy partition writes its segments over deleted ones. Clients and Kafka's tools see only its own records."""

import contextlib
import itertools
import json
import shutil

from broker import TARGET, java
from shell import Shell
from storage import SmallDisk, copy_image, kcat, metric, tool
from suite import Skip, command, wait_until

SEGMENT_BYTES = 1 << 20
VALUE_BYTES = 20_000
SETTINGS = {"ringlog.journal.file.bytes": str(4 << 20), "ringlog.journal.file.count": "2", "num.partitions": "1",
            "log.segment.bytes": str(SEGMENT_BYTES), "log.retention.bytes": str(2 * SEGMENT_BYTES),
            "log.retention.check.interval.ms": "50", "log.segment.delete.delay.ms": "0"}


def record(offset):
    return f"{offset:010}" * (VALUE_BYTES // 10)


class Stream:
    """One partition whose records tell their offsets."""

    def __init__(self, broker):
        self.broker, self.end = broker, 0

    def produce(self, count):
        text = "".join(record(offset) + "\n" for offset in range(self.end, self.end + count))
        kcat(self.broker, "-P", "-t", "busy", "-p", "0", "-X", "batch.size=65536", "-X", "enable.idempotence=true", input=text.encode())
        self.end += count

    def produce_until_reused(self, directory):
        """Ends with records that only receipts of the journal vouch for."""
        def has_receipt():
            before = metric(self.broker, "journal_receipted_bytes_total")
            self.produce(10)
            return metric(self.broker, "journal_receipted_bytes_total") > before and (directory / "ringlog-reused-segment").exists()
        wait_until(has_receipt, "a segment is reused")

    def check(self, read):
        """Retention has left more than one segment."""
        first = self.end - SEGMENT_BYTES // VALUE_BYTES
        assert read(first) == [record(offset) for offset in range(first, self.end)], f"other records {read.__name__}"

    def by_kcat(self, first):
        return kcat(self.broker, "-C", "-t", "busy", "-p", "0", "-o", str(first), "-e", "-q", "-X", "check.crcs=true")[1].splitlines()

    def by_dump(self, first):
        """Reads the files, without a broker."""
        arguments = ["log", "dump", "--records", "--json", "--from", str(first), self.broker.data_dir / "busy-0"]
        lines = map(json.loads, command([self.broker.ringlog_command()[0], *arguments])[1].splitlines())
        return [record["value"] for line in lines for record in line.get("content", [])]

    def by_java(self, first):
        return tool(self.broker, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--topic", "busy", "--partition", "0",
                    "--offset", first, "--max-messages", self.end - first).splitlines()


def run(t):
    if TARGET == "kafka":
        with t.case("reuse"):
            raise Skip("Kafka reuses no segment")
        return
    broker = t.broker(SETTINGS, start=False)
    # The folder for temporary files may be on a file system that does not write in place.
    disk = SmallDisk(broker.home, 512)
    try:
        broker.data_dir = disk.mount / "data"
        cases(t, broker.start(), disk)
    finally:
        broker.kill()
        disk.remove()
    if t.pace == "quick":  # the gate must pass on older kernels
        return
    with t.case("on a disk with sectors of 8 KiB, the records of a reused segment survive a power cut"), contextlib.ExitStack() as stack:
        large_sectors(t.broker(SETTINGS, start=False), stack)


def large_sectors(broker, stack):
    """Such a disk rejects direct writes of 4 KiB, which then go through the page cache."""
    def mount(image):
        code, device = command(["losetup", "--find", "--show", "--sector-size", "8192", image], check=False)[:2]
        if code == 0:
            stack.callback(command, ["losetup", "--detach", device.strip()])
        image.with_suffix("").mkdir()
        if code != 0 or command(["mount", device.strip(), image.with_suffix("")], check=False)[0] != 0:
            raise Skip("ext4 has blocks larger than a page from Linux 6.19 on")
        stack.callback(command, ["umount", "-l", image.with_suffix("")])
        stack.callback(broker.kill)
        broker.data_dir = image.with_suffix("") / "data"

    image, cut = broker.home / "large.img", broker.home / "cut.img"
    command(["truncate", "--size=512M", image])
    command(["mkfs.ext4", "-q", "-F", "-b", "8192", image])
    mount(image)
    stream = Stream(broker.start())
    stream.produce_until_reused(broker.data_dir / "busy-0")
    broker.kill()
    copy_image(image, cut)
    mount(cut)
    broker.start()
    stream.check(stream.by_kcat)


def cases(t, broker, disk):
    directory = broker.data_dir / "busy-0"
    stream = Stream(broker)

    with t.case("consumers get exactly the records of a reused segment, also after kill -9, and so does log dump"):
        stream.produce_until_reused(directory)
        stream.check(stream.by_kcat)
        stream.produce(3)
        broker.kill()
        stream.check(stream.by_dump)
        broker.start()
        stream.check(stream.by_kcat)
        stream.check(stream.by_java)

    with t.case("the space of deleted segments comes back when the disk fills"):
        wait_until(lambda: stream.produce_until_reused(directory) or metric(broker, "log_directory_reusable_bytes"), "space waits")
        wait_until(lambda: stream.produce_until_reused(directory) or Shell(broker.bootstrap).json("cluster log-dirs")[0]["usage"]["spares"],
                   "log-dirs to count the spares")
        command(["fallocate", "-l", "250M", disk.mount / "other"])
        wait_until(lambda: metric(broker, "log_directory_reusable_bytes") == 0, "nothing waits for reuse")
        wait_until(lambda: not [*directory.glob("*.deleted"), *directory.glob("ringlog-reused-segment")], "the old blocks are free")
        stream.check(stream.by_kcat)
        (disk.mount / "other").unlink()

    with t.case("after a clean stop, Kafka's tool finds each offset once and nothing else"):
        stream.produce_until_reused(directory)
        broker.stop()
        assert not (directory / "ringlog-reused-segment").exists()
        segments = ",".join(str(path) for path in sorted(directory.glob("*.log")))
        lines = command(java("tools-4.3.1", "org.apache.kafka.tools.DumpLogSegments", "--files", segments))[1].splitlines()
        batches = [line.split() for line in lines if not line.startswith(("Dumping ", "Log starting offset"))]
        assert all(words[0] == "baseOffset:" and words[-1] == "true" for words in batches), lines
        assert all(int(last[3]) + 1 == int(words[1]) for last, words in itertools.pairwise(batches)), lines
        assert int(batches[-1][3]) + 1 == stream.end

    with t.case("a stop after a crash ends the reuse of a log that no journal names and nobody has opened"):
        broker.start()
        stream.produce_until_reused(directory)
        broker.kill()
        shutil.rmtree(broker.data_dir / "ringlog-journal")
        broker.start()
        broker.stop()
        assert not (directory / "ringlog-reused-segment").exists()
