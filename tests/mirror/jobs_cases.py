"""Jobs of Flink and Spark move with the offsets in their own checkpoints."""

import shutil
from pathlib import Path

import records
from application import Application
from broker import java
from suite import command, wait_until
from waiting import SECONDS, same

LOGS_RESUMED = "-Dorg.slf4j.simpleLogger.log.org.apache.flink.connector.kafka.sink.internal.FlinkKafkaInternalProducer=info"


def run(t, lab):
    lab.cases(flink, spark, beside=1)


def write(side, topic, start, end):
    records.write(side, topic, [(number, number) for number in range(start, end)])


def await_each_once(link, topic, count):
    expected = {str(number): [str(number)] for number in range(count)}
    link.wait(lambda: same(records.differences(records.read(link.target, topic), expected), []), f"each record once in {topic}")


def flink(scene):
    """Flink stops on Kafka with a savepoint, repeats its commits on ringlog, and writes each record once"""
    source, target = scene.lab.kafka, scene.lab.ringlog
    outputs, folder = ["flink-incrementing", "flink-pooling"], target.nodes[0].home
    for topic in ["flink", "flink-empty", *outputs]:
        source.create(topic, 4)
    link = scene.link().create()

    def relay(side, count):
        with Application(folder, "classes-flink+flink", LOGS_RESUMED, "Relay", side.bootstrap, folder, "flink") as running:
            def has_written():
                running.lines()  # fails if the job has ended
                return all(records.count(records.read(side, topic, "read_uncommitted")) >= count for topic in outputs)

            wait_until(has_written, "the job's records")
            running.close()
            return running.err.read_text()

    write(source, "flink", 0, 500)
    relay(source, 500)
    write(source, "flink", 500, 700)
    link.promote()
    link.run("delete", "--yes")
    write(target, "flink", 700, 1000)
    said = relay(target, 1000)
    assert "Unable to commit" not in said, said[-2000:]
    same([topic for topic in ["flink-empty", *outputs] if f"resume transaction {topic}" in said], outputs)
    for topic in outputs:
        await_each_once(link, topic, 1000)


def spark(scene):
    """Spark takes a mirror's lag for data loss, as the command warns, and reads each record once after the promotion"""
    source, target = scene.lab.kafka, scene.lab.ringlog
    for topic in ["spark", "spark-out"]:
        source.create(topic, 2)
    link = scene.link()
    assert "Spark" in link.run("create", *link.selection(), "--no-acls", "--no-quotas")
    program, checkpoint = Path(__file__).parent / "spark/Query.java", target.nodes[0].home / "checkpoint"

    def query(side, folder=checkpoint, **options):
        line = java("spark", "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED", program, side.bootstrap, folder, "spark", heap="1g")
        return command(["env", "SPARK_LOCAL_IP=127.0.0.1", *line], timeout=SECONDS, **options)

    write(source, "spark", 0, 100)
    link.await_equal("spark")
    link.pause()
    write(source, "spark", 100, 150)
    query(source)
    # Spark stores the lower end before it fails, and then fails at each start from that checkpoint.
    spoilt = shutil.copytree(checkpoint, checkpoint.with_name("spoilt"))
    code, _, said = query(target, spoilt, check=False)
    assert code and "failOnDataLoss" in said and (spoilt / "offsets/1").exists(), said[-2000:]
    link.run("resume")
    write(source, "spark", 150, 200)
    link.promote()
    write(target, "spark", 200, 300)
    query(target)
    await_each_once(link, "spark-out", 300)
