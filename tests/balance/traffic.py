"""Idempotent producers and readers of third parties on the topic `load`, and the checks at the end of a case."""

from collections import defaultdict
from contextlib import ExitStack
from functools import partial

import filling
import history
from admins import key_of
from load import CONFIGS, Load
from waiting import SECONDS, eventually, same

TOPIC = "load"
# For each partition. That is too little traffic to begin a rebalance.
INTERVAL_US = 200_000


class Traffic(ExitStack):
    def __init__(self, admin, folder):
        super().__init__()
        self.admin, self.folder, self.loads = admin, folder, []

    def start(self, assignment, has_java=False, interval_us=INTERVAL_US, flags=(), client=None):
        """`flags` are for the creation of the topic, and `client` has further properties of librdkafka."""
        self.admin.create(TOPIC, assignment, *flags)
        self.count = len(self.admin.partitions(TOPIC))
        self.client = {f"{role}.{name}": value for role in ["producer", "consumer"] for name, value in (client or {}).items()}
        for kind in ["librdkafka", "java"] if has_java else ["librdkafka"]:
            self.loads.append(load := Load(kind, self.folder, python="python"))
            self.callback(load.remove)
            load.start(self.admin.bootstrap, TOPIC, self.count, interval_us, **CONFIGS[kind], **self.client)
        self.await_acks()
        # The reader asks for its coordinator. A case should not meet that topic by surprise.
        eventually(lambda: bool(self.admin.partitions("__consumer_offsets")), "the topic of the offsets")

    def acks(self, load):
        return history.acks(load.acks()) if load.acks().exists() else []

    def await_acks(self, count=1):
        """Waits until each producer has so many further acknowledgements, and one of each partition."""
        def has_more(load, known):
            new = self.acks(load)[known:]
            return len(new) >= count and len({ack.partition for ack in new}) == self.count

        for load, known in [(load, len(self.acks(load))) for load in self.loads]:
            eventually(partial(has_more, load, known), f"acknowledgements for {load.kind}")

    def finish(self):
        """No client has failed, no acknowledged record is lost or doubled, and each replica has all records of its partition."""
        self.admin.await_in_sync()
        self.await_acks()
        for word in ["stop", "drain"]:
            for load in self.loads:
                load.ask(word)
            for load in self.loads:
                counts = load.answered(SECONDS)
                assert not load.failures and counts["sent"] == counts["acknowledged"], f"{load.kind}: {counts}, {load.failures}"
        first = self.loads[0]
        first.read(self.admin.bootstrap, TOPIC, self.count, **CONFIGS[first.kind], **self.client)
        same(first.failures, {})
        readers = {load.kind: history.reads(load.live()) for load in self.loads} | {"a new reader": history.reads(first.again())}
        findings = history.check([ack for load in self.loads for ack in self.acks(load)], readers)
        assert not findings, findings
        for key in self.admin.filled:
            eventually(partial(filling.check, self.admin, *key), f"the records of {key}")
        eventually(self.check_sizes, "replicas of equal sizes")

    def check_sizes(self):
        """A new replica of a tiered topic has only the end of its log."""
        topics = [topic["topic"] for topic in self.admin.json("topic describe", TOPIC, *{topic for topic, _ in self.admin.filled})
                  if "remote.storage.enable" not in topic["configs"]]
        sizes = defaultdict(set)
        for row in self.admin.stored(*topics):
            sizes[key_of(row)].add(row["size"])
        same({key: found for key, found in sizes.items() if len(found) > 1}, {})
