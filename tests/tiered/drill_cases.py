"""Drills beside a cluster that runs, and restores of topics that have had the same name."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

from broker import RINGLOG
from cluster import STEADY, Cluster
from restore_tools import COMPACTED, SMALL, TIERED, Tools, same, started
from suite import wait_until
from terminal import Terminal

READ_ONLY = {"ringlog.remote.read.only": "true"}
EAGER = {"ringlog.remote.upload.ms": "300"}


def run(t, store):
    drill(t, store)
    t.close()
    namesakes(t, store)


def contents(place):
    return {key: place.get(key) for key in place.list()}


def drill(t, store):
    place = store.fresh("drill")
    source, old = started(t, place, SMALL | EAGER)
    old_id = old.cluster_id()
    for topic, configs in [("orders", [*TIERED, "-p", 2]), ("profiles", [*COMPACTED, "-p", 1, "-c", "min.compaction.lag.ms=86400000"])]:
        old.run("topic", "create", topic, *configs)
        old.write(topic, 0, 50, topic, keys=50)
    old.client("commit", "billing", "orders", 20)
    for topic in ["orders", "profiles"]:
        old.await_upload(topic, 0, 50)
    old.await_backup(old_id, "metadata", "profiles")
    old.await_backup(old_id, "offsets", "billing")
    old.await_backup(old_id, "uploads", "/orders-", "/profiles-")
    wait_until(lambda: all(old.manifest(topic)["sweep_at"] is None for topic in ["orders", "profiles"]), "the end of the source's work")
    # A producer may have taken a new block of ids, and the backup of that change waits for its interval.
    old.run("cluster", "upload")
    written = {topic: old.read(topic) for topic in ["orders", "profiles"]}
    # Only the source uses the place's own proxy.
    proxy = store.proxy()
    place.access |= {"ringlog.remote.endpoint": proxy.endpoint}
    before, mark = contents(place), len(source.output())
    if t.pace == "quick":
        cluster, (broker, tools) = None, started(t, place, SMALL | EAGER | READ_ONLY)
    else:
        cluster = Cluster("quorum", settings=STEADY | SMALL | EAGER | place.settings | READ_ONLY, name="drill")
        t.keep(*cluster.nodes)
        tools = Tools(cluster.start().bootstrap, place)
        wait_until(lambda: len(cluster.brokers()) == 3, "all brokers")

    with t.case("a drill restores records and offsets, takes new records, and only reads the bucket"):
        assert "pass --drill" in tools.refusal()
        plan = json.loads(tools.restore("--drill", "--json", "-r", 3 if cluster else 1, "--timeout-ms", 120_000)[1])
        assert plan["drill"] and plan["result"]["serving"] and not any("may still run" in note for note in plan["notes"]), plan
        if cluster:
            cluster.await_in_sync("orders", "profiles")
        for topic, records in written.items():
            same(tools.read(topic), records, topic)
            tools.write(topic, 0, 50, "drill")
            assert tools.read(topic)[50][1].startswith("drill0.")
        assert json.loads(tools.client("committed", "billing", "orders", 1)) == [[20, "note 0"]]
        tools.run("topic", "delete", "profiles")
        assert not tools.json("topic", "list-deleted")
        wait_until(lambda: tools.run("cluster", "health", check=False)[0] == 0, "a healthy cluster")
        assert contents(place) == before and not proxy.writes(), proxy.writes()

    with t.case("the source goes on uploading and deleting, and the drill follows its log start"):
        old.write("orders", 0, 30, "later")
        old.await_upload("orders", 0, 80)
        old.run("topic", "delete-records", "orders:0", "--before", 30)
        wait_until(lambda: tools.client("earliest", "orders").strip() == "30", "the new log start in the drill")
        assert tools.read("orders")[50][1].startswith("drill0.")
        assert not re.search("WARN|ERROR", source.output(mark)), source.tail(mark)
    cluster.kill_all() if cluster else broker.kill()

    with t.case("a drill fails if it cannot check its logs"):
        cut_off = store.proxy()
        broker, tools = started(t, place, SMALL | READ_ONLY | {"ringlog.remote.endpoint": cut_off.endpoint})
        with cut_off.outage():
            code, out, said = tools.restore("--drill", "--timeout-ms", 6000, check=False)
        assert code == 1 and "which the drill could not check" in out, (out, said)
        broker.kill()

    with t.case("a drill names damage that it cannot repair, and fails"):
        [key] = place.keys(r"/profiles-.*manifest\.json$")
        sound = place.flip(key)
        broker, tools = started(t, place, SMALL | EAGER | READ_ONLY)
        code, out, _ = tools.restore("--drill", "--timeout-ms", 120_000, check=False)
        place.put(key, sound)
        assert code == 1 and f"{key} is damaged" in out and "not restored: topic profiles" in out, out
        assert max(tools.read("orders")) == 79

    with t.case("the topics of a drill leave the source alone, also after its brokers may write"):
        assert broker.stop() == 0
        del broker.settings["ringlog.remote.read.only"]
        broker.start()
        tools.write("orders", 0, 50, "drill")
        tools.run("topic", "create", "own", "-p", 1, *TIERED)
        tools.write("own", 0, 50, "own")
        tools.await_upload("own", 0, 50)
        assert "already has topic orders" in tools.refusal()
        tools.run("topic", "delete", "orders", "own")
        wait_until(lambda: not tools.json("topic", "list-deleted"), "the purge")
        assert not proxy.writes(old_id) and max(old.read("orders")) == 79

    with t.case("a real restore says that the old cluster has just written, and asks on a terminal"), Terminal() as terminal:
        assert "may write to the bucket" in tools.refusal("--drill")
        said = tools.restore("--dry-run")[1]
        assert "may still run" in said and "will be given again" in said, said
        terminal.start([RINGLOG, "cluster", "restore", *place.flags, *tools.flags])
        assert "This fences it for good" in terminal.shows("[y/N]")
        terminal.type("n")
        assert terminal.end()[0] == 1 and place.json(f"{old_id}/owner.json")["generation"] == 0

    with t.case("a restore waits for brokers that have not checked their bucket yet"), ThreadPoolExecutor() as pool:
        slow = store.proxy()
        with slow.hang():
            tools = Tools(t.broker(place.settings | SMALL | {"ringlog.remote.endpoint": slow.endpoint}).bootstrap, place)
            owner = f"{tools.cluster_id()}/owner.json"
            restore = pool.submit(tools.restore, "--from-cluster", old_id, "--dry-run", "--timeout-ms", 120_000)
            wait_until(lambda: restore.done() or proxy.count("GET", owner) > 1, "the command to look twice")
        assert "orders" in restore.result()[1]


def namesakes(t, store):
    place = store.fresh_folder("namesakes")
    broker, tools = started(t, place, SMALL | EAGER)
    old_id = tools.cluster_id()
    ids, kept = [], {}
    for label, count in [("first", 30), ("second", 40)]:
        if ids:
            tools.run("topic", "delete", "orders")
            wait_until(lambda: not place.keys("/topics/"), "the purge")
        tools.run("topic", "create", "orders", "-p", 1, *TIERED)
        tools.write("orders", 0, count, label)
        tools.await_upload("orders", 0, count)
        ids.append(place.manifest_key("orders").split("/")[2][-22:])
        tools.await_backup(old_id, "metadata", f'"folder":"{old_id}/topics/orders-{ids[-1]}"')
        if not kept:
            tools.client("commit", "billing", "orders", 20)
            tools.run("cluster", "upload")
            kept = contents(place)
    broker.kill()
    # As if the cluster was lost before its next backup of the offsets.
    for key in set(place.keys("/cluster/offsets/")) - set(kept):
        place.delete(key)
    for key in filter(re.compile("/cluster/").search, kept):
        place.put(key, kept[key])
    broker, tools = started(t, place, SMALL)

    with t.case("a group does not get its offset in a deleted topic of the same name, also from a backup without folders"):
        [key] = place.keys("/cluster/offsets/")
        saved = place.json(key)
        for body in [kept[key], json.dumps({name: saved[name] for name in ["version", "is_of_share_groups", "groups"]}).encode()]:
            place.put(key, body)
            plan = json.loads(tools.restore("--dry-run", "--json")[1])
            assert plan["groups"] == 0 and any("another topic of that name" in loss for loss in plan["may_be_lost"]), plan
        place.put(key, kept[key])

    with t.case("two topics of one name are both shown, and the chosen one is restored with its offsets"):
        for key, body in kept.items():
            if "/topics/" in key:
                place.put(key, body)
        # Without these, the deletion is unknown.
        for key in set(place.keys("/cluster/metadata/")) - set(kept):
            place.delete(key)
        said = tools.refusal()
        assert all(word in said for word in ["--topic-id", f"{ids[0]} (30 offsets", f"{ids[1]} (40 offsets"]), said
        assert "--topic-id" in tools.refusal("--topic-id", ids[0], "--topic-id", ids[1])
        assert "no topic to restore has the id" in tools.refusal("--topic-id", "unknown")
        assert ids[0] in tools.restore("--topic-id", ids[1], "--dry-run")[1]
        assert ids[1] in tools.restore("--topic-id", ids[0], "--timeout-ms", 120_000)[1]
        records = tools.read("orders")
        assert len(records) == 30 and records[0][1].startswith("first0."), len(records)
        assert json.loads(tools.client("committed", "billing", "orders", 1)) == [[20, "note 0"]]
