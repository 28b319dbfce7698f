"""The differences that ringlog keeps. Each entry names the first cell of its row in docs/reference/compatibility.md."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from checkout import ROOT
from difference import MISSING
from normal import NO_UUID, identity

ANYTHING = object()


@dataclass(frozen=True, eq=False)
class Accepted:
    """`api` and `field` are patterns. `kafka` and `ringlog` are a value, a set of values, or a test of one. `when` tests the difference."""
    row: str
    api: str
    field: str
    kafka: object
    ringlog: object
    when: Callable = lambda _: True
    diverges: bool = False  # the states differ afterwards, although the error codes do not show it

    def covers(self, difference):
        return bool(re.fullmatch(self.api, difference.request.api) and re.fullmatch(self.field, difference.field)
                    and fits(self.kafka, difference.kafka) and fits(self.ringlog, difference.ringlog) and self.when(difference))


def fits(expected, value):
    if isinstance(expected, set):
        return any(value == one for one in expected)
    return expected is ANYTHING or (expected(value) if callable(expected) else expected == value)


def having(field, pattern):
    """A test of a structure."""
    return lambda value: isinstance(value, dict) and re.fullmatch(pattern, str(value.get(field)))


def about(field, pattern):
    """A test of the structures around a difference."""
    return lambda difference: any(map(having(field, pattern), difference.within))


def sent(pattern):
    """A test of the request, as it is printed in failures."""
    return lambda difference: re.search(pattern, str(difference.request))


def after(api):
    """A test of the earlier requests of the sequence."""
    return lambda difference: any(earlier.api == api for earlier in difference.request.earlier)


def is_of_member(difference):
    """A test of a heartbeat: its sender has joined before, so it has an epoch for each broker."""
    return callable(difference.request.fields["member_epoch"])


def beside_an_error(difference):
    return any(structure.get("error_code", "NONE") != "NONE" for structure in difference.within)


def behind_a_release(difference):
    """A test of an acquired record: Kafka's answer has an earlier one that is delivered again."""
    acquired = difference.within[0]["acquired_records"]
    return isinstance(difference.kafka, dict) and any(
        one["delivery_count"] > 1 and one["offset"] < difference.kafka["offset"] for one in acquired)


def is_error(code):
    return code != "NONE"


def is_denial(code):
    return code.endswith("_AUTHORIZATION_FAILED")


def without(field):
    """A test of a topic."""
    return lambda topic: isinstance(topic, dict) and topic[field] == []


def twice(field):
    """A test of the request: its list `field` names something twice."""
    def test(difference):
        names = [str(identity(element)) for element in difference.request.fields[field]]
        return len(set(names)) < len(names)

    return test


def has_partition_twice(difference):
    topics = difference.request.fields["topics"]
    return any(len({partition["partition_index"] for partition in topic["partitions"]}) < len(topic["partitions"]) for topic in topics)


def changes_two_mechanisms(difference):
    fields = difference.request.fields
    return len({change["mechanism"] for change in fields["deletions"] + fields["upsertions"] if change["name"] == difference.within[0]["user"]}) > 1


def has_invalid_cursor(difference):
    fields = difference.request.fields
    cursor, names = fields["cursor"], [topic["name"] for topic in fields["topics"]]
    return cursor and (cursor["partition_index"] < 0 or (names and cursor["topic_name"] not in names))


def joins_again(difference):
    fields, earlier = difference.request.fields, difference.request.earlier
    return fields["member_epoch"] == 0 and any(request.fields.get("member_id") == fields["member_id"] for request in earlier)


def follows_a_write_with_a_later_epoch(difference):
    def epoch(request):
        return request.fields["topics"][0]["partitions"][0]["state_epoch"]

    return any(earlier.api == "WriteShareGroupState" and epoch(earlier) > epoch(difference.request) for earlier in difference.request.earlier)


def has_colliding_names(difference):
    names = {topic["name"] for topic in difference.request.fields["topics"]}
    return len({name.replace(".", "_") for name in names}) < len(names)


def commits_an_aborted_epoch(difference):
    fields = difference.request.fields
    abort = fields | {"committed": False}
    is_aborted = any(earlier.api == "EndTxn" and earlier.fields == abort for earlier in difference.request.earlier)
    return difference.request.version == 5 and fields["committed"] and is_aborted


def follows_a_partial_batch(difference):
    """A test of a partition in a Fetch with a tight limit: Kafka has nothing for it, and records for another one."""
    partition, topic = difference.within[:2]
    return difference.request.fields["max_bytes"] < 1000 and not partition["records"] and any(one["records"] for one in topic["partitions"])


def row(name, *entries):
    return [Accepted(name, *entry) for entry in entries]


CODE = r"([\w.]+\.)?error_code"
CONFIGS = "CreateTopics|DescribeConfigs", r"\w+.configs"
PAGE = "topics(.order|.error_code)?|next_cursor"
RECORDS = "responses.partitions.(records|aborted_transactions)"
DIVERGES = True

ENTRIES = [
    *row("a harmless mistake in a request",
         ("SyncGroup", CODE, "INCONSISTENT_GROUP_PROTOCOL", ANYTHING, sent(r"v5 .*'protocol_(type|name)': None")),
         ("ConsumerGroupHeartbeat", CODE, "UNRELEASED_INSTANCE_ID", "NONE", sent("'member_epoch': 0, 'instance_id': 'instance")),
         ("EndTxn", CODE, "INVALID_TXN_STATE", "NONE", sent("v[0-4] .*'committed': False")),
         ("OffsetDelete", "error_code", "GROUP_ID_NOT_FOUND", "NONE", after("AlterShareGroupOffsets")),
         ("AlterUserScramCredentials", CODE, "DUPLICATE_RESOURCE", ANYTHING, changes_two_mechanisms),
         ("DescribeTopicPartitions", PAGE, ANYTHING, ANYTHING, has_invalid_cursor),
         ("ApiVersions", CODE, "INVALID_REQUEST", "NONE", sent("'client_software_version': '[^']*', 'node_id'")),
         ("ShareGroupHeartbeat", CODE, "INVALID_REQUEST", ANYTHING, sent("'rack_id': ''")),
         ("StreamsGroupHeartbeat", CODE, "STREAMS_INVALID_TOPOLOGY", ANYTHING, sent("with space")),
         ("FindCoordinator", CODE, "INVALID_REQUEST", "NONE", sent(r"v6 .*'key_type': 2")),
         ("DeleteShareGroupOffsets", "responses", MISSING, ANYTHING, twice("topics")),
         ("ListOffsets", CODE, "INVALID_REQUEST", ANYTHING, has_partition_twice),
         ("ListOffsets", "topics.partitions", MISSING, ANYTHING, has_partition_twice),
         ("IncrementalAlterConfigs", CODE, "INVALID_CONFIG", "NONE",
          lambda difference: about("resource_type", "16")(difference) and sent("'config_operation': [23]")(difference)),
         ("UpdateFeatures", CODE, "INVALID_UPDATE_VERSION", "NONE", sent("'no.such.feature', 'max_version_level': 0"))),
    *row("a mistake in a request that the client may not make",
         ("Produce", CODE, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", sent("'transactional_id': None")),
         (r"\w+GroupHeartbeat", CODE, {"INVALID_REQUEST", "STREAMS_INVALID_TOPOLOGY"}, "TOPIC_AUTHORIZATION_FAILED"),
         ("Create(Topics|Partitions)|DeleteTopics|(Incremental)?AlterConfigs", CODE, "INVALID_REQUEST", is_denial),
         ("Create(Topics|Partitions)|DeleteTopics", "topics|results|responses", MISSING, having("error_code", "TOPIC_AUTHORIZATION_FAILED"),
          twice("topics")),
         ("DeleteTopics", CODE, "INVALID_REQUEST", "UNKNOWN_TOPIC_ID", twice("topics")),
         ("DeleteTopics", "responses", MISSING, having("error_code", "UNKNOWN_TOPIC_ID"), twice("topics")),
         ("DeleteTopics", CODE, "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION", twice("topic_names")),
         ("DeleteTopics", "responses", MISSING, having("error_code", "UNKNOWN_TOPIC_OR_PARTITION"), twice("topic_names"))),
    *row("a request with two mistakes",
         ("Produce", CODE, "INVALID_RECORD", "INVALID_REQUIRED_ACKS"),
         ("Produce", CODE, {"INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE"}, "OUT_OF_ORDER_SEQUENCE_NUMBER"),
         ("IncrementalAlterConfigs", CODE, "INVALID_CONFIG", {"INVALID_REQUEST", "INVALID_TOPIC_EXCEPTION"}, sent("'config_operation': [23]")),
         (r"\w+GroupHeartbeat", CODE, "GROUP_MAX_SIZE_REACHED", {"UNKNOWN_MEMBER_ID", "INVALID_REGULAR_EXPRESSION"}),
         ("IncrementalAlterConfigs", CODE, "INVALID_REQUEST", "INVALID_CONFIG", sent("'config_operation': 9")),
         ("ShareFetch|ShareAcknowledge", ".*error_code", "INVALID_RECORD_STATE", "INVALID_REQUEST", sent(r"({'first_offset'[^}]*}), \1")),
         ("WriteTxnMarkers", CODE, "INVALID_PRODUCER_EPOCH", "TRANSACTION_COORDINATOR_FENCED", sent("'coordinator_epoch': -1")),
         ("(Read|Write)ShareGroupState", CODE, "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION"),
         ("RemoveRaftVoter", CODE, "INVALID_REQUEST", "VOTER_NOT_FOUND", sent(f"'voter_id': -1|{NO_UUID}"))),
    *row("a value that Kafka does not expect",
         ("IncrementalAlterConfigs", CODE, "UNKNOWN_SERVER_ERROR", ANYTHING, sent("'config_operation': 9")),
         ("DescribeTopicPartitions", PAGE, ANYTHING, ANYTHING,
          lambda difference: sent("'name': ''")(difference) and "UNKNOWN_SERVER_ERROR" in str(difference.within[-1])),
         ("DescribeConfigs", CODE, "INVALID_REQUEST", ANYTHING, sent("'resource_type': 3,")),
         ("CreateAcls", CODE, {"UNKNOWN_SERVER_ERROR", "closed"}, ANYTHING,
          sent("'(resource_type|operation|permission_type)': (1|99)[,}]|'resource_pattern_type': 2")),
         ("DescribeAcls|DeleteAcls", CODE, {"closed", "NONE"}, ANYTHING, sent("_filter': 0|'operation': 99")),
         ("AlterShareGroupOffsets", CODE, "UNKNOWN_SERVER_ERROR", "NONE", sent("'partition_index': -1")),
         ("DescribeShareGroupOffsets", CODE, "UNKNOWN_SERVER_ERROR", "NONE", about("group_id", "")),
         ("OffsetFetch", CODE, "UNKNOWN_SERVER_ERROR", "UNKNOWN_MEMBER_ID", sent("'member_id': None, 'member_epoch': [0-9]")),
         ("Metadata", "brokers|cluster_id|controller_id|cluster_authorized_operations|topics(.order|.error_code)?", ANYTHING, ANYTHING,
          lambda difference: sent(r"v1[01] .*'topic_id'")(difference) and not difference.within[-1]["brokers"])),
    *row("the other fields of an answer with an error",
         ("Fetch", "responses.partitions.(high_watermark|last_stable_offset|log_start_offset)", -1, ANYTHING, beside_an_error),
         ("AlterShareGroupOffsets", "responses.topic_id", ANYTHING, NO_UUID, about("partitions", ".*TOPIC_AUTHORIZATION_FAILED.*")),
         ("DescribeUserScramCredentials", "results", having("user", ""), MISSING, about("error_code", "CLUSTER_AUTHORIZATION_FAILED")),
         ("ListPartitionReassignments", "topics", ANYTHING, MISSING, beside_an_error),
         ("DescribeQuorum", "topics", MISSING, ANYTHING, about("error_code", "CLUSTER_AUTHORIZATION_FAILED")),
         ("DescribeQuorum", "nodes", MISSING, ANYTHING, about("topics", ".*UNKNOWN_TOPIC_OR_PARTITION.*")),
         ("ReadShareGroupStateSummary", "results.partitions.start_offset", 0, -1, beside_an_error)),
    *row("a topic for which a request has nothing to do",
         ("ListOffsets", "topics", MISSING, without("partitions")),
         ("ShareAcknowledge", "responses", MISSING, ANYTHING, sent(r"'acknowledgement_batches': \[\]")),
         ("ElectLeaders", "replica_election_results", without("partition_result"), MISSING)),
    *row("AlterClientQuotas names an entity, or a type within one, twice",
         ("AlterClientQuotas", r"entries(\.error_code)?", ANYTHING, ANYTHING,
          lambda difference: twice("entries")(difference) or sent(r"({'entity_type': [^}]*}), \1")(difference), DIVERGES)),
    *row("one CreateTopics request names both `a.b` and `a_b`",
         ("CreateTopics", CODE, "NONE", "INVALID_TOPIC_EXCEPTION", has_colliding_names)),
    *row("EndTxn 5 commits a transaction that was aborted",
         ("EndTxn", CODE, "INVALID_TXN_STATE", "PRODUCER_FENCED", commits_an_aborted_epoch)),
    *row("a denied topic in DescribeTopicPartitions",
         ("DescribeTopicPartitions", "topics.order|topics|next_cursor.*", ANYTHING, ANYTHING,
          lambda difference: "TOPIC_AUTHORIZATION_FAILED" in str(difference.within[-1]))),
    *row("the first Metadata request for a topic that it creates",
         ("Metadata", "topics.error_code", "UNKNOWN_TOPIC_OR_PARTITION", {"NONE", "INVALID_TOPIC_EXCEPTION"},
          sent("'allow_auto_topic_creation': True"))),
    *row("the retry of a stored batch",
         ("Produce", "responses.partition_responses.log_append_time_ms", lambda time: isinstance(time, int), -1)),
    *row("a batch that exceeds the partition's limit in a Fetch",
         ("Fetch", RECORDS, {MISSING, None}, ANYTHING, sent("'partition_max_bytes': [01]}"))),
    *row("a batch that does not fit into a Fetch",
         ("Fetch", RECORDS, {MISSING, None}, ANYTHING, follows_a_partial_batch)),
    *row("the synonyms of `streams.assignor.name`",
         ("DescribeConfigs", "results.configs.synonyms", ANYTHING, ANYTHING, about("name", "streams.assignor.name"))),
    *row("the configs of a topic", (*CONFIGS, MISSING, having("name", r"(ringlog|confluent)\..*")),
         ("CreateTopics", "topics.configs.value", {" 172800000 ", "TRUE"}, {"172800000", "true"})),
    *row("`min.insync.replicas` of a new cluster",
         ("CreateTopics|DescribeConfigs", r"\w+.configs.(config_source|synonyms.source)", 3, 5, about("name", "min.insync.replicas")),
         ("DescribeConfigs", "results.configs.synonyms", having("source", "5"), MISSING, about("name", "min.insync.replicas")),
         ("AlterConfigs", CODE, "INVALID_CONFIG", "NONE", about("resource_name", ""))),
    *row("the empty group id in ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe",
         (r"\w+GroupDescribe", CODE, "INVALID_GROUP_ID", "GROUP_ID_NOT_FOUND", about("group_id", ""))),
    *row("a member that waits for partitions, tasks or topics",
         ("(Consumer|Streams)GroupHeartbeat", "heartbeat_interval_ms", 5000, lambda interval: 250 <= interval < 5000)),
    *row("a batch outside a transaction in a Produce request with a transactional id",
         ("Produce", CODE, ANYTHING, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", sent("'attributes': 0"))),
    *row("a streams group",
         ("StreamsGroupHeartbeat", "(active|standby|warmup)_tasks", None, ANYTHING, sent("'member_epoch': [1-9].*'active_tasks'"), DIVERGES),
         ("StreamsGroupDescribe", "groups.topology.subtopologies.state_changelog_topics.partitions", 0, ANYTHING),
         ("StreamsGroupHeartbeat", "active_tasks.*", ANYTHING, ANYTHING, joins_again, DIVERGES)),
    *row("a ShareFetch after a release",
         ("ShareFetch", "responses.partitions.acquired_records", ANYTHING, MISSING, behind_a_release, DIVERGES)),
    *row("ListGroups with the state `NotReady`",
         ("ListGroups", "groups", MISSING, having("protocol_type", "streams"), sent("'NotReady'"))),
    *row("an acknowledgement of offsets beyond the delivered records",
         ("ShareFetch|ShareAcknowledge", ".*error_code", "INVALID_RECORD_STATE", "INVALID_REQUEST", sent("'first_offset': 500"))),
    *row("the assignment of a share group",
         ("ShareGroupHeartbeat", "assignment.topic_partitions", MISSING, ANYTHING, after("DeleteGroups"), DIVERGES),
         ("ShareGroupHeartbeat", "assignment", None, ANYTHING, is_of_member),
         ("ShareGroupHeartbeat", "assignment", ANYTHING, None, is_of_member)),
    *row("the epoch of a share group",
         ("ShareGroup(Heartbeat|Describe)", r"[\w.]*epoch", ANYTHING, ANYTHING, lambda difference: difference.ringlog == difference.kafka + 1)),
    *row("DescribeShareGroupOffsets",
         ("DescribeShareGroupOffsets", "groups.topics.partitions.start_offset", ANYTHING, ANYTHING,
          lambda difference: 0 <= difference.kafka < difference.ringlog),
         ("DescribeShareGroupOffsets", "groups.topics.partitions.lag", lambda lag: lag < 0, 0)),
    *row("`CurrentLeader` in ShareFetch and ShareAcknowledge",
         ("ShareFetch|ShareAcknowledge", "responses.partitions.current_leader.leader_(id|epoch)", 0, -1)),
    *row("the requests between brokers about the state of share groups",
         ("WriteShareGroupState", CODE, "INVALID_REQUEST", "FENCED_STATE_EPOCH"),
         ("(Read|Write)ShareGroupState", CODE, ANYTHING, "FENCED_LEADER_EPOCH"),
         ("(Write|Initialize)ShareGroupState", CODE, "FENCED_STATE_EPOCH", "NONE", follows_a_write_with_a_later_epoch),
         ("ReadShareGroupStateSummary", "results.partitions.leader_epoch", 0, ANYTHING),
         ("ReadShareGroupStateSummary", "results.partitions.delivery_complete_count", {-1, 0}, {-1, 0})),
    *row("AddRaftVoter and UpdateRaftVoter",
         ("ApiVersions", "api_keys.max_version", 1, 0, about("api_key", "80")),
         ("ApiVersions", "api_keys", MISSING, having("api_key", "82")),
         ("UpdateRaftVoter", CODE, "closed", is_error)),
    *row("StreamsGroupTopologyDescriptionUpdate (API 93, Kafka 4.4, KIP-1331)", ("ApiVersions", "api_keys", having("api_key", "93"), MISSING)),
    *row("some feature flags",
         ("ApiVersions", "(supported|finalized)_features", having("name", "(kraft|eligible.leader.replicas).version"), MISSING)),
    *row("the feature levels of a new cluster",
         ("ApiVersions", "finalized_features.m.._version_level", 33, 30, about("name", "metadata.version")),
         ("ApiVersions", "finalized_features.m.._version_level", 2, 1, about("name", "share.version"))),
    *row("client metrics (KIP-714)",
         ("ApiVersions", "api_keys", MISSING, having("api_key", "71|72")),
         ("GetTelemetrySubscriptions", "delta_temporality", True, False)),
]


def accepting(difference):
    return next((entry for entry in ENTRIES if entry.covers(difference)), None)


def entries_for_every_field():
    return [entry for entry in ENTRIES if re.fullmatch(entry.field, "any.other.field")]


def rows_missing_from_the_manual():
    lines = (ROOT / "docs/reference/compatibility.md").read_text().splitlines()
    rows = {line.split("|")[1].strip() for line in lines if line.startswith("| ")}
    return sorted({entry.row for entry in ENTRIES} - rows)
