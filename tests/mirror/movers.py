"""Consumers of three client libraries. Each reads some records as a member of a group, commits them and leaves."""

from broker import java
from suite import CACHE, command
from waiting import SECONDS


def mover(side, topic, name, count, action):
    """The lines of Mover.java."""
    return command(java("classes+clients-4.4.0", "Mover", side.bootstrap, topic, name, count, action), timeout=SECONDS + 30)[1].splitlines()


def with_java(side, topic, group, count):
    return list(map(int, mover(side, topic, group, count, "consume")))


def with_franz_go(side, topic, group, count):
    return list(map(int, command([CACHE / "go/mover", side.bootstrap, topic, group, count], timeout=SECONDS)[1].split()))


def with_librdkafka(side, topic, group, count, protocol="classic"):
    side.client.join(group, topic, protocol)
    offsets = side.client.take(group, count)
    side.client.leave(group)
    return offsets


CONSUMERS = {"java": with_java, "franz-go": with_franz_go, "librdkafka": with_librdkafka}
