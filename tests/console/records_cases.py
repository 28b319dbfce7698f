"""The section Records: finding, paging, downloading and producing. Its other cases are in the files records_*.py."""

import json
import time

import records_bounds
import records_content
import records_tail
from browser import MARKUP, assert_fits, assert_text, change, expect
from consoles import consoles
from records_page import Session, Tools, column, downloaded, find, go, lines, link, places, run_shown, show
from suite import wait_until
from tables import assert_done
from web import Web

MINUTE = 60_000
COUNT = 130


def values(numbers):
    return [f"order {number}." for number in numbers]


def browsing(t, page, cluster, tools):
    with t.case("the user chooses a topic, and an empty one says what to do first"):
        cluster.create_topic("orders", 3)
        page.goto("records")
        assert_fits(page)
        go(page, link(page, "orders"))
        expect(page.get_by_text("echo hello | ringlog produce orders")).to_be_visible()

    # one record a minute, the last one half a minute ago
    first = int(time.time() * 1000) - COUNT * MINUTE + MINUTE // 2
    orders = [{"key": f"customer-{number % 10}", "value": f"order {number}.", "timestamp": first + number * MINUTE,
               "headers": [{"key": "trace", "value": f"t{number:03}"}]} for number in range(COUNT)]
    tools.ringlog("produce", "orders", "--json", "-z", "lz4", "--batch-bytes", 400, input=lines(orders))
    consumed = sorted(tools.ringlog("consume", "orders", "-e", "--json").splitlines())

    with t.case("the last 50 records come first, and Older and Newer pass each record once"):
        show(page, "records?topic=orders")
        assert column(page, "value") == values(range(129, 79, -1)) and link(page, "Newer").count() == 0
        assert_fits(page)
        go(page, link(page, "Older"))
        assert column(page, "value") == values(range(79, 29, -1))
        printed = sorted(run_shown(page, tools, more="--json").splitlines())
        assert sorted(json.loads(line)["value"] for line in printed) == sorted(values(range(30, 80)))
        assert sorted(downloaded(page, link(page, "Download these 50")).splitlines()) == printed
        go(page, link(page, "Older"))
        assert column(page, "value") == values(range(29, -1, -1)) and link(page, "Older").count() == 0
        go(page, link(page, "Newer"))
        assert column(page, "value") == values(range(79, 29, -1))

    with t.case("the JSON and the download of records are those of consume --json"):
        session = Session(page)
        paged = [record for records in session.pages("records?topic=orders") for record in records]
        assert paged == sorted(map(json.loads, consumed), key=lambda record: -record["timestamp"])
        assert sorted(session.read("records-download?topic=orders").splitlines()) == consumed

    with t.case("records are found by partition, offset, age and time"):
        show(page, "records?topic=orders")
        find(page, partition="1", from_="3")
        assert places(page)[:2] == [(1, 3), (1, 4)] and column(page, "value") == run_shown(page, tools).decode().splitlines()
        find(page, partition="", from_=f"@{first + 100 * MINUTE}")
        assert column(page, "value") == values(range(100, 130))
        show(page, "records?topic=orders&from=-1d")
        assert column(page, "value") == values(range(50))
        show(page, "records?topic=orders&from=-3")
        assert column(page, "value") == values([129, 128, 127])
        for wrong in ["from=yesterday", "before=%3C", "count=x", "until=-3", "columns=a%3D1", "value-as=xml"]:
            assert session.status(f"records?topic=orders&{wrong}") == 400, wrong
        assert session.status("records?topic=missing") == session.status("records?topic=orders&partition=3") == 404

    with t.case("an end time limits the list, its command and its download"):
        show(page, "records?topic=orders")
        find(page, until=f"@{first + 60 * MINUTE}")
        assert column(page, "value") == values(range(59, 9, -1)) and link(page, "Newer").count() == 0
        assert sorted(run_shown(page, tools).decode().splitlines()) == values(range(10, 60))
        find(page, from_=f"@{first + 55 * MINUTE}")
        assert column(page, "value") == sorted(run_shown(page, tools).decode().splitlines()) == values(range(55, 60))
        assert len(downloaded(page, link(page, "Download all")).splitlines()) == 5


def searching(t, page, tools):
    with t.case("a record is found by its key, also outside of the partition that murmur2 names"):
        show(page, "records?topic=orders")
        find(page, key="customer-7")
        assert column(page, "value") == values(range(127, 0, -10))
        other = (places(page)[0][0] + 1) % 3
        tools.ringlog("produce", "orders", "-K:", "-p", other, input=b"customer-7:astray\n")
        show(page, page.url)
        assert column(page, "value") == ["astray", *values(range(127, 0, -10))]
        expect(page.locator("#records-progress")).to_contain_text("14 records found, newest first · read 131 of 131 offsets")
        printed = sorted(run_shown(page, tools, more="--json").splitlines())
        assert len(printed) == 14 and sorted(downloaded(page, link(page, "Download all matches")).splitlines()) == printed
        find(page, key="customer-")
        expect(page.get_by_text("No record matches")).to_be_visible()

    with t.case("a text is found in keys, values and headers, and a record opens by keyboard"):
        find(page, key="", text="mer-3")
        assert column(page, "value") == values(range(123, 0, -10))
        find(page, text="der 12")
        assert page.locator("#records mark").all_text_contents() == ["der 12"] * 11
        find(page, text="t04")
        assert column(page, "value") == values(range(49, 39, -1))
        page.locator("#records summary").first.focus()
        page.keyboard.press("ArrowDown")
        page.keyboard.press("Enter")
        opened = page.locator(".record[open]")
        for text in ["t048", "text, guessed", "in lz4", "sequence"]:
            expect(opened).to_contain_text(text)
        assert_fits(page)
        opened.get_by_role("link", name="Link to this record").click()
        expect(page.locator(".card .of-value pre")).to_have_text("order 48.")
        assert json.loads(run_shown(page, tools)) == page.request.get(page.url + "&json=1").json()
        assert_fits(page)


def producing(t, page, tools):
    def last(partition):
        record = tools.json("consume", "orders", "-p", partition, "-o", "-1", "-e")
        return record["key"], record["value"], record["headers"]

    with t.case("a produced record has line feeds as typed, and the shown command writes the same"):
        show(page, "records?topic=orders")
        change(page, "Produce", {"Key": MARKUP, "Partition": "2", "Value": f"\n{MARKUP}\nü\n", "Headers": "a=1=2\n\na\nb="})
        assert_done(page, "written to partition 2")
        assert_text(page)
        assert page.locator(".of-value pre").text_content() == f"\n{MARKUP}\nü\n"
        expected = (MARKUP, f"\n{MARKUP}\nü\n", [{"key": "a", "value": "1=2"}, {"key": "a", "value": None}, {"key": "b", "value": ""}])
        assert last(2) == expected
        assert json.loads(run_shown(page, tools, ".banner")) == {"records": 1} and last(2) == expected

    with t.case("a tombstone goes to the partition of its key"):
        show(page, "records?topic=orders&key=customer-1")
        partition = places(page)[0][0]
        dialog = change(page, "Produce", {"Key": "customer-1", "Value": "left over", "Tombstone": True})
        expect(dialog.get_by_role("alert")).to_contain_text("a tombstone has no value")
        page.keyboard.press("Escape")
        change(page, "Produce", {"Value": ""})
        assert_done(page, f"written to partition {partition}")
        assert last(partition) == ("customer-1", None, [])

    with t.case("a tombstone warns if another hash has placed the keys"):
        tools.create("users", 3)
        tools.ringlog("produce", "users", "--json", "--partitioner", "consistent", input=lines({"key": f"u{n}", "value": "v"} for n in range(20)))
        sent = page.request.post("record-produce?topic=users&json=1", form={"key": "u1", "tombstone": "1"})
        assert "consistent_random fits all" in sent.json()["warning"]


def resending(t, page, tools):
    with t.case("a record that is sent again stays in its partition, unless its key changes"):
        show(page, "records?topic=orders&text=astray")
        (astray, offset), = places(page)
        page.locator("#records summary").click()
        link(page, "Send again").click()
        page.get_by_label("Value").fill("again")
        page.get_by_role("button", name="Send").click()
        assert_done(page, f"written to partition {astray}")
        usual = tools.json("consume", "orders", "--key", "customer-3", "-n", 1)["partition"]
        sent = page.request.post(f"record-resend?topic=orders&partition={astray}&offset={offset}&json=1", form={"key": "customer-3"})
        assert sent.json()["partition"] == usual


def permissions(t, all_consoles):
    with t.case("a user who may only describe a topic gets none of its records, and writes none"):
        all_consoles.shell.text("acl add --allow-principal User:bob --operation describe --topic orders")
        with all_consoles.tab("records", user="bob") as page:
            session = Session(page)
            one = "topic=orders&partition=0&offset=0"
            for path in ["records?topic=orders", "records-download?topic=orders", f"record?{one}", f"record-download?{one}"]:
                assert session.status(path) == 403, path
            assert b"TOPIC_AUTHORIZATION_FAILED" in session.read("records-tail?topic=orders&after=AAAA")
            assert page.request.post("record-produce?topic=orders", form={"value": "v"}).status == 403

    with t.case("sending a record again needs the right to read its topic, and to write the other one"):
        shell, web = all_consoles.shell, Web(all_consoles.cluster[1]).sending(Accept="application/json")
        shell.text("topic create retries")
        shell.text("acl add --allow-principal User:bob --allow-principal User:carol --operation write --topic retries")
        shell.text("acl add --allow-principal User:carol --operation read --topic orders")
        wait_until(lambda: web.basic("carol").post(f"record-resend?{one}", to="retries").status == 200, "the ACLs")
        for user, to in [("bob", "retries"), ("carol", "orders")]:
            web.basic(user).post(f"record-resend?{one}", to=to).says(403, "AUTHORIZATION_FAILED")


def run(t, browser):
    with consoles(t, browser, secured=True, settings={"log.cleaner.backoff.ms": "100"}) as all_consoles, all_consoles.tab("records") as page:
        cluster = all_consoles.cluster
        tools = Tools(cluster.bootstrap)
        browsing(t, page, cluster, tools)
        searching(t, page, tools)
        producing(t, page, tools)
        resending(t, page, tools)
        permissions(t, all_consoles)
        records_content.run(t, page, cluster, tools)
        records_bounds.run(t, page, all_consoles, tools)
        records_tail.run(t, page, cluster, tools)
