"""What the broker answers to single requests of groups."""

from client import END, NULL, Client, Member, array, numbers, text


def run(t, broker):
    with t.case("the group with the empty name can be deleted"), Client(broker) as client:
        group_without_a_name(client)
    with t.case("the first ShareFetch names a partition without records"), Client(broker) as client:
        first_fetch(client)


def group_without_a_name(client):
    def commit():
        offsets = array(text("unnamed") + array(numbers("iqi", 0, 1, -1) + NULL + END) + END)
        answer = client.ask(8, 8, text(""), numbers("i", -1), text(""), NULL, offsets)
        answer.count(), answer.blob(), answer.count()
        return answer.numbers("ih")[1], None

    def delete():
        answer = client.ask(42, 2, array(text("")))
        answer.count(), answer.blob()
        return answer.number("h")

    client.new_topic("unnamed")
    assert client.coordinated("", commit)[0] == 0
    assert [delete(), delete()] == [0, 69]  # GROUP_ID_NOT_FOUND


def first_fetch(client):
    member = Member(client, "quiet", client.new_topic("quiet"))
    assert [member.fetch(), member.fetch()] == [(0, []), (0, None)]
