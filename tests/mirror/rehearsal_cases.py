"""Surprises come before the outage: the check, the dry run, and topics that exist here already or would stay behind."""

import json
import re
import threading

import logs
from broker import Broker
from proxy import Proxy
from secured import AUTHORIZER, SCRAM_MODULE
from waiting import same

API_VERSIONS, DESCRIBE_ACLS, DESCRIBE_CONFIGS = 18, 29, 32


def run(t, lab):
    lab.cases(unusable_broker, dry_run, late_topic, adopted, raced, vendor, beside=6)


def proxied(scene, edit, settings=None):
    """A source that advertises a proxy, and that proxy."""
    broker = Broker(scene.lab.settings | (settings or {}), name=scene.name)
    proxy = scene.enter_context(Proxy(broker.address, edit))
    broker.settings["advertised.listeners"] = f"PLAINTEXT://{proxy.bootstrap}"
    return scene.start(broker), proxy


def rehearse(link, *flags):
    """The blockers and the warnings of a dry run, as details by kind and name."""
    code, out, err = link.target.run("mirror", "promote", link.name, "--dry-run", "--json", *flags, check=False)
    assert out, err
    report = json.loads(out)
    same(code, int(bool(report["blockers"])))
    return [{(one["kind"], one["name"]): one["detail"] for one in report[key]} for key in ["blockers", "warnings"]]


def unusable_broker(scene):
    """the check names a setting that differs, a Fetch that is too old, and an advertised address that is closed or leads elsewhere"""
    def old_fetch(api_key, _, response):
        return api_key == API_VERSIONS and response[:8] + re.sub(rb"(?s)\0\x01\0\x04\0.", b"\0\1\0\4\0\x08", response[8:], count=1)

    source, proxy = proxied(scene, None, {"transaction.max.timeout.ms": "3600000"})
    target, check = scene.lab.ringlog, ["mirror", "check", "--source", source.bootstrap]
    assert "transaction.max.timeout.ms: The source has 3600000, and this cluster 900000" in target.run(*check)[1]
    proxy.edit = old_fetch
    assert "Fetch only up to version 8" in target.refusal(*check)
    proxy.edit, proxy.target = None, target.nodes[0].address
    assert f"{proxy.bootstrap} leads to this cluster" in target.refusal(*check)
    proxy.close()
    assert f"advertises {proxy.bootstrap}" in target.refusal(*check)


def dry_run(scene):
    """a dry run lists producers, transactions, groups, users and topics at once, changes nothing, and passes when nothing blocks"""
    source, target, user = scene.lab.kafka, scene.lab.ringlog, "dry-run-link"
    [kafka] = source.nodes
    busy, pending, taken = (source.create(f"dry-run-{name}") for name in ["busy", "pending", "taken"])
    target.write(target.create(taken), ["local"])
    source.client.set_password(user, "secret")
    for acl in [("all", "topic", "dry-run", "prefixed"), ("describe", "group", "not-dry-run"), ("describe", "broker", "kafka-cluster")]:
        source.client.add_acl(user, "allow", *acl)
    for group in ["dry-run-group", "not-dry-run"]:
        source.client.set_offset(group, busy, 0)
    source.client.begin(pending, pending, ["open"])
    file = scene.config_file({"bootstrap.servers": kafka.secure, "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256",
                              "ssl.truststore.type": "PEM", "ssl.truststore.location": kafka.home / "ca.pem",
                              "sasl.jaas.config": f'{SCRAM_MODULE} required username="{user}" password="secret";'})
    link, done = scene.link().create("--source-config", file, address=kafka.secure), threading.Event()

    def produce():
        while not done.wait(0.2):
            source.write(busy, ["more"])

    def lists_all():
        blockers, warnings = rehearse(link)
        same(set(blockers), {("active_producer", busy), ("open_transaction", pending), ("topic_left_behind", taken),
                             ("denied_group", "dry-run-group")})
        assert {("missing_user", user), ("group_left_behind", "not-dry-run")} <= set(warnings), warnings

    scene.callback(done.set)
    threading.Thread(target=produce, daemon=True).start()
    link.wait(lists_all, "all findings")
    done.set()
    source.client.commit(pending)
    source.client.add_acl(user, "allow", "describe", "group", "dry-run-group")
    link.await_offset("dry-run-group", busy)
    link.wait(lambda: same(rehearse(link, "--topic", pending)[0], {}), "a dry run without blockers")
    same({topic["phase"] for topic in link.status()["topics"]}, {"copying"})


def late_topic(scene):
    """the promotion of a whole link waits for a decision about a topic that the source has got meanwhile"""
    source = scene.lab.kafka
    topic = source.create("late-topic")
    source.client.begin(topic, topic, ["delays the promotion"])
    link = scene.link().create()
    link.run("promote", "--no-wait")
    late = source.create("late-topic-new")
    source.client.commit(topic)
    link.wait(lambda: "have no mirror" in (link.topic(topic)["waits_for"] or ""), "the promotion to wait")
    assert "--exclude" in link.await_problem("other", late)["remedy"]
    link.run("alter", "--exclude", late)
    link.await_state(topic, "promoted")


def adopted(scene):
    """an empty local topic becomes the mirror, also after elections, unless it has more partitions"""
    source, target = scene.lab.kafka, scene.lab.ringlog
    topic, wide = source.create("adopted", 2), source.create("adopted-wide")
    for partition in range(2):
        source.write(topic, ["a", "b"], partition)
    target.create(topic, 1, 3)
    for _ in range(2):
        target.move_leader(topic)
        logs.values(target, topic)  # opens the log, which then has an epoch above the source's
    link = scene.link()
    same([one["record_count"] for one in target.json("mirror", "check", *link.selection(), "--no-acls")["topics"]], [4, 0])
    target.create(wide, 2)
    link.create().await_equal(topic)
    assert "2 partitions instead of 1" in link.await_problem("name_taken", wide)["cause"]
    link.promote("--topic", topic)
    same(target.write(topic, ["c"]), 2)
    link.wait(lambda: same(len(target.partitions(topic)[0].isr), 3), "all replicas")


def raced(scene):
    """a record that arrives just before an adoption stays, its topic stays writable, and the whole link is not promoted"""
    target, topic, written, lock = scene.lab.ringlog, scene.name, [], threading.Lock()

    def write_meanwhile(api_key, request, _):
        # The link reads all configs only after it has found the topic empty.
        with lock:
            if api_key == DESCRIBE_CONFIGS and topic.encode() in request and b"ringlog.mirror" not in request and not written:
                written.append(target.write(topic, ["local"]))

    source, proxy = proxied(scene, write_meanwhile)
    source.write(source.create(topic), ["source"] * 3)
    target.create(topic, 1, 3)
    link = scene.link(source).create(address=proxy.bootstrap)
    link.wait(lambda: same(written, [0]), "the race")
    link.await_problem("name_taken", topic)
    target.write(topic, ["later"])
    link.wait(lambda: same(logs.values(target, topic), ["local", "later"]), "both records")
    assert f"topic delete {topic}" in target.refusal("mirror", "promote", link.name)


def vendor(scene):
    """a source that answers as Confluent Cloud's manual says gets its ACLs copied by account ids, and its own topics only by name"""
    listed = []

    def by_resource_id(api_key, request, response):
        if api_key == DESCRIBE_ACLS and b"UserV2:*" in request:
            return listed[-1][:4] + response[4:8] + listed[-1][8:].replace(b"User:7654321", b"User:sa-1234")
        if api_key == DESCRIBE_ACLS:
            listed.append(response)
        return None

    source, proxy = proxied(scene, by_resource_id, AUTHORIZER)
    topic, own = source.create(scene.name), source.create("_confluent-metrics")
    source.client.add_acl("7654321", "allow", "read", "topic", topic)
    link = scene.link(source, scene.ringlog(settings=AUTHORIZER)).create("--topic", ".*", address=proxy.bootstrap, copies_access=True)
    link.wait(lambda: same(link.target.client.acls(topic), ["sa-1234 allow read"]), "the ACL")
    link.wait(lambda: own in [one["topic"] for one in link.status()["omissions"]], "the omission")
    same(link.target.partitions(own), {})
    proxy.edit = None
    link.run("alter", "--topic", ".*", "--topic", own)
    link.await_equal(own)
    link.wait(lambda: same(link.target.client.acls(topic), ["7654321 allow read"]), "the numeric user of another source")
