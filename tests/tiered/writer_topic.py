"""A tiered topic as the tests of uploads see it: through clients, on the disks, and in the bucket."""

import json
import re
import struct
import subprocess
from contextlib import contextmanager
from pathlib import Path

from broker import CACHE
from shell import Shell
from suite import command, wait_until
from wire import Wire, batch, int32, int64, record, string

DELETE_RECORDS = 21
NOT_LEADER_OR_FOLLOWER = 6
TIERED = {"remote.storage.enable": "true", "internal.segment.bytes": "4096", "file.delete.delay.ms": "0"}
SMALL_DISK = TIERED | {"local.retention.ms": "1"}
# Of a batch that `write` sends.
BATCH_BYTES = 470
# Leaders upload their active segments soon, so the tiered end always reaches the end of the log.
SETTINGS = {"ringlog.remote.upload.ms": "400", "ringlog.log.idle.ms": "1000", "transaction.state.log.num.partitions": "1",
            "offsets.topic.num.partitions": "1", "log.cleaner.backoff.ms": "100"}


def produce(wire, topic, records):
    """One shard of a broker may report an election before another has applied it."""
    return wait_until(lambda: (answer := wire.produce(topic, 0, records))[0] != NOT_LEADER_OR_FOLLOWER and answer, "the leader")


def has_cleanup(file):
    """Whether a file `ringlog-remote` says that objects wait for their deletion."""
    return file.read_bytes()[-8:] != int64(-1)


class Topic:
    """`broker` leads partition 0. The value of each record from `write` is its offset."""

    def __init__(self, broker, place, name, configs=None, partitions=1):
        self.broker, self.place, self.name, self.partitions, self.end = broker, place, name, partitions, 0
        self.bootstrap = broker.bootstrap
        if configs is not None:
            with Wire(broker.address) as wire:
                assert wire.create_topic(name, partitions, **configs) == 0

    def write(self, count, records_per_batch=1, **fields):
        with Wire(self.broker.address) as wire:
            for _ in range(count):
                records = [record(b"%400d" % (self.end + delta), delta, key=fields.get("key")) for delta in range(records_per_batch)]
                assert produce(wire, self.name, batch(records, timestamp=fields.get("timestamp"))) == (0, self.end)
                self.end += records_per_batch

    def delete_records(self, offset):
        with Wire(self.broker.address) as wire:
            answer = wire.call(DELETE_RECORDS, 0, int32(1) + string(self.name) + int32(1) + int32(0) + int64(offset) + int32(60000))
        assert struct.unpack(">qh", answer[-10:]) == (offset, 0), answer

    def configure(self, **configs):
        Shell(self.bootstrap).text(f"config set --topic {self.name}", *(f"{key.replace('_', '.')}={value}" for key, value in configs.items()))

    def client_line(self, *words):
        return [CACHE / "python/bin/python", Path(__file__).with_name("writer_client.py"), self.bootstrap, self.name, *map(str, words)]

    @contextmanager
    def client(self, *words):
        """A client that works until its input ends."""
        with subprocess.Popen(self.client_line(*words), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def read(self):
        return json.loads(command(self.client_line("read", self.partitions))[1])

    def check_records(self, start=0):
        found = self.read()[0]
        assert found == [[offset, str(offset)] for offset in range(start, self.end)], (start, self.end, [offset for offset, _ in found])

    def local_start(self):
        return min(int(path.stem) for path in (self.broker.data_dir / f"{self.name}-0").glob("*.log"))

    def metric(self, name):
        found = re.search(rf'^ringlog_remote_{name}(?:_total)?\{{topic="{self.name}"\}} (\S+)$', self.broker.http("/metrics")[1], re.MULTILINE)
        return float(found[1]) if found else 0

    def manifest(self, partition=0):
        """Empty before the first write."""
        return (self.place.manifest(self.name, partition) or {}).get("content", {})

    def await_manifest(self, what, condition, partition=0):
        return wait_until(lambda: (found := self.manifest(partition)) and condition(found) and found, f"{what} in {self.name}")

    def await_uploads(self):
        return self.await_manifest("all records", lambda manifest: manifest["end"] == self.end)

    def await_small_disk(self):
        self.await_uploads()
        wait_until(lambda: self.local_start() == self.end, f"local retention of {self.name}")

    def await_clean(self, partition=0):
        """Waits until the folder has only the manifest and what it names. Checks that the list has no hole and no overlap."""
        def clean_list():
            manifest, key = self.manifest(partition), self.place.manifest_key(self.name, partition)
            folder = key.removesuffix("manifest.json")
            pages = [f"{folder}pages/{page['name']}.json" for page in manifest["pages"]]
            paged = [entry for page in pages for entry in (self.place.json(page) or {"content": {"entries": []}})["content"]["entries"]]
            entries = [entry for entry in paged if entry["end"] > manifest["log_start"]] + manifest["entries"]
            named = {f"{folder}{entry['name']}/{file}" for entry in entries for file in ["indexes", f"{entry['base_offset']:020}.log"]}
            is_clean = not manifest["garbage"] and not manifest["sweep_at"] and set(self.place.list(folder)) == {key, *pages, *named}
            return is_clean and (manifest, entries)

        manifest, entries = wait_until(clean_list, f"the folder of {self.name} to have only what its manifest names")
        assert [entry["end"] for entry in entries] == [*(entry["base_offset"] for entry in entries[1:]), manifest["end"]][:len(entries)], entries
        return entries
