"""Removes from an answer what two correct brokers may choose differently: ids, times, wording, and order without a meaning."""

import json
import re
import time

NO_UUID = "AAAAAAAAAAAAAAAAAAAAAA"
STARTED_MS = time.time_ns() // 10**6
HOUR_MS = 3_600_000

# Fields whose values the broker chooses, with the kind of each.
CHOSEN = {
    **{name: name for name in ["topic_id", "member_id", "producer_id", "session_id", "token_id", "hmac", "cluster_id", "log_dir",
                               "client_instance_id", "subscription_id", "replica_directory_id"]},
    "leader": "member_id", "v3_and_below_producer_id": "producer_id"}
ABSENT = [None, "", -1, 0, NO_UUID]
# Texts for people. An error's code is compared.
WORDING = re.compile(r"error_message$|^status_detail$")
TIMES = re.compile(r"timestamp(_ms)?$|^log_append_time_ms$|^transaction_start_time_ms$")
# Measures of the machine, and positions in the metadata log. Only their signs are compared.
MEASURES = {"total_bytes", "usable_bytes", "finalized_features_epoch"}
MEASURES_OF = {"DescribeQuorum": {"high_watermark", "log_end_offset", "leader_epoch", "port"}}
# Lists whose order tells the client something.
ORDERED = {"synonyms", "filter_results", "records", "entries", "acquired_records", "state_batches", "record_errors", "accepted_compression_types"}
ORDERED_OF = {"DescribeTopicPartitions": {"topics", "partitions"}, "CreateAcls": {"results"}}
UNORDERED_OF = {"DescribeClientQuotas": {"entries"}, "AlterClientQuotas": {"entries"}}
# An assignor may give a member any partitions, so only their number is compared.
ASSIGNING = re.compile(r"Group(Heartbeat|Describe)$")
# The fields that tell the elements of a list apart.
IDENTITY = ["name", "topic", "topic_name", "group_id", "transactional_id", "resource_type", "resource_name", "pattern_type", "user", "key",
            "feature", "api_key", "entity", "entity_type", "entity_name", "principal", "operation", "permission_type", "mechanism",
            "topic_id", "member_id", "group_instance_id", "producer_id", "token_id", "principal_name", "subtopology_id", "status_code",
            "partition", "partition_index", "partition_id", "index", "offset", "first_offset", "last_offset"]
SEQUENCE_PREFIX = re.compile(r"sequence\d+-")


def identity(element):
    if not isinstance(element, dict):
        return element
    is_named = element.get("name") or element.get("topic_name")
    names = [name for name in IDENTITY if name in element and not (is_named and name == "topic_id")]
    names = [name for name in names if name != "offset" or "partition_index" not in element]
    names += ["host"] if "principal" in element else []
    return [element[name] for name in names]


class Aliases:
    """Names for the values that one broker has chosen. Two values get the same alias if they first appear at the same place."""

    def __init__(self, port):
        self._aliases, self._values = {("port", port): "<port>"}, {}

    def resolve(self, value, side, name=None):
        """Replaces the aliases and functions in a request. An id that the client has made up stays as it is, also in answers."""
        if callable(value):
            return value(side)
        if isinstance(value, dict):
            return {name: self.resolve(inner, side, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.resolve(inner, side, name) for inner in value]
        if isinstance(value, str) and value in self._values:
            return self._values[value]
        if name in CHOSEN:
            literal = value.hex() if isinstance(value, bytes) else value
            self._aliases.setdefault((CHOSEN[name], literal), literal)
        return value

    def value(self, alias):
        return self._values.get(alias, alias)

    def known(self, name, value):
        """The alias of a value, or the value if it needs none. A value that has no alias yet becomes a `New`."""
        kind = CHOSEN.get(name, name)
        if (kind, value) in self._aliases:
            return self._aliases[kind, value]
        return New(kind, value) if name in CHOSEN and value not in ABSENT else value

    def introduce(self, answer, number):
        """Gives aliases to the new values in the answer to request `number`."""
        count = len(self._values)

        def visit(value, owner=None):
            if isinstance(value, dict):
                return {name: visit(inner, value.get("name") or value.get("topic_name")) for name, inner in value.items()}
            if isinstance(value, list):
                return [visit(inner) for inner in value]
            if not isinstance(value, New):
                return value
            # One broker may show the id of a topic earlier than the other, so the topic's name is a better place than the request.
            place = f"of {owner}" if owner else f"{number}.{len(self._values) - count}"
            alias = self._aliases.setdefault((value.kind, value.value), f"<{value.kind} {place}>")
            self._values[alias] = value.value
            return alias

        return visit(answer)


class New:
    def __init__(self, kind, value):
        self.kind, self.value = kind, value


def normalised(api, answer, aliases, prefix, number):
    """`prefix` begins the names of the running sequence. Lists lose what other sequences have left behind."""
    def key(element):
        return json.dumps(identity(element), default=lambda new: new.kind)

    def visit(name, value):
        if isinstance(value, dict):
            return {name: visit(name, inner) for name, inner in value.items() if not WORDING.search(name)}
        if isinstance(value, list):
            if name == "partitions" and ASSIGNING.search(api):
                return len(value)
            elements = [visit(name, inner) for inner in value]
            if name != "entity":
                elements = [element for element in elements if set(SEQUENCE_PREFIX.findall(key(element))) <= {prefix}]
            is_ordered = name in (ORDERED | ORDERED_OF.get(api, set())) - UNORDERED_OF.get(api, set())
            return elements if is_ordered else sorted(elements, key=key)
        if TIMES.search(name) and value >= STARTED_MS:
            return f"<in {round((value - time.time() * 1000) / HOUR_MS)} h>"
        if name in MEASURES | MEASURES_OF.get(api, set()) and value >= 0:
            return "<not negative>"
        if name == "documentation" and value:
            return "<text>"
        return aliases.known(name, value)

    if api == "Fetch" and "responses" in answer:
        answer = answer | {"responses": merged(answer["responses"])}
    if api == "ShareFetch" and "responses" in answer:
        answer = answer | {"responses": [topic | {"partitions": list(map(delivered, topic["partitions"]))} for topic in answer["responses"]]}
    return aliases.introduce(visit("", answer), number)


def merged(topics):
    """A Fetch lists partitions in the order in which the broker has read them, so it may name a topic several times."""
    by_name = {}
    for topic in topics:
        by_name.setdefault(topic.get("topic", topic.get("topic_id")), topic | {"partitions": []})["partitions"] += map(fetched, topic["partitions"])
    return list(by_name.values())


def fetched(partition):
    """A broker may list aborted transactions that begin after the records of the answer. Without records, the list may be null or empty."""
    if not partition["records"]:
        return partition | {"aborted_transactions": None}
    if not partition["aborted_transactions"]:
        return partition
    last = max((batch["last_offset"] for batch in partition["records"]), default=-1)
    return partition | {"aborted_transactions": [aborted for aborted in partition["aborted_transactions"] if aborted["first_offset"] <= last]}


def delivered(partition):
    """The acquired records of a ShareFetch, one by one. A broker may split their ranges anywhere, and send further batches."""
    records = {record["offset"]: record for batch in partition["records"] for record in batch["entries"]}
    return partition | {"records": [], "acquired_records": [
        {"offset": offset, "delivery_count": acquired["delivery_count"], "record": records.get(offset)}
        for acquired in partition["acquired_records"] for offset in range(acquired["first_offset"], acquired["last_offset"] + 1)]}
