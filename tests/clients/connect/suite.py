"""A distributed worker of Kafka Connect: lines go from a file to a topic and on to a file, each exactly once."""

import json
import shutil
import urllib.error
import urllib.request
from pathlib import Path

import records
from application import Application
from broker import free_port
from suite import CACHE, wait_until

TOPIC = "lines"


class Worker(Application):
    """Connect's own program, controlled through its REST API."""

    def __init__(self, broker, port):
        self.address = f"http://127.0.0.1:{port}"
        properties = broker.home / "worker.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in {
            "bootstrap.servers": broker.bootstrap,
            "listeners": self.address,
            "group.id": "connect",
            "exactly.once.source.support": "enabled",
            "plugin.path": broker.home / "plugins",
            "plugin.discovery": "service_load",  # the default also scans every class, which takes most of a start
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
            **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ["config", "offset", "status"]},
            **{f"{kind}.storage.replication.factor": "1" for kind in ["config", "offset", "status"]},
            "consumer.isolation.level": "read_committed",
            # a worker that was killed stays in its groups for a session
            "session.timeout.ms": "6000",
            "heartbeat.interval.ms": "1000",
            "consumer.session.timeout.ms": "6000",
            "scheduled.rebalance.max.delay.ms": "0",
        }.items()))
        # From its source, because the folder of its class would put the connectors on the class path.
        super().__init__(broker.home, "connect", Path(__file__).with_name("Launcher.java"), properties)

    def ask(self, method, path, body=None):
        request = urllib.request.Request(self.address + path, method=method, headers={"Content-Type": "application/json"},
                                         data=None if body is None else json.dumps(body).encode())
        with urllib.request.urlopen(request, timeout=100) as answer:
            return json.loads(answer.read() or b"null")

    def change(self, method, path, body=None):
        """Repeats the request while the worker's group rebalances, as Connect asks its users to do."""
        def is_accepted():
            try:
                self.ask(method, path, body)
            except urllib.error.HTTPError as problem:
                if problem.code == 409:
                    return False
                raise AssertionError(f"{method} {path}: {problem.code} {problem.read().decode()}") from None
            return True

        wait_until(is_accepted, f"{method} {path}")

    def is_stopped(self, name):
        status = self.ask("GET", f"/connectors/{name}/status")
        return status["connector"]["state"] == "STOPPED" and not status["tasks"]

    def await_running(self, *connectors):
        """Waits until the worker answers, and each of these connectors and its task run."""
        def are_running():
            assert self.process.poll() is None, f"the worker has ended with {self.process.returncode}: {self.tail()}"
            try:
                self.ask("GET", "/connectors")
                found = [self.ask("GET", f"/connectors/{name}/status") for name in connectors]
            except OSError:  # not listening yet, or busy with a rebalance
                return False
            states = [part["state"] for status in found for part in [status["connector"], *status["tasks"]]]
            assert "FAILED" not in states, found
            return states == ["RUNNING"] * 2 * len(connectors)

        wait_until(are_running, f"the worker and its connectors {connectors}")


def install_plugin(folder):
    """Installs the connectors as a user does: classes and service files in a folder of `plugin.path`."""
    shutil.copytree(CACHE / "java/classes-connect", folder)
    services = folder / "META-INF/services"
    services.mkdir(parents=True)
    (services / "org.apache.kafka.connect.source.SourceConnector").write_text("LineSource\n")
    (services / "org.apache.kafka.connect.sink.SinkConnector").write_text("LineSink\n")


def run(t):
    # so that groups form at once
    broker = t.broker({"group.initial.rebalance.delay.ms": "0"})
    port = free_port()
    install_plugin(broker.home / "plugins/lines")
    source, target = broker.home / "source.txt", broker.home / "target.txt"
    lines = [f"line {number}" for number in range(650)]

    def provide(count):
        new = source.with_suffix(".new")
        new.write_text("".join(f"{line}\n" for line in lines[:count]))
        new.rename(source)  # a running connector never sees a part of the file

    def sent():
        return [json.loads(value) for value in records.read(broker, TOPIC, "read_uncommitted").get("", [])]

    def arrived():
        complete = target.read_text().split("\n")[:-1] if target.exists() else []
        return [line.split(" ", 1)[1] for line in complete]

    def await_arrival(count):
        wait_until(lambda: len(arrived()) >= count, f"{count} lines in the file of the sink")
        assert arrived() == lines[:count]

    with t.case("connectors are created, and only committed lines arrive"):
        records.create_topics(broker, TOPIC, partitions=1)
        provide(250)
        with Worker(broker, port) as worker:
            worker.await_running()
            worker.change("PUT", "/connectors/source/config", {
                "connector.class": "LineSource", "tasks.max": "1", "file": str(source), "topic": TOPIC,
                "transaction.boundary": "connector"})
            worker.change("PUT", "/connectors/sink/config", {
                "connector.class": "LineSink", "tasks.max": "1", "file": str(target), "topics": TOPIC})
            worker.await_running("source", "sink")
            wait_until(lambda: len(sent()) == 250, "250 lines in the topic")  # the last 50 in an open transaction
            await_arrival(200)

    with t.case("kill -9 of the worker"):
        provide(470)
        with Worker(broker, port) as worker:
            worker.await_running("source", "sink")
            wait_until(lambda: len(sent()) >= 250 + 270, "the lines of the aborted transaction again")
            await_arrival(400)
            worker.stop()

    before = len(sent())
    with Worker(broker, port) as worker:
        with t.case("restart of the worker, and kill -9 of the broker"):
            worker.await_running("source", "sink")
            wait_until(lambda: len(sent()) >= before + 70, "the lines of the aborted transaction again")
            broker.kill()
            broker.start()
            provide(650)
            await_arrival(600)
            committed = [json.loads(value) for value in records.read(broker, TOPIC)[""]]
            assert committed == lines[:600], f"{len(committed)} lines"
            offsets = worker.ask("GET", "/connectors/source/offsets")["offsets"]
            assert offsets == [{"partition": {"file": str(source)}, "offset": {"lines": 600}}], offsets

        with t.case("offsets are changed and deleted"):
            for name in ["source", "sink"]:
                worker.change("PUT", f"/connectors/{name}/stop")
                wait_until(lambda name=name: worker.is_stopped(name), f"{name} to stop")
            worker.change("PATCH", "/connectors/source/offsets",
                          {"offsets": [{"partition": {"file": str(source)}, "offset": {"lines": 500}}]})
            worker.change("DELETE", "/connectors/sink/offsets")
            target.unlink()
            for name in ["source", "sink"]:
                worker.change("PUT", f"/connectors/{name}/resume")
            wait_until(lambda: len(arrived()) >= 700, "old and repeated lines")
            assert arrived() == lines[:600] + lines[500:600]
