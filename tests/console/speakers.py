"""Members of groups and transactional producers that speak the protocol themselves. They start at once, and send no heartbeats."""

import struct

from suite import wait_until
from wire import FIND_COORDINATOR, Wire, batch, int8, int16, int32, int64, record, request, string, uvarint

HOUR_MS = 3_600_000
# Members stay although they are silent.
SETTINGS = {f"group.{kind}.{name}": str(HOUR_MS) for kind in ["consumer", "share", "streams"]
            for name in ["session.timeout.ms", "max.session.timeout.ms"]}
JOIN_GROUP, SYNC_GROUP, INIT_PRODUCER_ID, ADD_PARTITIONS, PRODUCE = 11, 14, 22, 24, 0
HEARTBEATS = {"consumer": (68, 1), "share": (76, 1), "streams": (88, 0)}
# No tagged fields, or a null.
END = NULL = b"\0"


def text(value):
    return uvarint(len(value.encode()) + 1) + value.encode()


def array(*items):
    return uvarint(len(items) + 1) + b"".join(items)


def blob(raw):
    return int32(len(raw)) + raw


def ask(brokers, key, version, body, error_at, client_id="speaker"):
    """Asks one broker after the other, until the right one accepts. Returns that broker, and its answer behind the error code."""
    def accepted():
        for broker in brokers:
            with Wire(broker.address) as wire:
                wire.send(request(key, version, 1, body, client_id))
                answer = wire.answer()[1]
            if answer[error_at:][:2] == int16(0):
                return broker, answer[error_at:][2:]
    return wait_until(accepted, f"a broker that accepts request {key}")


def join_body(group, topic):
    subscription = int16(0) + int32(1) + string(topic) + int32(-1)
    return string(group) + int32(HOUR_MS // 2) * 2 + string("") + string("consumer") + int32(1) + string("range") + blob(subscription)


def join_classic(brokers, group, topic, partitions, client_id):
    """The only member of a stable group. Returns the coordinator."""
    ask(brokers, FIND_COORDINATOR, 1, string(group) + int8(0), 4)
    coordinator, answer = ask(brokers, JOIN_GROUP, 3, join_body(group, topic), 4, client_id)
    generation, leader = answer[:4], answer[4 + len(string("range")):]
    member = leader[:2 + struct.unpack(">h", leader[:2])[0]]
    assignment = int16(0) + int32(1) + string(topic) + int32(len(partitions)) + b"".join(map(int32, partitions)) + int32(-1)
    ask([coordinator], SYNC_GROUP, 1, string(group) + generation + member + int32(1) + member + blob(assignment), 4)
    return coordinator


def knock(coordinator, group, topic):
    """A second member of a classic group. The rebalance waits for the first one while this connection is open."""
    wire = Wire(coordinator.address)
    wire.send(request(JOIN_GROUP, 3, 1, join_body(group, topic), "newcomer"))
    return wire


def join(brokers, kind, group, topic, member="AAAAAAAAAAAAAAAAAAAAAQ", client_id="speaker"):
    """A member of a group whose coordinator assigns the partitions."""
    topics, timeout = array(text(topic)), int32(HOUR_MS)
    topology = int8(1) + int32(0) + array(text("0") + topics + array() * 5 + END) + END
    fields = {
        "consumer": NULL + NULL + timeout + topics + NULL + NULL + array(),
        "share": NULL + topics,
        "streams": int32(0) + NULL + NULL + timeout + topology + array() * 3 + text("process") + int8(-1) + array() + NULL + NULL + int8(0),
    }
    ask(brokers, FIND_COORDINATOR, 1, string(group) + int8(0), 4)
    ask(brokers, *HEARTBEATS[kind], END + text(group) + text(member) + int32(0) + fields[kind] + END, 5, client_id)


def begin_transaction(brokers, name, topic, partition):
    """Writes one record, and leaves the transaction open."""
    ask(brokers, FIND_COORDINATOR, 1, string(name) + int8(1), 4)
    _, answer = ask(brokers, INIT_PRODUCER_ID, 1, string(name) + int32(900_000), 4)
    producer_id, epoch = struct.unpack(">qh", answer)
    place = int32(1) + string(topic) + int32(1) + int32(partition)
    ask(brokers, ADD_PARTITIONS, 1, string(name) + int64(producer_id) + int16(epoch) + place, 4 + len(place))
    records = batch([record(b"open")], attributes=0x10, producer_id=producer_id, producer_epoch=epoch, base_sequence=0)
    ask(brokers, PRODUCE, 7, string(name) + int16(-1) + int32(30_000) + place + blob(records), len(place))
