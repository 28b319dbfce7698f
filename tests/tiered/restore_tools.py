"""The clients and commands with which the tests of restores fill a cluster, restore it and read it."""

import json
from pathlib import Path

from broker import RINGLOG
from suite import CACHE, command, wait_until

SMALL = {"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "1", "log.cleaner.backoff.ms": "200",
         "share.coordinator.state.topic.num.partitions": "2", "auto.create.topics.enable": "false"}
SEGMENT = ["-c", "internal.segment.bytes=20000"]
TIERED = [*SEGMENT, "-c", "remote.storage.enable=true", "-c", "local.retention.bytes=1"]
COMPACTED = [*SEGMENT, "-c", "cleanup.policy=compact", "-c", "min.cleanable.dirty.ratio=0.01"]


class Tools:
    """`login` is a file with a client's properties."""

    def __init__(self, bootstrap, place, login=None):
        self.bootstrap, self.place = bootstrap, place
        self.flags = ["-b", bootstrap, *(["-F", login] if login else [])]

    def run(self, *words, **more):
        return command([RINGLOG, *map(str, words), *self.flags], **more)

    def json(self, *words):
        return json.loads(self.run(*words, "--json")[1])

    def restore(self, *words, topic=None, **more):
        what = ["topic", "restore", *self.place.flags, topic] if topic else ["cluster", "restore", *self.place.flags]
        return self.run(*what, *words, **more)

    def refusal(self, *words, **more):
        code, _, said = self.restore(*words, check=False, **more)
        assert code == 1, (code, said)
        return said

    def cluster_id(self):
        return self.json("cluster", "info")["cluster_id"]

    def configs(self, *resource):
        """The text of the configs that are set, with single spaces."""
        return " ".join(self.run("config", "describe", *resource)[1].split())

    def client(self, *words):
        return command([CACHE / "python/bin/python", Path(__file__).with_name("restore_client.py"), self.bootstrap, *map(str, words)])[1]

    def write(self, topic, partition, count, label, size=1000, keys=7):
        """Writes with an idempotent producer, in batches of at most five records unless they are small."""
        text = "".join(f"k{number % keys}\t{f'{label}{number}'.ljust(size, '.')}\n" for number in range(count))
        command(["kcat", *self.flags, "-P", "-t", topic, "-p", str(partition), "-K", "\t", "-X", "enable.idempotence=true",
                 "-X", "batch.size=5500"], input=text.encode())

    def read(self, topic, partition=0):
        """The committed records: key and value by offset."""
        out = command(["kcat", *self.flags, "-C", "-t", topic, "-p", str(partition), "-o", "beginning", "-e", "-q",
                       "-X", "isolation.level=read_committed", "-X", "fetch.wait.max.ms=20", "-X", "auto.offset.reset=error",
                       "-f", "%o\t%k\t%s\n"])[1]
        return {int(offset): (key, value) for offset, key, value in (line.split("\t") for line in out.splitlines())}

    def manifest(self, topic, partition=0):
        return (self.place.manifest(topic, partition) or {"content": {"end": 0, "log_start": 0}})["content"]

    def await_upload(self, topic, partition, end):
        wait_until(lambda: self.manifest(topic, partition)["end"] >= end, f"the upload of {topic}-{partition} up to {end}")

    def backups(self, cluster_id, kind):
        """The text of the newest backup in each folder."""
        newest = {key.rpartition("/")[0]: key for key in sorted(self.place.list(f"{cluster_id}/cluster/{kind}/"))}
        return b"".join(self.place.get(key) or b"" for key in newest.values()).decode()

    def await_backup(self, cluster_id, kind, *texts):
        wait_until(lambda: all(map(self.backups(cluster_id, kind).__contains__, texts)), f"a backup with {texts}")


def started(t, place, settings):
    """A new cluster of one broker that has checked its bucket, and its tools."""
    broker = t.broker(place.settings | settings)
    wait_until(lambda: "the bucket is ready" in broker.output(), "the check of the bucket")
    return broker, Tools(broker.bootstrap, place)


def await_topic(cluster, topic):
    """A restore waits only for the leaders. kcat asks any broker, and ends if that one does not know the topic yet."""
    wait_until(lambda: all(cluster.metadata(topic, of=node).partitions for node in cluster.nodes), f"all brokers to know {topic}")


def below(records, end):
    return {offset: record for offset, record in records.items() if offset < end}


def latest(records):
    """The value of each key, with its offset."""
    return {key: (offset, value) for offset, (key, value) in sorted(records.items())}


def same(found, expected, what):
    wrong = sorted(key for key in {*found, *expected} if found.get(key) != expected.get(key))
    assert expected and not wrong, f"{what}: {len(found)} records, expected {len(expected)}; they differ at {wrong[:10]}"
