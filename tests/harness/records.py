"""Writes and reads keyed records of a topic with kcat, for suites whose programs work between two topics."""

from collections import defaultdict

from suite import command
from wire import Wire


def create_topics(broker, *topics, partitions=4):
    with Wire(broker.address) as wire:
        for topic in topics:
            error = wire.create_topic(topic, partitions)
            assert error == 0, f"CreateTopics of {topic}: error {error}"


def write(broker, topic, pairs):
    """Produces these keys and values, to the partitions in which Java's clients expect the keys."""
    text = "".join(f"{key}\t{value}\n" for key, value in pairs).encode()
    command(["kcat", "-b", broker.bootstrap, "-P", "-t", topic, "-K", "\t", "-X", "partitioner=murmur2"], input=text)


def read(broker, topic, isolation="read_committed"):
    """Values by key, each in the order of the log."""
    _, out, _ = command(["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-o", "beginning", "-e", "-q",
                         "-X", f"isolation.level={isolation}", "-f", "%k\t%s\n"])
    values = defaultdict(list)
    for line in out.splitlines():
        key, value = line.split("\t")
        values[key].append(value)
    return values


def count(values):
    return sum(map(len, values.values()))


def differences(found, expected):
    """The keys whose values are not exactly the expected ones, for the message of a failure."""
    keys = sorted(key for key in {*found, *expected} if found.get(key) != expected.get(key))
    return [f"{key}: {len(found.get(key, []))} values, expected {len(expected.get(key, []))}" for key in keys[:5]]
