"""Retention and deletion in the bucket (invariant 17), and `ringlog cluster upload`."""

import json
import shutil
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from urllib.error import HTTPError

from broker import free_port
from cluster import Cluster
from mishap_cases import UNCLEAN, await_service, directory, try_fetch
from shell import Shell
from suite import wait_until
from writer_topic import SETTINGS, SMALL_DISK, TIERED, Topic

DAY_MS = 86_400_000
# The cleaner never runs, so each record stays.
COMPACTED = {"cleanup.policy": "compact", "internal.segment.bytes": "4096", "min.compaction.lag.ms": str(DAY_MS)}
# Nothing is uploaded or backed up unless a command asks for it.
IDLE = SETTINGS | {"ringlog.remote.upload.ms": str(DAY_MS), "ringlog.remote.backup.ms": str(DAY_MS), "auto.leader.rebalance.enable": "false"}


def run(t, store):
    # The cases mostly wait for timers, so they run side by side.
    with ThreadPoolExecutor() as pool:
        runs = [pool.submit(losses, t, store.fresh_folder("losses")), pool.submit(releases, t, store.fresh("releases"))]
        planned_move(t, store.fresh("move"))
        for one in runs:
            one.result()


def uploaded(broker, place, name, configs):
    topic = Topic(broker, place, name, configs)
    topic.write(30, key=b"key")
    topic.await_uploads()
    return topic


def segment_files(topic):
    return sorted(directory(topic).glob("*.log"))


def register(registry, kind):
    """The id of a schema of this primitive type."""
    def attempt():
        body = json.dumps({"schema": f'"{kind}"'}).encode()
        request = urllib.request.Request(f"http://{registry}/subjects/{kind}/versions", body, {"Content-Type": "application/json"})
        with suppress(HTTPError), urllib.request.urlopen(request) as answer:
            return json.load(answer)["id"]
        return None

    return wait_until(attempt, "the registry")


def losses(t, place):
    registry = f"127.0.0.1:{free_port()}"
    broker = t.broker(place.settings | SETTINGS | {"ringlog.schema.registry": "true", "ringlog.schema.registry.listen": registry})
    assert register(registry, "int") == 1
    removed, emptied, shortened, beheaded = [uploaded(broker, place, name, COMPACTED | more) for name, more in
                                             [("removed", {}), ("emptied", UNCLEAN), ("shortened", {}), ("beheaded", {})]]
    orphaned = uploaded(broker, place, "orphaned", TIERED | UNCLEAN)
    schemas = Topic(broker, place, "_schemas")
    Shell(broker.bootstrap).text("cluster upload")
    assert broker.stop() == 0
    for topic in [removed, orphaned, schemas]:
        shutil.rmtree(directory(topic))
    for segment in [*segment_files(emptied), *segment_files(shortened)[1:]]:
        segment.unlink()
    first = segment_files(beheaded)[0]
    aside = first.rename(broker.home / "aside")
    place.delete(place.manifest_key(orphaned.name))
    only_copy = set(place.keys("/orphaned-"))
    broker.start()

    with t.case("the only replica of a compacted topic is offline without its directory, and gets its copy back when the operator agrees"):
        assert try_fetch(removed)[0] > 1
        removed.configure(unclean_leader_election_enable="true")
        for topic in [removed, emptied, shortened]:
            await_service(topic)
            topic.write(1, key=b"new")
        for topic in [removed, emptied, shortened]:
            assert topic.await_uploads()["entries"][0]["base_offset"] == 0
            topic.check_records()

    with t.case("so does _schemas, and no id is given twice"):
        schemas.configure(unclean_leader_election_enable="true")
        assert [register(registry, kind) for kind in ["long", "int"]] == [2, 1]

    with t.case("a compacted topic does not serve without its first segment, so the copy keeps those keys"):
        wait_until(lambda: try_fetch(beheaded)[0] > 1 and ": restore them. If Kafka" in broker.output(), "the advice")
        assert all(try_fetch(beheaded)[0] > 1 for _ in range(3))
        assert broker.stop() == 0
        aside.rename(first)
        broker.start()
        await_service(beheaded)
        beheaded.check_records()
        assert beheaded.manifest()["log_start"] == 0

    with t.case("a partition that has lost both its log and its manifest begins again, and no sweep deletes its old segments"):
        orphaned.end = 0
        await_service(orphaned)
        for _ in range(2):
            orphaned.write(20)
            orphaned.await_uploads()
            # Each new leader sweeps after its first upload.
            broker.restart()
        orphaned.write(1)
        orphaned.await_manifest("the sweep", lambda manifest: manifest["end"] == orphaned.end and not manifest["sweep_at"])
        assert only_copy <= set(place.keys("/orphaned-"))

    with t.case("after a crash, too, a compacted topic does not serve without its first segment or one from the middle"):
        for number in [0, 1]:
            broker.kill()
            lose_segment_and_restore(broker, beheaded, segment_files(beheaded)[number].stem)

    with t.case("a first segment may have expired under a broker that stored no log start, such as Kafka"):
        broker.kill()
        first, second = segment_files(beheaded)[:2]
        for path in [*directory(beheaded).glob(f"{first.stem}.*"), *directory(beheaded).glob("ringlog-log-start-*")]:
            path.unlink()
        broker.start()
        await_service(beheaded)
        beheaded.check_records(start=int(second.stem))


def lose_segment_and_restore(broker, topic, base):
    moved = {path: path.rename(broker.home / path.name) for path in list(directory(topic).glob(f"{base}.*"))}
    since = broker.output_path.stat().st_size
    broker.start()
    wait_until(lambda: try_fetch(topic)[0] > 1 and f"the offsets {int(base)} to " in broker.output(since), "the advice")
    assert broker.stop() == 0
    for path, away in moved.items():
        away.rename(path)
    broker.start()
    await_service(topic)
    topic.check_records()


def releases(t, place):
    broker = t.broker(place.settings | SETTINGS)
    with t.case("a record with a future timestamp delays neither its upload nor local retention"):
        topic = Topic(broker, place, "early", SMALL_DISK | {"message.timestamp.after.max.ms": str(1000 * DAY_MS), "remote.copy.lag.ms": "1"})
        topic.write(1, timestamp=int(time.time() * 1000) + 365 * DAY_MS)
        topic.write(20)
        topic.await_small_disk()

    with t.case("the copy of a topic that is no longer compacted is deleted, also if the broker dies before it reaches the bucket"):
        topic = uploaded(broker, place, "former", COMPACTED)
        with place.proxy.outage(path="/former-"):
            topic.configure(cleanup_policy="delete")
            broker.kill()
        broker.start()
        topic.await_manifest("an empty list", lambda manifest: not manifest["entries"])
        assert not topic.await_clean()

    with t.case("a deleted topic leaves a bucket that rejects all writes, also after a restart"):
        topic = uploaded(broker, place, "large", TIERED)
        with place.proxy.fail(403, "PUT", code="QuotaExceeded"):
            broker.restart()
            Shell(broker.bootstrap).text("topic delete large --yes")
            wait_until(lambda: not place.keys("/large-"), "the deletion of the folder")


def planned_move(t, place):
    long_timeouts = {"broker.session.timeout.ms": "6000", "controller.quorum.fetch.timeout.ms": "3000"}
    cluster = Cluster("quorum", settings=place.settings | IDLE | long_timeouts, name="tiered-move")
    t.keep(*cluster.nodes)
    with cluster:
        shell = Shell(cluster.bootstrap)
        cluster.create_topic("events", 3, **TIERED, **{"remote.copy.lag.ms": str(DAY_MS)})
        cluster.create_topic("accounts", 1, **COMPACTED)
        cluster.create_topic("plain", 1)
        accounts = Topic(cluster[cluster.leader_of("accounts")], place, "accounts")
        accounts.write(3, key=b"key")
        for partition in range(2):
            shell.produce("events", partition, 5)
        shell.text("consume events --from earliest --to-end --group movers")

        def ends():
            return [place.manifest("events", partition)["content"]["end"] for partition in range(2)]

        def is_saved(text):
            return any(text in (place.get(key) or b"") for key in place.keys("/cluster/"))

        with t.case("cluster upload brings all records, the configs and the offsets to the bucket, and names the other topics"):
            shell.text("config set --topic plain retention.ms=123456789")
            for node in cluster.nodes:
                wait_until(lambda node=node: "123456789" in Shell(node.bootstrap).text("config describe --topic plain"), "the config")
            assert not place.keys(r"/events-.*\.log")
            report = shell.json("cluster upload")
            assert (report["complete"], report["partitions"], report["uploaded"], report["local_topics"]) == (True, 4, 4, ["plain"]), report
            assert ends() == [5, 5] and accounts.manifest()["end"] == 3
            assert is_saved(b"movers") and is_saved(b"123456789")

        with t.case("it says what the bucket lacks, and fails; the next one uploads the rest"):
            shell.produce("events", 1, 2)

            def names_the_tail():
                code, out, _ = shell.run("cluster upload --wait 1s --json")
                assert code == 1, out
                missing = [tail for tail in json.loads(out)["missing"] if tail.pop("cause")]
                return missing == [{"topic": "events", "partition": 1, "from": 5, "below": 7}]

            with place.proxy.fail(400, "PUT", "/events-", code="InvalidRequest"):
                wait_until(names_the_tail, "the missing records")
            assert "4 of 4 partitions are uploaded" in shell.text("cluster upload")
            assert ends() == [5, 7]
