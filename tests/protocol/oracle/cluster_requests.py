"""Sequences about the cluster: its brokers, directories, replicas, features and quorum, and the metrics of its clients."""

from brokers import ADMIN
from normal import NO_UUID
from sequence import ABSENT_ID

METADATA_TOPIC = "__cluster_metadata"


def cluster(s):
    s.create("a")
    s.create("b")
    cluster_id = s.ask("DescribeCluster")["cluster_id"]
    log_dir = s.ask("DescribeLogDirs", topics=[])["results"][0]["log_dir"]
    s.admit_guest()

    def partitions(topic_field, field):
        return [{topic_field: name, field: s.some_partitions()} for name in s.some_topics()]

    def versions():
        target = s.any({}, {}, {"cluster_id": cluster_id, "node_id": 1}, {"cluster_id": "other", "node_id": 1},
                       {"cluster_id": cluster_id, "node_id": 9}, {"node_id": 1})
        s.ask("ApiVersions", client_software_name=s.mostly("oracle", "", "with space"), client_software_version=s.mostly("1.0", ""), **target)

    def describe():
        s.ask("DescribeCluster", include_cluster_authorized_operations=s.chance(0.5), endpoint_type=s.mostly(1, 2, 9),
              include_fenced_brokers=s.chance(0.5))

    def reassign():
        s.ask("AlterPartitionReassignments", allow_replication_factor_change=s.chance(0.5), topics=[{"name": name, "partitions": [
            {"partition_index": index, "replicas": s.any([1], [1], None, [], [9], [1, 1], [1, 9], [-1])} for index in s.some_partitions()]}
            for name in s.some_topics()])

    def update_features():
        # A feature that changes would change the answers of later sequences, so each valid update is only validated.
        version = s.version("UpdateFeatures")
        wrong = [("no.such.feature", 1), ("", 1), ("group.version", 99), ("group.version", -1), ("metadata.version", 1)]
        valid = [("group.version", 1), ("transaction.version", 2), ("no.such.feature", 0)] + ([("share.version", 0)] if version else [])
        s.ask("UpdateFeatures", version, validate_only=True, feature_updates=s.repeating([
            {"feature": feature, "max_version_level": level, "allow_downgrade": s.chance(0.3), "upgrade_type": s.mostly(s.any(1, 2, 3), 0)}
            for feature, level in [s.any(*valid, *wrong)]]))

    def describe_quorum():
        s.ask("DescribeQuorum", topics=[{"topic_name": s.mostly(METADATA_TOPIC, "other"), "partitions": [{"partition_index": s.mostly(0, 1)}]}])

    def change_voters():
        """Every change is wrong in a way that a broker sees without a connection to the voter."""
        voter = {"cluster_id": s.any(cluster_id, cluster_id, None, "other"), "voter_id": 1, "voter_directory_id": s.any(ABSENT_ID, NO_UUID)}
        api = s.any("AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter")
        more = {"AddRaftVoter": {"timeout_ms": 5000}, "RemoveRaftVoter": {"voter_id": s.any(1, 9, -1)}, "UpdateRaftVoter": {"voter_id": 9}}
        s.ask(api, **voter | more[api])

    def move():
        s.ask("AlterReplicaLogDirs", dirs=[{"path": s.any(log_dir, log_dir, "/no/such/dir", ""), "topics": partitions("name", "partitions")}])

    def elect():
        s.ask("ElectLeaders", election_type=s.mostly(s.any(0, 1), 9), topic_partitions=s.any(None, *[partitions("topic", "partitions")] * 3))

    s.steps(40, versions, describe, reassign, update_features, describe_quorum, change_voters, move, elect,
            lambda: s.ask("DescribeLogDirs", topics=partitions("topic", "partitions")),
            lambda: s.ask("ListPartitionReassignments", topics=s.any(None, partitions("name", "partition_indexes"))),
            lambda: s.ask("UnregisterBroker", broker_id=s.any(9, -1)),
            lambda: s.ask("UnregisterController", controller_id=s.any(9, -1)))


def telemetry(s):
    resource = {"resource_type": 16, "resource_name": s.name("metrics")}
    configs = [{"name": "metrics", "value": s.any("*", "org.apache.kafka.producer.")}, {"name": "interval.ms", "value": "3600000"}]
    s.ask("AlterConfigs", user=ADMIN, resources=[resource | {"configs": s.any(configs, configs, [])}])
    try:
        for _ in range(4):
            subscription = s.ask("GetTelemetrySubscriptions")
            instance = subscription["client_instance_id"]
            if s.chance(0.3):
                s.ask("GetTelemetrySubscriptions", client_instance_id=instance)
            for _ in range(2):
                s.ask("PushTelemetry", client_instance_id=s.mostly(instance, NO_UUID), subscription_id=s.mostly(subscription["subscription_id"], 1),
                      terminating=s.chance(0.3), compression_type=s.mostly(0, 9), metrics=b"")
    finally:
        for side in s.sides:
            side.ask("AlterConfigs", 2, resources=[resource])
