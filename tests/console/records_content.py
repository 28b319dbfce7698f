"""The section Records with awkward content: markup, bytes, numbers, transactions and gaps."""

import base64
import json

from browser import MARKUP, assert_fits, assert_text, expect
from records_page import Session, column, downloaded, find, go, lines, link, places, show
from suite import TIMEOUT_SECONDS, wait_until

NUMBERS = '{"id":9007199254740993,"id":0.10000000000000000001,"a":1e400}'
DEEP = "[" * 10_000 + "]" * 10_000
BINARY = bytes(range(256))


def encoded(data):
    return base64.b64encode(data).decode()


def awkward(t, page, cluster, tools):
    cluster.create_topic("awkward", 1)
    headers = [{"key": MARKUP, "value": MARKUP}, {"key": MARKUP, "value": None}, {"key_base64": "/g==", "value_base64": "/wA="}]
    records = [{"key": MARKUP, "value": MARKUP, "headers": headers}, {"key": "\u202ekey", "value": "a\x1b[2J\r\u202eb\u2066"},
               {"key": None, "value": None}, {"key": "", "value": ""}, {"key": "null", "value": "null"},
               {"key_base64": encoded((2**53 + 1).to_bytes(8, "big")), "value_base64": encoded(BINARY)},
               {"value": NUMBERS}, {"value": DEEP}, {"value": json.dumps({MARKUP: MARKUP})}]
    tools.ringlog("produce", "awkward", "--json", input=lines(records))

    def part(offset, name="value"):
        return page.locator(".record").nth(offset).locator(f".of-{name}")

    with t.case("markup in keys, values and headers stays text, and control characters show as escapes"):
        show(page, "records?topic=awkward&from=earliest")
        page.evaluate("document.querySelectorAll('.record').forEach(record => { record.open = true; })")
        assert_text(page)
        assert_fits(page)
        assert part(0, "headers").locator("dt, dd").all_text_contents() == [MARKUP, MARKUP, MARKUP, "null", "fe", "ff 00"]
        assert part(0, "key").locator("pre").text_content() == part(0).locator("pre").text_content() == MARKUP
        assert (column(page, "key")[1], column(page, "value")[1]) == (r"\u{202e}key", r"a\u{1b}[2J\r\u{202e}b\u{2066}")
        assert not set(page.content()) & set("\x1b\u202e\u2066")

    with t.case("null, empty and the text null look different"):
        marks = [page.locator("summary").nth(offset).locator(".absent").all_text_contents() for offset in [2, 3, 4]]
        assert marks == [["null", "null"], ["empty", "empty"], []] and column(page, "value")[4] == "null"
        assert Session(page).status("record-download?topic=awkward&partition=0&offset=2") == 404
        assert Session(page).read("record-download?topic=awkward&partition=0&offset=3") == b""

    with t.case("JSON keeps its digits and repeated keys, also 10,000 levels deep"):
        assert part(6).locator("pre").text_content() == '{\n  "id": 9007199254740993,\n  "id": 0.10000000000000000001,\n  "a": 1e400\n}'
        part(7).get_by_role("link", name="Show more").click()
        expect(page.locator(".card .of-value header")).to_contain_text("JSON, guessed")
        assert "".join(page.locator(".of-value pre").text_content().split()) == DEEP

    with t.case("binary data shows as hex, downloads as it is, and is found by its key"):
        page.goto("record?topic=awkward&partition=0&offset=5")
        expect(page.locator(".of-key header")).to_contain_text("hex, guessed · as a big-endian integer 9007199254740993")
        assert downloaded(page, page.get_by_role("link", name="Download the value")) == BINARY
        page.locator(".of-value").get_by_role("link", name="as text").click()
        expect(page.locator(".of-value header")).to_contain_text("hex, not UTF-8 at byte 128")
        go(page, page.get_by_role("link", name="All with this key"))
        assert places(page) == [(0, 5)]

    with t.case("the user chooses the decoder, and markup in a search stays text"):
        find(page, key=MARKUP, text=MARKUP[5:30])
        assert places(page) == [(0, 0)]
        assert_text(page)
        with page.expect_navigation():
            page.get_by_label("Keys as").select_option("hex")
        expect(page.locator("summary .key")).to_contain_text("22 27 3e")


def transactions(t, page, cluster, tools):
    cluster.create_topic("payments", 1)
    with tools.transactions("payments") as producer:
        with t.case("aborted records and open transactions are marked, or left out"):
            def fates():
                marks = page.evaluate("[...document.querySelectorAll('summary .value')].map(cell => cell.querySelector('.badge')?.textContent)")
                return [(mark, value.removeprefix(mark or "").split("-")[0]) for mark, value in zip(marks, column(page, "value"), strict=True)]

            # 414 records and four markers
            wait_until(lambda: tools.ends("payments") == [418], "the markers")
            show(page, "records?topic=payments&count=500")
            kinds = [(None, "committed"), ("aborted", "aborted"), ("open transaction", "open")]
            assert list(map(fates().count, kinds)) == [205, 204, 5]
            assert link(page, "Send again").count() == 205
            refused = page.request.post("record-resend?topic=payments&partition=0&offset=200&json=1", form={"to": "payments"})
            assert refused.status == 400 and "aborted" in refused.text()
            assert page.request.get("records-download?topic=payments").text().count('"transaction":"aborted"') == 204
            show(page, "records?topic=payments")
            go(page, page.get_by_label("Committed only"))
            assert fates() == [(None, "committed")] * 50
        producer.communicate(b"\n", TIMEOUT_SECONDS)

    with t.case("a topic may end with a marker, which is no record"):
        wait_until(lambda: tools.ends("payments") == [419], "the last marker")
        show(page, "records?topic=payments&count=1")
        assert column(page, "value")[0].startswith("open-4")
        show(page, "records?topic=payments&from=418")
        expect(page.get_by_text("No records here")).to_be_visible()
        page.goto("record?topic=payments&partition=0&offset=418")
        expect(page.get_by_role("alert")).to_contain_text("marker")


def gaps(t, page, cluster, tools):
    with t.case("the last records of a compacted topic lie behind its gaps"):
        cluster.create_topic("accounts", 1, **{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
        keys = [f"kept-{number}" if number % 500 == 0 else "replaced" for number in range(5000)]
        tools.ringlog("produce", "accounts", "-K:", "--batch-bytes", 4000, input="".join(f"{key}:v\n" for key in keys).encode())

        def is_compacted():
            tools.ringlog("produce", "accounts", "-K:", input=b"last:v\n")
            return tools.ringlog("consume", "accounts", "-e", "--key", "replaced") == b"v\n"

        wait_until(is_compacted, "the compaction")
        offsets = [record["offset"] for records in Session(page).pages("records?topic=accounts&count=4") for record in records]
        assert [offset for offset in offsets if offset < 5000] == [4999, *range(4500, -1, -500)], offsets
        show(page, "records?topic=accounts&from=1&count=2")
        assert places(page) == [(0, 500), (0, 1000)]


def run(t, page, cluster, tools):
    awkward(t, page, cluster, tools)
    transactions(t, page, cluster, tools)
    gaps(t, page, cluster, tools)
