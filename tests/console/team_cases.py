"""Runs the files both_*.py on each desk of team.py. RINGLOG_TEST_BOTH=records,groups runs only these files."""

import importlib
import os
from pathlib import Path

from team import open_desk, team_desk


def run(t, browser):
    chosen = os.environ.get("RINGLOG_TEST_BOTH")
    names = [f"both_{name}" for name in chosen.split(",")] if chosen else sorted(file.stem for file in Path(__file__).parent.glob("both_*.py"))
    for start in [open_desk, team_desk]:
        with start(t, browser) as desk:
            for name in names:
                importlib.import_module(name).run(t, desk)
                # A live page would go on asking the brokers.
                desk.page.goto("about:blank")
