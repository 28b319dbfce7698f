"""Exactly-once copiers, while the broker with their coordinators is killed every few seconds and started again.

Kafka Streams and a program with librdkafka write each record twice, in one transaction, to partitions of different leaders. Of each record
both copies must be there, once and in order: for a reader during the faults, and for another one afterwards.
"""

import random
import sys
import time
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import history
import stall
from application import Application, Client
from cluster import Cluster
from suite import CACHE, SEED, TARGET, wait_until

HERE = Path(__file__).resolve().parent
PARTITIONS = 8
COPIERS = ["streams", "librdkafka"]
COPIES = [f"{copier}-{kind}" for copier in COPIERS for kind in ["copies", "twins"]]
# Records, how many are written in a second, and the largest number of kills.
WORK = {"quick": (12_000, 1000, 5)}
THOROUGH = (1_000_000, 2500, 10_000)
# One partition each, so that one broker coordinates all transactions, and one all groups.
COORDINATORS = ["__transaction_state", "__consumer_offsets"]
SETTINGS = {"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1", "min.insync.replicas": "2",
            "group.initial.rebalance.delay.ms": "0", "group.streams.initial.rebalance.delay.ms": "0",
            "group.streams.heartbeat.interval.ms": "500", "group.streams.min.heartbeat.interval.ms": "500"}
# Some outages end before another broker takes over, others after it.
LONGEST_OUTAGE_SECONDS = 3
# Each time after so many kills, all brokers are killed at once.
KILLS_OF_ONE = 10


def run(t):
    records, rate, kills = WORK.get(t.pace, THOROUGH)
    cluster = Cluster("quorum", settings=SETTINGS, name="copies")
    t.keep(*cluster.nodes)
    try:
        with t.case(f"{records} records are copied exactly once, while the coordinators' broker is killed"):
            copy(t, cluster.start(), records // PARTITIONS, rate, kills)
        with t.case("the check for stalls finds none, except that of a topic that nobody serves"):
            found = stall.found(cluster.bootstrap, "librdkafka-copier", ["originals", "missing"], 1)
            assert found == "no broker serves missing-0", found
        with t.case("the replicas' files are equal"):
            cluster.await_in_sync(*COPIES, *COORDINATORS)
            codes = cluster.stop_all()
            assert TARGET == "kafka" or codes == [0] * len(codes), f"exit codes {codes}"
            for topic in [*COPIES, *COORDINATORS]:
                findings = history.compare_replicas(topic, [node.data_dir for node in cluster.nodes])
                assert not findings, f"{topic}: {findings}"
    finally:
        cluster.remove()


def copy(t, cluster, records, rate, kills):
    """`records`: number for each partition."""
    for topic in ["originals", *COPIES]:
        cluster.create_topic(topic, PARTITIONS)
    with streams(cluster) as first, librdkafka(cluster) as second, reader(cluster, "reader", records) as live:
        first.await_line("running")
        with feeder(cluster, records, rate) as feed, last_words(t, cluster, [first, second, live, feed]):
            began = time.monotonic()
            kills = kill_coordinators(cluster, live, PARTITIONS * records, kills)
            t.note(f"{kills} kills in {time.monotonic() - began:.0f} s")
            wait_until(lambda: min(progress(live)) >= PARTITIONS * records, "all copies")
            feed.await_end(0)
        t.note(f"librdkafka's copier started again {second.err.read_text(errors='replace').count('starts again:')} times")
        for client in [first, second, live]:
            client.close()
    with reader(cluster, "reader-afterwards", records) as afterwards:
        afterwards.close()


@contextmanager
def last_words(t, cluster, clients):
    """If the block fails, shows what the clients and the brokers have said: any of them may be what the others wait for."""
    try:
        yield
    except AssertionError:
        for one in [*clients, *cluster.nodes]:
            t.note(f"the last words of the {one.name}:\n{one.tail()}")
        t.note(f"copies that the reader has read: {progress(clients[2])}")
        raise


def program(cluster, name, *arguments):
    return Client(cluster[1].home, name, [CACHE / "python-drills/bin/python", HERE / f"{name.split('-')[0]}.py", cluster.bootstrap, *arguments])


def feeder(cluster, records, rate):
    return program(cluster, "feeder", PARTITIONS, records, rate)


def reader(cluster, name, records):
    return program(cluster, name, PARTITIONS, records, *COPIERS)


def librdkafka(cluster):
    return program(cluster, "copier", PARTITIONS)


def streams(cluster):
    return Application(cluster[1].home, "classes-streams+streams", "Copier", cluster.bootstrap, cluster[1].home / "state", "streams")


def kill_coordinators(cluster, live, records, most):
    """Goes on until the reader has seen all copies, or for so many kills. Returns their number."""
    chance, kills = random.Random(SEED), 0
    seen = wait_until(lambda: advanced(progress(live), [0, 0], records), "both copiers to begin")
    while min(seen) < records and kills < most:
        kills += 1
        if kills % KILLS_OF_ONE == 0:
            cluster.kill_all()
        else:
            cluster.kill(cluster.leader_of(COORDINATORS[kills % 2]))
        time.sleep(chance.uniform(0, LONGEST_OUTAGE_SECONDS))
        cluster.start_all()
        before = progress(live)
        seen = wait_until(lambda before=before: advanced(progress(live), before, records), f"both copiers to go on from {before}")
    return kills


def progress(live):
    """The number of copies that the reader has read of each copier."""
    return [int(word) for word in (live.lines() or ["0 0"])[-1].split()]


def advanced(now, before, records):
    return now if all(count > earlier or count >= records for count, earlier in zip(now, before, strict=True)) else None
