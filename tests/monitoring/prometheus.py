"""Debian's Prometheus, which scrapes the brokers of one cluster and has the rules of deploy/monitoring."""

import json
import os
import shutil
import urllib.error
import urllib.parse
import urllib.request

from application import Client
from broker import free_port
from suite import CACHE, ROOT, TIMEOUT_SECONDS, wait_until

SHIPPED = ROOT / "deploy/monitoring"
RULES = SHIPPED / "alerts.yml"
# The shipped files must work with any name.
JOB = "event-streams"


def program(name):
    found = shutil.which(name, path=f"{os.environ['PATH']}{os.pathsep}{CACHE / 'prometheus/usr/bin'}")
    assert found, f"{name} is not installed: use cargo xtask test"
    return found


class Prometheus(Client):
    def __init__(self, folder, brokers):
        self.address = f"127.0.0.1:{free_port()}"
        targets = [f"127.0.0.1:{broker.admin_port}" for broker in brokers]
        config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(RULES)],
                  "scrape_configs": [{"job_name": JOB, "static_configs": [{"targets": targets}]}]}
        (folder / "prometheus.yml").write_text(json.dumps(config))  # JSON is YAML
        super().__init__(folder, "prometheus", [program("prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=series",
                                                f"--web.listen-address={self.address}"])

    def ask(self, path, **parameters):
        """The data of an answer of the HTTP API. Waits for the start."""
        def answer():
            self.lines()  # fails if it has ended
            url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
            try:
                with urllib.request.urlopen(url, timeout=TIMEOUT_SECONDS) as response:
                    return json.load(response)
            except urllib.error.HTTPError as refused:
                assert refused.code == 503, f"{parameters}: {refused.read().decode()}"
            except OSError:
                pass
            return None

        return wait_until(answer, "Prometheus to start")["data"]

    def query(self, expression):
        """Labels and value of each series that has a number."""
        series = self.ask("query", query=expression)["result"]
        return [(one["metric"], float(one["value"][1])) for one in series if one["value"][1] != "NaN"]

    def await_series(self, expressions, work=lambda: None):
        """The result of each expression, as soon as it is not empty. Calls `work` before each try."""
        results = dict.fromkeys(expressions)

        def are_complete():
            work()
            results.update({expression: self.query(expression) for expression, series in results.items() if not series})
            return all(results.values())

        try:
            wait_until(are_complete, "results of all queries", every=0.5)
        except AssertionError as late:
            raise AssertionError(f"{late}; empty: {[expression for expression, series in results.items() if not series]}") from None
        return results
