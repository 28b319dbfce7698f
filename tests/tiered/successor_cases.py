"""A quorum loses all disks, and is restored twice on the same machines. Then its old disks come back."""

from cluster import STEADY, Cluster
from restore_tools import Tools, await_topic
from suite import command, wait_until


def send(cluster, value):
    """One batch of a new idempotent producer."""
    command(["kcat", "-b", cluster.bootstrap, "-P", "-t", "orders", "-X", "enable.idempotence=true"], input=value.encode() + b"\n")


def values(cluster):
    return command(["kcat", "-b", cluster.bootstrap, "-C", "-t", "orders", "-e", "-q"])[1].split()


def replace_disks(cluster, label):
    """Keeps the old disks under this label."""
    cluster.kill_all()
    for node in cluster.nodes:
        node.data_dir.rename(node.home / label)


def run(t, store):
    place = store.fresh_folder("successor")
    cluster = Cluster("quorum", settings=STEADY | place.settings | {"ringlog.remote.upload.ms": "200"}, name="successor")
    t.keep(*cluster.nodes)
    with cluster:
        tools = Tools(cluster.bootstrap, place)

        def await_upload(end):
            wait_until(lambda: (manifest := place.manifest("orders")) and manifest["content"]["end"] == end, "the upload")

        ids = [tools.cluster_id()]
        tools.run("topic", "create", "orders", "-p", 1, "-r", 3, "-c", "remote.storage.enable=true", "-c", "min.insync.replicas=2")
        send(cluster, "first")
        await_upload(1)
        tools.await_backup(ids[0], "metadata", "orders")
        # The tail stays on the disks.
        cluster.kill_all()
        for node in cluster.nodes:
            node.settings["ringlog.remote.upload.ms"] = "3600000"
        cluster.start()
        send(cluster, "tail")
        replace_disks(cluster, "first")
        for node in cluster.nodes:
            node.settings["ringlog.remote.upload.ms"] = "200"

        def restore():
            cluster.start()
            ids.append(tools.cluster_id())
            tools.restore("--from-cluster", ids[0], "--yes", "--timeout-ms", 120_000)
            await_topic(cluster, "orders")

        with t.case("the same voters on new disks are another cluster, and can restore the old one"):
            restore()
            assert ids[1] != ids[0]
            assert all(f"cluster.id={ids[1]}\n" in (node.data_dir / "meta.properties").read_text() for node in cluster.nodes)
            assert values(cluster) == ["first"]
        send(cluster, "second")
        await_upload(2)
        replace_disks(cluster, "second")

        with t.case("an id that one voter is given holds for all; a second restore from one backup issues other producer ids"):
            cluster[3].settings["ringlog.cluster.id"] = "zz-third"
            restore()
            assert all("cluster.id=zz-third\n" in (node.data_dir / "meta.properties").read_text() for node in cluster.nodes)
            send(cluster, "third")
            assert values(cluster) == ["first", "second", "third"]
        replace_disks(cluster, "third")

        with t.case("the fenced cluster keeps its id, serves the records that only its disks have, and writes nothing"):
            before = place.list()
            for node in cluster.nodes:
                (node.home / "first").rename(node.data_dir)
            cluster.start()
            assert tools.cluster_id() == ids[0]
            assert values(cluster) == ["first", "tail"]
            assert place.list() == before
