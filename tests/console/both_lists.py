"""The lists of topics and groups show what the user may see."""

from tables import await_rows
from team import FOREIGN


def run(t, desk):
    page, shell = desk.page, desk.shell
    with desk.case("the lists have the user's own topics and groups, and no others"):
        desk.create_topic("team-listed")
        desk.own_shell.produce("team-listed", 0, 3)
        shell.text("group reset-offsets team-listed --topic team-listed --to-earliest")
        for noun, name in [("topics", "Topic"), ("groups", "Group")]:
            page.goto(f"{noun}?{noun}.q=team-listed")
            await_rows(page, noun, [name, "Lag"], [("team-listed", "3")])
            assert FOREIGN not in page.request.get(f"{noun}?json=1").text()
