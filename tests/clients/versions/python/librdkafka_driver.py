"""The commands of driver.py for every release of confluent-kafka since 1.9."""

import sys

import confluent_kafka
from commands import PARTITIONS, Commands, print_record, value_of
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

TIMEOUT_SECONDS = 120


class Librdkafka(Commands):
    def connect(self, bootstrap, user=None, password=None):
        self.settings = {"bootstrap.servers": bootstrap}
        if user:
            self.settings |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": password}
        self.admin = AdminClient(self.settings)

    def disconnect(self):
        self.admin = self.sender = None

    def producer(self, codec):
        self.sender = Producer(self.settings | {"enable.idempotence": True, "compression.type": codec})

    def send(self, topic, first, count):
        send(self.sender, topic, first, count)

    def transact(self, topic, count, *outcomes):
        producer, consumer = Producer(self.settings | {"transactional.id": topic}), self.consumer(topic)
        producer.init_transactions(TIMEOUT_SECONDS)
        for at, outcome in enumerate(outcomes):
            producer.begin_transaction()
            send(producer, topic, at * count, count)
            producer.send_offsets_to_transaction([TopicPartition(topic, 0, at + 1)], consumer.consumer_group_metadata(), TIMEOUT_SECONDS)
            getattr(producer, f"{outcome}_transaction")(TIMEOUT_SECONDS)
        consumer.close()

    def consumer(self, group):
        return Consumer(self.settings | {"group.id": group, "auto.offset.reset": "earliest", "isolation.level": "read_committed",
                                         "auto.commit.interval.ms": 200, "heartbeat.interval.ms": 500})

    def consume(self, member, topic, leaving):
        consumer = self.consumer(topic)
        consumer.subscribe([topic])
        while not leaving.is_set():
            message = consumer.poll(0.1)
            if message is None:
                continue
            if not message.error():
                print_record(member, message.partition(), message.offset(), message.value())
            elif message.error().fatal():
                raise KafkaException(message.error())
            else:  # librdkafka also reports the errors from which it recovers
                print(member, message.error(), file=sys.stderr, flush=True)
        consumer.close()

    # -- administration -----------------------------------------------------------------------------------------

    def brokers(self):
        return [f"{broker.host}:{broker.port}" for broker in self.admin.list_topics(timeout=TIMEOUT_SECONDS).brokers.values()]

    def topics(self):
        return self.admin.list_topics(timeout=TIMEOUT_SECONDS).topics

    def create_topic(self, topic, replicas):
        result(self.admin.create_topics([NewTopic(topic, PARTITIONS, replicas)], operation_timeout=30))

    def replicas(self, topic):
        return [len(partition.replicas) for partition in self.topics()[topic].partitions.values()]

    def add_partitions(self, topic, count):
        result(self.admin.create_partitions([NewPartitions(topic, count)], operation_timeout=30))

    def config(self, topic, name):
        return [result(self.admin.describe_configs([ConfigResource("topic", topic)]))[name].value]

    def set_config(self, topic, name, value):
        if not hasattr(self.admin, "incremental_alter_configs"):
            return result(self.admin.alter_configs([ConfigResource("topic", topic, {name: str(value)})]))
        entry = confluent_kafka.admin.ConfigEntry(name, str(value), incremental_operation=confluent_kafka.admin.AlterConfigOpType.SET)
        return result(self.admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[entry])]))

    def delete_records(self, topic, offset):
        result(self.admin.delete_records([TopicPartition(topic, 0, offset)]))

    def delete_topic(self, topic):
        result(self.admin.delete_topics([topic], operation_timeout=30))

    @property
    def has_group_calls(self):
        """Release 2.0 added them."""
        return hasattr(self.admin, "list_consumer_groups")

    def groups(self):
        if self.has_group_calls:
            return [group.group_id for group in self.admin.list_consumer_groups().result().valid]
        return [group.id for group in self.admin.list_groups(timeout=TIMEOUT_SECONDS)]

    def member_hosts(self, group):
        if self.has_group_calls:
            return [member.host for member in result(self.admin.describe_consumer_groups([group])).members]
        return [member.client_host for found in self.admin.list_groups(group, timeout=TIMEOUT_SECONDS) for member in found.members]

    def offsets(self, group):
        if self.has_group_calls:
            found = result(self.admin.list_consumer_group_offsets([confluent_kafka.ConsumerGroupTopicPartitions(group)])).topic_partitions
        else:
            consumer = self.consumer(group)
            found = consumer.committed([TopicPartition(group, partition) for partition in range(PARTITIONS)], TIMEOUT_SECONDS)
            consumer.close()
        return [f"{one.partition}:{one.offset}" for one in found]

    def delete_group(self, group):
        result(self.admin.delete_consumer_groups([group]))


def send(producer, topic, first, count):
    errors = []
    for number in range(first, first + count):
        producer.produce(topic, value_of(number), partition=number % PARTITIONS, on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT_SECONDS)
    assert errors == [None] * count, f"the delivery reports of {count} records: {errors}"


def result(futures):
    [future] = futures.values()
    return future.result()


Librdkafka().serve()
