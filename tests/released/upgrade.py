"""Upgrades three brokers of a release one by one, with unchanged files, while records are produced with acks=all."""

import json
import os
import subprocess
import threading
from pathlib import Path

import store as stores
from broker import CACHE, RINGLOG, ROOT, Broker, free_port
from certificates import Certificates
from cluster import LONG_SESSIONS
from suite import command, wait_until

LAST_RELEASE = "a7580457"
# It ends its metadata log before the next store has the metadata.
RELEASE_WITH_FIRST_MOVES = "a81a2aaf"
PREVIOUS_RELEASES = [RELEASE_WITH_FIRST_MOVES, "a2acb65c", "0fd8a07e"]
RELEASE_WITHOUT_BALANCER = "bf762b75"
# It lacks the protections between brokers and the probe /in-sync, and ignored settings that are rejected now.
EARLIER_RELEASE = "9327fa14"
VARIABLE = "RINGLOG_TEST_RELEASE"
TOPIC = "upgraded"
PARTITIONS = 3
BUILD_SECONDS = 3600

# What the files ask for, beside the addresses. The earlier release ignored Kafka's properties for the quorum and for TLS between brokers.
KAFKAS_TLS = {"security.inter.broker.protocol": "SSL", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL"}
# The manual asks for it before an empty broker joins the earlier release, and before a rollback to it.
OPTIONAL_TLS = {"ringlog.control.tls": "optional"}
SECRET = {"ringlog.cluster.secret": "known only to these three brokers"}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
FOREIGN = {"principal.builder.class": "com.example.Names"}
COMMON_CLUSTERS = [
    ("quorum", "Kafka's TLS and no secret", KAFKAS_TLS),
    ("quorum", "ringlog's TLS and a secret", KAFKAS_TLS | SECRET | {"inter.broker.listener.name": "SSL", "ringlog.control.tls": "required"}),
    ("etcd", "Kafka's TLS", KAFKAS_TLS | AUTHORIZER),
]
LATER_CLUSTERS = [("quorum", "Kafka's TLS and a secret", KAFKAS_TLS | SECRET | AUTHORIZER), *COMMON_CLUSTERS]
CLUSTERS = {
    LAST_RELEASE: [*LATER_CLUSTERS, ("quorum", "TLS only for replication", SECRET | {"security.inter.broker.protocol": "SSL"})],
    **dict.fromkeys(PREVIOUS_RELEASES, LATER_CLUSTERS),
    RELEASE_WITHOUT_BALANCER: LATER_CLUSTERS,
    EARLIER_RELEASE: [
        ("quorum", "Kafka's TLS and a secret", KAFKAS_TLS | SECRET | AUTHORIZER | FOREIGN),
        ("quorum", "a protocol that no listener has", KAFKAS_TLS | SECRET | {"security.inter.broker.protocol": "SASL_SSL"}),
        *COMMON_CLUSTERS,
    ],
}


def released_programs(t):
    """Yields the name and the program of each release that this run upgrades from."""
    if VARIABLE in os.environ:
        yield LAST_RELEASE, last_program()
    elif t.pace != "quick":
        for release in CLUSTERS:
            yield release, build(release)


def run(t, release, old):
    for kind, name, settings in CLUSTERS[release]:
        with t.case(f"{release}: rolling upgrade on {kind}, with {name}"):
            nodes = [Node(number, old) for number in [1, 2, 3]]
            t.keep(*nodes)
            store = stores.make(kind, 1, "127.0.0.1") if kind == "etcd" else None
            try:
                write_files(nodes, store and store.start(), settings)
                upgrade(nodes)
            finally:
                for node in nodes:
                    node.kill()
                if store:
                    store.remove()
    for old_count in [1, 0]:
        with t.case(f"{release}: a quorum that {old_count} voters of the release have founded works with both versions"):
            nodes = [Node(number, old if number > 3 - old_count else RINGLOG) for number in [1, 2, 3]]
            t.keep(*nodes)
            try:
                write_files(nodes, None, KAFKAS_TLS | (OPTIONAL_TLS if release == EARLIER_RELEASE else {}))
                go_back(nodes, old)
            finally:
                for node in nodes:
                    node.kill()


def build(release):
    """Builds the release from the history of this checkout, once."""
    folder = CACHE / "releases" / release
    program = folder / "target/release/ringlog"
    if not program.exists():
        folder.mkdir(parents=True, exist_ok=True)
        command(["git", "-C", ROOT, "archive", "--output", folder / "source.tar", release])
        command(["tar", "-C", folder, "-xf", folder / "source.tar"])
        # A release denies lints that find more in a newer compiler.
        command(["env", f"--chdir={folder}", "RUSTFLAGS=--cap-lints=warn", "cargo", "build", "--release", "--locked", "--bin", "ringlog",
                 "--target-dir", "target"], timeout=BUILD_SECONDS)
    return program


def last_program():
    return Path(os.environ[VARIABLE]) if VARIABLE in os.environ else build(LAST_RELEASE)


class StartsFromFile:
    """A broker that gets all its settings from server.properties, so that its program can be exchanged."""

    program = RINGLOG

    def ringlog_command(self):
        return [self.program, "serve", "--config", "server.properties"]


class Node(StartsFromFile, Broker):
    def __init__(self, number, program):
        super().__init__(name=f"upgrade-{number}")
        self.number, self.program, self.tls_port = number, program, free_port()


def write_files(nodes, store, settings):
    certificates = Certificates(nodes[0].home)
    certificates.issue("broker", "/CN=broker", "IP:127.0.0.1")
    voters = ",".join(f"{node.number}@127.0.0.1:{node.controller_port}" for node in nodes)
    for node in nodes:
        properties = {
            "process.roles": "broker,controller", "node.id": node.number, "log.dirs": node.data_dir,
            "listeners": f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{node.tls_port},CONTROLLER://127.0.0.1:{node.controller_port}",
            "controller.listener.names": "CONTROLLER", "controller.quorum.voters": voters,
            "ringlog.store": store.url if store else f"quorum://{voters}", "ringlog.admin.listener": f"127.0.0.1:{node.admin_port}",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": certificates.folder / "broker-both.pem",
            "ssl.truststore.type": "PEM", "ssl.truststore.location": certificates.folder / "ca.pem",
            "min.insync.replicas": 2, **LONG_SESSIONS, **settings,
        }
        (node.home / "server.properties").write_text("".join(f"{name}={value}\n" for name, value in properties.items()))


def upgrade(nodes):
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.await_ready()
    cluster_id = ask(nodes[0], "cluster", "info")["cluster_id"]
    ask(nodes[0], "topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication-factor", 3)
    with Writer(nodes) as writer:
        # An old broker also returns among new ones. The last round shows that the files still work once all are new.
        for number, is_upgraded in [(1, True), (2, False), (2, True), (3, False), (3, True), (1, True), (2, True), (3, True)]:
            node = nodes[number - 1]
            assert node.stop() == 0, node.tail()
            writer.await_more()
            node.program = RINGLOG if is_upgraded else node.program
            node.start()
            wait_until(lambda: all(map(is_in_sync, nodes)), f"all replicas after the restart of broker {number}")
            # Broker 1 is upgraded. The asked broker and the controller can have either version.
            ask(node, "cluster", "may-stop", number % 3 + 1, "--wait", "1m")
            writer.await_more()
    for node in nodes:
        assert ask(node, "cluster", "info")["cluster_id"] == cluster_id
    for partition in range(PARTITIONS):
        read = command([RINGLOG, "consume", TOPIC, "-p", partition, "--from", "earliest", "--to-end", "--bootstrap", nodes[0].bootstrap])[1]
        assert read.split() == list(map(str, range(writer.written))), f"partition {partition} differs from its {writer.written} records"


def go_back(nodes, old):
    """The founders agree on the cluster's id, which the release then accepts."""
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.await_ready()
    cluster_id = ask(nodes[0], "cluster", "info")["cluster_id"]
    ask(nodes[0], "topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication-factor", 3)
    for node in nodes:
        assert node.stop() == 0, node.tail()
        node.program = old
        node.start()
        wait_until(lambda: all(map(is_in_sync, nodes)), f"all replicas after the restart of broker {node.number}")
        assert ask(node, "cluster", "info")["cluster_id"] == cluster_id


def ask(node, *words):
    return json.loads(command([RINGLOG, *words, "--json", "--bootstrap", node.bootstrap])[1])


def is_in_sync(node):
    return all(len(partition["isr"]) == 3 for partition in ask(node, "topic", "describe", TOPIC)[0]["partitions"])


class Writer:
    """Writes the same rising numbers to each partition, without a pause. `written` of them are acknowledged."""

    RECORDS = 20

    def __init__(self, nodes):
        self.bootstrap = ",".join(node.bootstrap for node in nodes)
        self.written, self.failure, self.is_done = 0, None, False
        self.thread = threading.Thread(target=self._write)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_done = True
        self.thread.join()
        assert not self.failure, self.failure

    def _write(self):
        try:
            while not self.is_done:
                lines = "".join(f"{self.written + number}\n" for number in range(self.RECORDS)).encode()
                for partition in range(PARTITIONS):
                    command([RINGLOG, "produce", TOPIC, "-p", partition, "--acks", "all", "--bootstrap", self.bootstrap], input=lines)
                self.written += self.RECORDS
        except (AssertionError, subprocess.SubprocessError) as failure:
            self.failure = failure

    def await_more(self):
        """Waits for records that were sent after this call."""
        enough = self.written + 2 * self.RECORDS
        wait_until(lambda: self.failure or self.written >= enough, "acknowledgements")
        assert not self.failure, self.failure
