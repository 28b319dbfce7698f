"""Tests start, stop, rejected starts and restarts."""

import json
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import evidence
import exposition
import probes
from broker import READY, ROOT, free_port
from suite import TARGET, TIMEOUT_SECONDS, Skip, command, wait_until
from wire import Wire


def kcat(broker, *arguments, **more):
    return command(["kcat", "-b", broker.bootstrap, *arguments], **more)


def produce(broker, topic, count, prefix):
    kcat(broker, "-P", "-t", topic, input="".join(f"{prefix}{i}\n" for i in range(count)).encode())


def consume(broker, topic):
    return kcat(broker, "-C", "-t", topic, "-e", "-q")[1].splitlines()


def consume_as_group(broker, topic, group, count):
    """Reads up to `count` records as the next member of this group."""
    member = subprocess.Popen(["kcat", "-b", broker.bootstrap, "-q", "-c", str(count), "-X", "auto.offset.reset=earliest", "-G", group, topic],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        out, err = member.communicate(timeout=TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        evidence.keep_stacks(f"group {group}")
        member.kill()
        out, err = member.communicate()
        raise AssertionError(f"group {group} got {len(out.splitlines())} of {count} records: {err.decode()[-300:]}") from None
    return out.decode().splitlines()


def run(t):
    broker = t.broker()
    t.note(f"ready after {broker.ready_seconds * 1000:.0f} ms")

    with t.case("the ready line, /health and /ready"):
        if TARGET == "kafka":
            raise Skip("only ringlog has this")
        ready = [line for line in broker.output().splitlines() if READY in line]
        assert len(ready) == 1, broker.output()
        for path in ["/health", "/ready"]:
            status, _ = broker.http(path)
            assert status == 200, (path, status)
            with socket.create_connection((broker.host, broker.admin_port)) as probe:
                probe.sendall(f"HEAD {path}/?by=a-load-balancer HTTP/1.1\r\nHost: broker\r\n\r\n".encode())
                answer = probe.makefile("rb").read()
            assert answer.startswith(b"HTTP/1.1 200 ") and answer.endswith(b"\r\n\r\n"), answer

    with t.case("SIGTERM stops the broker cleanly, and all records exist after the restart"):
        produce(broker, "kept", 500, "line ")
        assert consume_as_group(broker, "kept", "kept-group", 200) == [f"line {i}" for i in range(200)]
        cluster = json.loads(kcat(broker, "-L", "-J")[1])
        code = broker.stop()
        assert code == (143 if TARGET == "kafka" else 0), f"exit code {code}:\n{broker.tail()}"
        broker.start()
        t.note(f"ready again after {broker.ready_seconds * 1000:.0f} ms")
        assert consume(broker, "kept") == [f"line {i}" for i in range(500)]
        assert consume_as_group(broker, "kept", "kept-group", 300) == [f"line {i}" for i in range(200, 500)], "the group did not resume"
        again = json.loads(kcat(broker, "-L", "-J")[1])
        for view in [cluster, again]:
            view["topics"] = {topic["topic"]: len(topic["partitions"]) for topic in view["topics"] if topic["topic"] != "__consumer_offsets"}
            view.pop("originating_broker", None)
            view.pop("query", None)
        assert again == cluster, (again, cluster)

    with t.case("all records exist after kill -9 and a restart"):
        produce(broker, "killed", 500, "line ")
        broker.kill()
        broker.start()
        assert consume(broker, "killed") == [f"line {i}" for i in range(500)]
        assert len(consume(broker, "kept")) == 500
        produce(broker, "killed", 10, "after ")
        assert consume(broker, "killed")[500:] == [f"after {i}" for i in range(10)]

    with t.case("SIGTERM while clients are connected"):
        producer = subprocess.Popen(["kcat", "-b", broker.bootstrap, "-P", "-t", "busy", "-X", "queue.buffering.max.ms=1"],
                                    stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        reader = subprocess.Popen(["kcat", "-b", broker.bootstrap, "-C", "-t", "kept", "-o", "end"],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            for number in range(200):
                producer.stdin.write(f"busy {number}\n".encode())
                producer.stdin.flush()
                time.sleep(0.005)
            began = time.monotonic()
            code = broker.stop()
            assert code == (143 if TARGET == "kafka" else 0), f"exit code {code}"
            t.note(f"stopped in {(time.monotonic() - began) * 1000:.0f} ms")
        finally:
            for process in [producer, reader]:
                process.kill()
                process.wait()
        broker.start()

    with t.case("a second start on the same data directory is rejected with a clear message"):
        if TARGET == "kafka":
            raise Skip("Kafka has other messages")
        second = subprocess.run(broker.ringlog_command(port=free_port(), admin_port=free_port()), stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_SECONDS)
        said = second.stdout.decode()
        assert second.returncode != 0, said
        assert str(broker.data_dir) in said and "panicked" not in said, said
        assert re.search(r"lock|use|another|already", said, re.I), said
        assert consume(broker, "kept"), "the first broker was disturbed"

    with t.case("a port in use is rejected with a clear message"):
        if TARGET == "kafka":
            raise Skip("Kafka has other messages")
        second = subprocess.run(broker.ringlog_command(data_dir=broker.home / "other", admin_port=free_port()), stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_SECONDS)
        said = second.stdout.decode()
        assert second.returncode != 0 and str(broker.port) in said and "panicked" not in said, said

    with t.case("a bad value for a property is rejected with a clear message"):
        if TARGET == "kafka":
            raise Skip("Kafka has other messages")
        second = subprocess.run([*broker.ringlog_command(data_dir=broker.home / "other", port=free_port(), admin_port=free_port()),
                                 "--set", "num.partitions=many"], stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_SECONDS)
        said = second.stdout.decode()
        assert second.returncode != 0 and "num.partitions" in said and "panicked" not in said, said

    with t.case("/metrics in Prometheus' format covers topics, requests, connections and lag"):
        if TARGET == "kafka":
            raise Skip("only ringlog has this")
        # only APIs that have been called since the start have metrics, and only errors that have occurred
        produce(broker, "measured", 1, "line ")
        with Wire(broker.address) as wire:
            assert wire.fetch("kept", 0, 10**9)[0] != 0
            _, text = broker.http("/metrics")  # only an open connection counts for its software
        samples = exposition.read(text)
        # these metrics exist only in a cluster
        elsewhere = {"ringlog_quorum_voters", "ringlog_quorum_voters_answering", "ringlog_follower_lag_records", "ringlog_follower_lag_seconds"}
        documented = set(re.findall(r"\b(?:ringlog|process)_[a-z_]+\b", (ROOT / "docs/reference/metrics.md").read_text()))
        # these with quotas, with TLS, and with tokens of an issuer
        elsewhere |= {"ringlog_client_throttle_seconds_total", "ringlog_certificate_reloads_refused_total", "ringlog_certificates_expired",
                      "ringlog_certificate_expiry_timestamp_seconds", "ringlog_token_issuer_keys", "ringlog_token_issuer_reads_failed_total"}
        elsewhere.add("ringlog_group_lag_seconds")  # it waits for a sample: see tests/commands
        # and these with share groups, a bucket, the schema registry, a link, a running balancer, or racks
        optional = ("ringlog_share_group_", "ringlog_remote_", "ringlog_schema_registry_", "ringlog_mirror_", "ringlog_balance_",
                    "ringlog_decommission_", "ringlog_rack_loss_")
        elsewhere |= {name for name in documented if name.startswith(optional)}
        assert documented - elsewhere <= set(samples), f"documented, but missing: {documented - elsewhere - set(samples)}"
        for word in ["topic=\"kept\"", "Produce", "Fetch", "connections", "partitions", "_bucket", "lag"]:
            assert word in text, f"{word} is not in /metrics; which has: {sorted(samples)}"

    if TARGET != "kafka":
        probes.run(t)

    with t.case("a server.properties file"):
        if TARGET == "kafka":
            raise Skip("Kafka always uses such a file")
        properties = broker.home / "test.properties"
        listener = f"127.0.0.1:{free_port()}"
        text = (f"# as Kafka's\nlisteners=PLAINTEXT://{listener}\nlog.dirs={broker.home}/configured\n"
                "num.partitions=3\nno.such.property=1\n")
        properties.write_bytes(text.replace("\n", "\r\n").encode("utf-16"))  # the encoding that Windows calls Unicode
        process = subprocess.Popen([broker.ringlog_command()[0], "serve", str(properties), "--override", "num.partitions=4",
                                    "--admin", f"127.0.0.1:{free_port()}"],
                                   stdin=subprocess.DEVNULL, stdout=open(broker.home / "configured.txt", "wb"), stderr=subprocess.STDOUT)
        try:
            said = broker.home / "configured.txt"
            wait_until(lambda: READY in said.read_text() or process.poll() is not None, "the broker to be ready")
            assert process.poll() is None, said.read_text()
            command(["kcat", "-b", listener, "-P", "-t", "made"], input=b"x\n")
            made = json.loads(command(["kcat", "-b", listener, "-L", "-J", "-t", "made"])[1])
            assert len(made["topics"][0]["partitions"]) == 4, made
            assert "no.such.property" in said.read_text(), "no warning about an unknown property"
            assert list((broker.home / "configured").glob("made-*")), "log.dirs was not used"
        finally:
            process.terminate()
            process.wait(TIMEOUT_SECONDS)

    with t.case("a listener without a host serves every interface and advertises the machine's name"):
        if TARGET == "kafka":
            raise Skip("these tests configure Kafka with a host")
        port = free_port()
        said = broker.home / "everywhere.txt"
        process = subprocess.Popen([broker.ringlog_command()[0], "serve", "--listen", f":{port}", "--data-dir", str(broker.home / "everywhere"),
                                    "--admin", "none"], stdin=subprocess.DEVNULL, stdout=open(said, "wb"), stderr=subprocess.STDOUT)
        try:
            wait_until(lambda: READY in said.read_text() or process.poll() is not None, "the broker to be ready")
            assert process.poll() is None, said.read_text()
            interfaces = Path("/proc/net/if_inet6")
            has_ipv6 = interfaces.exists() and "00000000000000000000000000000001 " in interfaces.read_text()
            for loopback in ["127.0.0.1", "::1"] if has_ipv6 else ["127.0.0.1"]:
                socket.create_connection((loopback, port), TIMEOUT_SECONDS).close()
            told = json.loads(command(["kcat", "-b", f"127.0.0.1:{port}", "-L", "-J"])[1])["brokers"][0]["name"]
            host, _, told_port = told.rpartition(":")
            assert told_port == str(port) and (host == socket.gethostname() or host.startswith(socket.gethostname() + ".")), told
            assert said.read_text().count("need no authentication") == 1 and f"PLAINTEXT://:{port}" in said.read_text(), said.read_text()
            assert "need no authentication" not in broker.output(), "a warning for a broker that only this machine reaches"
        finally:
            process.terminate()
            process.wait(TIMEOUT_SECONDS)

    with t.case("the epoll driver: produce, consume, group, restart"):
        epoll = t.broker({"ringlog.io.backend": "epoll"})
        if TARGET != "kafka":
            assert "epoll" in epoll.output(), epoll.output()
        produce(epoll, "plain", 1000, "line ")
        assert consume(epoll, "plain") == [f"line {i}" for i in range(1000)]
        assert consume_as_group(epoll, "plain", "plain-group", 600) == [f"line {i}" for i in range(600)]
        epoll.restart()
        assert consume(epoll, "plain") == [f"line {i}" for i in range(1000)]
        assert consume_as_group(epoll, "plain", "plain-group", 400) == [f"line {i}" for i in range(600, 1000)]
        epoll.kill()
        epoll.start()
        assert len(consume(epoll, "plain")) == 1000
