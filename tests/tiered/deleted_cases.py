"""Deleted topics, which the bucket keeps until they are restored, purged or expired."""

import json

from contract_cases import sealed
from restore_tools import COMPACTED, SMALL, TIERED, same, started
from suite import wait_until

DAY = {"ringlog.remote.keep.deleted.ms": "86400000", "ringlog.remote.upload.ms": "300"}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}


def run(t, store):
    place = store.fresh_folder("deleted")
    broker, tools = started(t, place, SMALL | DAY)
    restores(t, tools)
    namesakes(t, broker, tools)
    lost_cluster(t, broker, tools)


def deleted(tools, *name):
    return tools.json("topic", "list-deleted", *name)


def refusal(tools, *words):
    ended, _, said = tools.run(*words, check=False)
    assert ended == 1, (ended, said)
    return said


def uploaded(tools, topic, label, *configs):
    """Creates a topic with 30 uploaded records in partition 0, and returns these."""
    tools.run("topic", "create", topic, *configs)
    tools.write(topic, 0, 30, label, keys=30)
    tools.run("cluster", "upload")
    return tools.read(topic)


def await_purge(tools, topic):
    wait_until(lambda: topic["id"] not in [row["id"] for row in deleted(tools)], "the end of the purge")
    assert not tools.place.list(topic["folder"])


def restores(t, tools):
    place = tools.place

    with t.case("a deleted topic comes back with its configs, partitions and offsets, and takes new records"):
        written = {"orders": uploaded(tools, "orders", "first", "-p", 3, *TIERED, "-c", "retention.ms=77000000"),
                   "profiles": uploaded(tools, "profiles", "profile", "-p", 1, *COMPACTED)}
        tools.run("topic", "create", "plain", "-p", 1)
        said = tools.run("topic", "delete", "orders", "profiles", "plain")[1]
        assert said.count("The bucket keeps its uploaded records for 1 d") == 2 and said.strip().endswith("deleted topic plain"), said
        wait_until(lambda: [row["topic"] for row in deleted(tools)] == ["orders", "profiles"], "the sweep of the plain topic")
        assert "keeps no deleted topic" in tools.refusal(topic="plain")
        tools.restore("--dry-run", topic="orders")
        assert [row["state"] for row in deleted(tools)] == ["kept", "kept"]
        for topic, records in written.items():
            tools.restore(topic=topic)
            same(tools.read(topic), records, topic)
        assert not deleted(tools) and "retention.ms 77000000" in tools.configs("--topic", "orders")
        assert len(tools.json("topic", "offsets", "orders")) == 3
        tools.write("orders", 0, 10, "second")
        records = tools.read("orders")
        assert records[30][1].startswith("second0."), records.keys()

    with t.case("after a second deletion, a restore has the later records too, and repairs a lost manifest"):
        tools.await_upload("orders", 0, 40)
        assert tools.json("topic", "delete", "orders") == {"deleted": ["orders"], "kept_ms": {"orders": 86_400_000}}
        place.delete(place.manifest_key("orders"))
        assert "damaged:" in tools.restore(topic="orders")[1]
        same(tools.read("orders"), records, "orders")
        place.verify()

    with t.case("a deleted topic that another cluster has taken over comes back only on request"):
        tools.run("topic", "delete", "profiles")
        place.put(place.manifest_key("profiles"), sealed(place.manifest("profiles"), 9))
        assert "another cluster may be using them" in tools.refusal(topic="profiles")
        tools.restore(f"--from-cluster={tools.cluster_id()}", topic="profiles")
        same(tools.read("profiles"), written["profiles"], "profiles")


def namesakes(t, broker, tools):
    with t.case("a restore refuses a name that is taken or ambiguous, and an empty namesake does not count"):
        first = tools.read("orders")
        tools.run("topic", "delete", "orders")
        tools.run("topic", "create", "orders", "-p", 1, *TIERED)
        assert "has a new topic orders" in tools.refusal(topic="orders")
        tools.run("topic", "delete", "orders")
        tools.restore("--dry-run", topic="orders")
        uploaded(tools, "orders", "other", "-p", 1, *TIERED)
        tools.run("topic", "delete", "orders")
        broker.restart()
        old, empty, other = deleted(tools, "orders")
        said = tools.refusal(topic="orders")
        assert all(word in said for word in ["--topic-id", old["id"], other["id"]]) and empty["id"] not in said, said
        tools.restore("--topic-id", old["id"], topic="orders")
        same(tools.read("orders"), first, "orders")

    with t.case("a purge erases only the deleted topic that it names, and is audited"):
        assert other["id"] in refusal(tools, "topic", "purge", "orders")
        assert "has the id" in refusal(tools, "topic", "purge", "orders", "--topic-id", old["id"])
        assert "keeps no deleted topic" in refusal(tools, "topic", "purge", "profiles")
        assert tools.json("topic", "purge", "orders", "--topic-id", other["id"])["purged"] == [other["id"]]
        tools.refusal("--topic-id", other["id"], topic="orders")
        await_purge(tools, other)
        assert deleted(tools) == [empty]
        assert f'deleted topic purged topic="orders" id="{other["id"]}"' in broker.output()
        same(tools.read("orders"), first, "orders")


def lost_cluster(t, old, tools):
    place, old_id, profiles = tools.place, tools.cluster_id(), tools.read("profiles")
    tools.run("topic", "delete", "profiles")
    tools.run("cluster", "upload")
    old.kill()
    broker, tools = started(t, place, SMALL | DAY | AUTHORIZER)

    with t.case("the restore of a cluster leaves deleted topics out, and one comes back by its name"):
        plan = json.loads(tools.restore("--json")[1])
        assert {row["topic"] for row in plan["partitions"]} == {"orders"} and any("/profiles-" in note for note in plan["notes"]), plan
        tools.restore(topic="profiles")
        same(tools.read("profiles"), profiles, "profiles")

    with t.case("a repeated restore of the cluster does not undo a later deletion"):
        records = tools.read("orders")
        tools.run("topic", "delete", "orders")
        assert "then deleted in this cluster" in tools.refusal()
        assert "then deleted in this cluster" in tools.refusal("--from-cluster", old_id, topic="orders")
        tools.restore(topic="orders")
        same(tools.read("orders"), records, "orders")

    with t.case("the right to delete a topic allows neither its purge nor its restore, and the topic expires by itself"):
        tools.run("topic", "delete", "orders")
        rights = [word for name in ["create", "describe", "describe-configs"] for word in ["--operation", name]]
        tools.run("acl", "add", "--allow-principal", "User:ANONYMOUS", "--cluster", *rights)
        assert "ALTER on the cluster" in refusal(tools, "topic", "purge", "orders")
        assert "ALTER on the cluster" in tools.refusal(topic="orders")
        [orders] = deleted(tools)
        assert orders["state"] == "kept" and place.list(orders["folder"])
        broker.settings["ringlog.remote.keep.deleted.ms"] = "1000"
        broker.restart()
        await_purge(tools, orders)
