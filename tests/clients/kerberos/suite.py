"""Authentication with Kerberos: Java's client and librdkafka with tickets of a real KDC, and tokens that are none."""

import ctypes.util
import os
import sys
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from broker import RINGLOG, StartFailed, free_port, java
from realm import INSTALLED, REALM, Realm
from sasl import SASL_AUTHENTICATE, SASL_AUTHENTICATION_FAILED, SASL_HANDSHAKE, code, framed
from suite import command, wait_until
from wire import Closed, Wire, string

REFUSED = b"invalid credentials with SASL mechanism GSSAPI"

LIBRARY = "libgssapi_krb5.so.2"
CASES = ["clients have the permissions of their short names", "logins are renewed", "a ticket for another service is refused",
         "a ticket for a changed key is refused"]


def key(listener, keytab, principal="kafka/localhost"):
    module = "com.sun.security.auth.module.Krb5LoginModule"
    return {f"listener.name.{listener}.gssapi.sasl.jaas.config":
            f'{module} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}@{REALM}";'}


@contextmanager
def library(folder):
    """Brokers that start meanwhile take their libraries from this folder first."""
    os.environ["LD_LIBRARY_PATH"] = str(folder)
    try:
        yield
    finally:
        del os.environ["LD_LIBRARY_PATH"]


def start(broker):
    if ctypes.util.find_library("gssapi_krb5"):
        broker.start()
    else:
        with library(INSTALLED / "lib"):
            broker.start()


def run(t):
    broker, port, changed_port = t.broker(start=False), free_port(), free_port()
    with Realm(broker.home / "realm") as realm:
        outdated = realm.keytab("outdated", "kafka/localhost")
        keytab = realm.keytab("broker", "kafka/localhost")
        clients = realm.keytab("clients", "alice", "bob/admin", "http/localhost")
        listeners = {"PLAINTEXT": broker.port, "CLIENTS": port, "CHANGED": changed_port}
        broker.settings |= {
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in listeners.items()),
            "advertised.listeners": ",".join(f"{name}://localhost:{port}" for name, port in listeners.items()),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CHANGED:SASL_PLAINTEXT",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "sasl.kerberos.service.name": "kafka", "connections.max.reauth.ms": "2000",
            "sasl.kerberos.principal.to.local.rules": "RULE:[2:$1-$2](.*-admin)/U,DEFAULT",
            **key("clients", keytab), **key("changed", outdated)}
        refused_starts(t, broker, keytab)
        start(broker)

        for user, topic in [("alice", "alices"), ("BOB-ADMIN", "bobs")]:
            command([RINGLOG, "acl", "add", "--bootstrap", broker.bootstrap, "--allow-principal", f"User:{user}", "--producer",
                     "--topic", topic])
        jvm = java("classes+clients-4.4.0", "Kerberos", f"localhost:{port}", f"localhost:{changed_port}", clients)
        t.program([jvm[0], f"-Djava.security.krb5.conf={realm.configuration}", *jvm[1:]], label="java:", expect=CASES)
        librdkafka(t, port, clients)
        garbage(t, broker, port)
        broker.stop()

        with t.case("without a directory for the replay cache, logins are remembered in memory"):
            with mock.patch.dict(os.environ, KRB5RCACHEDIR=str(broker.home / "missing")):
                del os.environ["KRB5RCACHENAME"]
                start(broker)
            [cache] = [link for link, name in broker.open_files().items() if "kerberos-replay-cache" in name]
            assert cache.stat().st_size == 0
            status, _, said = kcat(port, clients, "bob/admin", "bobs")
            assert status == 0, said
            assert cache.stat().st_size > 0, "the login is not in the cache"
            broker.stop()


def refused_starts(t, broker, keytab):
    def refusal():
        try:
            broker.start()
        except StartFailed as failed:
            return str(failed)
        raise AssertionError("the broker has started")

    with t.case("without the library, the start is refused with the name of its package"):
        broken = broker.home / "broken"
        broken.mkdir()
        (broken / LIBRARY).touch()
        with library(broken):
            said = refusal()
        assert "listener CLIENTS" in said and "libgssapi-krb5-2" in said, said

    with t.case("a keytab without the key is refused"):
        settings = dict(broker.settings)
        broker.settings |= key("clients", keytab, "kafka/elsewhere")
        said = refusal()
        assert "listener CLIENTS" in said and f"kafka/elsewhere@{REALM}" in said, said
        broker.settings = settings


def kcat(port, keytab, principal, topic):
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.kerberos.keytab": keytab,
                "sasl.kerberos.principal": principal, "message.timeout.ms": "60000"}
    options = [word for name, value in settings.items() for word in ["-X", f"{name}={value}"]]
    return command(["kcat", "-b", f"localhost:{port}", "-P", "-t", topic, *options], input=b"one\n", check=False)


def librdkafka(t, port, keytab):
    with t.case("librdkafka: clients have the permissions of their short names"):
        code, _, said = kcat(port, keytab, "bob/admin", "bobs")
        assert code == 0, said
        code, _, said = kcat(port, keytab, "bob/admin", "alices")
        assert code != 0 and "authorization failed" in said, said


def garbage(t, broker, port):
    with t.case("tokens without a ticket get the same answer, and disturb nobody"):
        answers = set()
        kerberos = bytes.fromhex("60 20 06 09 2a864886f712010202 0100")  # the beginning of a token, and nothing after it
        for token in [b"", b"garbage", kerberos, kerberos + bytes(30), bytes(60_000), bytes(100_000)]:
            with Wire(("127.0.0.1", port)) as wire:
                wire.call(SASL_HANDSHAKE, 1, string("GSSAPI"))
                answers.add(bytes(wire.call(SASL_AUTHENTICATE, 0, framed(token))))
                assert wire.is_closed()
        assert len(answers) == 1, answers
        answer = answers.pop()
        assert code(answer) == SASL_AUTHENTICATION_FAILED and REFUSED in answer, answer
        wait_until(lambda: "Kerberos: " in broker.output(), "the library's reason in the log")
        command([RINGLOG, "produce", "alices", "--bootstrap", broker.bootstrap], input=b"two\n")

    with t.case("a bare token without a ticket gets no answer"), Wire(("127.0.0.1", port)) as wire:
        wire.call(SASL_HANDSHAKE, 0, string("GSSAPI"))
        wire.send(framed(b"garbage"))
        try:
            wire.read(1)
        except Closed:
            pass
        else:
            raise AssertionError("it was answered")
