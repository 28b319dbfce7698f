"""The section Records with JSON, Avro and Protobuf: filters, downloads, copying, and sending a record again. It needs a registry."""

import base64
import json
import uuid

from browser import MARKUP, assert_fits, assert_text, expect
from records_page import Tools, column, downloaded, find, go, lines, link, run_shown, show
from registries import record
from tables import assert_done
from web import Web

AVRO = record("Sale", id="long", status="string", amount="long", customer=record("Customer", city_name="string"))
# Sale is not the first message, so each record has a path to it.
PROTOBUF = """syntax = "proto3"; message Customer { string city_name = 1; }
    message Sale { int32 id = 1; string status = 2; int64 amount = 3; Customer customer = 4; }"""
SALES = [{"id": number, "status": status, "amount": amount, "customer": {"city_name": city}} for number, (status, amount, city) in
         enumerate([("paid", 90, "Köln"), ("open", 250, "Oslo"), ("PAID", 1000, "Oslo"), ("paid", 101, "Köln")])]
FLAGS = {"sales-json": [], "sales-avro": ["--encode"], "sales-protobuf": ["--message", "Sale"]}
BINARY = {"key_base64": "/wAN", "value_base64": base64.b64encode(bytes(range(256))).decode(),
          "headers": [{"key": "a=b", "value": "1\r\n\\n"}, {"key": "", "value": None}, {"key_base64": "/g==", "value_base64": "/wA="}]}


def write_sales(tools, topic, sales=SALES):
    text = "".join(f"k{sale['id']}|{json.dumps(sale, separators=(',', ':'), ensure_ascii=False)}\n" for sale in sales)
    tools.ringlog("produce", topic, "-K|", "-H", "shop=7", *FLAGS[topic], input=text.encode())


def offsets(printed):
    return [json.loads(line)["offset"] for line in printed.splitlines()]


def last(tools, topic, *flags):
    found = tools.json("consume", topic, "-o", "-1", "-e", *flags)
    return {name: value for name, value in found.items() if name not in ["topic", "partition", "offset", "timestamp"]}


def filters(t, page, tools):
    for topic in FLAGS:
        with t.case(f"{topic}: a filter by fields finds the same in the page, by its command and in its download"):
            write_sales(tools, topic)
            show(page, f"records?topic={topic}")
            find(page, filter="status=paid amount>100")
            assert column(page, "offset") == ["3", "2"]
            printed = run_shown(page, tools, more="--json")
            assert offsets(printed) == [2, 3] and downloaded(page, link(page, "Download all matches")) == printed
            assert json.loads(page.locator(".of-value pre").first.text_content())["id"] == 3
            assert_fits(page)
            conditions = "customer.city_name!=köln header.shop=7 key!=k2"
            assert offsets(tools.ringlog("consume", topic, "-e", "--json", "--filter", conditions)) == [1]

        with t.case(f"{topic}: a search finds what the page shows, in any case"):
            find(page, filter="", text='"STATUS": "paid", "amount"')
            assert column(page, "offset") == ["3", "2", "0"] and offsets(run_shown(page, tools, more="--json")) == [0, 2, 3]
            expect(page.locator("#records mark").first).to_have_text('"status":"paid","amount"')

    with t.case("the case counts without the check box, as in older links"):
        find(page, text="PAID")
        go(page, page.get_by_label("Ignore case"))
        assert page.url.endswith("&text=PAID") and column(page, "offset") == ["2"] and offsets(run_shown(page, tools, more="--json")) == [2]

    with t.case("chosen fields are columns"):
        for topic in FLAGS:
            show(page, f"records?topic={topic}&key=k1")
            find(page, columns="amount, customer.city_name header.shop")
            expect(page.locator(".cells > span")).to_have_text(["amount", "customer.city_name", "header.shop", "250", "Oslo", "7"])
        assert_fits(page)

    with t.case("a filter warns of a field that no record has"):
        for conditions, is_missing in [("city_name=Paris", True), ("city_name!=Oslo", True), ("status=lost", False)]:
            warning = page.request.get("records", params={"topic": "sales-json", "filter": conditions, "json": 1}).json()["warning"]
            assert ("has the field" in (warning or "")) == is_missing, conditions

    with t.case("downloads are decoded, or have the bytes that consume prints without --decode"):
        show(page, "records?topic=sales-avro&filter=id%3D1")
        assert json.loads(downloaded(page, link(page, "Download all matches")))["value"] == SALES[1]
        raw = downloaded(page, link(page, "as bytes"))
        assert raw == tools.ringlog("consume", "sales-avro", "-e", "--json", "--filter", "id=1") and b"amount" not in raw
        page.goto("record?topic=sales-avro&partition=0&offset=1")
        assert json.loads(downloaded(page, link(page, "Download JSON"))) == SALES[1]
        assert json.loads(downloaded(page, link(page, "Download as JSON")))["value"] == SALES[1]

    with t.case("a wrong filter is refused inside the form, and a tail takes a right one"):
        show(page, "records?topic=sales-avro")
        page.get_by_role("link", name="Follow").click()
        page.get_by_label("Fields", exact=True).fill(f"a=1 ({MARKUP}")
        with page.expect_navigation():
            page.get_by_role("button", name="Find").click()
        expect(page.get_by_role("alert")).to_contain_text("invalid filter: parentheses")
        assert page.request.get("records?topic=sales-avro&filter=paid").status == 400
        assert "expected =" in tools.refusal("consume", "sales-avro", "--filter", "paid", code=2)
        page.get_by_label("Fields", exact=True).fill("amount>5000")
        with page.expect_navigation():
            page.get_by_role("button", name="Find").click()
        expect(page.locator("#records-tail")).to_have_attribute("data-state", "following")
        write_sales(tools, "sales-avro", [{**SALES[0], "amount": amount} for amount in [6000, 10, 7000]])
        expect(page.locator("#records summary .offset")).to_have_text(["6", "4"])

    with t.case("a filter says that it cannot decode a record"):
        tools.ringlog("produce", "sales-avro", input=b"\0\0\1\0\0data\n")
        page.goto("records?topic=sales-avro&filter=id%3D1")
        expect(page.locator("#records-warnings")).to_contain_text("could not be decoded by schema 65536")


def resending(t, page, tools, broker):
    def send(topic, offset, **fields):
        page.goto(f"record?topic={topic}&partition=0&offset={offset}")
        link(page, "Send again").click()
        for name, change in fields.items():
            control = page.locator(f"main [name={name}]")
            control.fill(change(control.input_value()) if callable(change) else change)
        page.get_by_role("button", name="Send").click()

    def dearer(text):
        return text.replace("250", "251")

    with t.case("a record goes to another topic with all its bytes, also by the shown command"):
        tools.ringlog("topic", "create", "retries")
        for original in [BINARY, {"key": None, "value": f"\n{MARKUP}\r\n", "headers": []}, {"key": "", "value": None, "headers": []}]:
            tools.ringlog("produce", "failed", "--json", input=lines([original]))
            send("failed", tools.ends("failed")[0] - 1, to="retries")
            assert_done(page, "ringlog produce retries")
            assert last(tools, "retries") == original
            assert json.loads(run_shown(page, tools, ".banner")) == {"records": 1} and last(tools, "retries") == original

    with t.case("an edit changes one part, and markup in the form stays text"):
        page.goto("record-resend?topic=failed&partition=0&offset=1")
        assert_text(page)
        assert_fits(page)
        send("failed", 0, key="ff 01")
        assert_done(page, "at offset 3")
        assert last(tools, "failed") == {**BINARY, "key_base64": "/wE="}

    with t.case("an edited value keeps its schema and its message, also if the subject has a later version"):
        broker.registry.register("sales-avro-value", {**AVRO, "fields": [*AVRO["fields"], {"name": "new", "type": "int", "default": 0}]})
        for topic in ["sales-avro", "sales-protobuf"]:
            original = tools.json("consume", topic, "-o", 1, "-n", 1, "--decode")
            send(topic, 1, value='{"id": "one"}')
            expect(page.get_by_role("alert")).to_contain_text("the value does not fit schema")
            send(topic, 1, value=dearer)
            assert_done(page, "was written")
            sent = last(tools, topic, "--decode")
            assert sent == {**{name: original[name] for name in sent}, "value": json.loads(dearer(json.dumps(original["value"])))}

    with t.case("a schema that a header names stays there, and unknown fields survive without an edit"):
        guid = uuid.UUID(tools.json("schema", "show", "sales-protobuf-value")["guid"])
        header = {"key": "__value_schema_id", "value_base64": base64.b64encode(b"\1" + guid.bytes + b"\2\2").decode()}
        # The amount is 250, and the schema has no field 15.
        tools.ringlog("produce", "by-guid", "--json", input=lines([{"value_base64": base64.b64encode(b"\x18\xfa\1\x78\1").decode(),
                                                                    "headers": [header]}]))
        original = last(tools, "by-guid")
        for change, value in [(str, b"\x18\xfa\1\x78\1"), (dearer, b"\x18\xfb\1")]:
            send("by-guid", 0, value=change)
            assert_done(page, "was written")
            assert last(tools, "by-guid") == {**original, "value_base64": base64.b64encode(value).decode()}

    with t.case("another site, a missing topic and a wrong form send nothing"):
        web, path = Web(broker), "record-resend?topic=failed&partition=0&offset=0"
        web.sending(Origin="http://elsewhere.example", Sec_Fetch_Site="cross-site").post(path, to="failed").says(403)
        web.post(path, to="absent").says(404)
        web.post(f"{path}&topic-id=other", to="failed").says(404, "created again")
        web.post(path, value="xy").says(400, "hexadecimal")
        web.post(path, partition="9").says(404)
        assert tools.ends("failed") == [4]


def copying(t, page):
    def copied(name):
        page.get_by_role("button", name=name).click()
        expect(page.get_by_text("Copied", exact=True)).to_be_visible()
        page.evaluate("document.body.append(Object.assign(document.createElement('textarea'), {id: 'pasted'}))")
        page.locator("#pasted").press("Control+V")
        return page.locator("#pasted").input_value()

    with t.case("the buttons copy a value and a record, also without the clipboard of secure pages"):
        for is_secure, path, name, expected in [
            (True, "sales-json&offset=0", "Copy the value", lambda text: json.loads(text) == SALES[0]),
            (False, "sales-avro&offset=0", "Copy the value", lambda text: json.loads(text) == SALES[0]),
            (False, "sales-avro&offset=0", "Copy as JSON", lambda text: json.loads(text)["value"] == SALES[0]),
            (False, "failed&offset=0", "Copy the value", lambda text: bytes.fromhex(text) == bytes(range(256))),
        ]:
            page.goto(f"record?partition=0&topic={path}")
            if not is_secure:
                page.evaluate("Object.defineProperty(navigator, 'clipboard', {value: undefined})")
            assert expected(copied(name)), (path, name)


def read_only(page):
    """The console of the same broker, started as read-only."""
    address = "topic=failed&partition=0&offset=0"
    page.goto(f"record?{address}")
    expect(page.get_by_role("button", name="Copy as JSON")).to_be_visible()
    assert link(page, "Send again").count() == 0
    assert page.request.get(f"record-resend?{address}").status == page.request.post(f"record-resend?{address}").status == 403


def run(t, page, broker):
    tools = Tools(broker.bootstrap)
    broker.registry.register("sales-avro-value", AVRO)
    broker.registry.register("sales-protobuf-value", PROTOBUF, "PROTOBUF")
    filters(t, page, tools)
    resending(t, page, tools, broker)
    copying(t, page)
