"""The overview and the pages of a broker: a new cluster, traffic, a user without permissions, and brokers that hang or die."""

import re
import tempfile
from contextlib import ExitStack
from pathlib import Path

import activity_cases
from browser import MARKUP, assert_fits, assert_text, expect
from consoles import consoles
from shell import Shell
from suite import wait_until
from tables import await_rows, json_of, rows
from wire import Wire, request

API_VERSIONS = 18
BROKER_CLIENT_ID = "ringlog-replica"


def row(page, broker):
    return page.get_by_role("table", name="brokers").get_by_role("row").filter(has_text=f"Broker {broker}")


def reloaded(page, condition, what):
    wait_until(lambda: page.reload() and condition(), what)


def new_cluster(t, page, shell):
    with t.case("overview: a new cluster is healthy, and says what to do first"):
        reloaded(page, lambda: page.get_by_role("heading", name="Healthy").count(), "a healthy cluster")
        expect(page.locator("#first-steps")).to_contain_text("ringlog topic create orders --bootstrap 127.0.0.1:")
        assert_text(page)  # the rack
        assert_fits(page)
        wait_until(lambda: page.request.get("./?json=1").json() == shell.json("cluster health"), "the JSON of the command")


def traffic(t, page, consoles):
    shell = consoles.shell
    with t.case("overview: traffic shows in the charts"):
        consoles.cluster.create_topic("orders", partitions=3)

        def is_charted():
            shell.produce("orders", 0, 100)
            shell.text("consume orders --to-end")
            legends = page.reload() and page.locator(".chart .legend b").all_inner_texts()
            return len(legends) == 6 and all(re.match("[1-9]", value) for value in legends)

        wait_until(is_charted, "bytes, records and latencies in the charts")
        expect(page.locator(".chart polyline")).to_have_count(6)
        expect(page.locator("#first-steps")).to_be_hidden()
        expect(row(page, 1)).to_contain_text("free")
        assert_fits(page)

    with t.case("overview: a broker has pages with its directories, cores and configs"):
        row(page, 2).get_by_role("link").click()
        reloaded(page, lambda: page.get_by_text("Shard 0").count() and page.get_by_role("table").count(), "cores and directories")
        expect(page.get_by_role("table", name="directories")).to_contain_text(str(consoles.cluster[2].data_dir))
        assert_text(page)
        assert_fits(page)
        shown = page.request.get("broker?id=2&json=1").json()
        assert shown.keys() == shell.json("cluster activity --broker 2 --history").keys(), shown
        assert [broker["broker"] for broker in shown["brokers"]] == [2], shown
        page.get_by_role("link", name="Configs").click()
        expect(page.get_by_role("row").filter(has_text="broker.rack")).to_contain_text("static broker")
        assert_text(page)
        assert_fits(page)
        assert page.request.get("broker-configs?id=2&json=1").json() == shell.json("config describe --broker 2")
        page.get_by_role("link", name="Before a stop").click()
        expect(page.get_by_role("region", name="Cost of a stop")).to_contain_text("It may")
        assert_fits(page)
        assert page.request.get("broker-stop?id=2&json=1").json().keys() == {"nodes", "may_stop", "costs"}
        assert [page.request.get(f"broker?id={wrong}").status for wrong in ["9", "two", ""]] == [404, 400, 400]


def questions(t, page, consoles):
    with t.case("overview: the count of connections leads to the clients of all brokers"), ExitStack() as connections:
        for node in consoles.cluster.nodes:
            wire = connections.enter_context(Wire(node.address))
            wire.send(request(API_VERSIONS, 0, 0, b"", f"guest{MARKUP}"))
            wire.answer()
        page.goto("./")
        page.locator(".figures div").filter(has_text="Connections").get_by_role("link").click()
        page.get_by_role("searchbox").fill("guest")
        page.wait_for_url(re.compile("q=guest"))
        await_rows(page, "clients", ["Client id", "Principal", "Connections"], [(f"guest{MARKUP}", "User:ANONYMOUS", "3")])
        assert_text(page)
        assert_fits(page)
        assert json_of(page)["rows"][0].keys() == consoles.shell.json("cluster clients --search guest")["rows"][0].keys()
        page.goto("clients?broker=2&by=connection&clients.q=guest")
        assert rows(page, "clients", "Broker", "Client id") == [("2", f"guest{MARKUP}")]
        assert_fits(page)

    with t.case("overview: Clients is in the menu, and lists the connections between brokers only on request"):
        def internal(found):
            return [row["client_id"] for row in found["rows"] if (row["client_id"] or "").startswith(BROKER_CLIENT_ID)]

        page.goto("./")
        entry = page.get_by_role("navigation", name="Sections").get_by_role("link", name="Clients")
        entry.click()
        expect(entry).to_have_attribute("aria-current", "page")
        expect(page.locator("#remarks")).to_contain_text(re.compile(r"\d+ internal connections between the brokers"))
        expect(page.get_by_role("table", name="clients")).not_to_contain_text(BROKER_CLIENT_ID)
        for found in [json_of(page), consoles.shell.json("cluster clients")]:
            assert found["internal_connections"] >= 6 and not internal(found), found
        assert "internal connections: add --internal" in consoles.shell.text("cluster clients")
        page.get_by_label("Internal connections").check()
        expect(page.get_by_role("table", name="clients")).to_contain_text(BROKER_CLIENT_ID)
        found = consoles.shell.json("cluster clients --internal")
        assert found["internal_connections"] == 0 and internal(found), found

    with t.case("overview: a client that uses the client id of brokers is listed"), Wire(consoles.cluster[1].address) as wire:
        wire.send(request(API_VERSIONS, 0, 0, b"", f"{BROKER_CLIENT_ID}-guest"))
        wire.answer()
        page.goto("clients?clients.q=guest+replica")
        assert rows(page, "clients", "Client id") == [(f"{BROKER_CLIENT_ID}-guest",)]

    with t.case("overview: a broker's disks list its topics, the largest first"):
        consoles.cluster.create_topic("videos", partitions=1)
        consoles.shell.produce("videos", 0, 10, size=500_000)
        page.goto("broker-disks?id=2")
        await_rows(page, "topics", ["Topic", "Partitions"], [("videos", "1"), ("orders", "3")])
        reloaded(page, lambda: rows(page, "topics", "Size")[0] == ("5.0 MB",), "the size of the replica")
        assert json_of(page)[0]["largest_topics"] == consoles.shell.json("cluster log-dirs --broker 2")[0]["largest_topics"]
        assert re.search(r"videos +1 +5.0 MB\n.* orders +3 ", consoles.shell.text("cluster log-dirs --broker 2"))

    with t.case("overview: only the page of a broker's disks says how much is used, and by what"):
        page.goto("broker?id=2")
        await_rows(page, "directories", ["Used"], [("by use and topic",)])
        page.get_by_role("link", name="by use and topic").click()
        expect(page.get_by_role("table", name="uses")).to_contain_text(re.compile("metadata.*others", re.DOTALL))
        assert_fits(page)
        assert json_of(page)[0]["usage"].keys() == consoles.shell.json("cluster log-dirs --broker 2")[0]["usage"].keys()


def without_permission(t, consoles):
    with t.case("overview: a user without permissions sees the brokers, and no traffic"), consoles.tab(user="bob") as page:
        expect(page.get_by_role("table", name="brokers").locator("tbody tr")).to_have_count(3)
        expect(page.locator("#traffic")).to_contain_text("need DESCRIBE on the cluster")
        expect(page.locator("#first-steps")).to_contain_text("No topics that you may see")
        expect(page.get_by_role("heading", name="Healthy as far as checked")).to_be_visible()
        expect(page.locator(".figures div").filter(has_text="Topics")).to_contain_text("at least 0")
        expect(page.locator(".chart, .gauge")).to_have_count(0)
        assert [page.request.get(path).status for path in ["broker?id=1&json=1", "clients", "broker-disks?id=1"]] == [403] * 3


def failures(t, page, consoles):
    cluster = consoles.cluster
    victim = cluster.others(1, cluster.controller())[0]
    with t.case("overview: a broker that hangs is named, and the page answers without it"):
        cluster.pause(victim)
        try:
            page.goto("./")
            expect(row(page, victim)).to_contain_text(re.compile("no answer|down"))
        finally:
            cluster.resume(victim)
        reloaded(page, lambda: row(page, victim).get_by_text("up", exact=True).count(), "the broker to answer again")

    with t.case("overview: a killed broker appears on the open pages, and ends the permission to stop another"), consoles.tab() as stop:
        stop.goto("broker-stop?id=1")
        answer = stop.get_by_role("region", name="Cost of a stop")
        reloaded(stop, lambda: answer.get_by_role("heading", name="It may stop").count(), "the permission to stop")
        for tab in [page, stop]:
            tab.evaluate("window.isSameDocument = true")
        cluster.kill(victim)
        expect(answer.get_by_role("heading", name="It may not stop yet")).to_be_visible()
        expect(answer.get_by_role("link", name="orders")).to_be_visible()
        assert stop.evaluate("window.isSameDocument")
        expect(row(page, victim)).to_contain_text(re.compile("no answer|down"))
        expect(page.get_by_role("region", name="Health").get_by_role("link", name=f"broker {victim}")).to_be_visible()
        expect(page.get_by_role("heading", name="Healthy")).to_have_count(0)
        assert page.evaluate("window.isSameDocument")
        assert_fits(page)


def run(t, browser):
    with consoles(t, browser, secured=True, settings={"broker.rack": MARKUP}) as secured, secured.tab() as page:
        new_cluster(t, page, secured.shell)
        traffic(t, page, secured)
        questions(t, page, secured)
        without_permission(t, secured)
        with tempfile.TemporaryDirectory() as folder:
            activity_cases.run(t, secured, Shell.of_user(secured.cluster[1].secured, "bob", Path(folder)))
        failures(t, page, secured)
