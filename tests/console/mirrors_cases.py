"""The section Mirrors, with another ringlog broker as the source."""

from broker import Broker
from browser import assert_fits, change, expect, tab
from secured import AUTHORIZER
from shell import Shell
from suite import wait_until
from tables import assert_done, await_rows, row_of, rows


def states(shell):
    return {topic["name"]: topic["state"] for link in shell.json("mirror status")["links"] for topic in link["topics"]}


def creating(t, page, source, shell):
    with t.case("a check of a source is the preview of a new link"):
        page.goto("mirrors")
        expect(page.get_by_text("No links yet")).to_be_visible()
        change(page, "Check a source", {"Source": source.bootstrap, "Only these topics": "orders"})
        expect(page.get_by_text("nothing is copied yet")).to_be_visible()
        assert rows(page, "topics", "Topic", "Records") == [("orders", "3")] and not states(shell)
        assert_fits(page)
        page.get_by_label("Name of the link").fill("checked")
        page.get_by_role("button", name="Create link").click()
        assert_done(page, "Created the link checked.")
        await_rows(page, "topics", ["Topic", "State", "Lag"], [("orders", "copying", "0")])
        assert_fits(page)
        page.goto("mirrors")
        expect(row_of(page, "links", "checked")).to_contain_text(source.bootstrap)
        assert_fits(page)


def promoting(t, page, source, shell):
    with t.case("a promotion has a preview that changes nothing, and then the topic takes writes"):
        shell.text("mirror create old --topic payments --source", source.bootstrap)
        page.goto("mirror?name=old")
        page.locator("#controls").get_by_role("link", name="Promote").click()
        expect(page.get_by_text("nothing has changed yet")).to_be_visible()
        assert rows(page, "topics", "Topic") == [("payments",)] and states(shell)["payments"] == "copying"
        assert_fits(page)
        page.get_by_role("button", name="Promote").click()
        assert_done(page, "The promotion has begun.")
        await_rows(page, "topics", ["Topic", "State"], [("payments", "promoted")])
        shell.produce("payments", 0, 1)
        assert len(shell.text("consume payments --from earliest --to-end").split()) == 4


def failing_over(t, page, source, shell):
    with t.case("a failover shows its loss, and needs the link's name"):
        shell.text("mirror create east --topic stock --source", source.bootstrap)
        page.goto("mirror-failover?name=east")
        expect(page.get_by_text("the failover loses")).to_be_visible()
        page.get_by_label("Type the link's name").fill("west")
        page.get_by_role("button", name="Fail over").click()
        expect(page.get_by_role("alert").filter(has_text="nothing was changed")).to_be_visible()
        assert states(shell)["stock"] == "copying"
        page.get_by_label("Type the link's name").fill("east")
        page.get_by_role("button", name="Fail over").click()
        assert_done(page, "The failover has begun.")
        wait_until(lambda: states(shell)["stock"] == "promoted", "the failover", every=0.2)


def listing(t, page, source, shell):
    with t.case("a comma separates the patterns of a link, and a list that cannot be meant is refused"):
        page.goto("mirrors")
        change(page, "Check a source", {"Source": source.bootstrap, "Only these topics": "events;logs"})
        expect(page.get_by_role("alert").filter(has_text="separate the patterns with commas")).to_be_visible()
        page.goto("mirrors")
        fields = {"Only these topics": "events, logs, cards, salaries", "Not these topics": "cards,salaries"}
        change(page, "Check a source", {"Source": source.bootstrap} | fields)
        expect(page.get_by_text("nothing is copied yet")).to_be_visible()
        assert rows(page, "topics", "Topic") == [("events",), ("logs",)]
        page.get_by_label("Name of the link").fill("listed")
        page.get_by_role("button", name="Create link").click()
        assert_done(page, "Created the link listed.")
        await_rows(page, "topics", ["Topic", "Lag"], [("events", "0"), ("logs", "0")])


def pausing(t, page, _, shell):
    with t.case("a paused link has an unknown lag, and its failover an unknown loss"):
        page.goto("mirror?name=listed")
        change(page, "Pause")
        assert_done(page, "Paused the link.")
        assert_unknown_lag(page, "listed", ["events", "logs"])
        page.goto("")
        expect(page.get_by_text("Link listed: paused, lag unknown")).to_be_visible()
        page.goto("mirror?name=listed")
        change(page, "Resume")
        await_rows(page, "topics", ["Topic", "Lag"], [("events", "0"), ("logs", "0")])


def cut_off(t, page, source, shell):
    with t.case("a link without its source has an unknown lag, and its failover an unknown loss"):
        source.stop()
        assert_unknown_lag(page, "listed", ["events", "logs"])

    with t.case("a cancellation names the topics whose promotion it has cancelled, or says that there was none"):
        shell.text("mirror promote listed --topic logs --no-wait")
        page.goto("mirror?name=listed")
        change(page, "Cancel promotion")
        assert_done(page, "Cancelled the promotion of topic logs.")
        shell.text("mirror promote listed --topic logs --no-wait")
        page.goto("mirror?name=listed")
        page.get_by_role("button", name="Cancel promotion").first.click()
        shell.text("mirror promote listed --cancel")
        page.get_by_role("dialog").get_by_role("button", name="Cancel promotion").click()
        assert_done(page, "The link had no promotion to cancel.")


def assert_unknown_lag(page, link, topics):
    page.goto(f"mirror?name={link}")
    await_rows(page, "topics", ["Topic", "Lag"], [(topic, "unknown") for topic in topics])
    expect(page.locator("#facts")).to_contain_text("unknown")
    page.goto("mirrors")
    assert (link, "unknown") in rows(page, "links", "Link", "Lag")
    page.goto(f"mirror-failover?name={link}")
    expect(page.get_by_text("the failover loses an unknown number of records")).to_be_visible()


def without_acls(t, page, _, shell):
    with t.case("a source with an authorizer needs the consent to copy without its ACLs"), Broker(AUTHORIZER) as source:
        Shell(source.bootstrap).text("topic create salaries -p 1")
        page.goto("mirrors")
        change(page, "Check a source", {"Source": source.bootstrap})
        expect(page.get_by_text("this cluster has none").first).to_be_visible()
        page.goto("mirrors")
        change(page, "Check a source", {"Source": source.bootstrap, "Copy the records without their ACLs": True})
        page.get_by_label("Name of the link").fill("open")
        page.get_by_role("button", name="Create link").click()
        assert_done(page, "Created the link open.")
        assert shell.json("mirror status open")["links"][0]["link"]["skips_acls"]


def run(t, browser):
    with Broker() as source, Broker() as broker, tab(browser, f"http://127.0.0.1:{broker.admin_port}/console/") as page:
        there, shell = Shell(source.bootstrap), Shell(broker.bootstrap)
        for topic in ["orders", "payments", "stock", "events", "logs", "cards", "salaries"]:
            there.text(f"topic create {topic} -p 1")
            there.produce(topic, 0, 3)
        for case in [creating, promoting, failing_over, without_acls, listing, pausing, cut_off]:
            case(t, page, source, shell)
