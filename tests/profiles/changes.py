"""Changes by commands that find their broker in RINGLOG_BOOTSTRAP: values with units, deletion by time, and the question before it."""

import json
import time

from broker import RINGLOG
from suite import command
from terminal import Terminal

HOUR_MS = 3_600_000
# Each with a part of its question.
ASKING = {
    "topic delete-records kept --before -1": "Delete all records in 1 of the partitions of kept",
    "group reset-offsets readers --to-earliest": "Replace 1 of the offsets of group readers (kept-0: 1 -> 0; offsets read again: 1)",
    "group delete-offsets readers kept": "Delete 1 of the offsets of group readers (kept-0: 1 -> none)",
    "group delete readers": "Delete group readers",
    "user delete alice bob": "Delete users alice, bob",
    "user create alice --password-file {password}": "Replace the password of the existing user alice",
    "acl remove --all --topic guarded": "Remove all entries",
    "cluster unregister 1": "Unregister broker 1",
    "cluster elect-leaders kept --unclean": "Elect leaders",
    "cluster features --set group.version=0 --downgrade unsafe": "Lower feature levels",
    "topic add-partitions kept 4": "Grow topic kept from 1 to 4 partitions",
    "config set --topic kept retention.ms=7": "(retention.ms: no limit -> 7ms)",
    "config unset --topic kept retention.ms": "(retention.ms: no limit -> 7d)",
    "config set --broker default log.cleanup.policy=compact": "(log.cleanup.policy: delete -> compact)",
    "topic delete kept": "Delete topic kept",
}


def ringlog(line, **options):
    return command([RINGLOG, *line.split()], **options)


def read(line):
    return json.loads(ringlog(f"{line} --json")[1])


def units(t):
    with t.case("times and sizes may have units, and brokers get numbers"):
        ringlog("topic create units -c segment.bytes=1.5GiB")
        assert "7d is 604800000 ms" in ringlog("config set --topic units retention.ms=7d")[2]
        ringlog("config set --broker default message.max.bytes=2MB")
        shown = ringlog("config describe --topic units")[1] + ringlog("config describe --broker default")[1]
        assert {"1610612736", "604800000", "2000000"} <= set(shown.split()), shown
        ringlog("quota set --user alice producer_byte_rate=10MB/s")
        assert "10000000" in ringlog("quota list --json")[1]
        code, _, err = ringlog("config set --topic units retention.ms=7GB", check=False)
        assert code == 1 and "ms, s, m" in err, err
        code, _, err = ringlog("config set --topic units retention.ms=7", check=False)
        assert code == 1 and "write 7ms" in err, err


def by_time(t, broker):
    with t.case("delete-records --before-time ends where kcat finds the time"):
        now = int(time.time() * 1000)
        ringlog("topic create timed --partitions 2")
        ages = [(0, 30), (0, 20), (0, 10), (0, 1), (1, 30)]
        lines = [json.dumps({"partition": partition, "timestamp": now - hours * HOUR_MS, "value": "x"}) for partition, hours in ages]
        ringlog("produce timed --json", input="\n".join(lines).encode())
        limit = now - 25 * HOUR_MS
        assert command(["kcat", "-Q", "-b", broker.bootstrap, "-t", f"timed:0:{limit}"])[1].split()[-1] == "1"
        assert [row["first_offset"] for row in read(f"topic delete-records timed --before-time {limit}")] == [1, 1]
        assert [row["first_offset"] for row in read("topic delete-records timed --before-time -5h")] == [3, 1]


def protection(t):
    with t.case("the brokers' protection keeps all records, except those that Kafka Streams trims"):
        for topic in ["ledger", "app-repartition"]:
            ringlog(f"produce {topic}", input=b"1\n")
        ringlog("config set --broker default ringlog.delete.protection=true")
        for line in ["topic delete-records ledger --before -1", "config set --broker default log.retention.ms=1s"]:
            assert "POLICY_VIOLATION" in ringlog(line, check=False)[2], line
        assert [row["outcome"] for row in read("topic delete-records app-repartition --before -1")] == ["deleted"]
        assert [read("config unset --broker default ringlog.delete.protection")["changed"] for _ in range(2)] == [1, 0]


def questions(t, broker):
    ringlog("produce kept", input=b"1\n")
    ringlog("consume kept --group readers --to-end")
    ringlog("config set --topic kept retention.ms=-1")
    password = broker.home / "password"
    password.write_text("horse\n")
    for user in ["alice", "bob"]:
        ringlog(f"user create {user} --password-file {password}")

    def state():
        return [ringlog(line)[1] for line in ["topic offsets kept", "group describe readers", "cluster features", "topic describe kept"]]

    with t.case("a command that is typed on a terminal asks first, and changes nothing without a yes"), Terminal() as terminal:
        before = state()
        for line, question in ASKING.items():
            screen = terminal.start([RINGLOG, *line.format(password=password).split()]).shows("[y/N]")
            assert question in screen and f"on {broker.bootstrap}?" in screen, screen
            terminal.type("")
            code, screen = terminal.end()
            assert code == 1 and "nothing was changed" in screen, (line, code, screen)
        assert state() == before
        terminal.start([RINGLOG, "topic", "delete", "kept"]).shows("[y/N]")
        terminal.type("y")
        assert terminal.end()[0] == 0 and "kept" not in ringlog("topic list")[1].split()

    with t.case("neither --yes nor a script on a terminal is asked"), Terminal() as terminal:
        script = broker.home / "script.sh"
        script.write_text(f"{RINGLOG} topic delete units\necho done\n")
        for line in [[RINGLOG, "topic", "delete", "timed", "--yes"], ["sh", script]]:
            code, screen = terminal.run(line)
            assert code == 0 and "deleted topic" in screen, screen

    with t.case("a longer retention is not confirmed"), Terminal() as terminal:
        ringlog("topic create longer")
        assert terminal.run([RINGLOG, "config", "set", "--topic", "longer", "retention.ms=30d"])[0] == 0
        ringlog("topic delete longer")


def run(t, broker):
    units(t)
    by_time(t, broker)
    protection(t)
    questions(t, broker)
