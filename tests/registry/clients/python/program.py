"""Confluent's serializers for Python. client_cases.py describes the steps.

usage: program.py BOOTSTRAP URL write|read DESCRIPTORS
       program.py - URL secured CA_FILE
"""

import json
import sys
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

BOOTSTRAP, URL, STEP, PATH = sys.argv[1:]
SCHEMAS = Path(__file__).resolve().parents[1] / "schemas"
RECORDS = json.loads((SCHEMAS / "records.json").read_text(encoding="utf-8"))
FORMATS, WRITERS = ["avro", "json", "protobuf"], ["python", "go", "node"]
TIMEOUT_SECONDS = 150


@contextmanager
def case(name):
    try:
        yield
    except Exception as problem:  # every exception is a finding
        print(f"not ok {name} -- {type(problem).__name__}: {' '.join(str(problem).split())}", flush=True)
    else:
        print(f"ok {name}", flush=True)


def new_client(**settings):
    """It has nothing in its cache."""
    return SchemaRegistryClient({"url": URL, "timeout": TIMEOUT_SECONDS, **settings})


def refusal(action):
    try:
        action()
    except SchemaRegistryError as error:
        return error
    raise AssertionError("it was accepted")


def order_class(version):
    files = descriptor_pb2.FileDescriptorSet.FromString((Path(PATH) / version).read_bytes())
    return message_factory.GetMessages(files.file)["shop.Order"]


def serialize(kind, version, context, **settings):
    client = new_client()
    if kind == "protobuf":
        # The serializer registers the imports by itself.
        order = order_class(version)
        return ProtobufSerializer(order, client, settings)(json_format.ParseDict(RECORDS[version], order()), context)
    suffix, name = {"avro": ("avsc", "shop.Address"), "json": ("json", "address.json")}[kind]
    address = Schema((SCHEMAS / kind / f"address.{suffix}").read_text(), kind.upper())
    client.register_schema(f"address.{suffix}", address)
    found = new_client().lookup_schema(f"address.{suffix}", address)
    schema = Schema((SCHEMAS / kind / f"{version}.{suffix}").read_text(), kind.upper(), [SchemaReference(name, found.subject, found.version)])
    serializer = AvroSerializer(client, schema, conf=settings) if kind == "avro" else JSONSerializer(schema, client, conf=settings)
    return serializer(RECORDS[version], context)


def deserialize(kind, value, context):
    if kind == "protobuf":
        return json_format.MessageToDict(ProtobufDeserializer(order_class("second"), schema_registry_client=new_client())(value, context))
    deserializer = AvroDeserializer(new_client()) if kind == "avro" else JSONDeserializer(None, schema_registry_client=new_client())
    return deserializer(value, context)


def write(kind):
    topic, producer = f"python-{kind}", Producer({"bootstrap.servers": BOOTSTRAP})
    context, subject = SerializationContext(topic, MessageField.VALUE), f"{topic}-value"

    with case(f"{kind}: registers, evolves and produces"):
        values = [serialize(kind, version, context) for version in ["first", "second"]]
        assert new_client().get_versions(subject) == [1, 2]
        for value in values:
            producer.produce(topic, value, partition=0)
        assert producer.flush(TIMEOUT_SECONDS) == 0

    with case(f"{kind}: an incompatible schema is refused"):
        error = refusal(lambda: serialize(kind, "refused", context))
        assert error.http_status_code == 409 and "total" in error.error_message, error
        assert new_client().get_versions(subject) == [1, 2]

    with case(f"{kind}: finds its schema without registering"):
        assert serialize(kind, "first", context, **{"auto.register.schemas": False}) == values[0]
        assert serialize(kind, "second", context, **{"auto.register.schemas": False, "use.latest.version": True}) == values[1]

    with case(f"{kind}: a header names the schema by its guid"):
        context = SerializationContext(topic, MessageField.VALUE, [])
        value = serialize(kind, "second", context, **{"schema.id.serializer": header_schema_id_serializer})
        assert len(value) < len(values[1]) and deserialize(kind, value, context) == RECORDS["second"]


def read():
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "python", "enable.auto.commit": False})
    topics = {f"{writer}-{kind}": [] for kind in FORMATS for writer in WRITERS}
    consumer.assign([TopicPartition(topic, 0, 0) for topic in topics])
    for record in consumer.consume(2 * len(topics), TIMEOUT_SECONDS):
        topics[record.topic()].append(record.value())
    consumer.close()
    for topic, values in topics.items():
        with case(f"reads {topic}"):
            found = [deserialize(topic.split("-")[1], value, SerializationContext(topic, MessageField.VALUE)) for value in values]
            assert found == [RECORDS["first"], RECORDS["second"]], found


def secured():
    def client_of(login):
        return new_client(**{"ssl.ca.location": PATH, "basic.auth.user.info": login})

    def serialize_as(login, topic):
        schema = (SCHEMAS / "avro/address.avsc").read_text()
        return AvroSerializer(client_of(login), schema)({"city": "Oslo"}, SerializationContext(topic, MessageField.VALUE))

    with case("serializes with TLS and a login"):
        value = serialize_as("writer:writer", "shop.addresses")
        context = SerializationContext("shop.addresses", MessageField.VALUE)
        assert AvroDeserializer(client_of("reader:reader"))(value, context) == {"city": "Oslo"}
        assert refusal(lambda: serialize_as("writer:wrong", "shop.addresses")).http_status_code == 401
        assert refusal(lambda: serialize_as("reader:reader", "shop.other")).http_status_code == 403


if STEP == "write":
    for each in FORMATS:
        write(each)
else:
    {"read": read, "secured": secured}[STEP]()
