"""What every page has: the cluster's name, and times in the browser's zone."""

import re

from browser import change, expect, tab
from tables import assert_done, rows

NAME = "production <eu>"
INDIA = {"timezone_id": "Asia/Kolkata"}
# 2026-01-31 22:00 UTC, which is the next day in India.
TEN_MS, HOUR_MS = 1_769_896_800_000, 3_600_000


def named(t, c, page):
    with t.case("the cluster's name is on every page and in its title, also at the login"):
        for path, title in [("topics", "Topics"), ("topic?name=nothing", "Not found")]:
            page.goto(path)
            expect(page.locator("#cluster-name")).to_have_text(NAME)
            expect(page).to_have_title(f"{title} · {NAME} · ringlog")
        with tab(c.browser, c.address(2)) as login:
            login.goto("./")
            expect(login).to_have_title(f"Log in · {NAME} · ringlog")


def unnamed(t, page):
    with t.case("a cluster without a name shows the start of its id"):
        page.goto("./")
        name = page.locator("#cluster-name").inner_text()
        assert re.fullmatch(r"cluster \S{8}", name), name
        expect(page.locator(".facts code").first).to_have_text(re.compile(f"^{re.escape(name.split()[1])}"))


def local_time(t, c):
    shell, times = c.shell, "#records summary time"
    with t.case("times are local, and UTC is one click away"), c.tab("topics", **INDIA) as page:
        shell.text("topic create clocks --partitions 1 --config retention.ms=-1")
        shell.text("produce clocks", "-f", "%T %v", input=f"{TEN_MS} first\n{TEN_MS + HOUR_MS} second\n".encode())
        page.goto("records?topic=clocks&live=1")
        expect(page.locator(times)).to_have_text(["2026-02-01 04:30:00.000", "2026-02-01 03:30:00.000"])
        expect(page.locator(times).last).to_have_attribute("title", "2026-01-31T22:00:00.000Z")
        expect(page.locator(".record-headings .time")).to_have_text("Time (local)")
        shell.text("produce clocks", "-f", "%T %v", input=f"{TEN_MS + 2 * HOUR_MS} third\n".encode())
        expect(page.locator(times).first).to_have_text("2026-02-01 05:30:00.000")
        page.get_by_role("button", name="Show UTC").click()
        expect(page.locator(times).last).to_have_text("2026-01-31 22:00:00.000")
        page.reload()
        expect(page.locator(".record-headings .time")).to_have_text("Time (UTC)")

    with t.case("a typed time is in the zone that the page shows"), c.tab("records?topic=clocks", **INDIA) as page:
        page.get_by_label("From", exact=True).fill("2026-02-01 04:30")
        page.get_by_role("button", name="Find").click()
        expect(page.locator(times)).to_have_text(["2026-02-01 04:30:00.000", "2026-02-01 05:30:00.000"])
        shell.text("group reset-offsets timers --topic clocks --to-earliest")
        page.goto("group?name=timers")
        change(page, "Move offsets", {"Move to": "time", "Time, offset or records": "2026-02-01 05:00"}, submit="Preview")
        expect(page.get_by_role("heading", level=1)).to_have_text("Move offsets")
        assert rows(page, "offsets", "New offset") == [("2",)]
        page.goto("topic?name=clocks")
        change(page, "Delete records", {"Records": "time", "Offset or time": "2026-02-01 04:00", "Type the topic": "clocks"})
        assert_done(page, "2026-02-01T04:00+05:30")
        assert [row["first"] for row in shell.json("topic offsets clocks")] == [1]

    with t.case("without JavaScript, times are in UTC and say so"), \
            c.tab("records?topic=clocks", java_script_enabled=False, **INDIA) as page:
        assert page.locator(times).last.inner_text() == "2026-01-31 23:00:00.000"
        assert page.locator(".record-headings .time").inner_text() == "Time (UTC)"
        page.goto("group?name=timers")
        assert page.locator("#time-lag").inner_text().split()[1] == "d" and page.locator("#chart .axis").inner_text().endswith("UTC")
