"""Three brokers: one writer, a copy on each, and forwarding with the client's principal."""

import itertools
import json
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException

import sasl
from broker import free_port
from certificates import Certificates
from cluster import STEADY, Reader
from registries import record, request, three_brokers
from shell import MODULES, Shell
from suite import wait_until
from wire import CREATE_TOPICS, Wire, int8, int16, int32, int64, string, uvarint

TOPIC = "_schemas"
SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE, REGISTRY_REST, REGISTRY_READ = 17, 18, 36, 32017, 32018
ANSWERED, NOT_BROKER, CLUSTER_AUTHORIZATION_FAILED = 0, 4, 31
LOGINS = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT", "inter.broker.listener.name": "PLAINTEXT",
          "sasl.enabled.mechanisms": "PLAIN",
          "listener.name.clients.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required user_root="root" user_bob="bob";',
          "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:root",
          "ringlog.audit.topic.events": "changes,denied"}
SECRET = {"ringlog.cluster.secret": "known only to these three brokers"}


def run(t):
    with three_brokers(settings={}) as cluster:
        first_writes(t, cluster)
        faults(t, cluster)
    with with_logins(SECRET) as cluster:
        principals(t, cluster, "with a secret")
        lost_leaders(t, cluster)
    with with_logins({}) as cluster:
        principals(t, cluster, "without a secret")
        switched_off(t, cluster)
    for store in ["etcd"] if t.pace == "quick" else ["etcd", "zookeeper"]:
        over_tls(t, store)


def schema(name):
    return record(name, a="int")


def name_of(registry, schema_id):
    return json.loads(registry.get(f"/schemas/ids/{schema_id}")["schema"])["name"]


def first_writes(t, cluster):
    with t.case("a read or an invalid write does not create the topic"):
        for node in cluster.nodes:
            assert node.registry.refused("GET", "/schemas/ids/1") == 40403
            assert node.registry.refused("POST", "/subjects/s/versions", request("no schema")) == 42201
        assert not cluster.metadata(TOPIC).partitions

    with t.case("first writes on all brokers at once create one compacted partition with three replicas"):
        with ThreadPoolExecutor(3) as pool:
            ids = list(pool.map(lambda node: node.registry.register(f"first-{node.id}", schema(f"First{node.id}")), cluster.nodes))
        assert sorted(ids) == [1, 2, 3], ids
        cluster.await_in_sync(TOPIC)
        assert list(cluster.metadata(TOPIC).partitions) == [(TOPIC, 0)]
        assert "compact" in Shell(cluster.bootstrap).text(f"config describe --topic {TOPIC}")


class Writers:
    """Two threads for each broker register new schemas there. Each asks all brokers for an id as soon as it has it."""

    def __init__(self, cluster):
        self.cluster, self.numbers, self.stopped = cluster, itertools.count(), threading.Event()
        self.acknowledged, self.wrong, self.error_count = [], [], 0
        self.threads = [threading.Thread(target=self._write, args=[node]) for node in cluster.nodes * 2]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for node in self.cluster.nodes:
            if node.is_paused:
                node.resume()
        for thread in self.threads:
            thread.join()

    def _ask(self, node, *arguments, **options):
        """None if the broker is down or has no leader."""
        try:
            answer = node.registry.call(*arguments, **options)
        except (OSError, HTTPException):
            return None
        self.error_count += answer.status >= 500
        return answer if answer.status < 500 else None

    def _write(self, node):
        while not self.stopped.wait(0.02):
            name = f"W{next(self.numbers)}"
            answer = self._ask(node, "POST", f"/subjects/{name}/versions", request(schema(name)))
            if answer and answer.status != 200:
                self.wrong.append(f"broker {node.id} refuses {name}: {answer.text}")
            elif answer:
                self.acknowledged.append((node.id, name, answer.body["id"]))
                self._read(name, answer.body["id"])

    def _read(self, name, schema_id):
        for node in self.cluster.nodes:
            # A request to a paused broker is answered when it resumes, from a copy that is behind. One in four takes that wait.
            if node.is_paused and schema_id % 4:
                continue
            answer = self._ask(node, "GET", f"/schemas/ids/{schema_id}", timeout=3)
            if answer and (answer.status != 200 or json.loads(answer.body["schema"])["name"] != name):
                self.wrong.append(f"broker {node.id} answers for id {schema_id} of {name}: {answer.text}")

    def await_progress(self, *numbers):
        """Waits until each of these brokers has acknowledged more."""
        before = len(self.acknowledged)
        wait_until(lambda: all(sum(at == number for at, *_ in self.acknowledged[before:]) >= 3 for number in numbers),
                   f"registrations at the brokers {numbers}")


def faults(t, cluster):
    with t.case("writers on all brokers under kill -9 and SIGSTOP: one schema for each id, readable everywhere at once, none lost"):
        with Writers(cluster) as writers:
            for fault in ["kill", "pause"] * (1 if t.pace == "quick" else 6):
                writers.await_progress(1, 2, 3)
                leader = cluster.leader_of(TOPIC)
                getattr(cluster, fault)(leader)
                writers.await_progress(*cluster.others(leader))
                if fault == "kill":
                    cluster[leader].start()
                else:
                    cluster.resume(leader)
                cluster.await_in_sync(TOPIC)
            writers.await_progress(1, 2, 3)
        t.note(f"{len(writers.acknowledged)} registrations, {writers.error_count} answers with status 500 or above")
        assert not writers.wrong, writers.wrong[:5]
        expected = {name: schema_id for _, name, schema_id in writers.acknowledged}
        assert len(set(expected.values())) == len(expected), "an id has two schemas"
        cluster.kill_all()
        cluster.start_all()
        for node in cluster.nodes:
            found = all_ids(node.registry)
            assert len(set(found.values())) == len(found), "an id has two schemas"
            assert expected.items() <= found.items(), f"broker {node.id} lacks {sorted(expected.items() - found.items())[:5]}"

    with t.case("a deleted topic empties all copies, and the next write creates it again"):
        Shell(cluster.bootstrap).text(f"config set --topic {TOPIC} ringlog.delete.protection=false")
        Shell(cluster.bootstrap).text(f"topic delete {TOPIC}")
        for node in cluster.nodes:
            wait_until(lambda node=node: node.registry.call("GET", "/schemas/ids/1").status == 404, "the copy to be empty")
        wait_until(lambda: cluster[2].registry.call("POST", "/subjects/again/versions", request(schema("Again"))).status == 200, "a write")
        assert [name_of(node.registry, 1) for node in cluster.nodes] == ["Again"] * 3


def all_ids(registry):
    """The id of each subject. The cluster may still be electing."""
    found = {}

    def page():
        answer = registry.call("GET", f"/schemas?offset={len(found)}&limit=1000")
        return answer if answer.status == 200 else None

    # Only "not found" proves that the copy is complete: without a leader, a list shows what the copy has.
    wait_until(lambda: registry.call("GET", "/schemas/ids/99999999").status == 404, "a complete copy")
    while entries := wait_until(page, "a list of schemas").body:
        found |= {entry["subject"]: entry["id"] for entry in entries}
    return found


def with_logins(settings):
    """Broker 1 is the only voter, so the others can both be down. `_schemas` stays on those two."""
    cluster = three_brokers(STEADY | LOGINS | {"offsets.topic.replication.factor": "2"} | settings, voters=1)
    for node in cluster.nodes:
        node.login_address = (node.host, free_port())
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},CLIENTS://{node.host}:{node.login_address[1]}"
        node.root = node.registry.as_user("root")
    return cluster


def compact(text):
    return uvarint(len(text.encode()) + 1) + text.encode()


def over_kafka(wire, method, target, body, claimed=None):
    """Sends a request of the REST API as ringlog's commands do. Returns the kind of the answer, and the status if it has one."""
    client = int8(1) + compact(claimed) + compact("127.0.0.1:1") + compact("") if claimed else int8(0)
    reader = Reader(wire.call(REGISTRY_REST, 0, compact(method) + compact(target) + client + json.dumps(body).encode()))
    return reader.number(1), reader.number(2)


def principals(t, cluster, how):
    shell = Shell(cluster[1].bootstrap)
    with t.case(f"a broker without a replica has a copy, and forwards writes with their principal, {how}"):
        on_2_and_3 = int32(1) + int32(0) + int32(2) + int32(2) + int32(3)
        configs = int32(1) + string("cleanup.policy") + string("compact")
        with Wire(cluster[1].address) as wire:
            wire.call(CREATE_TOPICS, 2, int32(1) + string(TOPIC) + int32(-1) + int16(-1) + on_2_and_3 + configs + int32(30000) + int8(0))
        cluster.await_in_sync(TOPIC, replicas=2)
        shell.text("acl add --allow-principal User:bob --producer --topic orders")
        bob = cluster[1].registry.as_user("bob")
        wait_until(lambda: bob.call("POST", "/subjects/orders-value/versions", request(schema("Order"))).status == 200, "the ACL")
        assert name_of(bob, 1) == "Order"
        assert bob.refused("POST", "/subjects/salaries-value/versions", request(schema("Salary"))) == 40301
        assert bob.refused("DELETE", "/subjects/orders-value") == 40301
        assert cluster[1].root.register("salaries-value", schema("Salary")) == 2
        assert bob.get("/subjects") == ["orders-value"]

    with t.case(f"the audit topic names the client of a forwarded write, {how}"):
        def has_events():
            lines = [line for line in shell.run("consume __ringlog_audit --from earliest --until latest")[1].splitlines() if "User:bob" in line]
            return all(any(all(word in line for word in words) for line in lines)
                       for words in [("RegisterSchema", "orders-value"), ("SchemaRegistry", "salaries", "WRITE")])

        wait_until(has_events, "the events of bob")

    with t.case(f"on the Kafka listener a client is only itself, {how}"):
        for node in cluster.nodes:
            with Wire(node.login_address) as wire:
                assert sasl.code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == 0
                assert sasl.code(wire.call(SASL_AUTHENTICATE, 0, sasl.framed(b"\0bob\0bob"))) == 0
                assert over_kafka(wire, "POST", "/subjects/orders-value/versions", request(schema("Order"))) == (ANSWERED, 200)
                assert over_kafka(wire, "PUT", "/mode", {"mode": "READONLY"}) == (ANSWERED, 403)
                assert over_kafka(wire, "PUT", "/mode", {"mode": "READONLY"}, claimed="User:root")[0] == NOT_BROKER
                whole_log = bytes(16) + int64(0) + int32(-1) + int32(-1) + int8(0) + int8(1) + int32(0)
                assert sasl.code(wire.call(REGISTRY_READ, 0, whole_log)) == CLUSTER_AUTHORIZATION_FAILED
                assert int16(REGISTRY_REST) not in wire.call(API_VERSIONS, 0, b"")


def lost_leaders(t, cluster):
    watcher = cluster[1].root
    with t.case("without a leader, known schemas are read and registered"):
        cluster[3].stop()
        lost_id = watcher.register("lost-value", schema("Lost"))
        cluster[2].stop()
        wait_until(lambda: cluster.metadata(TOPIC).partitions[TOPIC, 0].leader < 0, "the end of the leader")
        assert name_of(watcher, lost_id) == "Lost"
        assert watcher.get("/subjects/lost-value/versions/latest")["id"] == lost_id
        assert watcher.register("lost-value", schema("Lost")) == lost_id
        if t.pace != "quick":
            assert watcher.refused("GET", "/schemas/ids/99") == 50004
            assert watcher.refused("POST", "/subjects/new/versions", request(schema("New"))) == 50004

    with t.case("after an unclean election, all copies forget what the new leader lacks"):
        cluster[3].start()
        Shell(cluster[1].bootstrap).text(f"cluster elect-leaders --unclean --yes {TOPIC}")
        assert cluster[3].root.register("next-value", schema("Next")) == lost_id
        cluster[2].start()
        for node in cluster.nodes:
            assert node.root.get("/subjects") == ["next-value", "orders-value", "salaries-value"]
            assert name_of(node.root, lost_id) == "Next"


def switched_off(t, cluster):
    with t.case("a leader whose registry is off serves the copies, and writes get an error that names it"):
        cluster[3].stop()
        cluster[2].stop()
        cluster[2].settings["ringlog.schema.registry"] = "false"
        cluster[2].start()
        wait_until(lambda: cluster[1].root.call("GET", "/schemas/ids/99").status == 404, "a read at the leader")
        answer = cluster[1].root.call("POST", "/subjects/new/versions", request(schema("New")))
        assert answer.body["error_code"] == 50003 and "Broker 2" in answer.text and "ringlog.schema.registry" in answer.text, answer.text


def over_tls(t, store):
    cluster = three_brokers(STEADY, store)
    made = Certificates(cluster[1].home)
    made.issue("broker", "/CN=broker", "IP:127.0.0.1")
    made.issue("alice", "/CN=alice", "DNS:alice")
    alice = ssl.create_default_context(cafile=made.folder / "ca.pem")
    alice.load_cert_chain(made.folder / "alice-both.pem")
    for node in cluster.nodes:
        node.registry.tls = alice
        node.settings |= made.between_brokers(node)
        node.settings |= {"ringlog.schema.registry.security.protocol": "SSL", "listener.name.registry.ssl.client.auth": "required"}
    with cluster, t.case(f"{store}: brokers that speak TLS to each other forward writes and keep copies, also with a new leader"):
        ids = {f"N{node.id}": node.registry.register(f"n{node.id}", schema(f"N{node.id}")) for node in cluster.nodes}
        cluster.await_in_sync(TOPIC)
        leader = cluster.leader_of(TOPIC)
        cluster[leader].stop()
        others = [cluster[number] for number in cluster.others(leader)]
        ids |= {f"L{node.id}": node.registry.register(f"l{node.id}", schema(f"L{node.id}")) for node in others}
        assert all(name_of(node.registry, schema_id) == name for node in others for name, schema_id in ids.items()), ids
