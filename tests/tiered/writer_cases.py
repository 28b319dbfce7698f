"""A leader's uploads and deletions: switches, retention, crashes, outages, the quota, and idle partitions."""

import time
from concurrent.futures import ThreadPoolExecutor

import writer_failover
from shell import Shell
from suite import wait_until
from wire import Wire, batch, record
from writer_topic import BATCH_BYTES, SETTINGS, SMALL_DISK, TIERED, Topic, has_cleanup

OFFSET_OUT_OF_RANGE = 1
DAY_MS = 86_400_000


def run(t, store):
    place = store.fresh("writer")
    # The cases mostly wait for timers, so they run side by side.
    with ThreadPoolExecutor() as pool:
        others = [pool.submit(writer_failover.run, t, store),
                  pool.submit(on_one_broker, t, store.fresh("writer"), [switches, retention, held_back])]
        on_one_broker(t, place, [lost_answers, outage, quota, backup, crashes, idle])
        for other in others:
            other.result()


def on_one_broker(t, place, all_cases):
    broker = t.broker(place.settings | SETTINGS)
    for cases in all_cases:
        cases(t, broker, place)
    with t.case(f"log verify finds no fault in the bucket after {all_cases[-1].__name__}"):
        assert broker.stop() == 0
        place.verify()


def switches(t, broker, place):
    topic = Topic(broker, place, "switched", TIERED | {"remote.storage.enable": "false"})
    with t.case("tiered storage is switched on for a topic with records, and the copy is disabled and enabled: the log has no hole"):
        topic.write(30)
        topic.configure(remote_storage_enable="true", local_retention_ms=1)
        topic.await_small_disk()
        topic.configure(remote_log_copy_disable="true", local_retention_bytes=-2, local_retention_ms=-2)
        topic.write(30)
        wait_until(lambda: topic.metric("copy_lag_segments") >= 3, "the leader to see the closed segments")
        topic.check_records()
        assert topic.manifest()["end"] == 30
        topic.configure(remote_log_copy_disable="false", local_retention_bytes=8192)
        topic.await_uploads()
        topic.check_records()

    with t.case("a switch-off deletes the objects, also if the broker dies before it reaches the bucket; then tiered storage begins again"):
        with place.proxy.outage(path="/switched-") as fault:
            topic.configure(remote_storage_enable="false", remote_log_delete_on_disable="true")
            wait_until(lambda: fault.hits, "a request")
            broker.kill()
        broker.start()
        topic.await_manifest("an empty list", lambda manifest: not manifest["entries"])
        assert not topic.await_clean()
        start = topic.local_start()
        topic.configure(remote_storage_enable="true", local_retention_ms=1)
        topic.write(10)
        topic.await_small_disk()
        assert topic.await_clean()[0]["base_offset"] == start > 0
        topic.check_records(start)


def retention(t, broker, place):
    with t.case("retention.bytes counts a record once, and failed uploads not at all"):
        topic = Topic(broker, place, "sized", TIERED | {"retention.bytes": str(40 * BATCH_BYTES), "local.retention.bytes": str(30 * BATCH_BYTES)})
        with place.proxy.fail(503, "PUT", "/sized-.*indexes", share=0.5, times=6):
            topic.write(60)
            topic.await_uploads()
        topic.await_manifest("retention", lambda manifest: manifest["log_start"] + manifest["entries"][0]["size_bytes"] // BATCH_BYTES > 20)
        start = topic.await_clean()[0]["base_offset"]
        assert 0 < start <= 20, start
        topic.check_records(start)

    with t.case("retention.ms deletes the expired remote segments of a closed log, and no others"):
        topic = Topic(broker, place, "aged", SMALL_DISK | {"retention.ms": str(10 * DAY_MS)})
        for age_days in [5, 0]:
            topic.write(16, timestamp=int(time.time() * 1000) - age_days * DAY_MS)
            topic.await_small_disk()
        wait_until(lambda: not open_files(broker, "aged"), "the log to close")
        topic.configure(retention_ms=DAY_MS)
        topic.await_manifest("retention", lambda manifest: manifest["log_start"] == 16)
        topic.await_clean()
        topic.check_records(16)

    with t.case("without the permission to delete, uploads go on, and the objects go later"):
        with place.proxy.fail(403, "POST", "delete", code="AccessDenied") as fault:
            topic.delete_records(topic.end)
            wait_until(lambda: fault.hits, "a deletion")
            topic.write(10)
            assert topic.await_uploads()["garbage"]
        assert topic.await_clean()[0]["base_offset"] == 32

    with t.case("a missing manifest stops the uploads: no new list begins, and no local segment is deleted"):
        topic.await_small_disk()
        key = place.manifest_key(topic.name)
        sound = place.get(key)
        place.delete(key)
        topic.write(20)
        wait_until(lambda: "manifest is missing" in Shell(broker.bootstrap).text("topic describe aged --json"), "the reason")
        assert place.get(key) is None and topic.local_start() == 42
        place.put(key, sound)
        topic.await_small_disk()
        topic.check_records(32)


def held_back(t, broker, place):
    with t.case("an open transaction stops the uploads at its first offset, and they continue after its marker"):
        topic = Topic(broker, place, "held", SMALL_DISK)
        topic.write(20)
        topic.await_uploads()
        with topic.client("hold") as producer:
            assert producer.stdout.readline() == "open\n"
            topic.end += 1
            topic.write(30)
            wait_until(lambda: "transaction" in Shell(broker.bootstrap).text("topic describe held").lower(), "the transaction to be named")
            wait_until(lambda: topic.metric("copy_lag_segments") >= 3, "the leader to see the closed segments")
            assert topic.manifest()["end"] == 20
            producer.communicate()
        topic.end += 1
        topic.await_small_disk()
        assert [offset for offset, _ in topic.read()[0]] == list(range(51))

    with t.case("remote.copy.lag.bytes keeps the newest segments out of the bucket"):
        topic = Topic(broker, place, "lagging", TIERED | {"remote.copy.lag.bytes": str(20 * BATCH_BYTES), "remote.copy.lag.ms": "-1"})
        topic.write(40)
        topic.await_manifest("the old segments", lambda manifest: manifest["end"] > 12)
        wait_until(lambda: topic.metric("copy_lag_bytes") >= 20 * BATCH_BYTES, "the roll of the last segment")
        assert topic.manifest()["end"] <= 20
        topic.configure(remote_copy_lag_ms=100)
        topic.await_uploads()


def lost_answers(t, broker, place):
    topic = Topic(broker, place, "unsure", SMALL_DISK)
    with t.case("a leader recognises a write of the manifest that was answered with 500 or not at all, and uploads nothing twice"):
        topic.write(1)
        topic.await_small_disk()
        for status in [500, None]:
            with place.proxy.lose_answers("PUT", "/unsure-.*manifest", status=status, times=2) as fault:
                topic.write(20)
                topic.await_small_disk()
            assert fault.hits
        assert len(topic.await_clean()) == place.proxy.count("PUT", r"/unsure-.*\.log")
        topic.check_records()


def outage(t, broker, place):
    topic = Topic(broker, place, "away", SMALL_DISK)
    with t.case("while the bucket is away, clients of new records notice nothing and no segment leaves the disk; then the uploads catch up"):
        topic.write(10)
        topic.await_small_disk()
        since = len(broker.output())
        with place.proxy.outage(), Wire(broker.address) as wire:
            while topic.metric("copy_errors") < (30 if t.pace == "thorough" else 2):
                topic.write(2)
                error, high_watermark, records = wire.fetch(topic.name, 0, topic.end - 1)
                assert (error, high_watermark, len(records)) == (0, topic.end, BATCH_BYTES)
                assert wire.fetch(topic.name, 0, 0, max_wait_ms=100)[0] != OFFSET_OUT_OF_RANGE
                time.sleep(0.05)  # the pace of the load
            assert topic.local_start() == 10 and topic.metric("copy_lag_segments") > 0
        topic.await_small_disk()
        topic.await_clean()
        topic.check_records()
        assert broker.output(since).count("uploads or deletions wait") <= topic.metric("copy_errors") // 2


def quota(t, broker, place):
    name, shell = "remote.log.manager.copy.max.bytes.per.second", Shell(broker.bootstrap)
    topic = Topic(broker, place, "throttled", {})
    with t.case("the copy quota holds inside one segment, and a change reaches an upload that is running"):
        shell.produce(topic.name, 0, 1000, size=500)
        topic.end = 1000
        shell.text(f"config set --broker default {name}=500000")
        began = time.monotonic()
        topic.configure(remote_storage_enable="true")
        [entry] = topic.await_uploads()["entries"]
        # A slow machine only makes it longer.
        assert time.monotonic() - began >= 0.9 * entry["size_bytes"] / 500_000
        shell.text(f"config set --broker default {name}=1")
        topic.write(10)
        wait_until(lambda: topic.metric("copy_lag_segments"), "a closed segment")
        assert topic.manifest()["end"] == 1000
        shell.text(f"config set --broker default {name}={2**63 - 1}")
        topic.await_uploads()


def backup(t, broker, place):
    with t.case("the backup of a compacted topic is replaced after a compaction, and deleted when it is switched off"):
        configs = {"cleanup.policy": "compact", "internal.segment.bytes": "4096", "min.compaction.lag.ms": str(DAY_MS)}
        topic = Topic(broker, place, "compacted", configs)
        topic.write(40, key=b"key")
        assert sum(entry["size_bytes"] for entry in topic.await_uploads()["entries"]) > 40 * BATCH_BYTES
        topic.configure(min_compaction_lag_ms=0)
        topic.await_manifest("the replacement", lambda manifest: manifest["compacted_to"] == manifest["end"] == 40)
        assert sum(entry["size_bytes"] for entry in topic.await_clean()) < 10 * BATCH_BYTES and topic.local_start() == 0
        topic.configure(ringlog_remote_backup="false")
        topic.await_manifest("an empty list", lambda manifest: not manifest["entries"])
        topic.await_clean()


def crashes(t, broker, place):
    with t.case("after a kill at each request of an upload the log is complete, and the sweep leaves only what the manifest names"):
        # The first upload of a partition writes the manifest, the batches, the indexes, and the manifest again.
        topics = [Topic(broker, place, f"killed{count}", SMALL_DISK) for count in range(4)]
        faults = [place.proxy.hold_answers("PUT", f"/{topic.name}-", after=count) for count, topic in enumerate(topics)]
        for topic, fault in zip(topics, faults, strict=True):
            topic.write(1)
            wait_until(lambda fault=fault: fault.hits, "the request")
        wait_until(lambda: topics[3].manifest()["end"] and place.keys("/killed2-.*indexes") and place.keys(r"/killed1-.*\.log"), "the objects")
        broker.kill()
        place.proxy.heal()
        broker.start()
        for topic in topics:
            topic.write(10)
        for topic in topics:
            topic.await_small_disk()
            topic.await_clean()
            topic.check_records()


def idle(t, broker, place):
    count = 2000 if t.pace == "thorough" else 24
    with t.case("idle partitions hold no descriptor, and make no request after a start"):
        topic = Topic(broker, place, "idle", SMALL_DISK, partitions=2 * count)
        with Wire(broker.address) as wire:
            for partition in range(count):
                assert wire.produce(topic.name, partition, batch([record(b"one")])) == (0, 0)

        def is_at_rest():
            return topic.metric("segments") == count and not open_files(broker, topic.name)

        wait_until(is_at_rest, "the uploads", seconds=600)
        wait_until(lambda: not any(map(has_cleanup, broker.data_dir.glob("idle-*/ringlog-remote"))), "the sweeps after failed uploads")
        before = place.proxy.count(path="/idle-")
        broker.restart()
        wait_until(is_at_rest, "the leader to have looked at each log", seconds=600)
        assert place.proxy.count(path="/idle-") == before and len(place.keys("/idle-")) == 3 * count


def open_files(broker, topic):
    return [path for path in broker.open_files().values() if f"/{topic}-" in path]
