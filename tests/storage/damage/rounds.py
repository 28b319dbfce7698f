"""Rounds of damage to one replica, while Java's client and librdkafka write with idempotence, and librdkafka with transactions.

If a round fails, a bad disk loses or doubles acknowledged records, or its replica stays damaged until an operator comes.
"""

import os
import random
import shutil
import time
from collections import defaultdict
from pathlib import Path

import drills
import history
import replicas
from application import Client
from load import Load
from storage import kcat, metric
from suite import CACHE, SEED, wait_until

HERE = Path(__file__).resolve().parent
ROUNDS = {"quick": 4, "thorough": 20, "long": 100}
# Each round reads all files of its topics, so these are replaced after so many rounds.
ROUNDS_PER_TOPIC = 10
TRANSACTION_PARTITIONS = 3
COORDINATOR = "__transaction_state"
# The scrubber checks only closed segments.
SEGMENTS = {"segment_ms": "1500"}
# The scrubber runs at low priority, so the load must leave it some processor time.
INTERVALS_US = {"java": 50_000, "librdkafka": 100_000}
# Some brokers are back before another one takes over, others after it.
LONGEST_OUTAGE_SECONDS = 1.5

STATES = ["running", "stopped", "killed with all others", "killed"]
KINDS = {"bit": "a flipped bit", "short": "a shortened segment", "segment": "a removed segment", "folder": "a removed folder",
         "old": "an older copy of the folder", "none": "no damage"}
# Nobody replaces a folder that a broker has open.
OF_RUNNING_BROKERS = ["bit", "short", "segment", "none"]


class Rounds:
    """Two topics with their clients: one of idempotent producers, and one of transactions."""

    def __init__(self, t, cluster, loads, number, chance):
        self.t, self.cluster, self.chance = t, cluster, chance
        self.drill = drills.Drill(t, cluster, loads, f"idempotent{number}", drills.CONFIGS)
        self.transactional = f"transactional{number}"
        self.topics = {self.drill.topic: drills.PARTITIONS, self.transactional: TRANSACTION_PARTITIONS}
        self.older = cluster[1].home / "older"
        self.topic_configs, self.intervals_us = SEGMENTS, INTERVALS_US

    def play(self, numbers):
        """Returns whether all cases have passed. After a failure no replica is known to be intact."""
        failures = len(self.t.failures)
        self.cluster.create_topic(self.transactional, TRANSACTION_PARTITIONS, **self.topic_configs)
        program = [CACHE / "python-drills/bin/python", HERE / "transactions.py", self.cluster.bootstrap, self.transactional,
                   TRANSACTION_PARTITIONS]
        with Client(self.cluster[1].home, "transactional-producer", program) as self.producer:
            self.drill.begin(self.intervals_us, **self.topic_configs)
            self.await_repair()
            for number in numbers:
                self.round(number)
                if len(self.t.failures) > failures:
                    return False
            with self.t.case(f"rounds {numbers[0] + 1} to {numbers[-1] + 1}: no acknowledged record is lost or doubled"):
                self.producer.close()
                self.drill.end()
                self.check_transactions()
        return len(self.t.failures) == failures

    def round(self, number):
        state = STATES[number % len(STATES)]
        role = ["leader", "follower"][(number + number // len(STATES)) % 2]
        wanted = os.environ.get("RINGLOG_TEST_DAMAGE", "bit,short,segment,folder,old").split(",")
        kind = self.chance.choice([kind for kind in wanted if state != "running" or kind in OF_RUNNING_BROKERS] or ["none"])
        topic = self.chance.choice(list(self.topics))
        partition = self.chance.randrange(self.topics[topic])
        with self.t.case(f"round {number + 1}: {KINDS[kind]} on a {role} of {topic}-{partition} that is {state}"):
            leader = self.cluster.leader_of(topic, partition)
            follower = self.chance.choice(self.cluster.others(leader))
            node = self.cluster[leader if role == "leader" else follower]
            replica = replicas.folder(node, topic, partition)
            replicas.copy(replica, self.older)
            self.await_load()
            if state == "stopped":
                assert node.stop() == 0, node.tail()
            elif state == "killed":
                node.kill()
            elif state != "running":
                self.cluster.kill_all()
            self.t.note(f"broker {node.id}: {self.damage(kind, replica, node.alive)}")
            time.sleep(self.chance.uniform(0, LONGEST_OUTAGE_SECONDS))
            self.cluster.start_all()
            self.await_repair()

    def damage(self, kind, replica, is_running):
        """Returns what it has done."""
        batches = replicas.positions(replica)
        # A leader sends records without a check of their CRC, so a consumer that has yet to read them would report an error.
        among = batches[:len(batches) // 2 + 1] if is_running else self.chance.choice([batches, batches[-5:]])
        segment, position, size = among[int(self.chance.random() * len(among))]
        within = self.chance.random()
        if kind == "bit":
            position += replicas.BATCH_HEADER_BYTES + int(within * (size - replicas.BATCH_HEADER_BYTES))
            replicas.flip(segment, position, self.chance.randrange(8))
            return f"a bit of byte {position} of {segment.name} is flipped"
        if kind == "short":
            position += self.chance.choice([0, int(within * size)])
            os.truncate(segment, position)
            return f"{segment.name} is shortened to {position} bytes"
        if kind == "segment":
            segment.unlink()
            return f"{segment.name} is removed"
        if kind in ["folder", "old"]:
            shutil.rmtree(replica)
        if kind == "old":
            shutil.copytree(self.older, replica)
        return KINDS[kind]

    def await_load(self):
        """Waits until every client has written to every partition."""
        def commits():
            return sum(line.startswith("committed") for line in self.producer.lines())

        before = commits()
        self.drill.working(0)
        wait_until(lambda: commits() > before + 1, "a new transaction to be committed")

    def await_repair(self):
        self.await_load()
        for topic, partitions in self.topics.items():
            replicas.await_repair(self.cluster, topic, [self.high_watermark(topic, partition) for partition in range(partitions)])
        self.cluster.await_in_sync(*self.topics, COORDINATOR)

    def high_watermark(self, topic, partition):
        return replicas.at_leader(self.cluster, topic, partition, lambda leader: leader.latest_offset(topic, partition))[0]

    def check_transactions(self):
        """Each transaction has written its number to every partition."""
        outcomes = defaultdict(set)
        for line in self.producer.out.read_text().splitlines():
            outcome, number = line.split()
            outcomes[outcome].add(int(number))
        self.t.note(", ".join(f"{len(numbers)} transactions {outcome}" for outcome, numbers in outcomes.items()))
        # The last commit is answered before its markers are written.
        first, *others = (self.committed(partition, max(outcomes["committed"])) for partition in range(TRANSACTION_PARTITIONS))
        assert first == sorted(set(first)), "transactions are doubled or out of order"
        assert not (lost := outcomes["committed"] - set(first)), f"committed transactions are lost: {sorted(lost)[:10]}"
        assert not (shown := outcomes["aborted"] & set(first)), f"aborted transactions are visible: {sorted(shown)[:10]}"
        for other in others:
            assert other == first, f"the partitions differ, in the transactions {sorted(set(first) ^ set(other))[:10]} or in their order"

    def committed(self, partition, last):
        """The numbers that a consumer of committed records reads, as soon as they reach `last`."""
        def read():
            _, out, _ = kcat(self.cluster[1], "-C", "-t", self.transactional, "-p", partition, "-o", "beginning", "-e", "-q",
                             "-X", "isolation.level=read_committed", "-X", "check.crcs=true")
            numbers = [int(word) for word in out.split()]
            return numbers if last in numbers else None

        return wait_until(read, f"transaction {last} in partition {partition}")


def run(t, cluster, make_rounds=Rounds, counts=ROUNDS):
    """The suite `liveness` passes rounds with other faults, and their number for each pace."""
    count = int(os.environ.get("RINGLOG_TEST_ROUNDS", counts[t.pace]))
    chance, topics = random.Random(SEED), [COORDINATOR]
    loads = [Load(kind, cluster[1].home / "load") for kind in ["java", "librdkafka"]]
    try:
        for first in range(0, count, ROUNDS_PER_TOPIC):
            rounds = make_rounds(t, cluster, loads, first // ROUNDS_PER_TOPIC, chance)
            topics += rounds.topics
            if not rounds.play(range(count)[first:first + ROUNDS_PER_TOPIC]):
                return
    finally:
        for load in loads:
            load.remove()
    with t.case("no broker reports a damaged replica"):
        wait_until(lambda: not any(metric(node, "damaged_replicas") for node in cluster.nodes), "the end of all repairs")
    with t.case("the replicas' files are equal and valid"):
        cluster.await_in_sync(*topics)
        replicas.stop_together(cluster)
        for topic in topics:
            findings = history.compare_replicas(topic, [node.data_dir for node in cluster.nodes])
            assert not findings, f"{topic}: {findings}"
        for node in cluster.nodes:
            node.verify_logs()
