"""Offset commits while a follower of the offsets topic hangs: `offsets.commit.timeout.ms` limits their wait."""

from cluster import Reader
from suite import wait_until
from wire import FIND_COORDINATOR, Wire, int8, string

COORDINATOR_NOT_AVAILABLE = 15


def coordinator(cluster, group):
    """The coordinator's broker id. Waits until there is one."""
    def ask():
        with Wire(cluster[1].address) as wire:
            reader = Reader(wire.call(FIND_COORDINATOR, 1, string(group) + int8(0)))
        reader.number(4)
        error = reader.number(2)
        reader.string()
        return reader.number(4) if error == 0 else None

    return wait_until(ask, "a coordinator")


def run(t, cluster):
    with t.case("a follower that hangs delays offset commits by at most offsets.commit.timeout.ms"):
        cluster.create_topic("read", 1)
        number = coordinator(cluster, "readers")
        cluster.await_in_sync("__consumer_offsets")
        with Wire(cluster[number].address) as wire:
            wait_until(lambda: wire.commit("readers", "read", 1) == 0, "a first commit")
            hanging = next(other for other in cluster.others(number) if other != cluster.controller())
            cluster.pause(hanging)
            try:
                # The follower stays in the ISR for a minute. A commit that waited for it would succeed after that.
                error = wire.commit("readers", "read", 2)
                assert error == COORDINATOR_NOT_AVAILABLE, f"error {error}"
            finally:
                cluster.resume(hanging)
            wait_until(lambda: wire.commit("readers", "read", 3) == 0, "commits to succeed again")
            cluster.await_in_sync("__consumer_offsets")
