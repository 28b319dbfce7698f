"""Leaders that recover from the bucket after an unclean election, and clusters that are restored from it."""

import json
import struct
import subprocess

from broker import RINGLOG
from cluster import STEADY, Cluster
from restore_tools import COMPACTED, SMALL, TIERED, Tools, await_topic, below, latest, same, started
from suite import command, wait_until
from wire import Wire, batch, record

NOT_LEADER = 6
PASSWORD = "a password of the test"
NEWEST = ["--newest-offsets"]


def run(t, store):
    place = store.fresh("restore")
    # Only the old cluster uses the place's own proxy after the disaster, so that its requests can be counted.
    old = Cluster("quorum", settings=STEADY | SMALL | place.settings | {"log.retention.ms": "-1"}, name="old")
    t.keep(*old.nodes)
    old.start()
    unclean_elections(t, old, place)
    lost_cluster(t, store, old, place)
    t.close()
    secured(t, store)
    t.close()
    pipeline(t, store)


def unclean_elections(t, cluster, place):
    tools = Tools(cluster[3].bootstrap, place)
    tools.run("topic", "create", "unclean", "--replica-assignment", "1:2", *TIERED, "-c", "min.insync.replicas=1")

    def stop(number):
        assert cluster[number].stop() == 0

    def elect(number):
        cluster[number].start()
        tools.run("cluster", "elect-leaders", "unclean", "--unclean")
        wait_until(lambda: cluster.metadata("unclean", of=cluster[number]).partitions["unclean", 0].leader == number, "the election")

    with t.case("an unclean leader behind the tiered end serves nothing without the bucket, then all uploaded records"):
        tools.write("unclean", 0, 10, "both")
        stop(2)
        tools.write("unclean", 0, 60, "first")
        tools.await_upload("unclean", 0, 50)
        written = tools.read("unclean")
        stop(1)
        with place.proxy.outage("GET", "manifest") as outage:
            elect(2)
            wait_until(lambda: outage.hits, "a request for the manifest")
            with Wire(cluster[2].address) as wire:
                assert wire.fetch("unclean", 0, 30)[0] == NOT_LEADER
                assert wire.produce("unclean", 0, batch([record(b"early")]))[0] == NOT_LEADER
        same(tools.read("unclean"), below(written, tools.manifest("unclean")["end"]), "the log of the second leader")

    with t.case("an unclean leader keeps a tail that continues the bucket, and gives up one that has diverged"):
        tools.write("unclean", 0, 500, "", size=1)  # less than a segment, so it is not uploaded
        stop(2)
        elect(1)
        same(tools.read("unclean"), written, "the log of the first leader")
        tools.write("unclean", 0, 60, "again")
        tools.await_upload("unclean", 0, 110)
        written = tools.read("unclean")
        stop(1)
        elect(2)
        same(tools.read("unclean"), below(written, tools.manifest("unclean")["end"]), "the log of the second leader")
        cluster[1].start()
        cluster.await_in_sync("unclean", replicas=2)


def fill(old, place):
    """Returns the records of each partition."""
    tools = Tools(old.bootstrap, place)
    wait_until(lambda: len(old.brokers()) == 3, "all brokers")
    tools.run("topic", "create", "orders", "-p", 3, *TIERED, "-c", "max.message.bytes=18000")
    tools.run("topic", "create", "ledger", "-p", 1, *TIERED)
    tools.run("topic", "create", "profiles", "-p", 1, *COMPACTED)
    tools.run("topic", "create", "plain", "-p", 2, "-c", "retention.ms=77000000")
    for partition in [0, 1]:
        tools.write("orders", partition, 100, f"order{partition}-")
    tools.write("profiles", 0, 100, "profile", keys=40)
    tools.write("plain", 0, 5, "plain")
    tools.client("transactions", "ledger")
    tools.client("commit", "billing", "orders", 20, 100, 0)
    tools.run("group", "reset-offsets", "workers", "--share", "--topic", "orders:0", "--to-offset", 17)
    tools.run("config", "set", "--broker", "default", "message.max.bytes=2000000")
    tools.run("config", "set", "--group", "billing", "consumer.session.timeout.ms=50000")
    tools.run("quota", "set", "--user", "alice", "producer_byte_rate=1234567")
    for topic, partition, end in [("orders", 0, 80), ("orders", 1, 80), ("ledger", 0, 4), ("profiles", 0, 80)]:
        tools.await_upload(topic, partition, end)
    tools.run("topic", "delete-records", "orders:1", "--before", 23)
    wait_until(lambda: tools.manifest("orders", 1)["log_start"] == 23, "the new log start in the manifest")
    cluster_id = tools.cluster_id()
    tools.await_backup(cluster_id, "metadata", "1234567")
    tools.await_backup(cluster_id, "offsets", "billing", "workers")
    return cluster_id, {key: tools.read(*key) for key in [("orders", 0), ("orders", 1), ("profiles", 0), ("unclean", 0)]}


def check_records(tools, written, ends):
    for key, records in written.items():
        view = latest if key[0] == "profiles" else dict
        same(view(tools.read(*key)), view(below(records, ends[key])), key)
    values = [value[:9] for _, value in tools.read("ledger").values()]
    assert values[:3] == ["committed", "x" * 9, "x" * 9] and "aborted" not in values, values


def lost_cluster(t, store, old, place):
    old_id, written = fill(old, place)
    old.kill_all()
    proxy = store.proxy()
    place.access |= {"ringlog.remote.endpoint": proxy.endpoint}
    new = Cluster("quorum", settings=STEADY | SMALL | place.settings, name="new")
    t.keep(*new.nodes)
    tools = Tools(new.start().bootstrap, place)
    new_id = tools.cluster_id()
    wait_until(lambda: place.get(f"{new_id}/owner.json"), "the new cluster's first write")
    ends = {key: tools.manifest(*key)["end"] for key in written}

    with t.case("a dry run tells the end of each partition and the losses, and changes nothing"):
        before = {key: place.get(key) for key in place.keys(rf"^{old_id}/.*(manifest|owner)\.json$")}
        plan = json.loads(tools.restore("--dry-run", "--json")[1])
        rows = {(row["topic"], row["partition"]): row for row in plan["partitions"]}
        assert all(rows[key]["end"] == end and rows[key]["last_record"] for key, end in ends.items()), rows
        assert (plan["from_cluster"], rows["orders", 1]["start"], rows["orders", 2]["end"]) == (old_id, 23, 0), plan
        assert "all records of topic plain" in tools.restore("--dry-run")[1]
        assert before == {key: place.get(key) for key in before} and tools.json("topic", "list") == []

    with t.case("a manifest of a newer release stops a restore, which can then leave out that topic"):
        [key] = place.keys(rf"^{old_id}/.*/ledger-.*manifest\.json$")
        place.put(key, before[key].replace(b'"version":1', b'"version":9'))
        assert "--without-topic ledger" in tools.refusal()
        assert 'no topic "legder"' in tools.refusal("--without-topic", "legder")
        with proxy.fail(403, "PUT", "/profiles-.*manifest", code="AccessDenied"):
            assert "the same command continues it" in tools.refusal("--without-topic", "ledger")
        assert "topic ledger, with the offsets" in tools.restore("--without-topic", "ledger", *NEWEST, "--timeout-ms", 120_000)[1]
        topics = tools.run("topic", "list")[1]
        assert "profiles" in topics and "ledger" not in topics, topics
        place.put(key, before[key])

    with t.case("a restore that was interrupted continues, and every uploaded record is at its offset"):
        result = json.loads(tools.restore("--json", *NEWEST, "--timeout-ms", 120_000)[1])["result"]
        assert result["kept"] and result["restored"] and result["serving"], result
        await_topic(new, "ledger")
        check_records(tools, written, ends)
        assert min(tools.read("orders", 1)) == 23
        new.await_in_sync("orders", "ledger", "profiles", "plain")

    with t.case("configs, quotas and offsets are back, and no offset is beyond its partition"):
        orders = tools.configs("--topic", "orders")
        assert "max.message.bytes 18000" in orders and " retention.ms -1" in orders, orders
        assert "retention.ms 77000000" in tools.configs("--topic", "plain")
        assert "message.max.bytes 2000000" in tools.configs("--broker", "default")
        assert "consumer.session.timeout.ms 50000" in tools.configs("--group", "billing")
        assert "1234567" in tools.run("quota", "list")[1]
        found = json.loads(tools.client("committed", "billing", "orders", 3))
        assert found == [[20, "note 0"], [ends["orders", 1], "note 1"], [0, "note 2"]], found
        assert "orders 0 17 " in " ".join(tools.run("group", "lag", "workers")[1].split())

    with t.case("a new producer with the id of an old one is not taken for it"), Wire(new[new.leader_of("orders", 1)].address) as wire:
        producer_id, epoch = struct.unpack_from(">qh", wait_until(lambda: wire.fetch("orders", 1, 30)[2], "old records"), 43)
        first = batch([record(b"v", key=b"k")], producer_id=producer_id, producer_epoch=epoch, base_sequence=0)
        assert wire.produce("orders", 1, first) == (0, ends["orders", 1])

    with t.case("restored partitions take new records, no transaction hangs, and a second run changes nothing"):
        for topic, partition in [("orders", 0), ("orders", 2), ("profiles", 0), ("ledger", 0)]:
            tools.write(topic, partition, 50, "new")
            records = tools.read(topic, partition)
            assert records[max(records)][1].startswith("new49."), topic
        assert tools.read("orders")[ends["orders", 0]][1].startswith("new0.")
        tools.client("commit", "billing", "orders", 30)
        again = json.loads(tools.restore("--json")[1])
        assert again["result"]["restored"] == 0 and any("repeats a restore" in note for note in again["notes"]), again
        assert json.loads(tools.client("committed", "billing", "orders", 1))[0][0] == 30
        tools.await_upload("orders", 0, ends["orders", 0] + 30)
        tools.await_upload("profiles", 0, ends["profiles", 0] + 30)

    with t.case("the old cluster comes back, and writes nothing"):
        requests = len(place.proxy.requests)
        marks = [len(node.output()) for node in old.nodes]
        old.start_all()
        stale = Tools(old.bootstrap, place)
        stale.run("topic", "create", "late", "-p", 1, *TIERED)
        stale.write("late", 0, 50, "late")
        wait_until(lambda: all("uploads are stopped" in node.output()[mark:] for node, mark in zip(old.nodes, marks, strict=True)), "the fence")
        assert {request.method for request in place.proxy.requests[requests:]} == {"GET"}
    old.kill_all()

    with t.case("a restored cluster is restored into one broker, which is killed during its download"):
        tools.await_backup(new_id, "metadata", "1234567")
        written = {key: tools.read(*key) for key in written}
        new.kill_all()
        broker = t.broker(SMALL | place.settings)
        tools = Tools(broker.bootstrap, place)
        own_id = tools.cluster_id()
        wait_until(lambda: place.get(f"{own_id}/owner.json"), "the broker's first write")
        said = tools.refusal()
        assert all(word in said for word in ["--from-cluster", old_id, new_id]), said
        line = [RINGLOG, "topic", "restore", *place.flags, "profiles", "--from-cluster", new_id, *tools.flags]
        with proxy.hang("GET", r"/profiles-.*\.log$", after=1) as hang, subprocess.Popen(line, stdout=subprocess.DEVNULL) as restoring:
            wait_until(lambda: hang.hits, "the download of the second segment")
            restoring.kill()
            broker.kill()
        broker.start()
        tools.restore("--from-cluster", new_id)
        ends = {key: tools.manifest(*key)["end"] for key in written}
        check_records(tools, written, ends)


def pipeline(t, store):
    """Groups read orders and write invoices. Only `cluster upload` uploads, and offsets are saved all the time."""
    place = store.fresh_folder("pipeline")
    broker, tools = started(t, place, SMALL | {"ringlog.remote.backup.ms": "100"})
    old_id = tools.cluster_id()
    for topic in ["orders", "invoices", "idle", "unused"]:
        tools.run("topic", "create", topic, "-p", 1, "-c", "remote.storage.enable=true")
    tools.write("idle", 0, 5, "idle", size=10)
    tools.write("orders", 0, 50, "order", size=10)
    tools.run("topic", "delete-records", "orders:0", "--before", 3)
    tools.run("cluster", "upload")

    def advance(group, offset, *more):
        tools.run("group", "reset-offsets", group, *more, "--topic", "orders:0", "--to-offset", offset)
        tools.await_backup(old_id, "offsets", f'"{group}":{{"orders":[{{"partition":0,"offset":{offset}')

    tools.write("invoices", 0, 10, "invoice", size=10)
    advance("billing", 10)
    advance("workers", 11, "--share")
    tools.run("cluster", "upload")
    ends = {key: place.get(key) for key in place.keys("/cluster/ends/")}
    tools.write("invoices", 0, 40, "lost", size=10)
    tools.run("topic", "create", "refunds", "-p", 1, "-c", "remote.storage.enable=true")
    tools.write("refunds", 0, 1, "lost", size=10)
    for offset in range(45, 51):
        advance("billing", offset)
    advance("workers", 50, "--share")
    advance("late", 50)
    tools.await_backup(old_id, "ends", "[50]", "/refunds-")
    broker.kill()
    broker, tools = started(t, place, SMALL)

    def plan(*words):
        return json.loads(tools.restore("--dry-run", "--json", *words)[1])

    with t.case("backups without log ends, as those of 0.7.0, move groups to the log start, unless the newest offsets are asked for"):
        # With the earlier ones, because the time that has passed decides which of them are thinned out.
        ends |= {key: place.get(key) for key in place.keys("/cluster/ends/")}
        for key in place.keys("/cluster/ends/"):
            place.delete(key)
        said, newest = tools.restore("--dry-run")[1], plan(*NEWEST)
        for key, body in ends.items():
            place.put(key, body)
        assert "groups billing, late, workers: moved back to the log start" in said, said
        assert not newest["rewound_groups"] and any("--newest-offsets" in loss for loss in newest["may_be_lost"]), newest

    with t.case("groups continue from before the first lost record, and idle or empty topics do not hold them back"):
        safe = plan()
        assert (safe["rewound_groups"], safe["offsets_held_back_by"]) == (["billing", "late", "workers"], "invoices-0"), safe
        assert f"moved back to those of {safe['offsets_time']}" in tools.restore("--timeout-ms", 120_000)[1]
        for group, offset in [("billing", 10), ("workers", 11), ("late", 3)]:
            assert f"orders 0 {offset} " in " ".join(tools.run("group", "lag", group)[1].split()), group


def secured(t, store):
    place = store.fresh_folder("restore")

    def start(settings):
        broker = t.broker(SMALL | settings | {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512", "ringlog.first.user": "admin", "ringlog.first.user.password": PASSWORD,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}, start=False)
        broker.settings["listeners"] = f"SASL_PLAINTEXT://{broker.bootstrap}"
        return broker.start()

    def login(broker, user):
        path = broker.home / f"{user}.properties"
        path.touch(0o600)
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\nsasl.password={PASSWORD}\n")
        return Tools(broker.bootstrap, place, path)

    old = start(place.settings | {"super.users": "User:admin"})
    tools = login(old, "admin")
    old_id = tools.cluster_id()

    with t.case("backups have ACLs and offsets but no secret, follow only changes, and the last five stay"):
        tools.run("user", "create", "alice", input=PASSWORD.encode())
        tools.run("topic", "create", "guarded", "-p", 1, *TIERED)
        tools.run("topic", "create", "plain", "-p", 1, "-c", "retention.ms=77000000")
        tools.write("guarded", 0, 50, "guarded")
        tools.run("acl", "add", "--allow-principal", "User:alice", "--consumer", "--topic", "guarded", "--group", "readers")
        tools.run("acl", "add", "--allow-principal", "User:alice", "--operation", "describe", "--cluster")
        tools.run("config", "set", "--broker", "default", "plugin.password=hush-hush")
        tools.run("consume", "guarded", "--to-end", "--group", "readers")
        for number in range(6):
            tools.run("config", "set", "--topic", "guarded", f"segment.ms={7_000_000 + number}")
            tools.await_backup(old_id, "metadata", str(7_000_000 + number))
        tools.await_backup(old_id, "offsets", "readers", '"offset":50')
        tools.await_upload("guarded", 0, 30)
        wait_until(lambda: len(place.keys("/cluster/metadata/")) == 5, "the deletion of old backups")
        bodies = [place.get(key) for key in place.keys("/cluster/metadata/")]
        assert len(set(bodies)) == 5 and not any(word in b"".join(bodies) for word in [b"hush-hush", b"salt", PASSWORD.encode()])

    # This topic is newer than the last backup that is left.
    kept = {key: place.get(key) for key in place.keys("/cluster/metadata/")}
    tools.run("topic", "create", "newest", "-p", 1, *TIERED)
    tools.write("newest", 0, 50, "newest")
    tools.await_upload("newest", 0, 30)
    written = {topic: tools.read(topic) for topic in ["guarded", "newest"]}
    old.kill()
    for key in set(place.keys("/cluster/metadata/")) - set(kept):
        place.put(key, b'{"version":1,"top')
    written = {topic: below(records, tools.manifest(topic)["end"]) for topic, records in written.items()}

    with t.case("a cluster with another bucket is refused"):
        elsewhere = start(store.fresh_folder("elsewhere").settings | {"super.users": "User:admin"})
        assert "another place" in login(elsewhere, "admin").refusal("--timeout-ms", 8000)
        assert place.json(f"{old_id}/owner.json")["generation"] == 0

    with t.case("ACLs are left out only on request: without an authorizer, and if all backups are damaged"):
        assert elsewhere.stop() == 0
        elsewhere.settings |= place.settings
        del elsewhere.settings["authorizer.class.name"], elsewhere.settings["super.users"]
        tools = login(elsewhere.start(), "admin")
        assert "no authorizer" in tools.refusal() and "no authorizer" in tools.refusal(topic="newest")
        tools.restore("--without-acls", "--dry-run", topic="guarded")
        assert json.loads(tools.restore("--without-acls", "--dry-run", "--json")[1])["acls"] == 0
        backups = {key: place.get(key) for key in place.keys("/cluster/metadata/")}
        for key in backups:
            place.put(key, b"{")
        assert "no config and no ACL" in tools.refusal()
        assert "all configs, quotas and ACLs" in tools.restore("--without-acls", "--dry-run")[1]
        for key, body in backups.items():
            place.put(key, body)
        elsewhere.remove()

    with t.case("an empty cluster with the id of the lost one leaves its backups alone"):
        before = set(place.keys("/cluster/"))
        twin = t.broker(SMALL | place.settings | {"ringlog.cluster.id": old_id})
        Tools(twin.bootstrap, place).run("topic", "create", "stray", "-p", 1, *TIERED)
        wait_until(lambda: "another cluster with the same id" in twin.output(), "the refusal to write backups")
        twin.remove()
        assert set(place.keys("/cluster/")) == before

    # This cluster serves a topic to everybody until it has the topic's ACLs.
    new = start(place.settings | {"allow.everyone.if.no.acl.found": "true", "super.users": "User:admin"})
    tools = login(new, "admin")
    new_id = tools.cluster_id()
    wait_until(lambda: place.get(f"{new_id}/owner.json"), "the new cluster's first write")

    with t.case("a topic that is newer than the backup is restored alone, and never over another topic"):
        tools.run("topic", "create", "newest")
        assert "already has topic newest" in tools.refusal(topic="newest")
        assert "nothing to restore" in tools.refusal(topic="unknown")
        tools.run("topic", "delete", "newest")
        assert "newer than the backup" in tools.restore(topic="newest")[1]
        same(tools.read("newest"), written["newest"], "newest")
        assert place.json(f"{old_id}/owner.json")["generation"] == 0

    with t.case("a single topic is restored only where its ACLs are in force"):
        said = tools.refusal(topic="guarded")
        assert "User:alice" in said and "--without-acls" in said, said
        rights = ["--allow-principal", "User:alice", "--operation", "read", "--operation", "describe", "--topic", "guarded"]
        tools.run("acl", "add", *rights)
        tools.restore("--dry-run", topic="guarded")
        tools.run("acl", "remove", *rights, "--yes")

    with t.case("a cluster with logins is restored, with its ACLs first and without its passwords"):
        for user in ["alice", "eve"]:
            tools.run("user", "create", user, input=PASSWORD.encode())
        tools.run("topic", "create", "plain", "-p", 1)
        said = tools.restore(*NEWEST)[1]
        assert "config retention.ms of topic plain" in said and "super.users" in said, said
        assert "passwords of users admin, alice" in said and "plugin.password" in said, said
        alice = login(new, "alice")
        same(alice.read("guarded"), written["guarded"], "guarded")
        assert f" {len(written['guarded'])} " in " ".join(alice.run("group", "lag", "readers")[1].split())
        assert command(["kcat", *login(new, "eve").flags, "-C", "-t", "guarded", "-e"], check=False)[0] != 0
        _, later = tools.run("cluster", "log")[1].split("topic guarded is created")
        assert not [line for line in later.splitlines() if "User:alice" in line and "guarded" in line], later
