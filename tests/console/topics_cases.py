"""The section Topics."""

from tempfile import TemporaryDirectory

from browser import MARKUP, assert_fits, assert_text, change, expect
from consoles import consoles
from shell import Shell
from suite import wait_until
from tables import assert_done, await_rows, json_of, row_of, rows


def configs(shell, topic):
    return shell.json("topic describe", topic)[0]["configs"]


def creation(t, page, shell):
    with t.case("an empty list of topics says what to do first, and a refused form keeps what was typed"):
        expect(page.get_by_text("No topics yet")).to_be_visible()
        dialog = change(page, "Create topic", {"Name": "orders", "Retention": MARKUP, "Other configs": "segment.bytes=7d"})
        expect(dialog.get_by_role("alert")).to_contain_text("segment.bytes=7d: expected a number")
        expect(dialog.get_by_label("Name")).to_have_value("orders")
        page.keyboard.press("Escape")
        dialog = change(page, "Create topic", {"Other configs": ""})
        expect(dialog.get_by_role("alert")).to_contain_text(MARKUP)
        assert_text(page)
        page.keyboard.press("Escape")

    with t.case("a topic is created with units in its configs, and the list has it at once"):
        change(page, "Create topic", {"Partitions": "2", "Replicas": "3", "Retention": "36h",
                                      "Other configs": "max.message.bytes=2MB\n\nsegment.ms=1d"})
        assert_done(page, "ringlog topic create orders --partitions 2 --replication-factor 3 --config retention.ms=36h")
        assert configs(shell, "orders") == {"retention.ms": "129600000", "max.message.bytes": "2000000", "segment.ms": "86400000"}
        page.goto("topics")
        assert rows(page, "topics", "Topic", "Partitions", "Replicas") == [("orders", "2", "3")]


def listing(t, page, cluster, shell):
    with t.case("the list of topics has sizes and lag, and is sorted and searched on the server"):
        cluster.await_in_sync("orders")
        cluster.create_topic("audit", 1)
        shell.produce("orders", 1, 30)
        shell.text("group reset-offsets --topic orders:1 --to-offset 12", MARKUP)
        await_rows(page, "topics", ["Topic", "Groups", "Lag", "Records/s"], [("audit", "0", "\N{EN DASH}", "0"), ("orders", "1", "18", "0")])
        page.get_by_role("link", name="Size").click()
        await_rows(page, "topics", ["Topic"], [("orders",), ("audit",)])
        wait_until(lambda: json_of(page) == shell.json("topic list --sizes"), "the same sizes as the command's")
        page.get_by_label("Internal topics").check()
        expect(row_of(page, "topics", "__consumer_offsets")).to_be_visible()
        page.get_by_role("searchbox").fill("AUD")
        expect(page.locator("tbody tr")).to_have_count(1)
        assert_fits(page)

    with t.case("a topic shows its partitions and its groups"):
        page.goto("topic?name=orders")
        await_rows(page, "partitions", ["Partition", "In sync", "First offset", "End offset"],
                   [("0", "3 of 3", "0", "0"), ("1", "3 of 3", "0", "30")])
        assert json_of(page) == shell.json("topic describe orders")
        assert_fits(page)
        page.goto("topic-groups?name=orders")
        await_rows(page, "groups", ["Group", "Partitions", "Lag"], [(MARKUP, "1 of 2", "18")])
        assert_text(page)
        shown, printed = json_of(page), shell.json("group lag --topic orders")
        assert shown["rows"][0].pop("time_lag_ms") > 0 and printed["rows"][0].pop("time_lag_ms") > 0
        assert shown == printed and shell.json("group lag --topic audit")["rows"] == []
        assert_fits(page)
        assert page.goto("topic?name=ordres").status == 404


def configuration(t, page, shell):
    with t.case("configs keep all their digits, and are changed and reset"):
        page.goto("topic-configs?name=orders")
        assert rows(page, "configs", "Config", "Value", "Source")[:3] == [
            ("max.message.bytes", "2000000 (2 MB)", "topic"), ("retention.ms", "129600000 (36 h)", "topic"),
            ("segment.ms", "86400000 (1 d)", "topic")]
        assert json_of(page) == shell.json("config describe --topic orders --all")
        assert_fits(page)
        dialog = change(page, "Change", {"Value": "7ms"}, within=row_of(page, "configs", "retention.ms"))
        expect(dialog.get_by_role("alert")).to_contain_text("(retention.ms: 36h -> 7ms)? Nothing was changed")
        page.keyboard.press("Escape")
        change(page, "Change", {"Value": "9007199254740993", "type the topic": "orders"}, within=row_of(page, "configs", "retention.bytes"))
        assert_done(page, "Changed retention.bytes")
        expect(row_of(page, "configs", "retention.bytes")).to_contain_text("9007199254740993")
        change(page, "Reset", within=row_of(page, "configs", "segment.ms"))
        assert_done(page, "Reset segment.ms")
        expected = {"retention.ms": "129600000", "max.message.bytes": "2000000", "retention.bytes": "9007199254740993"}
        wait_until(lambda: configs(shell, "orders") == expected, "the changed configs")


def deletion(t, page, shell):
    with t.case("the deletion of a topic says what the bucket keeps, before and after"):
        shell.text("topic create archive -p 1 -c remote.storage.enable=true")
        stays = "The bucket keeps its uploaded records for 7 d"
        for topic, text in [("orders", "This cannot be undone"), ("archive", stays)]:
            wait_until(lambda topic=topic: page.request.get(f"topic?name={topic}").ok, "the page of the topic")
            page.goto(f"topic?name={topic}")
            page.get_by_role("button", name="Delete topic", exact=True).first.click()
            expect(page.get_by_role("dialog")).to_contain_text(text)
            page.keyboard.press("Escape")
        change(page, "Delete topic", {"Type the topic": "archive"})
        assert_done(page, f"Deleted the topic archive. {stays}")


def changes(t, page, cluster, shell):
    with t.case("partitions are added, and records and topics are deleted only after their name is typed"):
        page.goto("topic?name=orders")
        for fields, refusal in [({"Offset or time": "10", "Type the topic": "order"}, "nothing was deleted"),
                                ({"Offset or time": "-1", "Type the topic": "orders"}, "give the offset")]:
            expect(change(page, "Delete records", fields).get_by_role("alert")).to_contain_text(refusal)
            page.keyboard.press("Escape")
        change(page, "Delete records", {"Offset or time": "10", "Partitions": "1"})
        assert_done(page, "ringlog topic delete-records orders:1 --before 10")
        assert [row["first"] for row in shell.json("topic offsets orders")] == [0, 10]
        change(page, "Add partitions", {"New total": "3"})
        assert_done(page, "3 partitions now")
        await_rows(page, "partitions", ["First offset"], [("0",), ("10",), ("0",)])
        change(page, "Change replicas", {"Replicas of each": "2"}, submit="Preview")
        expect(page.get_by_role("heading", level=1)).to_have_text("Change the replication factor")
        assert [len(move["to"]) for move in json_of(page)["moves"]] == [2, 2, 2]
        page.goto("topic?name=audit")
        change(page, "Delete topic", {"Type the topic": "audit"})
        assert_done(page, "Deleted the topic audit")
        await_rows(page, "topics", ["Topic"], [("orders",)])

    with t.case("the pages of topics mark the replicas of a broker that has stopped"):
        cluster.await_in_sync("orders")
        cluster[3].stop()
        page.goto("topic?name=orders")
        await_rows(page, "partitions", ["In sync"], [("2 of 3",)] * 3)
        expect(page.get_by_role("table").get_by_text("3 offline").or_(page.get_by_text("3 out of sync"))).to_have_count(3)
        page.goto("topics")
        await_rows(page, "topics", ["State"], [("3 under-replicated",)])

    with t.case("the notice of an election counts the partitions whose preferred leader is down"):
        assert "it could not be elected" in page.request.post("elect-leaders").text()
        assert "partition orders-9 does not exist" in Shell(cluster[1].bootstrap).refused("cluster elect-leaders orders:0,9")

    with t.case("without a majority, the pages of topics say that their replicas may be out of date"):
        cluster.kill(2)
        expect(page.locator("#stale-metadata")).to_contain_text("may be out of date")
        page.goto("topic?name=orders")
        await_rows(page, "partitions", ["In sync"], [("unknown",)] * 3)


def run(t, browser):
    with (TemporaryDirectory() as bucket, consoles(t, browser, settings={"ringlog.remote.url": f"file://{bucket}"}) as console,
          console.tab("topics") as page):
        creation(t, page, console.shell)
        listing(t, page, console.cluster, console.shell)
        configuration(t, page, console.shell)
        deletion(t, page, console.shell)
        changes(t, page, console.cluster, console.shell)
