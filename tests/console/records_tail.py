"""The live tail of the section Records. Its last cases stop broker 3."""

import json
from contextlib import closing

from browser import MARKUP, assert_fits, assert_text, expect
from records_page import Session, column, show
from suite import wait_until

HIDE = """hidden => {
    Object.defineProperty(document, "hidden", {value: hidden, configurable: true});
    document.dispatchEvent(new Event("visibilitychange"));
}"""


def run(t, page, cluster, tools):
    tools.ringlog("topic", "create", "live", "--replica-assignment", "3:2:1")
    cluster.await_in_sync("live")
    status, newest = page.locator("#records-tail"), page.locator("#records summary .value").first

    def write(*values):
        tools.ringlog("produce", "live", input="".join(f"{value}\n" for value in values).encode())

    with t.case("a paused tail does not apply its offsets to a new topic of the same name"):
        tools.ringlog("topic", "create", "again")
        cluster.await_in_sync("again")
        show(page, "records?topic=again")
        page.get_by_role("link", name="Follow").click()
        expect(status).to_have_attribute("data-state", "following")
        page.get_by_role("button", name="Pause").click()
        tools.ringlog("topic", "delete", "again")
        tools.ringlog("topic", "create", "again")
        cluster.await_in_sync("again")
        page.get_by_role("button", name="Resume").click()
        expect(status).to_contain_text("created again")

    with t.case("a tail shows new records, and joins no group"):
        show(page, "records?topic=live")
        page.get_by_role("link", name="Follow").click()
        expect(status).to_have_attribute("data-state", "following")
        write("first", MARKUP)
        expect(newest).to_have_text(MARKUP)
        assert_text(page)
        assert_fits(page)
        expect(page.get_by_text("Waiting for records")).to_have_count(0)
        assert tools.json("group", "list") == []

    with t.case("a paused or hidden tail closes its connection, and resumes where it was"):
        with page.expect_event("requestfailed"):
            page.get_by_role("button", name="Pause").click()
        write("while paused")
        page.get_by_role("button", name="Resume").click()
        expect(newest).to_have_text("while paused")
        with page.expect_event("requestfailed"):
            page.evaluate(HIDE, True)
        write("while hidden")
        page.evaluate(HIDE, False)
        expect(newest).to_have_text("while hidden")
        assert column(page, "value") == ["while hidden", "while paused", MARKUP, "first"]

    with t.case("a tail drops and counts what a browser cannot take, and the page keeps 500 rows"):
        with closing(Session(page).open("records-tail?topic=live&text=burst")) as slow:
            page.locator("#records").evaluate("list => { for (let n = 0; n < 490; n++) list.append(list.firstChild.cloneNode(true)); }")
            write(*(f"burst {number}" for number in range(20_000)))
            expect(newest).to_have_text("burst 19999")
            expect(status).to_contain_text("skipped up to 19,")
            assert len(column(page, "value")) == 500
            shown = skipped = 0
            while shown + skipped < 20_000:
                if (line := slow.readline()).startswith(b"data: "):
                    event = json.loads(line[6:])
                    shown, skipped = shown + event.get("rows", "").count("<details"), skipped + event.get("skipped", 0)
                assert line, "the tail has ended"
            assert shown + skipped == 20_000 and skipped > 0

    with t.case("a tail survives a change of leader"):
        assert cluster.leader_of("live") == 3
        write("before")
        cluster[3].stop()
        write("after")
        expect(newest).to_have_text("after")
        assert column(page, "value")[:3] == ["after", "before", "burst 19999"]

    with t.case("a page names the partitions without a leader and shows the others; a download refuses"):
        page.goto("records?topic=wide")
        expect(page.locator("#records-warnings")).to_contain_text("no leader answers")
        wait_until(lambda: column(page, "value") or (page.reload() and False), "the records of the other brokers")
        assert Session(page).status("records-download?topic=wide") == 503
