"""Exactly-once processing of Kafka Streams: applications and brokers are killed in the middle of a transaction."""

import json
from collections import Counter, defaultdict

import records
from application import Application
from broker import RINGLOG
from cluster import STEADY, Cluster
from suite import command, wait_until

# so that a transaction past its timeout is found soon, and groups form at once
SETTINGS = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500", "group.initial.rebalance.delay.ms": "0"}
# so that the group notices at once who is gone
STREAMS = {"group.streams.session.timeout.ms": "6000", "group.streams.min.session.timeout.ms": "6000",
           "group.streams.heartbeat.interval.ms": "500", "group.streams.min.heartbeat.interval.ms": "500",
           "group.streams.initial.rebalance.delay.ms": "0"}
# the topics of the word count: its own, those that Kafka Streams creates, and those of the coordinators
TOPICS = ["lines", "counts", "streams-count-by-word-repartition", "streams-count-store-changelog", "__consumer_offsets",
          "__transaction_state"]
WORDS = [f"word-{number}" for number in range(37)]


def run(t):
    cluster = Cluster("quorum", settings={**STEADY, **SETTINGS, "min.insync.replicas": "2"}, name="streams")
    t.keep(*cluster.nodes)
    try:
        with t.case("word count: kill -9 of the application and a broker, with and without the state"):
            count(cluster.start())
    finally:
        cluster.remove()
    with t.case("copies: kill -9 of the only broker"):
        copy(t.broker(SETTINGS))
    with t.case("word count with the protocol of Kafka Streams: one of two instances is killed"):
        share(t.broker({**SETTINGS, **STREAMS}))
    with t.case("the protocol of Kafka Streams: the result of a foreign-key join is grouped"):
        join(t.broker({**SETTINGS, **STREAMS}))


def count(cluster):
    for topic in TOPICS[:2]:
        cluster.create_topic(topic, 4)
    lines = words(2000)
    records.write(cluster, "lines", enumerate(lines))
    state = cluster[1].home / "state"
    for number in [1, 2]:
        with start(cluster, state, "count", 3000) as running:
            running.await_line("paused")
            cluster.start_all()
            cluster.await_in_sync(*TOPICS)
            cluster.kill(number)
    unfinished = records.count(records.read(cluster, "counts", "read_uncommitted")) - records.count(records.read(cluster, "counts"))
    assert unfinished > 0, "no transaction was aborted"
    with start(cluster, cluster[1].home / "new-state", "count", 1 << 30) as running:
        finish(cluster, running, "counts", counted(lines))


def words(count):
    return [" ".join(WORDS[(number * step) % len(WORDS)] for step in [1, 2, 3, 5, 7]) for number in range(count)]


def counted(lines):
    """The application writes each count of each word: 1, 2, 3 and so on."""
    totals = Counter(word for line in lines for word in line.split())
    return {word: [str(number) for number in range(1, total + 1)] for word, total in totals.items()}


def share(broker):
    """The broker creates the topics of the application, and spreads its tasks over the instances (KIP-1071)."""
    records.create_topics(broker, *TOPICS[:2], partitions=4)
    records.write(broker, "lines", enumerate(lines := words(1000)))
    with start(broker, broker.home / "first", "count", 1000, "streams") as first:
        first.await_line("paused")
        with start(broker, broker.home / "second", "count", 1 << 30, "streams") as second:
            wait_until(lambda: members(broker) == 2, "two members")
            first.process.kill()
            finish(broker, second, "counts", counted(lines))
    administer(broker)


def join(broker):
    records.create_topics(broker, "orders", "customers", "joined", partitions=2)
    records.write(broker, "customers", [("ann", "Oslo"), ("bob", "Rome"), ("eve", "Oslo")])
    records.write(broker, "orders", enumerate(["ann", "bob", "eve", "ann", "nobody"]))
    with start(broker, broker.home / "state", "join", 1 << 30, "streams") as running:
        wait_until(lambda: {city: counts[-1] for city, counts in records.read(broker, "joined").items()} == {"Oslo": "3", "Rome": "1"},
                   "the orders of each city", every=0.3)
        running.close()


def administer(broker):
    """An operator finds out what happened, and starts from the beginning."""
    described = group(broker, "describe", "streams-count")
    assert "session_expired" in [rebalance["cause"] for rebalance in described["rebalances"]], described
    assert [found["inputs"] for found in described["topology"]] == [["lines"], []], described
    reset = group(broker, "reset-offsets", "streams-count", "--to-earliest", "--delete-internal-topic", TOPICS[2])
    assert [(row["topic"], row["after"]) for row in reset] == [("lines", 0)] * 4, reset
    deleted = group(broker, "delete", "streams-count", "--delete-all-internal-topics")
    assert deleted == {"deleted": ["streams-count"], "deleted_topics": [TOPICS[3]]}, deleted


def group(broker, *words):
    """The answer of `ringlog group`."""
    return json.loads(command([RINGLOG, "group", *words, "--bootstrap", broker.bootstrap, "--json"])[1])


def members(broker):
    """The number of members."""
    return group(broker, "describe", "streams-count")["member_count"]


def copy(broker):
    records.create_topics(broker, "originals", "copies")
    originals = [(f"key-{number % 97}", str(number)) for number in range(20_000)]
    records.write(broker, "originals", originals)
    expected = defaultdict(list)
    for key, value in originals:
        expected[key].append(value)
    with start(broker, broker.home / "state", "copy", 7000) as running:
        running.await_line("paused")
        broker.kill()
        running.resume()
        broker.start()
        finish(broker, running, "copies", expected)


def start(at, folder, name, pause_after, protocol="classic"):
    folder.mkdir(exist_ok=True)
    return Application(folder, "classes-streams+streams", "Application", at.bootstrap, folder, name, pause_after, protocol)


def finish(at, running, topic, expected):
    """Lets the application process the rest and close. Then nothing may be missing, and nothing may be there twice."""
    wait_until(lambda: records.count(records.read(at, topic)) >= records.count(expected), f"the results in {topic}", every=0.3)
    running.close()
    found = records.read(at, topic)
    assert found == expected, records.differences(found, expected)
