"""The image with the variables of Kafka's own compose files (docker/examples in its sources)."""

import re
from pathlib import Path

from broker import STOP_SECONDS
from certificates import PASSWORD, Certificates
from cluster import Metadata
from containers import LONG_TIMEOUTS, PROFILE, Containers, info, read, round_trip
from deb import unit_profile
from suite import command
from wire import Wire

CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
COMMON = {
    "CLUSTER_ID": CLUSTER_ID,
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR": "1",
    "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs",
}
SINGLE = COMMON | {
    "KAFKA_NODE_ID": "1",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
    "KAFKA_LISTENERS": "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
}
SSL = SINGLE | {
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL",
    "KAFKA_LISTENERS": "SSL://:9093,CONTROLLER://:29093,SSL-INTERNAL://:19093",
    "KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:9093,SSL-INTERNAL://broker:19093",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "SSL-INTERNAL",
    "KAFKA_SSL_KEYSTORE_FILENAME": "broker.jks",
    "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password",
    "KAFKA_SSL_KEY_CREDENTIALS": "password",
    "KAFKA_SSL_TRUSTSTORE_FILENAME": "trust.jks",
    "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "password",
    "KAFKA_SSL_CLIENT_AUTH": "required",
    "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM": "",
}
SASL = SINGLE | {
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_PLAINTEXT_HOST:SASL_PLAINTEXT",
    "KAFKA_LISTENERS": "CONTROLLER://:29093,SASL_PLAINTEXT_HOST://:9094,SASL_PLAINTEXT://:19094",
    "KAFKA_ADVERTISED_LISTENERS": "SASL_PLAINTEXT_HOST://localhost:9094,SASL_PLAINTEXT://broker:19094",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "SASL_PLAINTEXT",
    "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
    "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
    "KAFKA_OPTS": "-Djava.security.auth.login.config=/etc/kafka/secrets/broker_jaas.conf",
}
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def of_three(node):
    return COMMON | {
        "KAFKA_NODE_ID": str(node),
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093",
        "KAFKA_RINGLOG_CLUSTER_SECRET": "known only to the containers of this test",
        "KAFKA_LISTENERS": "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
        "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka-{node}:19092,PLAINTEXT_HOST://localhost:{node + 1}9092",
    }


def run(t, image):
    with t.case("the image serves without any variable: not as root, with epoll where io_uring is refused"), Containers(image(), ["any"]) as [one]:
        one.volumes = list(one.image.config["Volumes"])
        one.start().healthy(one.image.config["Healthcheck"]["Test"])
        lines = round_trip(one)
        assert Path(f"/proc/{one.pid()}").stat().st_uid == 1000
        assert "on epoll (no io_uring" in one.ready().said(), one.said()
        assert brokers(one) == ["localhost:9092"]
        one.ringlog("probe", "ready", "--admin", f"{one.address}:9644")
        one.stop()
        one.env = {"CLUSTER_ID": CLUSTER_ID}
        one.start().ready().wait_for(lambda: "ringlog.cluster.id has no effect" in one.said(), "its warning")
        assert read(one, len(lines)) == lines
        [loader], [kerberos] = one.root.glob("lib*/ld-linux*"), one.root.glob("usr/lib/*/libgssapi_krb5.so.2")
        command(one.line([f"/{loader.relative_to(one.root)}", "--list", f"/{kerberos.relative_to(one.root)}"]))

    with t.case("a volume that belongs to root is rejected with the remedy"), Containers(image(), ["any"]) as [one]:
        (one.root / "volume").mkdir()
        for mode, folder in [(0o755, "/volume"), (0o700, "/volume"), (0o755, "/volume/below")]:
            (one.root / "volume").chmod(mode)
            one.env = {"KAFKA_LOG_DIRS": folder}
            assert one.start().ended() == 1 and "chown -R 1000" in one.said() and "uid=1000" in one.said(), one.said()

    with t.case("Kafka's example for one node; flags beat variables, which beat the mounted file"), Containers(image(), ["broker"]) as [one]:
        one.write("/mnt/shared/config/server.properties", "node.id=7\nnum.partitions=2\nlog.retention.hours=3\nmessage.max.bytes=4000\n")
        one.env = SINGLE | LONG_TIMEOUTS | {"KAFKA_NUM_PARTITIONS": "5", "KAFKA_MESSAGE_MAX_BYTES": "5000", "KAFKA_PORT": "tcp://10.0.0.1:9092"}
        one.start("--set", "message.max.bytes=6000").ready()
        round_trip(one, "-b", "broker:19092")
        assert info(one)["cluster_id"] == CLUSTER_ID
        configs = one.ringlog("config", "describe", "--broker", "1")
        for name, value in [("log.retention.hours", 3), ("num.partitions", 5), ("message.max.bytes", 6000)]:
            assert re.search(rf"^{name}\W+{value}\b", configs, re.MULTILINE), configs
        one.stop()
        said = one.said()
        assert "KAFKA_NUM_PARTITIONS" in said and 'ignored="KAFKA_PORT"' in said and "unknown property" not in said, said
        one.env["KAFKA_NUM_PARTITIONS"] = "many"
        assert one.start().process.wait(STOP_SECONDS) == 1 and "KAFKA_NUM_PARTITIONS: Invalid value many" in one.said(), one.said()

    names = [f"kafka-{node}" for node in [1, 2, 3, 4]]
    with t.case("with a secret, Kafka's example for three nodes is one cluster, and a fourth joins"), Containers(image(), names) as [*nodes, late]:
        nodes[0].seccomp, nodes[1].seccomp = PROFILE, unit_profile()  # both with io_uring and the watchdog
        for node, container in enumerate(nodes, 1):
            container.env = of_three(node) | LONG_TIMEOUTS
            container.start("--set", "default.replication.factor=3")
        for container in nodes:
            container.healthy(container.image.config["Healthcheck"]["Test"])
        for container in nodes:
            container.wait_for(lambda one=container: len(brokers(one)) == 3, "the other brokers")
        lines = round_trip(nodes[0], "-b", "kafka-2:19092")
        assert info(nodes[0], "-b", "kafka-3:19092")["cluster_id"] == CLUSTER_ID
        assert brokers(nodes[0]) == ["localhost:29092", "localhost:39092", "localhost:49092"]
        nodes[0].stop()
        late.env = of_three(4) | LONG_TIMEOUTS | {"KAFKA_PROCESS_ROLES": "broker", "KAFKA_CONTROLLER_QUORUM_VOTERS": "2@kafka-2:9093,3@kafka-3:9093"}
        assert read(late.start().ready(), len(lines), "-b", "kafka-4:19092") == lines

    with t.case("Kafka's example with keystores and files of passwords"), Containers(image(), ["broker"]) as [one]:
        certificates = Certificates(one.root / "etc/kafka/secrets")
        certificates.issue("broker", "/CN=broker", "DNS:localhost")
        certificates.java_stores("broker")
        one.write("/etc/kafka/secrets/password", PASSWORD + "\n")
        command(["chmod", "-R", "a+r", certificates.folder])
        secured(one, SSL, "localhost:9093", "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=/etc/kafka/secrets/ca.pem",
                "ssl.keystore.type=PEM", "ssl.keystore.location=/etc/kafka/secrets/broker-both.pem")

    with t.case("Kafka's example with a JAAS file in KAFKA_OPTS"), Containers(image(), ["broker"]) as [one]:
        one.write("/etc/kafka/secrets/broker_jaas.conf", f'KafkaServer {{ {PLAIN} username="a" password="{PASSWORD}" user_a="{PASSWORD}"; }};')
        secured(one, SASL, "localhost:9094", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
                f'sasl.jaas.config={PLAIN} username="a" password="{PASSWORD}";')


def secured(container, variables, address, *properties):
    container.env = variables | LONG_TIMEOUTS
    target = ["-b", address, *container.command_config(*properties)]
    container.start().healthy(container.image.config["Healthcheck"]["Test"])
    round_trip(container, *target)
    assert info(container, *target)["cluster_id"] == CLUSTER_ID
    assert PASSWORD not in container.said()
    listening = command([*container.inside, "ss", "-Hltn", "sport = 9644"])[1]
    assert listening.split()[3] == "127.0.0.1:9644", f"the admin port of a secured broker is open: {listening}"


def brokers(container):
    """The addresses that a client of the host learns through a published port."""
    with Wire((container.address, 9092)) as wire:
        return sorted(f"{host}:{port}" for host, port in Metadata.of(wire).brokers.values())
