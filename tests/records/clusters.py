"""`ringlog copy` with three brokers of which one dies, with authentication, and with Apache Kafka."""

import json
import signal
import subprocess

from broker import Broker, free_port
from cluster import STEADY, Cluster
from copying import assert_equal, fill
from suite import TIMEOUT_SECONDS, wait_until
from tools import Tools, finished

LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def replicas(t, cluster, single):
    with t.case("a copy has as many replicas as its source, or the command says that it has fewer"):
        tools = Tools(cluster.bootstrap)
        cluster.create_topic("safe", partitions=1)
        assert finished(tools.line("copy", "safe", "safe-2", "--group", "safe")).stderr == b""
        [topic] = json.loads(tools.kcat("-L", "-J", "-t", "safe-2"))["topics"]
        assert len(topic["partitions"][0]["replicas"]) == 3, topic
        tools.ringlog("group", "delete", "safe")
        said = finished(tools.line("copy", "safe", "--to-bootstrap", single.bootstrap)).stderr
        assert b"a replication factor of 1, and the source of 3" in said, said


def failover(t, cluster):
    with t.case("copy goes on when a broker of its source, its destination and its group is killed"):
        tools = Tools(cluster.bootstrap)
        for topic in ["busy", "busy-2"]:
            cluster.create_topic(topic)
        fill(tools, "busy", 3000)
        with subprocess.Popen(tools.line("copy", "busy", "busy-2", "--follow"), stdout=subprocess.PIPE, stderr=subprocess.PIPE) as copying:
            try:
                wait_until(lambda: sum(tools.ends("busy-2")) > 0, "the copy to begin")
                [group] = tools.json("group", "list")
                victim = cluster[tools.json("group", "describe", group["group"])["coordinator"]]
                fill(tools, "busy", 3000)
                victim.kill()
                fill(tools, "busy", 3000)
                wait_until(lambda: copying.poll() is not None or sum(tools.ends("busy-2")) >= 9000, "the copy to catch up")
            finally:
                copying.send_signal(signal.SIGINT)
            said = copying.communicate(timeout=TIMEOUT_SECONDS)
        assert copying.returncode == 0 and b"warning" not in said[1], said
        survivors = Tools(",".join(node.bootstrap for node in cluster.nodes if node.alive))
        assert_equal(survivors.content("busy"), survivors.content("busy-2"))


def unreplicated(t, here):
    """The next run cannot read such a batch, and sends it again. Only equal batches with equal sequences are stored once."""
    # One replica for the group, and a long lag: the suspended follower holds back the records, but not the progress.
    settings = {**STEADY, "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "broker.session.timeout.ms": "300000",
                "replica.lag.time.max.ms": "300000"}
    cluster = Cluster("quorum", settings=settings, name="records")
    t.keep(*cluster.nodes)
    with cluster, t.case("a killed copy does not double a batch that still waits for a follower"):
        here.create("lagging")
        here.ringlog("copy", "lagging", "probe", "--to-bootstrap", cluster.bootstrap, "--group", "mover")
        leader = cluster[Tools(cluster.bootstrap).json("group", "describe", "mover")["coordinator"]]
        follower = next(node for node in cluster.nodes if node.id not in (leader.id, cluster.controller()))
        there = Tools(leader.bootstrap)
        there.ringlog("topic", "create", "lagging", "--replica-assignment", f"{leader.id}:{follower.id}")
        cluster.await_in_sync("lagging", replicas=2)
        copy = here.line("copy", "lagging", "--to-bootstrap", leader.bootstrap, "--group", "mover")

        def appended():
            return leader.metrics().get('ringlog_topic_messages_in_total{topic="lagging"}')

        def commits():
            return there.ends("__consumer_offsets")[0]

        fill(here, "lagging", 100, "--batch-bytes", "5000")
        follower.pause()
        try:
            with subprocess.Popen(copy) as first:
                wait_until(appended, "the leader to append the batch")
                first.kill()
            assert there.ends("lagging") == [0]
            fill(here, "lagging", 100, "--batch-bytes", "5000")
            before = commits()
            second = subprocess.Popen(copy, stdout=subprocess.DEVNULL)
            wait_until(lambda: commits() >= before + 2, "the next run to announce the batch again")
        finally:
            follower.resume()
        assert second.wait(TIMEOUT_SECONDS) == 0
        assert_equal(here.content("lagging"), there.content("lagging"))


def login(t, here):
    with t.case("copy logs in at its destination only, and needs the permissions that the recipe names"):
        broker, address = t.broker(start=False), f"127.0.0.1:{free_port()}"
        broker.settings |= {"listeners": f"PLAINTEXT://{broker.bootstrap},CLIENTS://{address}", "inter.broker.listener.name": "PLAINTEXT",
                            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
                            "listener.name.clients.plain.sasl.jaas.config": f'{LOGIN} user_mover="secret";', "super.users": "User:ANONYMOUS",
                            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
        there = Tools(broker.start().bootstrap)
        properties = broker.home / "mover.properties"
        properties.touch(0o600)
        properties.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=mover\nsasl.password=secret\n")
        copy = ["copy", "mixed", "--to-bootstrap", address, "--to-command-config", properties, "--group", "moving"]

        def allow(resource, name, *operations):
            flags = [word for operation in operations for word in ["--operation", operation]]
            there.ringlog("acl", "add", "--allow-principal", "User:mover", resource, name, *flags)

        for flag in ["--to-command-config", "--to-profile"]:
            assert "add --to-bootstrap" in here.refusal("copy", "mixed", flag, properties), flag
        allow("--topic", "mixed", "Create", "Read", "Write", "DescribeConfigs")
        assert "GROUP_AUTHORIZATION_FAILED" in here.refusal(*copy) and sum(there.ends("mixed")) == 0
        allow("--group", "moving", "Read")
        here.ringlog(*copy)
        assert_equal(here.content("mixed"), there.content("mixed"))
        broker.stop()


def start_kafka(t):
    """Early, because it takes some seconds."""
    kafka = Broker({"offsets.topic.num.partitions": "1"}, name="records-kafka", target="kafka")
    t.keep(kafka)
    return kafka.spawn()


def with_kafka(t, here, kafka):
    with t.case("copy writes to Apache Kafka, continues there, and reads from it"):
        there = Tools(kafka.await_ready().bootstrap)
        here.ringlog("copy", "mixed", "--to-bootstrap", there.bootstrap, "--until", "500")
        assert here.json("copy", "mixed", "--to-bootstrap", there.bootstrap)["resumed"]
        assert_equal(here.content("mixed"), there.content("mixed"))
        there.ringlog("copy", "mixed", "returned", "--to-bootstrap", here.bootstrap)
        assert_equal(here.content("mixed"), here.content("returned"))

    if t.pace != "quick":
        kafkas_transactions(t, here, kafka)
    kafka.kill()


def kafkas_transactions(t, here, kafka):
    there = Tools(kafka.bootstrap)
    with t.case("copy leaves out the aborted transactions of Apache Kafka"):
        there.create("ledger")
        with there.transactions("ledger") as producer:
            producer.communicate(b"\n", TIMEOUT_SECONDS)
        wait_until(lambda: there.ends("ledger") == [419], "the markers")
        there.ringlog("copy", "ledger", "kafkas-ledger", "--to-bootstrap", here.bootstrap)
        assert_equal(there.content("ledger"), here.content("kafkas-ledger"))
        assert here.ends("kafkas-ledger") == [210]
