"""The routes of the REST API on one broker: answers, error codes, bad input, and the same state after a restart."""

import hashlib
import json
import socket
import uuid
from pathlib import Path
from urllib.parse import quote

from protobuf_cases import inherited
from registries import CONTENT_TYPE, one_broker, record, request

ORDER = record("Order", id="long", note="string")
SHORT_ORDER = record("Order", id="long")
MONEY = 'syntax = "proto3";\npackage shop;\n\nmessage Money {\n  int64 cents = 1;\n}\n'
INVOICE = 'syntax = "proto3";\npackage shop;\n\nimport "shop/money.proto";\n\nmessage Invoice {\n  Money total = 1;\n}\n'


def run(t):
    broker = one_broker(t)
    for cases in (schemas, references, deletion, settings, contexts, requests, bad_schemas):
        cases(t, broker.registry)
    inherited(t, broker.registry)
    restart(t, broker)


def reference(name, subject, version=1):
    return {"name": name, "subject": subject, "version": version}


def schemas(t, registry):
    with t.case("an empty registry answers the routes that tools probe"):
        assert registry.get("/") == {} and registry.get("/subjects") == [] and registry.get("/contexts") == ["."]
        assert sorted(registry.get("/schemas/types")) == ["AVRO", "JSON", "PROTOBUF"]
        assert registry.get("/config") == {"compatibilityLevel": "BACKWARD"} and registry.get("/mode") == {"mode": "READWRITE"}
        assert registry.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"]
        assert registry.get("/v1/metadata/version")["version"]
        assert registry.refused("GET", "/associations/resources/-/orders") == 404

    with t.case("a schema is found by its id, its guid, its version and its text"):
        schema_id = registry.register("orders-value", ORDER)
        entry = registry.get("/subjects/orders-value/versions/latest")
        text = json.dumps(ORDER, separators=(",", ":"))
        guid = str(uuid.UUID(bytes=hashlib.md5(text.encode(), usedforsecurity=False).digest()))
        assert entry == {"subject": "orders-value", "version": 1, "id": schema_id, "guid": guid, "schemaType": "AVRO", "schema": text}, entry
        assert registry.post("/subjects/orders-value", request(json.dumps(ORDER, indent=2))) == entry
        assert registry.get(f"/schemas/ids/{schema_id}")["schema"] == registry.get(f"/schemas/guids/{guid}")["schema"] == text
        for target in (f"/schemas/ids/{schema_id}/schema", "/subjects/orders-value/versions/-1/schema"):
            assert registry.call("GET", target).text == text
        assert registry.get("/schemas?subjectPrefix=orders") == [entry]

    with t.case("subjects with slashes, spaces and plus signs share the id of an equal schema"):
        assert registry.register("a/b c+ü", ORDER) == schema_id
        assert registry.get(f"/schemas/ids/{schema_id}/subjects") == ["a/b c+ü", "orders-value"]
        assert registry.get("/subjects/a%2Fb%20c+%C3%BC/versions") == [1]
        assert registry.get("/subjects?offset=1&limit=1") == ["orders-value"]

    with t.case("an incompatible schema is refused with the name of its field"):
        wider = request(record("Order", id="long", weight="int"))
        answer = registry.call("POST", "/subjects/orders-value/versions", wider)
        assert (answer.status, answer.body["error_code"]) == (409, 40901) and "weight" in answer.body["message"], answer.text
        verdict = registry.post("/compatibility/subjects/orders-value/versions/latest?verbose=true", wider)
        assert verdict["is_compatible"] is False and "weight" in verdict["messages"][0], verdict
        assert registry.post("/compatibility/subjects/orders-value/versions", request(SHORT_ORDER)) == {"is_compatible": True}
        assert registry.post("/compatibility/subjects/none/versions/latest", wider) == {"is_compatible": True}
        assert registry.post("/compatibility/subjects/orders-value/versions/1?verbose=true", request("{"))["is_compatible"] is False
        assert registry.refused("POST", "/subjects/orders-value/versions", request({}, "JSON")) == 40901

    with t.case("metadata and rules are stored with their schema"):
        rule = {"name": "positive", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "message.id > 0", "disabled": False}
        extras = {"metadata": {"properties": {"owner": "shop"}, "tags": {"Order.note": ["PII"]}}, "ruleSet": {"domainRules": [rule]}}
        assert registry.post("/subjects/ruled/versions", request(ORDER) | extras)["id"] != schema_id
        entry = registry.get("/subjects/ruled/metadata?key=owner&value=shop")
        assert entry | extras == entry, entry


def references(t, registry):
    with t.case("Protobuf with a reference is accepted and returned as text and as a descriptor"):
        registry.register("shop/money.proto", MONEY, "PROTOBUF")
        imports = [reference("shop/money.proto", "shop/money.proto")]
        schema_id = registry.register("invoices-value", INVOICE, "PROTOBUF", imports)
        entry = registry.get(f"/schemas/ids/{schema_id}")
        assert (entry["schema"], entry["references"]) == (INVOICE, imports), entry
        descriptor = registry.get(f"/schemas/ids/{schema_id}?format=serialized")["schema"]
        found = registry.post("/subjects/invoices-value?normalize=true", request(descriptor, "PROTOBUF", imports))
        assert " " not in descriptor and found["id"] == schema_id

    with t.case("a version that is referred to cannot be deleted"):
        money = "/subjects/" + quote("shop/money.proto", safe="")
        assert registry.get(f"{money}/versions/1/referencedby") == [schema_id]
        assert registry.refused("DELETE", money) == registry.refused("DELETE", f"{money}/versions/1") == 42206

    with t.case("references cannot form a circle, not even by an import"):
        registry.put("/mode/:.circle:", {"mode": "IMPORT"})
        registry.post("/subjects/:.circle:a/versions", request(record("A")) | {"id": 1, "version": 1})
        registry.post("/subjects/:.circle:b/versions", request(record("B", a="A"), None, [reference("A", "a")]) | {"id": 2})
        closing = request(record("A", b="B"), None, [reference("B", "b")])
        assert registry.refused("POST", "/subjects/:.circle:a/versions", closing | {"id": 3, "version": 1}) in (42201, 42207)
        assert registry.refused("POST", "/subjects/self/versions", request(record("S", s="S"), None, [reference("S", "self")])) == 42201


def deletion(t, registry):
    with t.case("a soft delete keeps the id, and a permanent one never frees it"):
        schema_id = registry.register("gone", record("Gone"))
        assert registry.refused("DELETE", "/subjects/gone?permanent=true") == 40405
        assert registry.refused("DELETE", "/subjects/gone/versions/1?permanent=true") == 40407
        assert registry.delete("/subjects/gone") == [1]
        assert registry.refused("DELETE", "/subjects/gone") == 40404
        assert registry.refused("DELETE", "/subjects/gone/versions/1") == 40406
        assert "gone" not in registry.get("/subjects") and registry.get("/subjects?deletedOnly=true") == ["gone"]
        assert registry.get(f"/schemas/ids/{schema_id}")["schema"] == registry.get("/subjects/gone/versions/1?deleted=true")["schema"]
        assert registry.delete("/subjects/gone/versions/1?permanent=true") == 1
        assert registry.refused("GET", f"/schemas/ids/{schema_id}") == 40403
        assert registry.register("gone", record("Gone")) == schema_id + 1


def settings(t, registry):
    with t.case("a subject's config replaces the global one until it is deleted"):
        assert registry.refused("GET", "/config/orders-value") == 40408
        assert registry.put("/config/orders-value", {"compatibility": "FULL"}) == {"compatibility": "FULL"}
        assert registry.refused("POST", "/subjects/orders-value/versions", request(SHORT_ORDER)) == 40901
        assert registry.delete("/config/orders-value") == {"compatibilityLevel": "FULL"}
        assert registry.get("/config/orders-value?defaultToGlobal=true") == {"compatibilityLevel": "BACKWARD"}
        registry.register("orders-value", SHORT_ORDER)

    with t.case("READONLY refuses changes, and IMPORT takes ids and versions"):
        assert registry.refused("GET", "/mode/moved") == 40409
        assert registry.refused("PUT", "/mode", {"mode": "IMPORT"}) == 42205
        registry.put("/mode/moved", {"mode": "READONLY"})
        assert registry.refused("POST", "/subjects/moved/versions", request(ORDER)) == 42205
        registry.put("/mode/moved", {"mode": "IMPORT"})
        assert registry.post("/subjects/moved/versions", request(record("Moved")) | {"id": 500, "version": 4})["id"] == 500
        assert registry.refused("POST", "/subjects/moved/versions", request(record("Other")) | {"id": 500}) == 42205
        assert registry.delete("/mode/moved") == {"mode": "IMPORT"}
        assert registry.get("/subjects/moved/versions") == [4] and registry.register("next", record("Next")) == 501


def contexts(t, registry):
    with t.case("a context has its own subjects and ids, also behind /contexts/"):
        assert registry.post("/contexts/.test/subjects/orders-value/versions", request(record("Test")))["id"] == 1
        assert "Test" in registry.get("/schemas/ids/1?subject=:.test:")["schema"]
        assert "Order" in registry.get("/schemas/ids/1")["schema"]
        assert registry.get("/contexts/.test/subjects") == [":.test:orders-value"] and ".test" in registry.get("/contexts")
        assert registry.refused("DELETE", "/contexts/.test") == 42211
        registry.delete("/subjects/:.test:orders-value")
        registry.delete("/subjects/:.test:orders-value?permanent=true")
        registry.delete("/contexts/.test")
        assert ".test" not in registry.get("/contexts")


def requests(t, registry):
    with t.case("wrong requests get Confluent's error codes"):
        versions = "/subjects/orders-value/versions"
        for code, method, target, body in [
            (40401, "GET", "/subjects/none/versions", None),
            (40401, "POST", "/subjects/none", request(ORDER)),
            (40402, "GET", f"{versions}/9", None),
            (40403, "GET", "/schemas/ids/99999", None),
            (40403, "GET", "/schemas/guids/none", None),
            (40403, "POST", "/subjects/orders-value", request(record("Unknown"))),
            (404, "GET", "/schemas/ids/99999999999", None),
            (405, "PUT", versions, {}),
            (400, "GET", "/subjects/%FF/versions", None),
            (400, "GET", "/subjects?limit=many", None),
            (400, "POST", versions, b'{"schema":'),
            (400, "POST", versions, {"schema": ORDER}),
            (400, "PUT", "/config", b'{"a":' * 10_000),
            (422, "POST", versions, b""),
            (42201, "POST", versions, {}),
            (42201, "POST", versions, request("{")),
            (42201, "POST", versions, request(ORDER, "XML")),
            (42201, "POST", versions, request(ORDER, None, [{"name": "a"}])),
            (42202, "GET", f"{versions}/0", None),
            (42202, "GET", f"{versions}/2147483648", None),
            (42203, "PUT", "/config", {"compatibility": "SOME"}),
            (42204, "PUT", "/mode", {"mode": "SOME"}),
            (42205, "POST", versions, request(ORDER) | {"id": 77}),
            (42208, "POST", "/subjects/a%0Ab/versions", request(ORDER)),
            (42208, "POST", "/subjects/__GLOBAL/versions", request(ORDER)),
            (42210, "POST", versions, request(ORDER) | {"ruleSet": {"domainRules": [{"name": "untyped"}]}}),
        ]:
            found = registry.refused(method, target, body)
            assert found == code, f"{method} {target}: {found}, not {code}"

    with t.case("JSON's media types are accepted, and those of web forms are not"):
        lookup = ("POST", "/subjects/orders-value", request(ORDER))
        assert registry.call(*lookup).headers["Content-Type"] == CONTENT_TYPE
        answer = registry.call(*lookup, {"Content-Type": "application/json; charset=utf-8", "Accept": "application/json"})
        assert (answer.status, answer.headers["Content-Type"]) == (200, "application/json")
        for form in ("text/plain", "application/x-www-form-urlencoded"):
            assert registry.call(*lookup, {"Content-Type": form}).status == 415


def bad_schemas(t, registry):
    target = "/subjects/bad/versions"
    with t.case("a schema of 10 MB is refused, and one of 900 KB is stored"):
        for size in (1_100_000, 3_000_000):
            assert registry.refused("POST", target, request(ORDER | {"doc": "x" * size})) == 42209
        try:
            assert registry.refused("POST", target, request(ORDER | {"doc": "x" * 10_000_000})) in (413, 42209)
        except ConnectionError:
            pass  # The broker may answer and close while the client still sends.
        schema_id = registry.register("large", ORDER | {"doc": "x" * 900_000})
        assert len(registry.get(f"/schemas/ids/{schema_id}")["schema"]) > 900_000

    with t.case("schemas nested 10,000 deep are refused"):
        depth = 10_000
        for kind, text in [
            ("AVRO", '{"type":"array","items":' * depth + '"int"' + "}" * depth),
            ("JSON", '{"items":' * depth + "{}" + "}" * depth),
            ("PROTOBUF", 'syntax = "proto3";' + "message M {" * depth + "}" * depth),
        ]:
            assert registry.refused("POST", target, request(text, kind)) == 42201, kind

    with t.case("a $ref to a URL or a file is refused, and nothing is fetched"), socket.create_server(("127.0.0.1", 0)) as server:
        for place in (f"http://127.0.0.1:{server.getsockname()[1]}/a.json", f"file://{__file__}"):
            assert registry.refused("POST", target, request({"properties": {"a": {"$ref": place}}}, "JSON")) == 42201
        local = Path(__file__).with_name("clients") / "schemas/protobuf/address.proto"
        user = f'syntax = "proto3"; import "{local}"; message M {{ shop.Address home = 1; }}'
        assert registry.refused("POST", target, request(user, "PROTOBUF")) == 42201
        server.setblocking(False)
        try:
            server.accept()[0].close()
        except BlockingIOError:
            assert registry.refused("GET", target) == 40401
        else:
            raise AssertionError("the broker has connected to the URL")


def restart(t, broker):
    with t.case("a restart changes no answer, and frees no id"):
        registry = broker.registry
        registry.put("/config", {"compatibility": "FULL", "normalize": True})
        newest = registry.register("newest", record("Newest"))
        registry.delete("/subjects/newest")
        registry.delete("/subjects/newest?permanent=true")
        targets = ["/schemas?subjectPrefix=:*:&deleted=true", "/contexts", "/config", "/mode/:.circle:"]
        before = [registry.get(target) for target in targets]
        broker.stop()
        broker.start()
        assert [registry.get(target) for target in targets] == before
        assert registry.register("newest", record("Newer")) == newest + 1
