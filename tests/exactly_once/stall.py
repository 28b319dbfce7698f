"""Tells a client that hangs from brokers that stall. A restart of the client would hide a stall."""

import struct
import time

from wire import Closed, Wire, int8, int32, string, uvarint

OFFSET_FETCH, DESCRIBE_TRANSACTIONS = 9, 65
TRANSACTIONAL_ID_NOT_FOUND = 105
# A transaction leaves these states without its producer.
PASSING_STATES = {"PrepareCommit", "PrepareAbort", "PrepareEpochFence"}
# No broker is killed while a copier hangs, so this is not the time of an election.
SECONDS = 10


def found(bootstrap, name, topics, partitions):
    """Describes the stall: the group or the transaction with this name, or a partition of these topics. None if all are served."""
    addresses = [(host, int(port)) for host, port in (address.split(":") for address in bootstrap.split(","))]
    checks = {"serves the group's offsets": (serves_offsets, name), "has completed the transaction": (has_settled, name)}
    checks |= {f"serves {topic}-{number}": (serves_records, topic, number) for topic in topics for number in range(partitions)}
    end = time.monotonic() + SECONDS
    while True:
        checks = {what: check for what, check in checks.items() if not any(asks(address, *check) for address in addresses)}
        if not checks or time.monotonic() > end:
            return ", and ".join(f"no broker {what}" for what in checks) or None
        time.sleep(0.5)


def asks(address, is_so, *arguments):
    try:
        with Wire(address, timeout=SECONDS) as wire:
            return is_so(wire, *arguments)
    except (OSError, Closed):
        return False


def serves_records(wire, topic, partition):
    error, _, _ = wire.fetch(topic, partition, 0, max_wait_ms=0, partition_max_bytes=1)
    return error == 0


def serves_offsets(wire, group):
    """OffsetFetch v2 of all topics ends with the group's error code."""
    return wire.call(OFFSET_FETCH, 2, string(group) + int32(-1))[-2:] == b"\0\0"


def has_settled(wire, transactional_id):
    name = uvarint(len(transactional_id) + 1) + transactional_id.encode()
    # the first byte and the last one are the tagged fields of header and body
    answer = wire.call(DESCRIBE_TRANSACTIONS, 0, int8(0) + uvarint(2) + name + int8(0))
    at = 1 + 4 + 1  # tagged fields, throttle time, one transaction
    [error] = struct.unpack_from(">h", answer, at)
    at += 2 + len(name)
    state = answer[at + 1:at + answer[at]].decode()
    return error == TRANSACTIONAL_ID_NOT_FOUND or (error == 0 and state not in PASSING_STATES)
