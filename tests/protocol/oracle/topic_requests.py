"""Sequences that create, describe, change and delete topics and configs."""

from brokers import ADMIN
from sequence import ABSENT_ID

TOPIC_CONFIG, BROKER_CONFIG, BROKER_LOGGER, CLIENT_METRICS, GROUP_CONFIG = 2, 4, 8, 16, 32
SET, DELETE, APPEND, SUBTRACT = range(4)
TIMEOUT_MS = 60_000

# For each kind of resource: valid configs, and invalid ones.
CONFIGS = {
    TOPIC_CONFIG: (
        [("retention.ms", "86400000"), ("retention.ms", " 172800000 "), ("cleanup.policy", "compact"), ("cleanup.policy", "compact,delete"),
         ("cleanup.policy", "delete"), ("compression.type", "zstd"), ("min.insync.replicas", "2"), ("segment.bytes", "2000000"),
         ("min.cleanable.dirty.ratio", "0.25"), ("unclean.leader.election.enable", "TRUE"), ("message.timestamp.type", "LogAppendTime"),
         ("leader.replication.throttled.replicas", "0:1"), ("max.message.bytes", "2000")],
        [("no.such.config", "1"), ("retention.ms", "soon"), ("retention.ms", "-2"), ("retention.ms", None), ("retention.ms", ""),
         ("cleanup.policy", "shred"), ("cleanup.policy", ""), ("cleanup.policy", "delete,delete"), ("segment.bytes", "10"),
         ("min.insync.replicas", "0"), ("compression.type", "ZSTD"), ("min.cleanable.dirty.ratio", "2"), ("remote.storage.enable", "true"),
         ("leader.replication.throttled.replicas", "all"), ("max.compaction.lag.ms", "0"), ("", "1")]),
    BROKER_CONFIG: (
        [("log.retention.bytes", "1000000000000"), ("max.connections.per.ip", "100000"), ("log.cleaner.backoff.ms", "20000")],
        [("log.retention.bytes", "much"), ("node.id", "2"), ("no.such.config", "1"), ("log.retention.bytes", None), ("message.max.bytes", "-5")]),
    CLIENT_METRICS: (
        [("interval.ms", "60000"), ("metrics", "org.apache.kafka.producer."), ("match", "client_id=nobody")],
        [("interval.ms", "1"), ("match", "colour=red"), ("match", "client_id=("), ("no.such.config", "1")]),
    GROUP_CONFIG: (
        [("consumer.session.timeout.ms", "50000"), ("consumer.heartbeat.interval.ms", "6000"), ("share.auto.offset.reset", "earliest"),
         ("share.isolation.level", "read_committed"), ("streams.num.standby.replicas", "1"), ("share.delivery.count.limit", "3")],
        [("consumer.session.timeout.ms", "1"), ("share.auto.offset.reset", "never"), ("streams.num.standby.replicas", "9"),
         ("no.such.config", "1"), ("share.isolation.level", None)]),
}
LISTS = {"cleanup.policy", "leader.replication.throttled.replicas", "metrics"}
# The other configs of a broker describe its machine, or parts that only one of the two has.
BROKER_KEYS = ["log.retention.bytes", "max.connections.per.ip", "log.cleaner.backoff.ms", "num.partitions", "message.max.bytes",
               "auto.create.topics.enable", "log.retention.hours", "log.retention.ms", "delegation.token.secret.key", "no.such.config"]


def some_configs(s, kind, least=1):
    valid, invalid = CONFIGS.get(kind, CONFIGS[TOPIC_CONFIG])
    chosen = dict(s.mostly(config, *invalid) for config in s.some(valid, least))
    return [{"name": name, "value": value} for name, value in chosen.items()]


def topics(s):
    names = [s.name(suffix) for suffix in ["a", "b", "c.d"]]
    s.create("a")
    s.admit_guest()

    def some_names():
        wrong = ["", ".", s.name("with space"), s.name("c_d"), s.name("absent"), s.name("long").ljust(250, "g")]
        return s.repeating(list(dict.fromkeys(s.mostly(name, *wrong) for name in s.some(names, 1, 2))))

    def learn_ids():
        s.topics = {topic["name"]: topic["topic_id"] for topic in s.ask("Metadata", 12, user=ADMIN, topics=None)["topics"]
                    if topic["name"].startswith(s.prefix)}

    def create():
        def topic(name):
            fields = {"name": name, "configs": some_configs(s, TOPIC_CONFIG, 0)}
            if s.chance(0.7):
                return fields | {"num_partitions": s.mostly(s.any(1, 3, -1), 0, -2), "replication_factor": s.mostly(s.any(1, -1), 0, 2, -2)}
            assignments = [{"partition_index": s.mostly(index, 5), "broker_ids": s.mostly([1], [], [1, 1], [9])} for index in range(2)]
            return fields | {"num_partitions": s.mostly(-1, 2), "replication_factor": s.mostly(-1, 1), "assignments": assignments}

        s.ask("CreateTopics", topics=[topic(name) for name in some_names()], timeout_ms=TIMEOUT_MS, validate_only=s.chance(0.2))
        learn_ids()

    def grow():
        assignments = s.any(None, None, [{"broker_ids": s.mostly([1], [], [9], [1, 1])}], [])
        s.ask("CreatePartitions", topics=[{"name": name, "count": s.mostly(s.any(2, 3, 4), 0, -1), "assignments": assignments}
                                          for name in some_names()], timeout_ms=TIMEOUT_MS, validate_only=s.chance(0.2))

    def delete():
        def either(name):
            by_name, by_id = {"name": name}, {"name": None, "topic_id": s.topic_id(name)}
            return s.mostly(s.any(by_name, by_id), s.topic(name), {"name": None})

        chosen = some_names()
        s.ask("DeleteTopics", topic_names=chosen, topics=[either(name) for name in chosen], timeout_ms=TIMEOUT_MS)
        learn_ids()

    def metadata():
        version, chosen = s.version("Metadata"), some_names()
        if version >= 10 and s.chance(0.3):
            no_name = s.any(None, "")
            asked = [{"name": no_name, "topic_id": s.mostly(s.topic_id(name), ABSENT_ID)} for name in chosen]
        else:
            asked = s.any([{"name": name} for name in chosen], [{"name": name} for name in chosen], None if version else [])
        # Kafka answers before it has created a topic, so only `first_use` names missing ones that a broker would create.
        if version < 4 and asked:
            asked = [topic for topic in asked if topic["name"] in s.topics]
        s.ask("Metadata", version, topics=asked, allow_auto_topic_creation=False, include_cluster_authorized_operations=s.chance(0.5),
              include_topic_authorized_operations=s.chance(0.5))

    def first_use():
        name = s.mostly(s.any(*names), s.name("with space"))
        s.ask("Metadata", user=ADMIN, topics=[{"name": name}], allow_auto_topic_creation=True)
        if name in names and s.name("c_d") not in s.topics:
            s.until(lambda side: side.ask("Metadata", 4, topics=[{"name": name}], allow_auto_topic_creation=False)["topics"][0]["partitions"],
                    "the automatic creation")
        for side in s.sides:
            side.await_metadata()
        learn_ids()

    def page():
        chosen = some_names()
        cursor = {"topic_name": s.mostly(s.any(*chosen or names), *names), "partition_index": s.mostly(s.any(0, 1), 9, -1)}
        # Without names, topics of other sequences would count for the limit.
        s.ask("DescribeTopicPartitions", topics=[{"name": name} for name in chosen], cursor=s.any(None, cursor),
              response_partition_limit=s.any(2000, 1, 2, 3, 0, -1) if chosen else 2000)

    s.steps(25, create, create, grow, delete, metadata, metadata, metadata, first_use, page, page)


def configs(s):
    topic = s.create("a")
    s.admit_guest()

    def resources():
        """Kind and name of each."""
        valid = [(TOPIC_CONFIG, topic), (GROUP_CONFIG, s.name("group")), (CLIENT_METRICS, s.name("metrics")), (BROKER_CONFIG, s.any("1", ""))]
        wrong = [(TOPIC_CONFIG, s.name("absent")), (TOPIC_CONFIG, ""), (TOPIC_CONFIG, s.name("with space")), (GROUP_CONFIG, ""),
                 (CLIENT_METRICS, ""), (BROKER_CONFIG, "one"), (BROKER_LOGGER, "9"), (3, topic)]
        return s.repeating(list(dict.fromkeys(s.mostly(resource, *wrong) for resource in s.some(valid, 1, 2))))

    def describe():
        def keys(kind):
            if kind == BROKER_CONFIG:
                return s.some(BROKER_KEYS)
            return s.any(None, None, [], [config["name"] for config in some_configs(s, kind)])

        s.ask("DescribeConfigs", include_synonyms=s.chance(0.5), include_documentation=s.chance(0.2),
              resources=[{"resource_type": kind, "resource_name": name, "configuration_keys": keys(kind)} for kind, name in resources()])

    def replace():
        """Kafka does not answer if this request names a resource twice."""
        s.ask("AlterConfigs", validate_only=s.chance(0.2), resources=[
            {"resource_type": kind, "resource_name": name, "configs": s.repeating(some_configs(s, kind))}
            for kind, name in dict.fromkeys(resources())])

    def change():
        def operation(name):
            return s.any(SET, DELETE, APPEND, SUBTRACT) if name in LISTS else s.mostly(s.any(SET, SET, DELETE), APPEND, SUBTRACT, 9)

        def changes(kind):
            return s.repeating([config | {"config_operation": operation(config["name"])} for config in some_configs(s, kind)])

        s.ask("IncrementalAlterConfigs", validate_only=s.chance(0.2),
              resources=[{"resource_type": kind, "resource_name": name, "configs": changes(kind)} for kind, name in resources()])

    def list_resources():
        kinds = s.some([TOPIC_CONFIG, BROKER_CONFIG, BROKER_LOGGER, CLIENT_METRICS, GROUP_CONFIG], 0)
        s.ask("ListConfigResources", resource_types=s.mostly(kinds, [3]))

    try:
        s.steps(25, describe, describe, describe, replace, change, change, list_resources)
    finally:
        for side in s.sides:
            for kind, name in [(BROKER_CONFIG, "1"), (BROKER_CONFIG, ""), (CLIENT_METRICS, s.name("metrics"))]:
                deletions = [{"name": key, "config_operation": DELETE} for key in dict(CONFIGS[kind][0]) | {"no.such.config": None}]
                for deletion in deletions:
                    side.ask("IncrementalAlterConfigs", 1, resources=[{"resource_type": kind, "resource_name": name, "configs": [deletion]}])
