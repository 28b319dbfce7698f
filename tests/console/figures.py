"""Measures the console's figures in docs/reference/performance.md on one broker, with few and with many partitions. It asserts no time."""

import json
import random
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext

from broker import Broker
from shell import Shell
from web import Web
from wire import Wire, int16, int32, int64, string

OFFSET_COMMIT = 8
FEW_TOPICS, MANY_TOPICS, PARTITIONS = 20, 1000, 10
SEARCHED_RECORDS, RECORD_BYTES = 1_000_000, 1024
LISTS = ["", "topics", "topics?topics.sort=size", "groups", "records", "transactions", "balance", "access", "topic?name=topic-7",
         "group?name=group-7", "records?topic=searched"]
# What ten people have open.
OPEN = ["", "", "", "topics", "topics", "groups", "groups", "group?name=group-7", "topic?name=topic-7", "balance"]
# Without authentication, each address has a session of its own. So the ten share no answer, like ten users.
ADDRESSES = [f"127.0.0.{10 + at}" for at in range(len(OPEN))]
SETTINGS = {"ringlog.console.remote.open": "true"}
PAUSE_SECONDS = 2
# A turn is as long as the pause of a tab, so each tab loads its page once in it.
ROUNDS, TURN_SECONDS = 15, 2
# The first case is measured twice, which shows the noise.
CASES = {"alone": None, "alone again": None, "with ten consoles": False, "with ten consoles and a search": True}


def get(broker, path, source=None, **headers):
    """Returns the body and the seconds that it took."""
    began = time.monotonic()
    return Web(broker, source).sending(**headers).get(path).says(200).text, time.monotonic() - began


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
    """Searches the whole topic for a text that no record has. Returns MB/s, or `None` if it was stopped."""
    path, began = "records?topic=searched&text=no-record-has-this", time.monotonic()
    while path:
        if stop and stop.is_set():
            return None
        page = json.loads(get(broker, f"{path}&json=1")[0])
        assert not page["records"] and not page["errors"], page
        path = page["older"]
    return SEARCHED_RECORDS * RECORD_BYTES / 1e6 / (time.monotonic() - began)


@contextmanager
def users(broker, is_searching):
    stop = threading.Event()

    def tab(path, source, pause):
        while not stop.wait(pause):
            took = get(broker, path, source, Ringlog_Refresh="1")[1]
            # As in console.js.
            pause = max(PAUSE_SECONDS, min(5, 20 * took), min(30, 3 * took))

    def searcher():
        while is_searching and not stop.is_set():
            search(broker, stop)

    with ThreadPoolExecutor(len(OPEN) + 1) as pool:
        work = [pool.submit(tab, path, ADDRESSES[at], at * PAUSE_SECONDS / len(OPEN)) for at, path in enumerate(OPEN)]
        work.append(pool.submit(searcher))
        try:
            yield
        finally:
            stop.set()
    for one in work:
        one.result()
    # A question may outlast the page that has asked it, and must not count for the next turn.
    time.sleep(0.3)


def produce(shell, seconds=TURN_SECONDS):
    return shell.json(f"bench produce --topic hot --partitions 6 --rate 10000 --warmup 0.1 --seconds {seconds}")


def disturbance(broker, shell, rounds=ROUNDS):
    """The cases take short turns in changing order, because the machine's speed changes. Each is compared with "alone" of its round."""
    produce(shell)
    turns, names = {name: [] for name in CASES}, list(CASES)
    for _ in range(rounds):
        for name in random.sample(names, len(names)):
            with nullcontext() if CASES[name] is None else users(broker, CASES[name]):
                turns[name].append(produce(shell))
    for name, results in turns.items():
        times = [f"{key} {statistics.median(result[f'{key}_us'] for result in results) / 1000:.2f} ms" for key in ["p50", "p90", "p99"]]
        low, middle, high = statistics.quantiles(result["p99_us"] / alone["p99_us"] for result, alone in zip(results, turns["alone"], strict=True))
        print(f"a producer {name}: {', '.join(times)}; p99 against alone: {middle:.2f}, quartiles {low:.2f} to {high:.2f}")
    with shell.started("bench produce --topic hot --rate 10000 --seconds 600"), users(broker, False):
        print(f"a search beside the producer and ten consoles: {search(broker):.0f} MB/s")


def memory():
    for mode in ["off", "on"]:
        with Broker({"ringlog.console": mode}) as broker:
            print(f"resident memory with ringlog.console={mode}, unused: {broker.rss_bytes() / 2**20:.1f} MiB")
            if mode == "on":
                get(broker, "")
                print(f"resident memory after the first page: {broker.rss_bytes() / 2**20:.1f} MiB")


def small():
    with Broker(SETTINGS) as broker:
        shell = Shell(broker.bootstrap)
        fill(broker, shell, FEW_TOPICS)
        disturbance(broker, shell)


def large():
    with Broker(SETTINGS) as broker:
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
            print(f"a search: {search(broker):.0f} MB/s")
        disturbance(broker, shell)


if __name__ == "__main__":
    memory()
    small()
    large()
