"""The form above the records: its times, its refusals, its downloads, and the warning of a missing field."""

import json

from browser import MARKUP, assert_fits, assert_text, expect
from frame_cases import HOUR_MS, INDIA, TEN_MS
from records_bounds import MIB, bomb
from records_page import column, downloaded, find, lines, link, places, run_shown, show
from wire import Wire

TOPIC = "team-shipments"


def printed_places(printed):
    return sorted((record["partition"], record["offset"]) for record in map(json.loads, printed.splitlines()))


def zones(desk):
    with desk.case("From and Fields read a time in the same zone"), desk.tab(f"records?topic={TOPIC}", **INDIA) as page:
        # In India, record 1 is of 04:30 on the first of February.
        find(page, from_="2026-02-01 04:30", until="2026-02-01 06:30")
        by_position = sorted(places(page))
        find(page, from_="", until="", filter="at>='2026-02-01 04:30' at<2026-02-01T06:30")
        assert sorted(places(page)) == by_position == printed_places(run_shown(page, desk.tools, more="--json")) == [(1, 0), (2, 0)]
        find(page, filter='day=2026-02-01 note=="a=2026-02-01"')
        assert places(page) == [(1, 0)]
        page.get_by_role("button", name="Show UTC").click()
        find(page, filter="at=2026-01-31T23:00")
        assert places(page) == [(1, 0)]
        show(page, f"records?topic={TOPIC}&from=2026-01-31T23:00")
        expect(page.get_by_label("From", exact=True)).to_have_value("2026-01-31T23:00Z")


def last_records(desk):
    page = desk.page
    with desk.case("with From = -10, the page, its downloads and its command have the same ten records"):
        for fields, numbers in [({}, range(50, 60)), ({"filter": "n<30"}, range(20, 30)), ({"until": "5"}, range(5, 15))]:
            show(page, f"records?topic={TOPIC}")
            find(page, from_="-10", **fields)
            expected = sorted((number % 3, number // 3) for number in numbers)
            assert sorted(places(page)) == expected and link(page, "Older").count() == 0, fields
            for offer in page.locator("#records-offers a[href^=records-download]").all():
                assert printed_places(downloaded(page, offer)) == expected, fields
            assert printed_places(run_shown(page, desk.tools, more="--json")) == expected, fields


def refusals(desk):
    page = desk.page
    with desk.case("a wrong From is refused inside the form, which keeps its fields"):
        show(page, f"records?topic={TOPIC}&filter=n%3D7")
        start = page.get_by_label("From", exact=True)
        for wrong, reason in [("2100-01-01", "in the future"), ("-501", "1 to 500 records"), (str(TEN_MS), "looks like a time"),
                              (MARKUP, "expected earliest")]:
            start.fill(wrong)
            with page.expect_navigation() as navigation:
                page.get_by_role("button", name="Find").click()
            expect(page.locator("form[role=search] [role=alert]")).to_contain_text(reason)
            expect(start).to_have_value(wrong)
            assert navigation.value.status == 400
        assert_text(page)
        assert_fits(page)
        find(page, from_="earliest")
        assert places(page) == [(1, 2)]


def missing_field(desk):
    page, topic = desk.page, "team-rare"
    warning = page.get_by_text("No record that was read has the field")
    with desk.case("the warning of a missing field is about all requests of a long search"):
        desk.cluster.create_topic(topic, 1, replicas=1)
        desk.tools.ringlog("produce", topic, input=b'{"old":1}\n')
        with Wire(desk.cluster[desk.cluster.leader_of(topic)].address) as wire:
            # more than one request reads
            for _ in range(45):
                assert wire.produce(topic, 0, bomb(b"hay", 3 * MIB))[0] == 0
        desk.tools.ringlog("produce", topic, input=b'{"new":1}\n')
        page.goto(f"records?topic={topic}&filter=old%3D1+or+new%3D1+or+never%3D1")
        expect(page.locator("#records-progress:not([data-next])")).to_be_attached()
        expect(warning).to_have_count(1)
        expect(warning).to_contain_text("the field never")
        page.goto(f"records?topic={topic}&filter=old%3D1+or+new%3D1")
        expect(page.locator("#records-progress:not([data-next])")).to_be_attached()
        expect(warning).to_have_count(0)
        assert column(page, "offset") == ["46", "0"]

    with desk.case("a tail drops the warning when a record has the field"):
        page.goto(f"records?topic={TOPIC}&filter=late%3D1&live=1")
        expect(page.locator("#records-tail")).to_have_attribute("data-state", "following")
        expect(warning).to_have_count(1)
        desk.tools.ringlog("produce", TOPIC, input=b'{"late":1}\n')
        expect(page.locator("#records summary")).to_have_count(1)
        expect(warning).to_have_count(0)


def run(t, desk):
    desk.tools.create(TOPIC, 3, "retention.ms=-1")
    desk.cluster.await_same_metadata()
    times = [TEN_MS + number * HOUR_MS for number in range(60)]
    more = {1: {"day": "2026-02-01", "note": "a=2026-02-01"}}
    desk.tools.ringlog("produce", TOPIC, "--json", input=lines(
        {"partition": number % 3, "timestamp": ms, "value": json.dumps({"n": number, "at": ms, **more.get(number, {})})}
        for number, ms in enumerate(times)))
    zones(desk)
    last_records(desk)
    refusals(desk)
    missing_field(desk)
