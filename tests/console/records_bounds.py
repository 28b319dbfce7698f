"""The section Records at its limits: long searches, huge values, many partitions, and browsers that do not read."""

import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

from broker import MemoryWatch
from browser import expect, tab
from records_page import Session, column, go, lines, link, settled
from suite import wait_until
from wire import Wire, batch, int8, varint, zstd_bomb

MIB = 1 << 20
ZSTD = 4
HUGE_BYTES = 100_000_000


def bomb(key, size):
    """A batch of a few bytes, whose one record has a value of zeros. The last zero is the number of its headers."""
    fields = int8(0) + varint(0) + varint(0) + varint(len(key)) + key + varint(size - 1)
    return batch([], count=1, attributes=ZSTD, payload=zstd_bomb(varint(len(fields) + size) + fields, size))


def long_search(t, page, consoles):
    # more than one request reads
    cluster = consoles.cluster
    cluster.create_topic("zeros", 1, replicas=1)
    with Wire(cluster[cluster.leader_of("zeros")].address) as wire:
        for key, size in [(b"needle", 15 * MIB), *[(b"hay", 3 * MIB)] * 45, (b"needle", MIB)]:
            assert wire.produce("zeros", 0, bomb(key, size))[0] == 0
    address = "records?topic=zeros&key=needle"

    with t.case("a long search says how far it has come, stops, and goes on by itself; its batches expand a thousandfold"):
        held = []
        page.route("**/records?*found=*", lambda route: held.append(route))
        page.goto(address)
        progress = page.locator("#records-progress")
        expect(progress).to_contain_text("1 record found")
        expect(progress).to_contain_text("of 47 offsets")
        with page.expect_event("requestfailed"):
            page.get_by_role("button", name="Stop").click()
        page.unroute("**/records?*found=*")
        page.get_by_role("link", name="Search on").click()
        settled(page)
        expect(progress).to_contain_text("2 records found, newest first · read 47 of 47 offsets")
        assert column(page, "size") == ["1.0 MB", "15.7 MB"], column(page, "size")

    with t.case("JSON names a record that is too large for it"):
        assert b'"omitted_bytes":15728645' in Session(page).read("record?topic=zeros&partition=0&offset=0&json=1")

    with t.case("without a script, a link continues the search"):
        with tab(consoles.browser, consoles.address(), java_script_enabled=False, storage_state=page.context.storage_state()) as plain:
            plain.goto(address)
            found = plain.locator("summary .offset").all_text_contents()
            while (onward := plain.get_by_role("link", name="Search on")).count():
                plain.goto(onward.get_attribute("href"))
                found += plain.locator("summary .offset").all_text_contents()
            assert found == ["46", "0"], found


def slow_browsers(t, page):
    with t.case("downloads and tails that nobody reads are limited, hold up no page, and end when the browser leaves"):
        session = Session(page)
        for path, limit in [("records-download?topic=zeros&from=1", 2), ("records-tail?topic=orders", 12)]:
            with ExitStack() as stack:
                responses = [stack.enter_context(closing(session.open(path))) for _ in range(limit)]
                assert [response.status for response in responses] == [200] * limit
                assert session.status(path) == 429 and b"customer-" in session.read("records?topic=orders")
            wait_until(lambda path=path: session.status(path) == 200, "the end of the streams")


def huge_value(t, page, consoles, tools):
    with t.case("a value of 100 MB is cut in the page, downloads whole, and takes its memory once for several users"):
        cluster = consoles.cluster
        # not on the broker whose memory is watched
        tools.ringlog("topic", "create", "huge", "--replica-assignment", "2", "--config", f"max.message.bytes={HUGE_BYTES + 1000}")
        with tempfile.NamedTemporaryFile() as file:
            file.write(b"x" * (HUGE_BYTES - 3) + b"end")
            file.flush()
            tools.kcat("-P", "-t", "huge", "-X", f"message.max.bytes={HUGE_BYTES + 1000}", file.name)
        session, one = Session(page), "topic=huge&partition=0&offset=0"
        with consoles.tab("records") as other, MemoryWatch(cluster[1]) as watch, ThreadPoolExecutor(6) as pool:
            paths = ["records?topic=huge", "records?topic=huge&from=0", f"record?{one}"]
            requests = [(user, path) for user in [session, Session(other)] for path in paths]
            pages = list(pool.map(lambda request: request[0].read(request[1]), requests))
        assert all(b"of 100.0 MB" in shown and len(shown) < 200_000 for shown in pages), list(map(len, pages))
        # One reader takes up to 280 MB, because its buffer grows by doubling. Six at a time would take over 600 MB.
        assert watch.growth < 5 * HUGE_BYTES, watch.growth
        value = session.read(f"record-download?{one}")
        assert len(value) == HUGE_BYTES and value.endswith(b"xend")


def many_partitions(t, page, cluster, tools):
    with t.case("the pages of 1,000 partitions have short addresses, and hold each record once"):
        cluster.create_topic("wide", 1000, replicas=1)
        partitions = range(0, 1000, 9)
        tools.ringlog("produce", "wide", "--json", input=lines({"partition": partition, "value": "v"} for partition in partitions))
        paged = [record["partition"] for records in Session(page).pages("records?topic=wide") for record in records]
        assert sorted(paged) == list(partitions)
        page.goto("records?topic=wide")
        settled(page)
        go(page, link(page, "Older"))
        assert len(column(page, "value")) == 50 and len(page.url) < 2000


def run(t, page, consoles, tools):
    long_search(t, page, consoles)
    slow_browsers(t, page)
    huge_value(t, page, consoles, tools)
    many_partitions(t, page, consoles.cluster, tools)
