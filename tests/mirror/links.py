"""A link between two sides, through `ringlog mirror`. Every failed wait shows the link's status."""

import time
from contextlib import suppress

import logs
from waiting import SECONDS, eventually, same


class Link:
    def __init__(self, name, source, target):
        self.name, self.source, self.target = name, source, target

    def selection(self, address=None):
        """The flags for this source, and for the topics whose names begin with the link's."""
        return ["--source", address or self.source.bootstrap, "--topic", f"{self.name}.*"]

    def create(self, *flags, address=None, copies_access=False):
        """Selects the topics and groups whose names begin with the link's. Each broker of the target gets a replica."""
        if "--replication-factor" not in flags:
            flags += ("--replication-factor", len(self.target.nodes))
        if not copies_access:
            flags += ("--no-acls", "--no-quotas")
        self.run("create", *self.selection(address), "--group", f"{self.name}.*", *flags)
        return self

    def run(self, verb, *flags):
        """The output of `ringlog mirror VERB NAME`, which must succeed."""
        try:
            return self.target.run("mirror", verb, self.name, *flags, timeout=SECONDS + 30)[1]
        except AssertionError as problem:
            raise AssertionError(f"{problem}{self.explain()}") from None

    def promote(self, *flags):
        return self.run("promote", "--yes", "--timeout", f"{SECONDS}s", *flags)

    def pause(self):
        """Returns when each broker knows of the pause, so that records which the source gets now are not copied."""
        self.run("pause")
        marker = f"{self.name}-pause".upper()  # the link does not select this name
        self.target.create(marker, len(self.target.nodes), len(self.target.nodes))
        self.target.client.delete_topic(marker)

    def quieten(self):
        """Keeps the link of a finished case from using the processor."""
        with suppress(AssertionError):
            self.target.run("mirror", "pause", self.name, "--timeout-ms", 2000, check=False)

    def status(self):
        [status] = self.target.json("mirror", "status", self.name, "--partitions")["links"]
        return status

    def topic(self, name):
        found = [topic for topic in self.status()["topics"] if topic["name"] == name]
        assert found, f"the link has no topic {name}"
        return found[0]

    def problems(self, topic=None):
        """The problems of the link and of this topic, or of all topics."""
        status = self.status()
        found = [(one["topic"], one["problem"]) for one in status["problems"]] + [(one["name"], one["problem"]) for one in status["topics"]]
        return [problem for name, problem in found if problem and (topic is None or name in [None, topic])]

    def explain(self):
        _, out, err = self.target.run("mirror", "status", self.name, "--partitions", "--json", "--timeout-ms", 10_000, check=False)
        return f"\n    the status of {self.name}: {' '.join((out + err).split())[:4000]}"

    def wait(self, check, what):
        return eventually(check, what, self.explain)

    def await_equal(self, *topics):
        for topic in topics:
            self.wait(lambda topic=topic: logs.assert_equal(self.source, self.target, topic), f"an equal copy of {topic}")

    def await_same_keys(self, topic):
        self.wait(lambda: logs.assert_same_keys(self.source, self.target, topic), f"the last value of each key in {topic}")

    def await_state(self, topic, state):
        self.wait(lambda: same(self.topic(topic)["state"], state), f"the state {state} of {topic}")

    def await_offset(self, group, topic):
        """Waits until the target has the group's offset, leader epoch and metadata."""
        expected = self.source.committed(group, topic)
        assert expected[0] >= 0, f"{group} has no offset on the source"
        self.wait(lambda: same(self.target.committed(group, topic), expected), f"the offset of {group}")

    def await_safe_offsets(self):
        """Waits for a copy of the offsets that begins after this call. If the topics are equal, a failover then moves no group back."""
        called = time.monotonic()

        def has_begun():
            waited = time.monotonic() - called
            age = self.status()["groups"]["age_seconds"]
            return age is not None and age < waited

        self.wait(has_begun, "another copy of the offsets")

    def await_problem(self, kind, topic=None):
        """Waits until the status has such a problem, with a cause and a remedy. Returns it."""
        def found():
            problems = [problem for problem in self.problems(topic) if problem["kind"] == kind]
            return problems[0] if problems else False

        problem = self.wait(found, f"the problem {kind}")
        assert problem["cause"] and problem["remedy"], problem
        return problem

    def await_no_problem(self):
        self.wait(lambda: same(self.problems(), []), "the end of all problems")
