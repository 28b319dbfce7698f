"""Random rounds of hung disks, full disks and cut links, under the idempotent and transactional load of the suite storage/damage.

If a round fails, one sick broker stops partitions that two healthy ones could serve, or its hand-over loses or doubles records.
The stalls are only printed, because they depend on the machine. The simulation `liveness` checks their limits.

RINGLOG_TEST_ROUNDS=n sets the rounds on each store, RINGLOG_TEST_STORE=etcd selects stores, and RINGLOG_TEST_DRILL=disk selects faults by
words of their names.
"""

import os
import sys
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

# after the harness, which also has a suite.py
sys.path.extend(str(Path(__file__).resolve().parents[1] / folder) for folder in ["liveness", "cluster", "storage/damage"])

import drills
import history
import journal_disk
import large_packets
import rounds
from cluster import Cluster
from hung_disks import hung_disk, mount_disk
from storage import fill_completely
from suite import TARGET, Skip

ROUNDS = {"quick": 3, "thorough": 25, "long": 100}
# Two shards keep the journals within the disk on any machine.
SETTINGS = {"min.insync.replicas": "2", "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
            "ringlog.cores": ",".join(map(str, sorted(os.sched_getaffinity(0))[:2]))}
# Longer than the longest stall that ringlog aims at. A fault then stays until all clients are served.
FAULT_SECONDS = 20


@contextmanager
def full_disk(cluster, victim, _):
    ballast = fill_completely(cluster[victim].disk.mount)
    try:
        yield
    finally:
        ballast.unlink()


def cut(begin):
    @contextmanager
    def fault(cluster, victim, peer):
        try:
            begin(cluster, victim, peer)
            yield
        finally:
            cluster.heal()

    return fault


FAULTS = {
    "a hung disk": lambda cluster, victim, _: hung_disk(cluster[victim]),
    "a full disk": full_disk,
    "a cut from the brokers and the store": cut(lambda cluster, victim, _: cluster.isolate(victim)),
    "a cut from the store": cut(lambda cluster, victim, _: cluster.isolate_from_store(victim)),
    "a cut from the brokers": cut(lambda cluster, victim, _: (cluster.mute(victim), cluster.deafen(victim))),
    "a cut from the brokers, outgoing": cut(lambda cluster, victim, _: cluster.mute(victim)),
    "a cut from the brokers, incoming": cut(lambda cluster, victim, _: cluster.deafen(victim)),
    "a cut of one link": cut(lambda cluster, victim, peer: cluster.network.apart(victim, peer)),
    "a cut of one link, one way": cut(lambda cluster, victim, peer: cluster.network.one_way(victim, peer)),
}


class SickRounds(rounds.Rounds):
    def __init__(self, stalls, *arguments):
        """`stalls` collects the longest stall in seconds: (fault, the victim's role) -> client -> seconds."""
        super().__init__(*arguments)
        self.stalls = stalls
        # Topics and clients keep their defaults: short timeouts would hide a broker that leaves its clients waiting.
        self.topic_configs, self.drill.configs = {}, defaultdict(dict)
        # A hand-over must often meet a batch in flight.
        self.intervals_us = {"java": 20_000, "librdkafka": 50_000}
        words = os.environ.get("RINGLOG_TEST_DRILL", "").split(",")
        self.faults = [name for name in FAULTS if any(word in name for word in words)]
        # Unlike independent choices, a random order reaches every fault in a few rounds.
        self.chance.shuffle(self.faults)

    def round(self, number):
        cluster, name = self.cluster, self.faults[number % len(self.faults)]
        leaders = [cluster.leader_of(self.drill.topic, partition) for partition in range(drills.PARTITIONS)]
        controller = cluster.controller()
        # Earlier victims lead nothing, so a choice among all brokers would seldom hit a leader. Each fault meets the roles in turn.
        roles = [leaders, cluster.others(*leaders) or cluster.others(), [controller]]
        victim = self.chance.choice(roles[number // len(self.faults) % len(roles)])
        peer = self.chance.choice(cluster.others(victim))
        with self.t.case(f"{cluster.kind}, round {number + 1}: broker {victim} has {name} (peer {peer}, controller {controller})"):
            from_us = drills.now_us()
            with FAULTS[name](cluster, victim, peer):
                time.sleep(FAULT_SECONDS)
                try:
                    self.await_load()
                finally:
                    self.measure(name, victim, leaders, from_us)
            for node in cluster.nodes:
                if not node.alive:
                    self.t.note(f"broker {node.id} has ended with {node.process.returncode}:\n{node.tail()}")
                    assert node.id == victim, f"the healthy broker {node.id} has ended"
            cluster.start_all()
            self.await_repair()

    def measure(self, name, victim, leaders, from_us):
        until_us = drills.now_us()
        # A request has batches of several partitions, so the stall of one role spreads to the partitions of the other.
        role = "leader" if victim in leaders else "follower"
        found = {load.kind: history.longest_gap(self.drill.acknowledged(load), range(drills.PARTITIONS), from_us, until_us)[0]
                 for load in self.drill.loads}
        self.t.note(f"stall with {name} on a {role}: {describe(found)}")
        longest = self.stalls[name, role]
        longest |= {client: max(seconds, longest.get(client, 0)) for client, seconds in found.items()}


def describe(stalls):
    return ", ".join(f"{client} {seconds:.1f} s" for client, seconds in stalls.items())


def run(t):
    if TARGET == "kafka":
        with t.case("sick brokers"):
            raise Skip("Kafka leaves a sick broker its partitions")
        return
    large_packets.run(t)
    journal_disk.run(t)
    for store in os.environ.get("RINGLOG_TEST_STORE", "quorum,etcd").split(","):
        stalls = defaultdict(dict)
        with ExitStack() as cleanup:
            cluster = Cluster(store, settings=SETTINGS, network=True, name=f"liveness-{store}")
            cleanup.callback(cluster.remove)
            t.keep(*cluster.nodes)
            for node in cluster.nodes:
                mount_disk(node, cleanup)
            cleanup.callback(cluster.kill_all)
            cluster.start()
            rounds.run(t, cluster, partial(SickRounds, stalls), ROUNDS)
        for (name, role), longest in sorted(stalls.items()):
            t.note(f"{store}: longest stall with {name} on a {role}: {describe(longest)}")
