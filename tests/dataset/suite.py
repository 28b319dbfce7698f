"""A real data set: Debian's package indexes, over a million lines (created by `cargo xtask dataset`).

kcat produces it with each codec. Two consumers of one group must read it identical and in order, also after a restart with SIGTERM.
After kill -9 during produce, no acknowledged record may be missing.
"""

import contextlib
import hashlib
import io
import itertools
import subprocess
import time

import wire
from suite import CACHE, TIMEOUT_SECONDS, command, wait_until

DATASET = CACHE / "dataset/packages.txt"
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
PARTITIONS = 2
QUICK_LINES = 200_000
KILLS = 3
JOIN_GROUP, LEAVE_GROUP, DESCRIBE_GROUPS = 11, 13, 15
SILENT_MS = 300_000


def run(t):
    with t.case("the data set exists"):
        assert DATASET.exists(), f"{DATASET} is missing: cargo xtask dataset"
    if not DATASET.exists():
        return
    broker = t.broker({"num.partitions": str(PARTITIONS)})
    halves = split(t, broker)
    for codec in CODECS:
        with t.case(f"{codec}: kcat produces, two consumers of one group read"):
            topic = f"debian-{codec}"
            began = time.monotonic()
            produce(broker, topic, halves, codec)
            produced = time.monotonic()
            read_as_group(broker, topic, f"group-{codec}", halves)
            t.note(f"{codec}: produced in {produced - began:.1f} s, consumed in {time.monotonic() - produced:.1f} s")

    with t.case("after SIGTERM and restart, all records are read again"):
        broker.restart()
        t.note(f"ready again after {broker.ready_seconds * 1000:.0f} ms")
        for codec in CODECS:
            read_as_group(broker, f"debian-{codec}", f"again-{codec}", halves)

    kill_in_the_middle(t, broker, halves)


class Half:
    """The lines of one partition: a file, its number of lines and its digest."""

    def __init__(self, path):
        self.path, self.lines, digest = path, 0, hashlib.sha256()
        with open(path, "rb") as file:
            for line in file:
                digest.update(line)
                self.lines += 1
        self.digest = digest.hexdigest()


def split(t, broker):
    """Line i goes to partition i mod 2, so that the order within each partition can be checked."""
    limit = QUICK_LINES if t.pace == "quick" else None
    paths = [broker.home / f"half-{number}" for number in range(PARTITIONS)]
    files = [open(path, "wb") for path in paths]
    with open(DATASET, "rb") as lines:
        for number, line in enumerate(itertools.islice(lines, limit)):
            files[number % PARTITIONS].write(line)
    for file in files:
        file.close()
    halves = [Half(path) for path in paths]
    t.note(f"{sum(half.lines for half in halves):,} lines, {sum(half.path.stat().st_size for half in halves) >> 20} MiB")
    return halves


def produce(broker, topic, halves, codec):
    # the first message creates the topic and its partitions
    wait_until(lambda: f'"topic":"{topic}"' in command(["kcat", "-b", broker.bootstrap, "-L", "-J", "-t", topic])[1]
               and command(["kcat", "-b", broker.bootstrap, "-L", "-J", "-t", topic])[1].count('"partition":') == PARTITIONS, "the topic")
    producers = [subprocess.Popen(["kcat", "-b", broker.bootstrap, "-P", "-t", topic, "-p", str(number), "-z", codec],
                                  stdin=open(half.path, "rb"), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
                 for number, half in enumerate(halves)]
    for producer in producers:
        _, err = producer.communicate(timeout=600)
        assert producer.returncode == 0, err.decode()[-500:]


@contextlib.contextmanager
def joining_together(broker, group, count):
    """Puts the `count` consumers that the block starts into one generation, however far apart they join.

    A third member joins first and stays silent. The rebalance waits for it, and it leaves when the others are there.
    """
    name = wire.string(group)
    subscription = wire.int16(0) + wire.int32(0) + wire.int32(-1)  # no topics, no user data
    protocols = wire.string("consumer") + wire.int32(1) + wire.string("range") + wire.int32(len(subscription)) + subscription
    with wire.Wire(broker.address) as connection:
        def join():
            if not connection.has_coordinator(group):
                return False
            answer = Fields(connection.call(JOIN_GROUP, 1, name + 2 * wire.int32(SILENT_MS) + wire.string("") + protocols))
            error, _generation, _protocol, _leader, member = answer.number(2), answer.number(4), answer.text(), answer.text(), answer.text()
            return not error and member

        def member_count():
            answer = Fields(connection.call(DESCRIBE_GROUPS, 0, wire.int32(1) + name))
            _groups, _error, _name, _state, _type, _protocol = answer.number(4), answer.number(2), *(answer.text() for _ in range(4))
            return answer.number(4)

        silent = wait_until(join, f"the coordinator of {group}")
        yield
        wait_until(lambda: member_count() == count + 1, f"{count} consumers in {group}")
        assert connection.call(LEAVE_GROUP, 0, name + wire.string(silent)) == wire.int16(0)


class Fields(io.BytesIO):
    """Reads the fields of a response in their order."""

    def number(self, size):
        return int.from_bytes(self.read(size), "big", signed=True)

    def text(self):
        return self.read(max(self.number(2), 0)).decode()


def read_as_group(broker, topic, group, halves):
    """Reads with two members. The lines of each partition must be its half, once and in order."""
    total = sum(half.lines for half in halves)
    outputs = [broker.home / f"out-{number}" for number in range(2)]
    size = sum(half.path.stat().st_size for half in halves) + 2 * total  # "p " before each line
    consume = ["kcat", "-b", broker.bootstrap, "-q", "-u", "-X", "auto.offset.reset=earliest", "-f", "%p %s\n", "-G", group, topic]
    members = []
    try:
        with joining_together(broker, group, len(outputs)):
            for path in outputs:
                members.append(subprocess.Popen(consume, stdin=subprocess.DEVNULL, stdout=open(path, "wb"), stderr=subprocess.DEVNULL))
        wait_until(lambda: sum(path.stat().st_size for path in outputs) >= size, f"{total} records in two consumers", 300)
        time.sleep(0.2)  # time for duplicates to arrive
    finally:
        for member in members:
            member.terminate()
        for member in members:
            member.wait(TIMEOUT_SECONDS)
    digests, counts = {}, {}
    for path in outputs:
        with open(path, "rb") as lines:
            for line in lines:
                partition = line[:1]
                digests.setdefault(partition, hashlib.sha256()).update(line[2:])
                counts[partition] = counts.get(partition, 0) + 1
    assert all(path.stat().st_size for path in outputs), "one of the two consumers got no records"
    for number, half in enumerate(halves):
        key = str(number).encode()
        assert counts.get(key) == half.lines, f"partition {number}: {counts.get(key)} lines of {half.lines}"
        assert digests[key].hexdigest() == half.digest, f"partition {number}: the lines differ, or their order does"


def kill_in_the_middle(t, broker, halves):
    for mode in ["idempotent", "plain"]:
        with t.case(f"{KILLS} kills (SIGKILL) during produce, {mode} producer: no acknowledged record is missing"):
            topic, log = f"debian-killed-{mode}", broker.home / f"acked-{mode}"
            # Spread the kills over the run: each follows a certain number of acknowledged records. Until a kill has happened, the
            # producer stops short of the next one's number, or of the end.
            *points, end = [halves[0].lines * (index + 1) // (KILLS + 1) for index in range(KILLS + 1)]
            holds = [str(point - 1) for point in [*points[1:], end]]
            arguments = [broker.bootstrap, topic, halves[0].path, log, mode, *holds]
            producer = subprocess.Popen([CACHE / "python/bin/python", t.folder / "producer.py", *arguments],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=open(broker.home / "producer.err", "wb"))
            try:
                for line in producer.stdout:
                    if points and int(line) >= points[0]:
                        points.pop(0)
                        broker.kill()
                        producer.stdin.write(b"!")
                        producer.stdin.flush()
                        time.sleep(0.2)
                        broker.start()
                assert producer.wait(120) == 0, (broker.home / "producer.err").read_text()[-500:]
                assert not points, f"the producer finished before kill {KILLS - len(points) + 1}"
            finally:
                if producer.poll() is None:
                    producer.kill()
                    producer.wait()
            broker.kill()  # and once more after the last acknowledgement
            broker.start()
            check_acknowledged(broker, topic, log, halves[0], mode)


def check_acknowledged(broker, topic, log, half, mode):
    sent = half.path.read_bytes().split(b"\n")
    found = broker.home / "found"
    with open(found, "wb") as out:
        code = subprocess.run(["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q", "-f", "%o %s\n"],
                              stdin=subprocess.DEVNULL, stdout=out, timeout=300).returncode
    assert code == 0, f"kcat ended with {code}"
    stored, last = {}, -1
    with open(found, "rb") as lines:
        for line in lines:
            offset, _, value = line.rstrip(b"\n").partition(b" ")
            assert int(offset) > last, f"offset {int(offset)} after {last}"
            last = int(offset)
            stored[last] = value
    acked, missing, wrong = 0, [], []
    with open(log) as lines:
        for line in lines:
            offset, number = map(int, line.split())
            acked += 1
            if offset not in stored:
                missing.append(offset)
            elif stored[offset] != sent[number]:
                wrong.append(offset)
    assert acked == half.lines, f"{acked} acknowledgements for {half.lines} lines"
    assert not missing, f"{len(missing)} of {acked} acknowledged records are missing, first offset {missing[0]}, log end {last + 1}"
    assert not wrong, f"{len(wrong)} acknowledged records have other values, first at offset {wrong[0]}"
    if mode == "idempotent":
        assert [stored[offset] for offset in sorted(stored)] == sent[:half.lines], "an idempotent producer's records are duplicated or out of order"
