"""From Kafka to ringlog and back under load, while the rollback is killed."""

import random
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

import logs
import sources
from broker import RINGLOG
from copy_cases import COMPACTED
from rollback_cases import set_offset
from schemas_cases import OTHER, mirrored
from secured import SCRAM_MODULE
from suite import CACHE, SEED
from waiting import SECONDS, eventually, same

PARTITIONS = 3
NAME, INPUT, OUTPUT, KEYS, BULK = "round-trip", "round-trip-input", "round-trip-output", "round-trip-keys", "round-trip-bulk"


def run(t, lab):
    lab.cases(round_trip, least_rights, share_group, new_schemas, old_kafka, beside=1)


@contextmanager
def relay(side):
    line = [CACHE / "python/bin/python", Path(__file__).with_name("relay.py"), side.bootstrap, NAME, INPUT, OUTPUT]
    with subprocess.Popen(line, stdin=subprocess.PIPE) as process:
        try:
            yield
            process.stdin.close()
            same(process.wait(SECONDS), 0)
        finally:
            process.kill()


def await_growth(side, topic, count):
    end = eventually(lambda: side.end(topic), "a leader")
    eventually(lambda: side.end(topic) > end + count, f"{count} more offsets in {topic}")


def work(side):
    """The load continues, and the application ends with a lag of more transactions than the rollback keeps runs."""
    side.client.start_load("load", [INPUT, KEYS], PARTITIONS)
    with relay(side):
        await_growth(side, OUTPUT, 100)
    await_growth(side, INPUT, 320)


def values(side, topic):
    return [logs.values(side, topic, index) for index in side.partitions(topic)]


def round_trip(scene):
    """from Kafka to ringlog and back under load, with kill -9 of the rollback and two at once: each committed record is processed once"""
    chance, kafka, ringlog = random.Random(SEED), scene.lab.kafka, scene.ringlog(3, {"log.cleaner.backoff.ms": "300"})
    for topic, partitions, configs in [(INPUT, PARTITIONS, {}), (OUTPUT, PARTITIONS, {}), (KEYS, PARTITIONS, COMPACTED), (BULK, 1, {})]:
        kafka.create(topic, partitions, **configs)
    link = scene.link(kafka, ringlog).create()
    work(kafka)
    committed = kafka.client.stop_load("load")
    link.promote()
    ringlog.client.write(BULK, 4_000, size=10_000)
    set_offset(ringlog, BULK, BULK, 2_345)
    work(ringlog)

    def start():
        line = [RINGLOG, "mirror", "rollback", link.name, "-b", ringlog.bootstrap]
        process = scene.enter_context(subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        scene.callback(process.kill)
        return process

    def await_writes(process, topic):
        end = kafka.end(topic) + 1  # the marker that aborts the transaction of the previous run
        eventually(lambda: process.poll() is not None or kafka.end(topic) > end, "the rollback to write", every=0.005)

    for topic, pause in [(BULK, 0), (BULK, 0.3), (BULK, 0), (BULK, 0.3), (INPUT, 0), (KEYS, 0.02), (OUTPUT, 0)]:
        first = start()
        await_writes(first, topic)
        second = start() if pause else first
        time.sleep(chance.uniform(0, pause))
        for process in [first, second]:
            process.kill()
    assert kafka.end(BULK) > 4_050, "no kill has interrupted a transaction"
    both = [start(), start()]
    said = [process.communicate(timeout=SECONDS)[0] for process in both]
    assert any(process.returncode == 0 for process in both), said
    committed += ringlog.client.stop_load("load")
    same(ringlog.json("mirror", "rollback", link.name)["records"], 0)

    for topic in [INPUT, OUTPUT, BULK]:
        assert values(kafka, topic) == values(ringlog, topic), topic
    for index in range(PARTITIONS):
        same(*({key: value for key, (_, value) in logs.last_values(side, KEYS, index).items()} for side in [kafka, ringlog]))
    offset = kafka.committed(BULK, BULK)[0]
    same(sum(at < offset for at, _, _ in kafka.client.read(BULK)), 2_345)
    kafka.client.start_load("load", [INPUT], PARTITIONS)
    with relay(kafka):
        await_growth(kafka, INPUT, 50)
        committed += kafka.client.stop_load("load")
        eventually(lambda: same(list(map(len, values(kafka, INPUT))), [3 * committed] * PARTITIONS), "each committed record once")
        eventually(lambda: values(kafka, OUTPUT) == values(kafka, INPUT), "one result for each record")
    link.run("rollback", "--discard")
    link.await_equal(INPUT, OUTPUT)
    link.await_same_keys(KEYS)


def promoted(scene, kafka):
    """A link whose topic has two new records. Its group has read one of them."""
    kafka.write(kafka.create(scene.name), ["old"])
    link = scene.link(kafka, scene.ringlog()).create()
    link.promote()
    set_offset(link.target, scene.name, scene.name, link.target.write(scene.name, ["read", "unread"]) + 1)
    return link


def assert_returned(link):
    eventually(lambda: same(logs.values(link.source, link.name), ["old", "read", "unread"]), "each record once")
    same(link.source.committed(link.name, link.name)[0], 2)


def least_rights(scene):
    """a rollback works over TLS with the ACLs that the manual names, and without WRITE it leaves the topic writable"""
    kafka, name = scene.lab.kafka, scene.name
    kafka.client.set_password(name, "secret")
    for acl in [("read", "topic", name), ("read", "group", name), ("read", "group", "ringlog-rollback-", "prefixed"),
                ("write", "transactional_id", "ringlog-rollback-", "prefixed")]:
        kafka.client.add_acl(name, "allow", *acl)
    link = promoted(scene, kafka)
    file = scene.lab.config_dir / scene.config_file({
        "bootstrap.servers": kafka.nodes[0].secure, "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": kafka.nodes[0].home / "ca.pem",
        "sasl.jaas.config": f'{SCRAM_MODULE} required username="{name}" password="secret";'})
    said = link.target.refusal("mirror", "rollback", name, "--to-command-config", file)
    assert "WRITE on topic" in said and "is_in_rollback" not in link.topic(name), said
    kafka.client.add_acl(name, "allow", "write", "topic", name)
    eventually(lambda: link.run("rollback", "--to-command-config", file), "Kafka to apply the ACL")
    assert_returned(link)


def share_group(scene):
    """a share group that has begun on ringlog continues on Kafka"""
    kafka, group = scene.lab.kafka, f"{scene.name}-queue"
    link = promoted(scene, kafka)
    link.target.run("group", "reset-offsets", group, "--share", "--topic", link.name, "--to-offset", 2, "--yes")
    link.run("rollback")
    same(kafka.client.accept(group, link.name, 1), [2])


def new_schemas(scene):
    """the old registry gets a schema from after the promotion, with its id"""
    link, there, here = mirrored(scene)
    link.promote()
    schema_id = link.wait(lambda: here.register("other", OTHER), "a registration")
    link.run("rollback")
    link.wait(lambda: same(there.get("/subjects/other/versions/1")["id"], schema_id), "the schema")


def old_kafka(scene):
    """a rollback leads to Kafka 3.9 on ZooKeeper"""
    link = promoted(scene, scene.start(sources.KafkaOnZooKeeper()))
    link.run("rollback")
    assert_returned(link)
