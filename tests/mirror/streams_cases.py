"""An application of Kafka Streams moves with all its topics."""

from collections import Counter

import records
from application import Application
from waiting import same

LINES = [" ".join(f"word-{number * step % 37}" for step in [1, 2, 3, 5, 7]) for number in range(1000)]


def run(t, lab):
    lab.cases(streams)


def streams(scene):
    """a word count with exactly_once_v2 stops on Kafka, and continues on ringlog with exact counts and without its local state"""
    source, target = scene.lab.kafka, scene.ringlog(3)
    for topic in ["lines", "counts"]:
        source.create(topic, 4)
    link = scene.link(source, target).create("--topic", "lines|counts")

    def count(side, start, end):
        """The application writes each count of each word: 1, 2, 3 and so on."""
        totals = Counter(word for line in LINES[:end] for word in line.split())
        expected = {word: [str(number) for number in range(1, total + 1)] for word, total in totals.items()}
        records.write(side, "lines", enumerate(LINES[start:end]))
        state = side.nodes[0].home / "state"
        state.mkdir()
        with Application(state, "classes-streams+streams", "Application", side.bootstrap, state, "count", 1 << 30) as running:
            link.wait(lambda: records.count(records.read(side, "counts")) >= records.count(expected), "the counts")
            running.close()
        same(records.differences(records.read(side, "counts"), expected), [])

    count(source, 0, 500)
    records.write(source, "lines", enumerate(LINES[500:700]))
    link.promote()
    count(target, 700, 1000)
    records.write(source, "lines", [("forgotten", "producer")])
    link.wait(lambda: same(len(link.topic("lines")["stray_writes"]), 1), "the alarm")
