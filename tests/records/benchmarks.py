"""`ringlog bench` counts every record that was due. kcat says what the topics really hold."""

import json
import signal
import subprocess
from contextlib import contextmanager

from broker import RINGLOG
from suite import ROOT, TIMEOUT_SECONDS, wait_until
from tools import Tools, finished

WORKLOADS = ROOT / "benches/workloads"
BRIEF = ["--set", "warmupDurationMinutes=0", "--set", "consumerPerSubscription=1", "--interval", 0.5]
DRIVER = """driverClass: org.example.KafkaDriver
replicationFactor: 1
topicConfig: |
  ringlog.durability=page-cache
commonConfig: |
  bootstrap.servers={bootstrap}
  client.id=measured
producerConfig: |
  acks=all
  linger.ms=200
  batch.size=1048576
  ssl.key.password=hunter2
"""


@contextmanager
def started(tools, *words):
    with subprocess.Popen(tools.line("bench", *words, "--json"), stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def result(process, code):
    printed, said = process.communicate(timeout=TIMEOUT_SECONDS)
    assert process.returncode == code, (process.returncode, said[-800:])
    return json.loads(printed)


def accounted(figures):
    """The records of a run, each of which has a latency."""
    records = figures["records"] + figures["errors"] + figures["unsent"]
    assert figures["histogram"]["count"] == records, figures
    return records


def kept_topic(tools):
    [topic] = wait_until(lambda: [found["topic"] for found in json.loads(tools.kcat("-L", "-J"))["topics"]
                                  if found["topic"].startswith("ringlog-bench-")], "the workload's topic")
    return topic


def run(t, tools, broker):
    with t.case("bench produce writes exactly its records, with the time of each, whatever the size of its requests"):
        shape = ["--partitions", 5, "--connections", 2, "--request-batches", 4, "--batch-records", 3, "--record-bytes", 20]
        figures = tools.json("bench", "produce", "--topic", "counted", *shape, "--rate", 200, "--records", 100)
        times = [int(time) for partition in tools.content("counted", form="%T").values() for time in partition]
        assert (accounted(figures), len(times)) == (100, 100), figures
        assert len(set(times)) > 1, times

    with t.case("bench says when its topic is not the one that its flags describe"):
        tools.ringlog("bench", "produce", "--records", 1)
        assert "1 partition instead of 3" in tools.refusal("bench", "produce", "--records", 1, "--partitions", 3)
        done = finished(tools.line("bench", "produce", "--topic", "counted", "--records", 1, "--topic-config", "retention.ms=5", "--json"))
        assert b"instead of 5" in done.stderr and json.loads(done.stdout)["settings"]["partitions"] == 5, done

    with t.case("bench consume counts each record once, leaves idle time out, and creates no topic"):
        done = finished(tools.line("bench", "consume", "--topic", "counted", "--connections", 8, "--seconds", 2, "--json"))
        figures = json.loads(done.stdout)
        assert figures["records"] == 101 and figures["histogram"]["count"] == 5 and b"end of the topic" in done.stderr, done
        assert "UNKNOWN_TOPIC" in tools.refusal("bench", "consume", "--topic", "misspelt")

    with t.case("bench ends with a report and a failure when its broker hangs, and at Ctrl-C"):
        for command in ["produce", "latency"]:
            tools.create(f"hung-{command}")
            with started(tools, command, "--topic", f"hung-{command}", "--rate", 1600, "--seconds", 3600, "--timeout-ms", 3000) as bench:
                wait_until(lambda command=command: sum(tools.ends(f"hung-{command}")) > 160, "the first records")
                broker.process.send_signal(signal.SIGSTOP)
                try:
                    figures = result(bench, 1)
                finally:
                    broker.process.send_signal(signal.SIGCONT)
            assert figures["errors"] > 0 and accounted(figures) >= 1600 * 3 and figures["max_us"] >= 3e6, figures
        with started(tools, "consume", "--topic", "hung-produce", "--again", "--seconds", 3600, "--timeout-ms", 2000, "--interval", 0.1) as bench:
            bench.stderr.readline()
            broker.process.send_signal(signal.SIGSTOP)
            try:
                figures = result(bench, 1)
            finally:
                broker.process.send_signal(signal.SIGCONT)
        assert figures["errors"] == 1 and figures["max_us"] >= 2e6 and "cannot fetch" in figures["failure"], figures
        for seconds, code in [("3600", 1), ("inf", 0)]:
            before = sum(tools.ends("counted"))
            with started(tools, "produce", "--topic", "counted", "--rate", 160, "--seconds", seconds) as bench:
                wait_until(lambda before=before: sum(tools.ends("counted")) > before, "the first records")
                bench.send_signal(signal.SIGINT)
                assert result(bench, code)["records"] == sum(tools.ends("counted")) - before

    with t.case("bench run builds and drains a backlog, and bench report draws its result"):
        log, saved = broker.home / "run.hlog", broker.home / "run.json"
        sizes = ["--set", "producerRate=1000", "--set", "consumerBacklogSizeGB=0.001", "--set", "testDurationMinutes=0.01"]
        saved.write_bytes(tools.ringlog("bench", "run", WORKLOADS / "backlog.yaml", *BRIEF, *sizes, "--histogram-log", log, "--json"))
        figures = json.loads(saved.read_text())
        assert figures["consumers"]["records"] == accounted(figures) > 1048, figures
        assert figures["consumers"]["max_us"] >= figures["backlog"]["built_s"] * 1e6 / 2, figures
        assert log.read_text().count("Tag=end-to-end,") == len(figures["series"]), log.read_text()
        assert max(point["backlog"] for point in figures["consumers"]["series"]) > 0, figures
        page = finished([RINGLOG, "bench", "report", saved, saved]).stdout.decode()
        assert all(words in page for words in ["fsync before", "Time to drain", "Backlog, records", "\u00d71.00"]), page
        assert b"ringlog-bench-" not in tools.kcat("-L")
        assert "producerate" in tools.refusal("bench", "run", WORKLOADS / "steady.yaml", "--set", "producerate=5")

    with t.case("bench run applies a driver file below its flags, names the rest, and fills batches of 1 MiB"):
        (driver := broker.home / "driver.yaml").write_text(DRIVER.format(bootstrap=broker.bootstrap))
        size = ["--set", "messageSize=4000", "--set", "producersPerTopic=1", "--set", "producerRate=3000", "--set", "testDurationMinutes=0.005"]
        done = finished([RINGLOG, "bench", "run", WORKLOADS / "steady.yaml", *BRIEF, *size, "--driver", driver, "--acks", 1, "--json"])
        settings = json.loads(done.stdout)["settings"]
        found = [settings[key] for key in ["acks", "batch_size", "durability", "commits", "ignored"]]
        assert found == ["1", 1048576, "page-cache", "after each fetch", ["client.id", "ssl.key.password"]], settings
        assert settings["broker_software"].startswith("ringlog ") and settings["effective_topic_configs"]["retention.ms"] == "3600300"
        assert b"ignores client.id" in done.stderr and b"1 replica" in done.stderr and b"hunter2" not in done.stdout + done.stderr, done

    with t.case("bench names the quota that limits it"):
        quota = ["--client-id", "ringlog-bench"]
        tools.ringlog("quota", "set", *quota, "producer_byte_rate=1000")
        done = finished(tools.line("bench", "produce", "--topic", "counted", "--records", 16, "--json"))
        tools.ringlog("quota", "remove", *quota, "producer_byte_rate")
        assert "quota" in [limit["kind"] for limit in json.loads(done.stdout)["limits"]] and b"throttled" in done.stderr, done

    with t.case("bench run ends before it fills a disk, and deletes its topics"):
        with started(tools, "run", WORKLOADS / "backlog.yaml", *BRIEF, "--set", "producerRate=100", "--min-free-bytes", 10**18) as bench:
            figures = result(bench, 1)
        assert "must stay free" in figures["failure"] and b"ringlog-bench-" not in tools.kcat("-L"), figures
        assert figures["consumers"]["errors"] == figures["errors"], f"the backlog is not lost: {figures}"

    with t.case("bench run deletes its topics when its terminal closes"):
        with started(tools, "run", WORKLOADS / "steady.yaml", *BRIEF, "--set", "producerRate=100", "--set", "testDurationMinutes=60") as bench:
            wait_until(lambda: b"ringlog-bench-" in tools.kcat("-L"), "the workload's topic")
            bench.send_signal(signal.SIGHUP)
            assert bench.wait(60) == 1
        assert b"ringlog-bench-" not in tools.kcat("-L")

    with t.case("bench report marks a run that has changed a default, and a linger is no stall"):
        brief = ["bench", "run", WORKLOADS / "steady.yaml", *BRIEF, "--set", "producerRate=10", "--set", "testDurationMinutes=0.03",
                 "--linger-ms", 1100, "--json"]
        runs = {broker.home / "default.json": "keyDistributor=null", broker.home / "keys.json": "keyDistributor=RANDOM_NANO"}
        for path, change in runs.items():
            path.write_bytes(tools.ringlog(*brief, "--set", change))
            assert all(end - start >= 2.1 for start, end in json.loads(path.read_text())["stalls_s"])
        assert b"The runs differ" in finished([RINGLOG, "bench", "report", *runs]).stdout

    with t.case("bench run says why it cannot delete its topics"):
        guarded = t.broker({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                            "allow.everyone.if.no.acl.found": "true"})
        there = Tools(guarded.bootstrap)
        there.ringlog("acl", "add", "--allow-principal", "User:ANONYMOUS", "--producer", "--topic", "*")
        there.ringlog("acl", "add", "--allow-principal", "User:ANONYMOUS", "--operation", "alter", "--cluster")
        size = ["--set", "subscriptionsPerTopic=0", "--set", "producerRate=100", "--set", "testDurationMinutes=0.002"]
        done = finished(there.line("bench", "run", WORKLOADS / "steady.yaml", *BRIEF, *size))
        assert b"cannot delete 1 topic" in done.stderr and b"AUTHORIZATION_FAILED" in done.stderr, done
        guarded.stop()


def keyed(tools, seconds, during=lambda topic: None):
    """Runs the example with keys. Each record is stored once, in the partition of its key, and both groups get it."""
    size = ["--set", "producerRate=500", "--set", "partitionsPerTopic=6", "--set", f"testDurationMinutes={seconds / 60}"]
    with started(tools, "run", WORKLOADS / "keys.yaml", *BRIEF, *size, "--keep-topics", "--compression", "lz4") as bench:
        topic = kept_topic(tools)
        during(topic)
        figures = result(bench, 0)
    assert accounted(figures) == 500 * seconds and figures["consumers"]["records"] == 2 * figures["records"], figures
    keys = tools.content(topic, form="%k")
    assert sum(map(len, keys.values())) == figures["records"] and len(keys) == 6, figures
    assert sum(len(set(own)) for own in keys.values()) == len(set().union(*keys.values()))
    tools.ringlog("topic", "delete", topic)
    return figures


def with_kafka(t, kafka):
    with t.case("bench run works against Apache Kafka, and records its version and its durability"):
        settings = keyed(Tools(kafka.await_ready().bootstrap), 2)["settings"]
        assert settings["broker_software"].startswith("Kafka 4.") and settings["durability"] == "page-cache", settings


def failover(t, cluster):
    with t.case("bench run follows the leaders through a restart and a crash, and stores no record twice"):
        for node in cluster.nodes:
            if not node.alive:
                node.start()
        tools = Tools(cluster.bootstrap)

        def disturb(topic):
            first, second = (cluster[number] for number in cluster.others(cluster.controller()))
            wait_until(lambda: min(tools.ends(topic)) > 0, "the first records")
            first.stop()
            first.start()
            cluster.await_in_sync(topic)
            second.kill()
            second.start()

        keyed(tools, 8, disturb)
