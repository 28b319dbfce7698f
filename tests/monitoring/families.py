"""The page /metrics: its two formats, and the documentation of its families."""

import re
import urllib.request

from prometheus import program
from suite import ROOT, TIMEOUT_SECONDS, command

# A family in the broker's code: its name, and then its help.
DECLARED = re.compile(r'"([a-z_]+)",\s*"[A-Z0-9][^"]*\."')


def scrape(broker, accept=None):
    """Content type and text."""
    request = urllib.request.Request(f"http://127.0.0.1:{broker.admin_port}/metrics", headers={"Accept": accept} if accept else {})
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as answer:
        return answer.headers["Content-Type"], answer.read().decode()


def types(text):
    return dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE))


def declared():
    """Also the families that only some brokers have: those with share groups, or with an issuer of tokens."""
    paths = [path for folder in ("src", "broker") for path in (ROOT / folder).rglob("*.rs")]
    sources = [path.read_text().split("#[cfg(test)]")[0] for path in paths]
    names = {name for source in sources if "Snapshot" in source for name in DECLARED.findall(source)}
    return {name if name.startswith("process_") else f"ringlog_{name}" for name in names}


def run(t, broker):
    with t.case("/metrics has Prometheus' text format where Accept asks for it, and promtool finds no fault in it"):
        kind, before = scrape(broker)
        assert kind.startswith("application/openmetrics-text;") and before.endswith("# EOF\n"), kind
        kind, text = scrape(broker, "text/plain;version=0.0.4;q=0.9,*/*;q=0.1")
        assert kind.startswith("text/plain; version=0.0.4") and "# EOF" not in text, kind
        assert command([program("promtool"), "check", "metrics"], input=text.encode()) == (0, "", "")
        expected = {(name + "_total" if kind == "counter" else name, kind) for name, kind in types(before).items()}
        assert expected <= types(text).items(), expected - types(text).items()
        counters = {name for name, kind in types(text).items() if kind == "counter"}
        assert counters == set(re.findall(r"^(\w+_total)\{", text, re.MULTILINE)), "counters whose samples have other names"

    with t.case("only APIs that have been called have a histogram"):
        counts = dict(re.findall(r'^ringlog_request_seconds_count\{api="(\w+)"\} (\d+)$', scrape(broker)[1], re.MULTILINE))
        assert "Metadata" in counts and "DeleteTopics" not in counts and "0" not in counts.values(), counts

    with t.case("docs/reference/metrics.md has every family in a table, and no other"):
        families = declared()
        served = set(types(scrape(broker)[1]))
        assert served <= families, f"not found in the code, or without help: {served - families}"
        cells = re.findall(r"^\| (.*?) \|", (ROOT / "docs/reference/metrics.md").read_text(), re.MULTILINE)
        documented = set(re.findall(r"`((?:ringlog|process)_\w+?)(?:_total|_bucket)?[`{]", " ".join(cells)))
        assert documented == families, f"missing: {sorted(families - documented)}; unknown: {sorted(documented - families)}"
