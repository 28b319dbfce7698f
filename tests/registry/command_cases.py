"""`ringlog schema`, `produce --encode` and `consume --decode`."""

import base64
import json
import re
import struct
import subprocess
import tempfile
import uuid
from pathlib import Path

from registries import one_broker, record
from shell import Shell
from suite import CACHE, TIMEOUT_SECONDS, command

FORMATS = ["avro", "json", "protobuf"]
ORDER = {"id": 7, "note": "größe", "price": {"cents": 250}}
FIRST = record("Order", id="long")
SECOND = {**FIRST, "fields": [*FIRST["fields"], {"name": "note", "type": "string", "default": "é"}]}


class Commands(Shell):
    def fed(self, words, *lines, more=()):
        """Exit code, standard output and standard error of a command that reads these lines."""
        text = "".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines)
        return command(self.line(words, *more), input=text.encode(), check=False)

    def feed(self, words, *lines, more=()):
        code, out, err = self.fed(words, *lines, more=more)
        assert code == 0 and re.fullmatch(r"(ringlog: (warning: )?created topic .*\n)?", err), (words, code, out, err)
        return out

    def records(self, words):
        return [json.loads(line) for line in self.text(f"consume {words} --to-end --json").splitlines()]

    def code(self, words):
        return json.loads(self.refused(words, "--json"))["error"]["code"]


def subjects(t, shell, folder):
    def saved(name, content, encoding="utf-8"):
        text = content if isinstance(content, str) else json.dumps(content, indent=2, ensure_ascii=False)
        (folder / name).write_text(text, encoding, newline="\r\n")
        return folder / name

    with t.case("a schema is registered once, however an editor has saved it"):
        assert shell.json("schema list") == []
        assert shell.text("schema register orders-value", saved("1.avsc", FIRST)) == "registered version 1 of orders-value with id 1\n"
        for index, encoding in enumerate(["utf-8", "utf-8-sig", "utf-16", "utf-16-be"]):
            done = shell.json("schema register orders-value", saved("2.json", SECOND, encoding))
            assert done == {"subject": "orders-value", "version": 2, "id": 2, "created": index == 0}, (encoding, done)
        assert "is not UTF-8" in shell.refused("schema register orders-value", saved("2.avsc", SECOND, "cp1252"))
        assert "--format" in shell.refused("schema register text", saved("text.json", {"type": "string"}))

    with t.case("list, show and diff"):
        assert shell.json("schema list") == [{"subject": "orders-value", "format": "AVRO", "version": 2, "id": 2}]
        shown = shell.json("schema show orders-value 1")
        assert (shown["versions"], shown["compatibility"], json.loads(shown["schema"])) == ([1, 2], "BACKWARD", FIRST), shown
        assert shell.json("schema show --id", shown["guid"])["subjects"] == [{"subject": "orders-value", "version": 1}]
        assert json.loads(shell.text("schema show --id 2 --schema-only")) == SECOND
        added = [line for line in shell.text("schema diff orders-value").splitlines()[2:] if line[0] == "+"]
        assert any('"note"' in line for line in added) and not any('"Order"' in line for line in added), added
        assert [shell.code(f"schema show {what}") for what in ["absent", "orders-value 9", "--id 99"]] == [
            "SUBJECT_NOT_FOUND", "VERSION_NOT_FOUND", "SCHEMA_NOT_FOUND"]

    with t.case("a refusal names the field, and the level decides"):
        third = saved("3.avsc", record("Order", id="long", country="string"))
        code, out, _ = shell.run("schema check orders-value", third)
        assert code == 3 and "not compatible" in out and "country" in out, out
        assert "country" in shell.refused("schema register orders-value", third)
        assert shell.text("schema compatibility orders-value --set forward") == "FORWARD\n"
        assert shell.json("schema check orders-value", third)["compatible"] and shell.text("schema compatibility") == "BACKWARD\n"
        assert shell.text("schema compatibility orders-value --unset") == "BACKWARD\n"

    with t.case("references, and subjects with any name"):
        name = "a/b c+%41&\u202e?"
        shell.text("schema register", name, saved("money.proto", 'syntax = "proto3";\nmessage Money { int32 cents = 1; }\n', "utf-16"))
        bill = 'syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }'
        shell.feed("schema register bills-value -", bill, more=["--reference", f"money.proto={name}"])
        assert shell.json("schema show bills-value")["references"] == [{"name": "money.proto", "subject": name, "version": 1}]
        for text in [shell.text("schema list"), shell.text("schema show bills-value"), shell.text("schema show", name)]:
            assert r"a/b c+%41&\u{202e}?" in text and "\u202e" not in text, text
        assert "\u202e" not in shell.refused("schema delete", name)

    with t.case("each command fails if the disk for its output is full"):
        file = saved("full.avsc", FIRST)
        changes = [f"register full {file}", f"check full {file}", "delete full"]
        for words in ["list", "show orders-value", "diff orders-value", "compatibility", "verify", *changes]:
            with open("/dev/full", "wb") as full:
                done = subprocess.run(shell.line(f"schema {words}"), stdout=full, stderr=subprocess.PIPE, timeout=TIMEOUT_SECONDS)
            assert done.returncode == 1 and b"standard output" in done.stderr, done

    with t.case("a permanent deletion of the latest version deletes one version"):
        shell.feed("schema register gone -", record("A"))
        for doc in "bc":
            shell.feed("schema register gone -", {**record("A"), "doc": doc})
        assert shell.json("schema delete gone latest --permanent")["deleted"] == [3]
        assert shell.text("schema delete gone") == "deleted versions 1, 2 of gone\n"
        assert shell.json("schema list gone") == [] and [row["deleted"] for row in shell.json("schema list gone --deleted")] == [True]
        assert shell.json("schema delete gone --permanent")["deleted"] == [1, 2]
        assert shell.code("schema delete gone") == "SUBJECT_NOT_FOUND" and shell.text("schema delete gone --if-exists") == ""


def serializers(t, shell, broker):
    def client(action):
        script = Path(__file__).with_name("command_client.py")
        return command([CACHE / "registry-python/bin/python", script, action, broker.bootstrap, broker.registry.url])[1]

    with t.case("consume reads the records of Confluent's serializers, by id and by guid"):
        client("write")
        for topic in FORMATS:
            by_id, by_guid = shell.records(f"{topic} --decode")
            shown = shell.json(f"schema show {topic}-value")
            assert (by_id["value"], by_id["value_schema_id"]) == (ORDER, shown["id"]), by_id
            assert (by_guid["value"], by_guid["value_schema_guid"]) == (ORDER, shown["guid"]), by_guid
            assert not any("value_schema_id" in found for found in shell.records(topic))

    with t.case("Confluent's deserializers read the records of produce"):
        order = {**ORDER, "id": 8}
        for topic in FORMATS:
            flag = "--message Order" if topic == "protobuf" else "--encode"
            shell.feed(f"produce {topic} {flag}", order)
        assert json.loads(client("read")) == dict.fromkeys(FORMATS, order)

    with t.case("produce names the line and the field that do not fit"):
        for topic in FORMATS:
            flag = "--message Order" if topic == "protobuf" else "--encode"
            code, _, err = shell.fed(f"produce unfit --subject {topic}-value {flag}", ORDER, "", {**ORDER, "price": {"cents": "many"}})
            assert code == 1 and "line 3" in err and "cents" in err, err
        assert shell.code("produce absent --encode") == "SUBJECT_NOT_FOUND"
        assert "absent" not in shell.text("topic list")

    with t.case("produce does not blame compaction for a record without a schema id"):
        shell.text("topic create validated --config confluent.value.schema.validation=true")
        code, _, err = shell.fed("produce validated", "plain")
        assert code == 1 and "schema.validation" in err and "compact" not in err, err

    with t.case("decoded records are produced again, without the header of the old schema"):
        shell.feed("produce again --json --subject avro-value", *shell.records("avro --decode"))
        assert [(found["value"], found["headers"]) for found in shell.records("again --decode")] == [(ORDER, []), (ORDER, []), (order, [])]


def records(t, shell, broker):
    with t.case("keys, tombstones and all digits survive, and filters look at the JSON"):
        broker.registry.register("orders-key", '"string"')
        lines = ['"a"\t{"id":9007199254740993,"note":"x"}', '"b"\t{"id":4242,"note":"y"}', '"a"\t']
        shell.feed(r"produce orders --encode --encode-key -K \t -Z", *lines)
        assert shell.text(r"consume orders -e --decode -K \t").splitlines() == lines
        assert [found["offset"] for found in shell.records("orders --decode --key a")] == [0, 2]
        assert [found["offset"] for found in shell.records("orders --decode --contains 4242 --from -1")] == [1]
        assert "key_schema_id" not in shell.records("orders --decode=value")[0]

    with t.case("a record that cannot be decoded is reported, and a group reads on"):
        values = [struct.pack(">bi", 0, 999_999), b"\0\0\0\0\1\x80", b"plain", b"\0\0\0\0\1\x02"]
        long_key = base64.b64encode(struct.pack(">q", 5)).decode()
        shell.feed("produce mixed --json", *({"key_base64": long_key, "value_base64": base64.b64encode(value).decode()} for value in values))
        code, out, err = shell.run("consume mixed --decode --to-end --json --group readers")
        found = [json.loads(line) for line in out.splitlines()]
        assert ["value_error" in one for one in found] == [True, True, False, False] and found[3]["value"] == {"id": 1}, found
        assert code == 1 and "mixed-0 at offset 1" in err and "2 of 4 records" in err, err
        assert shell.records("mixed --decode --group readers") == []

    with t.case("keys that are longs or UUIDs are not taken for schema ids"):
        schema_id = broker.registry.register("counts-value", record("Count", n="long"))
        keys = [f"{schema_id:010x}818202", f"{999_999:010x}818202", "0012" + "ab" * 14]
        shell.feed("produce counts --encode --format %k{hex}=%v", *(key + '={"n":1}' for key in keys))
        assert [base64.b64decode(found["key_base64"]).hex() for found in shell.records("counts --decode")] == keys

    with t.case("a context has its own ids and references"):
        shell.feed("schema register :.eu:money -", record("Money", euros="int"))
        shell.feed("schema register :.eu:prices-value - --reference Money=money", record("Price", net="Money"))
        shell.feed("produce prices --subject :.eu:prices-value", {"net": {"euros": 5}})
        assert shell.text("consume prices -e --decode --schema-context eu") == '{"net":{"euros":5}}\n'

    with t.case("the subject of a topic selects the context of its ids, guids and references"):
        for context, field in [("a", "refund"), ("b", "payment")]:
            shell.feed(f"schema register :.{context}:sum -", record("Sum", **{field: "int"}))
            shell.feed(f"schema register :.{context}:{field}s-value - --reference Sum=sum", record("Entry", sum="Sum"))
        shell.feed("schema register sum -", record("Sum", other="int"))
        shown = shell.json("schema show payments-value --id 2")
        assert shown["subjects"] == [{"subject": ":.b:payments-value", "version": 1}], shown
        shell.feed("produce refunds --schema-id 2", {"sum": {"refund": 1}})
        shell.feed("produce payments --encode", {"sum": {"payment": 2}})
        header = {"key": "__value_schema_id", "value_base64": base64.b64encode(b"\1" + uuid.UUID(shown["guid"]).bytes).decode()}
        shell.feed("produce payments --json", {"value": "\x06", "headers": [header]})
        found = [(one["topic"], one["value"]["sum"]) for one in shell.records("refunds payments --decode")]
        assert sorted(found, key=str) == [("payments", {"payment": 2}), ("payments", {"payment": 3}), ("refunds", {"refund": 1})], found
        assert [one["offset"] for one in shell.records("payments --filter sum.payment=2")] == [0]
        assert shell.records("payments --decode --schema-context a")[0]["value"] == {"sum": {"refund": 2}}

    with t.case("more schemas than the cache holds"):
        ids = [broker.registry.register(f"wide-{index}", {**record("R", n="int"), "doc": f"{index}" * 900_000}) for index in range(6)]
        values = [struct.pack(">bib", 0, schema_id, 2 * index) for index, schema_id in enumerate([*ids, ids[0]])]
        shell.feed("produce wide --json", *({"value_base64": base64.b64encode(value).decode()} for value in values))
        assert [found["value"]["n"] for found in shell.records("wide --decode")] == list(range(7))


def imports(t, shell, folder):
    def save(name, body, *imported):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text('syntax = "proto3";\n' + "".join(f'import "{one}";\n' for one in imported) + body)

    def register(subject="carts-value"):
        return f"schema register {subject} {folder}/own/cart.proto -I {folder}/own -I {folder}/vendor"

    def created(done):
        return [(one["subject"], one["version"], one["created"]) for one in [*done["imports"], done]]

    with t.case("a missing import and a cycle are named, and register nothing"):
        save("own/cart.proto", "message Cart { Line line = 1; Coin tip = 2; google.protobuf.Timestamp at = 3; }", "base/coin.proto",
             "shop/line.proto", "google/protobuf/timestamp.proto")
        save("vendor/base/coin.proto", "message Coin { int32 cents = 1; }")
        assert 'cart.proto: the import "shop/line.proto" is not in' in shell.refused(register())
        save("own/shop/line.proto", "message Line {}", "cart.proto")
        assert "cycle: shop/line.proto -> cart.proto -> shop/line.proto" in shell.refused(register())
        assert shell.json("schema list base/") == []

    with t.case("a file is registered with its imports, and again only where it has changed"):
        save("own/shop/line.proto", "message Line { Coin price = 1; }", "base/coin.proto")
        names = ["base/coin.proto", "shop/line.proto", "carts-value"]
        for is_new in [True, False]:
            assert created(shell.json(register())) == [(name, 1, is_new) for name in names]
        save("own/shop/line.proto", "message Line { Coin price = 1; int32 count = 2; }", "base/coin.proto")
        assert created(shell.json(register())) == [(names[0], 1, False), (names[1], 2, True), (names[2], 2, True)]
        cart = {"line": {"price": {"cents": 5}, "count": 2}}
        shell.feed("produce carts --encode", cart)
        assert shell.records("carts --decode")[0]["value"] == cart
        assert created(shell.json(register(":.eu:carts-value"))) == [(f":.eu:{name}", 1, True) for name in names]

    with t.case("a rejected import is named, and --reference replaces a file"):
        save("vendor/base/coin.proto", "message Coin { string cents = 1; }")
        assert "vendor/base/coin.proto: " in shell.refused(register()) and shell.code(register()) == "INCOMPATIBLE_SCHEMA"
        done = shell.json(register(), "--reference", "base/coin.proto=base/coin.proto")
        assert created(done) == [(names[1], 2, False), (names[2], 2, False)]

    with t.case("verify finds nothing in what the registry has written itself"):
        assert shell.json("schema verify")["findings"] == []


def verification(t, shell):
    def stored(subject, schema_id, schema):
        key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
        return json.dumps(key) + "\t" + json.dumps({"id": schema_id, "schema": json.dumps(schema)})

    with t.case("verify needs no registry, changes nothing, and names what a takeover would break"):
        assert shell.code("schema verify") == "UNKNOWN_TOPIC_OR_PARTITION" and "_schemas" not in shell.text("topic list --internal")
        shell.text("topic create _schemas -p 1 -c cleanup.policy=compact")
        shell.feed(r"produce _schemas -K \t", stored("fine", 1, FIRST))
        assert shell.text("schema verify").startswith("ready: ")
        shell.feed(r"produce _schemas -K \t", stored("twin", 1, SECOND), stored("\x1b[2J", 2, "Missing"))
        shell.text("config set --topic _schemas cleanup.policy=compact,delete")
        code, out, _ = shell.run("schema verify --json")
        found = [(one["impact"], one["offset"], one["subject"], one["id"]) for one in json.loads(out)["findings"]]
        assert (code, found) == (3, [("evolve", None, None, None), ("serve", 1, "twin", 1), ("decode", None, "\x1b[2J", 2)]), out
        code, out, _ = shell.run("schema verify")
        assert code == 3 and "cannot serve: offset 1, subject twin, version 1, id 1: " in out and "\x1b" not in out, out
        assert len(shell.records("_schemas")) == 3


def run(t):
    broker = one_broker(t, {"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"})
    shell = Commands(broker.bootstrap)
    with tempfile.TemporaryDirectory() as folder:
        subjects(t, shell, Path(folder))
    serializers(t, shell, broker)
    records(t, shell, broker)
    with tempfile.TemporaryDirectory() as folder:
        imports(t, shell, Path(folder))

    with t.case("without the registry, the commands say how to switch it on"):
        shell = Commands(t.broker().bootstrap)
        for words in ["schema list", "consume orders --decode", "produce orders --encode"]:
            assert "--schema-registry" in shell.refused(words) and shell.code(words) == "NO_SCHEMA_REGISTRY"
    verification(t, shell)
