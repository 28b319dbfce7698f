"""Ordinary settings of brokers and consumers have the effect that they have on Kafka."""

import socket
import struct

from broker import TARGET, free_port
from cluster import STEADY, Cluster
from storage import metric
from suite import Skip, wait_until
from wire import (
    API_VERSIONS,
    FETCH,
    METADATA,
    Wire,
    batch,
    batches,
    fetch_body,
    int8,
    int16,
    int32,
    int64,
    metadata_body,
    record,
    string,
    uvarint,
)

ELECT_LEADERS, ALTER_PARTITION_REASSIGNMENTS = 43, 45
NOT_LEADER_OR_FOLLOWER, OFFSET_NOT_AVAILABLE = 6, 78
NO_TAGS = b"\0"
# A fetch that waits this long fails at the timeout of its socket.
FOREVER_MS = 3_600_000


def compact(text):
    return uvarint(len(text) + 1) + text.encode()


def one_record(size=1):
    return batch([record(b"x" * size)])


def run(t):
    backlog(t)
    wildcard(t)
    if TARGET == "kafka":
        return
    failed_creation(t)
    new_leader(t)


def backlog(t):
    broker = t.broker()
    with t.case("a backlog does not wait for min.bytes that whole batches cannot fill"), Wire(broker.address) as wire:
        assert wire.create_topic("backlog") == 0
        for _ in range(10):
            wait_until(lambda: wire.produce("backlog", 0, one_record(3000))[0] == 0, "a leader")
        limits = {"min_bytes": 10_000, "partition_max_bytes": 10_000}
        for offset in [0, 3, 6]:
            error, _, records = wire.fetch("backlog", 0, offset, max_wait_ms=FOREVER_MS, **limits)
            assert (error, len(list(batches(records)))) == (0, 3), (offset, error)
    with t.case("the end of a log waits for min.bytes"), Wire(broker.address, timeout=0.3) as wire:
        try:
            wire.fetch("backlog", 0, 9, max_wait_ms=FOREVER_MS, **limits)
        except TimeoutError:
            pass
        else:
            raise AssertionError("the fetch was answered")
    with t.case("a read is cut to the room in the response, and counts as far as it is sent"), Wire(broker.address) as wire:
        assert wire.create_topic("room", partitions=3) == 0
        for partition in [0] + [1] * 5 + [2] * 5:
            wait_until(lambda partition=partition: wire.produce("room", partition, one_record(3000))[0] == 0, "a leader")
        names = ["topic_bytes_out_total", "topic_messages_out_total"]
        before = [metric(broker, name) for name in names] if TARGET == "ringlog" else None
        response = wire.call(FETCH, 4, fetch_body("room", [0, 1, 2], 0, FOREVER_MS, min_bytes=5000, max_bytes=10_000))
        assert response.count(b"x" * 3000) == 3
        if before:
            assert [metric(broker, name) for name in names] == [before[0] + 3 * len(one_record(3000)), before[1] + 3]


def answers(host, port):
    with socket.create_connection((host, port), 60) as connection:
        header = int16(API_VERSIONS) + int16(0) + int32(7) + string("wire")
        connection.sendall(int32(len(header)) + header)
        return connection.recv(10, socket.MSG_WAITALL)[4:] == int32(7) + int16(0)


def wildcard(t):
    def start(port, more=""):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            raise Skip("this machine has no IPv6") from None
        return t.broker({"listeners": f"PLAINTEXT://0.0.0.0:{port}{more}", "advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}",
                         "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT,CONTROLLER:PLAINTEXT"})

    with t.case("0.0.0.0 accepts IPv4 and IPv6"):
        start(port := free_port())
        assert answers("127.0.0.1", port) and answers("::1", port)
    if TARGET == "ringlog":
        with t.case("0.0.0.0 shares its port with a listener on an IPv6 address"):
            start(port := free_port(), f",SIX://[::1]:{port}")
            assert answers("127.0.0.1", port) and answers("::1", port)


def failed_creation(t):
    broker = t.broker({"default.replication.factor": "3"})
    with t.case("the log says why a topic is not created automatically, at a limited rate"), Wire(broker.address) as wire:
        wire.call(METADATA, 1, metadata_body("orders"))
        wire.call(METADATA, 1, metadata_body(*(f"topic-{number}" for number in range(100))))
        assert broker.stop() == 0
        lines = [line for line in broker.output().splitlines() if "cannot create a topic automatically" in line]
        assert 'topic="orders"' in lines[0] and "only 1 broker(s) are registered" in lines[0], lines
        assert len(lines) <= 11, len(lines)


def fetch(wire, offset):
    """Sends Fetch v11, which followers answer, too. Returns the error code and the high watermark."""
    partition = int32(0) + int32(-1) + int64(offset) + int64(-1) + int32(1 << 20)
    limits = int32(-1) + int32(100) + int32(1) + int32(1 << 20) + int8(0) + int32(0) + int32(-1)
    answer = wire.call(FETCH, 11, limits + int32(1) + string("t") + int32(1) + partition + int32(0) + string(""))
    return struct.unpack_from(">hq", answer, 25)


def reassign(wire, replicas):
    partition = int32(0) + uvarint(len(replicas) + 1) + b"".join(map(int32, replicas)) + NO_TAGS
    topics = uvarint(2) + compact("t") + uvarint(2) + partition + NO_TAGS
    wire.call(ALTER_PARTITION_REASSIGNMENTS, 0, NO_TAGS + int32(60_000) + topics + NO_TAGS)


def new_leader(t):
    # With these settings, a follower that hangs stays in the ISR for a minute.
    settings = {**STEADY, "broker.session.timeout.ms": "60000", "replica.lag.time.max.ms": "60000", "ringlog.handover.timeout.ms": "0"}
    with Cluster("quorum", voters=1, settings=settings, name="settings") as cluster:
        t.keep(*cluster.nodes)
        with t.case("a new leader that does not know its high watermark gives consumers no error"):
            cluster.create_topic("t", 1)
            old = cluster.leader_of("t")
            new, hanging = cluster.others(old)
            with Wire(cluster[old].address) as to_old, Wire(cluster[new].address) as to_new:
                assert to_old.produce("t", 0, one_record()) == (0, 0)
                reassign(to_old, [new, old, hanging])
                cluster.pause(hanging)
                assert to_old.produce("t", 0, one_record(), acks=1) == (0, 1)
                wait_until(lambda: fetch(to_new, 2) == (0, 1), "the follower to have the record")
                to_new.call(ELECT_LEADERS, 1, int8(0) + int32(1) + string("t") + int32(1) + int32(0) + int32(60_000))
                wait_until(lambda: to_new.fetch("t", 0, 1, max_wait_ms=100)[0] != NOT_LEADER_OR_FOLLOWER, "the new leader")
                assert to_new.fetch("t", 0, 1, max_wait_ms=100) == (0, -1, b"")
                assert fetch(to_new, 1) == (0, -1)
        with t.case("ringlog's own clients learn that the high watermark is unknown"), Wire(cluster[new].address) as wire:
            wire.call(API_VERSIONS, 3, NO_TAGS + compact("ringlog") + compact("0.5.0") + NO_TAGS)
            assert fetch(wire, 1) == (OFFSET_NOT_AVAILABLE, -1)
            cluster.resume(hanging)
            wait_until(lambda: fetch(wire, 1) == (0, 2), "the high watermark")
