"""The rules between the configs of tiered storage, as confluent-kafka (librdkafka) sees them. usage: contract_client.py HOST:PORT SECRET

The broker has a bucket, and the restored topic `restored`.
"""

import sys
import warnings
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from confluent_kafka import KafkaError
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType
from report import case, check, equal, finish

warnings.simplefilter("ignore", DeprecationWarning)  # of alter_configs, which older tools still use
admin = AdminClient({"bootstrap.servers": sys.argv[1]})
TIERED = {"remote.storage.enable": "true"}
RESTORED = "ringlog.remote.restored"
INVALID = [
    ({"cleanup.policy": "compact"}, "only supports topics with cleanup.policy=delete"),
    ({"cleanup.policy": "compact,delete"}, "only supports topics with cleanup.policy=delete"),
    ({"retention.ms": "1000", "local.retention.ms": "1001"}, "must not be more than retention.ms property value: 1000"),
    ({"local.retention.ms": "-1"}, "must not be -1 as retention.ms value is set as 604800000"),
    ({"retention.bytes": "1000", "local.retention.bytes": "1001"}, "must not be more than retention.bytes property value: 1000"),
    ({"retention.bytes": "1000", "local.retention.bytes": "-1"}, "must not be -1 as retention.bytes"),
    ({"remote.log.copy.disable": "true", "local.retention.ms": "1000"}, "`local.retention.ms` and `retention.ms` must be set to the identical"),
    ({"remote.log.copy.disable": "true", "local.retention.bytes": "1000"}, "`local.retention.bytes` and `retention.bytes` must be"),
    ({"local.retention.ms": "1000", "remote.copy.lag.ms": "1001"}, "must not exceed local.retention.ms"),
    ({"retention.bytes": "1000", "remote.copy.lag.bytes": "1001"}, "must not exceed local.retention.bytes"),
]


def outcome(futures):
    [future] = futures.values()
    error = future.exception(120)
    return error and error.args[0]


def create(name, configs):
    return outcome(admin.create_topics([NewTopic(name, num_partitions=1, replication_factor=1, config=configs)]))


def alter(name, configs, kind=ResourceType.TOPIC):
    """None removes a value."""
    entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.DELETE if value is None else AlterConfigOpType.SET)
               for key, value in configs.items()]
    return outcome(admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=entries)]))


def replace(name, configs):
    return outcome(admin.alter_configs([ConfigResource(ResourceType.TOPIC, name, set_config=configs)]))


def describe(name, kind=ResourceType.TOPIC):
    [future] = admin.describe_configs([ConfigResource(kind, name)]).values()
    return future.result(120)


def accepted(error):
    equal(error, None, "error")


def rejected(error, reason, code=KafkaError.INVALID_CONFIG):
    check(error and error.code() == code and reason in error.str(), f"expected {reason!r}, found {error}")


with case("invalid combinations give INVALID_CONFIG at creation and at a change"):
    accepted(create("rules", TIERED))
    for number, (configs, reason) in enumerate(INVALID):
        rejected(create("invalid", TIERED | configs), reason)
        rejected(alter("rules", configs), reason)
        rejected(replace("rules", TIERED | configs), reason)
        accepted(create(f"plain-{number}", configs))
        rejected(alter(f"plain-{number}", TIERED), reason)
    accepted(alter("rules", {"cleanup.policy": "", "remote.log.copy.disable": "true", "retention.ms": "5", "local.retention.ms": "5"}))

with case("switching off needs remote.log.delete.on.disable"):
    accepted(create("off", TIERED))
    for error in [alter("off", {"remote.storage.enable": "false"}), alter("off", {"remote.storage.enable": None}),
                  replace("off", {"retention.ms": "5"})]:
        rejected(error, "invalid to disable remote storage without deleting")
    accepted(alter("off", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}))

[broker] = map(str, admin.list_topics(timeout=120).brokers)

with case("the local limits of a broker stay within its other limits"):
    for configs in [{"log.local.retention.ms": "-1"}, {"log.retention.bytes": "5", "log.local.retention.bytes": "6"}]:
        rejected(alter(broker, configs, ResourceType.BROKER), "Value must not be", KafkaError.INVALID_REQUEST)
    accepted(alter(broker, {"log.local.retention.ms": "60000"}, ResourceType.BROKER))
    rejected(create("inherits", TIERED | {"retention.ms": "1000"}), "Invalid value 60000 for configuration local.retention.ms")
    accepted(alter(broker, {"log.local.retention.ms": None}, ResourceType.BROKER))

with case("the bucket is described without its keys, and cannot be changed"):
    configs = describe(broker, ResourceType.BROKER)
    equal(configs["remote.log.storage.system.enable"].value, "true", "Kafka's switch")
    for name in ["ringlog.remote.access.key", "ringlog.remote.secret.key"]:
        check(configs[name].is_sensitive and configs[name].value is None, name)
    values = [entry.value for config in configs.values() for entry in [config, *config.synonyms.values()]]
    check(sys.argv[2] not in values, "the secret is described")
    rejected(alter(broker, {"ringlog.remote.url": "file:///other"}, ResourceType.BROKER), "dynamically", KafkaError.INVALID_REQUEST)
    rejected(alter(broker, {"ringlog.remote.deleting.x": "rules"}, ResourceType.BROKER), "cannot be set", KafkaError.INVALID_REQUEST)

with case("a restored topic keeps its folder, and no other topic gets it"):
    restored = describe("restored")[RESTORED]
    check(restored.is_read_only, "MirrorMaker would copy it")
    check(RESTORED not in describe("rules"), "an ordinary topic shows it")
    for name, value in [("restored", None), ("restored", "9,0,0,other/topics/t"), ("rules", "9,0,0,other/topics/t")]:
        rejected(alter(name, {RESTORED: value}), "cannot be changed")
    accepted(replace("restored", TIERED | {"retention.ms": "-1"}))
    equal(describe("restored")[RESTORED].value, restored.value, "after AlterConfigs")
    rejected(create("second", TIERED | {RESTORED: restored.value}), "topic restored uses it")
    rejected(create("second", TIERED | {RESTORED: "1,0,0,old/topics"}), "must be the folder of a topic")

finish()
