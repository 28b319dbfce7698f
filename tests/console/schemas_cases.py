"""The section Schemas, and records that have schemas."""

import json
import sys
from pathlib import Path

from browser import MARKUP, assert_fits, assert_text, change, expect, tab
from records_page import column, find, show
from shell import Shell
from tables import assert_done, json_of, rows

sys.path.append(str(Path(__file__).resolve().parents[1] / "registry"))

import records_fields
from registries import one_broker, record

FIRST = {**record("Order", id="long", note="string"), "doc": MARKUP}
SECOND = {**FIRST, "fields": [*FIRST["fields"], {"name": "country", "type": "string", "default": MARKUP}]}
# As it stands inside a string of JSON.
QUOTED = json.dumps(MARKUP)[1:-1]


def console_of(browser, broker):
    return tab(browser, f"http://127.0.0.1:{broker.admin_port}/console/")


def subjects(t, page, shell):
    with t.case("a schema is registered, and markup in it and in its subject stays text"):
        page.goto("schemas")
        expect(page.get_by_text("No schemas yet")).to_be_visible()
        page.get_by_role("link", name="Register schema").click()
        page.get_by_label("Subject").fill(MARKUP)
        page.locator("[name=schema]").fill(json.dumps(FIRST, indent=2))
        assert_fits(page)
        page.get_by_role("button", name="Register").click()
        assert_done(page, "Registered version 1")
        expect(page.locator("pre.schema")).to_contain_text(QUOTED)
        assert_text(page)
        assert_fits(page)
        assert json_of(page) == shell.json("schema show", MARKUP)

    with t.case("a check names the field, and registers nothing"):
        page.get_by_role("link", name="New version").click()
        text = page.locator("[name=schema]")
        assert json.loads(text.input_value()) == FIRST
        text.fill(json.dumps(record("Order", id="long", country="string")))
        page.get_by_role("button", name="Check").click()
        expect(page.get_by_role("alert")).to_contain_text("country")
        text.fill(json.dumps(SECOND))
        page.get_by_role("button", name="Check").click()
        expect(page.get_by_text("The schema is compatible")).to_be_visible()
        assert shell.json("schema show", MARKUP)["versions"] == [1]
        page.get_by_role("button", name="Register").click()
        assert_done(page, "Registered version 2")

    with t.case("the differences show the added field alone"):
        page.get_by_role("link", name="Differences").click()
        expect(page.locator(".diff")).to_contain_text("country")
        added = "".join(page.locator(".diff ins").all_text_contents())
        assert QUOTED in added and '"note"' not in added and page.locator(".diff del").count() == 0, added
        assert_text(page)
        assert_fits(page)

    with t.case("a level is set, and a version and a subject are deleted"):
        page.goto("schemas")
        assert rows(page, "subjects", "Subject", "Format", "Version") == [(MARKUP, "AVRO", "2")]
        assert_fits(page)
        page.get_by_role("link", name=MARKUP).click()
        change(page, "Set compatibility", {"Level": "FULL"})
        assert_done(page, "is now FULL")
        change(page, "Delete")
        assert_done(page, "Deleted 1 version")
        assert shell.json("schema show", MARKUP)["versions"] == [1]
        change(page, "Delete", {"Versions": "all", "Permanently": True})
        expect(page.get_by_text("No schemas yet")).to_be_visible()
        assert shell.json("schema list --deleted") == []


def records(t, page, shell, broker):
    with t.case("a record is produced as JSON, and shown by its schema"):
        schema_id = broker.registry.register("orders-value", FIRST)
        shell.text("produce orders --encode", input=b'{"id":9007199254740993,"note":"a"}\n{"id":4242,"note":"b"}\n')
        show(page, "records?topic=orders")
        dialog = change(page, "Produce", {"Value": '{"id": "seven", "note": ""}'})
        expect(dialog.get_by_role("alert")).to_contain_text("does not fit")
        dialog.locator("[name=value]").fill(json.dumps({"id": 7, "note": MARKUP}, indent=2))
        dialog.get_by_role("button", name="Produce").click()
        assert_done(page, "--encode")
        assert_text(page, QUOTED)
        assert_fits(page)
        page.get_by_role("link", name=f"schema {schema_id}").click()
        expect(page.get_by_role("link", name="orders-value, version 1")).to_be_visible()

    with t.case("a search and its download find decoded text, also in a topic without a subject"):
        shell.text("produce others --subject orders-value", input=b'{"id":1,"note":"a"}\n{"id":4242,"note":"b"}\n')
        for topic in ["others", "orders"]:
            show(page, f"records?topic={topic}")
            find(page, text="4242")
            assert column(page, "offset") == ["1"]
            expect(page.locator("#records mark")).to_have_text("4242")
            assert page.request.get(f"records-download?topic={topic}&text=4242").json()["offset"] == 1
        show(page, "records?topic=orders")
        assert "9007199254740993" in column(page, "value")[-1]

    with t.case("a record with an unknown schema shows its bytes and the reason"):
        shell.text("produce broken", input=b"\0\0\1\0\0data\n")
        page.goto("record?topic=broken&partition=0&offset=0")
        expect(page.locator(".of-value header")).to_contain_text("schema 65536 cannot decode it")
        expect(page.locator(".of-value pre.hex")).to_contain_text("00 00 01 00 00")


def run(t, browser):
    broker = one_broker(t)
    shell = Shell(broker.bootstrap)
    with console_of(browser, broker) as page:
        subjects(t, page, shell)
        records(t, page, shell, broker)
        records_fields.run(t, page, broker)

    with t.case("a read-only console shows schemas, and changes none"):
        broker.stop()
        broker.settings["ringlog.console"] = "read-only"
        with console_of(browser, broker.start()) as page:
            page.goto("subject?name=orders-value")
            expect(page.locator("pre.schema")).to_be_visible()
            expect(page.locator(".heading .actions > *")).to_have_count(0)
            form = {"version": "all", "level": "NONE", "schema": json.dumps(SECOND)}
            for path in ["register-schema", "delete-schema", "set-compatibility"]:
                assert page.request.post(f"{path}?name=orders-value", form=form).status == 403, path
            records_fields.read_only(page)

    with t.case("the section says how to switch the registry on"), console_of(browser, t.broker()) as page:
        page.goto("schemas")
        expect(page.locator(".empty")).to_contain_text("--schema-registry")
        assert_fits(page)
