"""Replays from a bucket that is slow, away, damaged or limited, and by many consumers at once."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from reader_wire import BULK_BYTES, KAFKA_STORAGE_ERROR, MIB, Client, after_bulk, bulk, downloads, repeated_bytes, tiered
from shell import Shell
from suite import command, wait_until
from wire import CORRUPT_MESSAGE

PER_MIB = MIB // BULK_BYTES
QUOTA = "remote.log.manager.fetch.max.bytes.per.second"


def run(t, broker, client, place):
    slow_bucket(t, broker, client, place.proxy)
    large_requests(t, broker, client, place.proxy)
    many_partitions(t, client, place.proxy)
    many_consumers(t, broker, client, place.proxy)
    damage(t, broker, client, place)
    outage(t, client, place.proxy)
    quota(t, broker, client)


def metric(broker, name):
    return next(float(line.split()[1]) for line in broker.http("/metrics")[1].splitlines() if line.startswith(f"ringlog_{name}{{"))


def slow_bucket(t, broker, client, proxy):
    with t.case("requests take longer than the consumer waits: it advances, and no chunk is downloaded twice"):
        client.fill("slow", 6 * PER_MIB, 3 * PER_MIB)
        proxy.delay = 0.25 if t.pace == "quick" else 2
        try:
            _, out, _ = command(["kcat", "-b", broker.bootstrap, "-C", "-t", "slow", "-o", "beginning", "-e", "-q", "-f", "%o\n",
                                 "-X", "fetch.wait.max.ms=100", "-X", "check.crcs=true"])
        finally:
            proxy.heal()
        assert out.split() == [str(offset) for offset in range(6 * PER_MIB + 1)], out
        assert repeated_bytes(downloads(proxy, "slow")) == 0, downloads(proxy, "slow")


def large_requests(t, broker, client, proxy):
    with t.case("a fast consumer's requests grow to whole parts: it gets every batch intact, and no byte is downloaded twice"):
        client.fill("large", 80 * PER_MIB, 80 * PER_MIB)
        proxy.delay = 0.2
        try:
            _, out, _ = command(["kcat", "-b", broker.bootstrap, "-C", "-t", "large", "-o", "beginning", "-e", "-q", "-f", "%o\n",
                                 "-X", "check.crcs=true", "-X", "queued.max.messages.kbytes=200000"])
        finally:
            proxy.heal()
        assert out.split() == [str(offset) for offset in range(80 * PER_MIB + 1)], out
        ranges = downloads(proxy, "large")
        assert repeated_bytes(ranges) == 0, ranges
        t.note(f"{sum(first % (8 * MIB) == 0 and last + 1 - first == 8 * MIB for _, first, last in ranges)} of {len(ranges)} requests were parts")


def many_partitions(t, client, proxy):
    count, size, max_bytes, hot = 20 if t.pace == "quick" else 200, 4000, 30_000, ("hot", 0)
    with t.case(f"a fetch of {count} remote partitions and a hot one: all advance within fetch.max.bytes, and the hot one never waits"):
        client.fill("wide", 4, 4, count, size)
        client.create("hot", {})
        positions = {("wide", partition): 0 for partition in range(count)} | {hot: 0}

        def step():
            """As clients do, it moves the partitions that had records to the end."""
            client.append("hot", [bulk(size)])
            fetched = client.fetch_all(positions, max_wait_ms=600_000, max_bytes=max_bytes)
            assert fetched[hot].records, "the hot partition has to wait"
            assert sum(len(one.records) for one in fetched.values()) <= max_bytes
            for key, one in fetched.items():
                if any(one):
                    positions[key] = after_bulk(one, positions.pop(key), size)
                if key != hot and positions[key] >= 4:
                    del positions[key]
            return len(positions) == 1

        with proxy.hang("GET", r"/wide-.*\.log$") as fault:
            wait_until(lambda: step() or fault.hits >= 20, "the downloads of 20 partitions at once")
        wait_until(step, "all partitions", every=0)


def many_consumers(t, broker, client, proxy):
    mib = 32 if t.pace == "quick" else 256
    with t.case(f"ten consumers replay {mib} MiB together, with one request for 4 MiB"), ExitStack() as stack:
        client.fill("shared", mib * PER_MIB, mib * PER_MIB // 2)
        consumers = [stack.enter_context(Client(broker.address)) for _ in range(10)]
        for offset in range(0, mib * PER_MIB, PER_MIB):
            for consumer in consumers:
                consumer.replay("shared", range(offset, offset + PER_MIB))
        ranges = downloads(proxy, "shared")
        # The first requests are small, and so are the last ones of a segment.
        assert repeated_bytes(ranges) == 0 and len(ranges) <= mib // 4 + 8, ranges


def damage(t, broker, client, place):
    def key(partition, ending):
        """The key of an object of the first segment."""
        return place.keys(rf"/damaged-[^/]+/{partition}/.*{ending}$")[0]

    def named(*words):
        wait_until(lambda: any(all(word in line for word in words) for line in broker.output().splitlines()), f"a line with {words}")

    def error(partition, offset):
        return client.outcome("damaged", offset, partition).error

    size, before = 1000, {}
    with t.case("a flipped bit in a segment costs one batch, with an error that names the object"):
        client.fill("damaged", 10, 5, 4, size)
        before = place.list()
        place.flip(key(0, "log"))
        assert after_bulk(client.outcome("damaged", 0), 0, size) == 2
        assert error(0, 2) == CORRUPT_MESSAGE
        client.replay("damaged", range(3, 11), 0, size)
        named(key(0, "log"), "is damaged")

    with t.case("damaged indexes and a removed object cost their segment, and a damaged manifest the remote part"):
        removed = key(3, "log")
        sound = {name: place.flip(name) for name in [key(1, "indexes"), key(2, "manifest.json")]} | {removed: place.get(removed)}
        place.delete(removed)
        for partition, name, readable in zip([1, 2, 3], sound, [5, 10, 5], strict=True):
            assert error(partition, 0) == CORRUPT_MESSAGE
            named(name, "is missing" if name == removed else "is damaged")
            client.replay("damaged", range(readable, 11), partition, size)
        assert {name for name in before if "/damaged-" in name} - set(place.list()) == {removed}

        for name, body in sound.items():
            place.put(name, body)
        for partition in [1, 2, 3]:
            wait_until(lambda partition=partition: error(partition, 0) == 0, "the repaired objects to be read")


def outage(t, client, proxy):
    with t.case("while the bucket is away a consumer gets empty answers or a storage error, and then continues"):
        client.fill("away", 4, 2, size=1000)

        def fetch():
            fetched = client.fetch_all({("away", 0): 0})["away", 0]
            assert fetched.error in (0, KAFKA_STORAGE_ERROR), fetched
            return fetched

        with proxy.outage("GET", "/away-") as fault:
            wait_until(lambda: not fetch().records and fault.hits >= 2, "two attempts")
            if t.pace != "quick":
                wait_until(lambda: fetch().error, "the error")
        assert after_bulk(wait_until(lambda: (fetched := fetch()).records and fetched, "records"), 0, 1000) > 0


def quota(t, broker, client):
    rate, mib, shell = 4 * MIB, 8, Shell(broker.bootstrap)
    with t.case("the fetch quota holds inside one segment, without errors"):
        client.fill("limited", mib * PER_MIB, mib * PER_MIB)
        shell.text(f"config set --broker default {QUOTA}={rate}")
        began = time.monotonic()
        client.replay("limited", range(mib * PER_MIB))
        seconds = time.monotonic() - began
        # The last request is paid after its download. A slow machine cannot fail this.
        assert (mib - 2.5) * MIB / seconds <= rate, f"{mib} MiB in {seconds:.2f} s"
        t.note(f"{mib} MiB in {seconds:.2f} s with a quota of {rate // MIB} MiB/s")


def little_memory(t, place):
    count, limit = 24 if t.pace == "quick" else 200, 10 * MIB
    broker = t.broker(place.settings | {"ringlog.cache.bytes": str(16 * MIB), "ringlog.cores": str(min(os.sched_getaffinity(0)))})
    with t.case(f"{count} consumers replay different partitions in little memory: all finish, and little is downloaded twice"):
        with Client(broker.address) as client:
            client.fill("apart", 2 * PER_MIB, 2 * PER_MIB, count)

        def replay(partition):
            with Client(broker.address) as consumer:
                consumer.replay("apart", range(2 * PER_MIB), partition)

        with ThreadPoolExecutor(count) as pool:
            replays, samples = [pool.submit(replay, partition) for partition in range(count)], []
            wait_until(lambda: samples.append(metric(broker, "remote_read_memory_bytes")) or all(one.done() for one in replays), "the replays")
        for one in replays:
            one.result()
        assert max(samples) <= limit, max(samples)
        assert metric(broker, "remote_download_bytes_total") <= 1.5 * count * 2 * MIB

    with t.case("a batch that is larger than that memory is read"), Client(broker.address) as client:
        size = limit + MIB
        client.create("huge", tiered(size + 1000) | {"max.message.bytes": str(size + 1000)})
        command(["kcat", "-b", broker.bootstrap, "-P", "-t", "huge", "-X", f"message.max.bytes={2 * size}"], input=b"x" * size)
        client.append("huge", [bulk()])
        client.await_remote("huge", 1)
        assert client.outcome("huge", 0).records.count(b"x") >= size
    broker.remove()
