"""Damages the files of a replica, and waits until the replicas of running brokers are equal again."""

import os
import shutil
from contextlib import suppress
from itertools import pairwise

import history
import wire
from suite import TIMEOUT_SECONDS, wait_until
from wire import Closed, Wire

BATCH_HEADER_BYTES = 61


def folder(node, topic, partition):
    return node.data_dir / f"{topic}-{partition}"


def positions(replica):
    """Segment, position and size of each batch, in order."""
    found = []
    for segment in sorted(replica.glob("*.log")):
        at = 0
        for _, _, batch in wire.batches(segment.read_bytes()):
            if len(batch) < BATCH_HEADER_BYTES:
                break  # reserved zeros
            found.append((segment, at, len(batch)))
            at += len(batch)
    return found


def flip(segment, position, bit=0):
    with open(segment, "r+b") as file:
        [byte] = os.pread(file.fileno(), 1, position)
        os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), position)


def copy(replica, to):
    """Copies the folder of a running broker. A file that the broker removes meanwhile is left out."""
    shutil.rmtree(to, ignore_errors=True)
    to.mkdir()
    for path in sorted(replica.iterdir()):
        with suppress(FileNotFoundError):
            shutil.copy(path, to)


def stop_together(cluster):
    for node in cluster.nodes:
        node.process.terminate()
    codes = [node.process.wait(TIMEOUT_SECONDS) for node in cluster.nodes]
    assert codes == [0] * len(codes), f"exit codes {codes}"


def at_leader(cluster, topic, partition, request):
    """Repeats `request(connection)` until a leader answers without an error code. Returns the rest of the answer."""
    def attempt():
        with suppress(OSError, Closed), Wire(cluster[cluster.leader_of(topic, partition)].address) as connection:
            error, *answer = request(connection)
            return None if error else answer
        return None

    return wait_until(attempt, f"the leader of {topic}-{partition} to answer without an error")


def await_repair(cluster, topic, ends):
    """Waits until all brokers have the same batches below `ends`, which has an offset for each partition, and are in sync."""
    for partition, end in enumerate(ends):
        try:
            wait_until(lambda at=(topic, partition, end): not difference(cluster, *at), f"equal replicas of {topic}-{partition}", every=0.2)
        except AssertionError as timeout:
            raise AssertionError(f"{timeout}: {difference(cluster, topic, partition, end)}") from None
    cluster.await_in_sync(topic)


def difference(cluster, topic, partition, end):
    """Describes the first difference below the offset `end`. None if there is none."""
    logs = []
    for node in cluster.nodes:
        try:
            log = [batch for batch in history.batches(folder(node, topic, partition)) if batch[0] < end]
        except FileNotFoundError:
            return f"broker {node.id} replaces a segment"
        for (_, last, _), (base, _, _) in pairwise([(-1, -1, b""), *log, (end, end, b"")]):
            if base > last + 1:
                return f"broker {node.id} lacks the offsets {last + 1} to {base - 1}"
        logs.append(log)
    for batches in zip(*logs, strict=False):
        if len(set(batches)) > 1:
            return f"the batches at offset {batches[0][0]} differ"
    return None
