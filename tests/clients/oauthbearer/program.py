"""Authenticates with librdkafka. usage: program.py HOST:PORT FOLDER, which has a file for each token"""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from report import case, check, equal, finish

BOOTSTRAP, FOLDER = sys.argv[1:]
COUNT = 20


def login(token, **more):
    text = (Path(FOLDER) / token).read_text()
    return {"bootstrap.servers": BOOTSTRAP, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
            "oauth_cb": lambda _: (text, time.time() + 600, "", {"logicalCluster": "lkc-1"}), **more}


with case("produce and consume"):
    errors = []
    producer = Producer(login("good"))
    for number in range(COUNT):
        producer.produce("tokens-librdkafka", str(number), on_delivery=lambda error, _: errors.append(error) if error else None)
    equal(producer.flush(120), 0, "unsent records")
    equal(errors, [], "errors")
    consumer = Consumer(login("good", **{"group.id": "tokens", "auto.offset.reset": "earliest"}))
    consumer.assign([TopicPartition("tokens-librdkafka", 0, 0)])
    values, end = [], time.monotonic() + 120
    while len(values) < COUNT and time.monotonic() < end:
        message = consumer.poll(1)
        if message and not message.error():
            values.append(message.value().decode())
    consumer.close()
    equal(values, [str(number) for number in range(COUNT)], "values")

for refused in ["expired", "audience", "key", "unsigned"]:
    with case(f"refused: {refused}"):
        errors = []
        producer = Producer(login(refused, error_cb=errors.append))
        end = time.monotonic() + 120
        while not any(error.code() == KafkaError._AUTHENTICATION for error in errors) and time.monotonic() < end:
            producer.poll(0.1)
        check(any("invalid_token" in error.str() for error in errors), f"the broker's reason, not {errors}")
finish()
