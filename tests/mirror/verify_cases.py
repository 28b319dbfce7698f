"""`ringlog mirror verify` passes for equal clusters, and names each kind of difference."""

import json
import time

import logs
from copy_cases import COMPACTED
from secured import AUTHORIZER
from waiting import SECONDS, eventually, same


def run(t, lab):
    lab.cases(planted, *([] if t.pace == "quick" else [verified, promoted_writes, many_keys]))


def verify(link, *flags, seconds=SECONDS):
    """The report. The exit code must agree with it."""
    code, out, err = link.target.run("mirror", "verify", link.name, "--json", "--wait", f"{seconds}s", *flags, check=False)
    assert out, err
    report = json.loads(out.splitlines()[0])
    same(code, 1 if report["differences"] else 0)
    return report


def assert_verified(link, *flags):
    report = verify(link, *flags)
    assert not report["differences"], f"{[one['text'] for one in report['differences']]}{link.explain()}"
    return report


def await_cleaned(side, topic, offset):
    """Writes other keys until the cleaner has removed the record at this offset."""
    def is_cleaned():
        side.write(topic, [("filler", "1")])
        return all(found != offset for found, _, _ in side.client.read(topic))

    eventually(is_cleaned, f"the cleaner of {topic}")


def planted(scene):
    """verify names each planted difference of topics, partitions, configs, log bounds, batches, keys, transactions, group offsets and ACLs"""
    source, target = (scene.ringlog(settings=AUTHORIZER | {"log.cleaner.backoff.ms": 100}) for _ in range(2))
    plain, compacted = ["start", "wider", "gone", "crc", "short", "open", "lag"], ["value", "revived"]

    def fill(name, *batches):
        source.create(f"planted-{name}", **(COMPACTED if name in compacted else {}))
        for values in batches:
            source.write(f"planted-{name}", values, timestamp=began)

    def rewrite(name, *batches):
        source.client.delete_topic(f"planted-{name}")
        fill(name, *batches)

    began, first = int(time.time() * 1000), [("a", "1")]
    for name in plain + compacted:
        fill(name, first, [("b", "1")])
    source.client.begin("planted", "planted-open", ["open"])
    for group in ["planted-behind", "planted-deleted", "planted-reset"]:
        source.client.set_offset(group, "planted-lag", 1)
    source.client.add_acl("revoked", "allow", "read", "topic", "planted-lag")
    link = scene.link(source, target).create(copies_access=True)
    link.await_equal(*(f"planted-{name}" for name in plain + compacted))
    same(assert_verified(link)["compared"], {"partitions": 9, "offsets": 19, "group_offsets": 3, "acls": 1})

    link.pause()
    source.write("planted-lag", ["never copied"])
    source.create("planted-new")
    source.client.delete_topic("planted-gone")
    source.client.add_partitions("planted-wider", 2)
    source.run("config", "set", "--topic", "planted-wider", "retention.ms=-1")
    same(source.delete_records("planted-start", 1), 0)
    rewrite("crc", first, [("b", "2")])
    rewrite("short", first)
    rewrite("open", first, [("b", "1")], ["closed"])
    rewrite("value", first, [("b", "2")])
    rewrite("revived", [("b", "0")], [("b", "1")])
    await_cleaned(source, "planted-revived", 0)
    source.client.set_offset("planted-behind", "planted-lag", 2)
    source.run("group", "delete", "planted-deleted", "--yes")
    target.client.set_offset("planted-reset", "planted-lag", 0)
    source.client.remove_acl("revoked", "allow", "read", "topic", "planted-lag")
    source.client.add_acl("granted", "allow", "read", "topic", "planted-lag")

    found = verify(link)["differences"]
    same([f"{one['kind']} {one['group'] or one['topic']}".replace("planted-", "") for one in found], [
        "acl None", "acl None", "batch crc", "batch open", "config wider", "group_offset behind", "group_offset deleted", "group_offset reset",
        "key revived", "key value", "log_end lag", "log_end revived", "log_end short", "log_start start", "partitions wider",
        "topic gone", "topic new", "transaction open"])
    said = target.refusal("mirror", "verify", link.name)
    for words in ["User:revoked from * exists only here", "User:granted from * exists only on the source", "the offsets 1 to 1 with the CRC",
                  '"a" has no record on the source, and a value at offset 0 here',
                  'retention.ms is "-1" on the source, and "604800000" here', "18 differences"]:
        assert words in said, said
    assert "no topic planted-typo" in target.refusal("mirror", "verify", link.name, "--topic", "planted-typo", codes=(1, 2))
    # A cluster is equal to itself.
    target.refusal("mirror", "verify", link.name, "--to-bootstrap", target.bootstrap, "--timeout-ms", 500)
    link.run("resume")
    assert_verified(link, "--topic", "planted-lag", "--no-groups", "--no-acls")
    assert_verified(link, "--topic", "planted-wider", "--no-groups", "--no-acls")
    link.await_problem("source_replaced", "planted-crc")
    same([one["kind"] for one in verify(link, "--topic", "planted-crc", "--no-records", "--no-acls", seconds=0)["differences"]], ["stopped"])


def verified(scene):
    """verify passes while Kafka takes transactions and compacts, and after a failover with writes on both sides"""
    link = scene.link()
    source, target = link.source, link.target
    plain, compacted = source.create("verified-plain"), source.create("verified-compacted", **COMPACTED)
    source.client.start_load("verified", [plain, compacted], 1)
    link.create().wait(lambda: target.end(compacted) > 20, "the copy")
    assert assert_verified(link)["compared"]["offsets"] > 0
    link.pause()
    await_cleaned(source, compacted, max(logs.last_values(target, compacted).values())[0])
    same({one["kind"] for one in verify(link)["differences"]}, {"log_end"})
    link.run("failover", "--yes")
    source.client.stop_load("verified")
    for topic in [plain, compacted]:
        target.write(topic, [("key-1", "here")])
    assert "stayed on the source" in str(assert_verified(link)["not_compared"])


def promoted_writes(scene):
    """after a promotion, new records are a difference only on the source"""
    link = scene.link()
    link.source.write(link.source.create(scene.name), ["copied"])
    link.create().promote()
    link.target.write(scene.name, ["here"])
    assert_verified(link)
    link.source.write(scene.name, ["stray"])
    same([one["kind"] for one in verify(link)["differences"]], ["log_end"])


def many_keys(scene):
    """verify counts more different keys than it keeps in memory"""
    link = scene.link(scene.ringlog(), scene.ringlog())

    def fill(value):
        link.source.create(scene.name, cleanup_policy="compact")
        for first in range(0, 300_000, 20_000):
            link.source.write(scene.name, [(str(key), value) for key in range(first, first + 20_000)])

    fill("old")
    link.create().await_equal(scene.name)
    assert_verified(link)
    link.pause()
    link.source.client.delete_topic(scene.name)
    fill("new")
    [found] = verify(link)["differences"]
    assert "300000 keys" in found["text"].replace(",", ""), found
