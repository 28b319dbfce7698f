"""Moves the offsets of a group: by a time, by records, and only as the preview has shown."""

import json
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from browser import change, expect
from groups_cases import apply, offsets, preview, show
from suite import wait_until
from tables import assert_done, rows

TOPIC, GROUP, VALUE = "team-ledger", "team-accounting", "Time, offset or records"


def times(desk):
    with desk.case("a time in the future and a bare number neither move a group nor delete records"), \
            desk.tab(f"group?name={GROUP}", timezone_id="Europe/Berlin") as page:
        wall_clock = f"{(datetime.now(UTC) - timedelta(minutes=20)).astimezone(ZoneInfo('Europe/Berlin')):%F %R}"
        preview(page, {"Move to": "time", VALUE: wall_clock})
        assert rows(page, "offsets", "Offset now", "New offset") == [("400", "0")]
        page.get_by_role("button", name="Show UTC").click()
        for wrong, refusal in [(wall_clock, "in the future"), ("1200", "expected a time")]:
            show(page, GROUP)
            preview(page, {"Move to": "time", VALUE: wrong})
            expect(page.locator("main > .banner.bad")).to_contain_text(refusal)
            expect(page.get_by_role("button", name="Apply these offsets")).to_have_count(0)
            page.goto(f"topic?name={TOPIC}")
            dialog = change(page, "Delete records", {"Records": "time", "Offset or time": wrong, "Type the topic": TOPIC})
            expect(dialog.get_by_role("alert")).to_contain_text(refusal)
        assert offsets(desk.shell, GROUP) == [400] and desk.shell.json(f"topic offsets {TOPIC}")[0]["first"] == 0


def changed_form(desk):
    page = desk.page
    with desk.case("a preview cannot be applied after its form has changed"):
        button, notice = page.get_by_role("button", name="Apply these offsets"), page.get_by_text("The form has changed")
        show(page, GROUP)
        preview(page, {"Move to": "offset", VALUE: "7"})
        page.get_by_label("Move to").select_option("shift")
        expect(button).to_be_hidden()
        page.get_by_label("Move to").select_option("offset")
        expect(button).to_be_visible()
        expect(notice).to_be_hidden()
        page.get_by_label(VALUE).fill("70")
        expect(button).to_be_hidden()
        expect(notice).to_be_visible()
        with page.expect_navigation():
            page.get_by_role("button", name="Preview").click()
        apply(page)
        assert_done(page, f"{TOPIC}:0=70")
        assert offsets(desk.shell, GROUP) == [70]


def shifts(desk):
    page, shell = desk.page, desk.shell
    with desk.case("a shift passes records, and no transaction markers"):
        records = [json.loads(line)["offset"] for line in shell.text(f"consume {TOPIC} -e --json").splitlines()]
        # A consumer commits the offset after its last record, where the first marker stands.
        behind = next(at for at, offset in enumerate(records) if offset != at)
        shell.text(f"group reset-offsets {GROUP} --to-offset {behind}")
        show(page, GROUP)
        preview(page, {"Move to": "shift", VALUE: "1"})
        assert rows(page, "offsets", "New offset") == [(str(records[behind + 1]),)]
        for start, shift, expected in [(records[behind], -1, behind - 1), (0, 406, records[406]), (418, -410, records[-410]), (behind, 14, 418)]:
            shell.text(f"group reset-offsets {GROUP} --to-offset {start}")
            assert desk.own_shell.json(f"group reset-offsets {GROUP} --shift-by {shift}")[0]["after"] == expected, (start, shift)


def denials(desk):
    shell, own = desk.shell, desk.own_shell
    with desk.case("a missing right on one topic or group changes none of the others"):
        desk.create_topic("watched-ledger")
        shell.text("acl add --allow-principal User:bob --operation describe --topic watched-ledger --group watchers")
        shell.text(f"group reset-offsets {GROUP} watchers --topic {TOPIC} --topic watched-ledger --to-latest")
        desk.cluster.await_same_metadata()
        show(desk.page, GROUP)
        preview(desk.page, {"Move to": "earliest"})
        apply(desk.page)
        expect(desk.page.locator("#apply [role=alert]")).to_contain_text("topic watched-ledger: TOPIC_AUTHORIZATION_FAILED")
        assert "TOPIC_AUTHORIZATION_FAILED" in own.refused(f"group delete-offsets {GROUP} --all-topics")
        for words in [f"reset-offsets {GROUP} watchers --topic {TOPIC} --to-earliest", f"delete {GROUP} watchers"]:
            assert "group watchers: GROUP_AUTHORIZATION_FAILED" in own.refused(f"group {words}")
        assert offsets(shell, GROUP) == [418, 0]
        # Other files expect that the user sees only the team's topics and groups.
        shell.text("acl remove --allow-principal User:bob --operation describe --topic watched-ledger --group watchers")
        desk.cluster.await_same_metadata()


def run(t, desk):
    desk.create_topic(TOPIC)
    with desk.tools.transactions(TOPIC) as producer:
        # 414 records and four markers
        wait_until(lambda: desk.tools.ends(TOPIC) == [418], "the markers")
        desk.shell.text(f"group reset-offsets {GROUP} --topic {TOPIC} --to-offset 400")
        times(desk)
        changed_form(desk)
        shifts(desk)
        if desk.is_restricted:
            denials(desk)
        producer.communicate(b"\n")
