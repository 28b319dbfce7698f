"""Takes the manual's two pictures of the console. With a folder as its argument, it writes every page there: light, dark and narrow."""

import sys
import time
from pathlib import Path

from broker import ROOT
from browser import NARROW, WIDE, chromium
from consoles import consoles
from shop import shop
from suite import Suite

# The charts need a past.
WARM_UP_SECONDS = 100
PAGES = ["./", "topics", "topic?name=orders", "topic-configs?name=orders", "records?topic=orders", "groups", "group?name=billing",
         "group?name=warehouse-export", "transactions", "balance", "mirrors", "access"]
LOOKS = {"light": (WIDE, "light"), "dark": (WIDE, "dark"), "narrow": (NARROW, "light")}


def for_readme(page):
    folder = ROOT / "docs/images"
    page.goto("./")
    page.screenshot(path=folder / "overview.png")
    page.emulate_media(color_scheme="dark")
    page.goto("records?topic=orders")
    page.locator("main summary").nth(2).click()
    page.screenshot(path=folder / "records.png")


def of_all_pages(page, folder):
    for look, (size, colours) in LOOKS.items():
        page.set_viewport_size(size)
        page.emulate_media(color_scheme=colours)
        for number, path in enumerate(PAGES):
            page.goto(path)
            page.screenshot(path=folder / f"{look}-{number:02}-{path.split('?')[0].strip('./') or 'overview'}.png", full_page=True)


def main(folder=None):
    suite = Suite("screenshots", Path(__file__).parent, "quick")
    with chromium() as browser, consoles(suite, browser, secured=True, settings={"ringlog.cluster.name": "shop"}) as site, \
            shop(site.shell), site.tab("groups") as page:
        time.sleep(WARM_UP_SECONDS)
        if folder:
            of_all_pages(page, Path(folder))
        else:
            for_readme(page)


main(*sys.argv[1:])
