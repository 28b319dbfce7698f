"""Probes, metrics, the dashboard and the alert rules, with Prometheus and three brokers."""

import sys
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import alerts
import dashboard
import families
import names
import notify
import probes
from application import Client
from broker import RINGLOG, free_port
from certificates import Certificates
from cluster import STEADY, Cluster
from prometheus import Prometheus
from suite import TARGET, Skip, command
from wire import Wire, batch, record

TOPIC = "orders"


def run(t):
    if TARGET == "kafka":
        with t.case("monitoring"):
            raise Skip("only ringlog has these probes and metrics")
        return
    cluster = Cluster("quorum", settings={**STEADY, "offsets.topic.num.partitions": "3"}, name="monitoring")
    t.keep(*cluster.nodes)
    home = cluster[1].home
    (home / "bucket").mkdir()
    Certificates(home).issue("broker", "/CN=broker", "IP:127.0.0.1")
    keystore = {"ssl.keystore.type": "PEM", "ssl.keystore.location": home / "broker-both.pem"}
    for node, rack in zip(cluster.nodes, "abc", strict=True):
        node.settings |= {"listeners": f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{free_port()}", **keystore, "broker.rack": rack,
                          "ringlog.remote.url": f"file://{home}/bucket", "remote.log.manager.task.interval.ms": "200"}
    cluster.start()
    with Prometheus(home, cluster.nodes) as prometheus:
        # Prometheus takes some seconds to find its targets, so these come first.
        probes.protected(t, home, keystore)
        names.run(t, keystore)
        notify.run(t)
        alerts.offline(t, home)
        with steady_load(cluster) as producer, mirror(t, cluster):
            def work():
                producer.lines()  # fails if it has ended
                some_work(cluster)

            dashboard.run(t, prometheus, work)
            alerts.of_sound_cluster(t, prometheus)
            families.run(t, cluster[1])
            producer.lines()
        alerts.of_stopped_broker(t, prometheus, cluster)
    probes.in_sync(t, cluster)


def steady_load(cluster):
    cluster.create_topic(TOPIC, 3)
    command([RINGLOG, "config", "set", "--topic", TOPIC, "remote.storage.enable=true", "segment.ms=1000", "--bootstrap", cluster.bootstrap])
    command([RINGLOG, "quota", "set", "--user", "ANONYMOUS", "--client-id", "wire", "producer_byte_rate=1000",
             "--bootstrap", cluster.bootstrap])
    return Client(cluster[1].home, "producer", [RINGLOG, "bench", "produce", "--topic", TOPIC, "--rate", 100, "--batch-records", 1,
                                                "--seconds", 3600, "--bootstrap", cluster.bootstrap])


@contextmanager
def mirror(t, cluster):
    """Only a cluster with a link has the metrics of mirrors."""
    source, target = t.broker(), ["--bootstrap", cluster.bootstrap]
    command([RINGLOG, "produce", "legacy", "--bootstrap", source.bootstrap], input=b"first\n")
    command([RINGLOG, "mirror", "create", "old", "--source", source.bootstrap, "--topic", "legacy", "--replication-factor", "3", *target])
    yield
    command([RINGLOG, "mirror", "failover", "old", *target])
    command([RINGLOG, "mirror", "delete", "old", *target])
    source.stop()


def some_work(cluster):
    """A consumer joins its group and leaves it, a request fails, and a producer exceeds its quota."""
    command([RINGLOG, "consume", TOPIC, "--group", "billing", "--from", "earliest", "--count", 5, "--bootstrap", cluster.bootstrap])
    with Wire(cluster[cluster.leader_of(TOPIC)].address) as wire:
        assert wire.fetch(TOPIC, 0, 10**9)[0] != 0, "no error for an offset behind the end"
        wire.produce(TOPIC, 0, batch([record(b"x" * 20_000)]))
