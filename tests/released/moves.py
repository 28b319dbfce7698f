"""Upgrades a cluster of release 0.6.0 in the middle of a move of its metadata from a quorum to etcd."""

import store as stores
from broker import RINGLOG
from suite import command, wait_until
from upgrade import KAFKAS_TLS, PARTITIONS, SECRET, TOPIC, Node, Writer, ask, is_in_sync, write_files

# The release's check passes this limit, and its import does not.
SMALL_REQUESTS = ["--max-request-bytes", "20000"]
LARGE_CONFIG = "follower.replication.throttled.replicas=" + ",".join(f"{partition}:1" for partition in range(4000))


class Etcd(stores.Etcd):
    flags = ()

    def command(self, member):
        return [*super().command(member), *self.flags]


def run(t, release, old):
    for name, story in [("moves while only the broker that gets the command is upgraded", lambda *all: mixed(*all, [1])),
                        ("moves while only the broker that gets the command is not upgraded", lambda *all: mixed(*all, [2, 3])),
                        ("is upgraded while it waits for the next store", waiting),
                        ("has lost the next store, and is upgraded to restore it", lost)]:
        with t.case(f"{release}: a prepared cluster {name}"):
            nodes, etcd = [Node(number, old) for number in [1, 2, 3]], Etcd(1)
            t.keep(*nodes)
            try:
                prepare(nodes, etcd)
                story(nodes, etcd)
                wait_until(lambda nodes=nodes: has_moved(nodes), "all brokers to use etcd")
                with Writer(nodes) as writer:
                    writer.await_more()
            finally:
                for node in nodes:
                    node.kill()
                etcd.remove()


def prepare(nodes, etcd):
    write_files(nodes, None, KAFKAS_TLS | SECRET)
    start(nodes)
    ask(nodes[0], "topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication-factor", 3)
    ask(nodes[0], "topic", "create", "large", "--config", LARGE_CONFIG)
    for node in nodes:
        with open(node.home / "server.properties", "a") as file:
            file.write(f"ringlog.store.next={etcd.url}\n")
        restart(nodes, node, node.program)


def mixed(nodes, etcd, upgraded):
    etcd.start()
    with Writer(nodes) as writer:
        for number in upgraded:
            restart(nodes, nodes[number - 1], RINGLOG)
        command([RINGLOG, "cluster", "move-store", "--bootstrap", nodes[0].bootstrap])
        writer.await_more()
        for node in nodes:
            restart(nodes, node, RINGLOG)


def waiting(nodes, etcd):
    upgrade_after_the_end(nodes, etcd)
    etcd.kill()
    etcd.flags = ()
    etcd.start()
    for node in nodes:
        node.await_ready()


def lost(nodes, etcd):
    upgrade_after_the_end(nodes, etcd)
    etcd.kill()
    for node in nodes:
        assert node.stop() == 0, node.tail()
    etcd.forget()
    etcd.flags = ()
    etcd.start()
    command([RINGLOG, "cluster", "restore-store", "--config", nodes[0].home / "server.properties", "--confirm"])
    start(nodes)


def upgrade_after_the_end(nodes, etcd):
    etcd.flags = SMALL_REQUESTS
    etcd.start()
    command(["timeout", "5", RINGLOG, "cluster", "move-store", "--bootstrap", nodes[0].bootstrap], check=False)
    for node in nodes:
        wait_until(lambda node=node: "the metadata log has ended" in node.output(), f"broker {node.number} to read the end")
    for node in nodes:
        node.kill()
        node.program = RINGLOG
        node.spawn()
        wait_until(lambda node=node: "waiting for the next store" in node.output(), f"broker {node.number} to wait")


def start(nodes):
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.await_ready()


def restart(nodes, node, program):
    assert node.stop() == 0, node.tail()
    node.program = program
    node.start()
    wait_until(lambda: all(map(is_in_sync, nodes)), f"all replicas after the restart of broker {node.number}")


def has_moved(nodes):
    status = ask(nodes[0], "cluster", "store")
    return status["settled"] and [broker["store"] for broker in status["brokers"]] == ["etcd"] * len(nodes)
