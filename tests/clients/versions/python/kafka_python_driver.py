"""The commands of driver.py for kafka-python."""

import logging

from commands import PARTITIONS, Commands, print_record, value_of
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource
from kafka.errors import KafkaConnectionError


class KafkaPython(Commands):
    sender = None

    def connect(self, bootstrap, user=None, password=None):
        self.settings = {"bootstrap_servers": bootstrap.split(",")}
        if user:
            self.settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN", "sasl_plain_username": user,
                              "sasl_plain_password": password}
        self.admin = KafkaAdminClient(**self.settings)

    def disconnect(self):
        self.close_producer()
        self.admin.close()

    def close_producer(self):
        if self.sender:
            self.sender.close()
        self.sender = None

    def producer(self, codec):
        self.close_producer()
        self.sender = KafkaProducer(**self.settings, enable_idempotence=True, compression_type=None if codec == "none" else codec)

    def send(self, topic, first, count):
        send(self.sender, topic, first, count)

    def transact(self, topic, count, *outcomes):
        producer = KafkaProducer(**self.settings, transactional_id=topic)
        producer.init_transactions()
        for at, outcome in enumerate(outcomes):
            producer.begin_transaction()
            send(producer, topic, at * count, count)
            producer.send_offsets_to_transaction({TopicPartition(topic, 0): OffsetAndMetadata(at + 1, "", -1)}, topic)
            getattr(producer, f"{outcome}_transaction")()
        producer.close()

    def consume(self, member, topic, leaving):
        consumer = KafkaConsumer(topic, **self.settings, group_id=topic, auto_offset_reset="earliest", isolation_level="read_committed",
                                 auto_commit_interval_ms=200, session_timeout_ms=45_000, heartbeat_interval_ms=500)
        # Without metadata it assigns no partitions and joins again. It never completes that second join if a poll times out meanwhile.
        consumer.partitions_for_topic(topic)
        while not leaving.is_set():
            for records in poll(consumer).values():
                for record in records:
                    print_record(member, record.partition, record.offset, record.value)
        consumer.close()

    # -- administration -----------------------------------------------------------------------------------------

    def brokers(self):
        return [f"{broker['host']}:{broker['port']}" for broker in self.admin.describe_cluster()["brokers"]]

    def topics(self):
        return self.admin.list_topics()

    def create_topic(self, topic, replicas):
        self.admin.create_topics({topic: {"num_partitions": PARTITIONS, "replication_factor": replicas}})

    def replicas(self, topic):
        return [len(partition["replica_nodes"]) for partition in self.admin.describe_topics([topic])[0]["partitions"]]

    def add_partitions(self, topic, count):
        self.admin.create_partitions({topic: count})

    def config(self, topic, name):
        return [self.admin.describe_configs([ConfigResource("topic", topic)], config_filter="all")["topic"][topic][name]["value"]]

    def set_config(self, topic, name, value):
        self.admin.alter_configs([ConfigResource("topic", topic, {name: str(value)})])

    def delete_records(self, topic, offset):
        self.admin.delete_records({TopicPartition(topic, 0): offset})

    def delete_topic(self, topic):
        self.admin.delete_topics([topic])

    def groups(self):
        return [group["group_id"] for group in self.admin.list_groups()]

    def member_hosts(self, group):
        return [member["client_host"] for member in self.admin.describe_groups([group])[group]["members"]]

    def offsets(self, group):
        return [f"{where.partition}:{found.offset}" for where, found in self.admin.list_group_offsets(group)[group].items()]

    def delete_group(self, group):
        self.admin.delete_groups([group])


def poll(consumer):
    try:
        return consumer.poll(100)
    except KafkaConnectionError:  # it does not retry the search for a coordinator if the broker stops meanwhile
        logging.exception("poll")
        return {}


def send(producer, topic, first, count):
    for sent in [producer.send(topic, value_of(number), partition=number % PARTITIONS) for number in range(first, first + count)]:
        sent.get()


logging.basicConfig(level=logging.WARNING)
KafkaPython().serve()
