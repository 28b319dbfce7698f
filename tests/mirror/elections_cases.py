"""Elections among three Kafka brokers."""

import logs
from movers import CONSUMERS, mover
from sources import three_kafkas
from waiting import eventually, same

MOVES = 60


def run(t, lab):
    lab.cases(leader_moves, unclean, beside=1)


def leader_moves(scene):
    """after 60 elections on the source, Java, librdkafka and franz-go continue on the mirror, and after its promotion"""
    source = scene.start(three_kafkas())
    topic = source.create("leader-moves", replicas=3)
    link = scene.link(source).create()
    for number in range(MOVES):
        source.move_leader(topic)
        source.write(topic, [f"{number}"] * 2)
        if number % 20 == 10:
            link.target.move_leader(topic)
    link.await_equal(topic)
    log = logs.read(link.target, topic)
    assert log.batches[-1].epoch >= MOVES, log.batches[-1]
    for name, consume in CONSUMERS.items():
        group = f"leader-moves-{name}"
        same((name, consume(source, topic, group, 101)), (name, list(range(101))))
        link.await_offset(group, topic)
        same((name, consume(link.target, topic, group, log.end - 101)), (name, list(range(101, log.end))))
    link.promote()
    link.target.write(topic, ["here"] * 5)
    for name, consume in CONSUMERS.items():
        same((name, consume(link.target, topic, f"leader-moves-{name}", 5)), (name, list(range(log.end, log.end + 5))))


def unclean(scene):
    """an unclean election on the source stops the partition with its records, and resume --truncate makes it equal"""
    source = scene.start(three_kafkas({"unclean.leader.election.enable": "true", "unclean.leader.election.interval.ms": "1000"}))
    kafka, topics = source.brokers, [source.create(name, replicas=2) for name in ["unclean", "following"]]
    topic, group = topics[0], "unclean-group"
    link, following = scene.link(source).create(), scene.link(source, name="following").create("--follow-truncation")
    for name in topics:
        source.reassign(name, [1, 2])
        source.write(name, ["common"] * 10)
    kafka[2].stop()
    for name in topics:
        eventually(lambda name=name: same(source.partitions(name)[0].isr, [1]), "an ISR of one")
        source.write(name, ["lost"] * 10)
    link.await_equal(topic)
    following.await_equal(topics[1])
    same(len(mover(link.target, topic, group, 15, "consume")), 15)
    kafka.kill(1)
    kafka[2].start()
    for name in topics:
        same(source.write(name, ["new"] * 20), 10)
    assert "--truncate" in link.await_problem("diverged", topic)["remedy"]
    following.await_equal(topics[1])
    link.target.move_leader(topic)
    link.await_problem("diverged", topic)
    same(logs.values(link.target, topic), ["common"] * 10 + ["lost"] * 10)
    link.run("resume", "--truncate", "--yes")
    link.await_equal(topic)
    same(mover(link.target, topic, group, 1, "continue"), ["truncated 10"])
