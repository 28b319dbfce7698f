"""Runs a case twice: on one broker that is open to everybody, and on three brokers as a user with ACLs.

Write such cases into a file `both_SUBJECT.py`. The part `team` finds these files, and they share the two clusters:

    def run(t, desk):
        page, shell = desk.page, desk.shell
        with desk.case("a new topic is listed"):
            shell.text("topic create team-orders")
            page.goto("topics?topics.q=team-orders")
            await_rows(page, "topics", ["Topic"], [("team-orders",)])

Begin the names of topics, groups, transactional ids and subjects with `team-`. The user bob may do everything with those, and nothing else.
The topic and the group `foreign` are hidden from him. Choose names that no other file uses, and leave all brokers running. Both clusters
have a schema registry, and keep silent members of groups (`speakers`). The secured one records changes and denials in its audit topic.

    RINGLOG_TEST_PAGE=team RINGLOG_TEST_BOTH=records cargo xtask test --only console    # only both_records.py
"""

import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

import speakers
from consoles import consoles
from records_page import Tools
from shell import Shell

sys.path.append(str(Path(__file__).resolve().parents[1] / "registry"))

from registries import switch_on

USER, PREFIX, FOREIGN = "bob", "team-", "foreign"


class Desk:
    """One person's console.

    `page` is this person's tab, and `own_shell` runs commands with the same rights. `shell` and `tools` may do everything, and ask the
    broker of the console. `cluster` is the harness's, and each of its nodes has a `registry`. `is_restricted` says whether ACLs apply.
    """

    def __init__(self, t, all_consoles, page, own_shell):
        self._t, self._consoles, self.page, self.own_shell = t, all_consoles, page, own_shell
        self.cluster, self.is_restricted = all_consoles.cluster, all_consoles.is_secured
        self.shell, self.tools = Shell(self.cluster[1].bootstrap), Tools(self.cluster[1].bootstrap)

    def case(self, name):
        return self._t.case(f"{name} ({'with ACLs' if self.is_restricted else 'open'})")

    def tab(self, path="./", user=USER, **options):
        """A further tab with a session of its own, such as one with a `timezone_id`. alice is a super user."""
        return self._consoles.tab(path, user=user, **options)

    def create_topic(self, topic, partitions=1, **configs):
        """Creates it with a replica on each broker, and waits until all brokers know its leaders."""
        self.cluster.create_topic(topic, partitions, len(self.cluster.nodes), **configs)


@contextmanager
def open_desk(t, browser):
    settings = {**speakers.SETTINGS, "default.replication.factor": "1"}
    with consoles(t, browser, settings=settings, nodes=1, prepare=switch_on) as one, one.tab("groups") as page:
        yield Desk(t, one, page, one.shell)


@contextmanager
def team_desk(t, browser):
    settings = {**speakers.SETTINGS, "ringlog.audit.topic.events": "changes,denied"}
    with consoles(t, browser, secured=True, settings=settings, prepare=switch_on) as three, tempfile.TemporaryDirectory() as folder:
        three.shell.text(f"acl add --allow-principal User:{USER} --operation all --resource-pattern-type prefixed"
                         f" --topic {PREFIX} --group {PREFIX} --transactional-id {PREFIX}")
        three.cluster.create_topic(FOREIGN, 1)
        three.shell.text(f"group reset-offsets {FOREIGN} --topic {FOREIGN} --to-earliest")
        three.cluster.await_same_metadata()
        with three.tab("groups", user=USER) as page:
            yield Desk(t, three, page, Shell.of_user(three.cluster[1].secured, USER, Path(folder)))
