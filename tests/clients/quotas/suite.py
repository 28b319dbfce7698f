"""Quotas of clients, set by Kafka's tools: who is throttled, and for how long. The throttle times are the reported ones, not measured."""

import json
import re
import select
import socket
from contextlib import ExitStack

import wire
from broker import RINGLOG, java
from kafka_tools import kafka_tool
from suite import CACHE, TARGET, command, wait_until

JAVA = ["a producer above its quota learns how long it is throttled", "a producer with another client id is not throttled",
        "a quota for processor time throttles for at most a second", "a consumer above its quota gets all records, later",
        "a consumer with another client id is not throttled", "a batch above the quota is delivered, and then paid for",
        "a client that creates too many partitions is told when to go on"]
LIBRDKAFKA = ["only the producer with a quota is throttled", "only the consumer with a quota is throttled"]
BYTE_RATE = 100_000


def is_open(connection):
    """Whether the broker keeps the connection. It answers ApiVersions, or closes."""
    try:
        connection.sendall(wire.request(wire.API_VERSIONS, 0, 1, b""))
        return bool(connection.recv(4))
    except ConnectionError:
        return False


def store_pipelined(broker, client_id, acks, connection_count):
    """Each connection sends 60 records at once, to the topic with the client's name. Returns how many the broker has admitted."""
    body = wire.produce_body(client_id, 0, wire.batch([wire.record(b"x")]), acks)
    with ExitStack() as stack:
        observer, *clients = [stack.enter_context(wire.Wire(broker.address)) for _ in range(1 + connection_count)]
        before = observer.latest_offset(client_id, 0)[1]
        for client in clients:
            client.send(wire.request(wire.PRODUCE, 7, 1, body, client_id) * 60)
        wait_until(lambda: observer.latest_offset(client_id, 0)[1] >= before + connection_count, "the first records")
        return observer.produce(client_id, 0, wire.batch([wire.record(b"x")]))[1] - before


def check_pipelining(t, broker, quota):
    with wire.Wire(broker.address) as admin:
        for client_id, limit in [("bytes", "producer_byte_rate=100"), ("work", "request_percentage=0.000001")]:
            quota("set", "--client-id", client_id, limit)
            assert admin.create_topic(client_id) == 0
            wait_until(lambda topic=client_id: admin.latest_offset(topic, 0)[0] == 0, "the topic's leader")

    for acks in (0, 1):
        with t.case(f"pipelined requests of acks={acks} wait for producer_byte_rate, also on another core"):
            with wire.Wire(broker.address) as first:
                first.send(wire.request(wire.PRODUCE, 7, 1, wire.produce_body("bytes", 0, wire.batch([wire.record(bytes(100_000))])), "bytes"))
                first.answer()
            stored = store_pipelined(broker, "bytes", acks, 4)
            assert stored == 4, f"{stored} records of 4 connections"

    with t.case("pipelined requests wait for request_percentage"):
        stored = store_pipelined(broker, "work", 1, 1)
        assert stored < 60, "all records were admitted at once"


def run(t):
    broker = t.broker({"ringlog.cores": "2"})
    with t.case("kafka-configs sets quotas of clients, users and addresses"):
        calls = [f"--entity-type clients --entity-name librdkafka-producer --alter --add-config producer_byte_rate={BYTE_RATE}",
                 "--entity-type users --entity-name ANONYMOUS --entity-type clients --entity-name librdkafka-consumer "
                 f"--alter --add-config consumer_byte_rate={BYTE_RATE}",
                 "--entity-type ips --entity-name 127.0.0.2 --alter --add-config connection_creation_rate=1",
                 "--entity-type users --entity-type clients --describe"]
        out = "".join(kafka_tool("kafka.admin.ConfigCommand", "--bootstrap-server", broker.bootstrap, *call.split())[1] for call in calls)
        assert out.count("Completed updating config") == 3, out
        assert "user-principal 'ANONYMOUS', client-id 'librdkafka-consumer' are consumer_byte_rate=100000.0" in out, out

    with t.case("an address that connects too quickly is disconnected, others are not"):
        # ten connections are free, and one is added each second
        quick = [socket.create_connection((broker.host, broker.port), source_address=("127.0.0.2", 0)) for _ in range(60)]
        kept = sum(is_open(connection) for connection in quick)
        assert 10 <= kept < 60, f"{kept} connections were kept"
        other = socket.create_connection((broker.host, broker.port))
        assert is_open(other), "a connection of another address was closed"
        for connection in [*quick, other]:
            connection.close()

    t.program([CACHE / "python/bin/python", "program.py", broker.bootstrap], label="librdkafka:", expect=LIBRDKAFKA)
    t.program(java("classes+clients-4.4.0", "Quotas", broker.bootstrap), label="Java:", expect=JAVA)
    if TARGET == "kafka":
        return

    with t.case("metrics name the throttled clients, and no others"):
        line = r'ringlog_client_throttle_seconds_total{quota="(\w+)",user="(\w*)",client_id="([\w-]*)"} ([\d.]+)'
        found = re.findall(line, broker.http("/metrics")[1])
        assert {(quota, user, client_id) for quota, user, client_id, _ in found} == {
            ("producer_byte_rate", "", "librdkafka-producer"), ("consumer_byte_rate", "ANONYMOUS", "librdkafka-consumer"),
            ("producer_byte_rate", "", "slow-producer"), ("request_percentage", "", "busy-producer"),
            ("consumer_byte_rate", "", "slow-consumer"), ("consumer_byte_rate", "", "tiny-consumer"),
            ("controller_mutation_rate", "", "creator")}, found
        assert all(float(seconds) > 0 for *_, seconds in found), found

    def quota(*arguments):
        return json.loads(command([RINGLOG, "quota", *arguments, "--json", "--bootstrap", broker.bootstrap])[1])

    check_pipelining(t, broker, quota)

    with t.case("a throttled connection delays no other one"):
        quota("set", "--client-id", "wire", "producer_byte_rate=100")
        with wire.Wire(broker.address) as throttled:
            # more than 100 s worth of the quota, of which ten to eleven are free
            assert throttled.produce("librdkafka", 0, wire.batch([wire.record(bytes(10_000))]))[0] == 0
            throttled.send(wire.request(wire.API_VERSIONS, 0, 2, b""))
            others = [socket.create_connection(broker.address) for _ in range(4)]  # on both cores
            assert all(is_open(other) for other in others)
            assert not select.select([throttled.socket], [], [], 0)[0], "the throttled client has its next answer"
            for other in others:
                other.close()

    with t.case("ringlog quota lists and removes them"):
        listed = quota("list", "--user", "ANONYMOUS", "--client-id", "librdkafka-consumer")
        assert listed == [{"user": "ANONYMOUS", "client_id": "librdkafka-consumer", "ip": None, "quota": "consumer_byte_rate",
                           "value": BYTE_RATE, "entity": {"user": "ANONYMOUS", "client-id": "librdkafka-consumer"}}], listed
        assert quota("set", "--default-user", "request_percentage=12.5")["changed"] == 1
        assert quota("list", "--default-user")[0]["value"] == 12.5
        quota("remove", "--default-user", "request_percentage")
        assert quota("list", "--default-user") == []
        # a client id without a quota of its own is free again
        quota("remove", "--client-id", "tiny-consumer", "consumer_byte_rate")
        wait_until(lambda: not quota("list", "--client-id", "tiny-consumer"), "the quota to go")
