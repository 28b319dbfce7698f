"""The drivers, the checks of a bucket at the start, and `ringlog log verify URL`."""

import json
import re
import subprocess

import verification
from broker import RINGLOG, TIMEOUT_SECONDS
from certificates import Certificates
from s3 import ACCESS_KEY, SECRET_KEY
from shell import Shell
from storage import consume, kcat
from suite import command, wait_until
from web_mock import error, web_mock
from wire import Wire

TOPIC = "orders"
READY = "the bucket is ready"
CHECKS = r"owner\.json|/probes/"
WRONG_SECRET = "a-wrong-secret"


def run(t, store):
    idle = store.fresh("idle")
    broker = t.broker(idle.settings)
    wait_until(lambda: READY in broker.output(), "the check of the bucket")
    checks = idle.proxy.count(path=CHECKS)
    commands(t, store, idle)
    refusals(t, store)
    superseded(t, store)
    flaky(t, store.fresh("flaky"))
    verification.run(t, store)
    with t.case("a broker checks its bucket once, and leaves only owner.json of that"):
        assert idle.proxy.count(path=CHECKS) == checks, idle.proxy.requests[-5:]
        assert [idle.json(key)["generation"] for key in idle.keys(CHECKS)] == [0], idle.list()
    with t.case("only a broker with a URL has threads for a bucket"):
        assert has_bucket_threads(broker) and not has_bucket_threads(t.broker())


def has_bucket_threads(broker):
    return "bucket-" in command(["ps", "-L", "-o", "comm", "-p", broker.process.pid])[1]


def fill(broker, count=300, topic=TOPIC):
    """Creates a tiered topic with one segment, which leaves the disk as soon as it is uploaded. Returns its records, of 1 kB each."""
    shell = Shell(broker.bootstrap)
    shell.text(f"topic create {topic} -p 1 -c remote.storage.enable=true")
    lines = [f"{number:01000}" for number in range(count)]
    kcat(broker, "-P", "-t", topic, "-p", "0", "-X", "batch.size=100000", input="\n".join(lines).encode())
    shell.text(f"config set --topic {topic} local.retention.ms=1")
    return lines


def has_first_segment(broker, topic=TOPIC):
    return (broker.data_dir / f"{topic}-0/{0:020}.log").exists()


def complaints(broker):
    return [line for line in broker.output().splitlines() if re.search("WARN|ERROR", line) and re.search("remote|tiering|tiered", line)]


def has_no_keys(text):
    return not any(secret in text for secret in [ACCESS_KEY, SECRET_KEY, WRONG_SECRET, "Signature="])


def refusals(t, store):
    wrong, missing, ignoring, away = (store.fresh(name) for name in ["secret", "missing", "ignoring", "away"])
    unmounted = store.fresh_folder("unmounted")
    unmounted.folder.rmdir()
    ignoring.proxy.ignore_conditions()
    away.proxy.outage()
    kinds = [
        ("a wrong secret", wrong, {"ringlog.remote.secret.key": WRONG_SECRET}, "the secret key is wrong", None),
        ("a missing bucket", missing, {"ringlog.remote.url": "s3://missing/prefix"}, "the bucket does not exist", None),
        ("a missing directory", unmounted, {}, "the bucket does not exist", unmounted.folder.mkdir),
        ("a store without conditional writes", ignoring, {}, "does not support conditional writes: it ignores If-None-Match", ignoring.proxy.heal),
        ("a store that is away", away, {}, "the store is unavailable", away.proxy.heal),
    ]
    for name, place, settings, message, repair in kinds:
        with t.case(f"{name}: the broker serves, says so once, and keeps its segments"):
            refused(t.broker(place.settings | settings), place, message, repair)


def refused(broker, place, message, repair):
    lines = fill(broker)
    wait_until(lambda: message in broker.output(), "the message")
    if hasattr(place, "proxy"):
        wait_until(lambda: place.proxy.count("GET", "owner") > 2, "further checks")
    assert consume(broker, TOPIC, 0) == lines and has_first_segment(broker)
    assert len(complaints(broker)) == 1 and has_no_keys(broker.output()), broker.tail()
    assert not place.keys("topics/|owner"), place.list()
    if repair:
        repair()
        wait_until(lambda: not has_first_segment(broker), "the uploads after the repair")
        assert consume(broker, TOPIC, 0) == lines
    assert broker.stop() == 0


def superseded(t, store):
    place = store.fresh("superseded")
    with t.case("a cluster whose owner.json has a higher generation writes nothing"):
        broker = t.broker(place.settings)
        key = wait_until(lambda: place.keys("owner"), "owner.json")[0]
        broker.stop()
        place.put(key, json.dumps(place.json(key) | {"generation": 1, "cluster_id": "successor"}).encode())
        proxy = store.proxy()
        broker.settings["ringlog.remote.endpoint"] = proxy.endpoint
        broker.start()
        lines = fill(broker)
        wait_until(lambda: "names generation 1 of cluster successor" in broker.output(), "the message")
        assert consume(broker, TOPIC, 0) == lines and has_first_segment(broker)
        assert broker.stop() == 0
        assert proxy.count() == proxy.count("GET") and len(complaints(broker)) == 1, (proxy.requests, broker.tail())


def flaky(t, place):
    with t.case("a multipart upload outlasts 503s and credentials that expire, and leaves no parts behind"):
        proxy = place.proxy
        expired = proxy.expire_credentials("PUT", "partNumber=2")
        proxy.fail(503, share=0.3)
        broker = t.broker(place.settings)
        lines = fill(broker, 17_000)
        wait_until(lambda: expired.hits, "the second part")
        with proxy.expire_credentials():
            wait_until(lambda: "uploads are stopped: access denied: the credentials have expired" in broker.output(), "the message")
            assert has_first_segment(broker)
            expired.end()
        wait_until(lambda: not has_first_segment(broker), "the upload")
        assert consume(broker, TOPIC, 0) == lines
        wait_until(lambda: not place.open_uploads(), "the abort of the failed uploads")
        assert has_no_keys(broker.output()) and "object_store" not in broker.output(), broker.tail()
        assert broker.output().count("uploads are stopped") == 1, broker.tail()
        proxy.heal()
        place.verify()

    with t.case("one object that the store denies does not stop the uploads"), proxy.fail(403, "GET", r"\.log$", code="InvalidObjectState"):
        broker.restart()  # forgets the downloaded records
        seen = len(broker.output())
        wait_until(lambda: broker.output().rfind(READY) > broker.output().rfind("one shard for each core"), "the check of the bucket")
        checks = proxy.count("GET", "owner")
        with Wire(broker.address) as wire:
            wait_until(lambda: wire.fetch(TOPIC, 0, 0) and proxy.count("GET", "owner") >= checks + 2, "another check")
        assert broker.stop() == 0 and "uploads are stopped" not in broker.output()[seen:], broker.tail()


def verify(*words, **variables):
    """Nothing of the developer's own environment reaches the command."""
    done = subprocess.run([RINGLOG, "log", "verify", *map(str, words)], env=variables, capture_output=True, text=True,
                          timeout=TIMEOUT_SECONDS)
    assert has_no_keys(done.stdout + done.stderr), done
    return done.returncode, done.stderr


def properties(server, **values):
    values = {"endpoint": server.endpoint, **values}
    return [word for name, value in values.items() for word in ["--set", f"ringlog.remote.{name.replace('_', '.')}={value}"]]


def service_account():
    """A key as Google issues it."""
    private_key = command(["openssl", "genpkey", "-algorithm", "RSA"])[1]
    return {"private_key": private_key, "private_key_id": "1", "client_email": "test@example.invalid"}


def commands(t, store, place):
    with t.case("credentials come from the named source, and from no other"):
        # The metadata service of these commands is a mock of this test.
        proxy, metadata = store.proxy(), store.proxy()
        metadata.fail(404)
        mock = {"AWS_METADATA_ENDPOINT": metadata.endpoint}
        keys = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        code, said = verify(place.url, *properties(proxy), **keys, **mock)
        assert code and "The bucket needs credentials" in said, said
        code, said = verify(place.url, *properties(proxy, credentials="environment"), **mock)
        assert code and "the environment has no credentials" in said, said
        assert not proxy.requests
        assert verify(place.url, *properties(proxy, credentials="environment"), **keys, **mock) == (0, "")
        assert not metadata.requests

    with t.case("a command reads the bucket's properties from a broker's file"):
        file = store.fresh_folder("properties").folder / "server.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in place.settings.items()).replace(place.proxy.endpoint, proxy.endpoint))
        assert verify(place.url, "--broker-config", file) == (0, "")
        for words, message in [
            ([place.url, "--set", f"ringlog.remote.secret.key={WRONG_SECRET}"], "access denied: the secret key is wrong"),
            (["s3://missing"], "cannot list s3://missing: the bucket does not exist"),
            ([f"{place.url}-other"], "has no objects of ringlog"),
            ([f"s3://{ACCESS_KEY}:{SECRET_KEY}@ringlog"], "must not contain keys"),
            ([place.url, file.parent], "a URL must be the only argument"),
            ([file.parent], "need a URL"),
        ]:
            code, said = verify(*words, "--broker-config", file)
            assert code and message in said, (words, said)

    with t.case("an https endpoint needs a certificate of a trusted authority"):
        home = store.fresh_folder("https").folder
        Certificates(home).issue("store", "/CN=store", "IP:127.0.0.1")
        with web_mock(lambda _: error(404, "NoSuchBucket"), home / "store-both.pem") as server:
            for authority, message in [("ca", "does not exist"), ("foreign-ca", "invalid peer certificate"), ("none", "CA certificates")]:
                code, said = verify(*place.flags, *properties(server), SSL_CERT_FILE=home / f"{authority}.pem")
                assert code and message in said, said

    with t.case("the drivers of Azure and GCS reach their endpoint, and explain its refusal"):
        account = json.dumps(service_account())
        for url, values, error_code in [
            ("az://missing/prefix", {"access_key": "account", "secret_key": "c2VjcmV0"}, "ContainerNotFound"),
            ("gs://missing/prefix", {"secret_key": account}, "NoSuchBucket"),
        ]:
            with proxy.fail(404, code=error_code) as fault:
                code, said = verify(url, *properties(proxy, **values))
                assert code and "the bucket does not exist" in said and fault.hits == 1, said
            code, said = verify(url, *properties(proxy, **values | {"secret_key": WRONG_SECRET}))
            assert code and "key" in said, said
