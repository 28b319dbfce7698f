"""Compares logs by Fetch. Files cannot be compared: segments end at other offsets, and a reused one has old bytes at its end."""

import itertools
import struct
from collections import namedtuple

from cluster import Reader
from waiting import same
from wire import FETCH, LIST_OFFSETS, Wire, batches, int8, int32, int64, string

Batch = namedtuple("Batch", "offset last epoch crc attributes producer producer_epoch count data")
Log = namedtuple("Log", "start stable end batches")


def parsed(data):
    offset, _, epoch, _, crc, attributes, delta, _, _, producer, producer_epoch, _, count = struct.unpack(">qiibIhiqqqhii", data[:61])
    return Batch(offset, offset + delta, epoch, crc, attributes, producer, producer_epoch, count, data)


def fetch(wire, topic, partition, offset):
    """One Fetch v11, the first version that followers serve."""
    one = int32(partition) + int32(-1) + int64(offset) + int64(-1) + int32(16 << 20)
    body = int32(-1) + int32(0) + int32(0) + int32(16 << 20) + int8(0) + int32(0) + int32(-1) + int32(1) + string(topic) + int32(1) + one
    answer = Reader(wire.call(FETCH, 11, body + int32(0) + string("")))
    answer.at = 14 + len(string(topic)) + 8
    error, end, stable, start, aborted = (answer.number(size) for size in [2, 8, 8, 8, 4])
    assert error == 0, f"Fetch of {topic}-{partition} at {offset}: error {error}"
    answer.at += max(aborted, 0) * 16 + 8
    return Log(start, stable, end, [parsed(data) for _, _, data in batches(answer.data[answer.at:])])


def start_of(side, topic, partition=0):
    with side.leader(topic, partition) as wire:
        answer = wire.call(LIST_OFFSETS, 1, int32(-1) + int32(1) + string(topic) + int32(1) + int32(partition) + int64(-2))
    error, _, offset = struct.unpack(">hqq", answer[-18:])
    same(error, 0)
    return offset


def read(side, topic, partition=0, replica=None):
    """The log of a replica up to its high watermark. By default the replica is the leader."""
    offset, found = start_of(side, topic, partition), []
    brokers = side.metadata().brokers
    assert replica is None or replica in brokers, f"broker {replica} is absent"
    with side.leader(topic, partition) if replica is None else Wire(brokers[replica]) as wire:
        while (log := fetch(wire, topic, partition, offset)).batches:
            found += log.batches
            offset = found[-1].last + 1
            if offset >= log.end:
                break
    return log._replace(batches=found)


def assert_equal(source, target, topic):
    """Each replica of `target` has the batches of the source byte for byte, and its log start, last stable offset and high watermark."""
    partitions = target.partitions(topic)
    same(list(partitions), list(source.partitions(topic)))
    assert partitions, f"{topic} does not exist"
    for index, partition in partitions.items():
        expected = read(source, topic, index)
        for replica in partition.replicas:
            log, where = read(target, topic, index, replica), f"{topic}-{index} on broker {replica}"
            assert log[:3] == expected[:3], f"{where}: start, stable offset and end are {log[:3]}, and {expected[:3]} on the source"
            for here, there in itertools.zip_longest(log.batches, expected.batches):
                assert here == there, f"{where}: {here and here._replace(data='')}, and {there and there._replace(data='')} on the source"


def assert_same_committed(source, target, topic):
    for index in source.partitions(topic):
        same(target.client.read(topic, index), source.client.read(topic, index))


def last_values(side, topic, partition=0):
    """Offset and value of the last committed record of each key that is not deleted."""
    last = {key: (offset, value) for offset, key, value in side.client.read(topic, partition)}
    return {key: found for key, found in last.items() if found[1] is not None}


def assert_same_keys(source, target, topic):
    """The comparison for compacted topics, since each side compacts by itself."""
    for index in source.partitions(topic):
        same(target.end(topic, index), source.end(topic, index))
        same(last_values(target, topic, index), last_values(source, topic, index))


def values(side, topic, partition=0):
    """The committed values."""
    return [value for _, _, value in side.client.read(topic, partition)]
