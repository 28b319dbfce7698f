"""Listeners that Kafka's tools and ringlog's add, change and remove while the broker runs, and clients that authenticate there."""

import json
import socket
import ssl

from broker import RINGLOG, free_port, java
from certificates import Certificates
from kafka_tools import kafka_tool
from suite import command, wait_until
from wire import API_VERSIONS, Wire, request

PASSWORD = "secret"
PROTOCOLS = "listener.security.protocol.map=[PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL]"


def run(t):
    broker, port = t.broker(), free_port()
    made = Certificates(broker.home)
    for name in ["broker", "next"]:
        made.issue(name, f"/CN={name}", "IP:127.0.0.1")
    plaintext, login = f"PLAINTEXT://{broker.bootstrap}", f"LOGIN://127.0.0.1:{port}"
    command([RINGLOG, "user", "create", "alice", "--bootstrap", broker.bootstrap], input=PASSWORD.encode() + b"\n")

    def config(action, *changes, check=True):
        return command([RINGLOG, "config", action, "--broker", "1", "--bootstrap", broker.bootstrap, *changes], check=check)

    def brokers():
        """The metadata that librdkafka gets at the new listener."""
        options = {"security.protocol": "sasl_ssl", "ssl.ca.location": broker.home / "ca.pem", "sasl.mechanism": "SCRAM-SHA-256",
                   "sasl.username": "alice", "sasl.password": PASSWORD}
        options = [word for name, value in options.items() for word in ["-X", f"{name}={value}"]]
        found = json.loads(command(["kcat", "-b", f"127.0.0.1:{port}", *options, "-L", "-J"])[1])
        return [one["name"] for one in found["brokers"]]

    def certificate():
        return ssl.get_server_certificate(("127.0.0.1", port))

    with Wire(broker.address) as old_client:
        with t.case("kafka-configs adds a listener with TLS and logins, and others keep their connections"):
            added = ",".join([f"listeners=[{plaintext},{login}]", PROTOCOLS, "listener.name.login.sasl.enabled.mechanisms=SCRAM-SHA-256",
                              "listener.name.login.ssl.keystore.type=PEM",
                              f"listener.name.login.ssl.keystore.location={broker.home}/broker-both.pem"])
            kafka_tool("kafka.admin.ConfigCommand", "--bootstrap-server", broker.bootstrap,
                       "--entity-type", "brokers", "--entity-name", "1", "--alter", "--add-config", added)
            wait_until(lambda: "new listener" if is_open(port) else None, "the new listener")
            assert brokers() == [f"127.0.0.1:{port}"], brokers()
            assert answers(old_client), "the old listener has closed a connection"

        with t.case("Java logs in at the new listener"):
            file = broker.home / "alice.properties"
            module = "org.apache.kafka.common.security.scram.ScramLoginModule"
            file.write_text(f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={broker.home}/ca.pem\n"
                            f'sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={module} required username="alice" password="{PASSWORD}";\n')
            shown = command(java("tools-4.3.1", "kafka.admin.ConfigCommand", "--bootstrap-server", f"127.0.0.1:{port}", "--command-config", file,
                                 "--entity-type", "brokers", "--entity-name", "1", "--describe"))[1]
            assert login in shown, shown

        with t.case("an open listener keeps its other settings"):
            for change, why in [("listener.name.login.sasl.enabled.mechanisms=SCRAM-SHA-512", "existing listener LOGIN"),
                                ("ssl.keystore.location=/k", "listener prefix"), (f"listeners={login}", "between brokers is missing: PLAINTEXT"),
                                ("listener.name.login.ssl.keystore.location=/no/such/file", "/no/such/file"),
                                (f"listeners={plaintext},{login},PLAINTEXT2://127.0.0.1:{port}", "different address")]:
                code, _, error = config("set", change, check=False)
                assert code != 0 and why in error, f"{change}: {error}"

        with t.case("an open listener takes another key"):
            first = certificate()
            config("set", f"listener.name.login.ssl.keystore.location={broker.home}/next-both.pem")
            wait_until(lambda: certificate() != first, "the new certificate")

    with t.case("a restarted broker opens the listener again"):
        second = certificate()
        broker.restart()
        assert certificate() == second and brokers() == [f"127.0.0.1:{port}"], brokers()

    with t.case("an address that is taken when the broker starts does not make it unreachable"), socket.create_server(("127.0.0.1", 0)) as other:
        config("set", f"listeners=PLAINTEXT://127.0.0.1:{other.getsockname()[1]},{login}")
        broker.restart()
        with Wire(broker.address) as client:
            assert answers(client)
        assert "stays on the address of this start" in broker.output()
        config("set", f"listeners={plaintext},{login}")

    with t.case("a listener that is removed closes its connections"), Wire(broker.address) as other:
        context = ssl.create_default_context(cafile=broker.home / "ca.pem")
        with Wire(("127.0.0.1", port)) as client:
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")
            config("unset", "listeners")
            assert client.is_closed(), "the connection stays"
        wait_until(lambda: not is_open(port), "the end of the listener")
        assert answers(other), "another listener has closed a connection"


def is_open(port):
    try:
        with Wire(("127.0.0.1", port)):
            return True
    except ConnectionError:
        return False


def answers(client):
    client.send(request(API_VERSIONS, 0, 1, b""))
    return bool(client.socket.recv(4096))
