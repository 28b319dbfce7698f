"""A cluster whose store changes."""

import json
from pathlib import Path

from broker import RINGLOG
from cluster import Cluster
from manual import Reader, marked_blocks
from suite import command, wait_until

TESTS = Path(__file__).resolve().parents[1]
BLOCKS = marked_blocks((TESTS.parent / "docs/operate/move-the-store.md").read_text())
SECRET = {"ringlog.cluster.secret": "0123456789abcdef0123456789abcdef"}


class Moving(Cluster):
    """Its brokers get the address in `url`, whichever stores run. Without one, Kafka's properties name the store."""

    url = None

    @property
    def store_url(self):
        return self.url

    def quorum_url(self, count=3):
        return "quorum://" + ",".join(f"{node.id}@{node.host}:{self.quorum_ports[node.id]}" for node in self.nodes[:count])

    def run(self, *words, check=True):
        return command([RINGLOG, *words, "--bootstrap", self.bootstrap], check=check)

    def ask(self, *words):
        return json.loads(self.run(*words, "--json")[1])

    def reader(self):
        addresses = {f"10.0.0.{node.id}:9192": f"{node.host}:{self.quorum_ports[node.id]}" for node in self.nodes}
        return Reader(self[1].home, BLOCKS, addresses, self.bootstrap)

    def restart(self, node, settings):
        assert node.stop() == 0, node.tail()
        node.settings.update(settings)
        node.start()
        self.await_in_sync("ledger")

    def await_store(self, kind):
        def is_used():
            status = self.ask("cluster", "store")
            return status["settled"] and [(one["store"], one["fenced"]) for one in status["brokers"]] == [(kind, False)] * len(self.nodes)

        wait_until(is_used, f"all brokers to use {kind}")

    def lasting_state(self):
        lists = [self.ask(*words) for words in [("user", "list"), ("quota", "list"), ("config", "describe", "--topic", "slow")]]
        return self.ask("cluster", "info")["cluster_id"], lists
