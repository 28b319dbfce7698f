"""10,000 partitions: an unused partition costs almost nothing, also after it was used."""

import subprocess
import time

from broker import TARGET
from storage import admin, consume, metric, produce
from suite import TIMEOUT_SECONDS, Skip, command, wait_until

COUNT = 10_000
# The target is 4 KiB in a release build. This limit allows for any build and any allocator.
BYTES_EACH_MAX = 8 << 10
DESCRIPTORS_MAX = 24
SHARDS = 32
# The timers of an idle shard fire a few times a second. A shard that polls, or that wakes the others, is far above this.
IDLE_WAKES_PER_SECOND_MAX = 20
# Long lines, because kcat reads its input in large blocks and would hold back short ones.
SLOW = [f"slow {i} " + "x" * 9000 for i in range(4)]


def partition_dirs(broker, topic):
    return sorted(path.name for path in broker.data_dir.glob(f"{topic}-*") if path.name.count(".") == 0)


def run(t):
    if TARGET == "kafka":
        with t.case("many partitions"):
            raise Skip("these limits are ringlog's")
        return
    broker = t.broker({"ringlog.log.idle.ms": "2000"})
    rss, descriptors = broker.rss_bytes(), broker.descriptors()

    def is_cheap(what):
        grown = broker.rss_bytes() - rss
        t.note(f"{what}: {grown / COUNT:.0f} bytes a partition, {broker.descriptors() - descriptors} more descriptors")
        assert grown < COUNT * BYTES_EACH_MAX, f"{grown} bytes"
        assert broker.descriptors() - descriptors < DESCRIPTORS_MAX, broker.descriptors()

    with t.case("10,000 partitions are created without files, descriptors or much memory"):
        assert admin(broker, "create", "many", str(COUNT)) == ["done"]
        is_cheap("created")
        assert partition_dirs(broker, "many") == []
        assert metric(broker, "partitions") >= COUNT

    with t.case("10,000 partitions exist after the restart, at the same cost"):
        broker.restart()
        t.note(f"ready again after {broker.ready_seconds * 1000:.0f} ms")
        is_cheap("restarted")
        assert metric(broker, "partitions_open") == 0
        assert partition_dirs(broker, "many") == []

    with t.case("only used partitions get a log"):
        for partition in [0, 17, COUNT - 1]:
            produce(broker, "many", partition, [f"{partition} {i}" for i in range(100)])
        assert partition_dirs(broker, "many") == ["many-0", "many-17", f"many-{COUNT - 1}"]
        assert consume(broker, "many", 17) == [f"17 {i}" for i in range(100)]

    with t.case("the ends of closed and of unused logs are told without opening them"):
        # kcat asks with the isolation level of its consumer
        ask = ["kcat", "-Q", "-b", broker.bootstrap, "-X", "isolation.level=read_uncommitted", "-t", "many:17:-1", "-t", "many:18:-1"]
        # The gauge falls when a close begins, and a request during its fsyncs opens the log again. The next close has nothing to write.
        for _ in range(2):
            wait_until(lambda: metric(broker, "partitions_open") == 0, "all logs to be closed")
            assert sorted(command(ask)[1].splitlines()) == ["many [17] offset 100", "many [18] offset 0"]
        assert metric(broker, "partitions_open") == 0 and len(partition_dirs(broker, "many")) == 3

    with t.case("an idle log is closed, and opened again on use"):
        is_cheap("idle again")
        produce(broker, "many", 17, ["one more"])
        assert consume(broker, "many", 17) == [f"17 {i}" for i in range(100)] + ["one more"]

    with t.case("a reopened log knows the sequence of a producer that paused"):
        producer = subprocess.Popen(["kcat", "-b", broker.bootstrap, "-P", "-t", "many", "-p", "5", "-X", "enable.idempotence=true",
                                     "-X", "linger.ms=1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            before = metric(broker, "topic_messages_in_total")
            for number, line in enumerate(SLOW):
                producer.stdin.write(f"{line}\n".encode())
                producer.stdin.flush()
                # wait for the line before it, because kcat holds back the last one. An open log is no proof: it may be closed again by now.
                wait_until(lambda appended=before + number: metric(broker, "topic_messages_in_total") >= appended, "the records to be appended")
                wait_until(lambda: metric(broker, "partitions_open") == 0, "the log to be closed")
            _, err = producer.communicate(timeout=TIMEOUT_SECONDS)
        finally:
            producer.kill()
            producer.wait()
        assert producer.returncode == 0, err.decode()
        assert consume(broker, "many", 5) == SLOW

    with t.case("kill -9 while most partitions are unopened: no record is lost"):
        produce(broker, "many", 42, [f"42 {i}" for i in range(50)])
        broker.kill()
        broker.start()
        t.note(f"ready again after {broker.ready_seconds * 1000:.0f} ms")
        assert consume(broker, "many", 42) == [f"42 {i}" for i in range(50)]
        assert consume(broker, "many", 5) == SLOW
        # the broker recovers the logs of the crash without a request, and closes them again
        wait_until(lambda: metric(broker, "partitions_open") == 0, "all logs to be closed")
        assert broker.stop() == 0
        assert (broker.data_dir / ".kafka_cleanshutdown").exists(), "the stop was not clean"
        broker.start()

    with t.case("retention also runs for closed logs"):
        settings = {"ringlog.log.idle.ms": "1000", "log.retention.check.interval.ms": "1000", "log.retention.ms": "15000",
                    "log.segment.delete.delay.ms": "100"}
        brief = t.broker(settings)
        produce(brief, "brief", 0, [f"gone {i}" for i in range(10)])
        wait_until(lambda: metric(brief, "partitions_open") == 0, "the log to be closed")
        log = brief.data_dir / "brief-0"
        wait_until(lambda: sum(path.stat().st_size for path in log.glob("*.log")) == 0, "the records to be deleted")
        assert consume(brief, "brief", 0) == []
        produce(brief, "brief", 0, ["new"])
        assert consume(brief, "brief", 0) == ["new"]

    with t.case("a topic of 10,000 partitions is deleted"):
        assert admin(broker, "delete", "many") == ["done"]
        wait_until(lambda: partition_dirs(broker, "many") == [], "the deletion of the directories")
        wait_until(lambda: metric(broker, "partitions") < COUNT, "the removal of the partitions")

    with t.case("32 idle shards write nothing and seldom wake up"):
        # a shard whose core does not exist runs unpinned
        wide = t.broker({"ringlog.cores": f"0-{SHARDS - 1}"})
        produce(wide, "wide", 0, ["one"])
        began = time.monotonic()
        sleeps, writes = metric(wide, "reactor_sleeps_total"), metric(wide, "journal_writes_total")
        time.sleep(2)
        sleeps = metric(wide, "reactor_sleeps_total") - sleeps
        # a slow machine lowers this rate
        rate = sleeps / SHARDS / (time.monotonic() - began)
        t.note(f"{rate:.1f} wake-ups a second for each shard, {wide.rss_bytes() >> 20} MiB")
        assert rate < IDLE_WAKES_PER_SECOND_MAX, rate
        assert metric(wide, "journal_writes_total") == writes
