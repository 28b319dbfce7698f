"""The console behind a proxy that adds a prefix to the path, and rewrites nothing else."""

import http.client
from contextlib import closing, contextmanager, suppress

from browser import change, expect, tab
from consoles import consoles
from tables import assert_done, json_of
from web_server import QuietHandler, WebServer

PREFIX = "/tools/kafka"


@contextmanager
def proxy(broker):
    """Gives the proxy's address, and the paths outside the prefix that it was asked for."""
    strays = []

    class Handler(QuietHandler):
        def forward(self):
            if not self.path.startswith(PREFIX + "/"):
                strays.append(self.path)
                return self.send_error(404)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            # A browser may leave during a response, and the broker ends before an open tail.
            with closing(http.client.HTTPConnection(broker.host, broker.admin_port)) as upstream, suppress(OSError, http.client.HTTPException):
                upstream.request(self.command, self.path.removeprefix(PREFIX), body, {**self.headers, "X-Forwarded-For": "192.0.2.7"})
                response = upstream.getresponse()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name.lower() not in ["connection", "transfer-encoding"]:
                        self.send_header(name, value)
                self.end_headers()
                while chunk := response.read1():
                    self.wfile.write(chunk)

        do_GET = do_POST = forward

    with WebServer(Handler) as server:
        yield f"{server.endpoint}{PREFIX}/", strays


def run(t, browser):
    with consoles(t, browser, secured=True) as c, proxy(c.cluster[1]) as (address, strays), tab(browser, address + "console/") as page:
        with t.case("behind a proxy with a path prefix, a user logs in, and the cookie stays below the prefix"):
            page.goto(address)
            page.get_by_label("User").fill("alice")
            page.get_by_label("Password").fill("alice")
            page.get_by_role("button", name="Log in").click()
            expect(page.get_by_role("button", name="Log out")).to_be_visible()
            assert [cookie["path"] for cookie in page.context.cookies()] == [f"{PREFIX}/console"]

        with t.case("changes, live updates, tails and downloads pass the proxy"):
            page.get_by_role("link", name="Topics", exact=True).first.click()
            change(page, "Create topic", {"Name": "orders"})
            assert_done(page, "ringlog topic create orders")
            page.goto("topics")
            c.shell.text("topic create later")
            expect(page.get_by_role("link", name="later", exact=True)).to_be_visible()
            assert "later" in str(json_of(page))
            c.cluster.await_in_sync("orders")
            page.goto("records?topic=orders")
            page.get_by_role("link", name="Follow").click()
            expect(page.locator("#records-tail")).to_have_attribute("data-state", "following")
            c.shell.text("produce orders", input=b"through the proxy\n")
            expect(page.locator("#records summary .value").first).to_have_text("through the proxy")
            page.goto("records?topic=orders")
            with page.expect_download() as download:
                page.get_by_role("link", name="Download").last.click()
            assert "through the proxy" in download.value.path().read_text()

        with t.case("no link, form or asset leaves the prefix"):
            for path in ["./", "broker?id=1", "topics", "topic?name=orders", "records?topic=orders", "groups", "transactions", "balance", "mirrors",
                         "access"]:
                assert page.goto(path).status == 200, path
                targets = page.evaluate("""[...document.querySelectorAll("[href], [src], [action]")].map(element =>
                    new URL(["href", "src", "action"].map(name => element.getAttribute(name)).find(to => to !== null), location).href)""")
                assert all(target.startswith(address + "console/") for target in targets), (path, targets)
            page.get_by_role("button", name="Log out").click()
            expect(page.get_by_role("button", name="Log in")).to_be_visible()
            assert not strays, strays
