"""`ringlog log verify URL` on sound and damaged buckets, and Kafka's reader of segments on their objects."""

import itertools
import json
import re
from contextlib import contextmanager

from broker import RINGLOG, java
from suite import command, wait_until
from wire import Wire, batch, crc32c, record

TOPIC = "orders"


def run(t, store):
    place = store.fresh("verify")
    manifest = uploaded(t, place, 5)
    manifest_key = place.manifest_key(TOPIC)
    folder = manifest_key.removesuffix("manifest.json")
    segments = [f"{folder}{entry['name']}/{entry['base_offset']:020}.log" for entry in manifest["entries"]]

    with t.case("verify finds no fault in a bucket, a cluster's folder or a partition's folder, and writes nothing"):
        proxy = store.proxy()
        for below in ["", folder.split("/")[0], folder]:
            report = json.loads(command([RINGLOG, "log", "verify", f"{place.url}/{below}", *place.flags[1:], "--json",
                                         "--set", f"ringlog.remote.endpoint={proxy.endpoint}"])[1])
            assert (report["partitions"], report["segments"], report["findings"], report["orphans"]) == (1, len(segments), [], []), report
        assert "no problems" in place.verify()[1] and proxy.count() == proxy.count("GET")

    with t.case("kafka-dump-log reads each object, and the manifest alone gives their order"):
        copies = store.fresh_folder("copies")
        for key in segments:
            copies.put(key, place.get(key))
        files = ",".join(str(copies.folder / key) for key in segments)
        out = command(java("tools-4.3.1", "org.apache.kafka.tools.DumpLogSegments", "--print-data-log", "--files", files))[1]
        found = [(int(offset), int(value)) for offset, value in re.findall(r"^\| offset: (\d+) .* payload: (\d+)$", out, re.MULTILINE)]
        assert found == [(offset, offset) for offset in range(manifest["end"])] and "isvalid: false" not in out, out[-800:]

    with t.case("verify names each damaged or removed object, and no other"):
        indexes, second = segments[1].rsplit("/", 1)[0] + "/indexes", segments[1]
        sound = place.get(second)
        for key, damage, message in [
            (second, lambda: place.flip(second, len(sound) - 5), "CRC"),
            (second, lambda: place.flip(second, 1), "offsets"),
            (second, lambda: place.flip(second, 8), "batch"),
            (second, lambda: place.flip(second, 15), "leader epoch"),
            (second, lambda: place.put(second, sound[:-1]), f"expected {len(sound)}"),
            (second, lambda: place.put(second, sound + b"x"), f"expected {len(sound)}"),
            (second, lambda: place.delete(second), "does not exist"),
            (indexes, lambda: place.flip(indexes), "CRC"),
            (indexes, lambda: place.put(indexes, b""), "shorter"),
            (indexes, lambda: place.delete(indexes), "does not exist"),
            (manifest_key, lambda: place.flip(manifest_key), "CRC"),
            (manifest_key, lambda: place.delete(manifest_key), "does not exist"),
            (owner := place.keys("owner")[0], lambda: place.put(owner, b"{"), "owner"),
        ]:
            with restored(place, key):
                damage()
                assert_only_fault(place, key, message)

    with t.case("verify finds a hole and an overlap in a manifest with a sound checksum"):
        key, entries = manifest_key, manifest["entries"]
        for wrong in [entries[:1] + entries[2:], entries[:2] + entries[1:]]:
            with restored(place, key):
                content = json.dumps(manifest | {"entries": wrong}, separators=(",", ":")).encode()
                place.put(key, b'{"version":1,"crc32c":"%08x","content":%s}\n' % (crc32c(content), content))
                assert_only_fault(place, key, "begins at offset")

    with t.case("verify reports orphans, which are no fault, and ignores foreign objects"):
        orphan = f"{folder}{0:020}-0-0-{1:016x}/indexes"
        place.put(orphan, b"left")
        place.put(f"{folder}notes.txt", b"not ours")
        assert json.loads(place.verify("--json")[1])["orphans"] == [{"file": orphan, "bytes": 4}]
        assert f"{orphan}: orphan" in place.verify()[1]

    with t.case("a store that fails is not reported as damage"), place.proxy.fail(403, "GET", r"\.log$", code="AccessDenied"):
        code, out, err = place.verify(check=False)
        assert code and not out and "access denied" in err, (out, err)

    with t.case("verify reads a directory, and in a thorough run the pages of a long list"):
        long = store.fresh_folder("pages")
        assert uploaded(t, long, 5 if t.pace == "quick" else 520)["pages"] or t.pace == "quick"
        assert not json.loads(long.verify("--json")[1])["orphans"]
        for key in long.keys("/pages/")[:1] + long.keys(r"\.log$")[:1]:
            with restored(long, key):
                long.flip(key, -10)
                assert_only_fault(long, key, "CRC")


def uploaded(t, place, count):
    """Uploads so many small segments, and stops the broker. Each record's value is its offset. Returns the manifest."""
    broker = t.broker(place.settings)
    with Wire(broker.address) as wire:
        assert wire.create_topic(TOPIC, **{"remote.storage.enable": "true", "internal.segment.bytes": "1024"}) == 0
        offsets = itertools.count()
        # A segment rolls soon after it is full, so the number of its records varies.
        while len(list(broker.data_dir.glob(f"{TOPIC}-0/*.log"))) <= count:
            offset = next(offsets)
            assert wire.produce(TOPIC, 0, batch([record(b"%0400d" % offset)])) == (0, offset)

    def has_all():
        found = place.manifest(TOPIC)
        return found and found["content"]["end"] == int(max(broker.data_dir.glob(f"{TOPIC}-0/*.log")).stem)

    wait_until(has_all, "the uploads")
    assert broker.stop() == 0
    return place.manifest(TOPIC)["content"]


@contextmanager
def restored(place, key):
    sound = place.get(key)
    try:
        yield
    finally:
        place.put(key, sound)


def assert_only_fault(place, key, message):
    code, out, err = place.verify("--json", check=False)
    findings = json.loads(out.splitlines()[0])["findings"]
    assert code == 1 and [finding["file"] for finding in findings] == [key], (key, message, out, err)
    assert message in f"{findings[0]['of']}: {findings[0]['found']}", (message, findings)
