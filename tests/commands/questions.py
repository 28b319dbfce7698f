"""An operator's questions: who are the clients, what fills the disk, and how far behind is a group."""

import json
import os
import re
import subprocess
import time
from contextlib import ExitStack, contextmanager

from shell import Shell
from suite import wait_until
from texts import ESCAPED, NAME
from wire import Wire, batch, produce_body, record, request, uvarint

PRODUCE, API_VERSIONS = 0, 18
SOFTWARE_SERIES_MAX, MB, HOUR_MS = 100, 10**6, 3_600_000
USES = ["logs", "indexes", "deleted", "spares", "strays", "copies", "journal", "metadata", "saved", "others"]


def connect(broker, client_id, software, version="1.0"):
    wire = Wire(broker.address)
    names = b"".join(uvarint(len(text) + 1) + text.encode() for text in [software, version])
    wire.send(request(API_VERSIONS, 3, 0, uvarint(0) + names + uvarint(0), client_id))
    assert wire.answer()[1][:2] == b"\0\0"
    return wire


def series(broker, name):
    """The value of each set of labels."""
    found = re.findall(rf"^ringlog_{name}\{{(.*)\}} (\S+)$", broker.http("/metrics")[1], re.MULTILINE)
    return {labels: float(value) for labels, value in found}


def clients(t, broker, shell):
    def rows(*words):
        return shell.json("cluster clients", *words)["rows"]

    with ExitStack() as connections:
        with t.case("cluster clients names the client that writes most, and sums up its connections"):
            shell.text("topic create busy")
            writers = [connections.enter_context(connect(broker, "importer", "oldclient", "0.9.7")) for _ in range(2)]
            connections.enter_context(connect(broker, "checkout", "newclient"))

            def is_first():
                writers[0].send(request(PRODUCE, 7, 0, produce_body("busy", 0, batch([record(b"x" * 50_000)])), "importer"))
                writers[0].answer()
                first = rows()[0]
                return first["client_id"] == "importer" and first["bytes_in_per_second"] > first["bytes_out_per_second"] > 0 and first

            first = wait_until(is_first, "the importer at the top")
            assert [first[key] for key in ["principal", "software", "version", "address", "connections"]] == [
                "User:ANONYMOUS", "oldclient", "0.9.7", "127.0.0.1", 2], first
            each = rows("--by", "connection", "--search", "IMPORT 0.9")
            assert {row["address"] for row in each} == {f"127.0.0.1:{wire.socket.getsockname()[1]}" for wire in writers}, each
            assert [(row["software"], row["connections"]) for row in rows("--by", "software", "--sort", "name", "--search", "client")] == [
                ("newclient", 1), ("oldclient", 2)]
            said = shell.text("cluster clients --search client --sort connections --limit 1")
            assert "importer" in said and said.endswith("1 more connection: raise --limit, or use --search\n"), said
            assert series(broker, "client_connections")['software="oldclient",version="0.9.7"'] == 2

        with t.case("the names that clients choose stay text, and are bounded in length and number"):
            connections.enter_context(connect(broker, NAME + "é" * 10_000, "talkative"))
            said = shell.text("cluster clients --search talkative")
            assert ESCAPED in said and "\x1b" not in said and len(said.splitlines()) == 2, said
            assert 250 < len(rows("--search", "talkative")[0]["client_id"].encode()) <= 255
            for number in range(SOFTWARE_SERIES_MAX + 10):
                connections.enter_context(connect(broker, "chameleon", f"kind-{number}"))
            counts = series(broker, "client_connections")
            assert len(counts) == SOFTWARE_SERIES_MAX + 1 and counts['software="(other)",version="(other)"'] >= 10, counts
            assert 'software="oldclient",version="0.9.7"' in counts, "a rare kind has displaced a common one"


def disk(t, broker, shell):
    def plant(path, megabytes):
        path = broker.data_dir / path
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(path, "wb") as file:
            file.write(os.urandom(megabytes * MB))
            os.fsync(file.fileno())

    def usage():
        return shell.json("cluster log-dirs")[0]["usage"]

    with t.case("cluster log-dirs accounts for all that is used on the disk, and says what frees it"):
        shell.text("topic create dropped")
        shell.produce("dropped", 0, 30, size=100_000)
        assert broker.stop() == 0
        broker.start()
        shell.text("topic delete dropped")
        stray = f"lost-0.{'0' * 32}-stray"
        for path, megabytes in [(f"{stray}/0.log", 2), ("ringlog-truncated/busy-0/1/0.log", 1), ("backup/all.tar", 4)]:
            plant(path, megabytes)
        wait_until(lambda: usage()["deleted"] >= 3 * MB, "the deleted topic")
        found = usage()
        assert [round(found[use] / MB) for use in ["deleted", "strays", "saved"]] == [3, 2, 1], found
        assert found["logs"] >= 50_000 and found["metadata"] > 0 and found["others"] >= 4 * MB, found
        assert sum(found[use] for use in USES) == found["used"], found
        assert [(one["name"], one["has_topic"]) for one in found["largest_strays"]] == [(stray, False)], found
        said = shell.text("cluster log-dirs")
        assert re.search(r"^DELETED .*file.delete.delay.ms", said, re.MULTILINE) and re.search(rf"{stray} +2.0 MB +only you", said), said

    with t.case("cluster log-dirs counts the files that du counts"):
        def agrees():
            counted = subprocess.run(["du", "-sB1", "--exclude=backup", broker.data_dir], capture_output=True, check=False).stdout
            found = usage()
            return abs(int(counted.split()[0]) - (found["used"] - found["others"])) < 100_000

        shell.produce("busy", 0, 1)
        wait_until(agrees, "the sum of du")

    with t.case("a stray of a topic that the user may not describe is counted, but not named"):
        shell.text("acl add --deny-principal User:ANONYMOUS --operation describe --topic lost")
        wait_until(lambda: not usage()["largest_strays"], "the ACL")
        assert usage()["strays"] >= 2 * MB


def time_lag(t, broker, shell):
    def lag(words):
        code, out, err = shell.run(f"group lag {words} --json")
        assert code == 0, err
        found = json.loads(out)
        return [(row["group"], row["time_lag_ms"] and row["time_lag_ms"] // HOUR_MS) for row in found["rows"]], found["time_lag_complete"], err

    with t.case("group lag has the age of the oldest unread record, and opens an idle log only when it is told to"):
        for group, age_hours, count in [("stuck", 5, 1), ("brisk", 1, 3)]:
            shell.text(f"topic create {group}")
            with Wire(broker.address) as wire:
                for _ in range(count):
                    assert wire.produce(group, 0, batch([record(b"v")], timestamp=int(time.time() * 1000) - age_hours * HOUR_MS))[0] == 0
            shell.text(f"group reset-offsets {group} --topic {group} --to-earliest")
        assert lag("") == ([("brisk", 1), ("stuck", 5)], True, "")
        assert lag("--sort time")[0] == [("stuck", 5), ("brisk", 1)]
        assert broker.stop() == 0
        broker.start()
        rows, is_complete, said = lag("stuck")
        assert (rows, is_complete) == ([("stuck", None)], False) and "--open-logs" in said, (rows, said)
        assert lag("stuck --open-logs") == ([("stuck", 5)], True, "")


@contextmanager
def asked(t):
    """The metric of time lag needs a sample, so other cases run meanwhile."""
    broker = t.broker({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "ringlog.console": "off",
                       "allow.everyone.if.no.acl.found": "true", "offsets.topic.num.partitions": "1", "log.segment.delete.delay.ms": "3600000"})
    shell = Shell(broker.bootstrap)
    clients(t, broker, shell)
    disk(t, broker, shell)
    time_lag(t, broker, shell)
    series(broker, "group_lag_seconds")
    yield
    with t.case("the metrics have the time lag, also without a console"):
        seconds = wait_until(lambda: series(broker, "group_lag_seconds").get('group="stuck",topic="stuck"'), "a sample of the lag")
        assert seconds * 1000 // HOUR_MS == 5, seconds
    broker.stop()
