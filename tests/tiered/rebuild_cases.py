"""Restores from a small bucket in which one object is missing or damaged. The gate tries a few objects, and a thorough run all."""

import json
import re
import shutil

from restore_tools import COMPACTED, SMALL, TIERED, started
from suite import wait_until
from wire import Wire

PARTITIONS = [("events", 0), ("events", 1), ("ledger", 0), ("profiles", 0)]
# Compaction would release segments, and so replace the intact ones.
SETTINGS = SMALL | {"log.cleaner.min.compaction.lag.ms": "86400000"}
# Patterns of keys, and which of the matching keys.
IN_THE_GATE = [("remove", r"/events-.*/0/manifest", 0), ("remove", r"/events-.*/0/.*/indexes", -1), ("remove", r"/ledger-.*\.log", -1),
               ("damage", r"/profiles-.*\.log", 0)]
SEGMENT = re.compile(r"/topics/(\w+)-.{22}/(\d+)/")


def run(t, store):
    sound = store.fresh_folder("sound")
    written = fill(t, sound)
    trials = [(harm, key) for key in sound.keys() for harm in ["remove", "damage"]]
    if t.pace == "quick":
        trials = [(harm, sound.keys(pattern)[position]) for harm, pattern, position in IN_THE_GATE]
    for harm, key in trials:
        name = re.sub(r"-.{22}/(\d+)/(?:0*(\d+)-[^/]*/(?:\d+\.)?)?", r"-\1 \2 ", key.partition("/")[2]).replace("  ", " ")
        with t.case(f"{harm} {name}: the intact segments are served and stay"):
            place = copy(store, sound)
            place.delete(key) if harm == "remove" else place.flip(key)
            restore_without(t, sound, place, key, harm, written)
        t.close()

    with t.case("verify and the plan name a topic and a partition whose folders are gone"):
        place = copy(store, sound)
        [events], [ledger] = (place.folder.glob(f"*/topics/{topic}-*") for topic in ["events", "ledger"])
        gone = [events / "1", ledger]
        report = json.loads(place.verify("--json")[1])
        assert not report["findings"] and ["/unused-" in folder for folder in report["empty_folders"]] == [True], report
        for folder in gone:
            shutil.rmtree(folder)
        for root in [place.folder, events.parent.parent]:
            code, out, _ = type(place)(root).verify("--json", check=False)
            found = [finding["file"] for finding in json.loads(out.splitlines()[0])["findings"]]
            assert code == 1 and found == [str(folder.relative_to(root)) for folder in gone], out
        said = started(t, place, SETTINGS)[1].restore("--dry-run")[1]
        assert re.findall(r"all records of (\S+): it had uploads", said) == ["events-1", "ledger-0"], said


def fill(t, place):
    """Returns the committed records of each partition. All are uploaded."""
    broker, tools = started(t, place, SETTINGS | {"ringlog.remote.upload.ms": "300"})
    for topic, count, configs in [("events", 2, TIERED), ("ledger", 1, TIERED), ("profiles", 1, COMPACTED), ("unused", 1, TIERED)]:
        tools.run("topic", "create", topic, "-p", count, *configs)
    tools.write("events", 0, 50, "event")
    tools.write("events", 1, 5, "other")
    tools.write("profiles", 0, 30, "profile", keys=30)
    tools.client("transactions", "ledger")
    tools.client("commit", "billing", "events", 20, 5)
    for partition, end in zip(PARTITIONS, [50, 5, 7, 30], strict=True):
        tools.await_upload(*partition, end)
    cluster_id = tools.cluster_id()
    tools.await_backup(cluster_id, "metadata", "unused")
    tools.await_backup(cluster_id, "offsets", "billing")
    tools.await_backup(cluster_id, "uploads", "[0,1]", "/ledger-", "/profiles-")
    written = {partition: tools.read(*partition) for partition in PARTITIONS}
    assert broker.stop() == 0
    return written


def copy(store, sound):
    place = store.fresh_folder("copy")
    shutil.copytree(sound.folder, place.folder, dirs_exist_ok=True)
    return place


def restore_without(t, sound, place, harmed, harm, written):
    broker, tools = started(t, place, SETTINGS)
    # The harmed object may be the only backup of the metadata.
    plan = json.loads(tools.restore("--json", "--without-acls", "--timeout-ms", 120_000)[1])
    assert plan["result"]["serving"] and not plan["result"]["failures"], plan
    lost = {(row["topic"], row["partition"], offset) for row in plan["damaged"] for first, last in row["lost_offsets"]
            for offset in range(first, last + 1)}
    # Only `log verify` and consumers read the batches of a tiered segment.
    is_unnoticed = harm == "damage" and harmed.endswith(".log") and "/profiles-" not in harmed
    is_named = any(harmed in fault for row in plan["damaged"] for fault in row["faults"])
    assert is_named == ("/topics/" in harmed and not is_unnoticed), plan
    assert not lost or harmed.endswith(".log"), lost

    def has_swept(partition):
        manifest = tools.manifest(*partition)
        return manifest["writer"]["leader_epoch"] >= 10_000 and manifest["sweep_at"] is None

    wait_until(lambda: all(map(has_swept, PARTITIONS)), "the sweeps of the new leaders")
    with Wire(broker.address) as wire:
        for key in set(listed_segments(sound)) - {harmed}:
            assert place.get(key) == sound.get(key), f"{key} is deleted"
            topic, partition = SEGMENT.search(key).groups()
            for batch in each_batch(sound.get(key)):
                asked = topic, int(partition), int.from_bytes(batch[:8])
                assert wait_until(lambda asked=asked: wire.fetch(*asked)[2], f"the records of {key}").startswith(batch), asked
    if not is_unnoticed:
        for partition, records in written.items():
            expected = {offset: record for offset, record in records.items() if (*partition, offset) not in lost}
            assert tools.read(*partition) == expected, partition
        if "/cluster/" not in harmed:
            place.verify()


def each_batch(segment):
    while segment:
        size = 12 + int.from_bytes(segment[8:12])
        yield segment[:size]
        segment = segment[size:]


def listed_segments(place):
    for key in place.keys(r"manifest\.json$"):
        for entry in place.json(key)["content"]["entries"]:
            yield f"{key.removesuffix('manifest.json')}{entry['name']}/{entry['base_offset']:020}.log"
