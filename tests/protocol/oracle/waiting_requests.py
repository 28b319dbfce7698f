"""Sequences with a fetch that waits. The same event must end its wait on both brokers, so both also give the same number of answers."""

from difference import Difference
from record_requests import batch, produce
from sequence import Diverged
from transaction_requests import Producer

PARTITIONS = [0, 1]
LATEST = -1
FOREVER_MS = 3_600_000
# `min_bytes` and `max_bytes`. A batch has 80 to 500 bytes.
LIMITS = [(1, 1 << 20), (1, 1 << 20), (300, 1 << 20), (1, 100), (400, 600), (600, 600)]
# A broker answers the waiting fetch just after the request that ends its wait. If one has, the other gets much more time.
FIRST_ANSWER_SECONDS, SECOND_ANSWER_SECONDS = 0.05, 5


def waiting_fetches(s):
    topic = s.create("a")
    producer = Producer(s)
    producer.start()

    def write():
        produce(s, topic, s.any(*PARTITIONS), batch(s, s.any(1, 1, 10, 25)))

    def begin():
        isolation_level, (min_bytes, max_bytes) = s.any(0, 1), s.any(*LIMITS)
        ends = s.sides[0].ask("ListOffsets", 7, replica_id=-1, isolation_level=isolation_level, topics=[
            {"name": topic, "partitions": [{"partition_index": index, "timestamp": LATEST} for index in PARTITIONS]}])
        partitions = [{"partition": end["partition_index"], "fetch_offset": max(end["offset"] - s.any(0, 0, 0, 1, 1000), 0),
                       "partition_max_bytes": max_bytes} for end in ends["topics"][0]["partitions"]]
        return s.send("Fetch", connection="waiting", max_wait_ms=FOREVER_MS, min_bytes=min_bytes, max_bytes=max_bytes,
                      isolation_level=isolation_level, topics=[s.topic(topic, "topic") | {"partitions": s.some(partitions, 2)}])

    request = begin()
    for _ in range(30):
        if has_ended(s, request):
            finish(s, request)
            request = begin()
        else:
            s.any(write, write, producer.write, producer.write, producer.end)()


def has_ended(s, request):
    if not any(side.has_answer(request, FIRST_ANSWER_SECONDS) for side in s.sides):
        return False
    kafka, ringlog = (side.has_answer(request, SECOND_ANSWER_SECONDS) for side in s.sides)
    if kafka != ringlog:
        event = "its arrival" if s.history[-1] is request else s.history[-1].api
        s.differences.append(Difference(request, f"an answer after {event}", kafka, ringlog, []))
        raise Diverged
    return True


def finish(s, request):
    if s.history[-1].api != "EndTxn":
        s.receive(request)
        return
    # The markers reach the partitions one by one, and the first may end the wait.
    for side in s.sides:
        side.receive(request)
