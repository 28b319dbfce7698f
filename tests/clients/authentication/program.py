"""Authenticates with librdkafka, over TLS. usage: program.py HOST:PORT CA_FILE USER PASSWORD MECHANISM..."""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from report import case, check, equal, finish

BOOTSTRAP, AUTHORITY, USER, PASSWORD, *MECHANISMS = sys.argv[1:]
COUNT, RENEWED_COUNT = 20, 70


def login(mechanism, password, **more):
    return {"bootstrap.servers": BOOTSTRAP, "security.protocol": "SASL_SSL", "ssl.ca.location": AUTHORITY, "sasl.mechanism": mechanism,
            "sasl.username": USER, "sasl.password": password, **more}


def produce_and_consume(mechanism):
    topic, errors = f"librdkafka-{mechanism}", []
    producer = Producer(login(mechanism, PASSWORD))
    for number in range(COUNT):
        producer.produce(topic, str(number), on_delivery=lambda error, _: errors.append(error) if error else None)
    equal(producer.flush(120), 0, "unsent records")
    equal(errors, [], "errors")
    consumer = Consumer(login(mechanism, PASSWORD, **{"group.id": topic, "auto.offset.reset": "earliest"}))
    consumer.assign([TopicPartition(topic, 0, 0)])
    values, end = [], time.monotonic() + 120
    while len(values) < COUNT and time.monotonic() < end:
        message = consumer.poll(1)
        if message and not message.error():
            values.append(message.value().decode())
    consumer.close()
    equal(values, [str(number) for number in range(COUNT)], "values")


def wrong_password(mechanism):
    errors = []
    producer = Producer(login(mechanism, "wrong", error_cb=errors.append))
    end = time.monotonic() + 120
    while not any(error.code() == KafkaError._AUTHENTICATION for error in errors) and time.monotonic() < end:
        producer.poll(0.1)
    check(any(error.code() == KafkaError._AUTHENTICATION for error in errors), f"an authentication error, not {errors}")


with case("logins are renewed while records flow"):
    errors = []
    producer = Producer(login("PLAIN", PASSWORD, error_cb=errors.append))
    for number in range(RENEWED_COUNT):
        producer.produce("renewed-librdkafka", str(number), on_delivery=lambda error, _: errors.append(error) if error else None)
        equal(producer.flush(120), 0, "unsent records")
        time.sleep(0.1)
    equal(errors, [], "errors")

for mechanism in MECHANISMS:
    with case(f"{mechanism}: produce and consume"):
        produce_and_consume(mechanism)
    with case(f"{mechanism}: wrong password"):
        wrong_password(mechanism)
finish()
