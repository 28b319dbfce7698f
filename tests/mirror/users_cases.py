"""`ringlog user import` from Kafka 4.3, from ringlog, and with --thorough from Kafka 3.9 on ZooKeeper."""

import json
import shutil

import sources
from broker import Broker, free_port, java
from kafka_tools import kafka_tool
from secured import SCRAM_MODULE
from suite import CACHE, command
from waiting import SECONDS, eventually, same

SHA_256, SHA_512, LOG_DIR = "SCRAM-SHA-256", "SCRAM-SHA-512", "__cluster_metadata-0"
LIBRDKAFKA = f"import confluent_kafka, json, sys; confluent_kafka.Producer(json.loads(sys.argv[1])).list_topics(timeout={SECONDS})"


def run(t, lab):
    lab.cases(imported, *([] if t.pace == "quick" else [from_snapshot, from_zookeeper]), beside=1)


def start(scene):
    """One ringlog broker, whose second listener needs SCRAM."""
    broker = Broker({"sasl.enabled.mechanisms": f"{SHA_256},{SHA_512}"}, name=scene.name)
    broker.secure = f"127.0.0.1:{free_port()}"
    broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://{broker.secure}"
    return scene.start(broker)


def create(side, user, password, mechanism=SHA_256):
    side.run("user", "create", user, "--mechanism", mechanism, input=password.encode())


def results(side, path, *flags, code=0):
    found, out, err = side.run("user", "import", path, "--json", *flags, check=False)
    assert found == code and out, f"{found}: {out}{err}"
    return {row["user"]: row["result"] for row in json.loads(out.splitlines()[0])}


def assert_logins(side, user, password, mechanism=SHA_256):
    """librdkafka and Java authenticate. Both check the server's signature, and so its key."""
    settings = {"bootstrap.servers": side.brokers.secure, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism}
    command([CACHE / "python/bin/python", "-c", LIBRDKAFKA, json.dumps(settings | {"sasl.username": user, "sasl.password": password})])
    file = side.brokers.home / "login.properties"
    settings["sasl.jaas.config"] = f'{SCRAM_MODULE} required username="{user}" password="{password}";'
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    kafka_tool("org.apache.kafka.tools.TopicCommand", "--list", "--bootstrap-server", side.brokers.secure, "--command-config", file)


def imported(scene):
    """users of a running Kafka keep their passwords in ringlog and in a second one, and other credentials stay without --replace"""
    kafka, first, second = scene.lab.kafka, start(scene), start(scene)
    for user, password in [("gone", "gone"), ("ann", "outdated"), ("ann", "short"), ("ben", "kafka"), ("cat", "kafka")]:
        create(kafka, user, password)
    create(kafka, "ann", "long", SHA_512)
    eventually(lambda: kafka.run("user", "delete", "gone", "--yes"), "the deletion")
    create(first, "ben", "local")
    create(first, "cat", "local", SHA_512)
    path, chosen = kafka.brokers.data_dir, ["--user=ann", "--user=ben", "--user=cat"]
    assert "gone" not in results(first, path, "--dry-run")
    same(results(first, path, *chosen, code=1), {"ann": "imported", "ben": "conflict", "cat": "conflict"})
    assert_logins(first, "ben", "local")
    same(results(first, path / LOG_DIR, *chosen, "--replace"), {"ann": "unchanged", "ben": "replaced", "cat": "replaced"})
    same([row["mechanism"] for row in first.json("user", "list") if row["user"] == "cat"], [SHA_256])

    create(first, "dan", "ringlog")
    same(results(second, first.brokers.data_dir), dict.fromkeys(["ann", "ben", "cat", "dan"], "imported"))
    for login in [("ann", "long"), ("ann", "long", SHA_512), ("ben", "kafka")]:
        assert_logins(second, *login)
    # Kafka skips the tagged field, as earlier versions of ringlog do.
    assert "cannot import users" in kafka.refusal("user", "import", first.brokers.data_dir, "--user=dan", codes=(1, 2))
    assert "dan" not in results(first, path, "--dry-run")

    copy = shutil.copytree(first.brokers.data_dir / LOG_DIR, first.brokers.home / "copy")
    segment = max(copy.glob("*.log"))
    data = segment.read_bytes()
    segment.write_bytes(data[:data.rindex(b"\4dan")])
    assert "ends within a batch" in second.run("user", "import", copy)[2]
    segment.write_bytes(data.replace(b"\4ben", b"\4bob"))
    assert segment.name in second.refusal("user", "import", copy)
    segment.rename(copy / f"{10**6:020}.log")
    assert "lacks the offsets" in second.refusal("user", "import", copy)


def from_snapshot(scene):
    """the import reads Kafka's newest snapshot and the log after it, and rejects half a snapshot"""
    kafka, target = scene.start(sources.kafka({"metadata.log.max.record.bytes.between.snapshots": 4096})), start(scene)
    folder = kafka.brokers.data_dir / LOG_DIR
    for user in ["early", "gone"]:
        create(kafka, user, user)
    kafka.create("filler", 100)
    eventually(lambda: any(b"gone" in path.read_bytes() for path in folder.glob("*.checkpoint")), "a snapshot")
    kafka.run("user", "delete", "gone", "--yes")
    create(kafka, "late", "late")
    kafka.brokers.kill()
    same(results(target, folder), {"early": "imported", "late": "imported"})
    assert_logins(target, "early", "early")
    snapshot = max(folder.glob("*.checkpoint"))
    data = snapshot.read_bytes()
    snapshot.write_bytes(data[:12 + int.from_bytes(data[8:12], "big")])
    assert "incomplete" in target.refusal("user", "import", folder)


def from_zookeeper(scene):
    """users of Kafka 3.9 on ZooKeeper keep their passwords"""
    kafka, target, odd = scene.start(sources.KafkaOnZooKeeper()), start(scene), "o'neil 100%@example.com"

    def configs(*flags):
        return command(java("kafka-3.9", "kafka.admin.ConfigCommand", "--entity-type", "users", *flags))[1]

    zookeeper, export = ["--zookeeper", kafka.brokers.zookeeper.url.split("//")[1]], target.brokers.home / "users.txt"
    create(kafka, odd, "short")
    create(kafka, odd, "long", SHA_512)
    configs("--bootstrap-server", kafka.bootstrap, "--alter", "--entity-name", odd, "--add-config", "producer_byte_rate=1024")
    configs(*zookeeper, "--alter", "--entity-name", "slow", "--add-config", f"{SHA_256}=[iterations=20000,password=slow]")
    export.write_text(configs(*zookeeper, "--describe"))
    same(results(target, export, code=1), {odd: "imported", "slow": "invalid"})
    assert_logins(target, odd, "short")
    assert_logins(target, odd, "long", SHA_512)
    export.write_text(configs("--bootstrap-server", kafka.bootstrap, "--describe"))
    assert "--zookeeper" in target.refusal("user", "import", export)
