"""Measures the figures of mirrors. It asserts no time.

The arguments choose rows; RINGLOG_TEST_GB changes the size of the first copy, and RINGLOG_TEST_WINDOW_MB the TCP window of `distant`."""

import functools
import json
import os
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from broker import free_port, java
from cluster import STEADY, Cluster
from distance import Distance
from lab import Lab, Scene
from storage import metric
from suite import Suite
from waiting import SECONDS, same
from wire import batch, batches, record

RECORD_BYTES, PARTITIONS, ROUNDS = 1024, 6, 3
RECORDS = int(float(os.environ.get("RINGLOG_TEST_GB", "1")) * 1e9) // RECORD_BYTES
RATE, BATCH_RECORDS, LAG_SECONDS, IDLE_SECONDS = 10_000, 100, 20, 15
# The compiler and the collector that Kafka's own scripts choose.
JVM = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC"]
# MirrorMaker is timed from this share of the records on, so that its start and the first work of its compiler do not count.
WARM_UP = 0.2
# The default stands for hosts whose socket buffers are tuned for the distance. Linux allows a sender 4 MB unless it is tuned.
ROUND_TRIP_SECONDS, WINDOW_BYTES = 0.07, int(float(os.environ.get("RINGLOG_TEST_WINDOW_MB", "32")) * (1 << 20))


def listed(values, digits=0):
    return f"{statistics.median(values):.{digits}f} of {[round(value, digits or None) for value in values]}"


def kafka():
    settings = {"default.replication.factor": 1, "offsets.topic.replication.factor": 1, "auto.create.topics.enable": "false"}
    return Cluster(nodes=1, target="kafka", jvm=JVM, settings=settings)


def ringlog(scene, count=1, settings=None, voters=None):
    """With the link's default intervals, unlike the clusters of the suite."""
    return scene.start(Cluster("quorum", nodes=count, voters=voters, settings=STEADY | {"default.replication.factor": count} | (settings or {})))


def fill(side, topic, records, batch_records=64):
    side.run("bench", "produce", "--topic", topic, "--records", records, "--record-bytes", RECORD_BYTES, "--batch-records", batch_records)


def poll(check, explain):
    """Unlike `eventually` it does not slow down, which would blur a time."""
    end = time.monotonic() + SECONDS
    while not (result := check()):
        assert time.monotonic() < end, f"waited {SECONDS} s: {explain()}"
        time.sleep(0.02)
    return result


def await_records(side, count, explain):
    """Returns the time and the number of records, when the topic `copy` of a single broker has at least so many."""
    with side.wire() as wire:
        def reached():
            found = sum(max(wire.latest_offset("copy", index)[1], 0) for index in range(PARTITIONS))
            return found >= count and (time.monotonic(), found)

        return poll(reached, explain)


def await_caught_up(link, partition_count):
    def is_caught_up():
        [status] = link.target.json("mirror", "status", link.name)["links"]
        same(sum(topic["partition_count"] for topic in status["topics"]), partition_count)
        same([status["lag_records"], status["is_partial"]], [0, False])

    link.wait(is_caught_up, "the first copy")


def by_mirror(scene, source, total):
    """Records per second, from the start of `mirror create`."""
    link = scene.link(source, ringlog(scene), "copy")
    began = time.monotonic()
    link.create()
    return total / (await_records(link.target, total, link.explain)[0] - began)


def warm_rate(target, total, explain):
    """Records per second after the warm-up."""
    (began, first), (ended, _) = (await_records(target, count, explain) for count in [WARM_UP * total, total])
    assert first < total, "the copy has ended within its warm-up: raise RINGLOG_TEST_GB"
    return (total - first) / (ended - began)


def by_warm_mirror(scene, source, total):
    link = scene.link(source, ringlog(scene), "copy")
    with ThreadPoolExecutor(1) as pool:  # the copy begins before the command returns
        pool.submit(link.create)
        return warm_rate(link.target, total, link.explain)


def assign(pair, replicas):
    plan = pair.nodes[0].home / "plan.json"
    plan.write_text(json.dumps({"partitions": [{"topic": "copy", "partition": index, "replicas": replicas} for index in range(PARTITIONS)]}))
    pair.run("reassign", "--from", plan, "--execute", "--no-wait")
    poll(lambda: all(found.replicas == sorted(found.isr) == replicas for found in pair.partitions("copy").values()), lambda: pair.partitions("copy"))


def by_follower(_, pair, total):
    """Records per second, from the start of `reassign` until the new replicas are in sync."""
    began = time.monotonic()
    assign(pair, [1, 2])
    seconds = time.monotonic() - began
    assign(pair, [1])
    return total / seconds


def by_mirrormaker(scene, source, total, fetch_bytes=4 << 20):
    """Records per second of MirrorMaker's connector in a standalone worker, with a task for each partition and no other duty."""
    target = ringlog(scene)
    target.create("copy", PARTITIONS)
    home, unchanged = target.nodes[0].home, "org.apache.kafka.connect.converters.ByteArrayConverter"
    files = {
        home / "worker.properties": {
            "bootstrap.servers": target.bootstrap, "listeners": f"http://127.0.0.1:{free_port()}", "plugin.discovery": "service_load",
            "offset.storage.file.filename": home / "offsets", "key.converter": unchanged, "value.converter": unchanged,
            "header.converter": unchanged, "producer.batch.size": 512 << 10, "producer.linger.ms": 20, "producer.send.buffer.bytes": -1,
            "producer.max.in.flight.requests.per.connection": 5, "producer.enable.idempotence": "true"},
        home / "connector.properties": {
            "name": "copy", "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "tasks.max": PARTITIONS,
            "source.cluster.alias": "old", "source.cluster.bootstrap.servers": source.bootstrap, "topics": "copy",
            "target.cluster.alias": "new", "target.cluster.bootstrap.servers": target.bootstrap, "replication.factor": 1,
            "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy", "sync.topic.acls.enabled": "false",
            "sync.topic.configs.enabled": "false", "emit.offset-syncs.enabled": "false", "source.consumer.max.poll.records": 4000,
            "source.consumer.max.partition.fetch.bytes": fetch_bytes, "source.consumer.receive.buffer.bytes": -1},
    }
    for path, properties in files.items():
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    line, log = java("tools-4.3.1+mirrormaker", "org.apache.kafka.connect.cli.ConnectStandalone", *files), home / "mirrormaker.txt"
    # The parallel collector is made for throughput.
    line = ["java", "-Xms1G", "-Xmx1G", "-XX:+UseParallelGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", *line[line.index("-cp"):]]
    with open(log, "wb") as output, subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as worker:
        try:
            return warm_rate(target, total, lambda: log.read_text()[-2000:])
        finally:
            worker.kill()


def copy(scene):
    """Each copy goes to one empty ringlog broker."""
    source, pair = scene.start(kafka()), ringlog(scene, 2, voters=1)
    source.create("copy", PARTITIONS)
    pair.run("topic", "create", "copy", "--replica-assignment", ",".join(["1"] * PARTITIONS))
    totals = {}
    for side in [source, pair]:
        fill(side, "copy", RECORDS)
        totals[side] = sum(side.end("copy", index) for index in range(PARTITIONS))
    # Each pair reads the same source: Kafka serves from the page cache, and ringlog from its disk.
    ways = {"mirror of Kafka": (by_mirror, source), "MirrorMaker 2": (by_mirrormaker, source),
            "mirror of ringlog": (by_mirror, pair), "follower": (by_follower, pair)}
    compare(scene, ways, totals)


def distant(scene):
    """Both copiers run beside ringlog, and neither's warm-up counts. Each task of MirrorMaker fetches as much as the mirror's largest fetch."""
    cluster = kafka()
    distance = Distance(cluster[1].address, WINDOW_BYTES)
    scene.callback(distance.close)
    cluster[1].settings |= {"advertised.listeners": f"PLAINTEXT://{distance.bootstrap}", "socket.send.buffer.bytes": -1}
    source = scene.start(cluster)
    fill(source, source.create("copy", PARTITIONS), RECORDS)
    totals = {source: sum(source.end("copy", index) for index in range(PARTITIONS))}
    source.bootstrap, distance.round_trip_seconds = distance.bootstrap, ROUND_TRIP_SECONDS
    print(f"round trip to Kafka: {ROUND_TRIP_SECONDS * 1000:.0f} ms; window of a connection: {WINDOW_BYTES / (1 << 20):g} MiB")
    tuned = functools.partial(by_mirrormaker, fetch_bytes=16 << 20)
    compare(scene, {"mirror of Kafka": (by_warm_mirror, source), "MirrorMaker 2": (tuned, source)}, totals)


def compare(scene, ways, totals):
    """Prints the throughput of each way, and the ratio of each pair of ways."""
    rates = {name: [] for name in ways}
    for _ in range(ROUNDS):
        for name, (way, side) in ways.items():
            os.sync()
            with Scene(scene.lab, "copy") as turn:
                rates[name].append(way(turn, side, totals[side]) * RECORD_BYTES / 1e6)
    for name, found in rates.items():
        print(f"first copy of {RECORDS * RECORD_BYTES / 1e9:.1f} GB, {name}, MB/s: {listed(found)}")
    for ours, other in zip(list(ways)[::2], list(ways)[1::2], strict=True):
        print(f"{ours} / {other}: {listed([a / b for a, b in zip(rates[ours], rates[other], strict=True)], 2)}")


def lag(scene):
    """From Kafka to three replicas. One clock times the acknowledgement of each batch and its arrival at a consumer of the mirror."""
    source, target = scene.start(kafka()), ringlog(scene, 3)
    topic, group = source.create("lag", PARTITIONS), "lag-group"
    source.client.set_offset(group, topic, 0)
    link = scene.link(source, target).create()
    link.await_offset(group, topic)
    await_caught_up(link, PARTITIONS)
    each = RATE * LAG_SECONDS // BATCH_RECORDS // PARTITIONS
    data = batch([record(os.urandom(RECORD_BYTES), delta) for delta in range(BATCH_RECORDS)])
    acknowledged, arrived, commits, ages = {}, {}, [], []
    began = time.monotonic()

    def produce(partition):
        with source.leader(topic, partition) as wire:
            for number in range(each):
                time.sleep(max(0, began + (number * PARTITIONS + partition) * BATCH_RECORDS / RATE - time.monotonic()))
                error, offset = wire.produce(topic, partition, data)
                acknowledged[partition, offset] = time.monotonic()
                same(error, 0)

    def consume(partition):
        offset = 0
        with target.leader(topic, partition) as wire:
            while offset < each * BATCH_RECORDS:
                error, _, records = wire.fetch(topic, partition, offset)
                now = time.monotonic()
                assert error == 0 and now < began + LAG_SECONDS + SECONDS, f"error {error} at offset {offset}{link.explain()}"
                for base, delta, _ in batches(records):
                    arrived[partition, base], offset = now, base + delta + 1

    with ThreadPoolExecutor(2 * PARTITIONS) as pool:
        tasks = [pool.submit(task, partition) for task in [produce, consume] for partition in range(PARTITIONS)]
        while not all(task.done() for task in tasks):
            source.client.set_offset(group, topic, len(commits) + 1)
            commits.append(time.monotonic())
            # The mirror's offset is outdated since the commit that followed it.
            copied = target.committed(group, topic)[0]
            ages.append(time.monotonic() - commits[copied] if copied < len(commits) else 0)
            time.sleep(0.1)
        for task in tasks:
            task.result()
    delays = [max(0, arrived[key] - at) * 1000 for key, at in acknowledged.items()]
    rate = len(delays) * BATCH_RECORDS / (max(acknowledged.values()) - began)
    percentiles = statistics.quantiles(delays, n=100, method="inclusive")
    print(f"lag at {rate:,.0f} records/s, ms: p50 {percentiles[49]:.1f}, p99 {percentiles[98]:.1f}, max {max(delays):.1f}")
    print(f"age of a group's offset, s: median {statistics.median(ages):.1f}, max {max(ages):.1f}")


def cutover(scene):
    """From Kafka to three replicas. Each time runs from the command's start."""
    source, count = scene.start(kafka()), 1000
    topic = source.create("cutover", count)
    fill(source, topic, 10 * count, batch_records=1)
    source.client.set_offset("cutover-group", topic, 1)
    for verb in ["promote", "failover"]:
        with Scene(scene.lab, "cutover") as turn:
            link = turn.link(source, ringlog(turn, 3)).create()
            await_caught_up(link, count)
            link.await_offset("cutover-group", topic)
            if verb == "failover":
                source.nodes[0].kill()
            began = time.monotonic()
            link.run(verb, "--yes")
            returned = time.monotonic()
            link.target.write(topic, ["first"], count - 1)
            print(f"{verb} of {count:,} partitions: {returned - began:.1f} s; a write is acknowledged after {time.monotonic() - began:.1f} s")


def idle(scene):
    """The source is ringlog, because Kafka needs several descriptors for each partition. Each partition has a record."""
    source, target = (ringlog(scene, settings={"ringlog.log.idle.ms": 2000}) for _ in range(2))
    [broker], topics, count = target.nodes, [f"idle-{number}" for number in range(10)], 1000
    for topic in topics:
        source.run("topic", "create", topic, "--partitions", count)
        fill(source, topic, count, batch_records=1)
    before = broker.descriptors()
    link = scene.link(source, target).create()
    await_caught_up(link, len(topics) * count)
    link.wait(lambda: same(metric(broker, "partitions_open"), 0), "all logs to be closed")
    nodes = [broker, *source.nodes]
    began = [node.cpu_seconds() for node in nodes]
    time.sleep(IDLE_SECONDS)
    here, there = ((node.cpu_seconds() - seconds) / IDLE_SECONDS for node, seconds in zip(nodes, began, strict=True))
    print(f"{len(topics) * count:,} idle mirror partitions: {broker.descriptors()} descriptors ({before} without the link), "
          f"{metric(broker, 'partitions_open'):.0f} open logs, {broker.rss_bytes() / 1e6:.0f} MB, {here:.1%} of a core; the source: {there:.1%}")


ROWS = {row.__name__: row for row in [copy, distant, lag, cutover, idle]}

if __name__ == "__main__":
    if unknown := set(sys.argv[1:]) - set(ROWS):
        sys.exit(f"unknown rows {sorted(unknown)}: expected some of {list(ROWS)}")
    with Lab(Suite("figures", Path(__file__).parent, "quick")) as lab:
        for name in sys.argv[1:] or ROWS:
            with Scene(lab, name) as scene:
                ROWS[name](scene)
