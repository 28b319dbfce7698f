"""Keys and values are shown, found and written as they are meant."""

import json

from browser import change, expect
from records_page import column, find, lines, run_shown, show
from registries import record
from tables import assert_done

DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}


def run(t, desk):
    page, tools = desk.page, desk.tools

    def register(subject, schema):
        return json.loads(tools.ringlog("schema", "register", subject, "-", "--json", input=lines([schema])))["id"]

    with desk.case("a text is found in JSON as Python writes it"):
        desk.create_topic("team-greetings")
        tools.ringlog("produce", "team-greetings", input=lines([{"note": "for Zoë"}, {"note": "for Zoé"}]))
        show(page, "records?topic=team-greetings")
        for text, marked in [("ZOË", r"Zo\u00eb"), ('"note":"for Zoë"', r'"note": "for Zo\u00eb"')]:
            find(page, text=text)
            assert column(page, "offset") == ["0"] and json.loads(run_shown(page, tools)) == {"note": "for Zoë"}
            expect(page.locator("#records mark")).to_have_text(marked)

    with desk.case("a record is shown by the schema of its topic's context, and links to that schema"):
        desk.create_topic("team-invoices")
        register("team-credits-value", record("Credit", amount="long", order="long"))
        assert register(":.shop:team-invoices-value", record("Invoice", order="long", amount=DECIMAL)) == 1
        tools.ringlog("produce", "team-invoices", "--encode", input=lines([{"order": 7, "amount": 50}]))
        show(page, "records?topic=team-invoices")
        assert column(page, "value") == ['{"order": 7, "amount": 50.00}']
        page.goto("record?topic=team-invoices&partition=0&offset=0")
        page.get_by_role("link", name="schema 1").click()
        expect(page.get_by_role("link", name=":.shop:team-invoices-value, version 1")).to_be_visible()

    with desk.case("the form refuses a text as an amount and a header with a colon, and encodes by the context's schema"):
        show(page, "records?topic=team-invoices")
        dialog = change(page, "Produce", {"Value": '{"order": 8, "amount": "N/A"}'})
        expect(dialog.get_by_role("alert")).to_contain_text("expected a decimal")
        dialog.locator("[name=value]").fill('{"order": 8, "amount": 12.5}')
        dialog.locator("[name=headers]").fill("trace: 7")
        dialog.get_by_role("button", name="Produce").click()
        expect(dialog.get_by_role("alert")).to_contain_text("NAME=VALUE")
        dialog.locator("[name=headers]").fill("trace=7")
        dialog.get_by_role("button", name="Produce").click()
        assert_done(page, "offset 1")
        assert tools.ringlog("consume", "team-invoices", "-e", "--decode", "--from", 1) == b'{"order":8,"amount":12.50}\n'
