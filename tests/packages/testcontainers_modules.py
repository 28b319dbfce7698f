"""Replays on the image what the Kafka modules of Testcontainers do: Go 0.40.0 and Node 12.2.0. The suite `runtimes` runs Java's and Python's.

Each module starts a shell that waits for a script, copies that script in once it knows the published port, and waits for the broker.
"""

import re
import shlex

from certificates import PASSWORD, Certificates
from containers import LONG_TIMEOUTS, Containers
from kcat_client import login, round_trip
from suite import command

CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
CONFLUENT = "/etc/confluent/docker"
SCRIPT = "/tmp/testcontainers_start.sh"
RUNNING = "Transitioning from RECOVERY to RUNNING"

COMMON = {
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_BROKER_ID": "1",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_BROKER_SESSION_TIMEOUT_MS": LONG_TIMEOUTS["KAFKA_BROKER_SESSION_TIMEOUT_MS"],
}
ZOOKEEPER = COMMON | {"KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"}


def with_kraft(variables):
    return variables | {
        "KAFKA_LISTENERS": variables["KAFKA_LISTENERS"] + ",CONTROLLER://0.0.0.0:9094",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] + ",CONTROLLER:PLAINTEXT",
        "KAFKA_NODE_ID": "1",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    }


SKIP_CHECKS = f"echo '' > {CONFLUENT}/ensure"
START_ZOOKEEPER = ["echo clientPort=2181 > zookeeper.properties", "zookeeper-server-start zookeeper.properties &"]


def format_storage(cluster_id=CLUSTER_ID, more=""):
    line = f'kafka-storage format --ignore-formatted -t "{cluster_id}" -c /etc/kafka/kafka.properties {more}'
    return [f"sed -i /KAFKA_ZOOKEEPER_CONNECT/d {CONFLUENT}/configure", f"echo {shlex.quote(line)} >> {CONFLUENT}/configure"]


def run(t, image):
    for module in [go, node, node_kraft]:
        with t.case(f"Testcontainers for {module.__doc__}"), Containers(image(), ["kafka"]) as [one]:
            # The files of a container are hard links to the image's, and the scripts write to some of them.
            command(["cp", "-a", "--remove-destination", f"{one.image.files}{CONFLUENT}", one.root / "etc/confluent"])
            module(one)
            assert not re.search("not found|denied|No such file", one.said()), one.said()


def start(one, variables, lines, *, script=SCRIPT, shell="", more_listeners=""):
    """`shell` runs the script; without it, the script's first line decides. Returns the address for clients."""
    one.env = variables
    waiting = ["-c", f"echo waiting; while [ ! -f {script} ]; do sleep 0.1; done; {shell} {script}"]
    one.start(*waiting, entry_point=["sh"])
    await_log(one, "waiting")
    address = f"{one.address}:9093"
    advertise = f"export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{address},BROKER://kafka:9092{more_listeners}"
    one.write("/partial", "\n".join(["#!/bin/bash", advertise, *lines]))
    (one.root / "partial").chmod(0o644 if shell else 0o777)
    (one.root / "partial").rename(one.root / script.lstrip("/"))
    return address


def await_log(one, pattern):
    one.wait_for(lambda: re.search(pattern, one.said()), pattern)


def go(one):
    """Go"""
    variables = with_kraft(COMMON) | {"KAFKA_REST_BOOTSTRAP_SERVERS": with_kraft(COMMON)["KAFKA_LISTENERS"]}
    lines = [f"source {CONFLUENT}/bash-config", *format_storage("$(kafka-storage random-uuid)"), SKIP_CHECKS,
             f"{CONFLUENT}/configure", f"{CONFLUENT}/launch"]
    address = start(one, variables, lines, script="/usr/sbin/testcontainers_start.sh", shell="bash")
    await_log(one, RUNNING)
    round_trip(address)


def start_as_node(one, add_mode, lines):
    """Starts with the option for a SASL_SSL listener. Returns the address of that listener, and the properties of its client."""
    certificates = Certificates(one.root / "etc/kafka/secrets")
    certificates.issue("broker", "/CN=broker", f"IP:{one.address}")
    certificates.run("openssl", "pkcs12", "-export", "-in", "broker-both.pem", "-passout", f"pass:{PASSWORD}", "-out", "server.keystore.pfx")
    (certificates.folder / "server.keystore.pfx").chmod(0o644)
    variables = add_mode(COMMON | {
        "KAFKA_LISTENERS": "SECURE://0.0.0.0:9096," + COMMON["KAFKA_LISTENERS"],
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": COMMON["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] + ",SECURE:SASL_SSL",
        "KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE": "false",
        "KAFKA_SSL_PROTOCOL": "TLSv1.2",
        "KAFKA_SSL_KEYSTORE_LOCATION": "/etc/kafka/secrets/server.keystore.pfx",
        "KAFKA_SSL_KEYSTORE_PASSWORD": PASSWORD,
        "KAFKA_SSL_KEYSTORE_TYPE": "PKCS12",
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
        "KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    })
    secured = f"{one.address}:9096"
    start(one, variables, [*lines, f"{CONFLUENT}/run"], more_listeners=f",SECURE://{secured}")
    one.healthy(one.image.config["Healthcheck"]["Test"])
    return secured, *login("SCRAM-SHA-512", "shop", "horse", "SASL_SSL"), f"ssl.ca.location={certificates.folder}/ca.pem"


def node(one):
    """Node, with its ZooKeeper and a SCRAM user"""
    client = start_as_node(one, lambda variables: ZOOKEEPER | variables, [SKIP_CHECKS, *START_ZOOKEEPER])
    # Without a health check, the module waits for each published port: from outside, and then with this command.
    for port in [2181, 9093, 9096]:
        command(["bash", "-c", f"</dev/tcp/{one.address}/{port}"])
        command(one.line(["/bin/sh", "-c", f"cat /proc/net/tcp* | awk '{{print $2}}' | grep -i :{port:04x}"]))
    command(one.line(["kafka-configs", "--alter", "--zookeeper", "localhost:2181", "--entity-type", "users", "--entity-name", "shop",
                      "--add-config", "SCRAM-SHA-512=[password=horse]"]))
    round_trip(*client)
    round_trip(f"{one.address}:9093", topic="open")
    code, _, said = command(one.line(["kafka-configs", "--describe"]), check=False)
    assert code == 2 and "ringlog config" in said, said


def node_kraft(one):
    """Node, with KRaft and a SCRAM user"""
    round_trip(*start_as_node(one, with_kraft, format_storage(more='--add-scram "SCRAM-SHA-512=[name=shop,password=horse]"')))
