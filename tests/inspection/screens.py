"""Colours, units and `--watch` on a terminal."""

import re

from figures import ESCAPED
from suite import wait_until
from terminal import Terminal

BOLD, RED, GREEN = "\x1b[1m", "\x1b[31m", "\x1b[32m"
# The last column, which grows between two runs.
TIME_LAG = re.compile(r"( +(<|[\d.]+ (s|min)))+ *$", re.MULTILINE)


def run(t, admin):
    with t.case("a terminal gets colours and units, and with NO_COLOR only the units"), Terminal() as terminal:
        code, screen = terminal.run(admin.line("group lag"), colours=True)
        assert code == 0 and f"{BOLD}GROUP" in screen and f"{RED}2,000" in screen and f"{GREEN}0" in screen and ESCAPED in screen, screen
        coloured = terminal.screen()
        code, plain = terminal.run(["env", "NO_COLOR=1", *admin.line("group lag")], colours=True)
        assert (code, TIME_LAG.sub("", plain)) == (0, TIME_LAG.sub("", coloured)), (plain, coloured)
        assert "total lag 2,548" in coloured, coloured
        assert re.search(r"archive +2 +3 +2\d\d\.\d kB", terminal.run(admin.line("topic list --sizes"))[1]), terminal.screen()
        assert f"{GREEN}healthy" in terminal.run(admin.line("cluster health --wait 150s"), colours=True)[1], terminal.screen()
        assert "\x1b" not in terminal.run(admin.line("group lag --json"), colours=True)[1]

    with t.case("--watch redraws a small terminal in place, and keeps the first rows"), Terminal(columns=70, rows=8) as terminal:
        terminal.start(admin.line("group lag --by partition --watch --interval 100ms"))

        def shows(lag):
            lines = terminal.screen().splitlines()
            return len(lines) == 7 and lines[3].split()[:1] == ["search"] and lag in lines[3].split() and lines[6].endswith(" more lines") and lines

        wait_until(lambda: shows("0"), "the offset of the group furthest behind")
        admin.text("group reset-offsets search --topic archive:1 --to-offset 777")
        lines = wait_until(lambda: shows("777"), "the new offset")
        assert "Ctrl-C ends" in lines[0] and lines[2].startswith("GROUP") and max(map(len, lines)) < 70, lines
        terminal.press("C-c")
        assert terminal.end()[0] == 130
