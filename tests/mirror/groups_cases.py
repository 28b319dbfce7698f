"""Groups move to ringlog without a gap or a repeat."""

from concurrent.futures import ThreadPoolExecutor

from movers import CONSUMERS, mover, with_librdkafka
from waiting import eventually, same


def run(t, lab):
    lab.cases(libraries, protocols, racing, lagging, *([] if t.pace == "quick" else [shares]))


def libraries(scene):
    """groups of Java, librdkafka and franz-go continue on ringlog, across the promotion"""
    source = scene.lab.kafka
    topic = source.create("libraries")
    for _ in range(3):
        source.write(topic, ["x"] * 10)
    link = scene.link().create()
    for name, consume in CONSUMERS.items():
        same((name, consume(source, topic, f"libraries-{name}", 15)), (name, list(range(15))))
    link.promote()
    link.target.write(topic, ["y"] * 10)
    for name, consume in CONSUMERS.items():
        same((name, consume(link.target, topic, f"libraries-{name}", 25)), (name, list(range(15, 40))))


def protocols(scene):
    """groups of both protocols move before the promotion, and the copy never overwrites their progress"""
    source = scene.lab.kafka
    topic = source.create("protocols")
    source.write(topic, ["x"] * 30)
    link = scene.link().create()
    target = link.target

    def await_rounds():
        """A group that stays on the source shows that whole rounds have passed."""
        for _ in range(2):
            source.client.set_offset("protocols-staying", topic, next(offsets), "a note")
            link.await_offset("protocols-staying", topic)

    offsets = iter(range(1, 30))
    for protocol in ["classic", "consumer"]:
        group = f"protocols-{protocol}"
        same(with_librdkafka(source, topic, group, 10, protocol), list(range(10)))
        link.await_offset(group, topic)
        target.client.join(group, topic, protocol)
        same(target.client.take(group, 10), list(range(10, 20)))
        source.client.join(group, topic, protocol)
        same(source.client.take(group, 2), [10, 11])
        link.wait(lambda group=group: group in link.status()["groups"]["in_both_clusters"], f"the warning about {group}")
        source.client.leave(group)
        target.client.leave(group)
        await_rounds()
        same(target.committed(group, topic)[0], 20)
        assert group in link.status()["groups"]["moved"], link.explain()


def racing(scene):
    """a commit that arrives between the link's read and its write is neither overwritten nor deleted"""
    source, target = scene.ringlog(), scene.ringlog()
    topic = source.create("racing")
    source.write(topic, ["x"] * 10)
    link = scene.link(source, target).create()

    def commit(side, groups, offset):
        side.committed(groups[0], topic)  # creates the topic of the offsets
        with side.wire() as wire:
            for group in groups:
                eventually(lambda group=group: same(wire.commit(group, topic, offset), 0), f"the commit of {group}")

    changes = {"copied": lambda groups: commit(source, groups, 2), "deleted": lambda groups: source.run("group", "delete", *groups)}
    for name, change in changes.items():
        # The link reads these groups at once, and then writes them in order. The client begins at the other end.
        groups = [f"racing-{name}-{index:02}" for index in range(30)]
        commit(source, groups, 1)
        link.await_offset(groups[-1], topic)
        link.pause()
        change(groups)
        with ThreadPoolExecutor() as threads:
            resumed = threads.submit(link.run, "resume")
            eventually(lambda groups=groups: target.committed(groups[0], topic)[0] != 1, "the link's first write", every=0)
            commit(target, groups[::-1], 3)
            resumed.result()
        for offset in [1, 2]:  # a whole round passes
            commit(source, ["racing-staying"], offset)
            link.await_offset("racing-staying", topic)
        same({group: found for group in groups if (found := target.committed(group, topic)[0]) != 3}, {})


def lagging(scene):
    """a consumer beyond the end of a paused mirror waits, and reads every record after the resume"""
    source = scene.lab.kafka
    topic, group = source.create("lagging"), "lagging-group"
    source.write(topic, ["x"] * 10)
    link = scene.link().create()
    link.await_equal(topic)
    link.pause()
    link.await_state(topic, "paused")
    for _ in range(3):
        source.write(topic, ["y"] * 10)
    client = link.target.client
    client.set_offset(group, topic, 25)
    client.join(group, topic, reset="latest")
    link.wait(lambda: same(client.take(group, 1, 0.2), []) or client.is_assigned(group), "the assignment")
    same(client.take(group, 1, 2), [])
    assert link.target.end(topic) < 25, "the paused mirror copies"
    link.run("resume")
    same(client.take(group, 15), list(range(25, 40)))
    client.leave(group)


def shares(scene):
    """a share group continues at the start offset that it has on the source"""
    source = scene.lab.kafka
    topic, group = source.create("shares"), "shares-group"
    source.client.set_config(group, "share.auto.offset.reset", "earliest", "group")
    for _ in range(2):
        source.write(topic, ["x"] * 10)
        mover(source, topic, group, 10, "share")
    source.write(topic, ["y"] * 10)
    # Kafka may store a start offset that is one acknowledgement behind.
    start = eventually(lambda: max(int(mover(source, topic, group, 0, "share-start")[0]), 0) or False, "a start offset")
    link = scene.link().create()
    link.promote()
    same(list(map(int, mover(link.target, topic, group, 30 - start, "share"))), list(range(start, 30)))
