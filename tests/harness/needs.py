"""Compares the programs that a suite starts with its needs in tests/suites.txt.

CI has every program, so without this check a missing declaration would fail only on a user's machine.
"""

import sys

from checkout import CACHE, ROOT

_ROWS = [line.partition("#")[0].split() for line in (ROOT / "tests/suites.txt").read_text().splitlines()]
DECLARED = {row[0]: row[2:] for row in _ROWS if row}
KNOWN = {need for needs in DECLARED.values() for need in needs}


def used_by(command):
    """The needs that a command line uses. Each has the name of a program, or of a folder in the cache."""
    words = list(map(str, command)) if isinstance(command, list | tuple) else [str(command)]
    program = next((word for word in words if word != "env" and "=" not in word), "").replace("keytool", "java")
    return {need for need in KNOWN if need == program or any(f"{CACHE / need}/" in word for word in words)}


def watch(suite, pace):
    """Returns a set that collects the needs which this process uses, although the suite has not declared them."""
    always, _, thorough = " ".join(DECLARED[suite]).partition("+")
    declared = set(always.split() + ([] if pace == "quick" else thorough.split()))
    # An application such as java/flink brings Java. The harness tries gdb after a timeout, and can do without it.
    declared |= {need.partition("/")[0] for need in declared} | {"gdb"}
    undeclared = set()

    def note(event, arguments):
        if event == "subprocess.Popen":
            undeclared.update(used_by(arguments[1]) - declared)

    sys.addaudithook(note)
    return undeclared
