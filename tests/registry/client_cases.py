"""Foreign serializers, unmodified: confluent-kafka, franz-go's pkg/sr and @confluentinc/schemaregistry.

In the step `write`, each client registers the address of clients/schemas, and the first and second version of an order that refers to it.
It produces a record of each version to the topic CLIENT-FORMAT, and the third version is refused. In the step `read`, each client
decodes the topics of all clients.
"""

import os
from concurrent.futures import ThreadPoolExecutor

from registries import one_broker
from suite import CACHE, TIMEOUT_SECONDS
from wire import Wire

FORMATS = ["avro", "json", "protobuf"]
PROGRAMS = {"python": [CACHE / "registry-python/bin/python", "clients/python/program.py"],
            "go": [CACHE / "registry-go/program"],
            "node": ["node", "clients/node/program.js"]}
ENVIRONMENT = {**os.environ, "NODE_PATH": str(CACHE / "registry-node/node_modules"), "no_proxy": "127.0.0.1", "NO_PROXY": "127.0.0.1"}
TOPICS = [f"{client}-{kind}" for client in PROGRAMS for kind in FORMATS]
WRITTEN = [f"{kind}: {name}" for kind in FORMATS for name in ["registers, evolves and produces", "an incompatible schema is refused"]]


def run(t):
    broker = one_broker(t)
    (descriptors := broker.home / "descriptors").mkdir()
    with Wire(broker.address) as wire:
        for topic in TOPICS:
            # The broker also checks the frames of these serializers.
            assert wire.create_topic(topic, 1, 1, **{"confluent.value.schema.validation": "true"}) == 0

    def step(client, name, expect=()):
        line = [*PROGRAMS[client], broker.bootstrap, broker.registry.url, name, descriptors]
        t.program(line, label=f"{client}:", env=ENVIRONMENT, timeout=2 * TIMEOUT_SECONDS, expect=expect)

    step("go", "compile")
    failures = len(t.failures)
    with ThreadPoolExecutor(len(PROGRAMS)) as pool:
        list(pool.map(lambda client: step(client, "write", WRITTEN), PROGRAMS))
        assert len(t.failures) == failures, "the readers would wait for records that nobody has written"
        list(pool.map(lambda client: step(client, "read", [f"reads {topic}" for topic in TOPICS]), PROGRAMS))
