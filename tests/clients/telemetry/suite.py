"""Metrics of clients (KIP-714): Java and librdkafka push them, and Kafka's tool keeps the subscriptions."""

import re
import subprocess

import wire
from broker import java
from kafka_tools import kafka_tool
from suite import CACHE, wait_until
from wire import Wire, int8, int32, string

INCREMENTAL_ALTER_CONFIGS, CLIENT_METRICS, INVALID_CONFIG = 44, 16, 40
PRODUCER = """
import sys, confluent_kafka
producer = confluent_kafka.Producer({"bootstrap.servers": sys.argv[1], "client.id": "wanted-c"})
while True:
    producer.produce("measured", b"record")
    producer.poll(0.1)
    producer.flush()
"""


def subscribe(broker, name, key, value):
    """Sets one config of a subscription. Returns the error code."""
    config = int32(1) + string(key) + int8(0) + string(value)
    with Wire(("127.0.0.1", broker.port)) as connection:
        answer = connection.call(INCREMENTAL_ALTER_CONFIGS, 0, int32(1) + int8(CLIENT_METRICS) + string(name) + config + int8(0))
    return int.from_bytes(answer[8:10], "big")


def run(t):
    broker = t.broker({"ringlog.client.metrics.enable": "true"})

    def tool(*arguments):
        return kafka_tool("org.apache.kafka.tools.ClientMetricsCommand", "--bootstrap-server", broker.bootstrap, *arguments)[1]

    def value(name, client):
        found = re.search(rf'^kafka_client_producer_{name}{{.*client_id="{client}".*}} (.*)$', broker.http("/metrics/clients")[1], re.MULTILINE)
        return float(found[1]) if found else 0

    with t.case("Kafka's tool creates and describes a subscription"):
        match = "client_id=wanted-.*,client_software_name=apache-kafka-java|confluent-kafka-python"
        tool("--alter", "--name", "all", "--metrics", "org.apache.kafka.producer.", "--interval", "200", "--match", match)
        described = tool("--describe")
        assert all(line in described for line in ["for all", "interval.ms=200", f"match={match}"]), described

    with t.case("invalid subscriptions are rejected"):
        asked = [("", "metrics", "*"), ("bad", "interval.ms", "99"), ("bad", "unknown", "1"), ("bad", "match", "user=a")]
        assert [subscribe(broker, *one) for one in asked] == [wire.INVALID_REQUEST] * 3 + [INVALID_CONFIG]

    producers = [
        [CACHE / "python/bin/python", "-c", PRODUCER, broker.bootstrap],
        java("tools-4.3.1", "org.apache.kafka.tools.ProducerPerformance", "--topic", "measured", "--num-records", "1000000", "--record-size", "1",
             "--throughput", "20", "--bootstrap-server", broker.bootstrap, "--command-property", "client.id=wanted-java"),
    ]
    producers = [subprocess.Popen(line, stdout=subprocess.DEVNULL) for line in producers]
    try:
        with t.case("the page has the metrics of librdkafka and Java"):
            wait_until(lambda: value("connection_creation_total", "wanted-c") >= 1, "the metrics of librdkafka")
            wait_until(lambda: value("record_send_total", "wanted-java") >= 30, "a sum over several pushes of Java")
        with t.case("running clients follow a changed subscription"):
            assert subscribe(broker, "all", "metrics", "org.apache.kafka.producer.connection.creation.total") == 0

            def names():
                return [line.split("{")[0] for line in broker.http("/metrics/clients")[1].splitlines()]

            wait_until(lambda: names() == ["kafka_client_producer_connection_creation_total"] * 2, "only the wanted metric")
    finally:
        for producer in producers:
            producer.kill()
            producer.wait()
