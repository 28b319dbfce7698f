"""Measures for `cargo xtask cluster`: ringlog on each store, and three-node Apache Kafka, one cluster at a time.

usage: measure.py [gaps | bandwidth | small | partitions]... [--rounds N] [--target LIST] [--quick]

A gap is a time without acknowledgements on a partition. Idempotent producers with acks=all and default settings send to each
partition all the time, so a gap is what an application sees.
"""

import argparse
import json
import re
import statistics
import subprocess
import sys
import threading
import time
from collections import defaultdict
from datetime import UTC, datetime
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "harness"))

import history  # noqa: E402
from broker import RINGLOG, ROOT  # noqa: E402
from cluster import Cluster  # noqa: E402
from load import Load  # noqa: E402
from suite import command, wait_until  # noqa: E402
from wire import CREATE_TOPICS, Wire, create_topic_body  # noqa: E402

REPORT = ROOT / "target/compare/cluster.md"
ROWS = ["gaps", "bandwidth", "small", "partitions"]
TARGETS = ["etcd", "quorum", "zookeeper", "kafka"]
# the options of Kafka's own start scripts
JVM = ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
       "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true"]
PARTITIONS = 9
INTERVALS_US = {"java": 5_000, "librdkafka": 10_000}
LOADS = ["java", "librdkafka"]
SETTLE_S = 2
WARM_S = 70
# Brokers at full speed delete as much as they write, as in xtask/src/compare/produce.rs.
RETENTION = "--topic-config retention.bytes=134217728 --topic-config segment.bytes=67108864 --topic-config file.delete.delay.ms=100"
SETTINGS = {"bandwidth": {"log.retention.check.interval.ms": "1000"}}
SHORT_TIMEOUTS = {"java": {"producer.request.timeout.ms": 500}, "librdkafka": {"producer.socket.timeout.ms": 500}}


class Figures:
    """(row, what, unit) -> values by target."""

    def __init__(self):
        self.lines = {}

    def add(self, row, what, unit, target, value):
        self.lines.setdefault((row, what, unit), defaultdict(list))[target].append(value)
        print(f"   {target}: {what}: {shown(value)} {unit}", file=sys.stderr, flush=True)

    def table(self, row, targets):
        out = [f"| what | | {' | '.join(title(target) for target in targets)} | ratio |",
               "|---|---" + "|---" * len(targets) + "|---|"]
        for (of, what, unit), values in self.lines.items():
            if of != row:
                continue
            medians = {target: statistics.median(found) for target, found in values.items()}
            cells = [shown(medians[target]) if target in medians else "" for target in targets]
            out.append(f"| {what} | {unit} | {' | '.join(cells)} | {ratios(medians)} |")
        return "\n".join(out)


def title(target):
    return "Kafka" if target == "kafka" else f"ringlog, {target}"


def shown(value):
    if abs(value) >= 1000:
        return f"{value:,.0f}"
    return f"{value:.3g}"


def ratios(medians):
    """The figure of ringlog on each store, divided by that of Kafka."""
    if not medians.get("kafka"):
        return ""
    return "; ".join(shown(value / medians["kafka"]) for target, value in medians.items() if target != "kafka")


class Session:
    def __init__(self, options):
        self.options, self.figures, self.notes = options, Figures(), []

    def cluster(self, target, settings=None):
        kind = "quorum" if target == "kafka" else target
        return Cluster(kind, members=3, settings=settings, name=target, jvm=JVM, target="kafka" if target == "kafka" else "ringlog")

    def run(self):
        for number in range(self.options.rounds):
            for row in self.options.rows:
                for target in self.options.targets:
                    print(f"== round {number + 1} of {self.options.rounds}: {row}, {target}", file=sys.stderr, flush=True)
                    try:
                        with self.cluster(target, SETTINGS.get(row)) as cluster:
                            MEASURES[row](self, target, cluster)
                    except Exception as problem:  # one failed measurement must not discard the figures of an hour
                        note = f"{row}, {target}: {type(problem).__name__}: {' '.join(str(problem).split())[:600]}"
                        print(f"   failed: {note}", file=sys.stderr, flush=True)
                        self.notes.append(note)
            print(self.report(), flush=True)
            REPORT.parent.mkdir(parents=True, exist_ok=True)
            REPORT.write_text(self.report() + "\n")
        return 1 if self.notes else 0

    def head(self):
        version = command([RINGLOG, "--version"])[1].strip()
        rounds = "one round" if self.options.rounds == 1 else f"median of {self.options.rounds} rounds"
        return (f"`cargo xtask cluster {' '.join(sys.argv[1:])}`: {rounds}; {version}, Kafka 4.3.1, "
                f"etcd 3.4, ZooKeeper 3.8; all on one machine. {datetime.now(UTC):%Y-%m-%d %H:%M} UTC.")

    def report(self):
        tables = [f"### {row}\n\n{self.figures.table(row, self.options.targets)}" for row in self.options.rows]
        return "\n\n".join([self.head(), *tables, *(f"- {note}" for note in self.notes)])


# -- gaps -------------------------------------------------------------------------------------------------------

class Fault:
    """A fault under load: the leaders at that moment, and the acknowledgements around it."""

    def __init__(self, cluster, topic, config=None):
        self.cluster, self.topic = cluster, topic
        cluster.create_topic(topic, PARTITIONS, min_insync_replicas="2")
        self.loads = {kind: Load(kind, cluster[1].home / topic) for kind in LOADS}
        for kind, load in self.loads.items():
            load.start(cluster.bootstrap, topic, PARTITIONS, INTERVALS_US[kind], **(config or {}).get(kind, {}))
        for load in self.loads.values():
            load.await_acks(20_000)
        time.sleep(SETTLE_S)
        partitions = cluster.metadata(topic).partitions
        self.led = defaultdict(list)
        for (_, number), found in partitions.items():
            self.led[found.leader].append(number)
        self.at_us = time.time_ns() // 1000

    def end(self, session, target, what, groups, seconds):
        """Keeps the clients running until `seconds` after the fault. Then adds the longest gap of each group of partitions."""
        until_us = self.at_us + int(seconds * 1e6)
        time.sleep(max(0.0, (until_us - time.time_ns() // 1000) / 1e6))
        for kind, load in self.loads.items():
            found = history.acks(load.acks())
            for name, partitions in groups.items():
                if partitions:
                    gap, _ = history.longest_gap(found, partitions, self.at_us, until_us)
                    session.figures.add("gaps", f"{what}: {name}; {kind}", "s", target, gap)

    def remove(self):
        for load in self.loads.values():
            load.remove()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.remove()


def gaps(session, target, cluster):
    window = 20 if target == "kafka" else 6
    steps = [gap_of_a_leader, gap_of_the_controller, gap_of_a_pause, gap_of_a_pause_with_short_timeouts]
    if cluster.store:
        steps += [gap_of_the_stores_leader, gap_without_store]
    for number, step in enumerate(steps):
        try:
            step(session, target, cluster, f"gap{number}", window)
        except Exception as problem:  # this failure must not affect the next fault
            session.notes.append(f"{target}, {step.__name__}: {' '.join(str(problem).split())[:300]}")
            print(f"   failed: {session.notes[-1]}", file=sys.stderr, flush=True)
            for node in cluster.nodes:
                if node.alive:
                    node.resume()
            cluster.start_all()


def groups_of(fault, victim):
    """The partitions that the broker led, and those that it only followed."""
    others = [number for leader, numbers in fault.led.items() if leader != victim for number in numbers]
    return {"partitions it led": fault.led[victim], "partitions it only followed": others}


def gap_of_a_leader(session, target, cluster, topic, window):
    with Fault(cluster, topic) as fault:
        victim = next(number for number in fault.led if number != cluster.controller())
        fault.at_us = time.time_ns() // 1000
        cluster.kill(victim)
        fault.end(session, target, "kill -9 of a leader", groups_of(fault, victim), window)
    cluster[victim].start()
    cluster.await_in_sync(topic, seconds=120)


def gap_of_the_controller(session, target, cluster, topic, window):
    with Fault(cluster, topic) as fault:
        victim = cluster.controller()
        took = []

        def watch():
            began = time.monotonic()
            while time.monotonic() - began < window:
                try:
                    now = cluster._controller()
                except Exception:  # no broker answers yet
                    now = None
                if now not in (None, victim):
                    took.append(time.monotonic() - began)
                    return
                time.sleep(0.01)

        fault.at_us = time.time_ns() // 1000
        cluster.kill(victim)
        watcher = threading.Thread(target=watch)
        watcher.start()
        groups = groups_of(fault, victim)
        fault.end(session, target, "kill -9 of the controller", groups, window)
        watcher.join()
        if took:
            session.figures.add("gaps", "kill -9 of the controller: until another one is active", "s", target, took[0])
    cluster[victim].start()
    cluster.await_in_sync(topic, seconds=120)


def gap_of_a_pause(session, target, cluster, topic, window, config=None, how="clients' defaults"):
    with Fault(cluster, topic, config) as fault:
        victim = next(number for number in fault.led if number != cluster.controller())
        fault.at_us = time.time_ns() // 1000
        cluster.pause(victim)
        time.sleep(10)
        cluster.resume(victim)
        fault.end(session, target, f"SIGSTOP of a leader for 10 s, {how}", groups_of(fault, victim), 10 + window)
    cluster.await_in_sync(topic, seconds=120)


def gap_of_a_pause_with_short_timeouts(session, target, cluster, topic, window):
    gap_of_a_pause(session, target, cluster, topic, window, SHORT_TIMEOUTS, "request timeout 0.5 s")


def gap_of_the_stores_leader(session, target, cluster, topic, window):
    with Fault(cluster, topic) as fault:
        fault.at_us = time.time_ns() // 1000
        repair = cluster.kill_store_leader()
        fault.end(session, target, "kill -9 of the store's leader", {"all partitions": range(PARTITIONS)}, window)
        repair()
    wait_until(lambda: all(cluster.store.serves(member) for member in cluster.store.members), "the store's member", 60)


def gap_without_store(session, target, cluster, topic, window):
    seconds = 10 if session.options.quick else 60
    with Fault(cluster, topic) as fault:
        fault.at_us = time.time_ns() // 1000
        cluster.store.pause()
        fault.end(session, target, f"the store stopped for {seconds} s", {"all partitions": range(PARTITIONS)}, seconds)
        cluster.store.resume()
    cluster.await_in_sync(topic, seconds=120)


# -- load -------------------------------------------------------------------------------------------------------

def bench(cluster, topic, words, seconds):
    """Runs `ringlog bench produce`. Returns its report, and the CPU seconds that all brokers used meanwhile."""
    def cpu():
        return sum(node.cpu_seconds() for node in cluster.nodes)

    line = [RINGLOG, "bench", "produce", "--json", "--bootstrap", cluster.bootstrap, "--topic", topic, "--replication-factor", "3",
            "--topic-config", "min.insync.replicas=2", "--acks", "all", "--seconds", seconds, *words.split()]
    before = cpu()
    done = subprocess.run(list(map(str, line)), stdin=subprocess.DEVNULL, capture_output=True)
    used = cpu() - before
    out = done.stdout.decode()
    assert done.returncode == 0, f"{' '.join(map(str, line))}: {done.stderr.decode()[-500:]}"
    report = json.loads(next(text for text in out.splitlines() if text.startswith("{")))
    assert report["errors"] == 0, report
    return report, used


def steady(session, cluster, words):
    """Warms the brokers for as long as a JVM needs, and measures on the same topic."""
    bench(cluster, "measured", words, 3 if session.options.quick else WARM_S)
    return bench(cluster, "measured", words, 3 if session.options.quick else 20)


def bandwidth(session, target, cluster):
    words = "--record-bytes 1024 --batch-records 64 --partitions 6 --connections 2 --in-flight 5"
    report, cpu = steady(session, cluster, f"{words} {RETENTION}")
    what = "RF 3, acks=all, batches of 64 KiB"
    session.figures.add("bandwidth", what, "MB/s", target, report["mb_per_s"])
    session.figures.add("bandwidth", what, "CPU s/GB, all brokers", target, cpu / (report["bytes"] / 1e9))
    for key in ["p50", "p99"]:
        session.figures.add("bandwidth", what, f"{key} ms", target, report[f"{key}_us"] / 1e3)


def small(session, target, cluster):
    words = "--record-bytes 1024 --batch-records 1 --partitions 6 --connections 4 --in-flight 1"
    report, cpu = steady(session, cluster, words)
    what = "RF 3, acks=all, one record of 1 KiB a batch, 12 connections, one in flight"
    session.figures.add("small", what, "CPU us/record, all brokers", target, cpu * 1e6 / report["records"])
    session.figures.add("small", what, "p50 ms", target, report["p50_us"] / 1e3)
    session.figures.add("small", what, "p99 ms", target, report["p99_us"] / 1e3)
    session.figures.add("small", what, "records/s", target, report["records_per_s"])


# -- many partitions --------------------------------------------------------------------------------------------

def store_counts(cluster):
    """Cost of the metadata so far, as counted by the controllers: (appends, bytes)."""
    found = [0.0, 0.0]
    for node in cluster.nodes:
        if not node.alive:
            continue
        for name, value in node.metrics(30).items():
            if re.match(r"ringlog_.*(metadata|store|meta_log).*appends_total", name):
                found[0] += value
            elif re.match(r"ringlog_.*(metadata|store|meta_log).*append.*bytes_total", name):
                found[1] += value
    return found


def partitions(session, target, cluster):
    count = 300 if session.options.quick else 10_000
    name = f"{count:,} partitions on three brokers"

    def led(topic, nodes, isr):
        for node in nodes:
            seen = cluster.metadata(topic, of=node, timeout=30).partitions
            alive = {one.id for one in nodes}
            if len(seen) != count or any(found.leader not in alive or len(found.isr) != isr for found in seen.values()):
                return False
        return True

    before = store_counts(cluster) if target != "kafka" else None
    began = time.monotonic()
    with Wire(cluster[1].address, timeout=600) as wire:
        rest = wire.call(CREATE_TOPICS, 2, create_topic_body("many", count, 3))
        error = int.from_bytes(rest[4 + 4 + 2 + 4:][:2], "big", signed=True)
        assert error in (0, 7), f"CreateTopics: error {error}"  # 7: the request's timeout is over, but the creation continues
    wait_until(lambda: led("many", cluster.nodes, 3), "all partitions to be led and in sync", 900)
    session.figures.add("partitions", f"create {name}, until every broker says all are led and in sync", "s", target,
                        time.monotonic() - began)
    if before is not None:
        after = store_counts(cluster)
        session.figures.add("partitions", f"create {name}", "store appends", target, after[0] - before[0])
        session.figures.add("partitions", f"create {name}", "bytes to the store", target, after[1] - before[1])
    victim = next(number for number in cluster.others(cluster.controller()))
    rest = [node for node in cluster.nodes if node.id != victim]
    time.sleep(SETTLE_S)
    before = sum_of(rest, store_counts, cluster) if target != "kafka" else None
    cluster.kill(victim)
    began = time.monotonic()
    wait_until(lambda: led("many", rest, 2), "all partitions to be led by the others", 300)
    session.figures.add("partitions", f"a broker of {name} dies, until all are led by the others", "s", target, time.monotonic() - began)
    if before is not None:
        after = sum_of(rest, store_counts, cluster)
        session.figures.add("partitions", f"a broker of {name} dies", "store appends", target, after[0] - before[0])


def sum_of(nodes, count, cluster):
    """Sum of a counter over these brokers only. A broker that dies loses its count."""
    all_nodes, cluster.nodes = cluster.nodes, nodes
    try:
        return count(cluster)
    finally:
        cluster.nodes = all_nodes


MEASURES = {"gaps": gaps, "bandwidth": bandwidth, "small": small, "partitions": partitions}


def main():
    options = argparse.ArgumentParser()
    options.add_argument("rows", nargs="*", default=[])
    options.add_argument("--rounds", type=int)
    options.add_argument("--target", default=",".join(TARGETS))
    options.add_argument("--quick", action="store_true")
    options = options.parse_args()
    options.targets = options.target.split(",")
    options.rows = options.rows or ROWS
    for word in [*(row for row in options.rows if row not in ROWS), *(one for one in options.targets if one not in TARGETS)]:
        print(f"{word}: rows are {', '.join(ROWS)}; targets {', '.join(TARGETS)}")
        return 2
    options.rounds = options.rounds or (1 if options.quick else 3)
    return Session(options).run()


if __name__ == "__main__":
    sys.exit(main())
