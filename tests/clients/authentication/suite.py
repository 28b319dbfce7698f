"""Clients authenticate: librdkafka, Java, kafkajs and franz-go over TLS with each mechanism, the commands, and raw requests in the wrong order."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from broker import RINGLOG, StartFailed, free_port, java
from certificates import Certificates
from sasl import (
    ILLEGAL_SASL_STATE,
    SASL_AUTHENTICATE,
    SASL_AUTHENTICATION_FAILED,
    SASL_HANDSHAKE,
    UNSUPPORTED_SASL_MECHANISM,
    Scram,
    code,
    plain,
)
from suite import CACHE, command, wait_until
from wire import API_VERSIONS, METADATA, UNSUPPORTED_VERSION, Closed, Wire, int16, int32, metadata_body, string

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
USER, PASSWORD = "alice", "pass,wörd=1"
CASES = [f"{mechanism}: {case}" for mechanism in MECHANISMS for case in ["produce and consume", "wrong password"]]
RENEWED = "logins are renewed while records flow"
RENEWED_COUNT = 70  # one every 100 ms, so that the session of PLAIN ends meanwhile
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"


def settings(port, sasl_port):
    return {"listeners": f"PLAINTEXT://127.0.0.1:{port},CLIENTS://127.0.0.1:{sasl_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,ENCRYPTED:SASL_SSL",
            "sasl.enabled.mechanisms": ",".join(MECHANISMS), "ringlog.audit.topic.events": "denied",
            "listener.name.clients.plain.sasl.jaas.config": f'{MODULE} required user_{USER}="{PASSWORD}";'}


def run(t):
    broker, port, tls_port = t.broker(start=False), free_port(), free_port()
    Certificates(broker.home).issue("broker", "/CN=broker", "IP:127.0.0.1")
    broker.settings.update(settings(broker.port, port))
    broker.settings["listeners"] += f",ENCRYPTED://127.0.0.1:{tls_port}"
    broker.settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": broker.home / "broker-both.pem",
                        "listener.name.encrypted.plain.sasl.jaas.config": f'{MODULE} required user_{USER}="{PASSWORD}";',
                        "listener.name.encrypted.plain.connections.max.reauth.ms": "5000"}
    broker.start()
    exchange(t, broker, port)
    users(t, broker)
    scram(t, port)
    deleted_users(t, broker, port)
    clients(t, broker, f"127.0.0.1:{tls_port}", broker.home / "ca.pem")
    failed_logins(t, broker, port)
    first_user(t)
    authentication_timeout(t)
    renewal(t)
    secrets(t, broker)


def ringlog(words, bootstrap, *arguments, **more):
    return command([RINGLOG, *words.split(), "--bootstrap", bootstrap, *arguments], **more)


def users(t, broker):
    with t.case("users are created, listed and deleted"):
        for user in [USER, "bob"]:
            ringlog(f"user create {user}", broker.bootstrap, input=PASSWORD.encode() + b"\n")
        ringlog("user delete bob", broker.bootstrap)
        listed = json.loads(ringlog("user list --json", broker.bootstrap)[1])
        assert [(user["user"], user["mechanism"]) for user in listed] == [(USER, name) for name in MECHANISMS[1:]], listed
        assert ringlog("user delete bob", broker.bootstrap, check=False)[0] == 1

    with t.case("kafka-configs creates a user"):
        at = ["--bootstrap-server", broker.bootstrap, "--entity-type", "users", "--entity-name", "carol"]
        command(java("tools-4.3.1", "kafka.admin.ConfigCommand", *at, "--alter", "--add-config", "SCRAM-SHA-256=[password=secret]"))
        assert "carol" in ringlog("user list", broker.bootstrap)[1]


def failed_logins(t, broker, port):
    with t.case("failed logins are in the audit topic, also those right before a stop"):
        with Wire(("127.0.0.1", port)) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            wire.call(SASL_AUTHENTICATE, 0, plain("mallory", "guess"))
            assert wire.is_closed()
        broker.restart()
        events = command(["kcat", "-b", broker.bootstrap, "-C", "-t", "__ringlog_audit", "-e", "-q"])[1].splitlines()
        found = [event for event in map(json.loads, events) if "mallory" in (event["details"] or "")]
        assert [(event["operation"], event["resource"], event["outcome"]) for event in found] == [("LOGIN", "CLIENTS", "denied")], events


def first_user(t):
    """The commands authenticate with Kafka's client properties, and a new cluster has a user for them."""
    broker = t.broker(start=False)
    broker.settings |= {"listeners": f"CLIENTS://{broker.bootstrap}", "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT",
                        "sasl.enabled.mechanisms": "SCRAM-SHA-512", "ringlog.first.user": "admin",
                        "ringlog.first.user.password": PASSWORD}
    broker.start()

    def properties(user, password):
        file = broker.home / f"{user}.properties"
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        file.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                        f'sasl.jaas.config={module} required username="{user}" password="{password}";\n')
        return ["--command-config", file]

    admin = properties("admin", PASSWORD)
    with t.case("the first user of a cluster creates others"):
        ringlog("user create dave", broker.bootstrap, *admin, input=b"\xef\xbb\xbfsecret\r\n")  # as Windows saves it
        dave = properties("dave", "secret")
        ringlog("produce orders", broker.bootstrap, *dave, input=b"one\n")
        assert "one" in ringlog("consume orders --to-end", broker.bootstrap, *dave)[1]

    with t.case("a user who deletes itself gets the answer"):
        ringlog("user create erin", broker.bootstrap, *admin, input=b"secret")
        assert "deleted user erin" in ringlog("user delete erin", broker.bootstrap, *properties("erin", "secret"))[1]

    with t.case("a new password replaces the old one for all mechanisms of the user"):
        said = ringlog("user create dave --mechanism SCRAM-SHA-256", broker.bootstrap, *admin, input=b"newer")[1]
        assert "replaced the password of dave" in said, said
        assert ringlog("topic list", broker.bootstrap, *dave, check=False)[0] == 1
        ringlog("topic list", broker.bootstrap, *properties("dave", "newer"))

    with t.case("a deleted user cannot log in"):
        assert "nobody was deleted" in ringlog("user delete dave misspelt", broker.bootstrap, *admin, check=False)[2]
        ringlog("user delete dave", broker.bootstrap, *admin)
        code, _, said = ringlog("topic list", broker.bootstrap, *dave, check=False)
        assert code == 1 and "invalid credentials" in said, said

    with t.case("the last user does not delete itself"):
        code, _, said = ringlog("user delete admin", broker.bootstrap, *admin, check=False)
        assert code == 1 and "your own user" in said, said

    with t.case("a restart does not bring back a first user who was deleted, even if no user is left"):
        # The brokers let Kafka's tools do that. The tool deletes one mechanism at a time, and its own comes last.
        latin = broker.home / "latin.properties"
        latin.write_text(admin[1].read_text(), encoding="latin-1")
        at = ["--bootstrap-server", broker.bootstrap, "--command-config", latin, "--entity-type", "users", "--entity-name", "admin"]
        for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"]:
            command(java("tools-4.3.1", "kafka.admin.ConfigCommand", *at, "--alter", "--delete-config", mechanism))
        broker.restart()
        code, _, said = ringlog("topic list", broker.bootstrap, *admin, check=False)
        assert code == 1 and "invalid credentials" in said, said
        assert "ringlog.first.user is not created: the cluster already has SASL" in broker.output()

    def restart_with(protocol):
        broker.settings["listener.security.protocol.map"] = f"CLIENTS:{protocol}"
        # Mechanisms without a SASL listener would stop the start.
        broker.settings["sasl.enabled.mechanisms"] = "" if protocol == "PLAINTEXT" else "SCRAM-SHA-512"
        broker.restart()

    with t.case("an existing cluster gets its first user when it switches SASL on"):
        restart_with("PLAINTEXT")
        assert "admin" not in ringlog("user list", broker.bootstrap)[1]
        restart_with("SASL_PLAINTEXT")
        assert "orders" in ringlog("topic list", broker.bootstrap, *admin)[1]

    with t.case("a first user who exists keeps the password when SASL is switched on"):
        restart_with("PLAINTEXT")
        ringlog("user create admin", broker.bootstrap, input=b"changed")
        restart_with("SASL_PLAINTEXT")
        ringlog("topic list", broker.bootstrap, *properties("admin", "changed"))
    broker.remove()


def scram(t, port):
    def log_in(user, password):
        """The broker's two answers, and the seconds until the second one."""
        client = Scram(user, password)
        with Wire(("127.0.0.1", port)) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("SCRAM-SHA-256"))
            challenge = wire.call(SASL_AUTHENTICATE, 0, client.first())[8:]
            began = time.monotonic()
            answer = wire.call(SASL_AUTHENTICATE, 0, client.proof(challenge))
            seconds = time.monotonic() - began
            assert code(answer) == 0 or wire.is_closed()
            return challenge, answer, seconds

    with t.case("SCRAM: unknown users look like wrong passwords, and both wait for the answer"):
        assert code(log_in(USER, PASSWORD)[1]) == 0
        challenges, answers, seconds = zip(*[log_in(user, "wrong") for user in [USER, "nobody", "nobody"]], strict=True)
        assert {code(answer) for answer in answers} == {SASL_AUTHENTICATION_FAILED} and len(set(answers)) == 1, answers
        assert min(seconds) >= 0.1, seconds
        nonces, salts, iterations = zip(*[challenge.split(b",") for challenge in challenges], strict=True)
        assert len(set(map(len, nonces))) == len(set(map(len, salts))) == len(set(iterations)) == 1, challenges
        assert salts[1] == salts[2], "a user has one salt"

    with t.case("SCRAM: bare tokens after SaslHandshake v0"):
        for password in [PASSWORD, "wrong"]:
            client = Scram(USER, password)
            with Wire(("127.0.0.1", port)) as wire:
                wire.call(SASL_HANDSHAKE, 0, string("SCRAM-SHA-256"))
                wire.send(client.first())
                wire.send(client.proof(bare_token(wire)))
                if password == PASSWORD:
                    assert bare_token(wire).startswith(b"v=") and wire.call(METADATA, 1, metadata_body())
                else:
                    assert is_closed_without_answer(wire)


def deleted_users(t, broker, port):
    def begun(user):
        """A connection in the middle of its authentication, and the token that completes it."""
        wire, client = Wire(("127.0.0.1", port)), Scram(user, PASSWORD)
        wire.call(SASL_HANDSHAKE, 1, string("SCRAM-SHA-256"))
        return wire, client.proof(wire.call(SASL_AUTHENTICATE, 0, client.first())[8:])

    with t.case("the connections of a deleted user are closed, but not after a change of the password"):
        for user in ["leaving", "staying"]:
            ringlog(f"user create {user}", broker.bootstrap, input=PASSWORD.encode())
        (idle, idle_proof), (late, late_proof), (other, other_proof) = map(begun, ["leaving", "leaving", "staying"])
        with idle, late, other:
            assert code(idle.call(SASL_AUTHENTICATE, 0, idle_proof)) == code(other.call(SASL_AUTHENTICATE, 0, other_proof)) == 0
            ringlog("user create staying", broker.bootstrap, input=b"another")
            ringlog("user delete leaving", broker.bootstrap)
            assert idle.is_closed()
            late.call(SASL_AUTHENTICATE, 0, late_proof)
            assert late.is_closed()
            assert other.call(METADATA, 1, metadata_body())
        # not in the log, which omits refused connections when there are many
        wait_until(lambda: "of the session was deleted" in ringlog("consume __ringlog_audit --to-end", broker.bootstrap, check=False)[1],
                   "the reason for the late login")


def bare_token(wire):
    return wire.read(int.from_bytes(wire.read(4), "big"))


def is_closed_without_answer(wire):
    try:
        return not wire.read(1)
    except Closed:
        return True


def clients(t, broker, bootstrap, authority):
    arguments = [bootstrap, authority, USER, PASSWORD, *MECHANISMS]
    kafkajs = {**os.environ, "NODE_PATH": str(CACHE / "kafkajs/node_modules"), "KAFKAJS_NO_PARTITIONER_WARNING": "1"}
    programs = {"librdkafka": [CACHE / "python/bin/python", "program.py"], "java": java("classes+clients-4.4.0", "Logins"),
                "kafkajs": ["node", "program.js"], "franz-go": [CACHE / "go/logins"]}

    def log_in(name):
        t.program([*programs[name], *arguments], label=f"{name}:", expect=[*CASES, RENEWED], env=kafkajs if name == "kafkajs" else None)

    with ThreadPoolExecutor() as pool:  # side by side, because they wait most of the time
        list(pool.map(log_in, programs))

    with t.case("they needed no certificate, so a file that demands one without the listener's prefix does not start"):
        code, _, said = command([*broker.ringlog_command(), "--set", "ssl.client.auth=required"], check=False)
        assert code == 1 and "ssl.client.auth has no effect" in said and "prefix" in said, said

    with t.case("no record is lost, and no connection, while logins are renewed"):
        for name in programs:
            values = command(["kcat", "-b", broker.bootstrap, "-C", "-t", f"renewed-{name}", "-e", "-q"])[1].split()
            assert values == [str(number) for number in range(RENEWED_COUNT)], (name, values)
        assert "the session has expired" not in broker.output()

    with t.case("clients learn the addresses of the listener that they use"):
        # also authenticates kcat's librdkafka, which repeats its nonce before 2.6.1
        login = {"security.protocol": "SASL_SSL", "ssl.ca.location": authority, "sasl.mechanism": "SCRAM-SHA-512",
                 "sasl.username": USER, "sasl.password": PASSWORD}
        login = [word for name, value in login.items() for word in ["-X", f"{name}={value}"]]
        for address, options in [(broker.bootstrap, []), (bootstrap, login)]:
            told = json.loads(command(["kcat", "-b", address, "-L", "-J", *options])[1])["brokers"]
            assert [one["name"] for one in told] == [address], told


def exchange(t, broker, port):
    """Each case is a row of the state table of Kafka's SaslServerAuthenticator."""
    address = ("127.0.0.1", port)

    with t.case("ApiVersions is answered once before authentication"), Wire(address) as wire:
        answer = wire.call(API_VERSIONS, 99, b"\0")
        assert code(answer) == UNSUPPORTED_VERSION and int16(API_VERSIONS) + int16(0) in answer, "no versions to choose from"
        assert code(wire.call(API_VERSIONS, 0, b"")) == 0
        try:
            wire.call(API_VERSIONS, 0, b"")
        except Closed:
            pass
        else:
            raise AssertionError("the second ApiVersions was answered")

    with t.case("ApiVersions after the handshake gets an error, and ends the login"), Wire(address) as wire:
        assert code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == 0
        assert code(wire.call(API_VERSIONS, 0, b"")) == ILLEGAL_SASL_STATE
        assert wire.is_closed()

    with t.case("another request closes the connection, and the log says why"), Wire(address) as wire:
        try:
            wire.call(METADATA, 1, metadata_body())
        except Closed:
            pass
        else:
            raise AssertionError("Metadata was answered before authentication")
        wait_until(lambda: "Metadata before authentication" in broker.output(), "the log line")

    with t.case("an unknown mechanism gets the list of the enabled ones"), Wire(address) as wire:
        answer = wire.call(SASL_HANDSHAKE, 1, string("FOO"))
        assert code(answer) == UNSUPPORTED_SASL_MECHANISM and string("PLAIN") in answer, answer
        assert wire.is_closed()

    with t.case("bare tokens after SaslHandshake v0"):
        with Wire(address) as wire:
            assert code(wire.call(SASL_HANDSHAKE, 0, string("PLAIN"))) == 0
            wire.send(plain(USER, PASSWORD))
            assert wire.read(4) == int32(0)
            assert wire.call(METADATA, 1, metadata_body())
        with Wire(address) as wire:
            wire.call(SASL_HANDSHAKE, 0, string("PLAIN"))
            wire.send(plain(USER, "wrong"))
            assert is_closed_without_answer(wire)

    with t.case("SaslAuthenticate: right and wrong password"):
        with Wire(address) as wire:
            assert code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == 0
            assert code(wire.call(SASL_AUTHENTICATE, 0, plain(USER, PASSWORD))) == 0
            assert code(wire.call(SASL_AUTHENTICATE, 0, plain(USER, PASSWORD))) == ILLEGAL_SASL_STATE
            assert wire.call(METADATA, 1, metadata_body())
        with Wire(address) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            answer = wire.call(SASL_AUTHENTICATE, 0, plain(USER, "wrong"))
            assert code(answer) == SASL_AUTHENTICATION_FAILED and b"Invalid username or password" in answer, answer
            assert wire.is_closed()

    with t.case("a long token closes the connection before it arrives"):
        for version in [0, 1]:
            with Wire(address) as wire:
                wire.call(SASL_HANDSHAKE, version, string("PLAIN"))
                wire.send(int32(600 * 1024))
                assert wire.is_closed()

    with t.case("a listener without logins keeps the connection"), Wire(broker.address) as wire:
        assert code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == ILLEGAL_SASL_STATE
        assert code(wire.call(SASL_AUTHENTICATE, 0, int32(0))) == ILLEGAL_SASL_STATE
        # one broker (id 1, without a rack), the controller, no topics
        brokers = int32(1) + int32(1) + string(broker.host) + int32(broker.port) + int16(-1)
        answer = wire.call(METADATA, 1, metadata_body())
        assert answer == brokers + int32(1) + int32(0), answer


def authentication_timeout(t):
    with t.case("a login that does not go on is ended"):
        broker, port = t.broker(start=False), free_port()
        broker.settings.update(settings(broker.port, port))
        broker.settings["connections.max.idle.ms"] = "500"
        broker.start()
        with Wire(("127.0.0.1", port)) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            assert wire.is_closed()
        wait_until(lambda: "ringlog_connections{} 0.0" in broker.http("/metrics")[1], "the connection to be forgotten")
        broker.remove()


def renewal(t):
    """Sessions end after two seconds, so clients authenticate again on the open connection."""
    lifetime_ms = 2000
    broker, port = t.broker(start=False), free_port()
    broker.settings.update(settings(broker.port, port))
    broker.settings["connections.max.reauth.ms"] = str(lifetime_ms)
    broker.start()

    def log_in(wire, password=PASSWORD):
        # a client may re-authenticate after a second
        wait_until(lambda: code(wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))) == 0, "the broker to accept the login")
        return wire.call(SASL_AUTHENTICATE, 1, plain(USER, password))

    def is_closed(wire):
        try:
            return not wire.call(METADATA, 1, metadata_body())
        except Closed:
            return True

    with t.case("a login ends unless the client renews it"), Wire(("127.0.0.1", port)) as wire:
        for _ in range(2):
            answer = log_in(wire)
            assert code(answer) == 0 and answer.endswith(lifetime_ms.to_bytes(8, "big")), answer
            assert not is_closed(wire)
        wait_until(lambda: is_closed(wire), "the login to end")
        wait_until(lambda: "the session has expired" in broker.output(), "the log line")
        assert 'connections_closed_total{reason="login"} 1' in broker.http("/metrics")[1], "not counted"

    with t.case("a failed renewal ends the login"), Wire(("127.0.0.1", port)) as wire:
        assert code(log_in(wire)) == 0
        assert code(log_in(wire, "wrong")) == SASL_AUTHENTICATION_FAILED
        assert is_closed(wire)
    broker.remove()


def secrets(t, broker):
    """Sets all secrets that a broker can have, except the one that would close its admin port."""
    secret = "nobody may see this"

    def described(of):
        return json.loads(ringlog("config describe --broker 1 --all --json", of.bootstrap)[1])

    with t.case("only the broker's user can read the metadata, which has the keys of users"):
        metadata = broker.data_dir / "__cluster_metadata-0"
        modes = {path.name: path.stat().st_mode & 0o077 for path in [metadata, *metadata.glob("*.log"), *metadata.glob("*.checkpoint")]}
        assert len(modes) > 1 and set(modes.values()) == {0}, modes

    with t.case("no secret is in the log, the metrics, the described configuration or an error"):
        assert PASSWORD not in broker.output()
        names = {row["name"] for row in described(broker) if row["value"] == "(hidden)"} - {"ringlog.admin.password"}
        assert {"ssl.keystore.password", "ringlog.cluster.secret", "listener.name.clients.plain.sasl.jaas.config"} <= names, names
        full = t.broker({**dict.fromkeys(names, secret), "ringlog.first.user": "admin"})
        shown = f"{described(full)} {full.http('/metrics')[1]}"
        full.stop()
        full.settings["num.partitions"] = "many"
        with suppress(StartFailed):
            full.start()
        assert "num.partitions" in full.output() and secret not in full.output() + shown
        full.remove()
