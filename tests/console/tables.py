"""Reads the console's lists."""

from browser import expect
from suite import wait_until

READ = """noun => [...document.querySelectorAll(`table[aria-label="${noun}"] tbody tr`)].map(row => Object.fromEntries(
    [...row.cells].map((cell, at) => [row.closest("table").tHead.rows[0].cells[at].textContent, cell.innerText.trim()])))"""


def rows(page, noun, *columns):
    """The texts of these columns, for each row."""
    return [tuple(row[column] for column in columns) for row in page.evaluate(READ, noun)]


def await_rows(page, noun, columns, expected):
    """Loads the page again until it has these rows. A list may show an answer of a moment ago."""
    def has_rows():
        return rows(page, noun, *columns) == expected or (page.reload() and False)
    try:
        wait_until(has_rows, f"the {noun} {expected}", every=0.2)
    except AssertionError as error:
        raise AssertionError(f"{error}; found {rows(page, noun, *columns)}") from error


def row_of(page, noun, text):
    return page.get_by_role("table", name=noun, exact=True).get_by_role("row").filter(has=page.get_by_text(text, exact=True))


def json_of(page):
    return page.request.get(page.locator("#same > a").get_attribute("href")).json()


def assert_done(page, text):
    """Waits for the page that follows a change."""
    expect(page.locator(".banner.good:not(.offer)")).to_contain_text(text)
