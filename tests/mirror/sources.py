"""Apache Kafka as a source: one broker or three of 4.3, or one of 3.9 on ZooKeeper. `Scene.start` starts them."""

import socket
import ssl

from broker import READY_SECONDS, Broker, free_port, java
from certificates import Certificates
from cluster import Cluster, Metadata
from secured import AUTHORIZER, SCRAM_MODULE
from store import ZooKeeper
from suite import wait_until
from wire import Wire

SETTINGS = {
    "auto.create.topics.enable": "false", "log.retention.hours": "-1", "group.initial.rebalance.delay.ms": "0",
    "log.cleaner.backoff.ms": "300", "log.cleaner.dedupe.buffer.size": str(4 << 20), "log.index.size.max.bytes": "65536",
    "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "num.network.threads": "1", "num.io.threads": "2",
}
KRAFT_SETTINGS = SETTINGS | {"share.coordinator.state.topic.num.partitions": "1", "group.consumer.heartbeat.interval.ms": "500",
                             "group.consumer.min.heartbeat.interval.ms": "500"}


class SecuredKafka(Broker):
    def await_ready(self, marker=None):
        """A JVM loads its TLS code in its first handshake, which must not count against the timeout of a link's request."""
        super().await_ready(marker)
        host, port = self.secure.split(":")
        context = ssl.create_default_context(cafile=self.home / "ca.pem")
        with socket.create_connection((host, int(port)), timeout=READY_SECONDS) as plain:
            context.wrap_socket(plain, server_hostname=host).close()
        return self


def kafka(settings=None):
    """One broker. Its second listener, `secure`, needs TLS and SCRAM and applies ACLs. Its authority is ca.pem in its home."""
    broker = SecuredKafka(KRAFT_SETTINGS | AUTHORIZER | (settings or {}), name="kafka", target="kafka")
    broker.secure = f"127.0.0.1:{free_port()}"
    Certificates(broker.home).issue("broker", "/CN=broker", "IP:127.0.0.1")
    broker.settings |= {
        "listeners": f"PLAINTEXT://{broker.bootstrap},SECURE://{broker.secure}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL",
        "sasl.enabled.mechanisms": "SCRAM-SHA-256", "listener.name.secure.scram-sha-256.sasl.jaas.config": f"{SCRAM_MODULE} required;",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": broker.home / "broker-both.pem",
    }
    return broker


def three_kafkas(settings=None):
    return Cluster("quorum", settings=KRAFT_SETTINGS | (settings or {}), target="kafka")


class KafkaOnZooKeeper(Broker):
    def __init__(self, settings=None):
        super().__init__(SETTINGS | (settings or {}), name="kafka-3.9", target="kafka")
        self.zookeeper = ZooKeeper(members=1)

    def _kafka_command(self):
        self.zookeeper.start()
        settings = {"broker.id": 1, "zookeeper.connect": self.zookeeper.url.split("//")[1], "listeners": f"PLAINTEXT://{self.bootstrap}",
                    "log.dirs": self.data_dir, "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1,
                    "transaction.state.log.min.isr": 1, **self.settings}
        properties = self.home / "server.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return [word.replace("LogLevel=warn", "LogLevel=info") for word in java("kafka-3.9", "kafka.Kafka", properties)]

    def await_ready(self):
        super().await_ready("[KafkaServer id=1] started")
        with Wire(self.address) as wire:
            wait_until(lambda: Metadata.of(wire).brokers, "the controller to announce the broker")
        return self

    def remove(self):
        super().remove()
        self.zookeeper.remove()
