"""The life of a cluster in each store of emulators.py. The gate leaves it out."""

import json

import emulators
from bucket_cases import READY, fill, has_first_segment
from cloud_cases import LONGEST_NAME, uploads
from restore_tools import Tools
from shell import Shell
from storage import consume
from suite import wait_until

# Records of 1 kB. The first topic needs three parts.
TOPICS = {"InternalError.SlowDown": 17_000, LONGEST_NAME: 300}


def run(t, store):
    if t.pace == "quick":
        return
    for name, emulator in [("MinIO", emulators.minio), ("Azurite", emulators.azurite), ("a mock of GCS", emulators.gcs)]:
        with t.case(f"{name}: uploads, kills, reads, a restore and a deletion"), emulator(store.fresh_folder("emulator").folder) as place:
            life(t, place)
        t.close()
    with t.case("MinIO: a bucket with Object Lock takes manifests and parts"), emulators.minio(store.fresh_folder("locked").folder) as place:
        place.s3.bucket = "locked"
        place.url = "s3://locked/prefix"
        place.s3.create_locked_bucket()
        uploads(t.broker(place.settings), "locked", 9_000)
        place.verify()


def life(t, place):
    old = t.broker(place.settings)
    records = {topic: uploads(old, topic, count) for topic, count in TOPICS.items()}
    records["killed"] = fill(old, 17_000, "killed")
    old.kill()
    old.start()
    wait_until(lambda: not has_first_segment(old, "killed"), "the upload after the kill")
    assert old.stop() == 0
    place.verify()

    new = t.broker(place.settings)
    wait_until(lambda: READY in new.output(), "the check of the bucket")
    Tools(new.bootstrap, place).restore()
    for topic, lines in records.items():
        assert consume(new, topic, 0) == lines, topic
    count = segment_count(place)
    Shell(new.bootstrap).text(f"topic delete {LONGEST_NAME}")
    wait_until(lambda: 0 < segment_count(place) < count, "the deletion", every=0.5)
    assert new.stop() == 0


def segment_count(place):
    """0 while the check finds a fault, as it may during a deletion."""
    code, shown, _ = place.verify("--json", check=False)
    return 0 if code else json.loads(shown)["segments"]
