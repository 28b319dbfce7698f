"""A seeded sequence of requests, each of which goes to both brokers."""

import itertools
import random
import re
import time
from collections import Counter, defaultdict

from accepted import accepting
from brokers import ADMIN, GUEST
from difference import differences
from normal import normalised
from side import Request, error_codes

# These APIs change nothing. If their answers differ, one broker may still be applying an earlier request, so both are asked again.
READS = re.compile(r"Describe|^List|^OffsetFetch|^OffsetForLeaderEpoch|^ApiVersions|^FindCoordinator|Summary$")
# These change nothing that a sequence relies on, but they are not repeated: they open sessions and create topics.
RETRIEVALS = {"Fetch", "Metadata"}
REREAD_AFTER_SECONDS = [0.1, 0.5, 2]
MISTAKE_SHARE = 0.12
GUEST_SHARE = 0.15
ABSENT_ID = "bm8tc3VjaC10b3BpYy1pZA"

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER = range(2, 8)
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE = range(2, 13)
ANY_ACL = {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1, "principal_filter": None, "host_filter": None,
           "operation": 1, "permission_type": 1}


class Diverged(Exception):
    """The brokers have different states now, so further answers would differ as a consequence."""


class Oracle:
    """The two sides, and what has been compared."""

    def __init__(self, kafka, ringlog):
        self.sides = [kafka, ringlog]
        self.numbers = itertools.count(1)
        self.compared = Counter()  # by API and version
        self.used_versions = defaultdict(Counter)  # by part, then by API and version
        self.accepted = Counter()  # by entry
        self.advertised = {ringlog.codec.apis[api["api_key"]]: range(api["min_version"], api["max_version"] + 1)
                           for api in ringlog.ask("ApiVersions", 0)["api_keys"]}
        # Both advertise Produce 0-2 for old librdkafka, and reject them. Kafka's classes cannot encode these versions.
        self.advertised["Produce"] = range(3, self.advertised["Produce"].stop)


class Answer(dict):
    """Kafka's normalised answer. `raw` has the answer of each side as it came."""
    raw: dict

    @property
    def is_ok(self):
        return error_codes(self) <= {"NONE"}


class Sequence:
    def __init__(self, oracle, seed, used_versions):
        self.oracle, self.sides = oracle, oracle.sides
        self.random = random.Random(seed)
        self.prefix = f"sequence{next(oracle.numbers)}-"
        self.topics = {}  # the id of each name
        self.history = []
        self.differences = []
        self._used_versions = used_versions
        self._has_guest = self._has_mistake = False

    def run(self, steps):
        try:
            steps(self)
        except Diverged:
            pass
        finally:
            for side in self.sides:
                side.disconnect()
                self._clean(side)

    def _clean(self, side):
        names = [topic["name"] for topic in side.ask("Metadata", 1, topics=None)["topics"] if topic["name"].startswith(self.prefix)]
        side.ask("DeleteTopics", 5, topic_names=names, timeout_ms=60_000)
        side.ask("DeleteGroups", 2, groups_names=[""])
        side.ask("DeleteAcls", 3, filters=[ANY_ACL])
        side.await_metadata()

    # -- choices ------------------------------------------------------------------------------------------------

    def name(self, suffix):
        return self.prefix + suffix

    def chance(self, share):
        return self.random.random() < share

    def any(self, *values):
        return self.random.choice(values)

    def mostly(self, valid, *mistakes):
        """Makes at most one mistake for a request. With two, the error would only show in which order a broker checks them."""
        if self._has_mistake or not self.chance(MISTAKE_SHARE):
            return valid
        self._has_mistake = True
        return self.any(*mistakes)

    def some(self, values, least=1, most=3):
        """Different elements of `values`."""
        return self.random.sample(list(values), min(len(values), self.random.randint(least, most)))

    def repeating(self, values):
        """Now and then, a client names something twice, or nothing."""
        return self.mostly(values, values + values[:1], [])

    def steps(self, count, *steps):
        for _ in range(count):
            self.any(*steps)()

    def version(self, api, least=0, most=99):
        """The version that this part of the suite has used least, so that all get their turn."""
        versions = [version for version in self.oracle.advertised[api] if least <= version <= most]
        version = min(self.random.sample(versions, len(versions)), key=lambda version: self._used_versions[api, version])
        self._used_versions[api, version] += 1
        return version

    def some_topics(self, most=2):
        """Names of topics. Some do not exist."""
        return list(dict.fromkeys(self.mostly(name, self.name("absent"), self.name("absent"), "") for name in self.some(self.topics, 1, most)))

    def some_partitions(self, count=2):
        return list(dict.fromkeys(self.mostly(index, 7, 7, -1) for index in self.some(range(count))))

    def topic_id(self, name):
        return self.topics.get(name, ABSENT_ID)

    def topic(self, name, field="name"):
        """The fields that name a topic in any version."""
        return {field: name, "topic_id": self.topic_id(name)}

    # -- preparation --------------------------------------------------------------------------------------------

    def create(self, suffix, partitions=2, configs=None):
        name = self.name(suffix)
        topic = {"name": name, "num_partitions": partitions, "replication_factor": 1,
                 "configs": [{"name": key, "value": value} for key, value in (configs or {}).items()]}
        self.topics[name] = self.ask("CreateTopics", 7, user=ADMIN, topics=[topic])["topics"][0]["topic_id"]
        return name

    def admit_guest(self):
        """From now on, some requests come from a user with a random choice of ACLs."""
        def acl(kind, name, pattern, operation, permission=ALLOW):
            return {"resource_type": kind, "resource_name": name, "resource_pattern_type": pattern, "principal": f"User:{GUEST}", "host": "*",
                    "operation": operation, "permission_type": permission}

        operations = [ALL, READ, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]
        acls = [acl(kind, self.prefix, PREFIXED, operation)
                for kind in [TOPIC, GROUP, TRANSACTIONAL_ID] for operation in sorted(set(self.some(operations, 0, 4)))]
        acls += [acl(CLUSTER, "kafka-cluster", LITERAL, operation) for operation in self.some(range(CREATE, IDEMPOTENT_WRITE + 1), 0, 2)]
        acls += [acl(TOPIC, name, LITERAL, ALL, DENY) for name in self.some(self.topics, 0, 1)]
        if acls:
            self.ask("CreateAcls", user=ADMIN, creations=acls)
        self._has_guest = True

    def until(self, condition, what):
        """Waits until a function of the side holds on both sides."""
        for side in self.sides:
            side.until(condition, what)

    # -- requests -----------------------------------------------------------------------------------------------

    def ask(self, api, version=None, **fields):
        return self.receive(self.send(api, version, **fields))

    def send(self, api, version=None, user="any", connection="first", **fields):
        if user == "any":
            user = GUEST if self._has_guest and self.chance(GUEST_SHARE) else ADMIN
        request = Request(api, self.version(api) if version is None else version, fields, user, connection, tuple(self.history))
        self.history.append(request)
        self._has_mistake = False
        for side in self.sides:
            side.send(request)
        return request

    def receive(self, request):
        is_read = READS.search(request.api)
        number = next(self.oracle.numbers)
        pauses = list(REREAD_AFTER_SECONDS) if is_read else []
        while True:
            raw = {side: side.finish(request) for side in self.sides}
            kafka, ringlog = (normalised(request.api, raw[side], side.aliases, self.prefix, number) for side in self.sides)
            found = [(difference, accepting(difference)) for difference in differences(request, kafka, ringlog)]
            if all(entry for _, entry in found) or not pauses:
                break
            time.sleep(pauses.pop(0))
            for side in self.sides:
                side.send(request)
        self.oracle.compared[request.api, request.version] += 1
        self.oracle.accepted.update(entry for _, entry in found if entry)
        self.differences += [difference for difference, entry in found if not entry]
        is_change = not (is_read or request.api in RETRIEVALS or request.fields.get("validate_only"))
        if is_change and any(is_decisive(*pair) for pair in found):
            raise Diverged
        answer = Answer(kafka)
        answer.raw = raw
        return answer


def is_decisive(difference, entry):
    """Whether only one broker has carried out the request, or both with different results."""
    if entry and entry.diverges:
        return True
    if difference.field.endswith("error_code"):
        return "NONE" in (difference.kafka, difference.ringlog)
    return not entry and difference.field.endswith(("epoch", "generation_id", "base_offset", "acquired_records"))
