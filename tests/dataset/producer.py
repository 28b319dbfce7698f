"""Produces the lines of a file to partition 0 and records the acknowledgements, while the broker is killed.

usage: producer.py HOST:PORT TOPIC FILE LOG idempotent|plain HOLD...

LOG gets one line `offset line-number` for each acknowledgement. stdout gets the number of acknowledgements from time to time.
Before each line whose number is a HOLD, the producer waits for a byte on stdin. So it cannot finish before the broker was killed.
"""

import os
import select
import sys

from confluent_kafka import KafkaException, Producer

bootstrap, topic, path, log_path, mode = sys.argv[1:6]
holds = {int(number) for number in sys.argv[6:]}
STEP = 1000  # acknowledgements between two lines on stdout

producer = Producer({
    "bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": mode == "idempotent",
    "linger.ms": 5, "message.timeout.ms": 300_000, "reconnect.backoff.max.ms": 500,
    # with small batches, more of them are in flight when the broker dies
    "batch.num.messages": 500, "queue.buffering.max.messages": 20_000,
})
acked, failed = 0, []


def report(log, number):
    def delivered(error, message):
        global acked
        if error:
            failed.append(f"line {number}: {error}")
            return
        log.write(f"{message.offset()} {number}\n")
        acked += 1
        if acked % STEP == 0:
            print(acked, flush=True)
    return delivered


with open(log_path, "w") as log, open(path, "rb") as lines:
    for number, line in enumerate(lines):
        if number in holds:
            while not select.select([sys.stdin], [], [], 0)[0]:
                producer.poll(0.01)
            os.read(sys.stdin.fileno(), 1)
        while True:
            try:
                producer.produce(topic, value=line.rstrip(b"\n"), partition=0, on_delivery=report(log, number))
                break
            except BufferError:
                producer.poll(0.1)
        producer.poll(0)
    try:
        left = producer.flush(300)
    except KafkaException as problem:
        sys.exit(f"flush: {problem}")
if failed or left:
    sys.exit(f"{len(failed)} failed, {left} left: {failed[:3]}")
