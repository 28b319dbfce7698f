"""An invented shop that keeps a cluster busy, for screenshots: topics, producers whose rates wander, and groups."""

import json
import math
import random
import subprocess
import threading
import time
from contextlib import contextmanager

# partitions, records a second, configs
TOPICS = {"orders": (12, 260, ["retention.ms=30d"]), "payments": (6, 180, ["min.insync.replicas=2"]), "clickstream": (24, 1500, ["retention.ms=1d"]),
          "shipments": (6, 70, []), "customers": (3, 12, ["cleanup.policy=compact"]), "orders.dead-letters": (1, 0, [])}
GROUPS = {"billing": "orders", "fraud-check": "payments", "recommendations": "clickstream", "notifications": "shipments"}
CITIES = ["Lisbon", "Osaka", "Nairobi", "Toronto", "Kraków", "Lima", "Adelaide"]
TICK_SECONDS = 0.05


def line(chance, number):
    customer = f"customer-{chance.randrange(1000, 9999)}"
    value = {"order": 7_205_759_403_792_793_600 + number, "status": chance.choice(["placed", "paid", "packed", "shipped"]),
             "total": round(chance.uniform(5, 400), 2), "currency": "EUR", "city": chance.choice(CITIES), "express": chance.random() < 0.3,
             "items": [{"sku": f"A-{chance.randrange(100, 999)}", "count": chance.randrange(1, 4)}]}
    return f"{customer}\t{json.dumps(value, ensure_ascii=False, separators=(',', ':'))}\n".encode()


def feed(producers, stop):
    chance, began, number = random.Random(1), time.monotonic(), 0
    while not stop.wait(TICK_SECONDS):
        for phase, (topic, producer) in enumerate(producers.items()):
            wave = 1 + 0.5 * math.sin((time.monotonic() - began) / 9 + phase)
            for _ in range(int(TOPICS[topic][1] * wave * TICK_SECONDS + chance.random())):
                number += 1
                producer.stdin.write(line(chance, number))
            producer.stdin.flush()


@contextmanager
def shop(shell):
    for topic, (partitions, _, configs) in TOPICS.items():
        shell.text(f"topic create {topic} --partitions {partitions}", *(f"--config={config}" for config in configs))
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    producers = {topic: subprocess.Popen(shell.line(f"produce {topic} -K \\t -H source=shop -H version=3"), stdin=subprocess.PIPE, **quiet)
                 for topic in TOPICS}
    consumers = [subprocess.Popen(shell.line(f"consume {topic} --group {group}"), stdin=subprocess.DEVNULL, **quiet)
                 for group, topic in GROUPS.items()]
    stop = threading.Event()
    feeder = threading.Thread(target=feed, args=(producers, stop))
    feeder.start()
    try:
        # A group without members, whose lag grows.
        shell.text("consume orders --group warehouse-export --count 100")
        yield
    finally:
        stop.set()
        feeder.join()
        for process in [*producers.values(), *consumers]:
            process.kill()
            process.wait()
