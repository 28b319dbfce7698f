"""Differences that the comparison must find. Each changes ringlog's decoded answers, before they are normalised."""

from collections import Counter

from sequence import Sequence
from topic_requests import TOPIC_CONFIG


def another_error_code(answer):
    for topic in answer["topics"]:
        if topic["error_code"] == "UNKNOWN_TOPIC_OR_PARTITION":
            topic["error_code"] = "LEADER_NOT_AVAILABLE"


def another_default(answer):
    for config in answer["results"][0]["configs"]:
        if config["name"] == "retention.ms":
            config["value"] = "86400000"


def no_cluster_id(answer):
    """A client reads a field that the broker has not set as null."""
    answer["cluster_id"] = None


def an_unknown_tag(answer):
    answer["unknown_tag_10000"] = "01"


# The API and the field that the comparison must name, and the change.
PLANTED = {
    "another error code": ("Metadata", "topics.error_code", another_error_code),
    "another default": ("DescribeConfigs", "results.configs.value", another_default),
    "a missing field": ("Metadata", "cluster_id", no_cluster_id),
    "an unknown tagged field": ("DescribeConfigs", "unknown_tag_10000", an_unknown_tag),
}


def requests(s):
    topic = s.create("a")
    s.ask("Metadata", 12, topics=[{"name": topic}, {"name": s.name("absent")}], allow_auto_topic_creation=False)
    s.ask("DescribeConfigs", 4, resources=[{"resource_type": TOPIC_CONFIG, "resource_name": topic, "configuration_keys": ["retention.ms"]}])


def differences_with(oracle, api, plant):
    """The API and the field of each difference that only the change causes."""
    def found(alter):
        oracle.sides[1].alter = alter
        sequence = Sequence(oracle, "planted", Counter())
        sequence.run(requests)
        return {(difference.request.api, difference.field) for difference in sequence.differences}

    return found(lambda answered, answer: answered == api and plant(answer)) - found(lambda *_: None)
