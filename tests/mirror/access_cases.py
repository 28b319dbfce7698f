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
OPEN = {"allow.everyone.if.no.acl.found": "true"}
PASSWORDS = ["first-Secret-71", "second-Secret-72"]


def run(t, lab):
    lab.cases(scram, acls, denial, first_acls, first_prefix, unenforced, unlisted, plain, bearer)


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
        return scene.config_file({"bootstrap.servers": kafka.secure, "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256",
                                  "ssl.truststore.type": "PEM", "ssl.truststore.location": kafka.home / "ca.pem",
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
    assert_acl_is_first(target, "User:eve", topic)


def assert_acl_is_first(target, principal, topic):
    lines = target.run("cluster", "log")[1].splitlines()
    [protected, created] = [next(at for at, line in enumerate(lines) if word in line) for word in (principal, f"topic {topic} is created")]
    assert protected < created, lines


def first_acls(scene):
    """a link for all topics copies the ACLs before its first mirror, which this cluster would serve to everybody"""
    source, target = scene.ringlog(settings=AUTHORIZER), scene.ringlog(settings=AUTHORIZER | OPEN)
    topic = source.create(scene.name)
    source.run("acl", "add", "--allow-principal", "User:ann", "--topic", topic, "--operation", "read")
    scene.link(source, target).run("create", "--source", source.bootstrap)
    assert_acl_is_first(target, "User:ann", topic)


def first_prefix(scene):
    """the ALLOW of a prefix arrives before the first mirror that it closes to others"""
    source, target = scene.ringlog(settings=AUTHORIZER), scene.ringlog(settings=AUTHORIZER | OPEN)
    topic = source.create(scene.name)
    source.run("acl", "add", "--allow-principal", "User:ann", "--topic", "fir", "--resource-pattern-type", "prefixed", "--operation", "read")
    scene.link(source, target).create(copies_access=True)
    assert_acl_is_first(target, "User:ann", topic)


def assert_only_without_acls(link, reason):
    """Neither the check nor the creation of another link with this source passes, except with --no-acls."""
    for words in [["check"], ["create", "second"]]:
        said = link.target.refusal("mirror", *words, "--source", link.source.bootstrap, "--topic", "none")
        assert reason in said and "--no-acls" in said, said
    same([status["link"]["name"] for status in link.target.json("mirror", "status")["links"]], [link.name])
    assert "--no-acls" in link.target.run("mirror", "check", "--source", link.source.bootstrap, "--topic", "none", "--no-acls")[1]


def unenforced(scene):
    """when the source gets an authorizer, a cluster without one gets no further record or topic, until the link has --no-acls"""
    source, target = scene.ringlog(), scene.ringlog()
    topic = source.create(scene.name)
    source.write(topic, ["public"])
    link = scene.link(source, target).create(copies_access=True)
    link.await_equal(topic)
    source.nodes[0].settings |= AUTHORIZER
    source.nodes[0].restart()
    source.write(topic, ["confidential"])
    later = source.create(f"{topic}-later")
    link.wait(lambda: "has none" in (link.topic(topic)["problem"] or {}).get("cause", ""), "the copy to stop")
    link.wait(lambda: later in [found["topic"] for found in link.status()["problems"]], "the new topic to wait")
    assert_only_without_acls(link, "authorizer.class.name")
    same((logs.values(target, topic), target.partitions(later)), (["public"], {}))
    link.run("alter", "--no-acls")
    link.await_equal(topic, later)
    link.await_no_problem()
    assert "authorizer.class.name" in target.refusal("mirror", "alter", link.name, "--acls")


def unlisted(scene):
    """while a link may not list the ACLs, its mirrors copy under the known ones, and new topics and the promotion wait"""
    source, target = scene.ringlog(settings=AUTHORIZER | OPEN | {"super.users": "User:admin"}), scene.ringlog(settings=AUTHORIZER)
    topic, denial = source.create(scene.name), ("ANONYMOUS", "deny", "describe", "broker", "kafka-cluster")
    source.client.add_acl("ANONYMOUS", "allow", "all", "broker", "kafka-cluster")
    link = scene.link(source, target).create(copies_access=True)
    source.client.add_acl(*denial)
    link.await_problem("denied")
    later = source.create(f"{topic}-later")
    source.write(topic, ["x"])
    link.await_equal(topic)
    link.wait(lambda: later in [found["topic"] for found in link.status()["problems"]], "the new topic to wait")
    assert_only_without_acls(link, "DESCRIBE on the cluster")
    same(target.partitions(later), {})
    assert "may not list" in target.refusal("mirror", "promote", link.name, "--topic", topic, "--dry-run")
    link.run("promote", "--topic", topic, "--no-wait", "--yes")
    link.wait(lambda: "ACLs" in (link.topic(topic)["waits_for"] or ""), "the promotion to wait")
    source.client.remove_acl(*denial)
    link.await_state(topic, "promoted")
    link.await_equal(later)


def with_sasl(scene, settings):
    """A ringlog with a topic, and the address of its listener that needs SASL."""
    broker, secure = Broker(settings, name=scene.name), f"127.0.0.1:{free_port()}"
    broker.settings |= {"listeners": f"PLAINTEXT://{broker.bootstrap},SECURE://{secure}",
                        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT"}
    source = scene.start(broker)
    source.write(source.create(scene.name), ["x"])
    return source, secure


def plain(scene):
    """a link authenticates with PLAIN, and its file is used only for the address that it names"""
    source, address = with_sasl(scene, {"sasl.enabled.mechanisms": "PLAIN",
                                        "listener.name.secure.plain.sasl.jaas.config": f'{PLAIN_MODULE} required user_ann="{PASSWORDS[0]}";'})
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
             "sasl.jaas.config": f'{PLAIN_MODULE} required username="ann" password="{PASSWORDS[0]}";'}
    link = scene.link(source, scene.ringlog())
    said = link.target.refusal("mirror", "check", *link.selection(address), "--source-config", scene.config_file(login))
    assert f"bootstrap.servers={address}" in said, said
    file = scene.config_file(login | {"bootstrap.servers": address})
    assert "bootstrap.servers" in link.target.refusal("mirror", "create", link.name, *link.selection(), "--source-config", file)
    link.create("--source-config", file, address=address).await_equal(scene.name)
    assert "bootstrap.servers" in link.target.refusal("mirror", "alter", link.name, "--source", source.bootstrap)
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
    file = scene.config_file({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
                              "sasl.oauthbearer.scope": "a b", "sasl.oauthbearer.token.endpoint.url": f"http://127.0.0.1:{port}/token",
                              "sasl.oauthbearer.client.credentials.client.id": name, "sasl.oauthbearer.client.credentials.client.secret": secret})
    link = scene.link(source, scene.ringlog()).create("--source-config", file, address=address)
    link.await_equal(scene.name)
    time.sleep(3.5)
    source.write(scene.name, ["later"])
    link.await_equal(scene.name)
    assert_no_secret(link, secret)
