"""What the open pages and the watching commands of a restricted user add to the audit trail."""

import tempfile
from pathlib import Path

import speakers
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, code, plain
from shell import Shell
from suite import wait_until
from tables import await_rows
from team import FOREIGN
from wire import METADATA, Wire, metadata_body, string

# No other file uses this user, who may describe the topic and the group, and nothing else.
USER, NAME = "walter", "team-watched"
LIVE_PAGES = ["./", "topics", f"topic?name={NAME}", f"topic-configs?name={NAME}", "groups", f"group?name={NAME}", "transactions"]


def denials(shell):
    events = shell.json("audit --last 10000")["events"]
    return [event for event in events if (event["principal"], event["outcome"]) == (f"User:{USER}", "denied")]


def await_repeats_of_application(desk):
    """The brokers have then counted the repeats of ten seconds: those of the reads, but not those of the descriptions."""
    node = desk.cluster[1]
    with Wire((node.host, int(node.secured.split(":")[1]))) as wire:
        wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
        assert code(wire.call(SASL_AUTHENTICATE, 0, plain(USER, USER))) == 0
        for _ in range(4):
            wire.call(METADATA, 1, metadata_body("payroll"))
            wire.fetch("payroll", 0, 0, max_wait_ms=0)

    def times(api):
        return sum(event["times"] for event in denials(desk.shell) if (event["resource"], event["api"]) == ("payroll", api))

    wait_until(lambda: times("Fetch") == 4, "all repeats", every=1)
    assert times("Metadata") == 1


def run(t, desk):
    if not desk.is_restricted:
        return
    shell = desk.shell
    with desk.case("live pages and watching commands do not repeat their denials in the audit trail"), tempfile.TemporaryDirectory() as folder:
        desk.create_topic(NAME)
        shell.text(f"acl add --allow-principal User:{USER} --operation describe --topic {NAME} --group {NAME}")
        speakers.join_classic(desk.cluster.nodes, NAME, FOREIGN, [0], "speaker")
        desk.cluster.await_same_metadata()
        with desk.tab("topics", user=USER) as page:
            await_rows(page, "topics", ["Topic", "Size"], [(NAME, "\N{EN DASH}")])
            for path in LIVE_PAGES:
                page.goto(path)
                page.evaluate("async () => { for (const _ of [1, 2]) await refresh(); }")
        own = Shell.of_user(desk.cluster[1].secured, USER, Path(folder))
        with own.started(f"group lag {NAME} --watch --interval 100ms --json") as (_, lines):
            wait_until(lambda: sum(line.startswith("{") for line in lines()) >= 4, "four updates")
        await_repeats_of_application(desk)
        of_tools = [event for event in denials(shell) if event["resource"] != "payroll"]
        assert {event["client_id"] for event in of_tools} == {"ringlog", "ringlog-console"}, of_tools
        assert all(event["times"] == 1 for event in of_tools), of_tools
        assert not [event for event in of_tools if event["resource_type"] == "CLUSTER"], "nobody has asked about the cluster"
