"""The output of `consume` and of long-running commands on a terminal (tmux)."""

import json
import re

from broker import RINGLOG
from copying import assert_equal
from suite import wait_until
from terminal import Terminal
from tools import Tools

BAR = r"\[[=> ]{12}\] +\d+% +\S+ left  "


def drawn(terminal, line, text):
    """Runs a command that draws a bar with this text, without colours, and clears it. Returns the screen at its end."""
    record = terminal.record()
    code, screen = terminal.run(line)
    wait_until(lambda: re.search(BAR + text, record.read_text(errors="replace")), f"a bar with {text} among {record}")
    assert not re.search(rb"\x1b\[[0-9;]*m", record.read_bytes()), record.read_bytes()
    assert code == 0 and "% " not in screen, (code, screen)
    return screen


def run(t, tools, broker):
    with Terminal(columns=80) as terminal:
        with t.case("a terminal gets binary keys, values and headers as escapes"):
            record = {"key_base64": "/xtbMko=", "value": "\x1b]0;title\x07\u202eé", "headers": [{"key": "\x9b", "value": "\r"}]}
            tools.ringlog("produce", "hostile", "--json", input=json.dumps(record).encode())
            code, screen = terminal.run(tools.line("consume", "hostile", "-e", "-f", r"%k|%v|%h\n"))
            assert (code, screen.splitlines()[0]) == (0, r"\xff\u{1b}[2J|\u{1b}]0;title\u{7}\u{202e}é|\u{9b}=\r"), screen

        with t.case("copy, log verify and bench show a bar on a terminal, and leave only their result"):
            screen = drawn(terminal, tools.line("copy", "long", "watched"), r"[\d,]+ records, [\d.]+ MB/s")
            assert screen.startswith("copied 12,000 records"), screen
            screen = drawn(terminal, [RINGLOG, "log", "verify", broker.data_dir / "few-0"], r"file 1 of \d+")
            assert "no problems" in screen.splitlines()[0], screen
            drawn(terminal, tools.line("bench", "produce", "--records", "10"), "starting")
            screen = terminal.start(tools.line("bench", "produce", "--seconds", "3600", "--rate", "100")).shows("MB/s")
            terminal.press("C-c")
            terminal.end()
            assert re.search(BAR + r"[\d.]+ MB/s", screen), screen

        with t.case("Ctrl-C ends a copy with a count, and the same command finishes it"):
            # With this quota the copy takes minutes. The broker also holds requests back, which it may execute during the next run.
            tools.ringlog("quota", "set", "--client-id", "ringlog", "producer_byte_rate=100000")
            try:
                terminal.start(tools.line("copy", "long", "stopped")).shows(" left ")
                # Only once: another one could come after the end, when it discards the output and changes the shell's exit code.
                terminal.press("C-c")
                code, screen = terminal.end()
            finally:
                tools.ringlog("quota", "remove", "--client-id", "ringlog", "producer_byte_rate")
            assert code == 1 and "interrupted; this run has copied" in screen, (code, screen)
            tools.ringlog("copy", "long", "stopped")
            assert_equal(tools.content("long"), tools.content("stopped"))


def reassignment(t, cluster):
    with t.case("reassign shows a bar on a terminal"), Terminal() as terminal:
        tools = Tools(cluster.bootstrap)
        tools.ringlog("topic", "create", "moved", "--replica-assignment", "1")
        tools.ringlog("produce", "moved", input=(b"x" * 100_000 + b"\n") * 200)
        plan = cluster[1].home / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [2]}]}))
        # at this rate the move takes hours
        terminal.start(tools.line("reassign", "--from", plan, "--execute", "--throttle", "1000"))
        assert re.search(BAR + r"0 of 1 partitions done, .* of 20.0 MB copied", terminal.shows("MB copied")), terminal.screen()
        tools.ringlog("reassign", "--cancel")
        screen = terminal.end()[1]
        assert " left " not in screen, screen
