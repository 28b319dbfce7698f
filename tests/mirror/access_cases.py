"""Links that authenticate, and the copy of ACLs and quotas."""

import sys
import tempfile
import time
from pathlib import Path

import logs
from broker import Broker, free_port
from secured import AUTHORIZER, SCRAM_MODULE
from suite import ROOT
from waiting import same

sys.path.append(str(ROOT / "tests/clients/oauthbearer"))

from issuer import AUDIENCE, CLIENT, NAME, Issuer

PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
PASSWORDS = ["first-Secret-71", "second-Secret-72"]


def run(t, lab):
    lab.cases(scram, acls, denial, plain, bearer)


def assert_no_secret(link, *secrets):
    """Looks in the logs, the status, the metrics and the files of the target, which has the metadata."""
    target = link.target
    texts = [target.output(), link.run("status"), str(link.status()), *(node.http("/metrics")[1] for node in target.nodes)]
    assert not any(secret in text for secret in secrets for text in texts), "a secret is shown"
    for path in (path for node in target.nodes for path in node.data_dir.rglob("*") if path.is_file() and "journal" not in str(path)):
        with open(path, "rb") as file:
            content = file.read(4 << 20)
        assert not any(secret.encode() in content for secret in secrets), f"a secret is in {path}"


def scram(scene):
    """with TLS and SCRAM the status names a missing ACL, a changed password and a quota, and the copy resumes by itself"""
    source, target, user = scene.lab.kafka, scene.ringlog(), "scram-link"
    [kafka], topic = source.nodes, source.create("scram")

    def use(password):
        return scene.config_file({"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256", "ssl.truststore.type": "PEM",
                                  "ssl.truststore.location": kafka.home / "ca.pem",
                                  "sasl.jaas.config": f'{SCRAM_MODULE} required username="{user}" password="{password}";'})

    source.write(topic, ["first"])
    source.client.set_password(user, PASSWORDS[0])
    for acl in [("read", "topic", topic), ("describe_configs", "topic", topic), ("describe", "group", "*"),
                ("describe", "broker", "kafka-cluster")]:
        source.client.add_acl(user, "allow", *acl)
    link = scene.link(target=target)
    said = target.refusal("mirror", "create", link.name, *link.selection(kafka.secure), "--source-config", use(PASSWORDS[1]))
    assert "authenticat" in said.lower() and PASSWORDS[1] not in said, said
    link.create("--source-config", use(PASSWORDS[0]), address=kafka.secure)
    link.await_equal(topic)

    source.client.remove_acl(user, "allow", "read", "topic", topic)
    link.await_problem("denied", topic)
    same(logs.values(target, topic), ["first"])
    source.write(topic, ["second"])
    source.client.add_acl(user, "allow", "read", "topic", topic)
    link.await_equal(topic)

    # Kafka checks a password only for a new connection.
    source.client.set_password(user, PASSWORDS[1])
    target.nodes[0].restart()
    link.await_problem("authentication")
    source.write(topic, ["third"])
    use(PASSWORDS[1])
    link.await_equal(topic)
    link.await_no_problem()

    def is_throttled():
        source.client.write(topic, 2, size=100 << 10)
        return any(problem["kind"] == "throttled" for problem in link.problems(topic))

    source.run("quota", "set", "--user", user, "consumer_byte_rate=50000")
    link.wait(is_throttled, "the status to name the quota")
    source.run("quota", "remove", "--user", user, "consumer_byte_rate")
    link.await_equal(topic)
    assert_no_secret(link, *PASSWORDS)


def acls(scene):
    """ACLs and quotas follow, except the ACL that makes the source read-only, and the operator's own entries stay"""
    source, target = scene.lab.kafka, scene.ringlog(settings=AUTHORIZER)
    topic = source.create("acls")

    def quota(user):
        return str(target.json("quota", "list", "--user", user))

    target.client.add_acl("own", "allow", "read", "topic", topic)
    target.run("quota", "set", "--user", "acls-own", "producer_byte_rate=777777")
    source.client.add_acl("ann", "allow", "read", "topic", topic)
    source.client.add_acl("*", "deny", "write", "topic", topic)
    source.run("quota", "set", "--user", "acls-ann", "producer_byte_rate=123456")
    link = scene.link(target=target).create(copies_access=True)
    link.wait(lambda: same(target.client.acls(topic), ["ann allow read", "own allow read"]), "the first ACL")
    link.wait(lambda: "123456" in quota("acls-ann"), "the quota")
    source.client.add_acl("bob", "deny", "read", "topic", topic)
    source.client.remove_acl("ann", "allow", "read", "topic", topic)
    source.run("quota", "remove", "--user", "acls-ann", "producer_byte_rate")
    link.wait(lambda: same(target.client.acls(topic), ["bob deny read", "own allow read"]), "the changes of ACLs")
    link.wait(lambda: "123456" not in quota("acls-ann"), "the removal of the quota")
    assert "777777" in quota("acls-own")


def denial(scene):
    """a prefixed DENY arrives before the first mirror that it covers"""
    source, target = scene.ringlog(settings=AUTHORIZER), scene.ringlog(settings=AUTHORIZER)
    source.run("acl", "add", "--allow-principal", "User:*", "--topic", "*", "--operation", "read")
    source.run("acl", "add", "--deny-principal", "User:eve", "--topic", "den", "--resource-pattern-type", "prefixed", "--operation", "read")
    link = scene.link(source=source, target=target).create(copies_access=True)
    topic = source.create("denial")
    link.await_equal(topic)
    lines = target.run("cluster", "log")[1].splitlines()
    [denied, created] = [next(at for at, line in enumerate(lines) if word in line) for word in ("User:eve", f"topic {topic} is created")]
    assert denied < created, lines


def with_sasl(scene, settings):
    """A ringlog with a topic, and the address of its listener that needs SASL."""
    broker, secure = Broker(settings, name=scene.name), f"127.0.0.1:{free_port()}"
    broker.settings |= {"listeners": f"PLAINTEXT://{broker.bootstrap},SECURE://{secure}",
                        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT"}
    source = scene.start(broker)
    source.write(source.create(scene.name), ["x"])
    return source, secure


def plain(scene):
    """a link authenticates with PLAIN, and its file cannot be used for another address"""
    source, address = with_sasl(scene, {"sasl.enabled.mechanisms": "PLAIN",
                                        "listener.name.secure.plain.sasl.jaas.config": f'{PLAIN_MODULE} required user_ann="{PASSWORDS[0]}";'})
    file = scene.config_file({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                              "sasl.jaas.config": f'{PLAIN_MODULE} required username="ann" password="{PASSWORDS[0]}";'})
    link = scene.link(source, scene.ringlog())
    assert "bootstrap.servers" in link.target.refusal("mirror", "create", link.name, *link.selection(), "--source-config", file)
    link.create("--source-config", file, address=address).await_equal(scene.name)
    assert_no_secret(link, PASSWORDS[0])


def bearer(scene):
    """a link authenticates with OAUTHBEARER, and continues after the source has ended its session"""
    issuer, port = Issuer(Path(scene.enter_context(tempfile.TemporaryDirectory()))), free_port()
    issuer.serve(port)
    scene.callback(issuer.close)
    source, address = with_sasl(scene, {"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": AUDIENCE,
                                        "sasl.oauthbearer.expected.issuer": NAME, "connections.max.reauth.ms": "3000",
                                        "sasl.oauthbearer.jwks.endpoint.url": f"http://127.0.0.1:{port}/keys"})
    name, secret = CLIENT.split(":")
    file = scene.config_file({"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.scope": "a b",
                              "sasl.oauthbearer.token.endpoint.url": f"http://127.0.0.1:{port}/token",
                              "sasl.oauthbearer.client.credentials.client.id": name, "sasl.oauthbearer.client.credentials.client.secret": secret})
    link = scene.link(source, scene.ringlog()).create("--source-config", file, address=address)
    link.await_equal(scene.name)
    time.sleep(3.5)
    source.write(scene.name, ["later"])
    link.await_equal(scene.name)
    assert_no_secret(link, secret)
