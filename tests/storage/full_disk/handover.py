"""A leader with a full disk hands its partition over, and an operator demotes a broker. The suite `liveness` has the other faults."""

import json

from broker import RINGLOG, java
from storage import consume, fill_completely, produce
from suite import command, wait_until


def run(t, cluster, small):
    """Broker 2 of two has the small disk."""
    def ringlog(*words, check=True):
        return command([RINGLOG, *words, "--bootstrap", cluster[1].bootstrap], check=check)[1]

    def await_leader(expected):
        wait_until(lambda: cluster.leader_of("moved") == expected, f"broker {expected} to lead")

    with t.case("a demoted broker gives its leadership away, and stays in sync"):
        ringlog("topic", "create", "moved", "--partitions", "1", "--replication-factor", "2", "--config", "min.insync.replicas=1")
        for demoted, leader in (2, 1), (1, 2):
            ringlog("config", "set", "--broker", "default", f"ringlog.demoted.brokers={demoted}")
            await_leader(leader)
        cluster.await_in_sync("moved")
        produce(cluster[1], "moved", 0, ["before"])

    with t.case("librdkafka and Java's client write to the follower of a full leader, and operators learn the cause"):
        ballast = fill_completely(small.mount)
        produce(cluster[1], "moved", 0, ["librdkafka"])
        producer = java("tools-4.3.1", "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", cluster.bootstrap, "--topic", "moved")
        command([*producer, "--message-send-max-retries", "1000"], input=b"java\n")
        await_leader(1)
        # kcat is not idempotent, so its retry may repeat a record.
        assert list(dict.fromkeys(consume(cluster[1], "moved", 0))) == ["before", "librdkafka", "java"]
        reasons = json.loads(ringlog("cluster", "health", "--json", check=False))["reasons"]
        assert any(reason["code"] == "brokers_impaired" and "2 (a log directory is full)" in str(reason) for reason in reasons), reasons
        wait_until(lambda: cluster[2].metrics()['ringlog_broker_impaired{cause="disk_full"}'] == 1, "the metric")
        assert "impaired: a log directory is full" in cluster[2].http("/ready")[1]

    with t.case("the broker leads again when it has space"):
        ballast.unlink()
        await_leader(2)
        ringlog("config", "set", "--broker", "default", "ringlog.demoted.brokers=")
        ringlog("topic", "delete", "moved")
