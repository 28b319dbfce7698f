"""The cases that one client runs on its own. Each is a function of a Driver and a set-up, and its docstring names it."""

from collections import namedtuple

from cluster import Reader
from driver import Rejected
from setups import EARLIEST, FILLER, PARTITIONS
from waiting import same

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]  # in the order of their ids
COUNT = 30  # records in each step
TRANSACTIONAL, CONTROL = 0x10, 0x20

Header = namedtuple("Header", "attributes producer_id count")


def connection(driver, setup):
    """it connects, and lists the brokers"""
    driver.connect(setup)
    driver.wait(lambda: same(driver.ask("brokers"), sorted(setup.addresses)), "the list of brokers")


def codecs(driver, setup):
    """it produces with each codec, and reads the records"""
    topic = new_topic(driver, setup, "codecs", is_tiered=True)
    used = [codec for codec in CODECS if driver.client.has(codec)]
    for at, codec in enumerate(used):
        driver.ask("producer", codec)
        driver.ask("send", topic, at * COUNT, COUNT)
    # A client may silently leave out compression or idempotence if it misreads the broker's versions.
    found = headers(setup, topic)
    same({CODECS[header.attributes & 7] for header in found}, set(used))
    same({header.producer_id >= 0 for header in found}, {driver.client.has("idempotence")})
    read_whole(driver, setup, topic, range(len(used) * COUNT))


def group(driver, setup):
    """two members share a group, and each record is read once across the rebalances"""
    def step(*members):
        """Each step ends with commits, so a member that takes a partition over must not repeat a record."""
        driver.wait(lambda: same(setup.group_state(topic), ("Stable", len(members))), f"a stable group of {len(members)}")
        first = sum(setup.ends(topic))
        setup.append(topic, range(first, first + COUNT))
        await_commits(driver, setup, topic)

    topic = new_topic(driver, setup, "group")
    one = driver.join(topic)
    step(one)
    other = driver.join(topic)
    # With cooperative rebalancing, the group is stable once before the new member gets its partitions.
    driver.wait(lambda: step(one, other) or bool(driver.records(other)), "a record for the second member")
    before = len(driver.records(one))
    step(one, other)
    assert len(driver.records(one)) > before, "the first member has lost all its partitions"
    driver.leave(one)
    step(other)
    driver.leave(other)
    assert_numbers(driver.records(one, other), range(sum(setup.ends(topic))))


def transactions(driver, setup):
    """it commits and aborts transactions with offsets, and reads only the committed records"""
    topic = new_topic(driver, setup, "transactions", is_tiered=True)
    driver.ask("transact", topic, COUNT, "commit", "abort", "commit", "abort")
    driver.wait(lambda: same(sum(header.attributes & CONTROL > 0 for header in headers(setup, topic)), 4 * len(PARTITIONS)), "all markers")
    same(sum(header.count for header in headers(setup, topic) if header.attributes & (TRANSACTIONAL | CONTROL) == TRANSACTIONAL), 4 * COUNT)
    driver.wait(lambda: same(setup.committed(topic, topic)[0], 3), "the offset of the last committed transaction")
    # A consumer that has these records has passed the last aborted ones.
    setup.append(topic, range(4 * COUNT, 5 * COUNT))
    # The group's offset skips the first three records of partition 0.
    expected = [number for number in range(5 * COUNT) if number // COUNT % 2 == 0 and number not in [0, 3, 6]]
    read_whole(driver, setup, topic, expected)


def topic_administration(driver, setup):
    """it creates, describes, changes and deletes a topic"""
    topic, replicas = name_of(driver, "administered"), len(setup.nodes)
    driver.ask("create-topic", topic, replicas)
    setup.await_in_sync(topic)
    driver.wait(lambda: topic in driver.ask("topics"), "the topic in the list")
    await_answer(driver, ["replicas", topic], [replicas] * len(PARTITIONS))
    if driver.client.has("configs"):
        await_answer(driver, ["config", topic, "retention.ms"], [604_800_000])
        driver.ask("set-config", topic, "retention.ms", 86_400_000)
        await_answer(driver, ["config", topic, "retention.ms"], [86_400_000])
    else:
        assert_rejected(driver, ["config", topic, "retention.ms"], "UnsupportedVersionException")
    if driver.client.has("delete-records"):
        setup.append(topic, range(COUNT))
        driver.ask("delete-records", topic, 4)
        same(setup.offset_at(topic, 0, EARLIEST), 4)
    if driver.client.has("add-partitions"):
        driver.ask("add-partitions", topic, 4)
        await_answer(driver, ["replicas", topic], [replicas] * 4)
    assert_rejected(driver, ["create-topic", topic, replicas], "already exists")
    driver.ask("delete-topic", topic)
    driver.wait(lambda: topic not in driver.ask("topics"), "the topic to leave the list")


def group_administration(driver, setup):
    """it lists, describes and deletes a group"""
    topic = new_topic(driver, setup, "described")
    setup.append(topic, range(COUNT + 1))
    member = driver.join(topic, "join")
    await_commits(driver, setup, topic)
    await_answer(driver, ["member-hosts", topic], ["/127.0.0.1"])
    await_answer(driver, ["offsets", topic], [f"{partition}:{end}" for partition, end in enumerate(setup.ends(topic))])
    driver.wait(lambda: topic in driver.ask("groups"), "the group in the list")
    driver.leave(member)
    driver.wait(lambda: same(setup.group_state(topic), ("Empty", 0)), "an empty group")
    if driver.client.has("delete-group"):
        driver.ask("delete-group", topic)
        same(setup.group_offsets(topic), [-1] * len(PARTITIONS))


# Each case with the item of the clients' table that it needs.
CASES = [(codecs, None), (group, None), (transactions, "transactions"), (topic_administration, None), (group_administration, "groups")]


def name_of(driver, purpose):
    return f"{purpose}-{driver.name}"


def new_topic(driver, setup, purpose, is_tiered=False):
    topic = name_of(driver, purpose)
    setup.create_topic(topic, is_tiered)
    if driver.client.library == "streams":
        setup.create_topic(f"{topic}-counted")
    return topic


def headers(setup, topic):
    def field(batch, at, size):
        return Reader(batch[at:]).number(size)

    return [Header(field(batch, 21, 2), field(batch, 43, 8), field(batch, 57, 4))
            for partition in PARTITIONS for batch in setup.log(topic, partition)]


def read_whole(driver, setup, topic, expected):
    """A new member reads the topic. With tiered storage, it gets every expected record from the bucket."""
    setup.evict(topic)
    read(driver, topic, expected)
    setup.assert_read_from_bucket(topic)


def read(driver, topic, expected):
    member = driver.join(topic)
    # The last number of each partition shows that nothing else is to come.
    last = set(expected[-len(PARTITIONS):])
    driver.wait(lambda: same(last - {record.number for record in driver.records(member)}, set()), f"the last records of {topic}")
    driver.leave(member)
    assert_numbers(driver.records(member), expected)


def assert_numbers(records, expected):
    """Each number is there once, in its partition and in order."""
    for partition in PARTITIONS:
        found = [record.number for record in sorted(records) if record.partition == partition and record.number != FILLER]
        same(found, [number for number in expected if number % len(PARTITIONS) == partition])


def assert_rejected(driver, command, reason):
    try:
        driver.ask(*command)
    except Rejected as error:
        assert reason.lower() in str(error).lower(), error
    else:
        raise AssertionError(f"{command[0]} has succeeded, expected: {reason}")


def await_commits(driver, setup, topic):
    ends = setup.ends(topic)
    driver.wait(lambda: same(setup.group_offsets(topic), ends), f"the commits of {topic}")


def await_answer(driver, command, expected):
    """The client may ask a broker that has not learned of a change yet."""
    driver.wait(lambda: same(driver.ask(*command), sorted(map(str, expected))), f"the answer to {command[0]}")
