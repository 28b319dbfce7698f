"""Brokers that must not join the cluster, or must not start. The message must tell the operator what to do."""

import re
import socket
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from broker import READY, StartFailed, free_port
from cluster import STEADY, Cluster
from suite import TIMEOUT_SECONDS, wait_until
from wire import Wire, batch, record


def refused(node, *, says, data_dir=None, node_id=None, store=None, more=()):
    """Starts another process like this node. It must end by itself, soon, with a message that matches these regular expressions."""
    command = node.ringlog_command(data_dir=data_dir, port=free_port(), admin_port=free_port(), node_id=node_id, store=store, more=more)
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_SECONDS)
        said, code = done.stdout.decode(errors="replace"), done.returncode
    except subprocess.TimeoutExpired as late:
        raise AssertionError(f"still running after {TIMEOUT_SECONDS} s: {' '.join(command)}\n"
                             f"{(late.stdout or b'').decode(errors='replace')[-800:]}") from None
    assert code != 0, f"accepted: {said[-800:]}"
    assert "panicked" not in said, said[-800:]
    for words in says:
        assert re.search(words, said, re.I), f"the message does not say {words!r}: {said[-800:]}"


def kept_out(node, data_dir, store, says, more=()):
    """The voters reject this broker. It must repeat the reason in its log and never become ready."""
    command = node.ringlog_command(data_dir=data_dir, node_id=4, port=free_port(), admin_port=free_port(), store=store, more=more)
    output = node.home / "kept-out.txt"
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=open(output, "wb"), stderr=subprocess.STDOUT)
    try:
        wait_until(lambda: says in output.read_text(errors="replace"), f"it to say {says!r}")
        time.sleep(3)
        said = output.read_text(errors="replace")
        assert READY not in said and "panicked" not in said, said[-800:]
    finally:
        process.kill()
        process.wait()


def start_refused(node, says):
    """Starts the node itself, which must not become ready."""
    try:
        node.start()
    except StartFailed as failed:
        said = str(failed)
    else:
        node.kill()
        raise AssertionError(f"accepted: {node.tail()}")
    assert "panicked" not in said and "not ready after" not in said, said[-800:]
    for words in says:
        assert re.search(words, said, re.I), f"the message does not say {words!r}: {said[-800:]}"


def control_port(node):
    """The port on which the broker listens for other brokers only."""
    sockets = set(node.open_files().values())
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    ports = {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}
    [port] = ports - {node.port, node.admin_port}
    return port


def answer_to_stranger(node, api_key, body=b""):
    """The bytes that the control listener sends to a client that has proved nothing."""
    with socket.create_connection((node.host, control_port(node)), TIMEOUT_SECONDS) as connection:
        request = struct.pack(">hhih", api_key, 0, 1, -1) + body
        connection.sendall(struct.pack(">i", len(request)) + request)
        return connection.recv(4)


# For a quorum. The others keep one in their store.
SECRET = {"ringlog.cluster.secret": "known to three brokers"}


def produce(cluster, topic):
    leader = cluster[cluster.leader_of(topic)]
    with Wire(leader.address) as wire:
        error, _ = wire.produce(topic, 0, batch([record(b"kept")]))
    assert error == 0, f"produce: error {error}"


def run(t, kind):
    secret = SECRET if kind == "quorum" else {}
    with Cluster(kind, members=1, settings={**STEADY, **secret}, name=f"bad-{kind}") as cluster:
        home = Path(tempfile.mkdtemp(dir=cluster[1].home))
        cluster.create_topic("kept", 1)
        produce(cluster, "kept")

        with t.case(f"{kind}: a stranger at the control listener"):
            api_versions, vote, between_brokers = 18, 52, 32000
            if kind == "quorum":  # the others have no Kafka API there
                assert answer_to_stranger(cluster[1], api_versions), "everybody may ask for the versions"
            assert not answer_to_stranger(cluster[1], vote)
            assert not answer_to_stranger(cluster[1], between_brokers, b"{}")

        with t.case(f"{kind}: a broker id in use"):
            # a voter is identified by its address, which the other process uses; elsewhere the registry knows the owner of the id
            says = ["control listener", "in use"] if kind == "quorum" else [r"\b2\b", "broker", "registered already"]
            refused(cluster[2], data_dir=home / "taken", says=says)
            cluster.await_in_sync("kept")

        with t.case(f"{kind}: two stores at once"):
            other = "zookeeper://127.0.0.1:2181" if kind == "etcd" else "etcd://127.0.0.1:2379"
            refused(cluster[1], node_id=4, data_dir=home / "two", store=f"{cluster.store_url},{other}", says=["ringlog.store", "two stores"])

        with t.case(f"{kind}: a data directory of another store"):
            embedded = home / "embedded"
            alone = subprocess.Popen(cluster[1].ringlog_command(data_dir=embedded, port=free_port(), admin_port=free_port(),
                                                                node_id=4, store="embedded"),
                                     stdin=subprocess.DEVNULL, stdout=open(home / "embedded.txt", "wb"), stderr=subprocess.STDOUT)
            try:
                wait_until(lambda: READY in (home / "embedded.txt").read_text() or alone.poll() is not None, "a single broker")
                assert alone.poll() is None, (home / "embedded.txt").read_text()
            finally:
                alone.terminate()
                alone.wait(TIMEOUT_SECONDS)
            refused(cluster[1], node_id=4, data_dir=embedded, says=["embedded", "store|cluster"])
            cluster[3].stop()
            refused(cluster[3], data_dir=cluster[3].data_dir, store="embedded", says=["embedded|" + kind, "store|cluster"])
            cluster[3].start()

        with t.case(f"{kind}: a broker of another cluster"):
            with Cluster(kind, members=1, settings=secret, name=f"other-{kind}") as other:
                cluster[3].stop()
                other[3].stop()
                # its data directory belongs to one cluster, its store to the other
                if kind == "quorum":
                    identity = re.search(r"^cluster.id=.*", (cluster[3].data_dir / "meta.properties").read_text(), re.M)[0]
                    newcomer = home / "newcomer"
                    newcomer.mkdir()
                    (newcomer / "meta.properties").write_text(f"version=1\n{identity}\nnode.id=4\n")
                    kept_out(cluster[3], newcomer, other.store_url, says="another cluster id")
                else:
                    refused(cluster[3], data_dir=cluster[3].data_dir, store=other.store_url, says=["cluster"])
            cluster[3].start()
            cluster.await_in_sync("kept")

        if cluster.store:
            external(t, kind, cluster, home)
        else:
            with t.case(f"{kind}: a broker with another secret"):
                newcomer = home / "other-secret"
                more = ["--set", "ringlog.cluster.secret=known to nobody else"]
                kept_out(cluster[3], newcomer, cluster.store_url, says="ringlog.cluster.secret", more=more)


def followed(node):
    """The offset in the store that the broker has recorded as applied."""
    return int(re.search(r"^end=(\d+)", (node.data_dir / "metadata.store").read_text(), re.M)[1])


def external(t, kind, cluster, home):
    store = cluster.store
    with t.case(f"{kind}: an empty store for brokers that have data"):
        backup = home / "good"
        cluster.stop_all()
        store.kill()
        store.save(backup)
        store.forget()
        store.start()
        start_refused(cluster[1], says=["cluster|store", "empty|lost|another|no |not |behind|backup"])
        store.kill()
        store.restore(backup)
        store.start()
        cluster.start_all()
        cluster.await_in_sync("kept")

    with t.case(f"{kind}: a store restored from an old backup"):
        old = home / "old"
        cluster.stop_all()
        store.kill()
        store.save(old)
        store.start()
        cluster.start_all()
        before = followed(cluster[1])
        cluster.create_topic("made-after-the-backup", 3)
        wait_until(lambda: followed(cluster[1]) > before, "broker 1 to record its offset in the store")
        cluster.stop_all()
        store.kill()
        new = home / "new"
        store.save(new)
        store.restore(old)
        store.start()
        start_refused(cluster[1], says=["backup|older|behind|ahead|restored|offset"])
        # then restore the old content
        store.kill()
        store.restore(new)
        store.start()
        cluster.start_all()
        cluster.await_in_sync("kept", "made-after-the-backup")
