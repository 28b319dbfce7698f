"""Lag as a time and its history, on three brokers with authentication. `page` is that of alice, a super user."""

import json
import re
import time

import speakers
from activity_cases import ask
from browser import NARROW, expect
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, code, plain
from suite import wait_until
from tables import await_rows, rows
from wire import Wire, string

HOUR_MS = 3_600_000
GROUP = "group?name=ledger"


def produce(shell, topic, partition, *ages_hours):
    """The records share a batch."""
    now_ms = int(time.time() * 1000)
    lines = "".join(f"{now_ms - int(age * HOUR_MS)} x\n" for age in ages_hours)
    shell.text(f"produce {topic} --partition {partition}", "-f", "%T %v", input=lines.encode())


def hours(text):
    """The test itself takes some minutes at most."""
    return text.split(" h")[0]


def complete_lag(page):
    """If a leader answers late, the page shows a lower bound until its next update."""
    return wait_until(lambda: re.fullmatch(r"[\d,]+", page.locator("#lag").inner_text()), "the lag of all partitions").group()


def charted(page, chart):
    return [values[0][1] for _, _, values in json.loads(page.locator(f"{chart} .reading").get_attribute("data-moments"))]


def sampled(cluster, group):
    """The lags that the brokers remember. No page is involved."""
    question = json.dumps({"about": "lag_history", "groups": [group], "span_ms": HOUR_MS}).encode()
    found = []
    for node in cluster.nodes:
        with Wire(node.address) as wire:
            found += [sample["records"] for sample in (ask(wire, question)[1] or {}).get(group, [])]
    return found


def prepare(c, shell):
    """Each broker leads one partition of `entries` alone, so the coordinator has to ask the others."""
    shell.text("topic create entries --replica-assignment 1,2,3")
    shell.text("topic create bonuses --replica-assignment 2")
    c.cluster.await_in_sync("entries", "bonuses", replicas=1)
    for partition, ages in enumerate([(9, 3, 1), (2,), (5,)]):
        produce(shell, "entries", partition, *ages)
    produce(shell, "bonuses", 0, *[7] * 100)
    shell.text("group reset-offsets ledger --to-offsets entries:0=1,1=0,2=1 --to-offsets bonuses:0=0")
    shell.text("group reset-offsets workers --share --topic entries --to-earliest")
    # A member that hangs on its first records has committed nothing.
    speakers.join_classic(c.cluster.nodes, "hanging", "entries", [0, 1, 2], "speaker")
    speakers.join(c.cluster.nodes, "streams", "counters", "entries")


def history(t, c, shell):
    with t.case("lag: the history is there when a page opens for the first time"):
        prepare(c, shell)
        # First, because its member sends no heartbeats and expires.
        wait_until(lambda: 5 in sampled(c.cluster, "counters"), "a sample of a streams group without a commit")
        wait_until(lambda: 103 in sampled(c.cluster, "ledger"), "a sample of the group")
        wait_until(lambda: 5 in sampled(c.cluster, "hanging"), "a sample of the partitions without a commit")
        wait_until(lambda: any(sampled(c.cluster, "workers")), "a sample of the share group")
        shell.text("group reset-offsets ledger --to-offsets bonuses:0=90")
        with c.tab(GROUP, broker=3) as page:
            complete_lag(page)
            lags = charted(page, "#chart")
            assert "103" in lags and lags[-1] == "13", lags
            assert {hours(age) for age in charted(page, "#time-chart")} == {"7"}
            page.goto("groups?groups.q=ledger")
            expect(page.locator(".trend")).to_have_attribute("aria-label", re.compile(r"from \d+ to 13"))


def times(t, page, brokers, shell):
    with t.case("lag: the time lag is the age of the oldest unread record, also inside a batch"):
        page.goto(GROUP)
        expect(page.locator("#time-lag")).to_have_text(re.compile("^7 h"))
        found = [(topic, lag, hours(age)) for topic, lag, age in rows(page, "partitions", "Topic", "Lag", "Time lag")]
        assert found == [("bonuses", "10", "7"), ("entries", "2", "3"), ("entries", "1", "2"), ("entries", "0", "0 s")], found
        for path, expected in [("groups?groups.q=ledger", "7"), ("topic-groups?name=entries&groups.q=ledger", "3"),
                               ("groups?groups.q=workers", "9")]:
            wait_until(lambda path=path, expected=expected: page.goto(path) and [
                hours(age) for age, in rows(page, "groups", "Time lag")] == [expected], f"the time lag on {path}", every=0.2)

    with t.case("lag: deleted records and transaction markers have no age"):
        shell.text("topic delete-records entries:0 --before 2 --yes")
        speakers.begin_transaction(brokers, "ledger-writer", "entries", 2)
        shell.text("transaction abort ledger-writer --yes")
        wait_until(lambda: shell.json("topic offsets entries")[2]["end"] == 3, "the marker")
        shell.text("group reset-offsets ledger --to-offsets entries:2=2")
        page.goto(GROUP)
        complete_lag(page)
        found = [(lag, hours(age)) for lag, age in rows(page, "partitions", "Lag", "Time lag")]
        assert found[1:] == [("2", "1"), ("1", "2"), ("1", "0 s")], found


def permissions(t, c, shell):
    def as_carol(node, question):
        with Wire((node.host, int(node.secured.split(":")[1]))) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            assert code(wire.call(SASL_AUTHENTICATE, 0, plain("carol", "carol"))) == 0
            return ask(wire, json.dumps(question).encode())

    with t.case("lag: the times and the history have only the groups and topics that the user may describe"):
        cursors = [{"topic": "bonuses", "partition": 0, "offset": 0}]
        for node in c.cluster.nodes:
            assert as_carol(node, {"about": "lag_history", "groups": ["ledger"], "span_ms": HOUR_MS}) == (0, None)
            assert as_carol(node, {"about": "unread", "cursors": cursors, "lookup": "all_logs"}) == (0, None)
        shell.text("acl add --allow-principal User:carol --operation describe --group ledger --topic entries")
        with c.tab(GROUP, user="carol", broker=2) as page:
            await_rows(page, "partitions", ["Topic"], [("entries",)] * 3)
            expect(page.locator("#time-lag")).to_have_text(re.compile("^2 h"))
            assert "3" in charted(page, "#chart") and set(charted(page, "#chart")) <= set("012345"), charted(page, "#chart")
            assert "7" not in map(hours, charted(page, "#time-chart"))
            page.goto("topic?name=entries")
            expect(page.locator("#retention")).to_contain_text("Not allowed")

    with t.case("lag: a broker that may only replicate learns the ends of partitions"):
        shell.text("acl add --allow-principal User:carol --operation cluster-action --cluster")
        question = {"about": "unread", "cursors": cursors, "lookup": "offsets"}
        assert wait_until(lambda: as_carol(c.cluster[2], question)[1], "the answer of the leader")["end"] == 100


def narrow(t, c):
    with t.case("lag: a phone shows it without scrolling sideways, and a finger reads a chart"), \
            c.tab(GROUP, viewport=NARROW, has_touch=True) as page:
        lag = complete_lag(page)
        page.locator("#chart .canvas").scroll_into_view_if_needed()
        box = page.locator("#chart .canvas").bounding_box()
        page.touchscreen.tap(box["x"] + box["width"] - 2, box["y"] + 20)
        expect(page.locator("#chart .reading b")).to_have_text(lag)
        page.get_by_role("heading", level=1).tap()
        expect(page.locator("#chart .reading")).to_be_hidden()
        for path in [GROUP, "group?name=hanging", "groups", "topics", "topic-groups?name=entries"]:
            page.goto(path)
            expect(page.get_by_role("columnheader", name="Lag", exact=True).first).to_be_visible()
            edges = page.evaluate("""[...document.querySelectorAll("th")].filter(heading => /^(Time l|L)ag$/.test(heading.textContent))
                .map(heading => heading.getBoundingClientRect().right)""")
            assert max(edges) <= NARROW["width"], (path, edges)


def pointer(t, page):
    with t.case("lag: the value under the pointer outlasts a live update"):
        page.goto(GROUP)
        lag = complete_lag(page)
        box = page.locator("#chart .canvas").bounding_box()
        page.mouse.move(box["x"] + box["width"] - 1, box["y"] + 20)
        expect(page.locator("#chart .reading b")).to_have_text(lag)
        page.evaluate("refresh()")
        expect(page.locator("#chart .reading b")).to_have_text(lag)
        page.mouse.move(box["x"] + 1, box["y"] + 20)
        expect(page.locator("#chart .reading b")).to_have_text(charted(page, "#chart")[0])
        page.mouse.move(0, 0)
        expect(page.locator("#chart .reading")).to_be_hidden()


def contents(t, page, shell):
    with t.case("the top of a topic has its records, retention and cleanup policy"):
        page.goto("topic?name=bonuses")
        for name, text in [("record-count", "100 by offsets"), ("retention", "7 d"), ("cleanup", "delete ")]:
            expect(page.locator(f"#{name}")).to_have_text(re.compile(f"^{text}"))
        shell.text("topic create accounts --config cleanup.policy=compact")
        shell.text("produce accounts -K :", input=b"k:1\nk:2\n")
        page.goto("topic?name=accounts")
        for name, text in [("record-count", "at most 2 compaction"), ("retention", "no limit$"), ("cleanup", "compact ")]:
            expect(page.locator(f"#{name}")).to_have_text(re.compile(f"^{text}"))
        page.goto("topic?name=entries")
        expect(page.locator("#record-count")).to_have_text("at most 5 includes transaction markers and aborted records")


def run(t, c, page, shell):
    history(t, c, shell)
    times(t, page, c.cluster.nodes, shell)
    permissions(t, c, shell)
    narrow(t, c)
    pointer(t, page)
    contents(t, page, shell)
