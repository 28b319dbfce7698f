"""Protobuf schemas that Confluent's registry or ringlog 0.3.0 has stored. The texts are recorded beside the unit tests of `schemas`."""

import json
from pathlib import Path

from registries import request

RECORDED = Path(__file__).resolve().parents[2] / "control/schemas/src/protobuf/tests/recorded.jsonl"
CASES = [case for case in map(json.loads, RECORDED.read_text(encoding="utf-8").splitlines()) if "references" not in case]


def inherited(t, registry):
    # A context in the mode IMPORT takes each text as it is.
    registry.put("/mode/:.inherited:", {"mode": "IMPORT"})
    texts = [(case, key) for case in CASES for key in ("stored", "normalized", "former", "former_normalized") if key in case]
    for schema_id, (case, key) in enumerate(texts, 1):
        registry.post(f"/subjects/:.inherited:s{schema_id}/versions", request(case[key], "PROTOBUF") | {"id": schema_id, "version": 1})
    registry.put("/mode/:.inherited:?force=true", {"mode": "READWRITE"})

    with t.case("a Protobuf request finds the version that Confluent's registry or the former release has stored for it"):
        for schema_id, (case, key) in enumerate(texts, 1):
            subject, query = f"/subjects/:.inherited:s{schema_id}", "?normalize=true" if key.endswith("normalized") else ""
            found = registry.post(subject + query, request(case["text"], "PROTOBUF"))
            assert (found["id"], found["schema"]) == (schema_id, case[key]), (key, found)
            assert registry.post(f"{subject}/versions{query}", request(case["text"], "PROTOBUF"))["id"] == schema_id, (key, schema_id)

    with t.case("a new Protobuf version has the text that Confluent's registry stores"):
        for number, case in enumerate(CASES):
            registry.register(f":.inherited:new{number}", case["text"], "PROTOBUF")
            assert registry.get(f"/subjects/:.inherited:new{number}/versions/1")["schema"] == case["stored"], number
