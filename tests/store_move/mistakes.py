"""An operator names wrong addresses for a move, and loses the next store just after it."""

import json

import store as stores
from broker import RINGLOG
from manual import Reader, marked_blocks
from moving import SECRET, TESTS, Moving
from suite import command, wait_until

BLOCKS = marked_blocks((TESTS.parent / "docs/operate/disaster-recovery.md").read_text())


def prepare(cluster, url):
    for node in cluster.nodes:
        cluster.restart(node, {"ringlog.store.next": url})


def assert_refused(cluster, words):
    before = cluster.ask("cluster", "store")["store"]
    for flags in ["--dry-run"], []:
        code, _, err = cluster.run("cluster", "move-store", *flags, check=False)
        assert code == 1 and words in err, err
    assert cluster.ask("cluster", "store")["store"] == before


def restore_store(node, *flags):
    """Runs the command with the broker's configuration as a file. Returns the exit code, the output and the errors."""
    file = node.home / "server.properties"
    settings = {"node.id": node.id, "log.dirs": node.data_dir, "ringlog.store": node.cluster.store_url, **node.settings}
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return command([RINGLOG, "cluster", "restore-store", "--config", file, *flags], check=False)


def topics(cluster):
    return {line.split()[0] for line in cluster.run("topic", "list")[1].splitlines()[1:]}


def produce(cluster):
    """One record for each partition, in its present leader epoch."""
    for partition in range(3):
        command([RINGLOG, "produce", "ledger", "--partition", str(partition), "--bootstrap", cluster.bootstrap], input=b"record\n")


def lose_and_restore(cluster, lost, empty, setting):
    """`setting` gives the brokers the address of the `empty` store."""
    cluster.create_topic(f"only-in-{lost.scheme}", 1)
    before = topics(cluster)
    first = cluster[1]
    assert first.stop() == 0, first.tail()
    cluster[2].restart()
    lost.kill()
    setting(empty.url)
    code, _, err = restore_store(first, "--confirm")
    assert code != 0 and "broker 2 runs at" in err, err
    cluster.stop_all()
    newest = max(cluster.nodes, key=lambda node: json.loads(restore_store(node, "--json")[1])["end_offset"])
    assert f"done: {empty.scheme} has this metadata" in Reader(newest.home, BLOCKS, {}).paste("restore-store")
    code, _, err = restore_store(newest, "--confirm")
    assert code != 0 and "the store has metadata of this cluster" in err, err
    cluster.start_all()
    cluster.await_store(empty.scheme)
    cluster.await_in_sync("ledger")
    assert topics(cluster) == before


def run(t, cleanup):
    def started(kind):
        store = stores.make(kind, 1, "127.0.0.1")
        cleanup.callback(store.remove)
        return store.start()

    cluster = Moving("quorum", settings=SECRET)
    cluster.url = cluster.quorum_url()
    t.keep(*cluster.nodes)
    cleanup.enter_context(cluster)
    cluster.create_topic("ledger", 3)
    for kind in ["etcd", "zookeeper"]:
        one, other = started(kind), started(kind)
        with t.case(f"two servers of {kind} that are no cluster are refused"):
            prepare(cluster, f"{one.url},127.0.0.1:{other.ports[0]}")
            assert_refused(cluster, "leads to another store")
        with t.case(f"{kind} is lost after the move, and restore-store writes the metadata to another one"):
            prepare(cluster, one.url)
            cluster.run("cluster", "move-store")
            cluster.await_store(kind)
            kept = [[entry.name.split("-")[0] for entry in (node.data_dir / "ringlog-kept").iterdir()] for node in cluster.nodes]
            assert all("image" in names and "log" in names for names in kept), kept
            lose_and_restore(cluster, one, other, lambda url: [node.settings.update({"ringlog.store.next": url}) for node in cluster.nodes])
            cluster.url = other.url
    with t.case("a voter's address with another host is refused"):
        for node in cluster.nodes:
            node.settings["ringlog.control.listener"] = f"127.0.0.1:{cluster.quorum_ports[node.id]}"
        prepare(cluster, cluster.quorum_url().replace("2@127.0.0.1", "2@127.0.0.2"))
        assert_refused(cluster, "voter 2 does not answer at 127.0.0.2")
    with t.case("a restore from a copy that lacks later metadata needs --force"):
        for node in cluster.nodes:
            del node.settings["ringlog.store.next"], node.settings["ringlog.cluster.secret"]
        for node in 3 * [cluster[2], cluster[3]]:
            cluster.restart(node, {})
            produce(cluster)
        position = cluster[1].data_dir / "metadata.store"
        before = position.read_text()
        cluster.create_topic("given-up", 1)
        wait_until(lambda: position.read_text() != before, "broker 1 to record its position")
        cluster.kill_all()
        other.kill()
        other.forget()
        other.start()
        code, _, err = restore_store(cluster[1], "--confirm")
        assert code != 0 and "which its copy lacks" in err, err
        assert restore_store(cluster[1], "--confirm", "--force")[0] == 0
        cluster.start_all()
        cluster.await_in_sync("ledger")
        assert "given-up" not in topics(cluster)
        produce(cluster)
        assert len(cluster.run("consume", "ledger", "--from", "0", "-e")[1].splitlines()) == 3 * 7
