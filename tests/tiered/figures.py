"""Measures the figures of tiered storage. It asserts no time.

The arguments choose rows; RINGLOG_TEST_GB changes the size."""

import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest import mock
from urllib.parse import quote

from broker import Broker, java
from cluster import STEADY, Cluster
from places import Store
from s3 import signature
from shell import Shell
from suite import command, wait_until
from writer_topic import has_cleanup

RECORD_BYTES = 1024
RECORDS = int(float(os.environ.get("RINGLOG_TEST_GB", "5")) * 1e9) // RECORD_BYTES
SEGMENT_BYTES, LOCAL_BYTES = 128 << 20, 100_000_000
TIERED = f"-c remote.storage.enable=true -c segment.bytes={SEGMENT_BYTES} -c local.retention.bytes=1 -c file.delete.delay.ms=0"
DELAY_SECONDS, OUTAGE_SECONDS, ROUNDS = 0.05, 600, 3


def listed(values, digits=0):
    return f"{statistics.median(values):.{digits}f} of {[round(value, digits or None) for value in values]}"


def fill(shell, topic, records, codec="none"):
    shell.text(f"bench produce --topic {topic} --records {records} --record-bytes {RECORD_BYTES} --batch-records 64 --compression {codec}")


def tiers(shell, topic):
    return shell.json(f"topic describe {topic}")[0]["tiers"]


def await_uploads(shell, topic):
    def is_done():
        return all(one["lag_bytes"] == 0 and one["remote_bytes"] and one["local_bytes"] <= SEGMENT_BYTES for one in tiers(shell, topic))

    # A busy segment may outgrow segment.bytes. It leaves the disk only when a record follows it.
    fill(shell, topic, 1)
    wait_until(is_done, "the uploads", seconds=1200)


def replay_mb_per_second(shell, topic, records, record_bytes=RECORD_BYTES):
    """With the limits of a fetch that Kafka's consumer has."""
    began = time.monotonic()
    shell.text(f"bench consume --topic {topic} --records {records}")
    return records * record_bytes / 1e6 / (time.monotonic() - began)


def download_mb_per_second(place, connections, range_bytes):
    """Reads all segments through the proxy, and drops the bytes."""
    sizes = {key: size for key, size in place.list().items() if key.endswith(".log")}
    ranges = iter([(key, at, min(at + range_bytes, size)) for key, size in sizes.items() for at in range(0, size, range_bytes)])

    def download(buffer):
        connection = http.client.HTTPConnection(*place.proxy.address)
        for key, first, end in ranges:
            path = quote(f"/{place.s3.bucket}/{place.prefix}/{key}")
            connection.request("GET", path, headers=signature(place.proxy.address, "GET", path, "") | {"range": f"bytes={first}-{end - 1}"})
            assert connection.getresponse().readinto(buffer) == end - first

    # Getting these pages from the kernel is slow, and would make the ratio look better.
    buffers = [bytearray(b"x") * range_bytes for _ in range(connections)]
    began = time.monotonic()
    with ThreadPoolExecutor(connections) as pool:
        list(pool.map(download, buffers))
    return sum(sizes.values()) / 1e6 / (time.monotonic() - began)


def replay(store, codec="none"):
    """SeaweedFS compresses plain text, and unpacking it is its limit. Also measures the new replica, which needs the same records."""
    place = store.fresh()
    with Cluster("quorum", settings=STEADY | place.settings) as cluster:
        shell = Shell(cluster.bootstrap)
        shell.text(f"topic create old -p 1 -r 1 {TIERED}")
        while (stored := tiers(shell, "old")[0])["remote_bytes"] < RECORDS * RECORD_BYTES:
            fill(shell, "old", max(RECORDS // 10, 500_000), codec)
            await_uploads(shell, "old")
        os.sync()
        place.proxy.delay = DELAY_SECONDS
        records, size = stored["tiered_end"], stored["remote_bytes"]
        trials = {(count, mib): round(download_mb_per_second(place, count, mib << 20)) for count, mib in [(16, 8), (16, 16), (48, 8)]}
        connections, range_mib = max(trials, key=trials.get)
        ours, plain, requests = [], [], []
        for _ in range(ROUNDS):
            before = place.proxy.count("GET")
            ours.append(replay_mb_per_second(shell, "old", records, size / records))
            requests.append((place.proxy.count("GET") - before) / (size / 1e9))
            plain.append(download_mb_per_second(place, connections, range_mib << 20))
        print(f"replay of {size / 1e9:.1f} GB from S3, compression {codec}, MB/s: {listed(ours)}; requests a GB: {listed(requests)}")
        print(f"plain downloads by connections and MiB of a range, MB/s: {trials}; the best of them in turns with the replay: {listed(plain)}")
        print(f"ratio: {listed([one / other for one, other in zip(ours, plain, strict=True)], 2)}")
        new_replica(cluster, shell)


def compressed(store):
    """SeaweedFS keeps these records as they are, and serves them more than twice as fast."""
    replay(store, "zstd")


def new_replica(cluster, shell):
    fill(shell, "old", max(1, (LOCAL_BYTES - tiers(shell, "old")[0]["local_bytes"]) // RECORD_BYTES))
    before, leader = tiers(shell, "old")[0], cluster.leader_of("old")
    plan = cluster[1].home / "plan.json"
    replicas = [leader, cluster.others(leader)[0]]
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "old", "partition": 0, "replicas": replicas}]}))
    began = time.monotonic()
    shell.text(f"reassign --from {plan} --execute")
    wait_until(lambda: len(shell.json("topic describe old")[0]["partitions"][0]["isr"]) == 2, "the new replica")
    print(f"a new replica, {before['remote_bytes'] / 1e9:.1f} GB in the bucket and {before['local_bytes'] / 1e6:.0f} MB on the disk: "
          f"in sync after {time.monotonic() - began:.1f} s")


class TieredKafka(Broker):
    """With the compiler and the collector that Kafka's own script chooses."""

    def _kafka_command(self):
        properties = super()._kafka_command()[-1]
        classes = java("tools-4.3.1+tiered", "kafka.Kafka", properties)
        return ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=info", *classes[classes.index("-cp"):]]


def folder(store):
    """Both brokers read from the page cache: the folders of 2 GB fit beside each other."""
    records = min(RECORDS, 2_000_000)
    settings = {"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "100",
                "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
                "remote.log.metadata.manager.listener.name": "PLAINTEXT", "rsm.config.dir": store.fresh_folder().folder,
                "rlmm.config.remote.log.metadata.topic.replication.factor": "1", "rlmm.config.remote.log.metadata.topic.min.isr": "1",
                "log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0"}
    with Broker(store.fresh_folder().settings) as ours, TieredKafka(settings, "kafka", "kafka") as kafka:
        rates = {ours: [], kafka: []}
        for broker in rates:
            Shell(broker.bootstrap).text(f"topic create old -p 1 {TIERED}")
            fill(Shell(broker.bootstrap), "old", records)
            wait_until(lambda broker=broker: len(list(broker.data_dir.glob("old-0/*.log"))) == 1, "the uploads", seconds=600)
        remote_records = min(int(next(broker.data_dir.glob("old-0/*.log")).stem) for broker in rates)
        for _ in range(ROUNDS + 1):
            for broker, taken in rates.items():
                taken.append(replay_mb_per_second(Shell(broker.bootstrap), "old", remote_records))
        # The first round warms Kafka's compiler.
        ratio = statistics.median(rates[ours][1:]) / statistics.median(rates[kafka][1:])
        print(f"replay from a folder, MB/s: {listed(rates[ours][1:])}; Kafka: {listed(rates[kafka][1:])}; ratio {ratio:.2f}")


@contextmanager
def running(line):
    with subprocess.Popen(line, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def move(core, pid):
    """New threads and processes inherit the core."""
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(ProcessLookupError):
            os.sched_setaffinity(int(task.name), {core})


def cores_by_disk_interrupts():
    """The first core completes most of the disk's requests. Its kernel thread can wait for a whole tick behind any other work there, so a
    store on that core would delay each of the broker's writes, which a store on another machine does not."""
    counts = next(line.split()[1:] for line in Path("/proc/softirqs").read_text().splitlines() if line.split()[0] == "BLOCK:")
    return sorted(os.sched_getaffinity(0), key=lambda core: -int(counts[core]))


def hot(store):
    """The broker and the hot producer have one core. The store, with its data in memory, and the replaying consumer have another, as if
    they had machines of their own. Each round uploads records that were written before it."""
    ours, theirs = cores_by_disk_interrupts()[:2]
    with mock.patch.object(tempfile, "tempdir", "/dev/shm"):
        place = store.fresh()
    with Broker(place.settings | {"ringlog.cores": str(ours)}) as broker:
        shell = Shell(broker.bootstrap)
        shell.text(f"topic create old -p 1 {TIERED}")
        fill(shell, "old", 600_000)
        await_uploads(shell, "old")
        move(ours, broker.process.pid)
        move(theirs, store.server.process.pid)
        move(theirs, os.getpid())
        place.proxy.delay = DELAY_SECONDS

        def latencies():
            line = shell.line("bench produce --topic hot --partitions 6 --rate 10000 --warmup 0.2 --seconds 3 --json")
            return json.loads(command(["taskset", "-c", ours, *line])[1])

        alone, busy, beside, parts, downloads = [], [], [], [], []
        for number in range(2 * ROUNDS + 1):
            topic = f"new-{number}"
            shell.text(f"topic create {topic} -p 1 -c segment.bytes={SEGMENT_BYTES}")
            fill(shell, topic, 300_000)
            os.sync()
            # The first seconds after these writes are slow, and would make the ratio look better.
            latencies()
            alone.append(latencies())
            # Shows how well the other core stands for another machine.
            with running(["sh", "-c", "while :; do :; done"]):
                busy.append(latencies())
            shell.text(f"config set --topic {topic} remote.storage.enable=true")
            before = place.proxy.count("PUT"), place.proxy.count("GET")
            with running(shell.line("bench consume --topic old --again --seconds 60")):
                beside.append(latencies())
            parts.append(place.proxy.count("PUT") - before[0])
            downloads.append(place.proxy.count("GET") - before[1])
            wait_until(lambda topic=topic: tiers(shell, topic)[0]["lag_bytes"] == 0, "the uploads")
        # The host's stalls can decide a p99 even when the stream is alone. The p90 shows what they hide.
        for percentile in ["p99", "p90"]:
            loaded, *others = ([run[f"{percentile}_us"] / 1000 for run in runs] for runs in [beside, alone, busy])
            print(f"a hot stream's {percentile} in ms beside uploads and a replay: {listed(loaded, 2)}")
            for name, times in zip(["alone", "beside an empty loop on the other core"], others, strict=True):
                ratios = [one / other for one, other in zip(loaded, times, strict=True)]
                print(f"{name}: {listed(times, 2)}; ratio {listed(ratios, 2)}")
        print(f"requests of up to 8 MiB meanwhile: {listed(parts)} writes, {listed(downloads)} reads")


def idle(store):
    """Each partition has one segment in the bucket."""
    for is_tiered in [False, True]:
        place = store.fresh_folder()
        settings = place.settings | {"ringlog.remote.upload.ms": "1000", "log.retention.check.interval.ms": "300000"} if is_tiered else {}
        with Broker(settings | {"ringlog.log.idle.ms": "2000"}) as broker:
            shell = Shell(broker.bootstrap)
            shell.text(f"topic create idle -p 10000 -c remote.storage.enable={str(is_tiered).lower()}")
            shell.text("bench produce --topic idle --records 10000 --batch-records 1")
            if is_tiered:
                wait_until(lambda shell=shell: all(one["remote_bytes"] for one in tiers(shell, "idle")), "the uploads", seconds=1200)
                # An upload that has waited so long that its log was closed is repeated, and a sweep follows. Only then is the partition idle.
                files = list(broker.data_dir.glob("idle-*/ringlog-remote"))
                wait_until(lambda files=files: not any(map(has_cleanup, files)), "the sweeps", seconds=1200)
            starts = [broker.restart().ready_seconds for _ in range(5)]
            time.sleep(5)

            def requests(broker=broker):
                lines = broker.http("/metrics")[1].splitlines()
                return sum(int(line.split()[-1]) for line in lines if line.startswith("ringlog_remote_requests_total"))

            before = requests()
            time.sleep(20)
            print(f"10,000 idle partitions, {'tiered' if is_tiered else 'not tiered'}: start in {listed(starts, 3)} s; "
                  f"{broker.descriptors()} descriptors; {before} requests at the start, and {requests() - before} in the next 20 s")


def outage(store):
    """A consumer at the end and one that begins at the first offset during the outage must both get each record once."""
    place, rate = store.fresh(), 1000
    records = rate * (OUTAGE_SECONDS + 40)
    with Cluster("quorum", settings=STEADY | place.settings) as cluster:
        shell = Shell(cluster.bootstrap)
        shell.text("topic create load -p 1 -r 3 -c remote.storage.enable=true -c segment.bytes=4194304 -c local.retention.bytes=1")

        def offsets():
            line = ["kcat", "-C", "-b", cluster.bootstrap, "-t", "load", "-o", "0", "-c", str(records), "-f", "%o\n", "-q"]
            read = subprocess.run([*line, "-X", "auto.offset.reset=error"], stdout=subprocess.PIPE, check=True, timeout=2 * OUTAGE_SECONDS)
            return list(map(int, read.stdout.split()))

        with ThreadPoolExecutor(2) as pool, running(shell.line(f"bench produce --topic load --rate {rate} --records {records} --json")) as load:
            readers = [pool.submit(offsets)]
            time.sleep(20)
            with place.proxy.outage():
                readers.append(pool.submit(offsets))
                time.sleep(OUTAGE_SECONDS)
                lag = tiers(shell, "load")[0]["lag_bytes"]
            produced = json.loads(load.stdout.read())
            assert load.wait() == 0 and all(reader.result() == list(range(records)) for reader in readers)
        wait_until(lambda: tiers(shell, "load")[0]["lag_bytes"] == 0, "the uploads")
        place.verify()
        print(f"{OUTAGE_SECONDS} s without the bucket: {lag / 1e6:.0f} MB waited; both consumers got {records:,} records; {produced}")


# `hot` comes last, because it moves this process to one core.
ROWS = {row.__name__: row for row in [replay, compressed, folder, idle, outage, hot]}

if __name__ == "__main__":
    if unknown := set(sys.argv[1:]) - set(ROWS):
        sys.exit(f"unknown rows {sorted(unknown)}: expected some of {list(ROWS)}")
    for name in sys.argv[1:] or ROWS:
        with Store() as places:
            ROWS[name](places)
