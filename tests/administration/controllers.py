"""Tests dedicated controllers: a start from Kafka's files and from the variables of its image, failures, and the move from combined nodes."""

import json
import re
import struct
import tempfile
from contextlib import contextmanager
from pathlib import Path

from broker import RINGLOG, StartFailed, free_port
from cluster import KAFKA_CLUSTER_ID, STEADY, Cluster, Node
from kafka_tools import kafka_tool
from quorum import TOPIC, Working
from reassign_command import ringlog, said
from suite import wait_until
from wire import Wire, int32

UNREGISTER_CONTROLLER, INVALID_REQUEST, CONTROLLER_ID_NOT_REGISTERED = 94, 42, 136
# The other lines of controller.properties and broker.properties in Kafka 4's distribution, with three replicas for internal topics.
COMMON = {
    "controller.listener.names": "CONTROLLER", "num.network.threads": 3, "num.io.threads": 8, "socket.send.buffer.bytes": 102400,
    "socket.receive.buffer.bytes": 102400, "socket.request.max.bytes": 104857600, "num.partitions": 1,
    "num.recovery.threads.per.data.dir": 1, "offsets.topic.replication.factor": 3, "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2, "share.coordinator.state.topic.replication.factor": 3, "share.coordinator.state.topic.min.isr": 2,
    "log.retention.hours": 168, "log.segment.bytes": 1073741824, "log.retention.check.interval.ms": 300000,
}


class KafkaNode(Node):
    """A node that starts from Kafka's properties: from a file, or from variables as in Kafka's compose files."""

    def __init__(self, cluster, number, roles):
        super().__init__(cluster, number, STEADY)
        self.roles, self.quorum, self.has_variables = roles, {}, False

    @property
    def control(self):
        return f"127.0.0.1:{self.controller_port}"

    @property
    def properties(self):
        listeners = {"broker": f"PLAINTEXT://{self.bootstrap}", "controller": f"CONTROLLER://{self.control}"}
        own = ",".join(listeners[role] for role in self.roles.split(","))
        of_broker = {"inter.broker.listener.name": "PLAINTEXT", "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}
        return COMMON | (of_broker if "broker" in self.roles else {}) | self.quorum | {
            "process.roles": self.roles, "node.id": self.id, "listeners": own, "advertised.listeners": own, "log.dirs": self.data_dir}

    def file(self):
        path = self.home / "node.properties"
        path.write_text("".join(f"{name}={value}\n" for name, value in self.properties.items()))
        return path

    def ringlog_command(self):
        flags = ["--admin", f"{self.host}:{self.admin_port}", *(f"--set={name}={value}" for name, value in self.settings.items())]
        if not self.has_variables:
            return [RINGLOG, "serve", "--config", self.file(), *flags]
        variables = [f"KAFKA_{name.upper().replace('.', '_')}={value}" for name, value in self.properties.items()]
        return ["env", f"CLUSTER_ID={KAFKA_CLUSTER_ID}", *variables, RINGLOG, "serve", "--kafka-environment", *flags]

    def format(self, *arguments):
        kafka_tool("kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", self.file(), *arguments)


@contextmanager
def layout(t, name, broker_roles="broker", controller_count=3):
    """The brokers 1 to 3 as a cluster, and the dedicated controllers from 11 on. None is started."""
    cluster = Cluster("quorum", nodes=0, name=name)
    cluster.nodes = [KafkaNode(cluster, number, broker_roles) for number in [1, 2, 3]]
    controllers = [KafkaNode(cluster, 11 + index, "controller") for index in range(controller_count)]
    t.keep(*cluster.nodes, *controllers)
    try:
        with tempfile.TemporaryDirectory(prefix="ringlog-test-controllers-") as folder:
            yield cluster, controllers, Path(folder)
    finally:
        for node in [*cluster.nodes, *controllers]:
            node.remove()


def servers(nodes):
    return {"controller.quorum.bootstrap.servers": ",".join(node.control for node in nodes)}


def voters(nodes):
    return {"controller.quorum.voters": ",".join(f"{node.id}@{node.control}" for node in nodes)}


def start(nodes, quorum):
    for node in nodes:
        node.quorum = quorum
        node.spawn()
    for node in nodes:
        node.await_ready()


def quorum_tool(controllers, *arguments):
    addresses = ",".join(node.control for node in controllers if node.alive)
    return kafka_tool("org.apache.kafka.tools.MetadataQuorumCommand", "--bootstrap-controller", addresses, *arguments)[1]


def voter_ids(cluster):
    return sorted(row["node"] for row in said(cluster, "cluster", "quorum") if row["role"] != "observer")


def active(controllers):
    def leads(node):
        return node.alive and node.metrics().get("ringlog_active_controller{}") == 1

    return wait_until(lambda: next(filter(leads, controllers), None), "an active dedicated controller")


def await_healthy(cluster):
    wait_until(lambda: ringlog(cluster, "cluster", "health", check=False)[0] == 0, "a healthy cluster")


def unregister(address, number):
    """The error code of UnregisterController, which Kafka's tools have from 4.4 on."""
    with Wire(address) as wire:
        return struct.unpack_from(">h", wire.call(UNREGISTER_CONTROLLER, 0, b"\0" + int32(number) + b"\0"), 5)[0]


def from_files(t):
    with layout(t, "files") as (cluster, controllers, folder):
        with t.case("three controllers and three brokers start from Kafka's files, with several bootstrap servers"):
            start([*controllers, *cluster.nodes], servers(controllers))
            out = quorum_tool(controllers, "describe", "--status")
            ids = {name: sorted(map(int, re.findall(r'"id": (\d+)', line))) for name, line in re.findall(r"(\w+):\s+(.*)", out)}
            assert (ids["CurrentVoters"], ids["CurrentObservers"]) == ([11, 12, 13], [1, 2, 3]), out
            await_healthy(cluster)
        working = Working(cluster, folder)
        try:
            hidden(t, cluster, controllers)
            failures(t, cluster, controllers, working)
        finally:
            working.load.remove()
        with t.case("UnregisterController removes a former voter, on either listener, and no voter and no broker"):
            leader = active(controllers)
            gone = next(node for node in controllers if node is not leader)
            control = (leader.host, leader.controller_port)
            for address in [cluster[1].address, control]:
                assert [unregister(address, number) for number in [gone.id, 2, 99]] == [INVALID_REQUEST, *[CONTROLLER_ID_NOT_REGISTERED] * 2]
            ringlog(cluster, "cluster", "remove-voter", gone.id)
            for address in [cluster[1].address, control]:
                if not gone.alive:
                    gone.start()
                gone.stop()
                cluster.await_same_metadata()
                assert [unregister(address, gone.id) for _ in range(2)] == [0, CONTROLLER_ID_NOT_REGISTERED]


def hidden(t, cluster, controllers):
    with t.case("clients see no controller, and no replica can be placed on one"):
        assert cluster.brokers() == {1, 2, 3}
        assert [len(said(cluster, "cluster", "brokers")), said(cluster, "cluster", "info")["brokers"]] == [3, 3]
        out = kafka_tool("org.apache.kafka.tools.ClusterTool", "list-endpoints", "--bootstrap-server", cluster.bootstrap,
                         "--include-fenced-brokers")[1]
        assert sorted(re.findall(r"^\d+", out, re.MULTILINE)) == ["1", "2", "3"], out
        for arguments, why in [(["--replication-factor", "4"], "only 3 broker(s)"), (["--replica-assignment", "11"], "no such broker")]:
            code, out, err = kafka_tool("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap, "--create",
                                        "--topic", "nowhere", *arguments, check=False)
            assert code != 0 and why in out + err, out + err
        assert not any(path.name.startswith(TOPIC) for node in controllers for path in node.data_dir.iterdir())


def failures(t, cluster, controllers, working):
    with t.case("the cluster survives the loss of the active controller and of a broker, and the balancer runs on another broker"):
        said(cluster, "cluster", "balance")
        lost = active(controllers)
        lost.kill()
        active(controllers)
        cluster.kill(1)
        working.goes_on()
        wait_until(lambda: all(code in ringlog(cluster, "cluster", "health", "--json", check=False)[1]
                               for code in ["voters_silent", "brokers_down"]), "both losses in the verdict")
        wait_until(lambda: ringlog(cluster, "cluster", "balance", check=False)[0] == 0, "the balancer")

    with t.case("a controller with a new disk finds the quorum, and add-controller makes it a voter again"):
        cluster[1].start()
        lost.empty_disk()
        ringlog(cluster, "cluster", "remove-voter", lost.id)
        lost.start()
        quorum_tool([node for node in controllers if node is not lost], "--command-config", lost.file(), "add-controller")
        assert voter_ids(cluster) == [11, 12, 13]
        await_healthy(cluster)
        working.end()


def from_variables(t):
    with layout(t, "variables") as (cluster, controllers, _):
        with t.case("controllers and brokers start from the variables of Kafka's compose files, and again after all were killed"):
            nodes = [*controllers, *cluster.nodes]
            for node in nodes:
                node.has_variables = True
            start(nodes, voters(controllers))
            cluster.create_topic("orders")
            for node in nodes:
                node.kill()
            start(nodes, voters(controllers))
            cluster.await_in_sync("orders")
            assert said(cluster, "cluster", "info")["cluster_id"] == KAFKA_CLUSTER_ID
        misconfigured(t, cluster, controllers)
        follows_brokers(t, cluster, controllers)


def follows_brokers(t, cluster, controllers):
    with t.case("the controllers decide by settings that only the brokers' files have, and that is no difference"):
        for node in cluster.nodes:
            node.stop()
            node.settings = node.settings | {"default.replication.factor": "3", "delete.topic.enable": "false"}
            node.start()
        await_healthy(cluster)
        kafka_tool("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap, "--create", "--topic", "defaults")
        assert len(said(cluster, "topic", "describe", "defaults")[0]["partitions"][0]["replicas"]) == 3
        code, out, err = kafka_tool("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap, "--delete",
                                    "--topic", "defaults", check=False)
        assert code != 0 and "deletion is disabled" in out + err, out + err
        assert said(cluster, "config", "diff") == []
        assert [node.metrics()["ringlog_dedicated_controller{}"] for node in [cluster[1], controllers[0]]] == [0, 1]


def misconfigured(t, cluster, controllers):
    def moved():
        health = json.loads(ringlog(cluster, "cluster", "health", "--json", check=False)[1])
        return [subject for reason in health["reasons"] if reason["code"] == "voters_moved" for subject in reason["subjects"]]

    leader = active(controllers)
    node = next(one for one in controllers if one is not leader)
    with t.case("health names a controller with an outdated address, and those of its differing settings that it acts on"):
        old_servers, old_address = servers(controllers), node.control
        node.stop()
        node.controller_port = free_port()
        node.settings = node.settings | {"delete.topic.enable": "false", "message.max.bytes": "5000"}
        node.start()
        wait_until(lambda: moved() == [f"{node.id} ({old_address})"], "the old address in the verdict")
        out = ringlog(cluster, "cluster", "health", check=False)[1]
        assert f"delete.topic.enable is false on controller {node.id};" in out and "message.max.bytes" not in out, out

    with t.case("with bootstrap servers, a controller writes the address of its listener into the log"):
        node.stop()
        start([node], old_servers)
        wait_until(lambda: f"{node.id}@{node.control}" in ringlog(cluster, "cluster", "log")[1], "the new address in the log")
        await_healthy(cluster)


def formatted(t):
    with t.case("a controller that kafka-storage formatted as standalone does not wait for the other bootstrap servers"), \
            layout(t, "formatted", controller_count=2) as (cluster, controllers, _):
        first, second = controllers
        for node, flag in [(first, "--standalone"), (second, "--no-initial-controllers"), (cluster[1], "--no-initial-controllers")]:
            node.quorum = servers(controllers)
            node.format(flag)
        start([first, cluster[1]], servers(controllers))
        second.start()
        assert voter_ids(cluster) == [first.id]


def move(t):
    with t.case("combined nodes move to dedicated controllers under load, by the manual's steps"), \
            layout(t, "move", "broker,controller") as (cluster, controllers, folder):
        start(cluster.nodes, voters(cluster.nodes))
        working = Working(cluster, folder)
        try:
            start(controllers, servers([*cluster.nodes, *controllers]))
            for node in controllers:
                ringlog(cluster, "cluster", "add-voter", f"{node.id}@{node.control}")
            for node in cluster.nodes:
                ringlog(cluster, "cluster", "remove-voter", node.id)
                wait_until(lambda: '"leader"' in ringlog(cluster, "cluster", "quorum", "--json", check=False)[1], "a leader")
            assert voter_ids(cluster) == [11, 12, 13]
            for node in cluster.nodes:
                node.stop()
                if node.id == 1:
                    rejects_replicas(node, controllers)
                node.roles = "broker"
                start([node], servers(controllers))
                cluster.await_in_sync(TOPIC)
                working.goes_on()
            await_healthy(cluster)
            working.end()
        finally:
            working.load.remove()


def rejects_replicas(node, controllers):
    node.roles = "controller"
    try:
        start([node], servers(controllers))
    except StartFailed as failed:
        assert "has replicas" in str(failed), failed
    else:
        raise AssertionError("a node with replicas has started as a dedicated controller")


def run(t):
    from_files(t)
    from_variables(t)


def run_long(t):
    formatted(t)
    move(t)
