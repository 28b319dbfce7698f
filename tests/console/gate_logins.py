"""Logins, sessions, and the user as whom the console asks all brokers."""

import hashlib
import hmac
import json
import socket
import time
from contextlib import ExitStack

from broker import free_port
from browser import MARKUP, assert_fits, expect, tab
from cluster import Cluster
from consoles import OPEN, SECURED, USERS, consoles
from shell import MODULES, Shell
from suite import wait_until
from web import Web, hold_forms
from wire import Closed, Wire, int16

MEMBER_PROOF, ACT_AS = 32001, 32016
SLOTS_OF_ADDRESS = 96
# Longer than the pauses of a live page.
IDLE_SECONDS = 7
SETTINGS = {"ringlog.audit.topic.events": "changes,denied", "ringlog.admin.user": "prometheus", "ringlog.admin.password": "prometheus",
            "ringlog.admin.probes.open": "true"}


def run(t, browser):
    with consoles(t, browser, secured=True, settings=SETTINGS) as secured:
        secured.shell.text("topic create orders --partitions 1 --replication-factor 1")
        secured.shell.text("produce orders", input=b"first order\n")
        forms(t, browser, secured)
        sessions(t, secured)
        permissions(t, secured)
        members(t, secured.cluster[1])
    without_secret(t)
    lifetimes(t, browser)


def forms(t, browser, secured):
    web = Web(secured.cluster[1])

    with t.case("a cluster with logins shows nothing without one, also not to the admin port's account"):
        for path in ["", "topics", "topics?json=1", "records?topic=none", "none"]:
            assert "orders" not in web.get(path).says(401).text
        for stranger in [web, web.basic("prometheus"), web.basic("alice", "wrong"), web.basic("ANONYMOUS"), web.sending(Cookie="a=b")]:
            stranger.post("topic-create", name="planted").says(401)
        assert "orders" in web.basic("alice").get("topics?json=1").says(200).text
        web.basic("alice").get("/metrics").says(401)
        web.basic("prometheus").get("/metrics").says(200)

    with t.case("the form stands in for the page, leads back to it, and logout ends it"), tab(browser, secured.address()) as page:
        assert page.goto("topic?name=orders").status == 401
        assert_fits(page)
        for user in [MARKUP, "alice"]:
            page.get_by_label("User").fill(user)
            page.get_by_label("Password").fill("alice")
            page.get_by_role("button", name="Log in").click()
            expect(page.get_by_text("Wrong user or password")).to_have_count(int(user != "alice"))
        expect(page.get_by_role("heading", level=1)).to_have_text("orders")
        assert page.url.endswith("/console/topic?name=orders") and page.evaluate("document.cookie") == ""
        [cookie] = page.context.cookies()
        assert (cookie["path"], cookie["sameSite"], cookie["secure"]) == ("/console", "Lax", False), cookie
        page.get_by_role("button", name="Log out").click()
        expect(page.get_by_label("Password")).to_be_visible()
        web.sending(Cookie=f"{cookie['name']}={cookie['value']}").get("topics").says(401)

    with t.case("strangers at one address cannot take all places"), ExitStack() as stack:
        statuses = hold_forms(stack, secured.cluster[1], "login", 2 * SLOTS_OF_ADDRESS, "127.0.0.5")
        assert statuses[:SLOTS_OF_ADDRESS] == [100] * SLOTS_OF_ADDRESS and 429 in statuses, statuses
        web.basic("alice").get("topics").says(200)
        web.get("/health").says(200)

    with t.case("a login leads to no other site"):
        for target in ["//other.example", "http://other.example", "../metrics"]:
            assert web.post(f"login?return-to={target}", user="bob", password="bob").says(303).headers["Location"] == "./"


def sessions(t, secured):
    web, shell = Web(secured.cluster[1]), secured.shell

    with t.case("a cookie counts on its own broker and at its own address only"):
        alice, elsewhere = web.logged_in("alice"), Web(secured.cluster[2]).logged_in("alice")
        alice.get("topics").says(200, "orders")
        alice.at("127.0.0.2").get("topics").says(401)
        assert alice.headers["Cookie"].split("=")[0] != elsewhere.headers["Cookie"].split("=")[0]

    with t.case("logout ends a running stream"), alice.tail("orders") as await_end:
        alice.post("logout").says(303)
        await_end()

    with t.case("a user who logs in again and again ends only its own sessions"):
        bob, carols = web.logged_in("bob"), [web.logged_in("carol") for _ in range(33)]
        assert [one.get("topics").status for one in [bob, carols[0], carols[-1]]] == [200, 401, 200]

    shell.text("acl add --allow-principal User:dave --operation read --topic orders")
    for name, revocation in [("changed", "user create dave"), ("deleted", "user delete dave")]:
        with t.case(f"a {name} password of SCRAM ends its sessions and streams"):
            shell.text("user create dave", input=b"dave")
            wait_until(lambda: web.basic("dave").get("records?topic=orders").status == 200, "dave's password and permission")
            dave = web.logged_in("dave")
            with dave.tail("orders") as await_end, web.basic("dave").tail("orders") as await_basic_end:
                shell.text(revocation, input=b"another")
                await_end()
                await_basic_end()
            dave.get("topics").says(401)
            web.basic("dave").get("topics").says(401)


def permissions(t, secured):
    shell, cluster = secured.shell, secured.cluster
    [other, _] = [node for node in cluster.nodes if node.id != cluster.leader_of("orders", 0)]
    web = Web(other)

    with t.case("a user without permission sees and changes nothing"):
        bob = web.logged_in("bob")
        assert "orders" not in bob.get("topics?json=1").says(200).text
        bob.get("records?topic=orders&json=1").says(403, "TOPIC_AUTHORIZATION_FAILED")
        bob.post("topic-create?json=1", name="planted").says(403, "AUTHORIZATION_FAILED")

    with t.case("an ACL with a host sees the browser's address on another broker"):
        shell.text("acl add --allow-principal User:carol --operation describe --topic orders")
        shell.text("acl add --allow-principal User:carol --allow-host 127.0.0.2 --operation read --topic orders")
        carol = web.basic("carol")
        wait_until(lambda: "first order" in carol.at("127.0.0.2").get("records?topic=orders").text, "carol to read the record")
        refused = carol.at("127.0.0.6").get("records?topic=orders").text
        assert "first order" not in refused and "TOPIC_AUTHORIZATION_FAILED" in refused, refused

    with t.case("the audit topic names the user and the browser's address"):
        web.at("127.0.0.3").logged_in("alice").post("topic-create", name="audited").says(303)
        web.at("127.0.0.4").post("login", user="alice", password="guess").says(401)
        # The second comes from the leader of the partition, which has refused carol above.
        wanted = [{"principal": "User:alice", "host": "127.0.0.3", "outcome": "changed", "resource": "audited"},
                  {"principal": "User:carol", "host": "127.0.0.6", "outcome": "denied", "api": "Fetch", "broker": cluster.leader_of("orders")},
                  {"host": "127.0.0.4", "outcome": "denied"}]
        wanted = [{**event, "client_id": "ringlog-console"} for event in wanted]

        def has_all():
            events = [json.loads(line) for line in shell.run("consume __ringlog_audit --from earliest --until end")[1].splitlines()]
            return all(any(one.items() <= event.items() for event in events) for one in wanted)
        wait_until(has_all, "the events")
        assert "wrong user or password for" in cluster[1].output() and "guess" not in other.output()


def members(t, node):
    clients = (node.host, int(node.secured.split(":")[1]))
    key = hashlib.pbkdf2_hmac("sha256", SECURED["ringlog.cluster.secret"].encode(), b"ringlog.cluster.secret", 600_000)

    def act_as(wire, user):
        return wire.call(ACT_AS, 0, socket.inet_pton(socket.AF_INET6, "::ffff:127.0.0.2") + int16(5000) + user.encode())

    def proved(secret):
        wire = Wire(clients)
        nonce = wire.call(MEMBER_PROOF, 1, bytes(32))
        wire.call(MEMBER_PROOF, 1, hmac.digest(secret, b"ringlog client" + bytes(32) + nonce, "sha256"))
        return wire

    def assert_closes(call, *arguments):
        try:
            answer = call(*arguments)
        except Closed:
            return
        raise AssertionError(f"the broker has answered {answer}")

    with t.case("only a member can act as a user"):
        for connect in [lambda: Wire(node.address), lambda: Wire(clients), lambda: proved(bytes(32))]:
            with connect() as wire:
                assert_closes(act_as, wire, "alice")

    with t.case("a member that acts as a user stays that user"):
        for undo in [lambda wire: act_as(wire, "alice"), lambda wire: wire.call(MEMBER_PROOF, 1, bytes(32))]:
            with proved(key) as wire:
                assert act_as(wire, "bob") == b"\0"
                assert_closes(undo, wire)
        with proved(key) as wire:
            assert act_as(wire, "ANONYMOUS") == b"\1"


def with_logins(broker):
    """Adds a listener with authentication to the open one."""
    broker.settings |= {"listeners": f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{free_port()}", "sasl.enabled.mechanisms": "PLAIN",
                        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {USERS};"}
    return broker


def without_secret(t):
    with t.case("a quorum with logins and no secret says what to set"):
        cluster = Cluster("quorum", nodes=2, settings={**OPEN, "default.replication.factor": "1"})
        t.keep(*map(with_logins, cluster.nodes))
        with cluster:
            alice = Web(cluster[1]).logged_in("alice")
            alice.post("topic-create", name="orders", partitions=2).says(303)
            wait_until(lambda: "set ringlog.cluster.secret" in alice.get("records?topic=orders").text, "the advice")


def unattended(t, browser, broker):
    def log_in(page, path):
        page.goto(path)
        page.get_by_label("User").fill("alice")
        page.get_by_label("Password").fill("alice")
        page.get_by_role("button", name="Log in").click()
        expect(page.get_by_role("button", name="Log out")).to_be_visible()

    address = f"http://127.0.0.1:{broker.admin_port}/console/"
    with t.case("the updates of a live page and a tail do not keep a login alive, but a typed search counts"), \
            tab(browser, address) as tail, tab(browser, address) as live:
        Shell(broker.bootstrap).text("topic create orders")
        log_in(tail, "records?topic=orders&live=1")
        log_in(live, "topics")
        with live.expect_request(lambda request: "q=ord" in request.url and "ringlog-automatic" not in request.headers):
            live.get_by_role("searchbox").fill("ord")
        expect(live.get_by_role("button", name="Log in")).to_be_visible()
        expect(tail.locator("#records-tail")).to_contain_text("Stopped")


def lifetimes(t, browser):
    idle, old = (with_logins(t.broker({f"ringlog.console.session.{limit}.ms": str(seconds * 1000)}, start=False)).start()
                 for limit, seconds in [("idle", IDLE_SECONDS), ("max", 1)])
    resting = Web(idle).logged_in("alice")
    rests_until = time.monotonic() + IDLE_SECONDS
    unattended(t, browser, idle)
    with t.case("a session ends when it is idle, and when it is old"):
        busy = Web(old).logged_in("alice")
        wait_until(lambda: busy.get("topics").status == 401, "the old session to end")
        wait_until(lambda: time.monotonic() > rests_until, "the idle time to pass")
        resting.get("topics").says(401)
        idle.remove()
        old.remove()
