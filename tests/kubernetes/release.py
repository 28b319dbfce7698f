"""A release of the chart in the lab, as its operator sees it."""

import json
import re

from certificates import PASSWORD, Certificates
from suite import wait_until

CHART = "deploy/helm/ringlog"
REPOSITORY = "registry.example.org/ringlog"
SMALL = {"requests": {"cpu": "10m", "memory": "512Mi"}, "limits": {"cpu": 1, "memory": "512Mi"}}
SECURED = {"tls": {"secretName": "tls"}, "login": {"secretName": "first"}}


class Release:
    """A context manager. It has a namespace of its own, with the Secrets of `SECURED`."""

    def __init__(self, lab, page, namespace, values):
        self.lab, self.page, self.namespace, self.values = lab, page, namespace, values
        self.has_controllers = "controllers" in values
        self.bootstrap = f"ringlog-bootstrap.{namespace}.svc.cluster.local:9092"
        self.folder = lab.files / namespace

    def __enter__(self):
        self.lab.add_namespace(self.namespace)
        self.folder.mkdir()
        self.certificates = Certificates(self.folder)
        self.renew("/CN=first")
        self.run(f"kubectl create secret generic first --from-literal username=admin --from-literal password={PASSWORD}")
        values = {"resources": SMALL} | self.values
        values["controllers"] = values.get("controllers", {}) | {"resources": SMALL}
        (self.folder / "values.json").write_text(json.dumps(values))
        return self

    def __exit__(self, *details):
        self.lab.try_run("helm uninstall ringlog --no-hooks; kubectl delete pods --all --grace-period=1", self.namespace)

    def run(self, script, input=None):
        return self.lab.run(script, self.namespace, input)

    def succeeds(self, script, input=None):
        return self.lab.try_run(script, self.namespace, input)[0] == 0

    def paste(self, name, **replacements):
        """Runs a block of the manual's page. The pods get the values of the test, which are small enough for its machine."""
        script = self.page[name].replace("helm install ringlog", f"helm install --values {self.namespace}/values.json ringlog")
        for written, meant in replacements.items():
            script = script.replace(written, meant)
        return self.run(script.replace("NAMESPACE", self.namespace))

    def upgrade(self, settings):
        return self.run(f"helm upgrade ringlog {CHART} --reuse-values --set {settings}")

    def ringlog(self, words, pod="ringlog-0"):
        return self.run(f"kubectl exec {pod} -- ringlog {words}")

    def renew(self, subject, entries=("tls.key", "tls.crt", "ca.crt")):
        """Writes a new key and certificate into the Secret `tls`, with the names that the manual asks for."""
        names = ["ringlog", "*.ringlog", "ringlog-bootstrap", "*.ringlog-controller"]
        self.certificates.issue("tls", subject, ",".join(f"DNS:{name}.{self.namespace}.svc.cluster.local" for name in names))
        files = {"tls.key": "tls.key", "tls.crt": "tls.pem", "ca.crt": "ca.pem"}
        self.run("kubectl apply --server-side --filename -", input={
            "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": {"name": "tls"},
            "stringData": {entry: (self.folder / files[entry]).read_text() for entry in entries}})

    def pods(self):
        """By name."""
        return {pod["metadata"]["name"]: pod for pod in json.loads(self.run("kubectl get pods --output json"))["items"]}

    def await_ready(self, replaced=()):
        """Waits until all pods of all stateful sets are current and ready, and none is among those that were `replaced`."""
        gone = {pod["metadata"]["uid"] for pod in replaced}

        def are_ready():
            sets = json.loads(self.run("kubectl get statefulsets --output json"))["items"]
            pods = [pod for pod in self.pods().values() if is_ready(pod) and pod["metadata"]["uid"] not in gone]
            revisions = [pod["metadata"]["labels"].get("controller-revision-hash") for pod in pods]
            return all(one["status"].get("observedGeneration") == one["metadata"]["generation"]
                       and revisions.count(one["status"]["updateRevision"]) == one["spec"]["replicas"] for one in sets)

        wait_until(are_ready, f"the pods of {self.namespace}", seconds=600, every=2)

    def evict(self, name):
        """Repeats the request of a drain until the disruption budget allows it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{self.namespace}/pods/{name}/eviction"
        wait_until(lambda: self.succeeds(f"kubectl create --raw {path} --filename -", eviction), f"the eviction of {name}", seconds=300, every=0.5)

    def run_printed(self, text):
        """Runs the commands in a text of the chart."""
        commands = re.findall(r"^ +(kubectl .*)", text, re.MULTILINE)
        assert commands, text
        for line in commands:
            self.run(line)


def is_ready(pod):
    conditions = pod["status"].get("conditions", [])
    return "deletionTimestamp" not in pod["metadata"] and any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)
