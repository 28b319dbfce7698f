"""TLS: librdkafka and Java's client with TLS 1.2 and 1.3, what they are told when a certificate is refused, and changes of certificates."""

import base64
import socket
import ssl
import sys
import urllib.error
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from broker import RINGLOG, free_port, java
from certificates import PASSWORD, Certificates
from cluster import STEADY, Cluster
from kafka_files import kafka_files
from recipes import recipes
from suite import CACHE, TARGET, TIMEOUT_SECONDS, command, wait_until
from wire import API_VERSIONS, Wire, batch, record, request

LOGIN = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="{PASSWORD}";'
CASES = ["TLS 1.3", "TLS 1.2", "client certificate", "unknown authority", "wrong host name", "missing client certificate"]


def admin_port(t, home):
    """Prometheus sends the same header and certificate as Python's client."""
    broker = t.broker({
        "ssl.keystore.type": "PEM", "ssl.keystore.location": home / "broker-both.pem",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": home / "ca.pem",
        "listener.name.admin.ssl.client.auth": "requested", "ringlog.admin.security.protocol": "SSL",
        "ringlog.admin.user": "prometheus", "ringlog.admin.password": PASSWORD, "ringlog.admin.probes.open": "true",
    })

    def status(path, password=None, certificate=None):
        context = ssl.create_default_context(cafile=home / "ca.pem")
        if certificate:
            context.load_cert_chain(certificate)
        request = urllib.request.Request(f"https://127.0.0.1:{broker.admin_port}{path}")
        if password:
            request.add_header("Authorization", f"Basic {base64.b64encode(f'prometheus:{password}'.encode()).decode()}")
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS, context=context) as answer:
                return answer.status
        except urllib.error.HTTPError as refused:
            return refused.code

    with t.case("the admin port asks for a password or a certificate"):
        assert status("/metrics") == 401 and status("/metrics", "wrong") == 401
        assert status("/metrics", PASSWORD) == 200 and status("/metrics", certificate=home / "alice-both.pem") == 200
        assert status("/ready") == 200, "a probe without a password"
        wait_until(lambda: "wrong user or password" in broker.output(), "the line in the log")
        assert PASSWORD not in broker.output()

    with t.case("the page of a group needs the password, and ringlog group describe does not need the page"):
        command(["kcat", "-b", broker.bootstrap, "-P", "-t", "explained"], input=b"x\n")
        command(["kcat", "-b", broker.bootstrap, "-G", "readers", "-c", "1", "-X", "auto.offset.reset=earliest", "explained"])
        assert status("/groups/readers") == 401 and status("/groups/readers", PASSWORD) == 200
        assert "member joined" in command([RINGLOG, "group", "describe", "readers", "--bootstrap", broker.bootstrap])[1]


def run(t):
    broker = t.broker(start=False)
    made = Certificates(broker.home)
    made.issue("broker", "/C=DE/O=Acme/CN=broker", "IP:127.0.0.1")
    made.issue("alice", "/O=Acme/CN=alice", "DNS:alice")
    made.java_stores("broker")
    # one listener for each type of store
    ports = {"modern": free_port(), "old": free_port(), "mutual": free_port(), "login": free_port()}
    listeners = {"PLAINTEXT": broker.port, **{name.upper(): port for name, port in ports.items()}}
    broker.settings |= {
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in listeners.items()),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MODERN:SSL,OLD:SSL,MUTUAL:SSL,LOGIN:SASL_SSL",
        "listener.name.modern.ssl.keystore.type": "PEM",
        "listener.name.modern.ssl.keystore.location": broker.home / "broker-both.pem",
        "listener.name.old.ssl.keystore.type": "PKCS12",
        "listener.name.old.ssl.keystore.location": broker.home / "broker.p12",
        "listener.name.old.ssl.keystore.password": PASSWORD,
        "listener.name.old.ssl.enabled.protocols": "TLSv1.2",
        "listener.name.mutual.ssl.keystore.location": broker.home / "broker.jks",
        "listener.name.mutual.ssl.keystore.password": PASSWORD,
        "listener.name.mutual.ssl.truststore.location": broker.home / "trust.jks",
        "listener.name.mutual.ssl.truststore.password": PASSWORD,
        "listener.name.mutual.ssl.client.auth": "required",
        "listener.name.login.ssl.keystore.type": "PEM",
        "listener.name.login.ssl.keystore.location": broker.home / "broker-both.pem",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.login.plain.sasl.jaas.config": LOGIN,
    }
    broker.start()
    arguments = [broker.home, *ports.values()]
    t.program([CACHE / "python/bin/python", "program.py", *arguments, PASSWORD], label="librdkafka:", expect=[*CASES, "login"])
    # Java changes its key after 128 GiB, here after 1 MiB
    (broker.home / "security").write_text("jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^20\n")
    program, *options = java("classes+clients-4.4.0", "Tls", *arguments)
    t.program([program, f"-Djava.security.properties={broker.home / 'security'}", *options], label="Java:", expect=[*CASES, "changed keys"])

    with t.case("PEM, PKCS12 and JKS hold the same certificate"):
        served = {ssl.get_server_certificate(("127.0.0.1", ports[name])) for name in ports}
        expected = {ssl.DER_cert_to_PEM_cert(ssl.PEM_cert_to_DER_cert((broker.home / "broker.pem").read_text()))}
        assert served == expected, served

    if TARGET == "kafka":
        return
    admin_port(t, broker.home)
    recipes(t, made)

    with t.case("commands of ringlog connect with TLS"):
        options = ["topic", "list", "--bootstrap", f"127.0.0.1:{ports['mutual']}", "--command-config", broker.home / "client.properties"]
        trust = f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={broker.home}/ca.pem\n"
        key = f"ssl.keystore.type=PEM\nssl.keystore.location={broker.home}/alice-both.pem\n"
        (broker.home / "client.properties").write_text(trust + key)
        assert "rdkafka" in command([RINGLOG, *options])[1], "no topic"
        (broker.home / "client.properties").write_text(trust.replace("ca.pem", "foreign-ca.pem") + key)
        code, _, error = command([RINGLOG, *options], check=False)
        assert code != 0 and "UnknownIssuer" in error, error

    with t.case("plain bytes on a TLS port are refused, counted and logged"):
        with socket.create_connection(("127.0.0.1", ports["modern"])) as plain:
            plain.sendall(b"\0\0\0\x14\0\x12\0\3")
            assert plain.recv(100) == b"", "an answer"
        assert 'connections_closed_total{reason="tls_handshake"}' in broker.http("/metrics")[1], "no metric"
        wait_until(lambda: "does not speak TLS" in broker.output(), "the line in the log")

    with t.case("old versions and weak cipher suites are refused with an alert"):
        for options in ["-tls1_1 -cipher ALL:@SECLEVEL=0", "-tls1_2 -cipher ECDHE-ECDSA-AES128-SHA"]:
            _, _, said = command(["openssl", "s_client", *options.split(), "-connect", f"127.0.0.1:{ports['modern']}"], check=False)
            assert "alert handshake failure" in said, said

    with t.case("a changed certificate is served without a restart, and open connections continue"):
        first = ssl.get_server_certificate(("127.0.0.1", ports["modern"]))
        trust = ssl.create_default_context(cafile=broker.home / "ca.pem")
        opened = trust.wrap_socket(socket.create_connection(("127.0.0.1", ports["modern"]), TIMEOUT_SECONDS), server_hostname="127.0.0.1")
        # a tool that writes the certificate before the key
        made.issue("next", "/CN=next", "IP:127.0.0.1")
        torn = (broker.home / "broker.key").read_text() + (broker.home / "next.pem").read_text()
        (broker.home / "broker-both.pem").write_text(torn)
        refusals = 'certificate_reloads_refused_total{listener="MODERN"} 1'
        wait_until(lambda: refusals in broker.http("/metrics")[1], "the refusal of a key that does not belong to its certificate")
        wait_until(lambda: "the changed certificates cannot be used" in broker.output(), "the line in the log")
        assert ssl.get_server_certificate(("127.0.0.1", ports["modern"])) == first, "the old pair is gone"
        (broker.home / "next-both.pem").replace(broker.home / "broker-both.pem")
        wait_until(lambda: ssl.get_server_certificate(("127.0.0.1", ports["modern"])) != first, "the new certificate")
        assert 'subject="CN=next"' in broker.http("/metrics")[1], "the metric has the old certificate"
        with opened:
            opened.sendall(request(API_VERSIONS, 0, 1, b""))
            assert opened.recv(4), "the open connection has ended"
    between_brokers(t)
    kafka_files(t)


def between_brokers(t):
    with t.case("brokers replicate over TLS"):
        cluster = Cluster("quorum", name="tls")
        t.keep(*cluster.nodes)
        made = Certificates(cluster[1].home)
        made.issue("broker", "/CN=broker", "IP:127.0.0.1")
        for node in cluster.nodes:
            node.settings |= STEADY | made.between_brokers(node)
            node.settings |= {"ringlog.cluster.secret": "known to three brokers", "ringlog.control.tls": "required"}
        try:
            cluster.start()
            cluster.create_topic("replicated", 1)
            with Wire(cluster[cluster.leader_of("replicated")].address) as wire:
                error, _ = wire.produce("replicated", 0, batch([record(b"x")]))
            assert error == 0, f"produce to all replicas: error {error}"
            controls = [("127.0.0.1", port) for port in cluster.quorum_ports.values()]
            assert all("CERTIFICATE" in ssl.get_server_certificate(control) for control in controls)
            with Wire(controls[0]) as wire:
                wire.send(request(API_VERSIONS, 0, 1, b""))
                assert wire.is_closed(), "the control listener accepts plaintext"
            change_to_tls(t, cluster)
        finally:
            cluster.remove()


def change_to_tls(t, cluster):
    with t.case("brokers with and without TLS on their control listeners meet during a rolling restart"):
        cluster.stop_all()
        for node in cluster.nodes:
            node.settings["ringlog.control.tls"] = "optional"
        cluster[3].settings["ringlog.control.tls"] = "none"
        cluster.start_all()
        cluster.create_topic("on-the-way", 1)  # waits until all replicas are in sync
        assert cluster[3].stop() == 0
        cluster[3].settings["ringlog.control.tls"] = "required"
        cluster[3].start()
        cluster.create_topic("arrived", 1)
