"""confluent-kafka's serializers for the topics avro, json and protobuf. Each schema has a reference.

usage: command_client.py write|read HOST:PORT REGISTRY_URL

`write` produces ORDER twice to each topic: with the id before it, and with the guid in a header. `read` prints the third record of each.
"""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

ACTION, BOOTSTRAP, URL = sys.argv[1:]
ORDER = {"id": 7, "note": "größe", "price": {"cents": 250}}
TIMEOUT = 120
registry = SchemaRegistryClient({"url": URL})


def order_class():
    """Order is the second message of its file, so its records have a message path."""
    pool = descriptor_pool.DescriptorPool()
    for text in ["""name: "money.proto" syntax: "proto3"
                    message_type {name: "Money" field {name: "cents" number: 1 type: TYPE_INT32 label: LABEL_OPTIONAL}}""",
                 """name: "order.proto" syntax: "proto3" dependency: "money.proto" message_type {name: "First"}
                    message_type {name: "Order" field {name: "id" number: 1 type: TYPE_INT32 label: LABEL_OPTIONAL}
                        field {name: "note" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL}
                        field {name: "price" number: 3 type: TYPE_MESSAGE type_name: ".Money" label: LABEL_OPTIONAL}}"""]:
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))


Order = order_class()


def referring(schema_type, name, money, order):
    subject = f"money-{schema_type.lower()}"
    registry.register_schema(subject, Schema(json.dumps(money), schema_type))
    return Schema(json.dumps(order), schema_type, [SchemaReference(name, subject, 1)])


def write():
    avro = referring("AVRO", "Money", {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "int"}]},
                     {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, {"name": "note", "type": "string"},
                                                                    {"name": "price", "type": "Money"}]})
    of_json = referring("JSON", "money.json", {"type": "object", "properties": {"cents": {"type": "integer"}}},
                        {"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}, "price": {"$ref": "money.json"}}})
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for settings in [{}, {"schema.id.serializer": header_schema_id_serializer}]:
        for topic, serializer, value in [("avro", AvroSerializer(registry, avro, conf=settings), ORDER),
                                         ("json", JSONSerializer(of_json, registry, conf=settings), ORDER),
                                         ("protobuf", ProtobufSerializer(Order, registry, settings), Order(**ORDER))]:
            context = SerializationContext(topic, MessageField.VALUE, [])
            producer.produce(topic, serializer(value, context), headers=context.headers)
    assert producer.flush(TIMEOUT) == 0


def read():
    protobuf = ProtobufDeserializer(Order, schema_registry_client=registry)
    deserializers = {"avro": AvroDeserializer(registry), "json": JSONDeserializer(None, schema_registry_client=registry),
                     "protobuf": lambda value, context: json_format.MessageToDict(protobuf(value, context))}
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(topic, 0, 2) for topic in deserializers])
    found = {}
    while len(found) < len(deserializers):
        record = consumer.poll(TIMEOUT)
        context = SerializationContext(record.topic(), MessageField.VALUE, record.headers())
        found[record.topic()] = deserializers[record.topic()](record.value(), context)
    print(json.dumps(found))


{"write": write, "read": read}[ACTION]()
