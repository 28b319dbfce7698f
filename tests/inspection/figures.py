"""Sizes, rates and lag."""

import json
import subprocess
from collections import defaultdict

from shell import rows
from suite import TIMEOUT_SECONDS, closed_pipe, wait_until

FORGED, ESCAPED = "named\nINVENTED\x1b[2J\x9b", r"named\nINVENTED\u{1b}[2J\u{9b}"


def run(t, cluster, admin):
    cluster.create_topic("orders", 3, min_insync_replicas="2")
    cluster.create_topic("archive", 2)
    cluster.create_topic("unused", 4, replicas=2)
    for partition, count in enumerate([10, 20, 30]):
        admin.produce("orders", partition, count)
    admin.produce("archive", 1, 2000)
    sizes(t, admin)
    rates(t, cluster, admin)
    lag(t, admin)


def sizes(t, admin):
    with t.case("topic list --sizes agrees with kafka-log-dirs, and sorts"):
        told = json.loads(admin.kafka("LogDirsCommand", "--describe").splitlines()[-1])
        replicas = defaultdict(lambda: defaultdict(list))
        for replica in [replica for broker in told["brokers"] for folder in broker["logDirs"] for replica in folder["partitions"]]:
            replicas[replica["partition"].rsplit("-", 1)[0]][replica["partition"]].append(replica["size"])
        expected = {topic: (sum(map(max, found.values())), sum(map(sum, found.values()))) for topic, found in replicas.items()}
        listed = admin.json("topic list --sort size")
        assert {row["topic"]: (row["size"], row["on_disk"]) for row in listed} == expected, (listed, expected)
        assert [row["topic"] for row in listed] == ["archive", "orders", "unused"], listed
        assert listed[0]["on_disk"] == 3 * listed[0]["size"] > 600_000, listed
        assert admin.text("topic list --sizes").splitlines()[1].split()[:4] == ["archive", "2", "3", str(listed[0]["size"])]
        assert [row["topic"] for row in admin.json("topic list --sort partitions")] == ["unused", "orders", "archive"]
        assert admin.text("topic list").splitlines()[0].split() == ["TOPIC", "PARTITIONS", "REPLICAS", "ID"]


def rates(t, cluster, admin):
    with t.case("topic list --sort rate --watch puts a topic first while it gets records, also one that was empty"):
        with admin.started("topic list --sort rate --watch --interval 100ms --json") as (_, lines):
            def results():
                return [json.loads(line) for line in lines() if line.startswith("[")]

            wait_until(results, "the first result")
            assert {(row["records_per_second"], row["bytes_per_second"]) for row in results()[0]} == {(0, 0)}, results()
            cluster.create_topic("young", 1)
            wait_until(lambda: any((row["topic"], row["size"]) == ("young", 0) for row in results()[-1]), "the new topic")
            admin.produce("young", 0, 50)
            wait_until(lambda: any(found[0]["topic"] == "young" and found[0]["bytes_per_second"] for found in results()), "a rate of bytes")
            wait_until(lambda: any(row["topic"] == "young" and row["records_per_second"] for found in results() for row in found), "records")
            wait_until(lambda: not any(row["bytes_per_second"] or row["records_per_second"] for row in results()[-1]), "the rates to fall")
        assert not list(cluster[1].data_dir.glob("unused-*")), "the look has opened unused logs"

    with t.case("--watch ends quietly when its reader has gone"):
        line = admin.line("topic list --watch --interval 100ms")
        done = subprocess.run(line, stdout=closed_pipe(), stderr=subprocess.PIPE, timeout=TIMEOUT_SECONDS)
        assert (done.returncode, done.stderr) == (0, b""), done
        assert "with a unit" in admin.refused("topic list --watch --interval 5", code=2)


def lag(t, admin):
    admin.text("group reset-offsets billing --topic orders --to-offset 4")
    admin.text("group reset-offsets billing --topic archive:1 --to-offset 1500")
    admin.text("group reset-offsets search --topic archive --to-earliest")
    admin.text("group reset-offsets audit --topic orders --to-latest")

    with t.case("group lag agrees with kafka-consumer-groups, and has totals"):
        told = rows(admin.kafka("consumer.group.ConsumerGroupCommand", "--describe --all-groups"), "GROUP")
        expected = [(row["GROUP"], row["TOPIC"], *(int(row[name]) for name in ["PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG"]))
                    for row in told if row["TOPIC"] in {"orders", "archive"}]
        found = admin.json("group lag --by partition --sort name")
        assert [tuple(row[name] for name in ["group", "topic", "partition", "offset", "end", "lag"]) for row in found["rows"]] == sorted(expected)
        assert (found["total_lag"], found["complete"]) == (2548, True), found
        assert [(row["group"], row["topics"], row["partitions"], row["lag"]) for row in admin.json("group lag")["rows"]] == [
            ("search", 1, 2, 2000), ("billing", 2, 4, 548), ("audit", 1, 3, 0)]
        assert [(row["topic"], row["lag"]) for row in admin.json("group lag billing --by topic")["rows"]] == [("archive", 500), ("orders", 48)]
        one = admin.text("group lag billing").splitlines()
        assert one[1].split()[:7] == ["billing", "Empty", "archive", "1", "1500", "2000", "500"] and one[-1] == "total lag 548", one
        assert "GROUP_ID_NOT_FOUND" in admin.refused("group lag billing biling")

    with t.case("the name of a group cannot forge a row"):
        admin.text("group reset-offsets --topic orders --to-latest", FORGED)
        said = admin.text("group lag")
        assert ESCAPED in said and "\x1b" not in said and "\nINVENTED" not in said, said
        assert FORGED in [row["group"] for row in admin.json("group lag")["rows"]]
