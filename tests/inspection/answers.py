"""Questions whose obvious answer is wrong: the lag without commits, groups with hidden topics, and numbers that are other times."""

import json
import re
import sys
import time
from pathlib import Path

from suite import command, wait_until

sys.path.append(str(Path(__file__).resolve().parents[1] / "console"))

import speakers


def metric(cluster, group):
    pages = [node.http("/metrics")[1] for node in cluster.nodes]
    return [float(lag) for page in pages for lag in re.findall(rf'ringlog_group_lag{{group="{group}".* (.*)', page)]


def lag(t, cluster, admin):
    with t.case("partitions without a commit count from their first record: in group lag, group describe and the metric"):
        # One replica on each broker, so the coordinator must ask other brokers for some offsets.
        admin.text("topic create backlog --replica-assignment 1,2,3")
        for partition in range(3):
            admin.produce("backlog", partition, 100)
        admin.text("topic delete-records backlog --before 10")
        admin.text("group reset-offsets stuck --topic backlog:0 --to-offset 95")
        assert admin.json("group lag stuck")["total_lag"] == 5, "a group that never had members reads only what it commits"
        # No member has partition 2, as during a rebalance.
        speakers.join_classic(cluster.nodes, "stuck", "backlog", [0, 1], "stuck")
        found = admin.json("group lag stuck")
        assert (found["total_lag"], found["complete"], found["uncommitted_partitions"]) == (185, True, 2), found
        assert "from their first record: 2" in admin.run("group lag")[2]
        assert [(row["offset"], row["lag"]) for row in admin.json("group describe stuck")["offsets"]] == [(95, 5), (None, 90), (None, 90)]
        wait_until(lambda: metric(cluster, "stuck") == [185], "the same lag in the metrics")


def hidden_topics(t, cluster, admin, user):
    with t.case("a group that reads a hidden topic exists, shows its permitted offsets, and names the missing permission"):
        admin.text("group reset-offsets private --topic orders:0 --to-offset 4")
        speakers.join(cluster.nodes, "consumer", "private", "backlog")
        wait_until(lambda: admin.json("group lag private --topic backlog")["total_lag"] == 270, "the member's assignment")
        wait_until(lambda: 270 in metric(cluster, "private"), "the same lag in the metrics")
        rights = "--allow-principal User:carol --consumer --topic orders --group private --group stuck"
        admin.text(f"acl add {rights}")
        wait_until(lambda: all(len(user.run("group lag --json")[1].split('"group"')) == 3 for _ in cluster.nodes), "the permission")
        code, out, err = user.run("group describe private --json")
        found = json.loads(out)
        assert (code, found["type"], found["member_count"], found["offsets"][0]["lag"]) == (0, "consumer", None, 6), found
        assert "DESCRIBE on all topics" in err, err
        for group in ["private", "stuck"]:
            code, out, err = user.run("group lag --json", group)
            assert code == 0 and not json.loads(out)["complete"] and "DESCRIBE on all topics" in err, (out, err)
        assert "TOPIC_AUTHORIZATION_FAILED" in user.refused("group remove-members private --all")
        admin.text(f"acl remove {rights}")


def deleted_topic(t, cluster, admin):
    with t.case("a member that still has partitions of a deleted topic is no sign of a missing permission"):
        speakers.join_classic(cluster.nodes, "bereft", "deleted", [0], "bereft")
        code, out, err = admin.run("group lag bereft --json")
        assert code == 0 and json.loads(out)["complete"] and "DESCRIBE" not in err, (out, err)


def times(t, admin):
    with t.case("a time in seconds, and a time in place of an offset, are refused"):
        now = int(time.time())
        for words in ["group reset-offsets audit --to-datetime {}", "topic delete-records backlog --before-time {}", "consume backlog --from @{}"]:
            assert "looks like seconds" in admin.refused(words.format(now), code=2)
        for words in ["consume backlog --until", "consume backlog --from", "group reset-offsets audit --to-offset"]:
            assert "looks like a time" in admin.refused(words, now * 1000)
        assert "doubtful timestamp" in command(admin.line("produce backlog --format", "%T %v"), input=f"{now} x\n".encode())[2]


def replication_factor(t, admin):
    with t.case("reassign --replication-factor adds and removes replicas, and keeps the records and the preferred leaders"):
        def replicas():
            return [partition["replicas"] for partition in admin.json("topic describe backlog")[0]["partitions"]]

        change = "reassign --topic backlog --sample 0 --execute --json --replication-factor"
        before = admin.json("topic offsets backlog")
        for factor in [3, 2]:
            answer = json.loads(admin.text(change, factor).splitlines()[-1])
            answer["results"].sort(key=lambda result: result["partition"])
            results = [{"topic": "backlog", "partition": index, "state": "done", "error": None} for index in range(3)]
            assert answer == {"partitions": 3, "state": "done", "results": results}, answer
            wait_until(lambda factor=factor: [(brokers[0], len(set(brokers))) for brokers in replicas()] == [(1, factor), (2, factor), (3, factor)],
                       f"{factor} replicas")
        assert admin.json("topic offsets backlog") == before
        assert "only 3 can take replicas" in admin.refused(change, 4)
        assert "reassign --topic backlog --replication-factor 3" in admin.refused("config set --topic backlog replication.factor=3")


def run(t, cluster, admin, user):
    lag(t, cluster, admin)
    hidden_topics(t, cluster, admin, user)
    deleted_topic(t, cluster, admin)
    times(t, admin)
    replication_factor(t, admin)
