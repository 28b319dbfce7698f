"""Commands whose reader has gone, whose responses are lost, whose connections break, or whose brokers have stopped."""

import json
import signal
import socket
import subprocess

from broker import RINGLOG
from proxy import Proxy
from suite import TIMEOUT_SECONDS, closed_pipe, command, wait_until
from wire import Wire, batch, record

DELETE_RECORDS = 21
# A DNS label has at most 63 letters, so the resolver rejects this name without a query.
UNKNOWN = f"{'x' * 64}:9092"


def end_of(broker, topic):
    with Wire(broker.address) as wire:
        return wire.fetch(topic, 0, 0)[1]


def full_disk():
    return open("/dev/full", "wb")


def produce_one(broker, topic):
    with Wire(broker.address) as wire:
        assert wire.produce(topic, 0, batch([record(b"late")]))[0] == 0


def lost_answer(t, broker, proxy):
    with t.case("topic delete-records --before -1 keeps records that are produced after its first attempt"):
        run = [RINGLOG, "topic", "delete-records", "numbers", "--before", "-1", "--json", "--bootstrap", proxy.bootstrap]
        end = end_of(broker, "numbers")
        proxy.lose_answer(DELETE_RECORDS, meanwhile=lambda: produce_one(broker, "numbers"))
        assert [(row["partition"], row["first_offset"]) for row in json.loads(command(run)[1])] == [(0, end)]
        assert end_of(broker, "numbers") == end + 1, "the late record was not produced between the lost response and the retry"


def left_reader(t, proxy):
    bootstrap = ["--bootstrap", proxy.bootstrap]

    def listed(what):
        return {row[what] for row in json.loads(command([RINGLOG, what, "list", "--json", *bootstrap])[1])}

    with t.case("commands finish their work although their output pipe is closed"):
        for output, code in [(closed_pipe, 0), (full_disk, 1)]:
            topics, groups = ["one", "two", "three"], ["first", "second"]
            for topic in topics:
                command([RINGLOG, "topic", "create", topic, *bootstrap])
            for group in groups:
                command([RINGLOG, "consume", "numbers", "--to-end", "--group", group, *bootstrap])
            for what, names in [("topic", topics), ("group", groups)]:
                assert set(names) <= listed(what), listed(what)
                with output() as stdout:
                    done = subprocess.run([RINGLOG, what, "delete", *names, *bootstrap], check=False, stdout=stdout, stderr=subprocess.PIPE,
                                          timeout=TIMEOUT_SECONDS)
                assert done.returncode == code, done
                assert not set(names) & listed(what), listed(what)


def broken_connections(t, broker, proxy):
    for acks in ["all", "0"]:
        with t.case(f"produce --acks {acks} continues after its connections broke and its bootstrap broker stopped"):
            topic = f"acks-{acks}"
            command([RINGLOG, "topic", "create", topic, "--partitions", "1", "--bootstrap", proxy.bootstrap])
            with Proxy(broker.address) as first:
                line = [RINGLOG, "produce", topic, "--acks", acks, "--bootstrap", f"{UNKNOWN},{first.bootstrap}"]
                producing = subprocess.Popen(line, stdin=subprocess.PIPE, stderr=subprocess.PIPE)

                def arrives(producing=producing, topic=topic):
                    """Sends a record and waits until it can be read. With acks=0 some records may be lost before the producer notices
                    the broken connection."""
                    producing.stdin.write(b"line\n")
                    producing.stdin.flush()
                    return end_of(broker, topic)

                wait_until(arrives, "a record")
            proxy.cut()
            before = end_of(broker, topic)
            wait_until(lambda before=before, arrives=arrives: arrives() > before, "a record through another connection")
            said = producing.communicate(timeout=TIMEOUT_SECONDS)[1]
            assert producing.returncode == 0, said


def lost_coordinator(t, broker, proxy):
    with t.case("SIGTERM ends consume --group although its coordinator has stopped"):
        # with this timeout it would not end by itself within the test
        line = [RINGLOG, "consume", "acks-all", "--group", "left", "--timeout-ms", "3600000", "--bootstrap", proxy.bootstrap]
        consuming = subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            assert consuming.stdout.readline() == b"line\n"
            broker.kill()
            consuming.send_signal(signal.SIGTERM)
            said = consuming.communicate(timeout=TIMEOUT_SECONDS)[1]
            assert consuming.returncode == 1 and b"its coordinator" in said, said
        finally:
            consuming.kill()
            consuming.wait()


def full_controller(t):
    # The kernel accepts connections on this port, but no process serves them.
    with t.case("config set reaches a controller at its connection limit through another broker"), socket.create_server(("127.0.0.1", 0)) as full:
        broker = t.broker({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{full.getsockname()[1]}"})
        command([RINGLOG, "config", "set", "--broker", "default", "max.connections=1000", "--timeout-ms", "5000", "--bootstrap", broker.bootstrap])


def run(t):
    broker = t.broker(start=False)
    with Proxy(broker.address) as proxy:
        broker.settings["advertised.listeners"] = f"PLAINTEXT://{proxy.bootstrap}"
        broker.start()
        command([RINGLOG, "produce", "numbers", "--bootstrap", proxy.bootstrap], input=b"1\n2\n3\n")
        lost_answer(t, broker, proxy)
        left_reader(t, proxy)
        broken_connections(t, broker, proxy)
        lost_coordinator(t, broker, proxy)
    full_controller(t)
