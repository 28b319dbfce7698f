"""ACLs, their check, and the audit trail. `page` is that of alice, a super user."""

import tempfile
from pathlib import Path
from urllib.parse import urlencode

from browser import MARKUP, assert_fits, assert_text, change, expect
from shell import Shell
from suite import wait_until
from tables import assert_done, json_of, row_of, rows


def auditing(t, page, shell):
    with t.case("the audit trail says that it is off, and is switched on"):
        page.goto("audit")
        expect(page.get_by_role("heading", name="Auditing is off")).to_be_visible()
        assert_fits(page)
        page.get_by_role("button", name="Switch auditing on").click()
        assert_done(page, "ringlog.audit.topic.events=changes,denied")
        wait_until(lambda: shell.json("audit")["recorded"] == ["changes", "denied"], "the brokers to record events")


def refusal(t, c, page, bob, shell):
    with t.case("a user without permission sees nothing, and is refused a change"):
        for path in ["access", "acls", "quotas", "audit", "balance", "balancer", "check?principal=bob&operation=read&type=topic&name=orders"]:
            bob.goto(path)
            expect(bob.locator("main")).to_contain_text("Not allowed")
            assert "dave" not in bob.content() and bob.request.get(path, params={"json": 1}).status == 403, path
        entry = {"principal": "bob", "operation": "all", "type": "cluster"}
        assert bob.request.post("add-acl", form=entry).status == 403 and shell.json("acl list") == []

    with t.case("an entry that is added in the console takes effect, and allows no more than it says"):
        page.goto("acls")
        expect(page.get_by_text("No entries yet")).to_be_visible()
        change(page, "Add entry", {"Principal": "bob", "Operation": "describe", "Type": "cluster"})
        assert_done(page, "ringlog acl add --allow-principal User:bob --operation describe --cluster")
        bob.goto("acls")
        assert rows(bob, "entries", "Principal", "Operation", "Name") == [("User:bob", "describe", "kafka-cluster")]
        expect(change(bob, "Remove").get_by_role("alert")).to_contain_text("CLUSTER_AUTHORIZATION_FAILED")
        bob.goto("access")
        expect(change(bob, "Delete").get_by_role("alert")).to_contain_text("CLUSTER_AUTHORIZATION_FAILED")
        bob.goto("plan?drain=3&topics=orders")
        expect(bob.get_by_role("alert")).to_contain_text("topic orders does not exist")
        change(page, "Add consumer", {"Principal": "User:bob", "Topic": "ord", "Group": MARKUP, "All resources": True})
        assert_done(page, "Added 3 entries.")
        bob.reload()
        bob.get_by_role("button", name="Start").click()
        expect(bob.get_by_role("alert")).to_contain_text("CLUSTER_AUTHORIZATION_FAILED")
        assert [move["topic"] for move in json_of(bob)["moves"]] == ["orders"]

    with t.case("a user who may describe the cluster sees the balancer, and can neither decommission nor change its mode"):
        bob.goto("balancer")
        expect(bob.locator("#summary")).to_contain_text("balancer: off")
        expect(change(bob, "Change mode", {"Mode": "on"}).get_by_role("alert")).to_contain_text("CLUSTER_AUTHORIZATION_FAILED")
        assert bob.request.get("decommission?broker=3&json=1").status == 403
        assert [bob.request.post(f"{path}?broker=3").status for path in ["decommission", "cancel-decommission"]] == [403, 403]
        assert shell.json("cluster balance --no-preview")["mode"] == "off"

    with t.case("a drain warns if the broker keeps replicas of topics that the user may not describe"), tempfile.TemporaryDirectory() as folder:
        warning = "topics that you may not describe"
        bob.goto("plan?drain=3")
        expect(bob.locator("main")).to_contain_text(warning)
        code, _, said = Shell.of_user(c.cluster[1].secured, "bob", Path(folder)).run("reassign --drain 3 --sample 0")
        assert code == 0 and warning in said, said
        assert "warning" not in bob.request.get("plan?drain=3&topics=orders&json=1").json()

    with t.case("a plan is only for the user who has made it"):
        page.goto("plan?drain=3&topics=salaries")
        file = page.get_by_role("link", name="Download plan.json").get_attribute("href")
        assert (page.request.get(file).status, bob.request.get(file).status) == (200, 404)


def entries(t, page, shell):
    with t.case("entries are added for a role, searched, and removed one by one"):
        page.goto("acls")
        change(page, "Add producer", {"Principal": MARKUP, "Topic": "orders", "Transactional id": MARKUP})
        assert_done(page, "Added 5 entries.")
        for host, done in [("10.0.0.0/8", "10.0.0.0/8"), ("", "Added 1 entry."), (MARKUP.replace("/", ""), "matches no client")]:
            page.goto("acls")
            change(page, "Add entry", {"Principal": "bob", "Permission": "deny", "Name": "orders", "Host": host})
            assert_done(page, done)
        before = shell.json("acl list")
        assert json_of(page) == before and len(before) == 12
        assert_text(page)
        assert_fits(page)
        page.get_by_role("searchbox").fill("bob deny")
        expect(page.locator("tbody tr")).to_have_count(3)
        change(page, "Remove", within=row_of(page, "entries", "any"))
        assert_done(page, "ringlog acl remove --deny-principal User:bob --operation read --topic orders")
        assert shell.json("acl list") == [row for row in before if (row["permission"], row["host"]) != ("DENY", "*")]


def repeated(t, page, shell):
    flags = "--allow-principal User:erin --consumer --topic bills. --group *"

    with t.case("the prefix box leaves the group * a wildcard, and entries that exist are not counted as added"):
        page.goto("acls")
        for topic, notice in [("bills.", "Added 3 entries."), ("bills.", "Nothing was added: 3 entries existed"),
                              ("fees.", "Added 2 entries; 1 existed already.")]:
            change(page, "Add consumer", {"Principal": "erin", "Topic": topic, "Group": "*", "All resources": True})
            assert_done(page, notice)
        assert shell.json("acl check --principal User:erin --operation read --group any")["allowed"]

    with t.case("acl remove does not pass over entries of the other pattern type"):
        assert "--resource-pattern-type prefixed" in shell.refused("acl remove --all --topic fees.")
        code, _, said = shell.run("acl remove --allow-principal User:erin --operation read --topic fees.2026")
        assert code == 0 and "READ on TOPIC PREFIXED fees. for User:erin from * still applies" in said, said
        assert len(shell.json(f"acl remove {flags} --topic fees. --resource-pattern-type prefixed")) == 5


def checks(t, page, shell):
    with t.case("a check gives the verdict, and the entry that decides"):
        page.goto("check")
        page.get_by_label("Principal").fill("bob")
        page.get_by_label("Name", exact=True).fill("orders")
        page.get_by_role("button", name="Check").click()
        expect(page.locator("#verdict")).to_contain_text("Allowed")
        assert rows(page, "entries", "Operation", "Name") == [("read", "ord prefix")]
        assert ("deny", "10.0.0.0/8") in rows(page, "other entries", "Permission", "Host")
        assert json_of(page) == shell.json("acl check --principal User:bob --operation read --topic orders")
        assert_fits(page)
        shell.text("acl add --allow-principal User:carol --operation create --cluster")
        wait_until(lambda: shell.json("acl list --principal User:carol"), "the entry")
        for principal, operation, host, verdict, deciding in [
            ("bob", "read", "10.1.2.3", "an entry denies it", [("deny", "read")]),
            ("bob", "describe", "10.1.2.3", "an entry allows it", [("allow", "read"), ("allow", "describe")]),
            ("bob", "write", "", "no entry allows it", []),
            ("alice", "delete", "", "super.users names this principal", []),
            ("carol", "create", "", "an entry allows it", [("allow", "create")]),
            ("bob", "read", "nowhere", "invalid IP address", []),
            (MARKUP, "write", "", "an entry allows it", [("allow", "write")]),
        ]:
            page.goto("check?" + urlencode({"principal": principal, "operation": operation, "type": "topic", "name": "orders", "host": host}))
            expect(page.locator("main")).to_contain_text(verdict)
            assert rows(page, "entries", "Permission", "Operation") == deciding, (principal, operation, host)
        assert_text(page)


def trail(t, page, shell):
    with t.case("the audit trail names who made a change, and who was refused"):
        def has(search, user, outcome, resource):
            page.goto("audit?" + urlencode({"events.q": search}))
            found = rows(page, "events", "Who", "Outcome", "Resource")
            who = f"User:{user}\n127.0.0.1 \N{MIDDLE DOT} ringlog-console"
            return any(row[0] == who and row[1].startswith(outcome) and row[2].startswith(resource) for row in found)
        entry = "acl ALLOW DESCRIBE on CLUSTER LITERAL kafka-cluster for User:bob from *"
        wait_until(lambda: has("acl bob", "alice", "changed", entry), "the new entry")
        wait_until(lambda: has("bob denied alter", "bob", "denied", "cluster kafka-cluster"), "the refusal")
        wait_until(lambda: has("user delete scram", "alice", "changed", f"user {MARKUP}"), "the deleted user")
        assert_text(page)
        assert_fits(page)
        wait_until(lambda: json_of(page) == shell.json("audit --last 1000"), "the same events")
        assert "secret" not in shell.text("audit --last 1000")
        wait_until(lambda: shell.json("audit --last 2")["events"] == shell.json("audit --last 1000")["events"][-2:], "the last two")


def run(t, c, page, shell):
    for topic in ["orders", "salaries"]:
        shell.text(f"topic create {topic} --replica-assignment 3")
    c.cluster.await_in_sync("orders", "salaries", replicas=1)
    with c.tab("access", user="bob") as bob:
        refusal(t, c, page, bob, shell)
    entries(t, page, shell)
    repeated(t, page, shell)
    checks(t, page, shell)
    trail(t, page, shell)
