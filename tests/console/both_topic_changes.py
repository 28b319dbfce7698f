"""A change of a topic is checked before it is made, and its notice says what has happened."""

from browser import change, expect
from tables import assert_done, row_of

PROTECTION = "ringlog.delete.protection"


def refused(page, button, fields, words, **options):
    expect(change(page, button, fields, **options).get_by_role("alert")).to_contain_text(words)
    page.keyboard.press("Escape")


def deletions(desk, topic):
    page, shell = desk.page, desk.shell

    def firsts():
        return [row["first"] for row in shell.json("topic offsets", topic)]

    with desk.case("a deletion of records checks all partitions first, and counts those that have lost records"):
        desk.create_topic(topic, 3)
        shell.produce(topic, 0, 10)
        shell.produce(topic, 1, 4)
        page.goto(f"topic?name={topic}")
        refused(page, "Delete records", {"Offset or time": "5", "Type the topic": topic}, "it ends at offset 4, so nothing was deleted")
        assert firsts() == [0, 0, 0]
        for notice in ["Deleted records in 2 of 3 partitions.", "Nothing was deleted"]:
            change(page, "Delete records", {"Offset or time": "3", "Type the topic": topic})
            assert_done(page, notice)
            assert firsts() == [3, 3, 0]

    with desk.case("a protected topic loses no records, and is not deleted beside another"):
        desk.create_topic(f"{topic}-too")
        shell.text(f"config set --topic {topic} {PROTECTION}=true")
        desk.cluster.await_same_metadata()
        refused(page, "Delete records", {"Records": "all", "Type the topic": topic}, PROTECTION)
        page.goto(f"topic-configs?name={topic}")
        retention = row_of(page, "configs", "retention.ms")
        refused(page, "Change", {"Value": "1s", "type the topic": topic}, "is protected", within=retention)
        assert "no topic was deleted" in desk.own_shell.refused(f"topic delete {topic}-too {topic}")
        assert "UNKNOWN_TOPIC" in desk.own_shell.refused(f"topic delete {topic}-too team-misspelt")
        assert firsts() == [3, 3, 0] and shell.json(f"topic offsets {topic}-too")

    with desk.case("a config that has the value already is not reported as changed"):
        change(page, "Change", {"Value": "true"}, within=row_of(page, "configs", PROTECTION))
        assert_done(page, "Nothing has changed")
        assert "1 changed, 1 as before" in desk.own_shell.text(f"config unset --topic {topic} {PROTECTION} segment.ms")


def run(t, desk):
    page = desk.page
    deletions(desk, "team-trimmed")

    with desk.case("a retention of 7 needs its unit"):
        page.goto("topics")
        refused(page, "Create topic", {"Name": "team-week", "Retention": "7"}, "add a unit, like 7d")
        assert "team-week" not in desk.shell.text("topic list")

    with desk.case("the topic of the schema registry is not deleted like any other"), desk.tab("topics", user="alice") as admin:
        desk.shell.text("topic create _schemas --partitions 1 -c cleanup.policy=compact --if-not-exists")
        desk.cluster.await_same_metadata()
        admin.goto("topic?name=_schemas")
        refused(admin, "Delete topic", {"Type the topic": "_schemas"}, "holds all schemas")
        assert "no topic was deleted" in desk.shell.refused("topic delete team-trimmed-too _schemas")
