"""`ringlog copy`: kcat must read the same records from the source and the copy, whatever happened on the way."""

import json
import random
import signal
import subprocess
import threading
import time

from proxy import Proxy
from suite import SEED, TIMEOUT_SECONDS, wait_until
from tools import Tools, finished, timed
from wire import PRODUCE, Wire, batches

OFFSET_COMMIT = 8


class Killer(Proxy):
    """Kills a command when the broker has executed a request whose answer the command will never get."""

    def __init__(self, target):
        self.api_key = None
        super().__init__(target)

    def kill(self, line, api_key, answered=0, lost=0):
        """First so many requests of the API get their answer, and then so many answers break their connection."""
        self.answered, self.lost, self.started = answered, lost, threading.Event()
        self.api_key = api_key
        try:
            self.process = subprocess.Popen(line, stderr=subprocess.DEVNULL)
            self.started.set()
            assert self.process.wait(TIMEOUT_SECONDS) == -signal.SIGKILL
        finally:
            self.api_key = None

    def take_lost(self, api_key):
        with self._lock:
            if api_key != self.api_key:
                return None
            self.answered -= 1
            return self._instead_of_answer if self.answered < 0 else None

    def _instead_of_answer(self):
        self.started.wait()
        self.lost -= 1
        if self.lost < 0:
            self.process.kill()


def fill(tools, topic, count, *flags, size=1000):
    """Writes records with keys, a header, and times that are not sorted."""
    chance, now = random.Random(SEED), int(time.time() * 1000)
    records = [(f"key-{chance.randrange(500)}", chance.randbytes(size // 2).hex(), now - chance.randrange(10**7)) for _ in range(count)]
    tools.ringlog("produce", topic, "--json", "-H", "trace=1", *flags, input=timed(records))


def assert_equal(source, copy):
    counts = [{partition: len(records) for partition, records in content.items()} for content in [source, copy]]
    is_equal = source == copy
    assert source and is_equal, f"records by partition in the source and the copy: {counts}"


def stored_batches(broker, topic):
    with Wire(broker.address) as wire:
        return [batch for _, _, batch in batches(wire.fetch(topic, 0, 0, partition_max_bytes=50 << 20)[2])]


def plain(t, here, there):
    here.create("mixed", 3, "retention.ms=-1")
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        fill(here, "mixed", 900, "-z", codec)
        fill(here, "mixed", 20, "-z", codec, "--batch-bytes", "1")
    here.kcat("-P", "-t", "mixed", "-K:", "-Z", "-H", "null", "-H", "empty=", input=b"deleted:\n:\n\xff\x00:\x80\x1b\n")
    to_there = ["--to-bootstrap", there.bootstrap]

    with t.case("copy keeps partitions, order, keys, headers and times, within a cluster and between two"):
        source = here.content("mixed")
        assert here.ringlog("copy", "mixed", "mixed-2").startswith(b"copied 4,603 records")
        assert_equal(source, here.content("mixed-2"))
        assert here.json("copy", "mixed", *to_there)["records"] == 4603
        assert_equal(source, there.content("mixed"))
        configs = there.ringlog("config", "describe", "--topic", "mixed").decode().splitlines()
        assert any(line.split()[:2] == ["retention.ms", "-1"] for line in configs), configs

    with t.case("the same command copies only the records that have arrived since"):
        assert here.json("copy", "mixed", *to_there)["records"] == 0
        fill(here, "mixed", 7)
        result = here.json("copy", "mixed", *to_there)
        assert (result["records"], result["resumed"]) == (7, True), result
        assert_equal(here.content("mixed"), there.content("mixed"))

    with t.case("copy starts anew when its destination has been deleted"):
        there.ringlog("topic", "delete", "mixed")
        result = here.json("copy", "mixed", *to_there)
        assert (result["records"], result["resumed"]) == (4610, False), result

    with t.case("copy takes a range, also inside of batches"):
        here.ringlog("copy", "mixed", "part", "--from", "10", "--until", "700")
        assert_equal({partition: records[10:700] for partition, records in source.items()}, here.content("part"))

    with t.case("copy splits batches that are too large for the destination, and names a record that is"):
        here.create("small", 3, "max.message.bytes=100000", "retention.ms=-1")
        here.ringlog("produce", "mixed", "-p", "1", input=b"x" * 200_000)
        said = here.refusal("copy", "mixed", "small")
        assert f"mixed-1 from offset {here.ends('mixed')[1] - 1}" in said and "max.message.bytes=100000" in said, said
        here.ringlog("config", "set", "--topic", "small", "max.message.bytes=300000")
        here.ringlog("copy", "mixed", "small")
        assert_equal(here.content("mixed"), here.content("small"))


def doubts(t, here):
    here.create("few", 2)
    here.ringlog("produce", "few", "-f", "%p %v", input=b"0 a\n0 b\n1 c\n")

    with t.case("copy refuses itself, a destination with fewer partitions, and one with other records"):
        assert "both the source and the destination" in here.refusal("copy", "few", "few")
        here.create("single", 1)
        assert "add-partitions" in here.refusal("copy", "few", "single")
        here.create("used", 2, "retention.ms=3600000")
        here.ringlog("produce", "used", "-p", "0", input=b"old\n")
        said = here.refusal("copy", "few", "used")
        assert "--append" in said and "retention.ms=3600000" in said and here.ends("used") == [1, 0], said
        here.ringlog("copy", "few", "used", "--append")
        assert here.content("used", form="%s") == {0: [b"old", b"a", b"b"], 1: [b"c"]}

    with t.case("copy checks its start in all partitions before it creates the destination, and reports each partition"):
        assert "offset 2 of few-1, which ends at 1" in here.refusal("copy", "few", "tail", "--from", "2")
        assert "tail" not in [topic["topic"] for topic in here.json("topic", "list")]
        assert here.json("copy", "few", "tail", "--from", "1")["partitions"] == [
            {"partition": 0, "records": 1, "next_offset": 2},
            {"partition": 1, "records": 0, "next_offset": 1},
        ]

    with t.case("copy tells of records that the source has deleted between two runs"):
        here.ringlog("copy", "few", "late")
        here.ringlog("produce", "few", "-p", "0", input=b"lost\nkept\n")
        here.ringlog("topic", "delete-records", "few:0", "--before", "3")
        assert b"offsets 2 to 2 of few-0 have been deleted" in finished(here.line("copy", "few", "late")).stderr
        assert here.content("late", form="%s")[0] == [b"a", b"b", b"kept"]

    with t.case("copy --follow copies new records until Ctrl-C"):
        with subprocess.Popen(here.line("copy", "few", "followed", "--follow", "--json"), stdout=subprocess.PIPE) as following:
            try:
                wait_until(lambda: b"followed" in here.ringlog("topic", "list") and here.ends("followed") == [1, 1], "the old records")
                here.ringlog("produce", "few", "-p", "1", input=b"new\n")
                wait_until(lambda: here.ends("followed") == [1, 2], "the new record")
            finally:
                following.send_signal(signal.SIGINT)
            assert json.loads(following.communicate(timeout=TIMEOUT_SECONDS)[0])["records"] == 3 and following.returncode == 0


def transactions(t, here, source_broker):
    with t.case("copy leaves out aborted transactions, and waits for an open one in a later run"):
        here.create("ledger")
        with here.transactions("ledger") as producer:
            wait_until(lambda: here.ends("ledger") == [418], "the markers")
            assert b"stops before open transactions" in finished(here.line("copy", "ledger", "ledger-2")).stderr
            assert here.ends("ledger-2") == [205]
            producer.communicate(b"\n", TIMEOUT_SECONDS)
        wait_until(lambda: here.ends("ledger") == [419], "the last marker")
        here.ringlog("copy", "ledger", "ledger-2")
        assert_equal(here.content("ledger"), here.content("ledger-2"))
        assert here.ends("ledger-2") == [210]

    with t.case("copy passes compressed batches on as they are"):
        source, copy = (stored_batches(source_broker, topic)[0] for topic in ["ledger", "ledger-2"])
        assert source[61:] == copy[61:] and len(copy) > 8192


def compacted(t, here):
    with t.case("copy takes a compacted topic with its gaps and tombstones"):
        # With each key once, the source stays as it is. The copy is not compacted.
        wait_until(lambda: len(here.content("table", form="%o")[0]) == len(set(here.content("table", form="%k")[0])), "the compaction", every=0.3)
        here.create("table-2", 1, "retention.ms=-1")
        here.ringlog("copy", "table", "table-2")
        copy = here.content("table-2")
        assert_equal(here.content("table"), copy)
        assert sum(b" -1 gone" in record for record in copy[0]) == 1
        assert here.ringlog("consume", "table", "-o", "-300", "-e", "-f", r"%T %K %S %k %s %h\n") == b"".join(copy[0][-300:])


def prepare_compacted(here):
    """Early, because the cleaner takes some seconds. The last record has a segment of its own, so all others are cleaned."""
    here.create("table", 1, "cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0")
    here.ringlog("produce", "table", "-K:", "-Z", input=b"gone:soon\ngone:\n")
    fill(here, "table", 2500, "-z", "lz4", "--batch-bytes", "100000")
    here.ringlog("produce", "table", "-K:", input=b"last:" + b"x" * 1_048_000)


def killed(t, here, there, proxy):
    here.create("long", 3)
    fill(here, "long", 9000, "--batch-bytes", "300000")
    fill(here, "long", 3000, "--batch-bytes", "3000")
    source = here.content("long")

    def kill_at(api_key, name, **counts):
        proxy.kill(here.line("copy", "long", name, "--to-bootstrap", there.bootstrap), api_key, **counts)

    with t.case("a copy that is killed again and again loses and doubles nothing"):
        kill_at(OFFSET_COMMIT, "long")
        kill_at(PRODUCE, "long")
        kill_at(PRODUCE, "long", lost=1)
        kill_at(PRODUCE, "long", answered=4)  # several batches of each partition are then on their way
        assert 0 < sum(there.ends("long")) < 12000
        result = here.json("copy", "long", "--to-bootstrap", there.bootstrap)
        assert result["resumed"] and result["records"] < 12000, result
        assert_equal(source, there.content("long"))

    with t.case("a killed copy tells its own records from those of another producer"):
        kill_at(PRODUCE, "shared")
        there.ringlog("produce", "shared", "-f", "%p %v", input=b"0 other\n1 other\n2 other\n")
        said = finished(here.line("copy", "long", "shared", "--to-bootstrap", there.bootstrap)).stderr
        assert b"other producers have written" in said, said
        own = {partition: [record for record in records if b" other " not in record] for partition, records in there.content("shared").items()}
        assert_equal(source, own)

    with t.case("a killed copy whose last records have been deleted does not guess"):
        kill_at(PRODUCE, "emptied")
        there.ringlog("topic", "delete-records", "emptied", "--before", "-1")
        said = here.refusal("copy", "long", "emptied", "--to-bootstrap", there.bootstrap)
        assert "cannot continue the copy into emptied-" in said and "have been deleted" in said, said


def run(t, here, source_broker):
    destination = t.broker(start=False)
    with Killer(destination.address) as proxy:
        destination.settings["advertised.listeners"] = f"PLAINTEXT://{proxy.bootstrap}"
        destination.start()
        there = Tools(proxy.bootstrap)
        plain(t, here, there)
        killed(t, here, there, proxy)
    doubts(t, here)
    transactions(t, here, source_broker)
    compacted(t, here)
