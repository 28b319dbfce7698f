"""Compares two normalised answers field by field."""

import json
from collections import Counter
from dataclasses import dataclass

from normal import identity

MISSING = "<missing>"


@dataclass
class Difference:
    """`field` is a path without indexes, such as topics.partitions.error_code. `within` has the structures on that path, innermost first."""
    request: object
    field: str
    kafka: object
    ringlog: object
    within: list

    def __str__(self):
        place = [part for structure in reversed(self.within) for part in identity(structure)]
        return f"{self.field} of {place}: Kafka has {self.kafka!r:.500}, ringlog has {self.ringlog!r:.500}"


def differences(request, kafka, ringlog, path=(), within=()):
    def found(name, one, other, within):
        return Difference(request, ".".join([*path, name] if name else path), one, other, list(within))

    if kafka == ringlog:
        return
    if isinstance(kafka, dict) and isinstance(ringlog, dict):
        if kafka.get("error_code") != ringlog.get("error_code"):  # the other fields differ because of it
            yield found("error_code", kafka.get("error_code", "NONE"), ringlog.get("error_code", "NONE"), (kafka, *within))
            return
        for name in kafka | ringlog:
            yield from differences(request, kafka.get(name, MISSING), ringlog.get(name, MISSING), (*path, name), (kafka, *within))
    elif isinstance(kafka, list) and isinstance(ringlog, list) and all(isinstance(element, dict) for element in kafka + ringlog):
        ones, others = by_identity(kafka), by_identity(ringlog)
        if [key for key in ones if key in others] != [key for key in others if key in ones]:
            yield found("order", list(ones), list(others), within)
        for key in ones | others:
            yield from differences(request, ones.get(key, MISSING), others.get(key, MISSING), path, within)
    else:
        yield found("", kafka, ringlog, within)


def by_identity(elements):
    seen, result = Counter(), {}
    for element in elements:
        key = json.dumps(identity(element))
        seen[key] += 1
        result[key, seen[key]] = element
    return result
