"""The commands of the manual's two pages. A comment `<!-- test NAME -->` marks each block."""

import re
import shutil
import tempfile

import logs
import sources
from manual import Reader, marked_blocks
from secured import AUTHORIZER
from sides import POLICY_VIOLATION
from suite import ROOT
from waiting import SECONDS, eventually, same


def run(t, lab):
    lab.cases(move_from_kafka, second_region)


def reader_of(scene, path, replacements):
    """A reader in an empty directory. Every block of the page must be marked."""
    text = (ROOT / path).read_text()
    blocks = marked_blocks(text)
    same(len(blocks), text.count("```sh"))
    return Reader(scene.enter_context(tempfile.TemporaryDirectory(prefix="ringlog-test-reader-")), blocks, replacements)


def consume(side, count):
    """What the application `billing` reads next."""
    return side.run("consume", "orders", "--group", "billing", "--from", "earliest", "--count", count, timeout=SECONDS)[1].split()


def move_from_kafka(scene):
    """the commands of "Move from Kafka" move a topic, its group and its ACL, and lead back"""
    # The page copies all topics, so it cannot share a source.
    kafka, ringlog = scene.start(sources.kafka()), scene.ringlog(settings=AUTHORIZER)
    links, link = scene.lab.config_dir, scene.link(kafka, ringlog, "old")
    page = reader_of(scene, "docs/start/move-from-kafka.md", {"kafka:9092": kafka.bootstrap, "kafka:9093": kafka.nodes[0].secure,
                                                              "ringlog-1:9092": ringlog.bootstrap, "/etc/ringlog/links": links})
    kafka.write(kafka.create("orders"), ["a", "b", "c"])
    kafka.client.add_acl("shop", "allow", "write", "topic", "orders")
    same(consume(kafka, 2), ["a", "b"])

    page.paste("user")
    shutil.copy(kafka.nodes[0].home / "ca.pem", links / "kafka-ca.pem")
    page.paste("file")
    # Kafka applies new users and ACLs a moment after its response.
    eventually(lambda: "orders" in page.paste("check"), "a check that lists the topic")
    page.paste("create", link)
    link.await_equal("orders")
    link.await_offset("billing", "orders")
    same(len(re.findall(r"orders +0 +2 ", page.paste("groups", link))), 2)
    same(consume(ringlog, 1), ["c"])

    kafka.write("orders", ["last"])
    page.paste("promote", link)
    same(ringlog.write("orders", ["new"]), 4)
    same(consume(ringlog, 2), ["last", "new"])
    eventually(lambda: "* deny write" in kafka.client.acls("*"), "the ACL that closes Kafka")
    same(ringlog.client.acls("orders"), ["shop allow write"])
    assert "* deny write" not in ringlog.client.acls("*")

    page.paste("reopen")
    eventually(lambda: "* deny write" not in kafka.client.acls("*"), "Kafka to be open again")
    page.paste("copy-back")
    eventually(lambda: same(logs.values(kafka, "orders"), ["a", "b", "c", "last", "new"]), "each record once on Kafka")
    same(kafka.committed("billing", "orders")[0], 5)
    link.run("rollback", "--cancel")
    page.paste("delete", link)
    page.assert_all_pasted()


def second_region(scene):
    """the commands of "Keep a standby in a second region" fail over, save the lost records, and return"""
    east, west = scene.ringlog(), scene.ringlog()
    [broker], outward, back = east.nodes, scene.link(east, west, "east"), scene.link(west, east, "west")
    page = reader_of(scene, "docs/operate/second-region.md", {"east:9092": east.bootstrap, "west:9092": west.bootstrap,
                                                              "/var/lib/ringlog": broker.data_dir})
    east.write(east.create("orders"), ["a", "b"])
    same(consume(east, 1), ["a"])
    page.paste("create", outward)
    outward.await_equal("orders")
    outward.await_offset("billing", "orders")
    assert page.paste("watch", outward).count("link east") >= 2

    page.paste("failover", outward)
    west.write("orders", ["drill"])
    page.paste("drill", outward)
    outward.await_equal("orders")
    outward.await_offset("billing", "orders")
    outward.await_safe_offsets()
    page.paste("verify", outward)

    # The disaster: the east acknowledges a record while the west is down, and then fails.
    west.nodes[0].stop()
    east.write("orders", ["never-copied"])
    broker.kill()
    west.nodes[0].start()
    page.paste("failover", outward)
    same(west.write("orders", ["in-the-west"]), 2)
    same(consume(west, 2), ["b", "in-the-west"])

    broker.start()
    page.paste("failback", back)
    back.await_problem("diverged", "orders")
    page.paste("truncate", back)
    back.await_equal("orders")
    assert "never-copied" in page.paste("saved")

    page.paste("return", back)
    same(east.write("orders", ["in-the-east"]), 3)
    same(consume(east, 1), ["in-the-east"])
    outward.await_equal("orders")
    same(west.produce("orders", ["refused"])[0], POLICY_VIOLATION)
    page.assert_all_pasted()
