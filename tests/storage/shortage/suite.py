"""Local problems while the disk works: no free file descriptor, or a partition directory removed by hand. The broker must keep running,
and must recover each service."""

import json
import socket
from contextlib import ExitStack

from broker import RINGLOG, TARGET
from storage import metric
from suite import Skip, command, wait_until
from wire import Closed, Wire, batch, batches, record, uncompressed_values

KAFKA_STORAGE_ERROR = 56
# Before version 6, a fetch gets NOT_LEADER_OR_FOLLOWER instead (KIP-112).
STORAGE_ERROR_OF_FETCH_V4 = 6
UNKNOWN_TOPIC_OR_PARTITION = 3
FILES = 256
PARTITIONS = 300
LAGGING = 8


def value(text):
    return batch([record(text.encode())])


def produce(wire, topic, partition, text):
    """Whether the broker accepted the record. If not, the error must be one that clients retry."""
    error, _ = wire.produce(topic, partition, value(text))
    assert error in (0, KAFKA_STORAGE_ERROR), f"{topic}-{partition}: error {error}"
    return error == 0


def values(wire, topic, partition):
    """All values in the partition; none if the broker has no file descriptor at the moment."""
    found, offset = [], 0
    while True:
        error, end, records = wire.fetch(topic, partition, offset, max_wait_ms=0)
        if error == STORAGE_ERROR_OF_FETCH_V4:
            return None
        assert error == 0, f"{topic}-{partition}: error {error}"
        for base, last, one in batches(records):
            found += [text.decode() for text in uncompressed_values(one)]
            offset = base + last + 1
        if offset >= end:
            return found


def put(wire, topic, partition, text):
    """Retries like a client."""
    wait_until(lambda: produce(wire, topic, partition, text), f"{topic}-{partition} to accept a record")


def get(wire, topic, partition):
    return wait_until(lambda: values(wire, topic, partition), f"{topic}-{partition} to be read")


def with_few_files(broker):
    """Limits the broker's file descriptors."""
    plain = broker.ringlog_command
    broker.ringlog_command = lambda *arguments: ["prlimit", f"--nofile={FILES}:{FILES}", *plain(*arguments)]
    return broker.start()


def run(t):
    if TARGET == "kafka":
        with t.case("shortage"):
            raise Skip("Kafka stops without descriptors")
        return

    with t.case(f"{PARTITIONS} partitions in use share {FILES} descriptors"):
        broker = with_few_files(t.broker({"auto.create.topics.enable": "false"}, start=False))
        assert "LimitNOFILE" in broker.output(), "no warning about the low limit"
        with Wire(broker.address) as wire:
            assert wire.create_topic("wide", PARTITIONS) == 0
            for turn in ("first", "second"):
                for partition in range(PARTITIONS):
                    put(wire, "wide", partition, f"{turn} {partition}")
            for partition in range(PARTITIONS):
                found = get(wire, "wide", partition)
                assert found == [f"first {partition}", f"second {partition}"], found

    with t.case("browsers get a sixteenth of the descriptors"), ExitStack() as stack:
        form = b"POST /console/topic-create HTTP/1.1\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n"
        waiting_count = 0
        for _ in range(FILES // 8):
            browser = stack.enter_context(socket.create_connection(("127.0.0.1", broker.admin_port), 10))
            browser.sendall(form)
            waiting_count += b" 100 " in browser.recv(4096)
        assert 0 < waiting_count <= FILES // 16, waiting_count

    with t.case("a client that leaks connections does not use up the descriptors of logs"):
        with Wire(broker.address) as wire:
            leaked = []
            for _ in range(FILES + 100):
                leaked.append(socket.create_connection(broker.address, 10))
            assert wire.create_topic("beside", 1) == 0
            put(wire, "beside", 0, "served")
            assert get(wire, "beside", 0) == ["served"]
            assert broker.http("/metrics")[0] == 200, "the log does not give the reason"
            for connection in leaked:
                connection.close()

        def served():
            try:
                with Wire(broker.address) as wire:
                    return values(wire, "beside", 0)
            except (Closed, OSError):
                return None
        assert wait_until(served, "new clients to be accepted again") == ["served"]
        assert broker.stop() == 0

    with t.case("group lag opens no log after a restart"):
        broker = t.broker({"offsets.topic.num.partitions": "1"})
        with Wire(broker.address) as wire:
            assert wire.create_topic("lagging", LAGGING) == 0
            wait_until(lambda: wire.has_coordinator("g"), "a coordinator")
            for partition in range(LAGGING):
                for text in ["read", "unread"]:
                    put(wire, "lagging", partition, text)
                wait_until(lambda at=partition: wire.commit("g", "lagging", 1, at) == 0, "a commit")
        assert broker.stop() == 0
        broker.start()
        lag = json.loads(command([RINGLOG, "group", "lag", "g", "--json", "--bootstrap", broker.bootstrap])[1])
        assert (lag["total_lag"], metric(broker, "partitions_open")) == (LAGGING, 1), "only the coordinator's log is open"
        assert broker.stop() == 0

    with t.case("a topic whose directory was removed by hand can be deleted"):
        broker = t.broker({"auto.create.topics.enable": "false"})
        with Wire(broker.address) as wire:
            for topic in ("gone", "other"):
                assert wire.create_topic(topic, 1) == 0
                assert produce(wire, topic, 0, topic)
            command(["rm", "-r", str(broker.data_dir / "gone-0")])
            command([str(RINGLOG), "topic", "delete", "gone", "--bootstrap", broker.bootstrap])
            assert wire.produce("gone", 0, value("late"))[0] == UNKNOWN_TOPIC_OR_PARTITION
            assert produce(wire, "other", 0, "served") and values(wire, "other", 0) == ["other", "served"]

    with t.case("a partition whose directory is missing is not created again, and returns with its directory"):
        broker = t.broker({"auto.create.topics.enable": "false", "ringlog.log.idle.ms": "1000"})
        with Wire(broker.address) as wire:
            assert wire.create_topic("away", 1) == 0
            assert produce(wire, "away", 0, "kept")
            home, elsewhere = broker.data_dir / "away-0", broker.home / "elsewhere"
            wait_until(lambda: metric(broker, "partitions_open") == 0, "the log to be closed")
            home.rename(elsewhere)
            assert not produce(wire, "away", 0, "nowhere to go")
            assert not home.exists()
            elsewhere.rename(home)
            put(wire, "away", 0, "again")
            assert values(wire, "away", 0) == ["kept", "again"]
        assert broker.stop() == 0
