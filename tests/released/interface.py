"""Lists the interface for programs and scripts, one item a line: commands, flags, their values, JSON keys, metrics and labels, versions
of APIs, properties. The list of a release is a golden file. Later versions may add lines but not remove any."""

import json
import re
from pathlib import Path

from broker import RINGLOG, ROOT, Broker
from suite import command
from wire import API_VERSIONS, Wire

# Commands with JSON output, and the prefix of their keys in the golden file.
JSON_COMMANDS = {
    "topic list": ["topic", "list"],
    "topic describe": ["topic", "describe", "iface"],
    "topic offsets": ["topic", "offsets", "iface"],
    "config describe": ["config", "describe", "--topic", "iface", "--all"],
    "group list": ["group", "list"],
    "group describe": ["group", "describe", "g"],
    "cluster info": ["cluster", "info"],
    "cluster brokers": ["cluster", "brokers"],
    "cluster log-dirs": ["cluster", "log-dirs"],
    "cluster balance": ["cluster", "balance", "--no-preview"],
    "cluster features": ["cluster", "features"],
    "consume": ["consume", "iface", "-e"],
}


def of_commands(path: tuple[str, ...] = ()) -> set[str]:
    """Commands, flags and possible values, from `--help`."""
    name = " ".join(path)
    found = {f"command {name}"}
    section = ""
    for line in command([RINGLOG, *path, "--help"])[1].splitlines():
        if heading := re.fullmatch(r"([A-Z]\w+(?:[ a-z]* commands)?):", line):
            section = heading[1]
        elif section.lower().endswith("commands") and (entry := re.match(r"  ([a-z][\w-]*)", line)) and entry[1] != "help":
            found |= of_commands((*path, entry[1]))
        elif section == "Options" and (flag := re.match(r"\s+(?:(-\w), )?(--[\w-]+)", line)):
            found |= {f"flag {name} {spelling}" for spelling in flag.groups() if spelling}
        if values := re.search(r"\[possible values: ([^\]]*)\]", line):
            found |= {f"value {name} {value}" for value in values[1].split(", ")}
    return found


def _keys(value: object, at: str) -> set[str]:
    if isinstance(value, list):
        return set().union(*(_keys(item, f"{at}[]") for item in value))
    if not isinstance(value, dict):
        return set()
    return set().union(*({f"json {at}.{key}"} | _keys(item, f"{at}.{key}") for key, item in value.items()))


def of_json(broker: Broker) -> set[str]:
    """Keys of every JSON answer, on a broker with the topic `iface` and the group `g`."""
    found: set[str] = set()
    for name, words in JSON_COMMANDS.items():
        text = command([RINGLOG, *words, "--json", "--bootstrap", broker.bootstrap])[1]
        # `consume` prints one value a line, the others print one in total
        values = [json.loads(line) for line in text.splitlines()] if name == "consume" else [json.loads(text)]
        found |= set().union(*(_keys(value, name) for value in values))
    return found


def of_metrics(broker: Broker) -> set[str]:
    text = broker.http("/metrics")[1]
    found = {f"metric {name} {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)}
    for name, labels in re.findall(r"^(\w+)\{([^}]*)\}", text, re.M):
        found |= {f"label {name} {label}" for label in re.findall(r"(\w+)=", labels)}
    return found


def of_apis(broker: Broker) -> set[str]:
    with Wire(broker.address) as wire:
        answer = wire.call(API_VERSIONS, 0, b"")
    count = int.from_bytes(answer[2:6], "big")
    rows = (answer[6 + 6 * index:12 + 6 * index] for index in range(count))
    ranges = ([int.from_bytes(row[at:at + 2], "big", signed=True) for at in (0, 2, 4)] for row in rows)
    return {f"api {key} v{version}" for key, lowest, highest in ranges for version in range(lowest, highest + 1)}


def of_properties() -> set[str]:
    text = Path(ROOT, "docs/reference/configuration.md").read_text()
    return {f"property {name}" for name in re.findall(r"^\|\s*`([a-z][\w.]+)`", text, re.M)}
