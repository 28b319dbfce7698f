"""confluent-kafka (librdkafka) and aiokafka on a topic that demands schema ids.

usage: validation_client.py HOST:PORT TOPIC PARTITIONS REGISTRY_URL...
"""

import asyncio
import itertools
import json
import struct
import sys
import urllib.request

import aiokafka
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP, TOPIC, PARTITIONS = sys.argv[1], sys.argv[2], range(int(sys.argv[3]))
REGISTRIES = itertools.cycle(sys.argv[4:])
NUMBERS = itertools.count()
UNKNOWN = struct.pack(">bi", 0, 999_999)
TIMEOUT = 120
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def new_prefix():
    """Registers a schema on the next broker, and returns the first bytes of its records."""
    schema = {"type": "record", "name": "R", "doc": f"{TOPIC} {next(NUMBERS)}", "fields": []}
    body = json.dumps({"schema": json.dumps(schema)}).encode()
    request = urllib.request.Request(f"{next(REGISTRIES)}/subjects/{TOPIC}-value/versions", body, {"Content-Type": "application/json"})
    with OPENER.open(request, timeout=TIMEOUT) as answer:
        return struct.pack(">bi", 0, json.load(answer)["id"])


def producer(**settings):
    return Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True, "log_level": 0, **settings})


def send(client, values):
    """Returns the error of each value, or None."""
    errors = {}
    for index, value in enumerate(values):
        client.produce(TOPIC, value, partition=0, on_delivery=lambda error, _, index=index: errors.update({index: error}))
    assert client.flush(TIMEOUT) == 0
    return [errors[index] for index in range(len(values))]


def committed(mark):
    """The values with this key in each partition. The last one must be `end`."""
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(TOPIC, partition, OFFSET_BEGINNING) for partition in PARTITIONS])
    values = {partition: [] for partition in PARTITIONS}
    while not all(found and found[-1] and found[-1].endswith(b"end") for found in values.values()):
        message = consumer.poll(TIMEOUT)
        assert message is not None and not message.error(), message and message.error()
        if message.key() == mark:
            values[message.partition()].append(message.value())
    consumer.close()
    return values


def with_new_ids(client, mark, rounds):
    """Each new id is used at once, with batches behind it that need no look-up. Returns the values of one partition."""
    values = []
    for number in range(rounds):
        for value in [new_prefix() + b"%d" % number, None, None]:
            values.append(value)
            for partition in PARTITIONS:
                client.produce(TOPIC, value, mark, partition)
    values.append(values[0] + b"end")
    for partition in PARTITIONS:
        client.produce(TOPIC, values[-1], mark, partition)
    return values


def confluent_codecs():
    good = new_prefix() + b"a" * 500
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        client = producer(**{"compression.type": codec, "enable.idempotence": codec == "none"})
        assert send(client, [good, None, good]) == [None] * 3, codec
        (error,) = send(client, [UNKNOWN + b"a" * 500])
        assert error and error.code() == KafkaError.INVALID_RECORD, (codec, error)
        assert send(client, [good]) == [None], f"{codec}: the producer goes on"


def confluent_order():
    client = producer(**{"linger.ms": 0, "batch.num.messages": 1})
    values = with_new_ids(client, b"order", 9)
    assert client.flush(TIMEOUT) == 0
    assert committed(b"order") == dict.fromkeys(PARTITIONS, values)


def confluent_transactions():
    def begin():
        client = producer(**{"transactional.id": TOPIC, "linger.ms": 0, "batch.num.messages": 1, "retry.backoff.ms": 10})
        client.init_transactions(TIMEOUT)
        client.begin_transaction()
        return client

    client = begin()
    client.produce(TOPIC, new_prefix() + b"aborted", b"transaction", 0)
    client.produce(TOPIC, UNKNOWN, b"transaction", 0)
    try:
        client.commit_transaction(TIMEOUT)
        raise AssertionError("a transaction with a rejected record was committed")
    except KafkaException as problem:
        assert problem.args[0].txn_requires_abort(), problem
    client.abort_transaction(TIMEOUT)
    # After any INVALID_RECORD, librdkafka skips that batch's sequence, and has to abort its next transaction too.
    client = begin()
    values = with_new_ids(client, b"transaction", 3)
    client.commit_transaction(TIMEOUT)
    assert committed(b"transaction") == dict.fromkeys(PARTITIONS, values)


async def with_aiokafka():
    for codec in [None, "gzip"]:
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, compression_type=codec) as client:
            for partition in PARTITIONS:
                await client.send_and_wait(TOPIC, new_prefix() + b"a" * 500, partition=partition)
            await client.send_and_wait(TOPIC, None, key=b"tombstone")
            await client.send_and_wait(TOPIC, b"plain", headers=[("__value_schema_id", new_prefix())])
            for value in [UNKNOWN + b"a" * 500, b"plain" * 100]:
                try:
                    await client.send_and_wait(TOPIC, value)
                except aiokafka.errors.BrokerResponseError as problem:
                    assert not problem.retriable, problem
                else:
                    raise AssertionError(f"{codec}: {value[:5]} was accepted")


CASES = {
    "confluent-kafka: all codecs": confluent_codecs,
    "confluent-kafka: new ids keep their order": confluent_order,
    "confluent-kafka: transactions": confluent_transactions,
    "aiokafka: new ids pass, others fail": lambda: asyncio.run(with_aiokafka()),
}

for name, case in CASES.items():
    try:
        case()
        print(f"ok {name}", flush=True)
    except Exception as problem:  # every exception of a case is a finding
        print(f"not ok {name} -- {problem!r}", flush=True)
