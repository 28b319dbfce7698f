"""The topic `_schemas`: one that another registry has written, its guards, its compaction, its disk, and its copy in a bucket."""

import gzip
import json
import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import wire
from cluster import Reader
from registries import one_broker, record, request, switch_on
from shell import Shell
from storage import SmallDisk, kcat, metric
from suite import wait_until
from wire import FIND_COORDINATOR, Wire, int8, int16, int32, int64, string

TOPIC = "_schemas"
INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, END_TXN = 22, 24, 26
GZIP, TRANSACTIONAL = 1, 0x10
SETTINGS = {"log.cleaner.backoff.ms": "100", "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"}


def run(t):
    broker = t.broker(SETTINGS)
    switched_off(t, broker)
    unfit_topics(t, broker)
    foreign_records(t, broker)
    transactions(t, broker)
    compaction(t, broker)
    damaged_batch(t)
    full_disk(t)
    restore(t)


def text(value):
    return json.dumps(value, separators=(",", ":")).encode()


def confluent(subject):
    return text({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1})


def karapace(subject):
    return text({"subject": subject, "version": 1, "magic": 1, "keytype": "SCHEMA"})


def redpanda(subject):
    return text({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1, "seq": 77, "node": 0})


def schema(name):
    return record(name, a="int")


def stored(subject, schema_id, key=confluent):
    """The key and value of a subject's first version. Its record type has the subject's name."""
    return key(subject), text({"subject": subject, "version": 1, "id": schema_id, "schema": text(schema(subject)).decode(), "deleted": False})


def batch(*pairs, attributes=0, **options):
    records = [wire.record(value, index, key) for index, (key, value) in enumerate(pairs)]
    payload = gzip.compress(b"".join(records)) if attributes & GZIP else None
    return wire.batch(records, attributes=attributes, payload=payload, **options)


def produce(broker, *pairs, **options):
    with Wire(broker.address) as connection:
        assert connection.produce(TOPIC, 0, batch(*pairs, **options))[0] == 0


def keys(broker):
    return kcat(broker, "-C", "-t", TOPIC, "-o", "beginning", "-e", "-q", "-f", "%k\n", "-X", "fetch.wait.max.ms=10")[1].splitlines()


def ids(registry):
    return {entry["subject"]: entry["id"] for entry in registry.get("/schemas")}


def switched_off(t, broker):
    with t.case("while the registry is off, _schemas is an ordinary topic"):
        shell = Shell(broker.bootstrap)
        shell.text(f"topic create {TOPIC} --partitions 1 -c cleanup.policy=compact")
        produce(broker, stored("Old", 1), stored("Kept", 2))
        shell.text(f"config set --topic {TOPIC} cleanup.policy=delete")
        shell.text(f"topic delete-records {TOPIC}:0 --before 1")
        shell.text(f"topic add-partitions {TOPIC} 2")
        assert keys(broker) == [confluent("Kept").decode()]
        assert "schema_registry" not in broker.http("/metrics")[1]
        threads = f"/proc/{broker.process.pid}/task"
        assert "registry\n" not in [name_of_thread(f"{threads}/{thread}") for thread in os.listdir(threads)]


def name_of_thread(folder):
    try:
        with open(f"{folder}/comm") as name:
            return name.read()
    except OSError:
        return "ended"


def unfit_topics(t, broker):
    shell = Shell(broker.bootstrap)
    with t.case("a topic with several partitions gets an error that says what to do"):
        switch_on(broker).restart()
        for answer in [broker.registry.call("GET", "/subjects"), broker.registry.call("PUT", "/config", {"compatibility": "NONE"})]:
            assert answer.body["error_code"] == 50001 and "has 2 partitions" in answer.text, answer.text

    with t.case("a topic with retention is read, and takes changes once it is compacted"):
        broker.settings["ringlog.schema.registry"] = "false"
        broker.restart()
        shell.text(f"topic delete {TOPIC}")
        shell.text(f"topic create {TOPIC} --partitions 1")
        produce(broker, stored("Old", 1), (None, b"a record without a key"))
        switch_on(broker).restart()
        assert ids(broker.registry) == {"Old": 1}
        answer = broker.registry.call("POST", "/subjects/New/versions", request(schema("New")))
        assert answer.body["error_code"] == 50001 and "cleanup.policy" in answer.text, answer.text
        assert "POLICY_VIOLATION" in "".join(shell.run(f"topic delete-records {TOPIC}:0 --before 1")[1:])
        shell.text(f"config set --topic {TOPIC} cleanup.policy=compact")
        assert broker.registry.register("New", schema("New")) == 2

    with t.case("while the registry is on, _schemas gets no retention and no further partition"):
        for words in [f"config set --topic {TOPIC} cleanup.policy=delete", f"config set --topic {TOPIC} cleanup.policy=compact,delete",
                      f"config unset --topic {TOPIC} cleanup.policy", f"topic add-partitions {TOPIC} 2"]:
            assert "schema registry" in shell.refused(words)
        assert "schema registry" in shell.refused(f"topic delete {TOPIC}")
        shell.text(f"config set --topic {TOPIC} ringlog.delete.protection=false")
        shell.text(f"topic delete {TOPIC}")
        for words in ["--partitions 1", "--partitions 2 -c cleanup.policy=compact"]:
            assert "schema registry" in shell.refused(f"topic create {TOPIC} {words}")


def foreign_records(t, broker):
    shell, registry = Shell(broker.bootstrap), broker.registry
    expected = {"Confluent": 1, "Karapace": 5, "Redpanda": 40}
    damaged = [(b"no JSON", b"{}"), (b"\xff\xfe", b"\x00"), (confluent("Torn"), b'{"subject":"Torn","vers'), (b"[" * 10_000, b"{}")]

    with t.case("a mirror's records count at once: keys of Confluent, Karapace and Redpanda; damaged ones are skipped and counted"):
        shell.text(f"topic create {TOPIC} --partitions 1 -c cleanup.policy=compact")
        produce(broker, (text({"keytype": "NOOP", "magic": 0}), None), stored("Confluent", 1), damaged[0])
        produce(broker, *damaged[1:], stored("Karapace", 5, karapace), stored("Redpanda", 40, redpanda), attributes=GZIP)
        assert ids(registry) == expected
        assert metric(broker, "schema_registry_unreadable_records_total") == len(damaged)
        assert registry.post("/subjects/Karapace", request(schema("Karapace")))["id"] == 5

    with t.case("ringlog copy brings the topic to a registry that has answered reads before"):
        other = one_broker(t, SETTINGS)
        assert other.registry.get("/subjects") == []
        shell.text(f"copy {TOPIC} --to-bootstrap {other.bootstrap}")
        assert ids(other.registry) == expected
        assert other.registry.register("Next", schema("Next")) == 41
        other.stop()

    with t.case("registrations beside a mirror never take its ids"):
        def mirror():
            for number in range(1, 31):
                produce(broker, stored(f"Mirrored{number}", 1000 * number))

        with ThreadPoolExecutor(1) as pool:
            mirroring = pool.submit(mirror)
            own = {f"Own{number}": registry.register(f"Own{number}", schema(f"Own{number}")) for number in range(30)}
            mirroring.result()
        found = ids(registry)
        assert own.items() <= found.items() and len(set(found.values())) == len(found) == 63, found


class Transactions:
    """A transactional producer of `_schemas-0`."""

    NAME = string("mirror")

    def __init__(self, connection):
        self.connection, self.sequence = connection, 0
        wait_until(lambda: connection.call(FIND_COORDINATOR, 1, self.NAME + int8(1))[4:6] == int16(0), "a coordinator")
        reader = Reader(self._persist(INIT_PRODUCER_ID, self.NAME + int32(900_000), lambda answer: answer[4:6])[6:])
        self.id, self.epoch = reader.number(8), reader.number(2)
        self.producer = self.NAME + int64(self.id) + int16(self.epoch)

    def _persist(self, api_key, body, error_of=lambda answer: answer[-2:]):
        def accepted():
            answer = self.connection.call(api_key, 0, body)
            return answer if error_of(answer) == int16(0) else None

        return wait_until(accepted, f"an answer to API {api_key}")

    def write(self, pair):
        self._persist(ADD_PARTITIONS_TO_TXN, self.producer + int32(1) + string(TOPIC) + int32(1) + int32(0))
        records = batch(pair, attributes=TRANSACTIONAL, producer_id=self.id, producer_epoch=self.epoch, base_sequence=self.sequence)
        answer = self.connection.call(wire.PRODUCE, 7, self.NAME + wire.produce_body(TOPIC, 0, records)[2:])
        assert answer[4 + len(string(TOPIC)) + 8:][:2] == int16(0), answer
        self.sequence += 1

    def end(self, is_committed):
        self._persist(END_TXN, self.producer + int8(is_committed))


def transactions(t, broker):
    registry = broker.registry
    with t.case("only committed transactions count, and a registration waits for an open one"):
        with ThreadPoolExecutor(1) as pool, Wire(broker.address) as connection:
            producer = Transactions(connection)
            producer.write(stored("Aborted", 90_000))
            producer.end(False)
            producer.write(stored("Committed", 50_000))
            waiting = pool.submit(registry.register, "After", schema("After"))
            assert registry.refused("GET", "/schemas/ids/50000") == 40403
            producer.end(True)
            assert waiting.result() == 50_001
        found = ids(registry)
        assert found["Committed"] == 50_000 and "Aborted" not in found
        broker.restart()
        assert ids(registry) == found


def compaction(t, broker):
    registry = broker.registry
    with t.case("a restart after compaction brings back no deleted schema, and gives no id again"):
        eager = "segment.ms=50 flush.messages=1 min.cleanable.dirty.ratio=0 delete.retention.ms=0"
        Shell(broker.bootstrap).text(f"config set --topic {TOPIC} {eager}")
        highest = registry.register("Highest", schema("Highest"))
        registry.delete("/subjects/Confluent")
        for subject in ["Highest", "Karapace", "Redpanda"]:
            registry.delete(f"/subjects/{subject}")
            registry.delete(f"/subjects/{subject}?permanent=true")
        before = registry.get("/schemas?deleted=true")

        def is_compacted():
            produce(broker, (text({"keytype": "NOOP", "subject": "other", "magic": 0}), None))  # starts the next segment
            return not any(name in key for key in keys(broker) if "SCHEMA" in key for name in ["Highest", "Karapace", "Redpanda"])

        wait_until(is_compacted, "the end of the deleted records and their tombstones")
        broker.kill()
        broker.start()
        assert registry.get("/schemas?deleted=true") == before
        assert "Confluent" not in registry.get("/subjects") and registry.get("/schemas/ids/1")
        assert registry.register("Newest", schema("Newest")) == highest + 1


def damaged_batch(t):
    with t.case("a batch that the disk has damaged stops the writer, and the schemas before it are still read"):
        broker = one_broker(t)
        for name in ["Before", "Damaged", "After"]:
            broker.registry.register(name, schema(name))
        broker.stop()
        segment = broker.data_dir / f"{TOPIC}-0" / f"{0:020}.log"
        segment.write_bytes(segment.read_bytes().replace(b"Damaged", b"DAMAGED"))
        registry = broker.start().registry
        for answer in [registry.call("GET", "/schemas/ids/2"), registry.call("POST", "/subjects/New/versions", request(schema("New")))]:
            assert answer.body["error_code"] == 50001 and "damaged" in answer.text, answer.text
        assert "Before" in registry.get("/schemas/ids/1")["schema"]


def full_disk(t):
    with t.case("a full disk gives a clear error, reads go on, and writes resume"):
        broker = one_broker(t, {"ringlog.journal.file.bytes": str(4 << 20), "ringlog.journal.file.count": "2"}, start=False)
        disk = SmallDisk(broker.home, 160)
        try:
            broker.data_dir = disk.mount / "data"
            registry = broker.start().registry
            assert registry.register("First", schema("First")) == 1
            space = os.statvfs(disk.mount)
            with open(disk.mount / "ballast", "wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, space.f_bavail * space.f_frsize - (4 << 20))
            levels = iter(["NONE", "FULL"] * 10_000)

            def change():
                return registry.call("PUT", "/config", {"compatibility": next(levels)})

            refusal = wait_until(lambda: (answer := change()).status != 200 and answer, "a refusal")
            assert refusal.body["error_code"] == 50001 and "is full" in refusal.text, refusal.text
            assert registry.register("First", schema("First")) == 1 and registry.get("/subjects") == ["First"]
            (disk.mount / "ballast").unlink()
            wait_until(lambda: change().status == 200, "a change")
        finally:
            broker.kill()
            disk.remove()


def restore(t):
    with t.case("the schemas of a lost cluster come back from its bucket, and their ids are not given again"), \
            tempfile.TemporaryDirectory(prefix="ringlog-test-schemas-") as folder:
        bucket = Path(folder)
        settings = {"ringlog.remote.url": bucket.as_uri(), "remote.log.manager.task.interval.ms": "100", "ringlog.remote.backup.ms": "1000"}

        def objects(pattern):
            with suppress(FileNotFoundError):  # the broker has deleted an older backup
                return [json.loads(path.read_bytes()) for path in bucket.glob(pattern) if not path.name.startswith(".")]
            return []

        def is_saved():
            ends = [manifest["content"]["end"] for manifest in objects(f"*/topics/{TOPIC}-*/0/manifest.json")]
            return ends == [end] and any(backup["topics"] for backup in objects("*/cluster/metadata/*.json"))

        old = one_broker(t, settings)
        expected = {name: old.registry.register(name, schema(name)) for name in ["First", "Second"]}
        end = len(keys(old))
        wait_until(is_saved, "the copy of the topic, and a backup of its configs")
        old.kill()
        new = one_broker(t, settings)
        try:
            wait_until(lambda: len(objects("*/owner.json")) == 2, "the new cluster's first write")
            assert new.registry.get("/subjects") == []
            Shell(new.bootstrap).text(f"cluster restore {bucket.as_uri()}")
            assert ids(new.registry) == expected
            assert new.registry.register("Third", schema("Third")) == 3
        finally:
            new.kill()
