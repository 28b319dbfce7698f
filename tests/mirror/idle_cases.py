"""Idle mirrors cost no descriptor and no open log."""

import time

from storage import metric
from waiting import same

TOPICS, PARTITIONS = 10, 1000
# The connections to the source, and those of the link's upkeep.
DESCRIPTORS_MAX = 40


def run(t, lab):
    lab.cases(idle)


def idle(scene):
    """10,000 idle mirror partitions hold no descriptor and no open log, and a new record still arrives"""
    # Kafka would need several descriptors for each partition.
    source, target = scene.ringlog(), scene.ringlog(settings={"ringlog.log.idle.ms": "2000", "ringlog.mirror.refresh.ms": "30000"})
    [broker], topics = target.nodes, [f"idle-{number}" for number in range(TOPICS)]
    for topic in topics:
        with source.wire() as wire:
            same(wire.create_topic(topic, PARTITIONS), 0)
    for partition in range(200):
        source.write(topics[0], ["x"], partition)
    descriptors = broker.descriptors()
    link = scene.link(source, target).create()

    def is_idle():
        [status] = target.json("mirror", "status", link.name)["links"]
        same([sum(topic["partition_count"] for topic in status["topics"]), status["lag_records"], status["is_partial"]],
             [TOPICS * PARTITIONS, 0, False])
        same(metric(broker, "partitions_open"), 0)

    link.wait(is_idle, "all logs to be closed")
    for _ in range(20):
        time.sleep(0.5)
        is_idle()
    assert broker.descriptors() - descriptors < DESCRIPTORS_MAX, broker.open_files()
    for topic, partition, end in [(topics[0], 7, 2), (topics[-1], PARTITIONS - 1, 1)]:
        source.write(topic, ["y"], partition)
        link.wait(lambda topic=topic, partition=partition, end=end: same(target.end(topic, partition), end), "the new record")
