"""Transactions and share groups of confluent-kafka (librdkafka) on a tiered topic.

usage: reader_client.py HOST:PORT write|share TOPIC
`write` prints the values that it has committed. `share` expects them on its standard input.
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

BOOTSTRAP, ACTION, TOPIC = sys.argv[1:]
TIMEOUT = 120
QUEUE = f"dlq.{TOPIC}"


def write():
    """Two producers take turns, so each transaction spans several segments. The last one is aborted, with its marker on the disk."""
    producers = [Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": f"{TOPIC}-{name}", "linger.ms": 0}) for name in "ab"]
    for producer in producers:
        producer.init_transactions(TIMEOUT)
    for turn in range(3):
        committer, aborter = producers[turn % 2], producers[1 - turn % 2]
        for producer in producers:
            producer.begin_transaction()
        for number in range(8):
            for producer, fate in [(committer, "committed"), (aborter, "aborted")]:
                value = f"{fate}-{turn}-{number}-".ljust(900, "x")
                producer.produce(TOPIC, value)
                assert producer.flush(TIMEOUT) == 0
                if producer is committer:
                    print(value)
        committer.commit_transaction(TIMEOUT)
        aborter.abort_transaction(TIMEOUT)


def share():
    """A group that starts by time reads the committed records, and rejects the first one."""
    expected, end = sys.stdin.read().split(), time.monotonic() + TIMEOUT
    settings = {"share.auto.offset.reset": "by_duration:PT1H", "share.isolation.level": "read_committed",
                "errors.deadletterqueue.topic.name": QUEUE, "errors.deadletterqueue.copy.record.enable": "true"}
    configs = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
    admin, group = AdminClient({"bootstrap.servers": BOOTSTRAP}), ConfigResource(ResourceType.GROUP, TOPIC, incremental_configs=configs)
    admin.incremental_alter_configs([group])[group].result(TIMEOUT)
    member = ShareConsumer({"bootstrap.servers": BOOTSTRAP, "group.id": TOPIC, "share.acknowledgement.mode": "explicit", "max.poll.records": 5})
    member.subscribe([TOPIC])
    values = set()
    while not values >= set(expected):
        assert time.monotonic() < end, f"{len(values)} of {len(expected)} records"
        for message in member.poll(0.2):
            if not message.error():
                value = message.value().decode()
                values.add(value)
                member.acknowledge(message, AcknowledgeType.REJECT if value == expected[0] else AcknowledgeType.ACCEPT)
        member.commit_sync(TIMEOUT)
    member.close()
    assert values == set(expected), [value[:20] for value in values - set(expected)]
    reader = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "reader"})
    reader.assign([TopicPartition(QUEUE, 0, OFFSET_BEGINNING)])
    letter = reader.poll(TIMEOUT)
    assert letter is not None and letter.value() == expected[0].encode(), "the dead letter lacks its record"
    reader.close()


{"write": write, "share": share}[ACTION]()
