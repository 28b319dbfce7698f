"""Several log directories: placement of partitions, moves, and a lost directory."""

import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from broker import RINGLOG, TARGET, StartFailed
from storage import admin, consume, describe, metric, produce
from store import Etcd
from suite import TIMEOUT_SECONDS, Skip, command, wait_until

COUNT = 6


def places(broker, topic):
    """Directory of each partition, according to the files on disk."""
    found = {}
    for dir in broker.dirs:
        for path in dir.glob(f"{topic}-*"):
            if path.name.count(".") == 0:
                found[int(path.name.rsplit("-", 1)[1])] = dir
    return found


def lies_in(broker, topic, partition, dir):
    """Whether exactly this directory has the partition, according to Java's Admin client."""
    _, replicas = describe(broker)
    return [replica.dir for replica in replicas if (replica.topic, replica.partition) == (topic, partition)] == [str(dir)]


def content(partition):
    return [f"{partition} {i}" for i in range(200)]


def is_served(broker, topic, partitions):
    for partition in partitions:
        assert consume(broker, topic, partition)[:200] == content(partition), partition
        produce(broker, topic, partition, ["later"])


def is_refused(broker, topic, partitions):
    """Uses producers only: librdkafka's consumers wait for ever for a partition whose disk is offline."""
    for partition in partitions:
        code, _, err = produce(broker, topic, partition, ["lost"], check=False, timeout_ms=2000)
        assert code != 0, err


def is_offline(broker, away):
    dirs, replicas = describe(broker)
    for dir in broker.dirs:
        expected = "KafkaStorageException" if dir == away else "none"
        assert dirs[str(dir)].error == expected, dirs
    assert metric(broker, "offline_log_directories") == 1
    assert not [replica for replica in replicas if replica.dir == str(away)]


def goes_offline_alone(broker, away, end):
    """Removes the directory while the broker runs. It is back after `end` has stopped the broker."""
    before = places(broker, "spread")
    lost = [partition for partition, dir in before.items() if dir == away]
    aside = broker.home / "aside"
    away.rename(aside)
    wait_until(lambda: metric(broker, "offline_log_directories") == 1, "the directory to go offline")
    is_served(broker, "spread", set(before) - set(lost))
    is_refused(broker, "spread", lost)
    end()
    aside.rename(away)
    broker.start()
    is_served(broker, "spread", before)


def first_may_go(t, etcd):
    broker = t.broker({"num.partitions": str(COUNT), "ringlog.store": etcd.url}, start=False)
    broker.dirs = [broker.home / name for name in ["first", "second"]]
    broker.settings["log.dirs"] = ",".join(map(str, broker.dirs))
    broker.start()
    for partition in range(COUNT):
        produce(broker, "spread", partition, content(partition))
    goes_offline_alone(broker, broker.dirs[0], end=broker.kill)
    broker.stop()


def journals_of_replaced_directories(t):
    broker = t.broker({"num.partitions": "1"}, start=False)
    broker.dirs, journals = [broker.home / name for name in ["first", "second", "third"]], broker.home / "journals"
    broker.settings |= {"log.dirs": ",".join(map(str, broker.dirs)), "ringlog.journal.dir": str(journals)}
    broker.start()
    for topic in ["stays", "returns", "deleted"]:
        produce(broker, topic, 0, [f"record of {topic}"])
    broker.kill()
    returning, replaced = places(broker, "returns")[0], places(broker, "deleted")[0]
    for dir in [returning, replaced]:  # an unmounted disk and a new one look the same
        dir.rename(f"{dir}-away")
        dir.mkdir()
    command([RINGLOG, "topic", "delete", "deleted", "--yes", "--bootstrap", broker.start().bootstrap])
    wait_until(lambda: "erased an unused journal" in broker.output(), "the erasure")
    assert broker.stop() == 0
    left = b"".join(file.read_bytes() for file in journals.glob("*/*"))
    assert b"record of returns" in left and b"record of deleted" not in left
    for dir in [returning, replaced]:
        shutil.rmtree(dir)
        dir.with_name(f"{dir.name}-away").rename(dir)
    assert consume(broker.start(), "returns", 0) == ["record of returns"]
    assert metric(broker, "offline_log_directories") == 0
    assert broker.stop() == 0 and not any(journals.iterdir())


def run(t):
    if TARGET == "kafka":
        with t.case("several directories"):
            raise Skip("Kafka handles lost directories in another way")
        return
    broker = t.broker({"num.partitions": str(COUNT)}, start=False)
    broker.dirs = [broker.home / name for name in ["first", "second", "third"]]
    broker.settings["log.dirs"] = ",".join(map(str, broker.dirs))
    broker.start()

    with t.case("new partitions go to the directory with the fewest"):
        for partition in range(COUNT):
            produce(broker, "spread", partition, content(partition))
        counts = [list(places(broker, "spread").values()).count(dir) for dir in broker.dirs]
        assert counts == [2, 2, 2], counts

    with t.case("Admin.describeLogDirs: sizes and space"):
        dirs, replicas = describe(broker)
        assert set(dirs) == set(map(str, broker.dirs)), dirs
        assert all(dir.error == "none" and dir.total > dir.usable > 0 for dir in dirs.values()), dirs
        spread = [replica for replica in replicas if replica.topic == "spread"]
        assert len(spread) == COUNT and not any(replica.is_future for replica in spread), replicas
        for replica in spread:
            assert replica.size > 200 * 3 and replica.lag == 0, replica
            assert str(places(broker, "spread")[replica.partition]) == replica.dir, replica

    with t.case("Admin.alterReplicaLogDirs: a partition moves under load"):
        source = places(broker, "spread")[0]
        target = next(dir for dir in broker.dirs if dir != source)
        sent, stop = [], threading.Event()
        producer = subprocess.Popen(["kcat", "-b", broker.bootstrap, "-P", "-t", "spread", "-p", "0", "-X", "enable.idempotence=true",
                                     "-X", "linger.ms=1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

        def send():
            while not stop.is_set():
                line = f"moving {len(sent)} " + "x" * 500
                producer.stdin.write(f"{line}\n".encode())
                producer.stdin.flush()
                sent.append(line)
                time.sleep(0.001)

        sender = threading.Thread(target=send, daemon=True)
        sender.start()
        try:
            wait_until(lambda: len(sent) > 200, "some records to be sent")
            assert admin(broker, "move", "spread", "0", str(target)) == ["done"]
            wait_until(lambda: places(broker, "spread")[0] == target and not (source / "spread-0").exists(), "the partition to be moved")
            before = len(sent)
            wait_until(lambda: len(sent) > before + 200, "more records to be sent")
        finally:
            stop.set()
            sender.join()
            _, err = producer.communicate(timeout=TIMEOUT_SECONDS)
        assert producer.returncode == 0, err.decode()
        assert consume(broker, "spread", 0) == content(0) + sent
        _, replicas = describe(broker)
        found = [replica for replica in replicas if (replica.topic, replica.partition) == ("spread", 0)]
        assert [(replica.dir, replica.is_future) for replica in found] == [(str(target), False)], found

    with t.case("Admin.alterReplicaLogDirs: an idle partition, and an unused one"):
        admin(broker, "create", "unused", "1")
        for topic, partition in [("spread", 1), ("unused", 0)]:
            _, replicas = describe(broker)
            now = next(replica.dir for replica in replicas if (replica.topic, replica.partition) == (topic, partition))
            target = next(dir for dir in broker.dirs if str(dir) != now)
            assert admin(broker, "move", topic, str(partition), str(target)) == ["done"]

            wait_until(partial(lies_in, broker, topic, partition, target), f"{topic}-{partition} to be moved")
        assert consume(broker, "spread", 1) == content(1)
        assert admin(broker, "move", "spread", "1", "/no/such/dir") == ["refused LogDirNotFoundException"]

    with t.case("after kill -9 all partitions are in the directories that they were moved to"):
        before = places(broker, "spread")
        broker.kill()
        broker.start()
        assert places(broker, "spread") == before
        for partition in range(COUNT):
            assert consume(broker, "spread", partition)[:200] == content(partition)

    with t.case("folders that swap their directories after kill -9 get the records that only the old journals have"):
        for partition in range(COUNT):
            produce(broker, "swapped", partition, content(partition))
        before = places(broker, "swapped")
        pair = [0, next(partition for partition, dir in before.items() if dir != before[0])]
        # The segments get these records a fifth of a second later.
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda partition: produce(broker, "swapped", partition, ["last"]), pair))
        broker.kill()
        for partition, other in [pair, reversed(pair)]:
            (before[partition] / f"swapped-{partition}").rename(before[other] / f"swapped-{partition}")
        broker.start()
        for partition in pair:
            assert consume(broker, "swapped", partition) == [*content(partition), "last"]
        assert "lost acknowledged" not in broker.output()

    with t.case("kill -9 during a move: the partition is complete in one of the two directories"):
        lines = [f"{i} " + "y" * 1000 for i in range(20_000)]
        produce(broker, "heavy", 3, lines)
        for wait in [0, 0.05, 0.1, 0.2]:
            source = places(broker, "heavy")[3]
            target = next(dir for dir in broker.dirs if dir != source)
            assert admin(broker, "move", "heavy", "3", str(target)) == ["done"]
            time.sleep(wait)
            broker.kill()
            broker.start()
            assert not [path for dir in broker.dirs for path in dir.glob("*-future")]
            assert len([dir for dir in broker.dirs if (dir / "heavy-3").exists()]) == 1
            assert consume(broker, "heavy", 3) == lines, f"killed after {wait} s"

    with t.case("a directory that is missing at the start affects only its own partitions"):
        broker.stop()
        away, before = broker.dirs[2], places(broker, "spread")
        aside = broker.home / "aside"
        away.rename(aside)
        broker.start()
        lost = [partition for partition, dir in before.items() if dir == away]
        assert lost, before
        is_offline(broker, away)
        is_served(broker, "spread", set(before) - set(lost))
        is_refused(broker, "spread", lost)
        assert not away.exists(), "the broker created a new directory in place of the missing disk"
        admin(broker, "create", "meanwhile", "4")
        for partition in range(4):
            produce(broker, "meanwhile", partition, content(partition))
        assert away not in places(broker, "meanwhile").values()
        broker.stop()
        aside.rename(away)
        broker.start()
        assert metric(broker, "offline_log_directories") == 0
        is_served(broker, "spread", before)

    with t.case("a directory that cannot be read at the start affects only its own partitions"):
        broker.stop()
        away, before = broker.dirs[1], places(broker, "spread")
        aside = broker.home / "aside"
        away.rename(aside)
        away.write_text("no directory")  # a file in its place, because root could read any directory
        broker.start()
        lost = [partition for partition, dir in before.items() if dir == away]
        is_offline(broker, away)
        is_served(broker, "spread", set(before) - set(lost))
        is_refused(broker, "spread", lost)
        broker.stop()
        away.unlink()
        aside.rename(away)
        broker.start()
        is_served(broker, "spread", before)

    with t.case("a directory that fails while the broker runs goes offline, the others do not"):
        goes_offline_alone(broker, broker.dirs[2], end=broker.stop)

    with t.case("without the first directory, which has the metadata, the broker does not start and gives the reason"):
        broker.stop()
        away, aside = broker.dirs[0], broker.home / "aside"
        away.rename(aside)
        away.write_text("no directory")
        try:
            broker.start()
        except StartFailed as failed:
            assert str(away) in str(failed) and "panicked" not in str(failed), failed
        else:
            raise AssertionError("the broker started")
        finally:
            away.unlink()
            aside.rename(away)
        broker.start()
        is_served(broker, "spread", range(COUNT))

    with t.case("the journal of a directory that is gone is erased only when its topics are deleted"):
        journals_of_replaced_directories(t)

    with t.case("with the metadata in etcd, only the first directory goes offline if it fails"):
        broker.stop()
        etcd = Etcd(members=1)
        try:
            first_may_go(t, etcd.start())
        finally:
            etcd.remove()
