"""The console, in Debian's Chromium against three brokers. RINGLOG_TEST_PAGE=topics,groups runs only these parts."""

import importlib
import os
import sys
from pathlib import Path

import network
from broker import TARGET
from suite import Skip

sys.path.append(str(Path(__file__).resolve().parent))

PARTS = ["gate", "overview", "topics", "records", "schemas", "groups", "transactions", "balance", "balancer", "mirrors", "access", "team"]


def run(t):
    if TARGET == "kafka":
        with t.case("console"):
            raise Skip("only ringlog has a console")
        return
    if os.geteuid() == 0:
        # Chromium aborts its requests with ERR_NETWORK_CHANGED whenever an address comes or goes. As root, other suites add addresses.
        network.isolate()
    chosen = os.environ.get("RINGLOG_TEST_PAGE")
    with importlib.import_module("browser").chromium() as browser:
        for part in chosen.split(",") if chosen else PARTS:
            importlib.import_module(f"{part}_cases").run(t, browser)
