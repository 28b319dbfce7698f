"""The tab Balancer of the section Balance."""

from urllib.parse import urlencode

from browser import MARKUP, assert_fits, assert_text, change, expect
from consoles import consoles
from shell import Shell
from suite import wait_until
from tables import assert_done, json_of, row_of, rows

# At this rate a move takes hours. The machine's disk may be nearly full.
SETTINGS = {"ringlog.balance.bytes.per.second": "1024", "ringlog.balance.disk.percent": "98"}


def status(shell):
    return shell.json("cluster balance --no-preview")


def modes(t, page, shell):
    with t.case("the balancer's page shows that it is off, and on demand what `on` would do"):
        page.goto("balance")
        page.get_by_role("link", name="Balancer", exact=True).click()
        expect(page.locator("#summary")).to_contain_text("balancer: off")
        assert json_of(page) == status(shell)
        assert_fits(page)
        page.get_by_role("link", name="What would “on” do?").click()
        expect(page.get_by_text("Preview: nothing has moved yet")).to_be_visible()
        steps = json_of(page)["preview"]["steps"]
        assert steps and sorted(rows(page, "steps", "Topic", "Goal")) == sorted((step["topic"], step["goal"]) for step in steps), steps
        assert_fits(page)

    with t.case("the balancer's mode is changed"):
        for mode in ["heal", "off"]:
            page.goto("balancer")
            change(page, "Change mode", {"Mode": mode})
            assert_done(page, f"Set the mode of the balancer to {mode}.")
            expect(page.locator("#summary")).to_contain_text(f"balancer: {mode}")
            assert status(shell)["mode"] == mode


def decommission(t, page, shell):
    with t.case("a decommission that cannot end says why, and a path stays text"):
        page.goto("decommission?broker=9")
        expect(page.get_by_role("alert")).to_contain_text("Broker 9 is not registered")
        page.goto("decommission?" + urlencode({"broker": 4, "directory": MARKUP}))
        assert_text(page, "<img class=planted")

    with t.case("a decommission has a preview, shows its progress, and is cancelled"):
        page.goto("balancer")
        change(page, "Decommission a broker", {"Broker": "4"}, submit="Preview")
        expect(page.get_by_text("Preview: nothing has changed yet")).to_be_visible()
        assert json_of(page) == shell.json("cluster decommission 4 --dry-run") and not status(shell)["decommissions"]
        assert_fits(page)
        page.get_by_role("button", name="Decommission", exact=True).click()
        assert_done(page, "Started the decommission of broker 4.")
        expect(page.locator("#state")).to_contain_text("broker 4 is being decommissioned: 1 replica")
        expect(row_of(page, "moves", "heavy")).to_contain_text("of 2.0 MB")
        assert_fits(page)
        page.goto("balance")
        expect(page.locator("main")).to_contain_text("Balancer: off, 1 running")
        expect(page.get_by_role("table", name="brokers").locator("tbody tr").nth(3)).to_contain_text("decommissioned")
        page.goto("balancer")
        change(page, "Cancel decommission")
        assert_done(page, "Cancelled the decommission of broker 4.")
        wait_until(lambda: shell.json("topic describe heavy")[0]["partitions"][0]["replicas"] == [4], "the cancellation of the move")
        assert not status(shell)["decommissions"]


def voter(t, page, shell, controller):
    with t.case("the decommission of the controller names the broker that takes its vote, and hands it over"):
        takes_vote = f"Broker 4 takes the vote of broker {controller}"
        page.goto(f"decommission?broker={controller}")
        expect(page.locator("main")).to_contain_text(takes_vote)
        page.get_by_role("button", name="Decommission", exact=True).click()
        assert_done(page, takes_vote)
        assert {row["node"] for row in shell.json("cluster quorum") if row["role"] != "observer"} == {1, 2, 3, 4} - {controller}


def fixed_control_port(node):
    node.settings["ringlog.control.listener"] = f"127.0.0.1:{node.cluster.quorum_ports[node.id]}"


def run(t, browser):
    with consoles(t, browser, settings=SETTINGS, nodes=4, prepare=fixed_control_port) as c, c.tab("balance") as page:
        # The broker of the console, so that both know the same.
        shell = Shell(c.cluster[1].bootstrap)
        shell.text("topic create heavy --replica-assignment 4")
        shell.text("topic create light --replica-assignment", ",".join(["1:2"] * 8))
        shell.produce("heavy", 0, 20, size=100_000)
        c.cluster.await_in_sync("light", replicas=2)
        modes(t, page, shell)
        decommission(t, page, shell)
        voter(t, page, shell, c.cluster.controller())
