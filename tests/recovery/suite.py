"""Lost disks of a quorum and interrupted first starts. No cluster may be lost, and no second one may be founded."""

import errno
import json
import shutil
import signal
import socket
import subprocess
import sys
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import replicas as returning
from broker import READY, RINGLOG, TARGET, Broker, free_port
from cluster import STEADY, Cluster
from storage import metric
from suite import TIMEOUT_SECONDS, Skip, command, wait_until

TOPIC, RECORDS = "paid", 1000


def stopped(node, how):
    """Interrupts a start. A broker that still waits for its store must end cleanly."""
    node.process.send_signal(how)
    node.process.wait(TIMEOUT_SECONDS)


def said(node, text):
    wait_until(lambda: text in node.output() or not node.alive, f"{node.name} to say {text!r}")
    assert node.alive, node.tail()


def is_alone_in_sync(cluster, node, topic):
    return cluster.metadata(topic).partitions[(topic, 0)].isr == [node.id]


def first_starts(t):
    cluster = Cluster("quorum", settings=STEADY, name="first")
    t.keep(*cluster.nodes)
    try:
        with t.case("a voter whose first start was interrupted while it waited for the others, and refused clients, can start again with them"):
            for node, how in zip(cluster.nodes, [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], strict=True):
                node.spawn()
                said(node, "waiting_for")
                # A client that waited there would not try the other brokers.
                with socket.socket() as client:
                    assert client.connect_ex((node.host, node.port)) == errno.ECONNREFUSED
                stopped(node, how)
            cluster.start()

        with t.case("after an interrupted first start, the directory accepts another store, or none"):
            alone = Broker(name="alone")
            t.keep(alone)
            nobody = f"127.0.0.1:{free_port()}"
            for store in [f"quorum://1@127.0.0.1:{free_port()},2@{nobody}", f"etcd://{nobody}", f"zookeeper://{nobody}"]:
                for how in [signal.SIGTERM, signal.SIGKILL]:
                    alone.settings["ringlog.store"] = store
                    alone.spawn()
                    wait_until((alone.data_dir / "ringlog-first-start").exists, "the broker to mark the directory")
                    stopped(alone, how)
            del alone.settings["ringlog.store"]
            alone.start()
            assert alone.stop() == 0
            alone.settings["ringlog.store"] = f"etcd://{nobody}"
            refused = subprocess.run(alone.ringlog_command(), stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_SECONDS)
            assert refused.returncode != 0 and b"embedded" in refused.stderr, refused.stderr
            alone.remove()
    finally:
        cluster.remove()


def rebuild(node, *more, check=True):
    arguments = ["cluster", "rebuild-quorum", "--data-dir", node.data_dir, "--store", node.cluster.store_url, *more]
    return command([RINGLOG, *arguments], check=check)


def vote(cluster, *arguments, check=True):
    return command([RINGLOG, "cluster", *arguments, "--bootstrap", cluster.bootstrap], check=check)


def roles(node):
    """A broker may be listed twice: as the voter that it was, and as the observer that it is. This returns the observer."""
    rows = json.loads(command([RINGLOG, "cluster", "quorum", "--json", "--bootstrap", node.bootstrap])[1])
    return {row["node"]: row["role"] for row in rows}


def in_sync(node):
    return command([RINGLOG, "probe", "in-sync", "--admin", f"127.0.0.1:{node.admin_port}"], check=False)


def strays(node):
    return list(Path(node.data_dir).glob("*-stray"))


def new_disks(t):
    cluster = Cluster("quorum", settings=STEADY, name="disks")
    t.keep(*cluster.nodes)
    survivor, *others = cluster.nodes
    try:
        cluster.start()
        cluster.create_topic(TOPIC, partitions=1)
        records = "".join(f"{number}\n" for number in range(RECORDS)).encode()
        command(["kcat", "-b", survivor.bootstrap, "-P", "-t", TOPIC, "-X", "acks=all"], input=records)

        with t.case("rebuild-quorum --confirm refuses to run while the other voters have a majority"):
            survivor.kill()
            wait_until(lambda: cluster.controller() != survivor.id, "another controller")
            code, _, err = rebuild(survivor, "--confirm", check=False)
            assert code != 0 and "leads the quorum" in err and "nothing was changed" in err, err
            survivor.start()
            cluster.await_in_sync(TOPIC)
        cluster.kill_all()

        with t.case("two of three voters return with empty disks: they found no cluster, and the third one reports it"):
            for node in others:
                node.empty_disk()
                node.spawn()
            for node in others:
                said(node, "waiting_for=[1]")
            survivor.spawn()
            said(survivor, "rebuild-quorum")
            for node in others:
                said(node, "another voter has the metadata of the cluster")
            assert not any(READY in node.output(node._seen) for node in cluster.nodes)
            assert not strays(survivor), strays(survivor)

        with t.case("rebuild-quorum without --confirm only describes the effect"):
            code, _, err = rebuild(survivor, check=False)
            assert code != 0 and "in use" in err, err
            survivor.kill()
            shown = json.loads(rebuild(survivor, "--json")[1])
            assert (shown["node"], shown["voters"], shown["lost"], shown["rebuilt"]) == (1, [1, 2, 3], [2, 3], False), shown
            assert shown["topics"] >= 1 and shown["end_offset"] > 0 and shown["without_replica"] == [], shown
            assert json.loads(rebuild(survivor, "--json")[1]) == shown
            code, _, err = rebuild(others[0], check=False)
            assert code != 0, "it is in use, and has nothing"

        with t.case("rebuild-quorum --confirm: the survivor leads, the others follow, and no record is lost"):
            for node in others:
                node.kill()
            rebuild(survivor, "--confirm")
            survivor.start()
            for node in others:
                node.start()
            cluster.await_in_sync(TOPIC)
            read = command(["kcat", "-b", survivor.bootstrap, "-C", "-t", TOPIC, "-e", "-q"])[1]
            assert read.split() == [str(number) for number in range(RECORDS)], read[:200]
            assert roles(survivor) == {1: "leader", 2: "observer", 3: "observer"}, roles(survivor)
            assert not any(map(strays, cluster.nodes))

        with t.case("add-voter: the others become voters again, and the cluster survives the loss of one"):
            for node in others:
                vote(cluster, "add-voter", f"{node.id}@{node.host}:{cluster.quorum_ports[node.id]}")
            code, _, err = vote(cluster, "add-voter", f"2@{others[0].host}:1", check=False)
            assert code != 0 and "voter already" in err, err
            cluster.kill(survivor.id)
            wait_until(lambda: cluster.controller() != survivor.id, "another controller")
            made = ["topic", "create", "after", "--partitions", 1, "--replication-factor", 2]
            command([RINGLOG, *made, "--bootstrap", others[0].bootstrap])
            survivor.start()

        with t.case("all voters get new disks in turn, and each is in sync only when it has its vote back"):
            for lost in cluster.nodes:
                lost.kill()
                lost.empty_disk()
                lost.start()
                wait_until(lambda lost=lost: in_sync(lost)[0] == 0, f"broker {lost.id} to be in sync")
                assert sorted(roles(lost).values()) == ["leader", "voter", "voter"], roles(lost)
            read = command(["kcat", "-b", cluster.bootstrap, "-C", "-t", TOPIC, "-e", "-q"])[1]
            assert read.split() == [str(number) for number in range(RECORDS)], read[:200]

        with t.case("a script may still remove a voter with a new disk, and add it again"):
            lost.kill()
            lost.empty_disk()
            lost.start()
            vote(cluster, "remove-voter", lost.id)
            vote(cluster, "add-voter", f"{lost.id}@{lost.host}:{cluster.quorum_ports[lost.id]}")
            wait_until(lambda: in_sync(lost)[0] == 0, "the voter to be in sync")
            assert sorted(roles(lost).values()) == ["leader", "voter", "voter"], roles(lost)
    finally:
        cluster.remove()


def secured_voters(t):
    cluster = Cluster("quorum", settings={**STEADY, "ringlog.cluster.secret": "known to three brokers"}, name="secured")
    t.keep(*cluster.nodes)
    with cluster:
        with t.case("rebuild-quorum --confirm refuses to run beside voters that reject it, or that are suspended"):
            cluster.kill(1)
            cluster.pause(3)
            code, _, err = rebuild(cluster[1], "--confirm", check=False)
            cluster.resume(3)
            assert code != 0 and "nothing was changed" in err, err
            for node in cluster.nodes[1:]:
                assert f"voter {node.id} at {node.host}:{cluster.quorum_ports[node.id]} is running" in err, err
            assert json.loads(rebuild(cluster[1], "--json")[1])["voters"] == [1, 2, 3]


def lost_partitions(t):
    """A partition's directory is missing, or one of its files is damaged, while other brokers have replicas."""
    cluster = Cluster("quorum", settings={**STEADY, "ringlog.log.idle.ms": "1000"}, name="parts")
    t.keep(*cluster.nodes)
    numbers = [str(number) for number in range(RECORDS)]

    def read(topic):
        return command(["kcat", "-b", cluster.bootstrap, "-C", "-t", topic, "-e", "-q"])[1].split()

    def filled(topic, replicas):
        """Creates a topic with records. Returns the broker of the first replica, and the broker of another one."""
        cluster.create_topic(topic, partitions=1, replicas=replicas)
        command(["kcat", "-b", cluster.bootstrap, "-P", "-t", topic, "-X", "acks=all"], input="\n".join(numbers).encode())
        first, other = cluster.metadata(topic).partitions[(topic, 0)].replicas[:2]
        wait_until(lambda: metric(cluster[first], "partitions_open") == 0, "the log to be closed")
        return cluster[first], cluster[other]

    def removed(node, partition):
        (Path(node.data_dir) / partition).rename(node.home / partition)

    def emptied(node, partition):
        removed(node, partition)
        (Path(node.data_dir) / partition).mkdir()

    def elect(node, topic, *how):
        """Requests an election until the broker leads. The broker needs a moment to report its missing files, and only then another
        replica is elected."""
        def leads():
            command([RINGLOG, "cluster", "elect-leaders", *how, topic, "--bootstrap", cluster.bootstrap], check=False)
            found = cluster.metadata(topic).partitions.get((topic, 0))  # no wait: the election may have to be requested again
            return found is not None and found.leader == node.id
        wait_until(leads, f"{node.name} to lead {topic}")

    def has_all(node, topic, replicas):
        cluster.await_in_sync(topic, replicas=replicas)
        elect(node, topic)
        assert read(topic) == numbers

    try:
        cluster.start()
        for remove in [removed, emptied]:
            with t.case(f"the files of a leader's partition are {remove.__name__}: another broker leads, and a restart replicates them again"):
                first, _ = filled(remove.__name__, replicas=3)
                remove(first, f"{remove.__name__}-0")
                assert read(remove.__name__) == numbers
                assert cluster.leader_of(remove.__name__) != first.id
                assert first.stop() == 0
                first.start()
                has_all(first, remove.__name__, replicas=3)

        with t.case("a leader cannot open its log: another broker leads until the file is repaired"):
            first, _ = filled("damaged", replicas=3)
            metadata = Path(first.data_dir) / "damaged-0" / "partition.metadata"
            whole = metadata.read_bytes()
            metadata.write_bytes(b"no metadata")
            assert read("damaged") == numbers
            assert cluster.leader_of("damaged") != first.id
            metadata.write_bytes(whole)
            has_all(first, "damaged", replicas=3)

        for remove in [removed, emptied]:
            with t.case(f"the last in-sync replica starts with its files {remove.__name__}: no other log is truncated, and an operator decides"):
                topic = f"last-{remove.__name__}"
                first, other = filled(topic, replicas=2)
                other.kill()
                wait_until(partial(is_alone_in_sync, cluster, first, topic), "the ISR to shrink")
                assert first.stop() == 0
                remove(first, f"{topic}-0")
                other.start()
                first.start()
                elect(other, topic, "--unclean")
                has_all(first, topic, replicas=2)
    finally:
        cluster.remove()


def only_initial_voter(t):
    """The other voters know its address from the log, but it knows no other address."""
    cluster = Cluster("quorum", voters=1, settings=STEADY, name="grown")
    t.keep(*cluster.nodes)
    first, *added = cluster.nodes
    for node in added:
        node.settings["ringlog.control.listener"] = f"{node.host}:{cluster.quorum_ports[node.id]}"
    try:
        cluster.start()
        cluster.create_topic(TOPIC, partitions=1)
        command(["kcat", "-b", first.bootstrap, "-P", "-t", TOPIC, "-X", "acks=all"], input=b"1\n")
        for node in added:
            vote(cluster, "add-voter", f"{node.id}@{node.host}:{cluster.quorum_ports[node.id]}")
        with t.case("a voter whose --store names only itself returns with an empty disk: it joins the running cluster"):
            first.kill()
            wait_until(lambda: first.id not in cluster.metadata(TOPIC).partitions[TOPIC, 0].isr, "broker 1 to leave the ISR")
            first.empty_disk()
            first.start()
            cluster.await_in_sync(TOPIC)
            cluster.await_vote(first.id)
            assert roles(first) == roles(added[0]), roles(first)
            assert sorted(roles(first).values()) == ["leader", "voter", "voter"], roles(first)
    finally:
        cluster.remove()


def backups(t):
    """The manual's steps. The voters are backed up one after another, so each copy has newer metadata than the one before."""
    cluster = Cluster("quorum", settings=STEADY, name="backups")
    t.keep(*cluster.nodes)

    def restore_all():
        cluster.kill_all()
        for node in cluster.nodes:
            node.empty_disk()
            shutil.copytree(node.home / "backup", node.data_dir)

    def start(*nodes):
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.await_ready()

    def check_records():
        cluster.await_in_sync(TOPIC)
        read = command(["kcat", "-b", cluster.bootstrap, "-C", "-t", TOPIC, "-e", "-q"])[1]
        assert read.split() == ["1"], read

    try:
        cluster.start()
        cluster.create_topic(TOPIC, partitions=1)
        command(["kcat", "-b", cluster.bootstrap, "-P", "-t", TOPIC, "-X", "acks=all"], input=b"1\n")
        for node in cluster.nodes:
            cluster.create_topic(f"before-{node.id}", partitions=1)
            cluster.await_in_sync(TOPIC, f"before-{node.id}")
            node.stop()
            shutil.copytree(node.data_dir, node.home / "backup")
            node.start()
        with t.case("all voters are restored from backups: they start with the newest metadata"):
            restore_all()
            by_age = sorted(cluster.nodes, key=lambda node: json.loads(rebuild(node, "--json")[1])["end_offset"])
            start(by_age[-1], by_age[0])
            start(by_age[1])
            check_records()
            cluster.await_in_sync("before-3")
        with t.case("the older backups start first: the newest refuses them, and rejoins as its error says"):
            restore_all()
            for _ in range(3):  # so that their epoch is after that of broker 3, which could otherwise win an election
                cluster.kill_all()
                start(cluster[1], cluster[2])
            newest = cluster[3]
            newest.spawn()
            wait_until(lambda: "To rejoin the running quorum" in newest.output(), "broker 3 to refuse the leader")
            newest.kill()
            newest.data_dir.rename(newest.home / "aside")
            newest.start()
            cluster.await_vote(newest.id)
            vote(cluster, "elect-leaders", "--unclean", TOPIC, check=False)  # needed if broker 3 was the last in sync
            check_records()
    finally:
        cluster.remove()


def run(t):
    if TARGET == "kafka":
        with t.case("disks and first starts"):
            raise Skip("these tests need ringlog's quorum")
        return
    first_starts(t)
    new_disks(t)
    secured_voters(t)
    lost_partitions(t)
    only_initial_voter(t)
    backups(t)
    returning.run(t)
