"""Recent records: several consumers read them from the broker's memory, while the broker reuses that memory for newer ones."""

import os
from concurrent.futures import ThreadPoolExecutor

from broker import TARGET
from storage import consume, kcat, metric, produce, tool
from suite import wait_until

# Room for one topic of this suite on each core, and not for two.
CACHE_BYTES = (48 << 20) * len(os.sched_getaffinity(0))
RECORDS = 3000


def records(topic):
    """24 MB, in which no two records have the same text."""
    return [f"{topic}{number:07}" * 1000 for number in range(RECORDS)]


def by_kcat(broker, topic):
    return consume(broker, topic, 0)


def by_java(broker, topic):
    return tool(broker, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--topic", topic, "--partition", "0", "--offset", "earliest",
                "--max-messages", RECORDS).splitlines()


def follow(broker, pool, topic):
    """Produces the records while three consumers wait at the end of the topic. Returns what each of them got."""
    first, *others = records(topic)
    produce(broker, topic, 0, [first])
    before = metric(broker, "read_bytes_total") if TARGET != "kafka" else None
    readers = [pool.submit(kcat, broker, "-C", "-t", topic, "-p", "0", "-o", "beginning", "-c", str(RECORDS), "-q") for _ in range(3)]
    if before is not None:
        wait_until(lambda: metric(broker, "read_bytes_total") >= before + 3 * len(first), "three consumers have the first record")
    produce(broker, topic, 0, others)
    return [reader.result()[1].splitlines() for reader in readers]


def return_to_backlog(broker, read):
    first, *others = records("a")
    produce(broker, "a", 0, [first])
    assert by_kcat(broker, "a") == [first]
    wait_until(lambda: metric(broker, "partitions_open") == 0, "the idle log is closed")
    produce(broker, "a", 0, others)
    produce(broker, "later", 0, [first])
    wait_until(lambda: metric(broker, "partitions_open") == 1, "only the log with a backlog is open")
    assert read(broker, "a") == records("a"), "other records"
    # The first small batches may be in the page cache instead.
    assert metric(broker, 'read_bytes_total{.*"file"}') < 1 << 20
    broker.stop()


def run(t):
    is_ringlog = TARGET != "kafka"
    broker = t.broker({"ringlog.cache.bytes": str(CACHE_BYTES)} if is_ringlog else None)

    with t.case("consumers that follow a topic get its records from memory"), ThreadPoolExecutor(3) as pool:
        assert follow(broker, pool, "a") == [records("a")] * 3, "other records"
        if is_ringlog:
            assert metric(broker, 'read_bytes_total{.*"memory"}') > metric(broker, 'read_bytes_total{.*"file"}')

    with t.case("consumers that come later get the same records"):
        for read in [by_kcat, by_kcat, by_java]:
            assert read(broker, "a") == records("a"), f"other records {read.__name__}"

    with t.case("consumers get their records while newer ones take the memory"), ThreadPoolExecutor(6) as pool:
        for old, new in zip("abcd", "bcde", strict=True):
            readers = [pool.submit(by_kcat, broker, old) for _ in range(3)]
            assert follow(broker, pool, new) == [records(new)] * 3, f"other records in {new}"
            assert all(reader.result() == records(old) for reader in readers), f"other records in {old}"
        if is_ringlog:
            assert 0 < metric(broker, "cache_memory_bytes") <= CACHE_BYTES * 1.25

    if is_ringlog:
        for read in [by_kcat, by_java]:
            with t.case(f"a consumer that returns gets its backlog from memory, although logs close when idle ({read.__name__})"):
                return_to_backlog(t.broker({"ringlog.log.idle.ms": "500"}), read)

    with t.case("the files have the same records after kill -9"):
        broker.kill()
        broker.start()
        for topic in "abcde":
            assert by_kcat(broker, topic) == records(topic), f"other records in {topic}"
