"""Bad input and changes of the source: the status names the cause and the remedy, other partitions continue, and nothing is deleted."""

import shutil
from contextlib import suppress

import logs
from broker import Broker, free_port
from copy_cases import COMPACTED
from storage import SmallDisk
from waiting import eventually, same


def run(t, lab):
    lab.cases(stale, full_disk, replaced, other_cluster, gap, name_taken, wrong_source)


def assert_continues(link, topic):
    link.source.write(topic, ["continues"])
    link.await_equal(topic)


def replaced(scene):
    """a topic that the source deletes and creates again keeps its records, until the operator deletes the mirror"""
    source = scene.lab.kafka
    topic, other = source.create("replaced"), source.create("replaced-not")
    source.write(topic, ["old"] * 3)
    link = scene.link().create()
    link.await_equal(topic)
    source.client.delete_topic(topic)
    link.await_problem("source_deleted", topic)
    source.write(source.create(topic), ["new"] * 10)
    link.await_problem("source_replaced", topic)
    assert_continues(link, other)
    same(logs.values(link.target, topic), ["old"] * 3)
    link.target.client.delete_topic(topic)
    link.await_equal(topic)


def other_cluster(scene):
    """another cluster at the source's address stops the link, and the return of the first one resumes it"""
    source = scene.ringlog()
    [broker], topic = source.nodes, source.create("other-cluster")
    source.write(topic, ["old"] * 3)
    link = scene.link(source).create()
    link.await_equal(topic)
    broker.stop()
    link.await_problem("unreachable")
    first, broker.data_dir = broker.data_dir, broker.home / "empty"
    broker.start()
    source.write(source.create(topic), ["new"] * 10)
    link.await_problem("other_cluster")
    same(logs.values(link.target, topic), ["old"] * 3)
    broker.stop()
    broker.data_dir = first
    broker.start()
    assert_continues(link, topic)
    link.await_no_problem()


def gap(scene):
    """records that the source deletes during a pause stop the partition as a gap, until resume --truncate"""
    source = scene.lab.kafka
    topic = source.create("gap", 2)
    source.write(topic, ["old"] * 3)
    link = scene.link().create()
    link.await_equal(topic)
    link.pause()
    for _ in range(4):
        source.write(topic, ["new"] * 10)
    same(source.delete_records(topic, 33), 0)
    link.run("resume")
    assert "--truncate" in link.await_problem("gap", topic)["remedy"]
    source.write(topic, ["continues"], 1)
    link.wait(lambda: same(link.target.end(topic, 1), 1), "the other partition")
    link.target.move_leader(topic)
    link.await_problem("gap", topic)
    same(logs.values(link.target, topic)[:3], ["old"] * 3)
    link.run("resume", "--truncate", "--yes")
    link.await_equal(topic)
    link.await_no_problem()


def stale(scene):
    """a pause longer than delete.retention.ms stops a compacted partition, and its new copy lacks the deleted key and keeps its groups"""
    source = scene.lab.kafka
    topic = source.create("stale", **COMPACTED)
    source.write(topic, [("deleted", "x"), ("kept", "y")])
    link = scene.link().create()
    link.await_same_keys(topic)
    # The short retention begins only now, so that a slow machine cannot make the first copy stale.
    source.client.set_config(topic, "delete.retention.ms", "5000")
    link.wait(lambda: same(link.target.client.configs(topic)["delete.retention.ms"], "5000"), "the config")
    link.pause()
    source.write(topic, [("filler", "x")])
    source.write(topic, [("deleted", None)])

    def is_gone():
        source.write(topic, [("filler", "x")])
        return all(b"deleted" not in batch.data for batch in logs.read(source, topic).batches)

    eventually(is_gone, "Kafka to remove the tombstone")
    link.run("resume")
    link.await_problem("stale", topic)
    assert "deleted" in logs.last_values(link.target, topic)
    source.client.set_config(topic, "delete.retention.ms", None)
    link.target.client.set_offset("stale-moved", topic, 2)
    link.run("resume", "--truncate", "--yes")
    link.wait(lambda: same(link.target.end(topic), source.end(topic)), "the new copy")
    link.await_same_keys(topic)
    for _ in link.target.nodes:
        link.target.move_leader(topic)
        link.wait(lambda: same(sorted(logs.last_values(link.target, topic)), ["filler", "kept"]), "the keys of each replica")
    same(link.target.committed("stale-moved", topic)[0], 2)


def name_taken(scene):
    """a local topic with the name of a source's topic keeps its records and stays writable"""
    source, target = scene.lab.kafka, scene.lab.ringlog
    topic, other = source.create("name-taken"), source.create("name-taken-not")
    source.write(topic, ["source"] * 3)
    target.write(target.create(topic), ["local"])
    link = scene.link()
    assert "name_taken" in target.refusal("mirror", "check", *link.selection(), "--json")
    link.create()
    link.await_problem("name_taken", topic)
    assert_continues(link, other)
    target.write(topic, ["local"])
    same(logs.values(target, topic), ["local"] * 2)
    target.client.delete_topic(topic)
    link.await_equal(topic)


def wrong_source(scene):
    """no link is created to this cluster, to a closed port, with an invalid pattern, or with a file outside the folder"""
    kafka, target = scene.lab.kafka.bootstrap, scene.lab.ringlog
    closed = f"127.0.0.1:{free_port()}"
    for flags, word in [([target.bootstrap], "this cluster"), ([closed], closed), ([kafka, "--topic", "wrong("], "wrong("),
                        ([kafka, "--source-config", "missing.properties"], "missing.properties"),
                        ([kafka, "--source-config", "../outside.properties"], "file")]:
        said = target.refusal("mirror", "create", scene.name, "--topic", scene.name, "--source", *flags, codes=[1, 2])
        assert word in said, said
    assert scene.name not in [status["link"]["name"] for status in target.json("mirror", "status")["links"]]


def full_disk(scene):
    """a full disk pauses the copy, which resumes when there is space"""
    source = scene.lab.kafka
    broker = Broker(scene.lab.settings | {"ringlog.journal.file.bytes": 4 << 20, "ringlog.journal.file.count": 2}, name=scene.name)
    scene.callback(shutil.rmtree, broker.home, ignore_errors=True)
    disk = SmallDisk(broker.home, 160)
    scene.callback(disk.remove)
    broker.data_dir = disk.mount / "data"
    topic = source.create("full-disk")
    source.write(topic, ["first"])
    link = scene.link(target=scene.start(broker)).create()
    link.await_equal(topic)
    ballast = disk.mount / "ballast"
    with open(ballast, "wb", buffering=0) as file, suppress(OSError):
        while file.write(bytes(1 << 20)):
            pass

    def is_full():
        source.client.write(topic, 4, size=500 << 10)
        return any(problem["kind"] == "disk_full" for problem in link.problems(topic))

    eventually(is_full, "the full disk", link.explain, every=1)
    ballast.unlink()
    link.wait(lambda: same(link.target.end(topic), source.end(topic)), "the rest")
    link.await_equal(topic)
    link.await_no_problem()
