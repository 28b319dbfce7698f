"""Completion in a real bash."""

from broker import RINGLOG, free_port
from terminal import Terminal

# The default is short, because a person waits. A busy machine may need longer.
PATIENT = "--timeout-ms 60000"


def run(t, address):
    """The cluster of `address` has the topic `other`, and that of the profile `prod` the topic `secured`."""
    with Terminal() as terminal:
        terminal.run(f"PATH={RINGLOG.parent}:$PATH; source <(ringlog completion bash)")

        def completes(keys, line):
            for key in ["C-e", "C-u", *keys]:
                terminal.press(key)
            return terminal.shows(line)

        with t.case("bash completes commands and flags"):
            completes(["ringlog top", "Tab", "cre", "Tab", "x --if-n", "Tab"], "ringlog topic create x --if-not-exists")

        with t.case("bash completes the topics of the cluster that the line names, before or behind the cursor"):
            completes([f"ringlog -b PLAINTEXT://{address} {PATIENT} consume o", "Tab"], "consume other")
            completes([f"ringlog config describe -F prod {PATIENT} --topic=", "Tab"], "--topic=secured")
            behind = f" -b {address} {PATIENT}"
            completes([f"ringlog topic delete o{behind}", *["Left"] * len(behind), "Tab"], "topic delete other ")

        with t.case("bash prints nothing if the cluster cannot be asked"):
            for flag in [f"-b 127.0.0.1:{free_port()}", "-F missing"]:
                screen = completes([f"ringlog consume {flag} o", "Tab", "!"], f"ringlog consume {flag} o!")
                assert screen.count("\n") == 0, screen
