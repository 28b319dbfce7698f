"""Monitoring of tiered storage: `topic describe`, `cluster health`, `/health`, the metrics and the console."""

import json
import re

from shell import Shell
from suite import wait_until

TOPIC = "orders"


def sample(broker, name):
    found = re.search(rf'^ringlog_{name}\{{(?:topic="{TOPIC}")?\}} (\S+)$', broker.http("/metrics")[1], re.MULTILINE)
    return found and float(found[1])


def run(t, store):
    place = store.fresh("monitoring")
    broker = t.broker(place.settings)
    shell = Shell(broker.bootstrap)
    shell.text(f"topic create {TOPIC} -p 1 -c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.bytes=1")
    shell.text("topic create plain -p 1")

    def tiers():
        return shell.json(f"topic describe {TOPIC}")[0]["tiers"][0]

    def reasons():
        found = json.loads(shell.run("cluster health --json")[1])["reasons"]
        return {reason["code"]: reason["subjects"] for reason in found if reason["status"] != "healthy"}

    def uploaded():
        return sum(size for key, size in place.list().items() if key.endswith(".log"))

    def is_settled():
        now = tiers()
        # The segment of the last record stays. It may have grown beyond segment.bytes, and then an empty one follows it.
        kept = [file for file in broker.data_dir.glob(f"{TOPIC}-0/*.log") if int(file.stem) < 4000]
        is_measured = now["local_bytes"] > 0 and len(kept) == 1 and now["local_bytes"] <= kept[0].stat().st_size
        return now["lag_bytes"] == 0 and is_measured and 0 < now["remote_bytes"] == uploaded()

    with t.case("topic describe, the metrics and the console show the bytes that the bucket and the disk have"):
        shell.produce(TOPIC, 0, 4000, size=1000)
        wait_until(is_settled, "the uploads, and the removal of their segments")
        assert tiers()["cause"] is None and 0 < tiers()["tiered_end"] <= 4000, tiers()
        assert "tiers" not in shell.json("topic describe plain")[0]
        assert "REMOTE-BYTES" in shell.text(f"topic describe {TOPIC}")
        wait_until(lambda: sample(broker, "remote_size_bytes") == uploaded(), "the size in the metrics")
        assert sample(broker, "remote_writable") == 1 and sample(broker, "remote_copy_bytes_total") >= uploaded()
        # A page leaves out what a busy broker does not answer in time.
        wait_until(lambda: "Tiered storage" in broker.http(f"/console/topic?name={TOPIC}")[1], "the tiers on the topic's page")
        assert "Tiered storage" not in broker.http("/console/topic?name=plain")[1]
        wait_until(lambda: "In the bucket" in broker.http("/console/")[1], "the bucket on the front page")
        assert reasons() == {} and broker.http("/health") == (200, "ok\n")

    with t.case("uploads that fail show with their cause, until they have caught up"):
        with place.proxy.fail(503, "PUT"):
            shell.produce(TOPIC, 0, 3000, size=1000)
            wait_until(lambda: "uploads_late" in reasons(), "the verdict")
            assert reasons()["uploads_late"][0].startswith(f"{TOPIC}-0 ("), reasons()
            wait_until(lambda: tiers()["lag_bytes"] > 1 << 20, "the lag")
            assert tiers()["cause"], tiers()
            assert sample(broker, "remote_copy_lag_bytes") > 1 << 20 and sample(broker, "remote_copy_errors_total") > 0
            status, text = broker.http("/health")
            assert status == 200 and text.startswith("ok\nuploads fail"), text
            assert "held back" in broker.http(f"/console/topic?name={TOPIC}")[1]
        wait_until(lambda: reasons() == {} and tiers()["lag_bytes"] == 0, "the uploads to catch up")

    with t.case("backups that fail show with their cause, until one is written"):
        with place.proxy.fail(403, "PUT", "/cluster/", code="AccessDenied"):
            shell.text("config set --topic plain retention.ms=7654321")
            wait_until(lambda: "backups_late" in reasons(), "the verdict")
            assert "denied" in reasons()["backups_late"][0], reasons()
            assert sample(broker, "remote_backup_lag_seconds") > 0 and sample(broker, "remote_backup_errors_total") > 0
            status, text = broker.http("/health")
            assert status == 200 and "\nbackups of the metadata" in text, text
        wait_until(lambda: reasons() == {} and sample(broker, "remote_backup_lag_seconds") == 0, "the backup")
        assert any(b"7654321" in (place.get(key) or b"") for key in place.keys("/cluster/metadata/"))
