"""The settings of tiered storage, the feature level that guards it, and the folders of deleted topics."""

import json
import struct

from broker import StartFailed
from cluster import Cluster
from s3 import SECRET_KEY
from shell import Shell
from suite import CACHE, wait_until
from wire import Wire, crc32c, int16, int32

FEATURE = "ringlog.remote.version"
TIERED = "-c remote.storage.enable=true -c internal.segment.bytes=20000 -c local.retention.bytes=1"
OLD_FOLDER = "old/topics/restored-AAAAAAAAAAAAAAAAAAAAAw"
INIT_PRODUCER_ID = 22
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
CLIENT_CASES = ["invalid combinations give INVALID_CONFIG at creation and at a change", "switching off needs remote.log.delete.on.disable",
                "the local limits of a broker stay within its other limits", "the bucket is described without its keys, and cannot be changed",
                "a restored topic keeps its folder, and no other topic gets it"]


def run(t, store):
    slips(t)
    one_broker(t, store.fresh("contract"))
    way_back(t, store.fresh_folder("contract"))
    three_brokers(t, store.fresh("contract"))


def refusal(broker):
    """The error output of a broker that must not start."""
    try:
        broker.start()
    except StartFailed as failure:
        return str(failure)
    raise AssertionError(f"the broker has started with {broker.settings}")


def level(shell):
    return next((row["finalized"] for row in shell.json("cluster features") if row["feature"] == FEATURE), None)


def orders(shell):
    """The number of deleted topics whose folders are not known to be empty."""
    return len(shell.json("topic list-deleted"))


def fill(shell, place, topic):
    """Writes until the first segments are in the bucket. Returns the topic's folder."""
    for _ in range(3):
        shell.produce(topic, 0, 150)
    wait_until(lambda: (manifest := place.manifest(topic)) and manifest["content"]["entries"], f"an upload of {topic}")
    return place.manifest_key(topic).removesuffix("0/manifest.json")


def sealed(manifest, generation, **changes):
    """A manifest as a restore leaves it."""
    content = manifest["content"] | changes | {"writer": {"generation": generation, "leader_epoch": 0}}
    text = json.dumps(content).encode()
    return b'{"version":%d,"crc32c":"%08x","content":%b}\n' % (manifest["version"], crc32c(text), text)


def new_producer_id(broker):
    with Wire(broker.address) as wire:
        _, error, producer_id, _ = struct.unpack(">ihqh", wire.call(INIT_PRODUCER_ID, 0, int16(-1) + int32(1000)))
    assert error == 0, error
    return producer_id


def slips(t):
    with t.case("a slip in the settings prevents the start, with its cause and without its secret"):
        url, endpoint = "ringlog.remote.url", "ringlog.remote.endpoint"
        keys = {endpoint: "http://127.0.0.1:1", "ringlog.remote.access.key": "id", "ringlog.remote.secret.key": "geheim"}
        for settings, cause in [
            ({"remote.log.storage.system.enable": "true"}, "needs ringlog.remote.url"),
            (keys | {url: "s3://b", "remote.log.storage.system.enable": "false"}, "Remove one of them"),
            ({url: "/mnt/old"}, "write file:///PATH"),
            (keys | {url: "s3://id:geheim@b"}, "must not contain keys"),
            (keys | {url: "s3://127.0.0.1:1/b"}, "belongs in ringlog.remote.endpoint"),
            (keys | {url: "s3://b", endpoint: "http://id:geheim@127.0.0.1:1"}, "must not have a user or a password"),
            (keys | {url: "s3://b", "ringlog.remote.secret.key": ""}, "needs credentials"),
        ]:
            broker = t.broker(settings, start=False)
            said = refusal(broker)
            broker.remove()
            assert cause in said and "geheim" not in said, said


def one_broker(t, place):
    broker = t.broker(place.settings | AUTHORIZER)
    shell = Shell(broker.bootstrap)

    with t.case("a folder that a restore has taken over outlives its old topic"):
        shell.text(f"topic create taken -p 1 {TIERED}")
        folder = fill(shell, place, "taken")
        manifest = place.manifest("taken")
        place.put(place.manifest_key("taken"), sealed(manifest, 1))
        before = place.list(folder).keys()
        shell.text("topic delete taken --yes")
        wait_until(lambda: not orders(shell), "the end of the order")
        assert place.list(folder).keys() >= before and place.manifest("taken")["content"]["entries"]
        assert "stay in the bucket" in broker.output()

    # Beyond the range in which a new cluster begins.
    least = 1 << 52
    restore = f"-p 1 -c remote.storage.enable=true -c ringlog.remote.restored=1,70,{least},{OLD_FOLDER}"
    with t.case("a restored topic continues its offsets and epochs, and producers get new ids"):
        empty = {"entries": [], "pages": [], "garbage": [], "leader_epochs": [], "log_start": 40, "end": 40}
        place.put(f"{OLD_FOLDER}/0/manifest.json", sealed(manifest, 1, **empty))
        # Each connection may reach another core, and each core keeps a block of ids.
        assert all(1 << 40 <= new_producer_id(broker) < least for _ in range(8))
        shell.text(f"topic create restored {restore}")
        assert all(least <= new_producer_id(broker) < 1 << 53 for _ in range(8))
        shell.produce("restored", 0, 1)
        with Wire(broker.address) as wire:
            error, _, records = wire.fetch("restored", 0, 40)
        assert (error, *struct.unpack_from(">q4xi", records)) == (0, 40, 70), (error, records[:20])

    t.program([CACHE / "python/bin/python", "contract_client.py", broker.bootstrap, SECRET_KEY], label="confluent:", expect=CLIENT_CASES)

    with t.case("a copy of a restored topic has a folder of its own"):
        shell.text("copy restored copied")
        assert "ringlog.remote.restored" not in shell.text("config describe --topic copied")

    with t.case("the deletion of a restored topic empties the old folder"):
        shell.text("topic delete restored --yes")
        wait_until(lambda: not orders(shell), "the end of the order")
        assert not place.list(f"{OLD_FOLDER}/")

    with t.case("a restore needs ALTER on the cluster"):
        shell.text("acl add --allow-principal User:ANONYMOUS --operation create --cluster")
        assert "ALTER on the cluster" in shell.refused(f"topic create again {restore}")
        shell.text(f"topic create again -p 1 {TIERED}")

    with t.case("the log has no key"):
        assert SECRET_KEY not in broker.output().replace(broker.home.name, "").replace(place.url, "")


def way_back(t, place):
    broker = t.broker(place.settings)
    shell = Shell(broker.bootstrap)

    def without_bucket():
        broker.stop()
        broker.settings = {}

    def with_bucket():
        broker.stop()
        broker.settings = place.settings
        broker.start()

    with t.case("a cluster that has tiered no topic can give up its bucket"):
        shell.text("topic create plain -p 1")
        assert level(shell) is None
        without_bucket()
        broker.start()
        assert "Set ringlog.remote.url" in shell.refused(f"topic create t -p 1 {TIERED}")

    with t.case("a cluster that tiers starts only with its bucket, until the topics and the feature are gone"):
        with_bucket()
        shell.text(f"topic create t -p 1 {TIERED}")
        folder = fill(shell, place, "t")
        assert level(shell) == 1
        disable = f"cluster features --set {FEATURE}=0 --downgrade safe"
        assert "Topic t is tiered" in shell.refused(disable)
        without_bucket()
        assert "each broker needs ringlog.remote.url" in refusal(broker)
        with_bucket()
        shell.text("topic delete t --yes")
        wait_until(lambda: not orders(shell), "the end of the order")
        assert not place.list(folder)
        shell.text(disable)
        without_bucket()
        broker.start()


def three_brokers(t, place):
    cluster = Cluster("quorum", settings=place.settings | {"ringlog.remote.keep.deleted.ms": "86400000"}, name="contract")
    t.keep(*cluster.nodes)
    del cluster[3].settings["ringlog.remote.url"]
    with cluster:
        shell = Shell(cluster.bootstrap)

        with t.case("the first tiered topic waits until every broker has the bucket"):
            said = shell.refused(f"topic create t -p 1 {TIERED}")
            # The third broker may be the controller.
            assert "without tiered storage: 3" in said or "disabled in the broker" in said, said
            cluster[3].settings |= place.settings
            cluster[3].restart()
            wait_until(lambda: shell.run(f"topic create t -p 1 -r 3 {TIERED}")[0] == 0, "the creation")

        with t.case("a topic that is deleted on three brokers comes back with its replicas"):
            shell.text(f"topic create undone -p 1 -r 3 {TIERED}")
            fill(shell, place, "undone")
            shell.text("cluster upload")
            shell.text("topic delete undone --yes")
            wait_until(lambda: shell.run("topic restore", *place.flags, "undone", "--dry-run")[0] == 0, "all brokers to know the deletion")
            shell.text("topic restore", *place.flags, "undone")
            cluster.await_in_sync("undone")
            shell.produce("undone", 0, 1)
            assert len(shell.text("consume undone --from earliest --to-end").splitlines()) == 451

        with t.case("topics are purged while the bucket is away, and a new controller empties their folders"):
            shell.text("topic create compacted -p 1 -r 3 -c cleanup.policy=compact")
            shell.text("produce compacted -K :", input=b"k:v\n")
            wait_until(lambda: place.keys(r"/topics/compacted-.*\.log$"), "the backup")
            folders = [fill(shell, place, "t"), place.manifest_key("compacted").removesuffix("0/manifest.json")]
            with place.proxy.outage():
                shell.text("topic delete t compacted --yes")
                shell.text(f"topic create t -p 1 -r 3 {TIERED}")
                wait_until(lambda: orders(shell) == 2, "the kept topics")
                for topic in ["t", "compacted"]:
                    shell.text(f"topic purge {topic} --yes")
                controller = cluster[cluster.controller()]
                controller.kill()
                controller.start()
                assert all(place.list(folder) for folder in folders)
            wait_until(lambda: not orders(shell), "the end of the orders")
            assert not any(place.list(folder) for folder in folders), place.list()
            assert fill(shell, place, "t") not in folders
            assert len(shell.text("consume t --from earliest --to-end").splitlines()) == 450

        with t.case("the only replica of a tiered partition loses its disk, and continues after the uploaded records"):
            shell.text(f"topic create single -p 1 -r 1 {TIERED} -c unclean.leader.election.enable=true")
            fill(shell, place, "single")
            node = cluster[cluster.leader_of("single")]
            node.kill()
            node.empty_disk()
            node.start()
            uploaded = place.manifest("single")["content"]["end"]
            shell.produce("single", 0, 1)
            assert len(shell.text("consume single --from earliest --to-end").splitlines()) > uploaded
