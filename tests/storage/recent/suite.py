"""Recent records: several consumers read them from the broker's memory, while the broker reuses that memory for newer ones."""

import os
from concurrent.futures import ThreadPoolExecutor

from broker import TARGET
from storage import consume, metric, produce, tool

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


def run(t):
    is_ringlog = TARGET != "kafka"
    broker = t.broker({"ringlog.cache.bytes": str(CACHE_BYTES)} if is_ringlog else None)

    with t.case("one consumer after the other gets the same records from memory"):
        produce(broker, "a", 0, records("a"))
        for read in [by_kcat, by_kcat, by_java]:
            assert read(broker, "a") == records("a"), f"other records {read.__name__}"
        if is_ringlog:
            assert metric(broker, 'read_bytes_total{.*"memory"}') > metric(broker, 'read_bytes_total{.*"file"}')

    with t.case("consumers get their records while newer ones take the memory"), ThreadPoolExecutor(3) as pool:
        for old, new in zip("abcd", "bcde", strict=True):
            readers = [pool.submit(by_kcat, broker, old) for _ in range(3)]
            produce(broker, new, 0, records(new))
            assert all(reader.result() == records(old) for reader in readers), f"other records in {old}"
        if is_ringlog:
            assert 0 < metric(broker, "cache_memory_bytes") <= CACHE_BYTES * 1.25

    with t.case("the files have the same records after kill -9"):
        broker.kill()
        broker.start()
        for topic in "abcde":
            assert by_kcat(broker, topic) == records(topic), f"other records in {topic}"
