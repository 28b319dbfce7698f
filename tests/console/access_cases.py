"""The section Access: users and quotas. Permissions and the audit trail are in permission_cases.py."""

import frame_cases
import lag_cases
import permission_cases
from browser import MARKUP, assert_fits, assert_text, change, expect
from consoles import consoles
from shell import Shell
from suite import wait_until
from tables import assert_done, json_of, row_of, rows
from wire import Wire, int32, request

METADATA = 3
SECRETS = ["first secret", "second & <secret>"]


def create_user(page, name, password, repeated=None):
    return change(page, "Create user", {"User": name, "Password": password, "Once more": repeated or password})


def users(t, c, page, shell):
    addresses = []
    page.on("request", lambda request: addresses.append(request.url))

    with t.case("a user is created, and is not replaced by mistake"):
        expect(page.get_by_text("No users yet")).to_be_visible()
        expect(create_user(page, MARKUP, SECRETS[0], "a slip").get_by_role("alert")).to_have_text("the passwords differ")
        page.keyboard.press("Escape")
        create_user(page, MARKUP, SECRETS[0])
        assert_done(page, "ringlog user create")
        assert rows(page, "users", "User", "Mechanisms") == [(MARKUP, "SCRAM-SHA-256 SCRAM-SHA-512")]
        assert json_of(page) == shell.json("user list") and "secret" not in page.content()
        assert_text(page)
        assert_fits(page)
        expect(create_user(page, MARKUP, SECRETS[1]).get_by_role("alert")).to_contain_text("exists")

    with t.case("a new password keeps the user's mechanisms, and shows nowhere"):
        shell.text("user create dave --mechanism SCRAM-SHA-512 --iterations 5000", input=SECRETS[0].encode())
        wait_until(lambda: len(shell.json("user list")) == 3, "the second user")
        page.goto("access")
        change(page, "Change password", {"Password": SECRETS[1], "Once more": SECRETS[1]}, within=row_of(page, "users", "dave"))
        assert_done(page, "ringlog user create dave --mechanism SCRAM-SHA-512 --iterations 5000")
        assert "secret" not in page.content() and not any("secret" in address for address in addresses)
        with c.tab("access", user="dave", password=SECRETS[1]):
            pass
        assert not any(secret in node.output() for node in c.cluster.nodes for secret in SECRETS)

    with t.case("a name with a blank at its end differs from its twin"):
        create_user(page, "dave ", SECRETS[0])
        assert_done(page, r"Created user dave\u{20}.")
        assert rows(page, "users", "User")[1:] == [("dave",), (r"dave\u{20}",)]
        change(page, "Delete", within=row_of(page, "users", r"dave\u{20}"))
        assert_done(page, r"Deleted user dave\u{20}.")

    with t.case("a user is deleted"):
        change(page, "Delete", within=row_of(page, "users", MARKUP))
        assert_done(page, "Deleted user")
        assert shell.json("user list") == [{"user": "dave", "mechanism": "SCRAM-SHA-512", "iterations": 5000}]


def quotas(t, c, page, shell):
    def listed():
        return [(row["entity"], row["quota"], row["value"]) for row in shell.json("quota list")]

    with t.case("quotas are set and changed, and a default differs from a user of that name"):
        page.goto("quotas")
        expect(page.get_by_text("No quotas yet")).to_be_visible()
        expect(change(page, "Set quota", {"Limit": "1MB"}).get_by_role("alert")).to_contain_text("name a user")
        page.goto("quotas")
        change(page, "Set quota", {"Default user": True, "Limit": "10MB"})
        assert_done(page, "ringlog quota set producer_byte_rate=10MB --default-user")
        change(page, "Set quota", {"User": "<default>", "Limit": "1MB"})
        assert_done(page, "is taken literally")
        change(page, "Remove", within=row_of(page, "quotas", "<default>"))
        assert_done(page, "Removed producer_byte_rate.")
        change(page, "Change", {"Limit": "2GB"})
        assert_done(page, "producer_byte_rate=2GB")
        change(page, "Change", {"Limit": "2GB"})
        assert_done(page, "Nothing has changed")
        assert listed() == [({"user": None}, "producer_byte_rate", 2_000_000_000)]
        assert rows(page, "quotas", "User", "Limit") == [("default", "2.0 GB/s")]

    with t.case("a client above its quota shows as throttled"):
        change(page, "Set quota", {"Client id": MARKUP, "Quota": "request_percentage", "Limit": "0.00001"})
        assert_done(page, "Set request_percentage.")
        assert json_of(page) == shell.json("quota list")

        def is_throttled():
            with Wire(c.cluster[1].address) as wire:
                wire.send(request(METADATA, 1, 1, int32(0), MARKUP))
                wire.answer()
            return page.reload() and rows(page, "clients", "Client id", "Quota", "Broker") == [(MARKUP, "request_percentage", "1")]
        wait_until(is_throttled, "the throttled client")
        assert_text(page)
        assert_fits(page)
        change(page, "Remove", within=row_of(page, "quotas", MARKUP))
        assert_done(page, "Removed request_percentage.")
        assert len(listed()) == 1


def last_super_user(t, c, shell):
    with t.case("the only super user does not delete itself"):
        shell.text("user create alice", input=b"alice")
        with c.tab("access") as alice:
            expect(change(alice, "Delete", within=row_of(alice, "users", "alice")).get_by_role("alert")).to_contain_text("your own user")
        assert "alice" in shell.text("user list")


def run(t, browser):
    with consoles(t, browser, secured=True, settings={"ringlog.cluster.name": frame_cases.NAME}) as c, c.tab("access") as page:
        # The broker of the console, so that both know the same.
        shell = Shell(c.cluster[1].bootstrap)
        permission_cases.auditing(t, page, shell)
        page.goto("access")
        users(t, c, page, shell)
        quotas(t, c, page, shell)
        permission_cases.run(t, c, page, shell)
        lag_cases.run(t, c, page, shell)
        frame_cases.named(t, c, page)
        last_super_user(t, c, shell)
