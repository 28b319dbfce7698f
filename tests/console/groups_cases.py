"""The section Groups."""

import json
from urllib.parse import quote

import frame_cases
import speakers
from broker import RINGLOG
from browser import MARKUP, assert_fits, assert_text, change, expect
from consoles import consoles
from suite import command, wait_until
from tables import assert_done, await_rows, json_of, row_of, rows

ODD_IDS = ["", "--help", "..", "two\nlines"]


def group(shell, words, name):
    """Runs a command about a group whose id may look like a flag."""
    return json.loads(command([RINGLOG, "group", *words.split(), "--json", "--bootstrap", shell.bootstrap, "--", name])[1])


def offsets(shell, name):
    return [row["offset"] for row in group(shell, "describe --offsets", name)["offsets"]]


def show(page, name):
    page.goto(f"group?name={quote(name)}")


def preview(page, fields):
    change(page, "Move offsets", fields, submit="Preview")
    expect(page.get_by_role("heading", level=1)).to_have_text("Move offsets")


def apply(page):
    page.get_by_role("button", name="Apply these offsets").click()


def lag(t, page, shell):
    with t.case("the lag of a group rises and falls on its open page"):
        shell.produce("orders", 0, 10)
        group(shell, "reset-offsets --topic orders --to-earliest", "billing")
        page.goto("groups")
        await_rows(page, "groups", ["Group", "State", "Members", "Lag"], [("billing", "Empty", "0", "10")])
        show(page, "billing")
        expect(page.locator("#lag")).to_have_text("10")
        shell.produce("orders", 1, 40)
        expect(page.locator("#lag")).to_have_text("50")
        group(shell, "reset-offsets --to-latest", "billing")
        expect(page.locator("#lag")).to_have_text("0")
        heights = [float(point.split(",")[1]) for point in page.locator("#chart polyline").get_attribute("points").split()]
        assert min(heights) == 0 and heights[-1] == 100, heights
        assert json_of(page) == group(shell, "describe", "billing")
        assert_fits(page)


def moves(t, page, shell):
    with t.case("offsets move to what the preview showed, although records have arrived since"):
        preview(page, {"Move to": "shift", "Time, offset or records": "-15"})
        assert rows(page, "offsets", "Offset now", "New offset", "Lag now", "New lag") == [("10", "0", "0", "10"), ("40", "25", "0", "15")]
        assert json_of(page) == group(shell, "reset-offsets --shift-by -15 --dry-run", "billing") and offsets(shell, "billing") == [10, 40]
        assert_fits(page)
        apply(page)
        assert_done(page, "--to-offsets orders:0=0,1=25")
        preview(page, {"Move to": "latest", "Topics": "orders:1"})
        shell.produce("orders", 1, 5)
        apply(page)
        assert_done(page, "--to-offsets orders:1=40")
        assert offsets(shell, "billing") == [0, 40]

    with t.case("nothing moves if the group has committed since the preview"):
        preview(page, {"Move to": "time", "Time, offset or records": "-1d"})
        assert rows(page, "offsets", "New offset") == [("0",), ("0",)]
        group(shell, "reset-offsets --to-offset 7", "billing")
        apply(page)
        expect(page.get_by_role("alert")).to_contain_text("nothing was moved")
        assert offsets(shell, "billing") == [7, 7]
        page.goto(f"group-offsets?name=billing&to=time&value={quote(MARKUP)}")
        assert_text(page)

    with t.case("groups with odd ids are moved and deleted"):
        for name in ODD_IDS:
            group(shell, "reset-offsets --topic orders:0 --to-offset 3", name)
        page.goto("groups")
        await_rows(page, "groups", ["Group"], [('""',), ("--help",), ("..",), ("billing",), (r"two\nlines",)])
        show(page, "two\nlines")
        preview(page, {"Move to": "offset", "Time, offset or records": "5"})
        apply(page)
        assert_done(page, "Moved the offsets of 1 partition")
        assert offsets(shell, "two\nlines") == [5]
        page.goto("groups")
        for shown in ['""', "--help"]:
            page.get_by_role("link", name=shown, exact=True).click()
            change(page, "Delete group")
            assert_done(page, "Deleted the group")
            assert (shown,) not in rows(page, "groups", "Group")
        assert [row["group"] for row in shell.json("group list")] == ["..", "billing", "two\nlines"]


def members(t, page, brokers, shell):
    with t.case("the list has all four kinds of group, and a share group moves too"):
        group(shell, "reset-offsets --share --topic orders --to-earliest", "workers")
        show(page, "workers")
        preview(page, {"Move to": "offset", "Time, offset or records": "4"})
        apply(page)
        assert_done(page, "Moved the offsets of 2 partitions")
        assert offsets(shell, "workers") == [4, 4]
        for kind in ["consumer", "share", "streams"]:
            speakers.join(brokers, kind, f"live-{kind}", "orders")
        coordinator = speakers.join_classic(brokers, f"live{MARKUP}", "orders", [0, 1], MARKUP)
        page.goto("groups?groups.q=live")
        await_rows(page, "groups", ["Kind", "Members"], [(kind, "1") for kind in ["classic", "consumer", "share", "streams"]])
        assert_text(page)
        assert_fits(page)
        wait_until(lambda: json_of(page) == shell.json("group list"), "the same list as the command's")

    with t.case("a group with members says what to do instead of moving"):
        show(page, f"live{MARKUP}")
        await_rows(page, "members", ["Client", "Host", "Assigned"], [(MARKUP, "127.0.0.1", "orders 0, 1")])
        assert_text(page)
        assert_fits(page)
        expect(change(page, "Delete group").get_by_role("alert")).to_contain_text("Stop its consumers first")
        page.keyboard.press("Escape")
        preview(page, {"Topics": "orders"})
        expect(page.get_by_text("The group has 1 member")).to_be_visible()
        expect(page.get_by_role("button", name="Apply these offsets")).to_have_count(0)

    with t.case("a rebalance names the member that it waits for, and that member is removed"), speakers.knock(coordinator, f"live{MARKUP}", "orders"):
        show(page, f"live{MARKUP}")
        expect(page.locator("#group > .banner")).to_contain_text(f"join again or expire:{MARKUP}")
        assert rows(page, "rebalances", "Member", "Result")[0] == ("newcomer 127.0.0.1", "running")
        assert_text(page)
        change(page, "Remove", within=row_of(page, "members", MARKUP))
        assert_done(page, "Removed the member")
        assert [member["client"] for member in group(shell, "describe --members", f"live{MARKUP}")["members"]] == ["newcomer"]


def run(t, browser):
    with consoles(t, browser, settings=speakers.SETTINGS) as console, console.tab("groups") as page:
        with t.case("an empty list of groups says what to do first"):
            expect(page.get_by_text("No groups yet")).to_be_visible()
        console.cluster.create_topic("orders", 2)
        lag(t, page, console.shell)
        moves(t, page, console.shell)
        members(t, page, console.cluster.nodes, console.shell)
        frame_cases.unnamed(t, page)
        frame_cases.local_time(t, console)
