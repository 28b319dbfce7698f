"""Batches, log starts, partitions and configs arrive as the source has them."""

import time

import logs
from movers import mover
from sides import POLICY_VIOLATION
from waiting import eventually, same

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
COMPACTED = {"cleanup_policy": "compact", "segment_ms": "100", "min_cleanable_dirty_ratio": "0.01"}
YEAR_MS = 365 * 86_400_000


def run(t, lab):
    lab.cases(transactions, formats, large, compacted, log_start, settings, read_only, check)


def formats(scene):
    """all codecs, headers, null keys and both timestamp types: three replicas equal the source under live writes"""
    source = scene.lab.kafka
    topics = [source.create("formats-created"), source.create("formats-appended", message_timestamp_type="LogAppendTime")]
    for topic in topics:
        source.client.write(topic, 50)
    link = scene.link().create()
    for codec in CODECS:
        for topic in topics:
            source.client.write(topic, 50, codec, 200)
    link.await_equal(*topics)
    for topic, timestamp_bit in zip(topics, [0, 8], strict=True):
        same({batch.attributes for batch in logs.read(link.target, topic).batches}, {timestamp_bit + codec for codec in range(5)})
        same(len(link.target.partitions(topic)[0].replicas), 3)
    logs.assert_same_committed(source, link.target, topics[1])
    link.wait(lambda: same([link.status()[key] for key in ["state", "lag_records", "is_partial"]], ["copying", 0, False]), "no lag")


def large(scene):
    """a batch of 8 MiB and responses that end inside a batch are copied, also above the topic's max.message.bytes"""
    source = scene.lab.kafka
    topic = source.create("large", max_message_bytes=str(9 << 20))
    source.client.write(topic, 30, size=100 << 10)
    source.client.write(topic, 1, size=8 << 20)
    source.client.write(topic, 15, size=100 << 10)
    source.client.set_config(topic, "max.message.bytes", "1024")
    link = scene.link().create("--replication-factor", 1)
    link.wait(lambda: same(link.target.end(topic), 46), "all records")
    link.await_equal(topic)
    link.await_no_problem()


def transactions(scene):
    """committed, aborted and open transactions of both protocols are equal, and so is the last stable offset"""
    source = scene.lab.kafka
    topic, client = source.create("transactions"), source.client
    client.begin("transactions-a", topic, ["a"])
    client.begin("transactions-b", topic, ["aborted"])
    client.commit("transactions-a")
    link = scene.link().create()
    mover(source, topic, "transactions-java", 4, "transact")
    client.abort("transactions-b")
    client.begin("transactions-a", topic, ["open"])
    source.write(topic, ["plain"])
    link.wait(lambda: same(logs.values(link.target, topic), ["a", "java 0", "java 2"]), "the records before the open transaction")
    link.await_equal(topic)
    log = logs.read(link.target, topic)
    assert log.stable < log.end, log[:3]
    assert max(batch.producer_epoch for batch in log.batches) >= 3, "Java has not used the second protocol"
    client.commit("transactions-a")
    link.wait(lambda: same(logs.values(link.target, topic), ["a", "java 0", "java 2", "open", "plain"]), "the last commit")
    link.await_equal(topic)


def compacted(scene):
    """a compacted topic with gaps, an empty batch and tombstones has the same last value of each key at the same offset"""
    source = scene.lab.kafka
    topic = source.create("compacted", **COMPACTED)
    # The cleaner keeps the last batch of an idempotent producer, also without records.
    source.write(topic, [("key-0", "first")], producer_id=source.producer_id(), producer_epoch=0, base_sequence=0)
    for number in range(3):
        source.write(topic, [(f"key-{key}", f"{number}") for key in range(10)])
    source.write(topic, [("key-3", None), ("key-4", "last")])

    def is_compacted():
        source.write(topic, [("filler", "x")])
        batches = logs.read(source, topic).batches
        return batches[0].count == 0 and batches[1].offset > 1

    eventually(is_compacted, "Kafka's cleaner")
    link = scene.link().create()
    link.await_same_keys(topic)
    source.write(topic, [("key-5", None), ("key-6", "live")])
    link.await_same_keys(topic)
    same(sorted(logs.last_values(link.target, topic)), ["filler", *(f"key-{key}" for key in [0, 1, 2, 4, 6, 7, 8, 9])])


def log_start(scene):
    """the log start follows DeleteRecords inside a batch, before and during the copy, and new replicas get in sync"""
    source = scene.lab.kafka
    topic = source.create("log-start")
    for _ in range(4):
        source.write(topic, ["x"] * 100)
    same(source.delete_records(topic, 150), 0)
    link = scene.link().create("--replication-factor", 1)
    link.await_equal(topic)
    same(source.delete_records(topic, 250), 0)
    link.await_equal(topic)
    link.target.reassign(topic, [1, 2, 3])
    link.target.move_leader(topic)
    source.write(topic, ["y"])
    link.await_equal(topic)
    same([offset for offset, _, _ in link.target.client.read(topic)], list(range(250, 401)))


def settings(scene):
    """new topics, partitions and configs arrive, and the source's unlimited retention keeps a record of last year"""
    source = scene.lab.kafka
    topic = source.create("settings", segment_ms="1000", min_insync_replicas="5")
    source.write(topic, ["last year"], timestamp=int(time.time() * 1000) - YEAR_MS)
    source.write(topic, ["today"])
    link = scene.link().create()
    link.await_equal(topic)
    target = link.target
    same(target.client.configs(topic)["retention.ms"], "-1")
    source.client.add_partitions(topic, 3)
    source.client.set_config(topic, "max.message.bytes", "123456")
    source.write(topic, ["new partition"], 2)
    source.write(source.create("settings-later"), ["new topic"])
    link.wait(lambda: same(target.client.configs(topic)["max.message.bytes"], "123456"), "the new config")
    source.client.set_config(topic, "segment.ms", None)
    link.wait(lambda: same(target.client.configs(topic)["segment.ms"], "604800000"), "the removal of a config")
    link.await_equal(topic, "settings-later")
    same(logs.values(target, topic), ["last year", "today"])
    assert int(target.client.configs(topic)["min.insync.replicas"]) <= 3


def read_only(scene):
    """a mirror rejects writes, deletions of records, partitions and configs, and its link cannot be deleted"""
    source = scene.lab.kafka
    topic = source.create("read-only")
    source.write(topic, ["a", "b"])
    link = scene.link().create()
    link.await_equal(topic)
    target = link.target
    same(target.produce(topic, ["local"])[0], POLICY_VIOLATION)
    same(target.delete_records(topic, 1), POLICY_VIOLATION)
    target.refusal("topic", "add-partitions", topic, 2)
    for key, value in [("retention.ms", "1"), ("ringlog.mirror", None)]:
        before = target.client.configs(topic)[key]
        try:
            target.client.set_config(topic, key, value)
        except AssertionError:
            same(target.client.configs(topic)[key], before)
        else:
            raise AssertionError(f"a user has changed {key}")
    assert "Promote" in target.refusal("mirror", "delete", link.name, "--yes")
    target.refusal("mirror", "create", link.name, *link.selection(), "--no-acls")
    link.await_equal(topic)


def check(scene):
    """check lists topics, sizes and what cannot be carried, and changes nothing"""
    source, link = scene.lab.kafka, scene.link()
    source.write(source.create("check-orders", 2), ["x" * 1000] * 20)
    source.create("check-excluded")
    source.client.set_password("check-user", "secret")
    report = link.target.json("mirror", "check", *link.selection(), "--no-acls", "--exclude", ".*-excluded")
    same([(topic["name"], topic["partition_count"], topic["record_count"]) for topic in report["topics"]], [("check-orders", 2, 20)])
    same((report["source_broker_count"], report["problems"]), (1, []))
    assert 20_000 <= report["bytes"] < 30_000 and "SCRAM" in str(report["omissions"]), report
    assert "check-orders" in link.target.run("mirror", "check", *link.selection(), "--no-acls")[1]
    same(link.target.partitions("check-orders"), {})
    everything = link.target.run("mirror", "check", "--source", source.bootstrap, "--json", check=False)[1]
    assert "check-excluded" in everything and '"__consumer_offsets"' not in everything, everything
