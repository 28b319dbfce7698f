"""What the monitoring of a side shows about its links."""

import json


def metric(side, name, link):
    """The sum of `ringlog_mirror_NAME` over the topics and the running brokers. It fails if no broker has it."""
    lines = [line for node in side.nodes if node.alive for line in node.http("/metrics")[1].splitlines()]
    found = [float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(f"ringlog_mirror_{name}{{") and f'link="{link}"' in line]
    assert found, f"no broker has ringlog_mirror_{name} of {link}"
    return sum(found)


def health(side):
    """The exit code of `cluster health`, and the codes of its reasons about mirrors."""
    code, out, err = side.run("cluster", "health", "--json", check=False)
    assert out, err
    return code, [reason["code"] for reason in json.loads(out)["reasons"] if "mirror" in reason["code"]]
