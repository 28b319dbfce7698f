"""The mirror commands between two brokers: their output and their exit codes. tests/mirror tests the copy."""

import json

from shell import Shell
from suite import wait_until


def run(t):
    source, target = t.broker(), t.broker({"ringlog.mirror.refresh.ms": "200"})
    old, new = Shell(source.bootstrap), Shell(target.bootstrap)
    for topic in ["orders", "payments"]:
        old.text(f"topic create {topic} --partitions 1")
        old.produce(topic, 0, 10)

    def link():
        return new.json("mirror status old")["links"][0]

    with t.case("mirror check explains a path, fails for a name that is taken, and ends with the command that creates the link"):
        assert "ringlog.mirror.config.dir" in new.refused("mirror check --source kafka --source-config ./old.properties", code=2)
        new.text("topic create payments")
        new.produce("payments", 0, 1)
        code, out, _ = new.run(f"mirror check --source PLAINTEXT://{source.bootstrap}")
        assert code == 1 and "problem of topic payments: name_taken" in out and "to do: " in out, (code, out)
        new.text("topic delete payments")
        checked = new.json(f"mirror check --source {source.bootstrap} --topic", "orders, payments")["topics"]
        assert [topic["name"] for topic in checked] == ["orders", "payments"], checked
        assert not new.json(f"mirror check --source {source.bootstrap} --exclude orders,payments")["topics"]
        assert "repeat --group" in new.refused(f"mirror create old --source {source.bootstrap} --group a,b")
        last = new.text(f"mirror check --source {source.bootstrap}").splitlines()[-1].strip()
        assert last == f"ringlog mirror create old --source {source.bootstrap} -b {target.bootstrap}", last

    with t.case("a link shows in its status, in the health of the cluster and in the description of its topics"):
        assert "ringlog mirror promote old" in new.text(f"mirror create old --source {source.bootstrap} --throttle 50MB")
        assert "exists already" in new.text(f"mirror create old --source {source.bootstrap} --throttle 50MB")
        wait_until(lambda: new.text("mirror list").startswith(f"link old from {source.bootstrap}: copying, lag 0 records"), "the copy")
        assert [(lag["link"], lag["lag_records"]) for lag in json.loads(new.run("cluster health --json")[1])["mirrors"]] == [("old", 0)]
        assert "mirrors" not in json.loads(old.run("cluster health --json")[1])
        described = new.json("topic describe orders")[0]
        assert described["mirror"] == {"link": "old", "state": "copying", "read_only": True} and "ringlog.mirror" not in described["configs"]
        assert "a read-only mirror of link old" in new.text("topic describe orders")
        assert {topic["topic"]: topic["mirror"] for topic in new.json("topic list")}["orders"] == "old"
        assert "MIRROR" not in old.text("topic list")
        assert "read-only mirror" in new.refused("topic delete-records orders --before 1")
        assert link()["link"]["bytes_per_second"] == 50_000_000
        new.text("mirror alter old --throttle none")
        assert link()["link"]["bytes_per_second"] is None
        assert "RESOURCE_NOT_FOUND" in new.refused("mirror status other")

    with t.case("a promotion outlasts the --timeout of its command, which says how to cancel it"):
        source.stop()
        code, _, err = new.run("mirror promote old --topic orders --timeout 500ms --json")
        error = json.loads(err.splitlines()[-1])["error"]
        assert (code, error["code"]) == (1, "UNFINISHED") and "mirror promote old --topic orders --cancel" in error["message"], err
        assert link()["state"] == "promoting"
        assert new.json("mirror promote old --topic orders --cancel")["cancelled"] == ["orders"]
        assert new.text("mirror promote old --cancel") == "link old had no promotion to cancel\n"
        assert {topic["phase"] for topic in link()["topics"]} == {"copying"}
        source.start()

    with t.case("promote and failover return when the topics take writes, and only then can the link be deleted"):
        new.text("mirror pause old")
        assert (link()["state"], link()["lag_records"]) == ("paused", None)
        new.text("mirror resume old")
        assert new.json("mirror promote old --topic orders")["topics"] == ["orders"]
        new.produce("orders", 0, 1)
        new.refused("mirror delete old")
        assert "has not promoted topic payments" in new.refused("mirror rollback old --topic orders --topic payments")
        said = new.text("mirror failover old")
        assert said.startswith("the failover loses ") and "failed over topic payments" in said, said
        new.produce("payments", 0, 1)
        assert new.text("mirror delete old") == "deleted link old\n"
        assert new.json("mirror status") == {"links": []}
        assert [new.json(f"topic offsets {topic}")[0]["end"] for topic in ["orders", "payments"]] == [11, 11]
