"""The image in Docker, Podman, Compose and Testcontainers."""

import contextlib

from suite import wait_until

# Both would pull an image.
TESTCONTAINERS = "TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true"
ALL_RECORDS = "timeout 60 kcat -b localhost -C -t orders -e -q | sort -n | cmp - <(seq 1000)"


def run(t, engines, manual, image):
    @contextlib.contextmanager
    def case(name, engine="docker"):
        with t.case(name):
            try:
                yield
            except AssertionError:
                t.note(engines.run(f"for id in $({engine} ps -aq); do {engine} logs --tail 20 $id 2>&1; done"))
                raise
            finally:
                engines.run(f"{engine} ps -aq | xargs -r {engine} rm --force --volumes")

    def wait_for(script, text):
        wait_until(lambda: text in engines.run(f"{script} 2>&1 || true"), f"{text} from {script}", every=0.5)

    engines.run(manual["tarball"].removeprefix("sudo "))
    # Without systemd, Podman runs a health check only on request.
    for engine, check in [("docker", ""), ("podman", "podman healthcheck run ringlog &&")]:
        with case(f"{engine}: the broker becomes healthy and stops cleanly, and the next container has its records", engine):
            commands = manual["image"].replace("docker", engine)
            engines.run(commands)
            wait_for(f"{check} {engine} inspect --format '{{{{json .State.Health.Status}}}}' ringlog", '"healthy"')
            wait_for(f"{engine} logs ringlog", "backend=epoll")
            engines.run(f"tests/round-trip localhost; {engine} stop --time 60 ringlog")
            assert engines.run(f"{engine} wait ringlog") == "0"
            engines.run(f"{engine} rm ringlog; {commands}{ALL_RECORDS}")

    with case("the seccomp profile allows io_uring"):
        engines.run(f"({manual['seccomp']}) &>seccomp.txt &")
        wait_for("cat seccomp.txt", "backend=io_uring")

    with case("a tmpfs and a folder of the host work once they belong to the image's user"):
        engines.run("mkdir owned; chown -R 1000 owned")
        for mount in ["--tmpfs /var/lib/kafka/data:uid=1000", "--volume /share/owned:/var/lib/kafka/data"]:
            engines.run(f"docker exec $(docker run --detach {mount} {image}) ringlog topic create orders")

    with case("Compose: three brokers serve with io_uring, and the rolling restart replaces each of them"):
        assert "RINGLOG_CLUSTER_SECRET" in engines.run("cd deploy; ! docker compose config 2>&1")
        engines.run(manual["compose"] + "../tests/round-trip localhost")
        log = engines.run("cd deploy; docker compose logs").splitlines()
        assert sum("backend=io_uring" in line for line in log) == 3
        assert not [line for line in log if "watchdog" in line and " INFO " not in line]
        before = set(engines.run("docker ps -q").split())
        engines.run("cd deploy; " + manual["rolling-restart"] + ALL_RECORDS)
        assert len(set(engines.run("docker ps -q --filter health=healthy").split()) - before) == 3

    with case("Testcontainers for Python, with its ZooKeeper and with KRaft"):
        engines.run(f"{TESTCONTAINERS} python3 tests/kafka_module.py {image} zookeeper")
        engines.run(f"docker tag {image} localhost/ringlog:7.6.0; {TESTCONTAINERS} python3 tests/kafka_module.py localhost/ringlog:7.6.0 kraft")

    with case("Testcontainers for Java: KafkaContainer, ConfluentKafkaContainer with SASL, and the deprecated container"):
        engines.run(f"{TESTCONTAINERS} java -XX:TieredStopAtLevel=1 -cp 'jars/*' tests/KafkaModule.java {image}")
