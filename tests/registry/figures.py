"""Measures the registry's figures. It asserts no time. The arguments choose rows.

The broker has one core, and this program another one. If this program is the slower of the two, the broker's processor time tells more.
"""

import os
import re
import select
import socket
import statistics
import sys
import time
from contextlib import contextmanager

import wire
from broker import Broker, free_port
from registries import record, switch_on
from shell import Shell
from takeover_cases import TOPIC, produce, text

CONNECTIONS, SCHEMAS, READ_SECONDS = 32, 200, 5
VERSIONS, VERSIONS_PER_SUBJECT = 100_000, 10
TURNS, TURN_BYTES, REQUESTS_IN_FLIGHT = 25, 100_000_000, 16


@contextmanager
def on_one_core(broker):
    cores = sorted(os.sched_getaffinity(0))
    broker.settings["ringlog.cores"] = str(cores[0])
    os.sched_setaffinity(0, cores[:1])
    try:
        with broker:
            os.sched_setaffinity(0, cores[-1:])
            yield broker
    finally:
        os.sched_setaffinity(0, cores)


def cpu_seconds(broker):
    with open(f"/proc/{broker.process.pid}/stat") as stat:
        return sum(map(int, stat.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def measure_reads(name, broker, registry):
    fields = {f"field_{number}": "string" for number in range(20)}
    ids = [registry.register(f"topic-{number}-value", record(f"Record{number}", **fields)) for number in range(SCHEMAS)]
    headers = "".join(f"{header}: {value}\r\n" for header, value in {"Host": "localhost", **registry.headers}.items())
    requests = [f"GET /schemas/ids/{schema_id} HTTP/1.1\r\n{headers}\r\n".encode() for schema_id in ids]
    clients = {client.fileno(): client for client in (socket.create_connection((registry.host, registry.port)) for _ in range(CONNECTIONS))}
    poll, count, began, cpu = select.epoll(), 0, time.monotonic(), cpu_seconds(broker)
    for client in clients.values():
        poll.register(client, select.EPOLLIN)
        client.sendall(requests[0])
    while time.monotonic() - began < READ_SECONDS:
        for descriptor, _ in poll.poll():
            answer = clients[descriptor].recv(65536)
            assert answer.startswith(b"HTTP/1.1 200") and answer.endswith(b"}"), answer
            count += 1
            clients[descriptor].send(requests[count % SCHEMAS])
    took, cpu = time.monotonic() - began, cpu_seconds(broker) - cpu
    size = int(re.search(rb"Content-Length: (\d+)", answer)[1])
    print(f"{name}: {count / took:,.0f} reads/s of {size} bytes, {count / cpu:,.0f} for each second of the broker's processor time")
    for client in clients.values():
        client.close()


def reads():
    """By id, over connections that stay open: without authentication, and with a password in each request."""
    with on_one_core(switch_on(Broker())) as broker:
        measure_reads("no login", broker, broker.registry)
    broker = switch_on(Broker({"sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512"}))
    broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{free_port()}"
    with on_one_core(broker):
        Shell(broker.bootstrap).text("user create alice", input=b"alice\n")
        measure_reads("SCRAM user", broker, broker.registry.as_user("alice"))


def version(number, field_count):
    """The text of a schema that no other version has, and its record."""
    schema = text(record(f"Record{number}", **{f"field_{index}": "string" for index in range(field_count)})).decode()
    place = {"subject": f"topic-{number // VERSIONS_PER_SUBJECT}-value", "version": number % VERSIONS_PER_SUBJECT + 1}
    return schema, (text({"keytype": "SCHEMA", **place, "magic": 1}), text(place | {"id": number + 1, "schema": schema, "deleted": False}))


def load():
    """From the start of the process to the answer for the last id. The memory is compared with that of an empty registry."""
    for field_count in [5, 25]:
        with switch_on(Broker()) as broker:
            broker.registry.get("/subjects")
            empty_bytes, text_bytes = broker.rss_bytes(), 0
            Shell(broker.bootstrap).text(f"topic create {TOPIC} -p 1 -c cleanup.policy=compact")
            for first in range(0, VERSIONS, 500):
                schemas, pairs = zip(*(version(number, field_count) for number in range(first, first + 500)), strict=True)
                text_bytes += sum(map(len, schemas))
                produce(broker, *pairs)
            seconds, ratios = [], []
            for _ in range(3):
                broker.stop()
                began = time.monotonic()
                broker.start().registry.get(f"/schemas/ids/{VERSIONS}")
                seconds.append(time.monotonic() - began)
                ratios.append((broker.rss_bytes() - empty_bytes) / text_bytes)
            print(f"{VERSIONS:,} versions of {text_bytes // VERSIONS} bytes: loaded after {statistics.median(seconds):.2f} s; "
                  f"{statistics.median(ratios):.2f} times their text in memory")


def produce_turn(broker, topic, records):
    """Returns MB/s, and MB for each second of the broker's processor time."""
    frame, count = wire.request(0, 7, 1, wire.produce_body(topic, 0, records)), TURN_BYTES // len(records)
    began, cpu = time.monotonic(), cpu_seconds(broker)
    with wire.Wire(broker.address) as connection:
        for number in range(count + REQUESTS_IN_FLIGHT):
            if number >= REQUESTS_IN_FLIGHT:
                # After the correlation id, the count of topics, the name, the count of partitions and the index
                at = 4 + 4 + 2 + len(topic) + 4 + 4
                assert connection.read(int.from_bytes(connection.read(4)))[at:at + 2] == bytes(2)
            if number < count:
                connection.send(frame)
    return TURN_BYTES / 1e6 / (time.monotonic() - began), TURN_BYTES / 1e6 / (cpu_seconds(broker) - cpu)


def check():
    """Topics with and without the check in turns. They wait for no disk, which would hide the cost."""
    for value_bytes in [100, 1024]:
        # Each turn gets the pages of the one before. In a virtual machine, untouched memory costs more than all the rest.
        with on_one_core(switch_on(Broker({"log.segment.delete.delay.ms": "0"}))) as broker:
            value = (b"\0" + wire.int32(broker.registry.register("checked-value", '"bytes"'))).ljust(value_bytes, b"x")
            records = wire.batch([wire.record(value, index) for index in range(64_000 // value_bytes)])
            shell, plain, checked = Shell(broker.bootstrap), [], []
            for turn in range(TURNS):
                for is_checked, rates in [("false", plain), ("true", checked)][::1 if turn % 2 else -1]:
                    topic = f"checked-{is_checked}-{turn}"
                    shell.text(f"topic create {topic} -p 1 -c ringlog.durability=page-cache -c confluent.value.schema.validation={is_checked}")
                    rates.append(produce_turn(broker, topic, records))
                    shell.text(f"topic delete {topic} --yes")
            for index, unit in enumerate(["MB/s", "MB for each second of processor time"]):
                ratios = statistics.quantiles(one[index] / other[index] for one, other in zip(checked, plain, strict=True))
                print(f"values of {value_bytes} bytes: {statistics.median(rate[index] for rate in plain):.0f} {unit}; "
                      f"with the check {ratios[1]:.2f} of that, quartiles {ratios[0]:.2f} to {ratios[2]:.2f}")


ROWS = {row.__name__: row for row in [reads, load, check]}

if __name__ == "__main__":
    if unknown := set(sys.argv[1:]) - set(ROWS):
        sys.exit(f"unknown rows {sorted(unknown)}: expected some of {list(ROWS)}")
    for name in sys.argv[1:] or ROWS:
        ROWS[name]()
