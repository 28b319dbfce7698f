"""What the monitoring of a side shows about its links."""

import json

from waiting import same


def metric(side, name, link):
    """The sum of `ringlog_mirror_NAME` over the topics and the running brokers. It fails if no broker has it."""
    lines = [line for node in side.nodes if node.alive for line in node.http("/metrics")[1].splitlines()]
    found = [float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(f"ringlog_mirror_{name}{{") and f'link="{link}"' in line]
    assert found, f"no broker has ringlog_mirror_{name} of {link}"
    return sum(found)


def health(side):
    """The exit code of `cluster health`, the codes of its reasons about mirrors, and the subjects of its stalls."""
    code, out, err = side.run("cluster", "health", "--json", check=False)
    assert out, err
    reasons = json.loads(out)["reasons"]
    stalls = [subject for reason in reasons if reason["code"] == "work_stalled" for subject in reason["subjects"]]
    return code, [reason["code"] for reason in reasons if "mirror" in reason["code"]], stalls


def assert_failing(side, reasons):
    """The health has these reasons about a failing link. They leave the cluster healthy until the copy has stalled."""
    code, found, stalls = health(side)
    assert all(subject.startswith("mirror of ") for subject in stalls), stalls
    same((code, found), (3 if stalls else 0, reasons))
