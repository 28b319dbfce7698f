"""The replicas of topics in a cluster whose brokers have no property for them, as Java's client and librdkafka see them."""

import re

from broker import java
from cluster import STEADY, Cluster
from librdkafka import Librdkafka
from reassign_command import ringlog, said
from suite import command, wait_until
from tools import configs, replicas, topics

OFFSETS, MINIMUM = "__consumer_offsets", "min.insync.replicas"


def without_factor(node):
    del node.settings["default.replication.factor"]
    return node


def factors(cluster, topic):
    return {len(found) for found in replicas(cluster, topic).values()}


def minimum(cluster, topic):
    """The value in effect and its source, from Kafka's tool."""
    described = configs(cluster, "topics", topic, "--describe", "--all")
    return re.search(rf"  {MINIMUM}=(\d+) \S+ synonyms=\{{(\w+):", described).groups()


def java_refusal(cluster, topic):
    """Writes one record with acks=all. Returns whether it was rejected for too few replicas."""
    line = java("tools-4.3.1", "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", cluster[1].bootstrap, "--topic", topic,
                "--sync", "--command-property", "acks=all", "--command-property", "retries=0",
                "--command-property", "enable.idempotence=false")
    code, out, err = command(line, input=b"java\n", check=False)
    assert code == 0 or "NotEnoughReplicas" in out + err, out + err
    return "NotEnoughReplicas" in out + err


def librdkafka_refusal(cluster, topic):
    with Librdkafka(cluster[1].bootstrap) as client:
        error = client.try_write(topic)
    assert error in (None, "NOT_ENOUGH_REPLICAS"), error
    return error is not None


def grows(t, cluster):
    with t.case("a single broker has one replica of each topic, and needs no other"), Librdkafka(cluster.bootstrap) as client:
        client.write("early", 3)
        client.join("readers", "early")
        assert client.take("readers", 1) != []
        client.leave("readers")
        assert (factors(cluster, "early"), factors(cluster, OFFSETS)) == ({1}, {1})
        assert minimum(cluster, "early") == ("1", "DEFAULT_CONFIG")

    with t.case("internal and restored topics grow when brokers arrive, although the balancer is off; other topics stay"):
        ringlog(cluster, "topic", "create", "restored", "--config", "ringlog.wanted.replicas=3")  # as a restore does
        for node in [without_factor(cluster.add_node(STEADY)) for _ in range(2)]:
            t.keep(node)
            node.start()
        cluster.await_in_sync(OFFSETS, "restored")
        wait_until(lambda: said(cluster, "topic", "describe", "restored")[0]["configs"] == {}, "the end of the growth")
        assert said(cluster, "cluster", "balance")["mode"] == "off"
        assert factors(cluster, "early") == {1}
        assert minimum(cluster, OFFSETS) == minimum(cluster, "restored") == ("2", "DEFAULT_CONFIG")


def follows(t, cluster):
    with t.case("a topic of Java's Admin client or of librdkafka's first record has three replicas, also while a broker is down"):
        topics(cluster, "--create", "--topic", "lenient", "--config", f"{MINIMUM}=1")
        topics(cluster, "--create", "--topic", "pair", "--replica-assignment", "1:2")
        cluster.await_in_sync("lenient")
        assert cluster[3].stop() == 0
        topics(cluster, "--create", "--topic", "created")
        with Librdkafka(cluster[1].bootstrap) as client:
            client.write("automatic", 3)
        assert factors(cluster, "created") == factors(cluster, "automatic") == {3}
        assert [minimum(cluster, topic) for topic in ["created", "pair", "lenient"]] == [
            ("2", "DEFAULT_CONFIG"), ("1", "DEFAULT_CONFIG"), ("1", "DYNAMIC_TOPIC_CONFIG")]
        assert not java_refusal(cluster, "created")

    with t.case("with one of three replicas, acks=all is rejected unless the topic allows it, and the tools say so"):
        code, out, _ = ringlog(cluster, "cluster", "may-stop", 2, "--json", check=False)
        assert code != 0 and "created-0" in out and "pair-0" not in out and "lenient-0" not in out, out
        assert cluster[2].stop() == 0
        assert java_refusal(cluster, "created") and librdkafka_refusal(cluster, "automatic")
        assert not java_refusal(cluster, "lenient") and not librdkafka_refusal(cluster, "pair")
        short = {row["topic"] for row in said(cluster, "topic", "describe", "--under-min-isr-partitions")}
        assert short == {OFFSETS, "automatic", "created", "restored"}, short

    with t.case("the property of all brokers overrides the default"):
        ringlog(cluster, "config", "set", "--broker", "default", f"{MINIMUM}=1")
        wait_until(lambda: not librdkafka_refusal(cluster, "automatic"), "the lower minimum")


def run(t):
    # The only voter stays up, so that the other two brokers can both be down.
    cluster = Cluster("quorum", nodes=1, settings=STEADY | {"offsets.topic.num.partitions": "3"}, name="durability")
    t.keep(without_factor(cluster[1]))
    with cluster:
        grows(t, cluster)
        follows(t, cluster)
