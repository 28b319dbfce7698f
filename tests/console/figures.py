"""Measures the figures of docs/CONSOLE.md on one broker, with few and with many partitions. It asserts no time."""

import json
import statistics
import threading
import time
import urllib.request
from contextlib import contextmanager

from broker import Broker
from shell import Shell
from wire import Wire, int16, int32, int64, string

OFFSET_COMMIT = 8
FEW_TOPICS, MANY_TOPICS, PARTITIONS = 20, 1000, 10
SEARCHED_RECORDS, RECORD_BYTES = 1_000_000, 1024
LISTS = ["", "topics", "topics?topics.sort=size", "groups", "records", "transactions", "balance", "access", "topic?name=topic-7",
         "group?name=group-7", "records?topic=searched"]
# What ten people have open.
OPEN = ["", "", "", "topics", "topics", "groups", "groups", "group?name=group-7", "topic?name=topic-7", "balance"]
# As in console.js: a tab waits two seconds, or twenty times as long as its last load took.
PAUSE_SECONDS, PAUSE_FACTOR = 2, 20
ROUNDS = 7


def get(broker, path):
    """Returns the body and the seconds that it took."""
    began = time.monotonic()
    with urllib.request.urlopen(f"http://127.0.0.1:{broker.admin_port}/console/{path}") as response:
        return response.read(), time.monotonic() - began


def fill(broker, shell, topic_count):
    """Each topic has a group with offsets for all its partitions."""
    print(f"{topic_count * PARTITIONS:,} partitions and {topic_count:,} groups:")
    with Wire(broker.address) as wire:
        for number in range(topic_count):
            assert wire.create_topic(f"topic-{number}", PARTITIONS) == 0
        shell.produce("topic-0", 0, 1)
        shell.text("consume topic-0 --group group-0 --count 1")
        offsets = int32(PARTITIONS) + b"".join(int32(index) + int64(0) + string("") for index in range(PARTITIONS))
        for number in range(topic_count):
            body = string(f"group-{number}") + int32(-1) + string("") + int64(-1) + int32(1) + string(f"topic-{number}") + offsets
            while not wire.call(OFFSET_COMMIT, 2, body).endswith(int16(0)):
                time.sleep(0.05)
    shell.text(f"bench produce --topic searched --partitions 6 --records {SEARCHED_RECORDS} --record-bytes {RECORD_BYTES}")


def search(broker, stop=None):
    """Searches the whole topic for a text that no record has."""
    path = "records?topic=searched&text=no-record-has-this"
    while path and not (stop and stop.is_set()):
        page = json.loads(get(broker, f"{path}&json=1")[0])
        assert not page["records"] and not page["errors"], page
        path = page["older"]


@contextmanager
def users(broker, is_searching):
    stop = threading.Event()

    def tab(path, pause):
        while not stop.wait(pause):
            pause = max(PAUSE_SECONDS, PAUSE_FACTOR * get(broker, path)[1])

    def searcher():
        while is_searching and not stop.is_set():
            search(broker, stop)

    threads = [threading.Thread(target=tab, args=(path, at * PAUSE_SECONDS / len(OPEN))) for at, path in enumerate(OPEN)]
    threads.append(threading.Thread(target=searcher))
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def producer_p99_ms(shell):
    return shell.json("bench produce --topic hot --partitions 6 --rate 10000 --seconds 4")["p99_us"] / 1000


def disturbance(broker, shell):
    """The three cases take turns, because the machine's speed changes."""
    cases = {"alone": [], "with ten consoles": [], "with ten consoles and a search": []}
    for _ in range(ROUNDS):
        cases["alone"].append(producer_p99_ms(shell))
        for name, is_searching in [("with ten consoles", False), ("with ten consoles and a search", True)]:
            with users(broker, is_searching):
                cases[name].append(producer_p99_ms(shell))
    for name, times in cases.items():
        print(f"a producer's p99 {name}: {statistics.median(times):.2f} ms of {[round(ms, 1) for ms in sorted(times)]}")


def memory():
    for mode in ["off", "on"]:
        with Broker({"ringlog.console": mode}) as broker:
            print(f"resident memory with ringlog.console={mode}, unused: {broker.rss_bytes() / 2**20:.1f} MiB")
            if mode == "on":
                get(broker, "")
                print(f"resident memory after the first page: {broker.rss_bytes() / 2**20:.1f} MiB")


def small():
    with Broker() as broker:
        shell = Shell(broker.bootstrap)
        fill(broker, shell, FEW_TOPICS)
        disturbance(broker, shell)


def large():
    with Broker() as broker:
        shell = Shell(broker.bootstrap)
        fill(broker, shell, MANY_TOPICS)
        times = {path: [] for path in LISTS}
        for path in LISTS * 3:
            times[path].append(get(broker, path)[1] * 1000)
            # Tabs share a result for some seconds, so the highest figure is that of a new one.
            time.sleep(PAUSE_SECONDS / 2)
        for path, taken in times.items():
            print(f"/console/{path}: {', '.join(f'{ms:.0f}' for ms in taken)} ms")
        for _ in range(3):
            began = time.monotonic()
            search(broker)
            print(f"a search: {SEARCHED_RECORDS * RECORD_BYTES / 1e6 / (time.monotonic() - began):.0f} MB/s")
        disturbance(broker, shell)


if __name__ == "__main__":
    memory()
    small()
    large()
