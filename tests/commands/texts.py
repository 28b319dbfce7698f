"""Texts that users choose: on the operator's terminal, and as the input of commands."""

import json
import os
import pty
import select
import subprocess
import termios

from broker import RINGLOG
from suite import TIMEOUT_SECONDS, command, wait_until

NAME, ESCAPED = "named\nINVENTED\x1b[2J\x9b", r"named\nINVENTED\u{1b}[2J\u{9b}"


class Terminal:
    """A command whose input and output are a terminal."""

    def __init__(self, line):
        self.device, other_end = pty.openpty()
        self.process = subprocess.Popen(["setsid", "--ctty", "--wait", *map(str, line)], stdin=other_end, stdout=other_end, stderr=other_end)
        os.close(other_end)
        self.shown = b""

    def read(self):
        """Returns False when the command has ended."""
        assert select.select([self.device], [], [], TIMEOUT_SECONDS)[0], f"the command waits after {self.shown}"
        try:
            self.shown += os.read(self.device, 4096)
        except OSError:
            return False
        return True

    def type_unseen(self, prompt, keys):
        while prompt not in self.shown:
            assert self.read(), self.shown
        wait_until(lambda: not self.echoes(), "the terminal to hide its input")
        os.write(self.device, keys)

    def echoes(self):
        return bool(termios.tcgetattr(self.device)[3] & termios.ECHO)

    def end(self):
        """The exit code, and all that the terminal has shown."""
        while self.read():
            pass
        assert self.echoes(), "the terminal still hides its input"
        os.close(self.device)
        return self.process.wait(TIMEOUT_SECONDS), self.shown.decode().replace("\r\n", "\n")


def names(t, target):
    command([RINGLOG, "produce", "coloured", *target], input=b"\x1b[31mred\n")
    command([RINGLOG, "group", "reset-offsets", NAME, "--topic", "coloured", "--to-earliest", *target])

    with t.case("control characters in a name are escaped in results and errors"):
        assert json.loads(command([RINGLOG, "group", "describe", NAME, "--json", *target])[1])["group"] == NAME
        for words in [["list"], ["describe", "--all"], ["delete", NAME], ["describe", NAME]]:
            said = "".join(command([RINGLOG, "group", *words, *target], check=False)[1:])
            assert ESCAPED in said and "\x1b" not in said and "\nINVENTED" not in said, (words, said)

    with t.case("a group with a blank at its end differs from its twin"):
        command([RINGLOG, "group", "reset-offsets", "twin ", "--topic", "coloured", "--to-earliest", *target])
        for words in [["list"], ["describe", "twin "], ["delete", "twin "]]:
            said = command([RINGLOG, "group", *words, *target])[1]
            assert r"twin\u{20}" in said, (words, said)

    with t.case("a terminal gets a record with escapes, and a pipe gets its bytes"):
        consume = [RINGLOG, "consume", "coloured", "--to-end", *target]
        assert Terminal(consume).end() == (0, "\\u{1b}[31mred\n")
        assert command(consume)[1] == "\x1b[31mred\n"


def passwords(t, target):
    create = [RINGLOG, "user", "create", "typist", *target]
    with t.case("a typed password is not shown, and must be repeated"):
        for repeated, code, result in [(b"horse\n", 0, "typist can log in"), (b"horses\n", 1, "the passwords differ")]:
            terminal = Terminal(create)
            terminal.type_unseen(b"Password for typist: ", b"horse\n")
            terminal.type_unseen(b"Repeat", repeated)
            ended, shown = terminal.end()
            assert ended == code and result in shown and "horse" not in shown, (ended, shown)

    with t.case("Ctrl-C at the question for a password leaves a working terminal"):
        terminal = Terminal(create)
        terminal.type_unseen(b"Password", b"\x03")
        assert terminal.end()[0] != 0

    with t.case("user create sends a request for each mechanism if the broker rejects them together, as Kafka does"):
        # A mechanism that is named twice makes ringlog answer as Kafka does.
        command([RINGLOG, "user", "create", "twice", "--mechanism", "SCRAM-SHA-256,SCRAM-SHA-512,SCRAM-SHA-512", *target], input=b"secret")
        listed = [line for line in command([RINGLOG, "user", "list", *target])[1].splitlines() if line.startswith("twice")]
        assert "SCRAM-SHA-256" in str(listed) and "SCRAM-SHA-512" in str(listed), listed


def progress(t, target):
    with t.case("only a job in the foreground draws its progress"):
        # The pause between the records is longer than that between two draws.
        job = f"(echo a; sleep 0.4; echo b) | TERM=xterm {RINGLOG} produce coloured {' '.join(target)}"
        assert "MB/s" in Terminal(["bash", "-mc", job]).end()[1]
        code, shown = Terminal(["bash", "-mc", f"{job} & wait $!"]).end()
        assert code == 0 and "MB/s" not in shown and "\x1b" not in shown, (code, shown)


def records(t, target):
    def produce(topic, lines):
        code, _, said = command([RINGLOG, "produce", topic, "--json", *target], input=lines, check=False)
        stored = command([RINGLOG, "consume", topic, "--to-end", "--json", *target])[1].splitlines()
        return code, said, [(record["key"], record["value"]) for record in map(json.loads, stored)]

    record = b'{"key":"k","value":"v"}'
    with t.case("produce --json reads records behind a byte order mark, between blank lines and with CRLF"):
        assert produce("saved", b"\xef\xbb\xbf\r\n" + record + b"\r\n \r\n" + record + b"\r\n\r\n") == (
            0, "ringlog: created topic saved\n", [("k", "v")] * 2)

    with t.case("produce --json does not silently write records as text"):
        code, said, stored = produce("noted", b'{"key":"k","value":"v","note":1}\n' + record)
        assert (code, stored) == (1, []) and "unknown field `note`" in said, (code, said, stored)
        code, said, stored = produce("titled", b"\ntitle\n" + record)
        assert (code, stored) == (0, [(None, ""), (None, "title"), (None, record.decode())]), (code, stored)
        assert "line 3 looks like JSON" in said, said


def spreading(t, target):
    with t.case("short runs of produce spread records without a key"):
        command([RINGLOG, "topic", "create", "short-runs", "--partitions", "4", *target])

        def is_spread():
            command([RINGLOG, "produce", "short-runs", *target], input=b"x\n")
            partitions = json.loads(command([RINGLOG, "topic", "offsets", "short-runs", "--json", *target])[1])
            return sum(partition["end"] > 0 for partition in partitions) > 1

        wait_until(is_spread, "records in two partitions")


def doubts(t, target):
    with t.case("commands warn of entries, quotas and properties that match nothing"):
        for words, warning in [("acl add --deny-principal User:u --topic sta*", "is no pattern"),
                               ("quota set --user User:u producer_byte_rate=1000", "matches no user"),
                               ("quota remove --user u producer-byte-rate", "did you mean producer_byte_rate?"),
                               ("config set --broker default log.retention.m=1 --dry-run", "did you mean log.retention.ms?")]:
            said = command([RINGLOG, *words.split(), *target])[2]
            assert said.startswith("ringlog: warning: ") and warning in said, (words, said)

    with t.case("commands name the topic or the flags that were probably meant"):
        for words, advice in [("config set --topic shrot-runs retention.ms=7d", "did you mean short-runs?"),
                              ("config describe --topic short_runs", "did you mean short-runs?"),
                              ("quota set producer_byte_rate=1MB", "--user, --client-id or --ip")]:
            code, _, said = command([RINGLOG, *words.split(), *target], check=False)
            assert code == 1 and advice in said and "trying again" not in said, (words, said)


def run(t, broker):
    target = ["--bootstrap", broker.bootstrap]
    names(t, target)
    passwords(t, target)
    progress(t, target)
    records(t, target)
    spreading(t, target)
    doubts(t, target)
