"""The settings of a secured Kafka cluster: its voters, and TLS for replication and between the controllers."""

import socket
import ssl

from broker import READY, RINGLOG, Broker, free_port
from certificates import Certificates
from cluster import STEADY
from suite import TIMEOUT_SECONDS, command, wait_until
from wire import API_VERSIONS, Closed, Wire, request

MEMBER_PROOF = 32001
NONCE = bytes(32)


def kafka_files(t):
    nodes = [Broker(STEADY, name=f"kafka-files-{number}") for number in (1, 2, 3)]
    t.keep(*nodes)
    try:
        with t.case("Kafka's settings of a cluster start one cluster, with TLS between its brokers"):
            made = Certificates(nodes[0].home)
            made.issue("broker", "/CN=broker", "IP:127.0.0.1")
            replication = [free_port() for _ in nodes]
            for number, (node, port) in enumerate(zip(nodes, replication, strict=True), 1):
                node.settings |= {
                    "node.id": number,
                    "controller.quorum.voters": ",".join(f"{n}@127.0.0.1:{voter.controller_port}" for n, voter in enumerate(nodes, 1)),
                    "controller.listener.names": "CONTROLLER",
                    "listeners": f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:{node.controller_port}",
                    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL",
                    "security.inter.broker.protocol": "SSL",
                    "ringlog.cluster.secret": "known to three brokers",
                    "ssl.keystore.type": "PEM",
                    "ssl.keystore.location": made.folder / "broker-both.pem",
                    "ssl.truststore.type": "PEM",
                    "ssl.truststore.location": made.folder / "ca.pem",
                }
                node.spawn()
            for node in nodes:
                node.await_ready()
            command([RINGLOG, "topic", "create", "t", "--partitions", "1", "--replication-factor", "3", "--bootstrap", nodes[0].bootstrap])
            command(["kcat", "-b", nodes[0].bootstrap, "-P", "-t", "t", "-X", "acks=all"], input=b"x\n")
            wait_until(lambda: connections(replication) > 0, "a follower on the listener with TLS")
            with Wire(("127.0.0.1", nodes[0].controller_port)) as wire:
                wire.send(request(API_VERSIONS, 0, 1, b""))
                assert wire.is_closed(), "the control listener accepts plaintext"

        with t.case("a stranger gets no proof of the cluster's secret"):
            tls = ssl.create_default_context(cafile=made.folder / "ca.pem")
            for port in [replication[0], nodes[0].controller_port]:
                assert first_answer(tls, port, version=0) == b"", "the proof of earlier releases is open in a new cluster"
                assert len(first_answer(tls, port, version=1)) == 8 + len(NONCE), "more than a nonce"
            with Wire(nodes[0].address) as wire:
                try:
                    wire.call(MEMBER_PROOF, 1, NONCE)
                except Closed:
                    pass
                else:
                    raise AssertionError("a listener for clients answers a proof")

        with t.case("a broker that does not trust the others names their address and the reason"):
            last = nodes[2]
            assert last.stop() == 0
            since = len(last.output().encode())
            last.settings["ssl.truststore.location"] = made.folder / "foreign-ca.pem"
            last.spawn()
            words = ["cannot connect to another broker", "127.0.0.1:", "certificate"]
            wait_until(lambda: any(all(word in line for word in words) for line in last.output(since).splitlines()), f"a line with {words}")
            assert READY not in last.output(since)
    finally:
        for node in nodes:
            node.remove()


def connections(ports):
    """The number of established connections to these ports of this machine."""
    with open("/proc/net/tcp") as table:
        rows = [line.split() for line in table.readlines()[1:]]
    return sum(row[3] == "01" and int(row[2].split(":")[1], 16) in ports for row in rows)


def first_answer(tls, port, version):
    """The answer to the beginning of a proof. Empty if the broker closes the connection."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS) as raw, tls.wrap_socket(raw, server_hostname="127.0.0.1") as stream:
        stream.sendall(request(MEMBER_PROOF, version, 1, NONCE))
        try:
            with stream.makefile("rb") as answer:
                length = answer.read(4)
                return length + answer.read(int.from_bytes(length, "big"))
        except (ConnectionError, ssl.SSLEOFError):
            return b""
