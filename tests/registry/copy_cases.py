"""`ringlog copy` between two registries that have other schemas under the same ids."""

import base64
import json
import struct
import uuid

from command_cases import Commands
from registries import one_broker, record

KEY = record("Key", id="long")
MONEY = record("Money", cents="long")
FIRST = record("Order", price="Money")
SECOND = {**FIRST, "fields": [*FIRST["fields"], {"name": "note", "type": "string", "default": ""}]}


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def encoded(data):
    return base64.b64encode(data).decode()


def decoded(shell, topic):
    return [(found["key"], found["value"]) for found in shell.records(f"{topic} --decode")]


def translation(t, source, destination, here, there):
    to_there = ["--to-bootstrap", destination.bootstrap]
    references = [{"name": "Money", "subject": "money", "version": 1}]
    source.registry.register("money", MONEY)
    key_id = source.registry.register("orders-key", KEY)
    first, second = (source.registry.register("orders-value", schema, references=references) for schema in [FIRST, SECOND])
    for number in range(6):
        destination.registry.register(f"people{number}-value", record(f"Person{number}", age="long"))
    destination.registry.put("/config/money", {"compatibility": "NONE"})
    destination.registry.register("money", record("Money", euros="long"))
    here.text("topic create orders")

    with t.case("copy gives keys and values the ids of the destination, and registers their references and earlier versions"):
        here.feed("produce orders --encode --encode-key", {"price": {"cents": 1}, "note": "new"}, more=["--key", '{"id":1}'])
        # a compressed batch that is large enough to pass as it is
        lines = (f'{{"id":{number}}}|{{"price":{{"cents":{number**3}}}}}' for number in range(2000))
        here.feed(f"produce orders --encode-key --schema-id {first} -K | -z lz4", *lines)
        here.feed("produce orders --encode --key-schema-id", "", more=[key_id, "-Z", "--key", '{"id":1}'])
        result = here.json("copy orders sales", *to_there)
        assert decoded(there, "sales") == decoded(here, "orders") and result["records"] == 2002, result
        subjects = {schema["source_id"]: schema["subject"] for schema in result["schemas"]}
        assert subjects == {key_id: "sales-key", first: "sales-value", second: "sales-value"}, result
        latest = destination.registry.get("/subjects/sales-value/versions/latest")
        assert (latest["version"], json.loads(latest["schema"]), latest["references"][0]["version"]) == (2, SECOND, 2), latest

    with t.case("the next run of a copy registers nothing, and translates a guid in a header"):
        guid = uuid.UUID(source.registry.get(f"/schemas/ids/{first}")["guid"])
        header = {"key": "__value_schema_id", "value_base64": encoded(b"\1" + guid.bytes)}
        here.feed("produce orders --json", {"value_base64": encoded(b"\x54"), "headers": [header]})
        before = there.json("topic offsets _schemas")
        here.text("copy orders sales", *to_there)
        assert decoded(there, "sales")[-1] == (None, {"price": {"cents": 42}})
        assert there.json("topic offsets _schemas") == before

    with t.case("binary data that only begins like an id is copied as it is"):
        here.text("topic create binary")
        pairs = [(framed(first, b"\x80\x80\1"), framed(first, b"\xff")), (framed(77_777, b"abc"), b"\1" * 20)]
        here.feed("produce binary --json", *({"key_base64": encoded(key), "value_base64": encoded(value)} for key, value in pairs))
        code, _, said = here.run("copy binary", *to_there)
        assert code == 0 and "copied as they are" in said, said
        assert there.text("consume binary -e -f %k{hex}%v{hex}") == here.text("consume binary -e -f %k{hex}%v{hex}")
        assert not [name for name in destination.registry.get("/subjects") if name.startswith("binary")]

    with t.case("keys that are numbers stay as they are, although some decode by the key schema of another topic"):
        here.text("topic create numbers")
        keys = [struct.pack(">q", key_id << 24 | low).hex() for low in [0xFFFFFF, 0x808001, 0x818102]]
        here.feed("produce numbers -f %k{hex},%v", *(f"{key},x" for key in keys))
        assert here.json("copy numbers", *to_there)["schemas"] == []
        assert there.text("consume numbers -e -f %k{hex},").split(",")[:-1] == keys

    with t.case("a schema of another topic is registered for the copy, and not for that topic"):
        here.text("copy orders again")
        here.text("copy again --until 2001", *to_there)
        assert decoded(there, "again") == decoded(here, "again")[:2001]
        assert "orders-value" not in destination.registry.get("/subjects")

    with t.case("copy writes no record whose schema the destination rejects, unless it may keep the ids"):
        code, _, said = here.run("copy orders people0", *to_there)
        assert code == 1 and "incompatible" in said and "--keep-schema-ids" in said and there.records("people0") == [], said
        here.text("copy orders people0 --keep-schema-ids", *to_there)
        assert there.text("consume people0 -e -f %k{hex}%v{hex}") == here.text("consume orders -e -f %k{hex}%v{hex}")


def run(t):
    settings = {"offsets.topic.num.partitions": "1"}
    source, destination, plain = one_broker(t, settings), one_broker(t, settings), t.broker(settings)
    here = Commands(source.bootstrap)
    translation(t, source, destination, here, Commands(destination.bootstrap))

    with t.case("copy keeps the ids with a warning if one side has no registry"):
        code, _, said = here.run("copy orders --to-bootstrap", plain.bootstrap)
        assert code == 0 and said.count("the destination has no built-in schema registry") == 1, said
        code, _, said = Commands(plain.bootstrap).run("copy orders returned --to-bootstrap", source.bootstrap)
        assert code == 0 and "the source has no built-in schema registry" in said, said
        assert decoded(here, "returned") == decoded(here, "orders")
