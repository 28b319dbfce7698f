"""A question about an identity, with its expected outcome."""

from collections.abc import Callable
from dataclasses import dataclass

ADMITTED, REJECTED = "both admit it under one name", "both reject it"


@dataclass
class Case:
    """`question` is for Judge.java. `ask_ringlog` returns a name, or None for a rejection. `outcome` is ADMITTED, REJECTED, or the first
    cell of a row in compatibility.md. A row stands for a case that only ringlog rejects; no outcome lets ringlog admit more than Kafka."""
    title: str
    outcome: str
    question: dict
    ask_ringlog: Callable

    def disagreement(self, kafka):
        name, own = kafka.get("name"), self.ask_ringlog()
        is_expected = (name is None) == (self.outcome == REJECTED) and own == (name if self.outcome == ADMITTED else None)
        return None if is_expected else f"{self.title!a}: Kafka has {kafka!a}, and ringlog {own!a}; expected: {self.outcome}"
