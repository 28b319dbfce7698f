"""An only replica that loses files, a wrong URL, and topics that change between compaction and tiered storage."""

import shutil

from shell import Shell
from suite import wait_until
from wire import Wire, batch, record
from writer_topic import SETTINGS, SMALL_DISK, TIERED, Topic

UNCLEAN = {"unclean.leader.election.enable": "true"}


def run(t, store):
    place = store.fresh_folder("mishap")
    broker = t.broker(place.settings | SETTINGS)
    lost_files(t, broker, place)
    wrong_url(t, broker, place, store.fresh_folder("elsewhere"))
    policies(t, broker, place)
    with t.case("log verify finds no fault in the bucket"):
        assert broker.stop() == 0
        place.verify()


def uploaded(broker, place, name, configs):
    topic = Topic(broker, place, name, configs)
    topic.write(30)
    topic.await_uploads()
    return topic


def directory(topic):
    return topic.broker.data_dir / f"{topic.name}-0"


def try_fetch(topic):
    """Returns the error code and the high watermark."""
    with Wire(topic.broker.address) as wire:
        return wire.fetch(topic.name, 0, topic.end, max_wait_ms=0)[:2]


def await_service(topic):
    def serves():
        error, end = try_fetch(topic)
        assert error not in (0, 1) or end == topic.end, f"{topic.name} is served with the end {end}, error {error}"
        return error == 0

    wait_until(serves, f"{topic.name} to be served")


def await_refusal(topic):
    wait_until(lambda: "manifest is missing" in Shell(topic.bootstrap).text(f"topic describe {topic.name} --json"), "the reason")


def lost_files(t, broker, place):
    topics = [uploaded(broker, place, name, TIERED | more) for name, more in
              [("removed", {}), ("emptied", UNCLEAN), ("shortened", {}), ("returned", {"local.retention.ms": "1"})]]
    removed, emptied, shortened, returned = topics
    returned.await_small_disk()
    wait_until(lambda: all((directory(topic) / "ringlog-remote").read_bytes()[20:28] == (30).to_bytes(8) for topic in topics), "the tiered ends")
    assert broker.stop() == 0
    shutil.rmtree(directory(removed))
    for segment in [*directory(emptied).glob("*.log"), *sorted(directory(shortened).glob("*.log"))[1:]]:
        segment.unlink()
    aside = directory(returned).rename(broker.home / "aside")
    broker.start()

    with t.case("an only replica without its directory is offline, until the operator gives up the records that were not uploaded"):
        assert try_fetch(removed)[0] > 1
        wait_until(lambda: "set unclean.leader.election.enable=true" in broker.output(), "the advice")
        removed.configure(unclean_leader_election_enable="true")
        await_service(removed)
        removed.write(10)
        removed.check_records()

    with t.case("one that has lost segments goes on at the tiered end"):
        for topic in [emptied, shortened]:
            await_service(topic)
            topic.write(10)
            topic.await_uploads()
            topic.check_records()

    with t.case("a recovering leader without a manifest serves its log, so that DeleteRecords can end the refusal"):
        assert broker.stop() == 0
        aside.rename(directory(returned))
        place.delete(place.manifest_key(returned.name))
        broker.start()
        await_service(returned)
        returned.write(10)
        await_refusal(returned)
        assert "serves its log without a comparison" in broker.output()
        returned.delete_records(30)
        returned.await_uploads()
        returned.check_records(30)
        # The objects of the lost manifest are strays.
        Shell(broker.bootstrap).text("topic delete returned --yes")
        wait_until(lambda: not place.keys("/returned-"), "the deletion of the folder")


def wrong_url(t, broker, place, elsewhere):
    with t.case("a lost ringlog-remote and a wrong URL delete nothing"):
        topic = uploaded(broker, place, "misled", SMALL_DISK)
        topic.await_small_disk()
        assert broker.stop() == 0
        (directory(topic) / "ringlog-remote").unlink()
        broker.settings["ringlog.remote.url"] = elsewhere.url
        try:
            broker.start()
            await_refusal(topic)
            assert not elsewhere.keys("/misled-")
        finally:
            broker.settings["ringlog.remote.url"] = place.url
            broker.restart()
        topic.write(10)
        topic.await_small_disk()
        topic.check_records()


def policies(t, broker, place):
    compacted = {"cleanup.policy": "compact", "internal.segment.bytes": "4096", "min.cleanable.dirty.ratio": "0", "file.delete.delay.ms": "0"}
    topic = Topic(broker, place, "changing", compacted)

    def offsets():
        found = topic.read()[0]
        assert all(value == str(offset) for offset, value in found), found
        return [offset for offset, _ in found]

    def await_compacted_backup():
        topic.await_manifest("a compacted backup", lambda manifest: manifest["compacted_to"] == manifest["end"] == topic.end)

    with t.case("a compacted topic with a backup is tiered: its folder gets a new list, which has the gaps of the log"):
        topic.write(20, key=b"first")
        topic.write(20, key=b"second")
        await_compacted_backup()
        backup = {entry["name"] for entry in topic.await_clean()}
        topic.configure(cleanup_policy="delete", remote_storage_enable="true", local_retention_ms=1)
        topic.write(20, key=b"first")
        topic.await_small_disk()
        assert topic.manifest()["compacted_to"] is None and not backup & {entry["name"] for entry in topic.await_clean()}
        assert offsets() == [19, *range(39, 60)]

    with t.case("it is compacted again: a backup of the disk replaces the tier"):
        topic.configure(cleanup_policy="compact", remote_storage_enable="false", remote_log_delete_on_disable="true")
        topic.write(20, key=b"third")
        await_compacted_backup()
        assert topic.await_clean()[0]["base_offset"] == 60 and offsets() == [79]

    with t.case("a tiered topic is not compacted when the brokers' default becomes compact"):
        tiered = Topic(broker, place, "inheriting", TIERED | {"min.cleanable.dirty.ratio": "0"})
        plain = Topic(broker, place, "witness", {key: value for key, value in compacted.items() if key != "cleanup.policy"})
        Shell(broker.bootstrap).text("config set --broker default log.cleanup.policy=compact")
        tiered.write(20, key=b"key")
        tiered.await_uploads()
        plain.write(20, key=b"key")
        wait_until(lambda: len(plain.read()[0]) == 1, "the compaction of a topic that is not tiered")
        tiered.check_records()
        with Wire(broker.address) as wire:
            assert wire.produce(tiered.name, 0, batch([record(b"no key")])) == (0, 20)
