"""Starts Debian's Chromium through Playwright, and checks what must hold on every page."""

import shutil
import site
from contextlib import contextmanager

from broker import CACHE, TIMEOUT_SECONDS

for packages in (CACHE / "browser").glob("lib/python*/site-packages"):
    site.addsitedir(packages)

from playwright.sync_api import expect, sync_playwright  # noqa: E402

expect.set_options(timeout=TIMEOUT_SECONDS * 1000)

# Text that becomes an element, ends an attribute or runs a script wherever it is not escaped.
MARKUP = "\"'><img class=planted src=x onerror=alert(1)></textarea></title><script>alert(2)</script>"
NARROW = {"width": 360, "height": 740}
WIDE = {"width": 1360, "height": 860}


@contextmanager
def chromium():
    """The browser resolves no name, so it reaches nothing but the brokers on loopback."""
    flags = ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium-headless-shell"), args=flags)
        try:
            yield browser
        finally:
            browser.close()


@contextmanager
def tab(browser, address, **options):
    """A tab with cookies of its own, whose links are relative to `address`. It fails if a script fails or opens an alert, if the
    content security policy is violated, or if a page asks another host."""
    origin = "/".join(address.split("/")[:3]) + "/"
    context = browser.new_context(**{"base_url": address, "viewport": WIDE, **options})
    context.set_default_timeout(TIMEOUT_SECONDS * 1000)
    page, faults = context.new_page(), []
    page.on("pageerror", lambda error: faults.append(f"script: {error}"))
    page.on("dialog", lambda dialog: (faults.append(f"alert: {dialog.message}"), dialog.dismiss()))
    page.on("console", lambda message: "Content Security Policy" in message.text and faults.append(message.text))
    page.on("request", lambda request: request.url.startswith(origin) or faults.append(f"request to {request.url}"))
    try:
        yield page
        assert not faults, faults
    finally:
        context.close()


def assert_text(page, text=MARKUP):
    """The page shows the markup as text."""
    expect(page.locator("main")).to_contain_text(text)
    assert page.locator(".planted, main script").count() == 0, f"markup became an element on {page.url}"


def assert_fits(page):
    """At 360 px only tables scroll sideways, and every control has a name for a screen reader."""
    page.set_viewport_size(NARROW)
    width = page.evaluate("document.documentElement.scrollWidth")
    page.set_viewport_size(WIDE)
    assert width <= NARROW["width"], f"{page.url} is {width} px wide"
    unnamed = page.evaluate("""[...document.querySelectorAll("input:not([type=hidden]), select, textarea")]
        .filter(control => !control.labels.length && !control.ariaLabel).map(control => control.name)""")
    assert not unnamed, f"controls without a label on {page.url}: {unnamed}"


def change(page, button, fields=None, within=None, submit=None):
    """Opens the dialog of a button, fills its fields by their labels, and sends it. Returns the dialog."""
    (within or page).get_by_role("button", name=button, exact=True).first.click()
    dialog = page.get_by_role("dialog")
    for label, value in (fields or {}).items():
        control = dialog.get_by_label(label).first
        if isinstance(value, bool):
            control.set_checked(value)
        elif control.evaluate("control => control.tagName") == "SELECT":
            control.select_option(value)
        else:
            control.fill(value)
    dialog.get_by_role("button", name=submit or button, exact=True).click()
    return dialog


__all__ = ["MARKUP", "NARROW", "WIDE", "assert_fits", "assert_text", "change", "chromium", "expect", "tab"]
