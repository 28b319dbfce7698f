"""The section Balance."""

import json
import re
import tempfile
from pathlib import Path

from broker import Broker
from browser import MARKUP, assert_fits, assert_text, change, expect, tab
from consoles import consoles
from shell import Shell
from suite import wait_until
from tables import assert_done, json_of, row_of, rows

FIRST = {("heavy", 0): [3], **{("light", index): [3, 1 + index % 2] for index in range(6)}}


def replicas(shell):
    topics = shell.json("topic describe heavy light")
    return {(topic["topic"], row["partition"]): row["replicas"] for topic in topics for row in topic["partitions"]}


def throttles(shell):
    status = shell.json("reassign --status")
    return [broker["throttle"] for broker in status["brokers"] if broker["throttle"]] + status["throttled_topics"]


def preview(page, button, fields=None):
    page.goto("balance")
    change(page, button, fields, submit="Preview")
    expect(page.get_by_text("nothing has moved yet")).to_be_visible()


def plan_file(page):
    return page.request.get(page.get_by_role("link", name="Download plan.json").get_attribute("href")).json()


def start(page, throttle=""):
    page.get_by_label("Throttle").fill(throttle)
    page.get_by_role("button", name="Start").click()


def one_large_partition(t, page, shell):
    with t.case("a difference that no move can mend is not called uneven, as Rebalance has nothing to move"):
        wait_until(lambda: shell.json("reassign --status")["brokers"][2]["bytes"] >= 12_000_000, "the size of the partition")
        page.goto("balance")
        expect(page.locator("#summary")).to_have_text("nothing to move")
        expect(page.locator(".bar.warn")).to_have_count(0)
        preview(page, "Rebalance")
        expect(page.get_by_text("Nothing to move")).to_be_visible()

    with t.case("one of three voters is not decommissioned without a further broker"):
        page.goto("decommission?broker=3")
        expect(page.get_by_role("alert")).to_contain_text("no other broker can take its vote. First start another broker")


def looking(t, page, shell):
    with t.case("the brokers' bars show an imbalance"):
        expect(page.locator("#summary")).to_have_text("uneven bytes")
        assert [leaders.split()[-1] for leaders, in rows(page, "brokers", "Leaders")] == ["0", "0", "7"]
        expect(page.locator("tbody tr").nth(2).locator(".bar.warn").first).to_be_visible()
        expect(page.get_by_text("No partition is moving")).to_be_visible()
        wait_until(lambda: json_of(page) == shell.json("reassign --status"), "the sizes to settle")
        assert_fits(page)

    with t.case("a preview shows the command's plan, and moves nothing"):
        preview(page, "Rebalance")
        plan = shell.json("reassign --sample 0")
        assert json_of(page) == plan
        assert rows(page, "moves", "Topic", "To") == [(move["topic"], "\n".join(map(str, move["to"]))) for move in plan["moves"]]
        assert_fits(page)
        file = page.get_by_role("link", name="Download plan.json").get_attribute("href")
        page.get_by_role("table", name="moves").get_by_role("link", name="To copy").click()
        page.wait_for_url("**/*moves.sort*")
        expect(page.get_by_role("link", name="Download plan.json")).to_have_attribute("href", file)
        assert replicas(shell) == FIRST

    with t.case("a plan that cannot be made says why"):
        page.goto("balance")
        change(page, "Drain a broker", {"Only these topics": MARKUP.replace(" ", "/")}, submit="Preview")
        assert_text(page, MARKUP.replace(" ", "/") + " does not exist")
        assert page.goto("plan?drain=2&drain=3").status == 400
        expect(page.get_by_role("alert")).to_contain_text("only 1 brokers are left")
        assert page.goto("plan?plan=0").status == 404


def cancelling(t, page, shell):
    with t.case("a throttled move shows its progress, and is cancelled with its throttle"):
        preview(page, "Drain a broker", {"Broker": "3", "Only these topics": "heavy"})
        start(page, "fast")
        expect(page.get_by_role("alert")).to_contain_text("expected bytes per second")
        start(page, "1kB")  # so the copy takes hours
        assert_done(page, "ringlog reassign --from plan.json --execute --no-wait --throttle 1kB")
        expect(row_of(page, "moves", "heavy")).to_contain_text("of 12.0 MB")
        expect(page.locator("#running")).to_contain_text("1.0 kB/s")
        expect(page.get_by_role("dialog")).to_be_hidden()
        assert_fits(page)
        refused = page.request.post("remove-throttles", headers={"Accept": "application/json"})
        assert refused.status == 400 and "heavy" in throttles(shell), refused.text()
        change(page, "Stop moves")
        assert_done(page, "Cancelled the moves of 1 partition.")
        wait_until(lambda: replicas(shell) == FIRST and not throttles(shell), "the old replicas, without throttles")


def outdating(t, page, shell):
    with t.case("a plan is refused when a partition has moved since its preview"), tempfile.TemporaryDirectory() as folder:
        preview(page, "Drain a broker", {"Broker": "3"})
        old, other = Path(folder) / "plan.json", Path(folder) / "other.json"
        old.write_text(json.dumps(plan_file(page)))
        other.write_text(json.dumps({"partitions": [{"topic": "light", "partition": 0, "replicas": [1, 3]}]}))
        shell.text("reassign --execute --no-wait --from", other)
        changed = {**FIRST, ("light", 0): [1, 3]}
        wait_until(lambda: replicas(shell) == changed, "the other move")
        start(page, "1kB")
        expect(page.get_by_role("alert")).to_contain_text("the cluster has changed since the plan was made: light-0")
        assert "the cluster has changed" in shell.refused("reassign --execute --from", old)
        assert replicas(shell) == changed and not throttles(shell)

    with t.case("preferred leaders are elected"):
        page.goto("balance")
        page.get_by_role("button", name="Elect preferred leaders").click()
        assert_done(page, "Elected 1 preferred leader.")
        assert shell.json("topic describe light")[0]["partitions"][0]["leader"] == 1


def draining(t, c, shell):
    with t.case("a broker is drained as the preview showed, after the browser has left"):
        with c.tab("balance") as page:
            preview(page, "Drain a broker", {"Broker": "3"})
            assert rows(page, "brokers", "Replicas")[2] == ("7 → 0",) and "warning" not in json_of(page)
            planned = {(row["topic"], row["partition"]): row["replicas"] for row in plan_file(page)["partitions"]}
            start(page, "500MB")
            assert_done(page, "Started to move 7 partitions.")
        wait_until(lambda: replicas(shell) == planned, "the planned replicas")
        assert not any(3 in brokers for brokers in planned.values()), planned

    with t.case("the cluster removes the throttle of the console's moves"):
        wait_until(lambda: not throttles(shell), "no throttle", every=0.5)

    with t.case("another tool's throttle shows on any broker, with a button that removes it"), c.tab("balance", broker=2) as page:
        shell.text("config set --broker 1 leader.replication.throttled.rate=500000000 follower.replication.throttled.rate=500000000")
        shell.text("config set --topic heavy leader.replication.throttled.replicas=* follower.replication.throttled.replicas=*")
        expect(page.get_by_text("It limits replication to 500.0 MB/s")).to_be_visible()
        assert_fits(page)
        page.get_by_role("button", name="Remove throttles").click()
        assert_done(page, "ringlog reassign --verify")
        wait_until(lambda: not throttles(shell), "no throttle")


def failing(t, c):
    with t.case("a broker that hangs is marked, and the others keep their sizes"):
        c.cluster.pause(2)
        with c.tab("balance") as page:
            expect(page.locator("tbody tr").nth(1)).to_contain_text(re.compile("does not answer|down"))
            expect(page.locator("tbody tr").first.locator("td").nth(1)).to_contain_text("B")
        c.cluster.resume(2)


def alone(t, browser):
    with t.case("one broker says how to get more brokers, and an authorizer"), Broker() as broker:
        with tab(browser, f"http://127.0.0.1:{broker.admin_port}/console/") as page:
            for path, advice in [("balance", "One broker has nothing to balance"), ("acls", "authorizer.class.name="),
                                 ("check?principal=bob&operation=read&type=topic&name=orders", "Because the cluster has no authorizer")]:
                page.goto(path)
                expect(page.locator("main")).to_contain_text(advice)
                expect(page.locator(".actions button")).to_have_count(0)
                assert_fits(page)


def run(t, browser):
    alone(t, browser)
    with consoles(t, browser, settings={"auto.leader.rebalance.enable": "false"}) as c:
        # The broker of the console, so that both know the same.
        shell = Shell(c.cluster[1].bootstrap)
        shell.text("topic create heavy --replica-assignment 3")
        shell.produce("heavy", 0, 120, size=100_000)
        with c.tab("balance") as page:
            one_large_partition(t, page, shell)
        shell.text("topic create light --replica-assignment 3:1,3:2,3:1,3:2,3:1,3:2")
        for partition in range(6):
            shell.produce("light", partition, 1, size=100_000)
        c.cluster.await_in_sync("light", replicas=2)
        with c.tab("balance") as page:
            looking(t, page, shell)
            cancelling(t, page, shell)
            outdating(t, page, shell)
        draining(t, c, shell)
        failing(t, c)
