"""Topics that demand a known schema id of each key or value."""

import gzip
import struct
import uuid
from collections import namedtuple

import wire
from cluster import Reader
from registries import one_broker, record, three_brokers
from suite import CACHE, wait_until
from wire import Wire

NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_RECORD = 19, 45, 87
KEYS, VALUES = {"confluent.key.schema.validation": "true"}, {"confluent.value.schema.validation": "true"}
KEY_HEADER, VALUE_HEADER = b"__key_schema_id", b"__value_schema_id"
METRIC = "ringlog_schema_registry_rejected_batches_total"
CLIENT_CASES = ["confluent-kafka: all codecs", "confluent-kafka: new ids keep their order", "confluent-kafka: transactions",
                "aiokafka: new ids pass, others fail"]

# `records`: the message of each rejected record, by its index.
Answer = namedtuple("Answer", "error offset records message")


def prefix(schema_id):
    return struct.pack(">bi", 0, schema_id)


UNKNOWN = prefix(999_999)


def batch(*records, **options):
    """Each record is a value, or the arguments of `wire.record`."""
    fields = [found if isinstance(found, dict) else {"value": found} for found in records]
    encoded = [wire.record(offset_delta=index, **found) for index, found in enumerate(fields)]
    if options.pop("is_compressed", False):
        options |= {"attributes": 1, "payload": gzip.compress(b"".join(encoded))}
    return wire.batch(encoded, **options)


def produce(connection, topic, *batches):
    """Sends a Produce v8 for each batch, all at once. Returns their answers."""
    connection.send(b"".join(wire.request(wire.PRODUCE, 8, 0, wire.produce_body(topic, 0, one, acks=1)) for one in batches))
    return [answer_of(Reader(connection.answer()[1])) for _ in batches]


def answer_of(reader):
    reader.number(4), reader.string(), reader.number(4), reader.number(4)
    error, offset = reader.number(2), reader.number(8)
    reader.number(8), reader.number(8)
    records = {reader.number(4): reader.string() for _ in range(reader.number(4))}
    return Answer(error, offset, records, reader.string())


def settled(broker, topic, one):
    """The first answer that a producer would not retry."""
    def attempt():
        with Wire(broker.address) as connection:
            (answer,) = produce(connection, topic, one)
        return answer if answer.error in (0, INVALID_RECORD) else None
    return wait_until(attempt, f"a final answer for {topic}")


def rejected_batches(broker):
    return sum(float(line.split()[-1]) for line in broker.http("/metrics")[1].splitlines() if line.startswith(METRIC))


def foreign_clients(t, label, bootstrap, brokers):
    program = [CACHE / "python/bin/python", "validation_client.py", bootstrap, "foreign", len(brokers)]
    t.program(program + [broker.registry.url for broker in brokers], label=label, expect=CLIENT_CASES)


def run(t):
    broker = one_broker(t)
    with Wire(broker.address) as connection:
        for topic, configs in {"values": VALUES, "keys": KEYS, "both": KEYS | VALUES, "free": {}, "foreign": VALUES}.items():
            assert connection.create_topic(topic, **configs) == 0
        with t.case("an empty registry knows no id"):
            assert settled(broker, "values", batch(prefix(1))).error == INVALID_RECORD
        known = prefix(broker.registry.register("values-value", record("Known")))
        forms(t, broker, connection, known)
        changes(t, broker, connection, known)
        strategies(t, broker, connection)
    foreign_clients(t, "one broker:", broker.bootstrap, [broker])
    restarts(t, broker, known)
    with three_brokers() as cluster:
        on_three_brokers(t, cluster)


def forms(t, broker, connection, known):
    guid = b"\1" + uuid.UUID(broker.registry.get("/subjects/values-value/versions/1")["guid"]).bytes

    def headed(value, *contents):
        return {"value": value, "headers": [(b"other", b"x"), *((VALUE_HEADER, content) for content in contents)]}

    with t.case("an id or a guid passes as a prefix and in a header, and null passes"):
        good = [known, known + b"data", guid + b"data", None, headed(b"data", guid), headed(b"", guid + b"\0"), headed(b"data", known),
                headed(known), headed(UNKNOWN, b"junk", guid), headed(None, b"junk"), {"key": b"plain", "value": known}]
        answers = produce(connection, "values", batch(*good), batch(*good, is_compressed=True))
        assert [answer[:2] for answer in answers] == [(0, 0), (0, len(good))], answers

    with t.case("a refusal names each record and its fault, stores nothing, and is counted"):
        bad = [(UNKNOWN, "schema id 999999 of the value is not registered"), (prefix(-1), "schema id -1 "), (b"", "has no schema id"),
               (known[:4], "has no schema id"), (b'{"plain": "JSON text"}', "has no schema id"), (guid[:16], "has no schema id"),
               (headed(b"data", b"\1" + b"\xab" * 16), "schema guid abababab-abab-"), (headed(known, guid, UNKNOWN), "schema id 999999"),
               (headed(known, b"junk"), "the header __value_schema_id holds no schema id"),
               ({"value": b"data", "headers": [(KEY_HEADER, guid)]}, "has no schema id")]
        mixed = [found for fault, _ in bad for found in (known, fault)]
        count, end = rejected_batches(broker), connection.fetch("values", 0, 0)[1]
        for answer in produce(connection, "values", batch(*mixed), batch(*mixed, is_compressed=True)):
            assert answer.error == INVALID_RECORD and list(answer.records) == list(range(1, len(mixed), 2)), answer
            for (_, words), message in zip(bad, answer.records.values(), strict=True):
                assert words in message and "confluent.value.schema.validation" in message, message
            assert answer.records[1] in answer.message, answer.message
        assert connection.fetch("values", 0, 0)[1] == end
        assert rejected_batches(broker) == count + 2

    with t.case("keys and values have a property each, and other topics take everything"):
        records = [{"key": known, "value": b"plain"}, {"key": b"plain", "value": known}, {"key": b"plain", "value": b"plain"},
                   {"key": None, "value": known}, {"key": b"plain", "value": None, "headers": [(KEY_HEADER, guid)]}]
        for topic, rejected in {"keys": [1, 2], "values": [0, 2], "both": [0, 1, 2], "free": []}.items():
            answer = settled(broker, topic, batch(*records))
            assert list(answer.records) == rejected and answer.error == (INVALID_RECORD if rejected else 0), (topic, answer)

    with t.case("a stream of bad ids gets short answers, and the batches between them keep their order"):
        (answer,) = produce(connection, "values", batch(*(prefix(1000 + number) for number in range(2000))))
        assert list(answer.records) == list(range(100)) and len(answer.message) < 1000
        answers = produce(connection, "values", *(batch(value) for number in range(100) for value in (prefix(1000 + number), known)))
        assert {answer.error for answer in answers[::2]} == {INVALID_RECORD}
        assert [answer.offset - answers[1].offset for answer in answers[1::2]] == list(range(100))


def changes(t, broker, connection, known):
    def error_of(value, topic="values"):
        return produce(connection, topic, batch(value))[0].error

    with t.case("an id passes until it is deleted permanently in all contexts"):
        schema_id = broker.registry.register("brief", record("Brief"))
        assert [broker.registry.register(f":.other:s{number}", record(f"Other{number}")) for number in range(schema_id)][-1] == schema_id
        for subject in ["brief", f":.other:s{schema_id - 1}"]:
            broker.registry.delete(f"/subjects/{subject}")
            assert error_of(prefix(schema_id)) == 0, subject
            broker.registry.delete(f"/subjects/{subject}?permanent=true")
        assert error_of(prefix(schema_id)) == INVALID_RECORD
        assert error_of(known) == 0

    with t.case("the property takes effect on a running topic"):
        for value, error in [("true", INVALID_RECORD), ("false", 0)]:
            change = wire.string("confluent.value.schema.validation") + wire.int8(0) + wire.string(value)
            connection.call(44, 0, wire.int32(1) + wire.int8(2) + wire.string("free") + wire.int32(1) + change + wire.int8(0))
            wait_until(lambda error=error: error_of(b"plain", "free") == error, f"the value {value}")


def strategies(t, broker, connection):
    with t.case("with a strategy, a topic takes only the schemas of its own subjects"):
        subjects = {"t-key": "K", "t-value": "V", "tr-shop.Paid": "shop.Paid", "shop.Sent": "shop.Sent", "tr-eu-Lost": "Lost", "tr-types": "T"}
        ids = {subject: prefix(broker.registry.register(subject, record(name))) for subject, name in subjects.items()}
        for topic, strategy, own_key, own_value in [("t", "Topic", "t-key", "t-value"), ("tr", "TopicRecord", "tr-shop.Paid", "tr-shop.Paid"),
                                                    ("r", "Record", "shop.Sent", "shop.Sent")]:
            configs = {f"confluent.{part}.subject.name.strategy": f"io.confluent.kafka.serializers.subject.{strategy}NameStrategy"
                       for part in ["key", "value"]}
            assert connection.create_topic(topic, **KEYS, **VALUES, **configs) == 0
            for part, own in [("key", own_key), ("value", own_value)]:
                answer = settled(broker, topic, batch(*({"key": None, "value": None, part: one} for one in ids.values())))
                assert [subject for index, subject in enumerate(ids) if index not in answer.records] == [own], (topic, part, answer)
                assert f"confluent.{part}.subject.name.strategy" in answer.message, answer

    with t.case("a known id passes from its registration under the topic's subject until its permanent deletion there"):
        broker.registry.put("/config/t-value", {"compatibility": "NONE"})
        assert prefix(broker.registry.register("t-value", record("K"))) == ids["t-key"]
        guid = b"\1" + uuid.UUID(broker.registry.get("/subjects/t-value/versions/2")["guid"]).bytes
        for query, rejected in [("", []), ("?permanent=true", [0, 1])]:
            broker.registry.delete(f"/subjects/t-value/versions/2{query}")
            assert list(settled(broker, "t", batch(ids["t-key"], guid)).records) == rejected


def restarts(t, broker, known):
    with t.case("a broker that has just started rejects no known id"):
        broker.kill()
        broker.start()
        assert settled(broker, "values", batch(known)).error == 0

    with t.case("a broker whose registry is off says so"):
        broker.stop()
        broker.settings["ringlog.schema.registry"] = "false"
        broker.start()
        answer = settled(broker, "values", batch(known))
        assert answer.error == INVALID_RECORD and "ringlog.schema.registry=true" in answer.records[0], answer
        assert settled(broker, "free", batch(b"plain")).error == 0


def on_three_brokers(t, cluster):
    # With one replica, two brokers have only their copies, and the registry has no leader while the third is down.
    cluster.create_topic("_schemas", 1, 1, **{"cleanup.policy": "compact", "ringlog.balance.exclude": "true"})
    cluster.create_topic("foreign", 3, **VALUES)
    cluster.create_topic("values", 1, **VALUES)
    foreign_clients(t, "three brokers:", cluster.bootstrap, cluster.nodes)
    writer = cluster[cluster.leader_of("_schemas")]

    with t.case("without a leader of _schemas, known ids pass and others are retried in order"):
        schema_id = writer.registry.register("values-value", record("Known"))
        for node in cluster.nodes:
            node.registry.get(f"/schemas/ids/{schema_id}")
        writer.stop()
        survivor = cluster[cluster.others(writer.id)[0]]
        wait_until(lambda: cluster.metadata("values", of=survivor).partitions["values", 0].leader not in (-1, writer.id), "a leader")
        leader = cluster[cluster.metadata("values", of=survivor).partitions["values", 0].leader]
        end = settled(leader, "values", batch(prefix(schema_id))).offset + 1
        assert end > 0
        # The log would take any first sequence of this new producer.
        first, second = (batch(value, producer_id=1 << 40, producer_epoch=0, base_sequence=sequence)
                         for sequence, value in enumerate([prefix(schema_id + 1), None]))
        with Wire(leader.address) as connection:
            early = produce(connection, "values", first, second)
        assert early[0].error == NOT_ENOUGH_REPLICAS and "schema registry" in early[0].message, early
        assert early[1].error in (NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER), early
        writer.start()
        assert writer.registry.register("values-value", {**record("Known"), "doc": "next"}) == schema_id + 1
        leader = cluster[cluster.leader_of("values")]
        assert [settled(leader, "values", one).offset for one in (first, second)] == [end, end + 1]
