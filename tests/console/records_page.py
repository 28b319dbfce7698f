"""Reads the page of a topic's records, and asks the console without a browser."""

import http.client
import json
import sys
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

from broker import TIMEOUT_SECONDS
from browser import expect
from suite import wait_until

sys.path.append(str(Path(__file__).resolve().parents[1] / "records"))

from tools import Tools, finished

READ = """columns => [...document.querySelectorAll("#records summary")].map(
    line => columns.map(column => line.querySelector(`:scope > .${column}`).textContent))"""


def settled(page):
    """Waits for the end of the search. On a busy machine a leader may answer too late for the page, which is then loaded again."""
    def is_whole():
        expect(page.locator("#records-progress:not([data-next])")).to_be_attached()
        return page.locator("#records-warnings > *").count() == 0 or (page.reload() and False)
    wait_until(is_whole, f"a page without warnings at {page.url}")


def show(page, address):
    page.goto(address)
    settled(page)


def link(page, name):
    """Quicker than a search by role, which looks at each element of each record."""
    return page.locator(f'main a:text-is("{name}")')


def go(page, control):
    """Clicks a link or a button that leads to another list."""
    with page.expect_navigation():
        control.click()
    settled(page)


def find(page, **fields):
    """Fills the form above the records, and sends it."""
    form = page.locator("form[role=search]")
    for name, value in fields.items():
        control = form.locator(f"[name={name.rstrip('_')}]")
        control.select_option(value) if name == "partition" else control.fill(value)
    go(page, form.get_by_role("button", name="Find"))


def column(page, name):
    return [cells[0] for cells in page.evaluate(READ, [name])]


def places(page):
    return [(int(partition), int(offset)) for partition, offset in page.evaluate(READ, ["partition", "offset"])]


def downloaded(page, link):
    with page.expect_download() as download:
        link.click()
    return Path(download.value.path()).read_bytes()


def run_shown(page, tools, within="#same", more=""):
    """Runs the command that the page shows."""
    line = page.locator(f"{within} .command code").text_content()
    program, *flags = tools.line()
    return finished(["bash", "-c", f'ringlog() {{ "$0" "$@" {" ".join(flags)}; }}; {line} {more}', program]).stdout


def lines(records):
    """Input for `produce --json`."""
    return "".join(json.dumps(record) + "\n" for record in records).encode()


class Session:
    """The login of a tab, for requests that read at their own pace."""

    def __init__(self, page):
        self.address = urlsplit(page.url).netloc
        self.cookie = "; ".join(f"{cookie['name']}={cookie['value']}" for cookie in page.context.cookies())

    def open(self, path):
        """The response, whose body is not read yet. Closing it closes the connection."""
        connection = http.client.HTTPConnection(self.address, timeout=TIMEOUT_SECONDS)
        connection.request("GET", f"/console/{path}", headers={"Cookie": self.cookie})
        response = connection.getresponse()
        # The response keeps the socket open.
        if connection.sock:
            connection.sock.close()
        return response

    def status(self, path):
        with closing(self.open(path)) as response:
            return response.status

    def read(self, path):
        """Asks again while the console is busy."""
        def answer():
            with closing(self.open(path)) as response:
                body = response.read()
                assert response.status in (200, 429, 503), (path, response.status, body[-600:])
                return response.status == 200 and [body]
        return wait_until(answer, f"an answer to {path}")[0]

    def pages(self, path):
        """The records of a page and of all older ones, as JSON."""
        while path:
            answer = json.loads(self.read(f"{path}&json=1"))
            if not answer["unavailable_partitions"]:
                yield answer["records"]
                path = answer["older"]


__all__ = ["Session", "Tools", "column", "downloaded", "find", "go", "lines", "link", "places", "run_shown", "settled", "show"]
