"""`ringlog consume`: which records it selects and how it prints them, compared with kcat."""

import json
import subprocess
import time

from suite import TIMEOUT_SECONDS, wait_until
from tools import finished, timed

MINUTE = 60_000


def lines(printed):
    return sorted(printed.splitlines())


def places(t, tools):
    # twenty records in each of two partitions, one every ten minutes; the last is five minutes old
    first = int(time.time() * 1000) - 195 * MINUTE
    tools.create("ticks", 2)
    for partition in [0, 1]:
        records = [(f"k{number % 3}", f"{partition}-{number}", first + number * 10 * MINUTE) for number in range(20)]
        tools.ringlog("produce", "ticks", "--json", "-p", partition, input=timed(records))

    def expected(numbers, partitions=(0, 1)):
        return sorted(f"{partition}-{number}".encode() for partition in partitions for number in numbers)

    def ours(*flags):
        return lines(tools.ringlog("consume", "ticks", *flags))

    def kcats(*flags):
        return lines(tools.kcat("-C", "-t", "ticks", "-e", *flags))

    with t.case("consume prints the last N records of each partition, as kcat does"):
        assert ours("-o", "-3", "-e") == kcats("-o", "-3") == expected([17, 18, 19])
        assert ours("-o", "-1000", "-e", "-p", "1") == expected(range(20), [1])

    with t.case("consume reads from an age on, and between two offsets or times"):
        assert ours("--from", "-1h", "-e") == kcats("-o", f"s@{first + 135 * MINUTE}") == expected(range(14, 20))
        assert ours("--from", "5", "--until", "8") == expected([5, 6, 7])
        assert ours("--from", "-2h", "--until", "-90m") == expected([8, 9, 10])
        begin, end = first + 10 * MINUTE, first + 40 * MINUTE
        assert ours("--from", f"@{begin}", "--until", f"@{end}") == kcats("-o", f"s@{begin}", "-o", f"e@{end}") == expected([1, 2, 3])
        assert ours("--from", "18", "--until", "1000") == expected([18, 19])
        assert ours("--from", "-1s", "-e") == ours("--from", "8", "--until", "5") == []
        assert "OFFSET_OUT_OF_RANGE" in tools.refusal("consume", "ticks", "-o", "21", "-e")

    with t.case("consume --key searches all partitions, and the last N are those of the key"):
        assert ours("--key", "k2", "-e") == expected(range(2, 20, 3))
        assert ours("--key", r"k\x32", "-o", "-2", "-e") == expected([14, 17])
        assert ours("--key", "k", "-e") == []

    with t.case("consume --contains searches keys, values and headers"):
        assert ours("--contains", "1-1", "-e") == expected([1, *range(10, 20)], [1])
        assert ours("--contains", "k2", "-o", "-2", "-e") == expected([14, 17])
        assert ours("--contains", "0-", "--key", "k0", "-e") == expected(range(0, 20, 3), [0])
        tools.ringlog("produce", "traced", "-H", "trace=abc", input=b"first\n")
        tools.ringlog("produce", "traced", input=b"second\n")
        for text, found in [("race", b"first\n"), ("bc", b"first\n"), ("traceabc", b""), ("FIRST", b"")]:
            assert tools.ringlog("consume", "traced", "-e", "--contains", text) == found, text

    with t.case("consume --search ignores case, and --filter counts the last records that match"):
        assert tools.ringlog("consume", "traced", "-e", "--search", "FIRST") == b"first\n"
        assert tools.ringlog("consume", "traced", "-e", "--search", "FIRST", "--match-case") == b""
        assert ours("--filter", "key=K2", "--filter", "value~0-", "-o", "-2", "-e") == expected([14, 17], [0])

    with t.case("consume --ranges reads other offsets in each partition"):
        assert ours("--ranges", "0:3-5,1:18-1000") == expected([3, 4], [0]) + expected([18, 19], [1])
        assert "does not exist" in tools.refusal("consume", "ticks", "--ranges", "2:0-1")
        assert "expected PARTITION:FROM-UNTIL" in tools.refusal("consume", "ticks", "--ranges", "0:5-3", code=2)


def formats(t, tools):
    with t.case("consume --format prints the same bytes as kcat"):
        tools.create("bytes")
        tools.kcat("-P", "-t", "bytes", "-K:", "-Z", "-H", "a=1", "-H", "null", input=b"k:v\n\xff\x00:\x1b[2J\x80\ndeleted:\nno key\n")
        tools.kcat("-P", "-t", "bytes", "-K:", input=b"empty:\n")
        form = r"%t\t%p\t%o\t%T %K %S [%k] [%s] %R %h 100%%\x21\n"
        printed = tools.ringlog("consume", "bytes", "-e", "-f", form)
        assert printed == tools.kcat("-C", "-t", "bytes", "-e", "-f", form) and printed.count(b"100%!\n") == 5, printed
        assert tools.ringlog("consume", "bytes", "-e", "-f", form.replace("%s", "%v").replace("%T", "%d").replace("%S", "%V")) == printed
        assert tools.ringlog("consume", "bytes", "-e", "-K", r"\t") == tools.kcat("-C", "-t", "bytes", "-e", "-K", r"\t")


def topics(t, tools):
    for topic in ["orders-eu", "orders-us", "old-orders-eu"]:
        tools.ringlog("produce", topic, input=f"of {topic}\n".encode())
    both = [b"orders-eu: of orders-eu", b"orders-us: of orders-us"]

    with t.case("consume reads several topics and patterns, each topic once"):
        for names in [["orders-eu", "orders-us", "orders-eu"], ["-r", "orders-.*"], ["--regex", "orders-eu|x", "orders-.."]]:
            assert lines(tools.ringlog("consume", *names, "-e", "-f", r"%t: %v\n")) == both, names
        assert "no topic matches orders" in tools.refusal("consume", "-r", "orders", "-e")
        assert "invalid regular expression" in tools.refusal("consume", "-r", "a)(b", "-e")

    with t.case("a group commits the offsets of all its topics"):
        grouped = ["consume", "-r", "orders-.*", "-e", "--group", "shop", "--json"]
        assert sorted(json.loads(line)["topic"] for line in tools.ringlog(*grouped).splitlines()) == ["orders-eu", "orders-us"]
        tools.ringlog("produce", "orders-us", input=b"new\n")
        assert [json.loads(line)["value"] for line in tools.ringlog(*grouped).splitlines()] == ["new"]

    with t.case("a misspelled topic fails without waiting, and the near one is suggested"):
        for command in [["consume", "orders-us", "odrers-eu"], ["consume", "odrers-eu", "-g", "shop"], ["copy", "odrers-eu", "other"]]:
            # with this timeout, a command that waited would not end within the test
            said = tools.refusal(*command, "--timeout-ms", "3600000")
            assert "UNKNOWN_TOPIC_OR_PARTITION" in said and "did you mean orders-eu?" in said, said

    with t.case("consume waits for a topic with a new name, or with the next number"):
        for topic in ["wxyz", "wxyz-2"]:
            line = tools.line("consume", topic, "-n", "1", "--timeout-ms", TIMEOUT_SECONDS * 1000)
            with subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as early:
                try:
                    said = early.stderr.readline()
                    assert b"trying again" in said, said
                    tools.ringlog("produce", topic, input=b"first\n")
                    assert (early.communicate(timeout=TIMEOUT_SECONDS)[0], early.returncode) == (b"first\n", 0)
                finally:
                    early.kill()


def transactions(t, tools):
    tools.create("payments")
    with tools.transactions("payments") as producer:
        # 414 records and four markers
        wait_until(lambda: tools.ends("payments") == [418], "the markers")

        def read(*flags):
            return tools.ringlog("consume", "payments", "-e", *flags).splitlines()

        with t.case("consume prints committed records or all, as kcat does"):
            committed, everything = read("--isolation-level", "read_committed"), read()
            assert len(committed) == 205 and all(value.startswith(b"committed") for value in committed)
            assert len(everything) == 414 and read("--isolation-level", "all") == everything
            for level, ours in [("read_committed", committed), ("read_uncommitted", everything)]:
                assert tools.kcat("-C", "-t", "payments", "-e", "-X", f"isolation.level={level}").splitlines() == ours, level

        with t.case("the last N are records, not markers or aborted ones"):
            assert read("-o", "-7", "--isolation-level", "committed") == committed[-7:]
            assert read("-o", "-7") == everything[-7:]

        with t.case("records that are not committed are marked, and are not written again"):
            marked = read("--json", "--isolation-level", "all")
            if t.pace != "quick":
                assert read("--json") == marked, "the wait for the open transaction must end"
            marks = {(found["value"].split("-")[0], found.get("transaction")) for found in map(json.loads, marked)}
            assert marks == {("committed", None), ("aborted", "aborted"), ("open", "undecided")}
            assert b"aborted transactions" in finished(tools.line("consume", "payments", "-e")).stderr
            tools.create("replayed")
            said = tools.refusal("produce", "replayed", "--json", input=b"\n".join(marked))
            assert "are left out" in said and "line 410" in said, said
            assert tools.ringlog("consume", "replayed", "-e").splitlines() == committed
            assert json.loads(tools.ringlog("produce", "replayed", "--json", "--include-uncommitted", input=marked[-1])) == {"records": 1}
        # More than one fetch lies between the open records and their marker.
        tools.ringlog("produce", "payments", input=(b"x" * 100_000 + b"\n") * 30)
        began = time.monotonic()
        with subprocess.Popen(tools.line("consume", "payments", "--json", "--count", 414), stdout=subprocess.PIPE) as follower:
            for _ in range(409):
                follower.stdout.readline()
            tools.ringlog("transaction", "abort", "payments-one")
            followed = [json.loads(line)["transaction"] for line in follower.stdout]
        producer.kill()

    with t.case("JSON in a pipe waits for the outcome of an open transaction"):
        # On a stalled machine, the wait may have ended before the abort.
        assert followed == ["aborted"] * 5 or time.monotonic() - began >= 5, followed

    with t.case("a record is marked by an abort that lies beyond its fetch"):
        wait_until(lambda: len(read("--isolation-level", "committed")) == 235, "the abort")
        assert [json.loads(line).get("transaction") for line in read("--json")[409:]] == ["aborted"] * 5 + [None] * 30


def run(t, tools):
    places(t, tools)
    formats(t, tools)
    topics(t, tools)
    transactions(t, tools)
