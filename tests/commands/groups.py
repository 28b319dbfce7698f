"""`ringlog group` with live members, as an operator uses it."""

import json
import subprocess
import time
from contextlib import contextmanager

from broker import RINGLOG
from suite import command, wait_until

TOPIC, RECORDS = "orders", 30
# The shortest one that brokers accept. Other members have librdkafka's 45 s, so that a busy machine does not expire them.
SHORT_SESSION = "session.timeout.ms=6000"


class Groups:
    def __init__(self, broker):
        self.broker = broker
        self.target = ["--bootstrap", broker.bootstrap]

    def text(self, *words):
        return command([RINGLOG, "group", *words, *self.target])[1]

    def json(self, *words):
        return json.loads(self.text(*words, "--json"))

    def refused(self, *words):
        """The error output of a command that must fail."""
        code, out, err = command([RINGLOG, "group", *words, *self.target], check=False)
        assert code != 0 and not out, (words, code, out)
        return err

    def rebalances(self, group):
        return self.json("describe", group)["rebalances"]

    @contextmanager
    def member(self, group, client_id, *settings):
        """A consumer of librdkafka. It is killed, unless it ended before."""
        settings = [f"client.id={client_id}", "heartbeat.interval.ms=500", *settings]
        line = ["kcat", "-b", self.broker.bootstrap, *(f"-X{setting}" for setting in settings), "-G", group, TOPIC]
        process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            yield process
        finally:
            process.kill()
            process.wait()

    def await_stable(self, group, count):
        def is_stable():
            if group not in [found["group"] for found in self.json("list")]:
                return False
            # one answer: a member may join between two
            described = self.json("describe", group)
            return (described["state"], described["member_count"]) == ("Stable", count)
        wait_until(is_stable, f"{count} members in group {group}")


def explanations(t, groups):
    with t.case("group describe tells who caused a rebalance"), groups.member("team", "first", SHORT_SESSION) as first:
        groups.await_stable("team", 1)
        joined = groups.rebalances("team")[-1]
        assert (joined["cause"], joined["member"]["client"], joined["end"]) == ("member_joined", "first", "stable"), joined
        assert abs(joined["began_ms"] / 1000 - time.time()) < 3600 and joined["took_ms"] > 0, joined
        text = groups.text("describe", "team")
        assert "member joined" in text and "REBALANCED AT" in text and "waits" not in text, text

        with groups.member("team", "second", SHORT_SESSION, "group.instance.id=two") as second:
            groups.await_stable("team", 2)
            first.kill()
            second.kill()
            wait_until(lambda: groups.rebalances("team")[0]["cause"] == "session_expired", "a session to expire")
        log = groups.broker.output()
        assert "rebalance starts group=team cause=session_expired" in log, log[-2000:]

    with t.case("group describe lists the members that a running rebalance waits for"), groups.member("slow", "stuck") as stuck:
        groups.await_stable("slow", 1)
        [member] = groups.json("describe", "slow")["members"]
        stuck.send_signal(19)  # SIGSTOP: it does not join again
        with groups.member("slow", "newcomer"):
            waits_for = wait_until(lambda: groups.json("describe", "slow")["waits_for"], "a rebalance")
            assert (waits_for["step"], waits_for["members"][0]["member"]) == ("joins", member["member"]), waits_for
            assert "waits until these members join again" in groups.text("describe", "slow", "--rebalances")

    with t.case("a group with any name has a page"):
        name = "a/b c?é%41"
        command([RINGLOG, "consume", TOPIC, "--to-end", "--group", name, *groups.target])
        assert [rebalance["cause"] for rebalance in groups.rebalances(name)] == ["member_left", "member_joined"]
        assert groups.rebalances(name)[0]["reason"] == "the consumer ends"

    with t.case("metrics count rebalances by cause and members by group"), groups.member("measured", "one"):
        groups.await_stable("measured", 1)
        for _ in range(2):  # a scrape must not take counts away from the next one
            metrics = groups.broker.http("/metrics")[1]
            assert 'ringlog_group_members{group="measured"} 1.0' in metrics, metrics
            counts = {line.split()[0]: float(line.split()[1]) for line in metrics.splitlines() if line.startswith("ringlog_group_rebalance")}
            assert counts['ringlog_group_rebalances_total{cause="member_joined"}'] >= 3, counts
            assert counts['ringlog_group_rebalances_total{cause="group_too_large"}'] == 0, counts
            assert counts["ringlog_group_rebalance_seconds_count{}"] >= 3, counts


def without_page(t):
    with t.case("group describe explains rebalances without the admin port"):
        broker = t.broker({"ringlog.admin.listener": "none"})
        groups = Groups(broker)
        command([RINGLOG, "produce", TOPIC, *groups.target], input=b"1\n")
        command([RINGLOG, "consume", TOPIC, "--to-end", "--group", "g", *groups.target])
        described = groups.json("describe", "g")
        assert described["rebalances"] and described["offsets"][0]["offset"] == 1, described
        assert "REBALANCED" in groups.text("describe", "g", "--rebalances")
        broker.remove()


def members(t, groups):
    with t.case("group remove-members removes named members and all"), groups.member("crew", "a"), groups.member("crew", "b", "group.instance.id=b"):
        groups.await_stable("crew", 2)
        before = {member["client"]: member["member"] for member in groups.json("describe", "crew")["members"]}
        assert groups.json("remove-members", "crew", "--instance", "b", "--reason", "moving house")["removed"] == ["b"]
        # the newest rebalance may be that of the client, which joins again
        assert "removed by an administrator: moving house" in [found["reason"] for found in groups.rebalances("crew")]
        groups.await_stable("crew", 2)
        assert f"removed member {before['a']}" in groups.text("remove-members", "crew", "--member", before["a"])
        groups.await_stable("crew", 2)
        assert len(groups.json("remove-members", "crew", "--all")["removed"]) == 2
        groups.await_stable("crew", 2)
        before = groups.json("describe", "crew", "--members")["members"]
        assert "member x: UNKNOWN_MEMBER_ID" in groups.refused("remove-members", "crew", "--member", "x", "--instance", "b")
        assert {row["member"] for row in groups.json("describe", "crew", "--members")["members"]} == {row["member"] for row in before}

        assert "NON_EMPTY_GROUP" in groups.refused("reset-offsets", "crew", "--to-earliest", "--topic", TOPIC)
        stable = {found["group"]: found["state"] for found in groups.json("list", "--state", "stable")}
        assert stable["crew"] == "Stable" and set(stable.values()) == {"Stable"}, stable
        [listed] = groups.json("describe", "crew", "--members", "--verbose")["members"][:1]
        assert listed["subscribed"] == [TOPIC], listed
    assert "GROUP_ID_NOT_FOUND" in groups.refused("remove-members", "ghost", "--all")


def offsets(t, groups):
    def after(*words):
        return {row["partition"]: row["after"] for row in groups.json("reset-offsets", "bulk", *words)}

    def committed(group):
        return {row["partition"]: row["offset"] for row in groups.json("describe", group, "--offsets")["offsets"]}

    ends = {row["partition"]: row["end"] for row in json.loads(command([RINGLOG, "topic", "offsets", TOPIC, "--json", *groups.target])[1])}
    assert sum(ends.values()) == RECORDS, ends
    start = dict.fromkeys(ends, 0)
    with t.case("group reset-offsets has all forms of Kafka's tool"):
        assert after("--to-latest", "--topic", TOPIC) == ends == committed("bulk")
        for to, expected in [
            (["--to-earliest"], start), (["--to-offset", "2"], {index: min(2, end) for index, end in ends.items()}), (["--to-current"], ends),
            (["--shift-by", "-1"], {index: max(end - 1, 0) for index, end in ends.items()}), (["--by-duration", "P1D"], start),
            (["--by-duration", "PT0S"], ends), (["--to-datetime", "2020-01-01"], start), (["--to-datetime", "-0s"], ends),
        ]:
            assert after(*to, "--dry-run") == expected, to
            assert committed("bulk") == ends, to
        assert after("--to-earliest", "--topic", f"{TOPIC}:0", "--execute") == {0: 0}

    with t.case("exported offsets can be restored"):
        file = groups.broker.home / "offsets.csv"
        command([RINGLOG, "group", "reset-offsets", "bulk", "copy, 2", "--to-latest", "--topic", TOPIC, *groups.target])
        file.write_text(groups.text("reset-offsets", "bulk", "copy, 2", "--to-earliest", "--export"))
        assert committed("bulk") == committed("copy, 2") == ends, "--export alone changes nothing"
        assert '"copy, 2",orders,0,0\n' in file.read_text(), file.read_text()
        groups.text("reset-offsets", "copy, 2", "--from-file", str(file))
        assert (committed("copy, 2"), committed("bulk")) == (start, ends)
        file.write_bytes(b"\xef\xbb\xbf" + file.read_bytes())  # as a spreadsheet saves it
        rows = groups.json("reset-offsets", "--all", "--from-file", str(file))
        assert {row["group"] for row in rows} == {"bulk", "copy, 2"} and committed("bulk") == start, rows
        file.write_text("orders,0,1\norders,one,1\n")
        assert "line 2: the partition must be a number" in groups.refused("reset-offsets", "bulk", "--from-file", str(file))

    with t.case("a reset warns of an offset that is out of range, and of a new group"):
        file.write_text("Topic;Partition;Offset\norders;0;4711\n")
        for group in ["bulk", "blk"]:
            said = command([RINGLOG, "group", "reset-offsets", group, "--from-file", str(file), "--dry-run", *groups.target])[2]
            assert "4711 is beyond the end of orders-0" in said and ("new group" in said) == (group == "blk"), said

    with t.case("a change of several groups or topics changes none if one is refused"):
        command([RINGLOG, "topic", "create", "former", *groups.target])
        groups.text("reset-offsets", "mixed", "--to-earliest", "--topic", "former")
        with groups.member("mixed", "one"):
            groups.await_stable("mixed", 1)
            for words, reason in [
                (["delete", "bulk", "mixed"], "NON_EMPTY_GROUP"), (["delete", "bulk", "ghost"], "GROUP_ID_NOT_FOUND"),
                (["delete-offsets", "mixed", "former", TOPIC], "GROUP_SUBSCRIBED_TO_TOPIC"),
                (["delete-offsets", "bulk", TOPIC, "absent"], "UNKNOWN_TOPIC_OR_PARTITION"),
                (["delete-offsets", "bulk", f"{TOPIC}:0,9"], "does not exist"),
            ]:
                assert reason in groups.refused(*words), words
            assert committed("bulk") == start
            assert [row["offset"] for row in groups.json("describe", "mixed", "--offsets")["offsets"] if row["topic"] == "former"] == [0]

    with t.case("group delete --all keeps groups with members"), groups.member("busy", "one"):
        groups.await_stable("busy", 1)
        assert {"bulk", "copy, 2"} <= set(groups.json("delete", "--all")["deleted"])
        left = {found["group"] for found in groups.json("describe", "--all", "--state")}
        assert "busy" in left and "bulk" not in left, left


def share_groups(t, groups):
    def offsets(group="queue"):
        return {row["partition"]: row["offset"] for row in groups.json("describe", group, "--offsets")["offsets"]}

    def after(*words):
        return {row["partition"]: row["after"] for row in groups.json("reset-offsets", "queue", *words)}

    ends = {row["partition"]: row["end"] for row in json.loads(command([RINGLOG, "topic", "offsets", TOPIC, "--json", *groups.target])[1])}
    start, middle = dict.fromkeys(ends, 0), {index: min(2, end) for index, end in ends.items()}
    with t.case("group reset-offsets sets the start of a share group"):
        assert after("--share", "--topic", TOPIC, "--to-earliest") == start == offsets()
        described = groups.json("describe", "queue")
        assert (described["type"], described["state"], described["member_count"]) == ("share", "Empty", 0), described
        assert {row["partition"]: row["lag"] for row in described["offsets"]} == ends, described
        for to, expected in [
            (["--to-latest"], ends), (["--to-offset", "2"], middle), (["--to-current"], start), (["--shift-by", "2"], middle),
            (["--by-duration", "P1D"], start), (["--to-datetime", "-0s"], ends),
        ]:
            assert after(*to, "--dry-run") == expected, to
        assert offsets() == start
        assert after("--to-offset", "2") == middle == offsets()
        assert after("--topic", f"{TOPIC}:0", "--to-latest") == {0: ends[0]}
        file = groups.broker.home / "queue.csv"
        file.write_text(groups.text("reset-offsets", "queue", "--to-earliest", "--export"))
        assert after("--from-file", str(file)) == start == offsets()

    with t.case("metrics show the lag of a share group"):
        metrics = groups.broker.http("/metrics")[1]
        assert f'ringlog_group_lag{{group="queue",topic="{TOPIC}"}} {float(RECORDS)}' in metrics, metrics

    with t.case("offsets of share groups, and the groups, can be deleted"):
        assert "name whole topics" in groups.refused("delete-offsets", "queue", f"{TOPIC}:0")
        assert {row["partition"] for row in groups.json("delete-offsets", "queue", "--all-topics")} == set(ends)
        assert offsets() == {}
        assert "queue" in [found["group"] for found in groups.json("list", "--type", "share")]
        groups.json("delete", "--all")
        assert groups.json("delete", "--all", "--type", "share,streams")["deleted"] == ["queue"]
        assert "GROUP_ID_NOT_FOUND" in groups.refused("describe", "queue")


def bad_input(t, groups):
    with t.case("group commands explain wrong arguments"):
        for words, reason in [
            (["describe"], "GROUP"), (["describe", "g", "--all"], "cannot be used with"), (["list", "--state", "sleepy"], "possible values"),
            (["remove-members", "g"], "--member <ID>"), (["remove-members", "g", "--all", "--member", "m"], "cannot be used with"),
            (["reset-offsets", "g"], "--to-earliest"), (["reset-offsets", "g", "--by-duration", "6h"], "expected a duration like P1DT6H"),
            (["reset-offsets", "g", "--to-current", "--execute", "--dry-run"], "cannot be used with"),
            (["reset-offsets", "g", "--from-file", "/nowhere.csv"], "cannot read /nowhere.csv"),
            (["reset-offsets", "g", "--shift-by", "1", "--topic", TOPIC], "has no committed offset to shift"),
            (["reset-offsets", "g", "--to-latest", "--topic", TOPIC, "--delete-internal-topic", TOPIC], "no internal topic of group g"),
            (["reset-offsets", "g", "--to-datetime", "2100-01-01"], "in the future"),
            (["reset-offsets", "g", "--to-datetime", "1200"], "expected a time"),
            (["describe", "g", "--type", "share"], "cannot be used with"),
        ]:
            assert reason in groups.refused(*words), (words, groups.refused(*words))


def run(t):
    groups = Groups(t.broker())
    command([RINGLOG, "topic", "create", TOPIC, "--partitions", "3", *groups.target])
    command([RINGLOG, "produce", TOPIC, "--partition", "0", *groups.target], input="".join(f"{i}\n" for i in range(RECORDS)).encode())
    explanations(t, groups)
    members(t, groups)
    offsets(t, groups)
    share_groups(t, groups)
    bad_input(t, groups)
    without_page(t)
