"""The metrics that the alerts read, and `cluster health`."""

import json
import math

from samples import assert_failing, health, metric
from waiting import same

RECORDS, RECORD_BYTES = 4_800, 1024


def run(t, lab):
    lab.cases(stall, lag, outage, held_back, alarm)


def await_metric(link, name, holds):
    def check():
        value = metric(link.target, name, link.name)
        assert holds(value), f"it is {value}"

    link.wait(check, f"ringlog_mirror_{name}")


def await_health(link, reasons):
    """These reasons alone leave the cluster healthy."""
    link.wait(lambda: same(health(link.target), (0, reasons, [])), "the health")


def await_unknown_lag(link):
    def shown():
        links = json.loads(link.target.run("cluster", "health", "--json", check=False)[1]).get("mirrors", [])
        return [(one["lag_records"], one["is_partial"]) for one in links]

    await_metric(link, "lag_records", math.isnan)
    link.wait(lambda: same(shown(), [(None, True)]), "an unknown lag in the health")


def copying(scene):
    source = scene.ringlog()
    source.write(source.create(scene.name), ["first"])
    link = scene.link(source, scene.ringlog()).create()
    link.await_equal(scene.name)
    return link


def lag(scene):
    """the metrics and the health show the lag of a throttled link, its end, and a pause"""
    source, target = scene.ringlog(), scene.ringlog()
    source.run("bench", "produce", "--topic", source.create("lag"), "--records", RECORDS, "--record-bytes", RECORD_BYTES)
    link = scene.link(source, target).create("--throttle", "1kB")
    await_metric(link, "lag_records", lambda records: 0 < records <= RECORDS)
    await_metric(link, "lag_seconds", lambda seconds: seconds > 0)
    [shown] = target.json("cluster", "health")["mirrors"]
    assert shown["link"] == link.name and shown["lag_records"] > 0 and shown["lag_seconds"] > 0, shown
    link.run("alter", "--throttle", "none")
    await_metric(link, "copied_bytes_total", lambda copied: RECORDS * RECORD_BYTES < copied < 1.1 * RECORDS * RECORD_BYTES)
    for name in ["lag_records", "stopped_partitions", "problems", "stray_records", "paused"]:
        await_metric(link, name, lambda value: value == 0)
    await_health(link, [])
    link.run("pause")
    await_metric(link, "paused", lambda value: value == 1)
    await_unknown_lag(link)


def outage(scene):
    """while the source is down, the metrics of three alerts rise and the health names the link"""
    link = copying(scene)
    link.source.nodes[0].kill()
    link.wait(lambda: assert_failing(link.target, ["mirror_problems"]), "a note of the health")
    await_metric(link, "problems", lambda count: count > 0)
    await_unknown_lag(link)
    for name in ["lag_seconds", "group_offsets_age_seconds"]:
        before = metric(link.target, name, link.name)
        await_metric(link, name, lambda seconds, before=before: seconds > before + 1)
    link.source.nodes[0].start()
    await_health(link, [])
    for name in ["problems", "stopped_partitions", "lag_records"]:
        await_metric(link, name, lambda count: count == 0)


def stall(scene):
    """a copy that keeps failing makes the cluster degraded, until the link is paused"""
    link = copying(scene)
    target = link.target
    link.source.nodes[0].kill()
    link.wait(lambda: same(health(target)[:2], (3, ["mirror_problems"])), "the verdict degraded")
    [subject] = health(target)[2]
    assert subject.startswith(f"mirror of {scene.name}-0 on broker ") and " at offset 1 (" in subject, subject
    assert 'ringlog_stalled_partitions{work="mirror"} 1' in target.nodes[0].http("/metrics")[1]
    link.run("pause")
    link.wait(lambda: same(health(target)[0], 0), "the end of the stall")


def held_back(scene):
    """a metric rises while an open transaction of another topic keeps a group's offset from becoming safe for a failover"""
    link = copying(scene)
    source = link.source
    source.client.begin("held-back", source.create("held-back-other"), ["open"])
    source.run("group", "reset-offsets", "held-back", "--topic", f"{scene.name}:0", "--to-offset", 1, "--yes")
    await_metric(link, "held_back_seconds", lambda seconds: seconds > 1)
    source.client.commit("held-back")
    await_metric(link, "held_back_seconds", lambda seconds: seconds == 0)


def alarm(scene):
    """a stray write shows in the metric and the health, also after a restart, until the link is deleted"""
    link = copying(scene)
    link.promote()
    await_health(link, [])
    link.source.write(scene.name, ["stray"] * 3)
    await_metric(link, "stray_records", lambda count: count == 3)
    link.target.nodes[0].restart()
    await_metric(link, "stray_records", lambda count: count == 3)
    await_health(link, ["mirror_stray_writes"])
    link.run("delete", "--yes")
    await_health(link, [])
    link.wait(lambda: "ringlog_mirror_stray_records{" not in link.target.nodes[0].http("/metrics")[1], "the end of the metric")
