"""The broker's answers to single requests of groups."""

from client import END, NULL, Client, Member, array, numbers, text
from suite import wait_until
from wire import batch, batches, record


def run(t, broker):
    with t.case("the group with the empty name can be deleted"), Client(broker) as client:
        group_without_a_name(client)
    with t.case("the first ShareFetch names a partition without records"), Client(broker) as client:
        first_fetch(client)
    with t.case("a share group gets only the records of a compacted topic, in one fetch"), Client(broker) as client:
        compacted(client)
    with t.case("an unknown share group has no offsets"), Client(broker) as client:
        unknown_group(client)
    with t.case("share.version=0 turns off all APIs of share groups"), Client(broker) as client:
        turned_off(client)
    with t.case("BatchSize splits acquired records between batches"), Client(broker) as client:
        batch_size(client)
    with t.case("the metrics count the bytes of a ShareFetch once"), Client(broker) as client:
        bytes_out(broker, client)
    with t.case("a broker stops without an error while members have records"):
        stop_with_members(t)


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


def compacted(client):
    topic_id = client.new_topic("sparse", cleanup_policy="compact", segment_ms="100", min_cleanable_dirty_ratio="0.01")

    def produce(*keys):
        records = [record(b"", index, key) for index, key in enumerate(keys)]
        error, offset = client.produce("sparse", 0, batch(records))
        assert error == 0, error
        return offset

    def is_compacted():
        produce(b"last")  # closes the segment
        base_offsets_and_counts = [(base, one[57:61]) for base, _, one in batches(client.fetch("sparse", 0, 0)[2])]
        return base_offsets_and_counts[:2] == [(0, numbers("i", 1)), (3001, numbers("i", 1))]

    # The second batch is removed, and the third keeps only its last record. Each has more offsets than the group has locks.
    produce(b"first")
    produce(*[b"same"] * 3000)
    produce(*[b"same"] * 3000)
    wait_until(is_compacted, "compaction", every=0.2)
    member = Member(client, "sparse", topic_id)
    assert member.acquire(max_records=2) == [(0, 0), (6000, 6000)]


def start_offsets(client, group, topics):
    """Asks DescribeShareGroupOffsets for partition 0 of the topics, or for all. Returns the error, and (offset, error) by topic."""
    asked = array(*(text(topic) + array(numbers("i", 0)) + END for topic in topics)) if topics else NULL
    answer = client.ask(90, 0, array(text(group) + asked + END))
    answer.count(), answer.blob()
    found = {}
    for _ in range(answer.count()):
        topic = answer.blob().decode()
        answer.read(16), answer.count()
        _, offset, _, error = answer.numbers("iqih")
        answer.blob(), answer.read(2)
        found[topic] = (offset, error)
    return answer.number("h"), found


def unknown_group(client):
    client.new_topic("unread")
    assert client.coordinated("nobody", lambda: start_offsets(client, "nobody", None)) == (0, {})
    assert start_offsets(client, "nobody", ["unread", "missing"]) == (0, {"unread": (-1, 0), "missing": (-1, 0)})


def turned_off(client):
    def set_level(level):
        update = text("share.version") + numbers("hb", level, 1 if level else 2) + END  # an upgrade, or a safe downgrade
        assert client.ask(57, 1, numbers("i", 30000), array(update), numbers("b", 0)).number("h") == 0

    member = Member(client, "ended", client.new_topic("ended"))
    assert member.fetch()[0] == 0
    set_level(0)
    wait_until(lambda: member.fetch()[0] == 35, "UNSUPPORTED_VERSION")
    described = client.ask(77, 1, array(text("ended")), numbers("b", 0))
    described.count()
    codes = [
        described.number("h"),
        client.ask(79, 1, text("ended"), text(member.ID), numbers("i", member.epoch), array()).number("h"),
        start_offsets(client, "ended", None)[0],
        client.ask(91, 0, text("ended"), array()).number("h"),
        client.ask(92, 0, text("ended"), array()).number("h"),
    ]
    assert codes == [35] * 5, codes
    set_level(1)
    wait_until(lambda: start_offsets(client, "ended", None)[0] == 0, "share groups")


def batch_size(client):
    topic_id = client.new_topic("split")
    for count in [3, 3, 12, 2, 3, 1]:
        assert client.produce("split", 0, batch([record(b"value", index) for index in range(count)]))[0] == 0
    assert Member(client, "split", topic_id).acquire(batch_size=5) == [(0, 5), (6, 17), (18, 22), (23, 23)]


def bytes_out(broker, client):
    """The leader reads three times to find the end of the wanted records."""
    topic_id = client.new_topic("counted")
    records = batch([record(b"value", index) for index in range(10)])
    for _ in range(3):
        assert client.produce("counted", 0, records)[0] == 0
    assert Member(client, "counted", topic_id).acquire(max_records=10) == [(0, 9)]
    assert f'ringlog_topic_bytes_out_total{{topic="counted"}} {len(records)}\n' in broker.http("/metrics")[1]


def stop_with_members(t):
    """The sessions release their records half a second after their connections close. Many logs make the stop last that long."""
    broker = t.broker()
    with Client(broker) as client:
        client.new_topic("filler", 100)
        for partition in range(100):
            assert client.produce("filler", partition, batch([record(b"")]))[0] == 0
        for name in "abcdef":
            topic_id = client.new_topic(name)
            assert client.produce(name, 0, batch([record(b"")]))[0] == 0
            Member(client, name, topic_id).acquire()
        assert broker.stop() == 0
    assert "ERROR" not in broker.output(), broker.output()
