"""Follows docs/operate/move-the-store.md: a cluster moves between real stores under transactional load, and a single broker grows.

RINGLOG_TEST_PART=cluster,single,forms,mistakes selects parts.
"""

import os
import re
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ["released", "store_move"]]

import data
import history
import mistakes
import store as stores
from application import Application
from broker import RINGLOG
from certificates import Certificates
from cluster import STEADY
from moving import SECRET, TESTS, Moving
from shell import Shell
from suite import command, wait_until

RELEASE = TESTS / "released/a2acb65c"
# Transactions that must be committed and read in each state of the cluster.
TRANSACTIONS = 5


class Ledger:
    """Java's client, which ends at its first error, and checks that it reads each committed record once."""

    def __init__(self, cluster, cleanup):
        properties = cluster[1].home / "client.properties"
        properties.touch()
        source = TESTS / "released/Ledger.java"
        self.application = cleanup.enter_context(Application(cluster[1].home, "clients-4.4.0", source, properties, cluster.bootstrap))
        self.application.await_line("open 0")

    def count(self):
        return sum(line.startswith("read ") for line in self.application.lines())

    def await_transactions(self):
        enough = self.count() + TRANSACTIONS
        wait_until(lambda: self.count() >= enough, "further transactions")

    def longest_pause(self, moving):
        """The longest time without a transaction, until the process `moving` has ended and transactions continue."""
        longest, count, since = 0, self.count(), time.monotonic()
        while moving.poll() is None or time.monotonic() - since > 0.05:
            time.sleep(0.02)
            longest = max(longest, time.monotonic() - since)
            assert longest < 60, "transactions have stopped"
            if self.count() > count:
                count, since = self.count(), time.monotonic()
        return longest


@contextmanager
def watched_health(cluster):
    """A client that has connected before the move to a quorum must learn its voters."""
    with Shell(cluster.bootstrap).started("cluster health --watch --interval 500ms --json") as (_, said):
        def verdicts():
            return [line for line in said() if line.startswith('{"')]

        wait_until(verdicts, "the first verdict")
        yield
        wait_until(lambda: '"unanswered"' not in verdicts()[-1], "a verdict that knows the voters")


def move(t, cluster, ledger, to, with_kill=False):
    kind = to.split(":")[0]
    for node in cluster.nodes:
        if node.id == 2:
            code, _, err = cluster.run("cluster", "move-store", check=False)
            assert code == 1 and f"broker 2 lacks ringlog.store.next={to}" in err and "broker 3 lacks" in err, err
        cluster.restart(node, {"ringlog.store.next": to, **SECRET})
    ledger.await_transactions()
    controller = cluster[cluster.controller()]
    ends = controller.output().count("the metadata log has ended")
    words = [RINGLOG, "cluster", "move-store", "--bootstrap", cluster.bootstrap]
    with watched_health(cluster) if kind == "quorum" else nullcontext():
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as moving:
            if with_kill:
                while controller.output().count("the metadata log has ended") == ends:
                    assert not moving.poll(), "the command has failed"
                controller.kill()
            t.note(f"to {kind}: transactions paused for {ledger.longest_pause(moving):.1f} s")
        if with_kill:
            controller.start()
            cluster.run("cluster", "move-store")
        assert with_kill or moving.returncode == 0
        cluster.await_store(kind)
        cluster.url = to
        ledger.await_transactions()


def of_cluster(t, cleanup):
    zookeeper, etcd = (stores.make(kind, 1, "127.0.0.1") for kind in ["zookeeper", "etcd"])
    for store in zookeeper, etcd:
        cleanup.callback(store.remove)
        store.start()
    cluster = Moving("quorum", settings={"min.insync.replicas": "2", "transaction.state.log.num.partitions": "3"})
    cluster.url = zookeeper.url
    t.keep(*cluster.nodes)
    cleanup.enter_context(cluster)
    cluster.create_topic("ledger", 3)
    cluster.create_topic("slow", 1, **{"retention.ms": "123456789"})
    cluster.run("quota", "set", "--user", "reader", "consumer_byte_rate=12345678")
    command(["sh", "-c", f"echo correct-horse | {RINGLOG} user create reader --password-file /dev/stdin --bootstrap {cluster.bootstrap}"])
    before, ledger = cluster.lasting_state(), Ledger(cluster, cleanup)
    with t.case("ZooKeeper to a quorum under transactions"):
        move(t, cluster, ledger, cluster.quorum_url())
        assert len(cluster.ask("cluster", "quorum")) == 3
    with t.case("the quorum to etcd, with kill -9 of the controller when the log has ended"):
        move(t, cluster, ledger, etcd.url, with_kill=True)
    with t.case("etcd back to ZooKeeper, which still has the first log"):
        move(t, cluster, ledger, zookeeper.url)
        assert "it has moved from etcd" in cluster.run("cluster", "move-store")[1]
    with t.case("a broker with the old setting stops with the remedy, and one with the final setting starts"):
        node = cluster[3]
        assert node.stop() == 0
        del node.settings["ringlog.store.next"], node.settings["ringlog.cluster.secret"]
        code, _, err = command(node.ringlog_command(store=etcd.url), check=False)
        assert code != 0 and re.search("store is zookeeper, but ringlog.store is etcd.*ringlog.store.next", err), err
        node.start()
        cluster.await_in_sync("ledger")
    with t.case("the cluster id, users, quotas and configs have stayed, and a transaction has lasted through all moves"):
        assert cluster.lasting_state() == before
        ledger.application.resume()
        ledger.application.await_line("open 1")
        ledger.application.close()
        cluster.await_in_sync("ledger", "slow")
        assert cluster.stop_all() == [0, 0, 0]
        findings = history.compare_replicas("ledger", [node.data_dir for node in cluster.nodes])
        assert not findings, findings


def of_single_broker(t, cleanup):
    cluster = Moving("quorum", settings={**data.SETTINGS, "default.replication.factor": "1"})
    t.keep(*cluster.nodes)
    cleanup.callback(cluster.remove)
    first, reader = cluster[1], cluster.reader()
    with t.case("a single broker of 0.5.0 grows to three by the manual, which then lose the first"):
        data.unpack(RELEASE, first.home)
        (first.home / "stopped").rename(first.data_dir)
        cluster.url = "embedded"
        first.settings["ringlog.store.next"] = cluster.quorum_url(1)
        first.start()
        assert "it has moved from embedded" in reader.paste("move")
        cluster.url = cluster.quorum_url()
        cluster.start_all()
        reader.paste("grow")
        wait_until(lambda: cluster.ask("topic", "describe", "--under-replicated-partitions") == [], "all replicas to be in sync")
        cluster.await_in_sync("__consumer_offsets", "__transaction_state")  # the balancer may have been first to add their replicas
        first.kill()
        wait_until(lambda: cluster.brokers() == {2, 3}, "the first broker to be fenced")
        cluster.run("topic", "create", "later", "--replication-factor", "2")
        assert data.found(cluster[2]) == data.expected(RELEASE, "one")
        reader.assert_all_pasted()


def take_kafkas_form(cluster, node, clients):
    """The node finds its quorum through bootstrap servers, as in the files of Kafka 4."""
    servers = ",".join(f"{one.host}:{cluster.quorum_ports[one.id]}" for one in cluster.nodes)
    node.settings |= {"process.roles": "broker,controller", "controller.listener.names": "CONTROLLER",
                      "controller.quorum.bootstrap.servers": servers,
                      "listeners": f"{clients},CONTROLLER://{node.host}:{cluster.quorum_ports[node.id]}"}


def of_kafkas_forms(t, cleanup):
    single, cluster = Moving("quorum", nodes=1, name="single"), Moving("quorum", settings=STEADY)
    etcd = stores.make("etcd", 1, "127.0.0.1")
    t.keep(*single.nodes, *cluster.nodes)
    for one in etcd, single, cluster:
        cleanup.callback(one.remove)
    with t.case("a single broker with Kafka's file becomes a quorum, and starts again with the same file"):
        take_kafkas_form(single, single[1], f"PLAINTEXT://{single[1].bootstrap}")
        single.start_all()
        single.run("topic", "create", "ledger", "--replication-factor", "1")
        single.restart(single[1], {"ringlog.store.next": single.quorum_url()})
        single.run("cluster", "move-store")
        single.kill_all()
        single.start_all()
        wait_until(lambda: "it has moved from embedded" in single.run("cluster", "store")[1], "the quorum to have the metadata")
        single.kill_all()
    certificates = Certificates(cluster[1].home)
    certificates.issue("broker", "/CN=broker", "IP:127.0.0.1")
    with t.case("a quorum with bootstrap servers and mTLS moves to etcd, and starts again with the same files"):
        etcd.start()
        for node in cluster.nodes:
            node.settings |= certificates.between_brokers(node)
            node.settings["listener.security.protocol.map"] += ",CONTROLLER:PLAINTEXT"
            take_kafkas_form(cluster, node, node.settings["listeners"])
        cluster.start()
        cluster.create_topic("ledger", 3)
        for node in cluster.nodes:
            cluster.restart(node, {"ringlog.store.next": etcd.url})
        cluster.run("cluster", "move-store")
        cluster.await_store("etcd")
        cluster.kill_all()
        cluster.start_all()
        cluster.await_store("etcd")
    with t.case("brokers that still demand TLS admit one with the final setting"):
        cluster.url = etcd.url
        for node in sorted(cluster.nodes, key=lambda node: node.id == cluster.controller()):
            del node.settings["ringlog.store.next"]
            cluster.restart(node, {})
    with t.case("with etcd, one broker gets TLS for its control listener with a certificate that the others do not trust"):
        node, own = cluster[cluster.others(cluster.controller())[0]], "listener.name.controller.ssl"
        foreign = certificates.folder / "foreign-both.pem"
        foreign.write_text("".join((certificates.folder / f"foreign-ca.{kind}").read_text() for kind in ["key", "pem"]))
        before = dict(node.settings)
        cluster.restart(node, {"ringlog.control.tls": "optional", f"{own}.keystore.location": foreign,
                               f"{own}.truststore.location": certificates.folder / "foreign-ca.pem"})
        cluster.await_store("etcd")
        node.settings = before
        cluster.restart(node, {})
    with t.case("with etcd, a broker whose file names an outdated truststore reaches the controller"):
        node, trust = cluster[cluster.others(cluster.controller())[0]], "ssl.truststore.location"
        cluster.run("config", "set", "--broker", str(node.id), f"listener.name.brokers.{trust}={node.settings[trust]}")
        cluster.restart(node, {trust: certificates.folder / "foreign-ca.pem"})
        cluster.await_store("etcd")


def run(t):
    parts = {"cluster": of_cluster, "single": of_single_broker, "forms": of_kafkas_forms, "mistakes": mistakes.run}
    for name in os.environ.get("RINGLOG_TEST_PART", ",".join(parts)).split(","):
        with ExitStack() as cleanup:
            parts[name](t, cleanup)
