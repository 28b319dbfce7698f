"""The compose file: Docker Compose reads it, and its services form a cluster."""

import json
import re
import shutil

from conda_forge import tool
from containers import LONG_TIMEOUTS, Containers, info, round_trip
from suite import ROOT, command, wait_until


def run(t, image, home):
    with t.case("docker-compose accepts the compose file, and its services form a cluster with io_uring"):
        project = shutil.copytree(ROOT / "deploy", home / "compose", ignore=shutil.ignore_patterns(".env"))
        config = [tool("docker-compose"), "--file", project / "compose.yaml", "config", "--format", "json"]
        code, _, said = command(config, check=False)
        assert code != 0 and "RINGLOG_CLUSTER_SECRET" in said, said
        (project / ".env").write_text("RINGLOG_CLUSTER_SECRET=" + command(["openssl", "rand", "-hex", "32"])[1])
        _, text, warnings = command(config)
        assert not warnings, warnings
        services = list(json.loads(text)["services"].values())
        with Containers(image(), [service["hostname"] for service in services]) as nodes:
            for service, node in zip(services, nodes, strict=True):
                assert [service["image"]] == node.image.of_docker["RepoTags"]
                assert "ulimits" not in service, "no container starts on a host with a lower limit"
                [profile] = [option.split("=")[1] for option in service["security_opt"] if option.startswith("seccomp=")]
                node.seccomp, node.env = json.loads((project / profile).read_text()), service["environment"] | LONG_TIMEOUTS
                node.volumes = [volume["target"] for volume in service["volumes"]] if service["read_only"] else None
                [published] = [port["published"] for port in service["ports"] if port["target"] == 9092]
                assert node.env["KAFKA_ADVERTISED_LISTENERS"].endswith(f"HOST://localhost:{published}")
                node.start()
            for service, node in zip(services, nodes, strict=True):
                node.healthy(service["healthcheck"]["test"])
            for node in nodes:
                node.wait_for(lambda node=node: info(node)["brokers"] == 3, "the other brokers")
            round_trip(nodes[1])
            # The same backend as without a profile: a kernel may have no io_uring.
            with t.broker(start=False) as free:
                backend = wait_until(lambda: re.search(r"backend=\w+ ", free.output()), "the log of a broker")[0]
            nodes[0].stop()
            assert backend in nodes[0].said() and not re.search("(WARN|ERROR).*watchdog", nodes[0].said()), nodes[0].said()
