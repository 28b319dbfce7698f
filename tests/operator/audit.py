"""The audit topic tells what each command has changed."""

import json

from broker import RINGLOG
from suite import command, wait_until

KEYS = ["api", "operation", "resource_type", "resource", "details"]
SET, DELETED = "SCRAM-SHA-256 set, SCRAM-SHA-512 set", "SCRAM-SHA-256 deleted, SCRAM-SHA-512 deleted"
CHANGES = [
    ("user create alice", ["AlterUserScramCredentials", "CREATE", "USER", "alice", SET]),
    ("user create alice", ["AlterUserScramCredentials", "ALTER", "USER", "alice", SET]),
    ("user delete alice", ["AlterUserScramCredentials", "DELETE", "USER", "alice", DELETED]),
    ("group reset-offsets billing --topic bills --to-earliest", ["OffsetCommit", "ALTER", "GROUP", "billing", "offsets bills-0=0"]),
    ("group reset-offsets billing --topic bills --to-latest", ["OffsetCommit", "ALTER", "GROUP", "billing", "offsets bills-0=1"]),
    ("group delete-offsets billing bills", ["OffsetDelete", "DELETE", "GROUP", "billing", "offsets of bills-0"]),
    ("group reset-offsets queue --share --topic bills --to-latest", ["AlterShareGroupOffsets", "ALTER", "GROUP", "queue", "offsets bills-0=1"]),
    ("group delete-offsets queue bills", ["DeleteShareGroupOffsets", "DELETE", "GROUP", "queue", "offsets of bills"]),
]


def run(t):
    broker = t.broker({"ringlog.audit.topic.events": "changes"})

    def ringlog(words, **more):
        return command([RINGLOG, *words.split(), "--bootstrap", broker.bootstrap], input=b"line\n", **more)[1]

    def recorded():
        events = map(json.loads, ringlog("consume __ringlog_audit --to-end", check=False).splitlines())
        return sorted([event[key] for key in KEYS] for event in events if event["resource_type"] in {"USER", "GROUP"})

    with t.case("each change of a user and of a group's offsets has its own event, and commits of members have none"):
        ringlog("produce bills")
        ringlog("consume bills --to-end --group billing")
        for words, _ in CHANGES:
            ringlog(words)
        wait_until(lambda: len(recorded()) >= len(CHANGES), "all events")
        assert recorded() == sorted(event for _, event in CHANGES), recorded()
    broker.remove()
