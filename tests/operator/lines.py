"""Checks the log: it contains the lines that operators need, and no false alarms."""

import json
import os
import re
import struct
import subprocess

from broker import RINGLOG, TIMEOUT_SECONDS, free_port
from suite import command, wait_until
from wire import FETCH, Wire, batch, int8, int32, int64, record, request, string

CREATE_PARTITIONS, INCREMENTAL_ALTER_CONFIGS, DELETE_TOPICS, DELETE_RECORDS = 37, 44, 20, 21

REFUSED = {
    "a Fetch of an old client": (request(FETCH, 2, 3, int32(-1) + int32(100) + int32(1) + int32(0), "elderly"),
                                 [r"Fetch version 2 is too old: at least 4", r'client_id="elderly"']),
    "TLS": (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + bytes(32), ["TLS hello on a plaintext listener"]),
    "HTTP": (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", ["HTTP request"]),
    "a frame that is too long": (struct.pack(">i", 200_000_000), ["200000000 bytes exceeds socket.request.max.bytes"]),
}


def refused_clients(t, broker):
    for name, (sent, says) in REFUSED.items():
        with t.case(f"a refused connection is logged: {name}"):
            since = len(broker.output().encode())
            with Wire(broker.address) as wire:
                peer = "{}:{}".format(*wire.socket.getsockname())
                wire.send(sent)
                assert wire.is_closed(), "not closed"
            line = wait_until(lambda since=since: next((line for line in broker.output(since).splitlines() if "refused" in line), None), "a line")
            for words in [*says, re.escape(peer), 'listener="PLAINTEXT"', "WARN"]:
                assert re.search(words, line), f"{words!r} is not in: {line}"


def many_refused(broker):
    for _ in range(100):
        with Wire(broker.address) as wire:
            wire.send(b"GET / HTTP/1.1\r\n")
            assert wire.is_closed(), "not closed"


def many_refused_are_told(t, broker):
    """Runs some seconds after the connections were refused. Other cases use this time."""
    with t.case("many refused connections are logged in a few lines with their number"):
        def told():
            said = broker.output()
            return said.count("connection refused") + sum(map(int, re.findall(r"more connections were refused.* connections=(\d+)", said)))

        wait_until(lambda: told() == 100 + len(REFUSED), "all refused connections to be logged")
        assert broker.output().count("connection refused") <= 20, broker.output()


def changes(t, broker):
    with t.case("each change of the cluster is logged with its client"):
        since = len(broker.output().encode())
        with Wire(broker.address) as wire:
            peer = "{}:{}".format(*wire.socket.getsockname())
            assert wire.create_topic("audited", 2) == 0
            assert wire.produce("audited", 0, batch([record(b"x"), record(b"y", 1)]))[0] == 0
            wire.call(CREATE_PARTITIONS, 0, int32(1) + string("audited") + int32(3) + int32(-1) + int32(30000) + int8(0))
            wire.call(INCREMENTAL_ALTER_CONFIGS, 0, int32(1) + int8(2) + string("audited")
                      + int32(1) + string("retention.ms") + int8(0) + string("1000000") + int8(0))
            wire.call(DELETE_RECORDS, 0, int32(1) + string("audited") + int32(1) + int32(0) + int64(1) + int32(30000))
            wire.call(DELETE_TOPICS, 1, int32(1) + string("audited") + int32(30000))
        told = ['topic created topic="audited" partitions=2 replicas=1', 'partitions added topic="audited" partitions=3',
                'configs changed resource="topic audited" changes="retention.ms=1000000"', 'records deleted topic="audited" starts="0:1"',
                'topic deleted topic="audited"']
        for words in told:
            line = f'{words} client={peer} client_id="wire"'
            wait_until(lambda line=line: line in broker.output(since), f"the line {line!r}")


def names(t, broker):
    with t.case("a name that a client has chosen stays in its line"):
        since = len(broker.output().encode())
        command([RINGLOG, "produce", "named", "--bootstrap", broker.bootstrap], input=b"x\n")
        command([RINGLOG, "consume", "named", "--to-end", "--group", "g\nINVENTED \x1b[2J", "--bootstrap", broker.bootstrap])
        wait_until(lambda: "group is empty" in broker.output(since), "the last line of the group")
        said = broker.output(since)
        assert r"g\nINVENTED \u{1b}[2J" in said and "\nINVENTED" not in said and "\x1b" not in said, said


def levels(t, broker):
    def config(action, *words):
        return command([RINGLOG, "config", action, "--broker-logger", "1", *words, "--json", "--bootstrap", broker.bootstrap])[1]

    def described():
        return {row["name"]: row["value"] for row in json.loads(config("describe"))}

    with t.case("log levels change while the broker runs"), Wire(broker.address) as wire:
        before = described()
        config("set", "root=OFF", "--dry-run")
        assert described() == before
        config("set", "ringlog::audit=WARN", "engine=TRACE")
        assert described() == before | {"ringlog::audit": "WARN", "engine": "TRACE"}, described()
        assert wire.create_topic("unheard") == 0
        config("unset", "ringlog::audit", "engine")
        assert wire.create_topic("heard") == 0
        wait_until(lambda: 'topic created topic="heard"' in broker.output(), "the line after the change")
        assert 'topic created topic="unheard"' not in broker.output() and "ringlog::audit=WARN" in broker.output(), broker.tail()
        assert described() == before


def fatal_errors(t, broker):
    with t.case("a rejected start is logged with time and level, in the format of the log, whatever RUST_LOG selects"):
        second = broker.ringlog_command(port=free_port(), admin_port=free_port())  # another broker uses the directory
        bad = [*broker.ringlog_command(data_dir=broker.home / "other", port=free_port(), admin_port=free_port()), "--set", "num.partitions=many"]
        for line, says in [(second, str(broker.data_dir)), (bad, "num.partitions")]:
            for kind in ["text", "json"]:
                done = subprocess.run(line, check=False, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                      timeout=TIMEOUT_SECONDS, env={**os.environ, "RINGLOG_LOG": kind, "RUST_LOG": "net=warn"})
                said = done.stderr.decode().splitlines()
                assert done.returncode == 1 and said, said
                if kind == "json":
                    last = [json.loads(one) for one in said][-1]
                    assert last["level"] == "ERROR" and last["timestamp"] and says in last["fields"]["message"], last
                else:
                    assert re.match(r"\d{4}-\d\d-\d\dT\S+ +ERROR ", said[-1]) and says in said[-1], said


def alarms(output):
    return [line for line in output.splitlines() if re.search(r" (WARN|ERROR) ", line)]


def run(t, broker):
    refused_clients(t, broker)
    many_refused(broker)
    changes(t, broker)
    names(t, broker)
    levels(t, broker)
    fatal_errors(t, broker)


def run_to_the_end(t, broker):
    many_refused_are_told(t, broker)
    with t.case("a planned stop logs no warning"):
        since = len(broker.output().encode())
        with Wire(broker.address):  # a client that is still connected
            assert broker.stop() == 0
        assert not alarms(broker.output(since)), broker.output(since)


def run_cluster(t, cluster):
    with t.case("a planned stop of a broker logs no warning, also on the other brokers"):
        cluster.create_topic("steady", 6)
        seen = {node.id: len(node.output().encode()) for node in cluster.nodes}
        first = cluster.controller()
        for number in [first, *cluster.others(first)][:2]:  # a controller and another broker
            assert cluster[number].stop() == 0
            cluster[number].start()
            cluster.await_in_sync("steady")
        told = [f"{node.id}: {line}" for node in cluster.nodes for line in alarms(node.output(seen[node.id]))]
        assert not told, "\n".join(told)
