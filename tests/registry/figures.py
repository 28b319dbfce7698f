"""Measures reads by id over connections that stay open: without a login, and with a password in each request.

usage: RINGLOG_TEST_BINARY=target/release/ringlog PYTHONPATH=tests/harness:tests/registry python3 -m figures [SECONDS]

The broker has one core, and this program another one. If this program is the slower of the two, the broker's processor time tells more.
"""

import os
import re
import select
import socket
import sys
import time

from broker import Broker, free_port
from registries import record, switch_on
from shell import Shell

CONNECTIONS, SCHEMAS = 32, 200


def cpu_seconds(broker):
    with open(f"/proc/{broker.process.pid}/stat") as stat:
        return sum(map(int, stat.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def measure(name, broker, registry, seconds):
    fields = {f"field_{number}": "string" for number in range(20)}
    ids = [registry.register(f"topic-{number}-value", record(f"Record{number}", **fields)) for number in range(SCHEMAS)]
    headers = "".join(f"{header}: {value}\r\n" for header, value in {"Host": "localhost", **registry.headers}.items())
    requests = [f"GET /schemas/ids/{schema_id} HTTP/1.1\r\n{headers}\r\n".encode() for schema_id in ids]
    clients = {client.fileno(): client for client in (socket.create_connection((registry.host, registry.port)) for _ in range(CONNECTIONS))}
    poll, count, began, cpu = select.epoll(), 0, time.monotonic(), cpu_seconds(broker)
    for client in clients.values():
        poll.register(client, select.EPOLLIN)
        client.sendall(requests[0])
    while time.monotonic() - began < seconds:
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


def main(seconds=10):
    cores = sorted(os.sched_getaffinity(0))
    for has_logins in [False, True]:
        broker = switch_on(Broker({"sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512"}))
        if has_logins:
            broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{free_port()}"
        os.sched_setaffinity(0, cores[:1])
        with broker:
            os.sched_setaffinity(0, cores[-1:])
            if has_logins:
                Shell(broker.bootstrap).text("user create alice", input=b"alice\n")
                measure("SCRAM user", broker, broker.registry.as_user("alice"), float(seconds))
            else:
                measure("no login", broker, broker.registry, float(seconds))


main(*sys.argv[1:])
