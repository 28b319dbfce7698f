"""The Helm chart: its linter, a real API server, and the pods of its stateful set on the files of the image."""

import base64
import contextlib
import http.client
import json
import re

import chart_updates
from broker import RINGLOG, TIMEOUT_SECONDS
from certificates import PASSWORD, Certificates
from containers import LONG_TIMEOUTS, Containers, info, read, round_trip
from suite import ROOT, command, wait_until

CHART = ROOT / "deploy/helm/ringlog"
CORE, APPS = "/api/v1/namespaces/shop", "/apis/apps/v1/namespaces/shop"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
PATHS = {"ConfigMap": f"{CORE}/configmaps", "Secret": f"{CORE}/secrets", "Service": f"{CORE}/services", "StatefulSet": f"{APPS}/statefulsets",
         "PodDisruptionBudget": "/apis/policy/v1/namespaces/shop/poddisruptionbudgets", "ServiceAccount": f"{CORE}/serviceaccounts",
         "ValidatingAdmissionPolicy": f"{ADMISSION}/validatingadmissionpolicies",
         "ValidatingAdmissionPolicyBinding": f"{ADMISSION}/validatingadmissionpolicybindings"}
DOMAIN = "ringlog.shop.svc.cluster.local"
SECURED = {"tls": {"secretName": "tls"}, "login": {"secretName": "first"}, "external": {"domain": "example.org"},
           "config": {"message.max.bytes": 2_000_000, "auto.create.topics.enable": False},
           "env": [{"name": name, "value": value} for name, value in LONG_TIMEOUTS.items()]}
OTHER = {"replicas": 4, "voters": 1, "clusterSecretName": "own", "tls": {"secretName": "tls", "combinedKey": "both.pem"},
         "image": {"repository": "registry.example.org/ringlog", "tag": "1", "pullSecrets": ["registry"]}, "storage": {"className": "fast"},
         "external": {"domain": "example.org", "annotations": {"a": "b"}}, "podAnnotations": {"a": "b"}, "nodeSelector": {"a": "b"},
         "tolerations": [{"key": "a", "operator": "Exists"}], "spreadOver": [], "schemaRegistry": True,
         "seccompProfile": {"type": "Localhost", "localhostProfile": "ringlog.json"},
         "serviceAccount": {"create": True, "annotations": {"eks.amazonaws.com/role-arn": "role"}}, "updateStrategy": "OnDelete",
         "podLabels": {"azure.workload.identity/use": "true", "app.kubernetes.io/name": "other"}, "admissionPolicy": True,
         "extraVolumes": [{"name": "keytab", "secret": {"secretName": "keytab"}}], "envFrom": [{"secretRef": {"name": "keys"}}],
         "extraVolumeMounts": [{"name": "keytab", "mountPath": "/etc/keytab"}], "metrics": {"annotations": True}}
FIRST_USER = ["sasl.mechanism=SCRAM-SHA-512",
              f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{PASSWORD}";']
NODE_PORTS = {"external": {"type": "NodePort", "firstNodePort": 31000}, "env": SECURED["env"], "serviceAccount": {"name": "own"}}


def run(t, image, server):
    def helm(verb, values, *more, check=True):
        (server().home / "values.json").write_text(json.dumps(values))
        chart = [CHART] if verb == "lint" else ["ringlog", CHART]
        return server().helm(verb, *chart, "--namespace=shop", "--values", server().home / "values.json", *more, check=check)

    with t.case("helm lint and the dry run of an API server accept the chart, in a namespace for restricted pods"):
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ["enforce", "warn"]}
        server().ready().call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop", "labels": labels}})
        helm("install", {}, "--dry-run=server")
        for values in [{}, SECURED, NODE_PORTS, OTHER]:
            helm("lint", values, "--strict")
            # Helm's dry run checks only the schema. This one also passes the server's validation and admission.
            made = {}
            for manifest in helm("template", values)[1].split("---\n")[1:]:
                kind = re.search(r"^kind: (\w+)", manifest, re.MULTILINE)[1]
                made[kind] = server().call("POST", f"{PATHS[kind]}?dryRun=All&fieldValidation=Strict", manifest, "application/yaml")
            # By default the chart needs no rights outside its namespace.
            missing = {"Secret"} if values is OTHER else {"ServiceAccount", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"}
            assert set(made) == set(PATHS) - missing, set(made)
        pod = made["StatefulSet"]["spec"]["template"]
        [container] = pod["spec"]["containers"]
        assert pod["spec"]["serviceAccountName"] == made["ServiceAccount"]["metadata"]["name"]
        assert made["ServiceAccount"]["metadata"]["annotations"] == OTHER["serviceAccount"]["annotations"]
        assert pod["metadata"]["labels"]["azure.workload.identity/use"] == "true"
        assert pod["metadata"]["annotations"].items() >= {"a": "b", "prometheus.io/scrape": "true", "prometheus.io/port": "9644"}.items()
        assert container["envFrom"] == OTHER["envFrom"] and container["volumeMounts"][-1:] == OTHER["extraVolumeMounts"]
        assert pod["spec"]["volumes"][-1]["name"] == "keytab"

    with t.case("the PodMonitor gives each release a job, and each broker an instance that outlasts its pod"):
        fields = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        server().call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": "podmonitors.monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"plural": "podmonitors", "kind": "PodMonitor"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": fields}}]}})
        values = {"metrics": {"podMonitor": {"enabled": True, "labels": {"release": "watch"}, "endpoint": {"interval": "15s"}}}}
        manifest = helm("template", values, "--show-only=templates/pod-monitor.yaml")[1]
        monitors = "/apis/monitoring.coreos.com/v1/namespaces/shop/podmonitors"
        wait_until(lambda: server().find(monitors), "the kind PodMonitor")
        monitor = server().call("POST", f"{monitors}?dryRun=All", manifest, "application/yaml")
        assert monitor["metadata"]["labels"]["release"] == "watch"
        assert monitor["spec"]["podMetricsEndpoints"] == [{"port": "admin", "path": "/metrics", "interval": "15s", "relabelings": [
            {"action": "replace", "targetLabel": "job", "replacement": "shop/ringlog"},
            {"action": "replace", "targetLabel": "instance", "sourceLabels": ["__meta_kubernetes_pod_name"]}]}]

    with t.case("an upgrade of the chart keeps the secret, restarts pods only for new properties, and refuses wrong values"):
        def state():
            secret = server().call("GET", f"{CORE}/secrets/ringlog-cluster")["data"]["secret"]
            return base64.b64decode(secret), server().call("GET", f"{APPS}/statefulsets/ringlog")["spec"]["template"]

        helm("install", SECURED | {"config": {}})
        secret, first = state()
        helm("upgrade", SECURED | {"replicas": 5})
        same, second = state()
        assert len(secret) >= 32 and same == secret and second != first
        helm("upgrade", SECURED)
        assert state() == (secret, second)
        for values, why in [({"voters": 1}, "voters must stay 3"), ({"replicas": 2}, "at least voters"), ({"replica": 3}, "replica"),
                            ({"serviceAccount": {"annotations": {"a": "b"}}}, "needs serviceAccount.create")]:
            code, _, said = helm("upgrade", SECURED | values, check=False)
            assert code != 0 and why in said, said

    with t.case("the chart's pods form a cluster with TLS and logins; after the readiness probe, a restarted one is in sync"):
        rolling_update(image(), server())

    with t.case("clients reach each broker at its node port, and a rolling update switches authentication on"):
        helm("upgrade", NODE_PORTS)
        switch_authentication_on(image(), server(), lambda: helm("upgrade", NODE_PORTS | {"login": {"secretName": "first"}}))

    # The cases of chart_updates follow, and so show that a new policy works after an earlier one was deleted.
    with t.case("helm uninstall removes the chart's admission policy"):
        helm("upgrade", NODE_PORTS | {"login": {"secretName": "first"}, "admissionPolicy": True})
        assert server().call("GET", PATHS["ValidatingAdmissionPolicy"])["items"]
        server().helm("uninstall", "ringlog", "--namespace=shop")
        assert not server().call("GET", PATHS["ValidatingAdmissionPolicy"])["items"]

    chart_updates.run(t, server, CHART)


def rolling_update(image, server):
    (folder := server.home / "pods").mkdir()
    certificates = Certificates(folder)
    certificates.issue("pods", "/CN=ringlog", f"DNS:{DOMAIN},DNS:*.{DOMAIN}")
    tls = {key: (folder / name).read_text() for key, name in [("tls.key", "pods.key"), ("tls.crt", "pods.pem"), ("ca.crt", "ca.pem")]}
    for name, data in [("tls", tls), ("first", {"username": "admin", "password": PASSWORD})]:
        server.call("POST", f"{CORE}/secrets", {"metadata": {"name": name}, "stringData": data})
    names, spec = wanted_pods(server)
    with Containers(image, names) as pods:
        for pod in pods:
            prepare(pod, spec, server).start()
        for pod in pods:
            await_readiness(pod, spec)
        client = pods[0]
        login = client.command_config(
            "security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=/etc/kafka/secrets/ca.crt",
            *FIRST_USER)

        def through(host):
            return ["-b", f"{host}:9092", *login]

        for pod in pods:
            pod.wait_for(lambda pod=pod: info(client, *through(f"{pod.name}.{DOMAIN}"))["brokers"] == 3, "the other brokers")
        lines = round_trip(client, *through(DOMAIN))
        assert "2000000" in client.ringlog("config", "describe", "--broker", "0", *through(DOMAIN))
        for pod in reversed(pods):
            pod.stop()
            missed = [f"without {pod.name}: {number}" for number in range(30)]
            other = next(other for other in pods if other is not pod)
            client.ringlog("produce", "orders", *through(f"{other.name}.{DOMAIN}"), input="\n".join(missed) + "\n")
            lines += missed
            await_readiness(pod.start(), spec)
            assert info(client, *through(f"{pod.name}.{DOMAIN}"))["under_replicated_partitions"] == 0
        assert read(client, len(lines), *through(DOMAIN)) == sorted(lines)


def switch_authentication_on(image, server, upgrade):
    names, spec = wanted_pods(server)
    with Containers(image, names) as pods:
        for pod in pods:
            # Each pod is its own node, which forwards only the port of that pod's service.
            [port] = server.call("GET", f"{CORE}/services/{pod.name}")["spec"]["ports"]
            command([*pod.inside, "nft", "add table ip node; add chain ip node ports { type nat hook prerouting priority -100; }; "
                     f"add rule ip node ports tcp dport {port['nodePort']} redirect to :{port['targetPort']}"])
            prepare(pod, spec, server).start()
        for pod in pods:
            await_readiness(pod, spec)
        outside, client = ["-b", f"{pods[0].address}:31000"], Outside()
        pods[0].wait_for(lambda: info(client, *outside)["brokers"] == 3, "the other brokers")
        lines = round_trip(client, *outside)
        upgrade()
        spec = wanted_pods(server)[1]
        (login := server.home / "login.properties").touch(0o600)
        login.write_text("\n".join(["security.protocol=SASL_PLAINTEXT", *FIRST_USER]))
        for ordinal, pod in reversed(list(enumerate(pods))):
            pod.stop()
            await_readiness(prepare(pod, spec, server).start(), spec)
            assert ("user created from ringlog.first.user" in pod.said()) == (ordinal == 2), pod.said()
        assert read(client, len(lines), *outside, "--command-config", login) == lines
        assert info(client, *outside, "--command-config", login)["under_replicated_partitions"] == 0
        assert command([RINGLOG, "topic", "list", *outside], check=False)[0] == 1


class Outside:
    """A client that cannot resolve the names of pods."""

    def ringlog(self, *arguments, input=None):
        return command([RINGLOG, *arguments], input=input and input.encode())[1]


def wanted_pods(server):
    """The host names of each pod, and the specification of all."""
    wanted = server.call("GET", f"{APPS}/statefulsets/ringlog")["spec"]
    names = [f"ringlog-{ordinal}.{wanted['serviceName']}.shop.svc.cluster.local {DOMAIN}" for ordinal in range(wanted["replicas"])]
    return names, wanted["template"]["spec"]


def prepare(pod, spec, server):
    """Gives a container the variables and files that the kubelet would."""
    def data(kind, name):
        found = server.call("GET", f"{PATHS[kind]}/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in found.items()} if kind == "Secret" else found

    [container] = spec["containers"]
    assert [container["image"]] == pod.image.of_docker["RepoTags"] and "command" not in container
    assert spec["securityContext"]["runAsUser"] == pod.image.process["user"]["uid"]
    fields = {"metadata.name": pod.name, "metadata.labels['apps.kubernetes.io/pod-index']": pod.name.rsplit("-", 1)[1],
              "status.hostIP": pod.address, "spec.nodeName": f"node-of-{pod.name}"}
    for variable in container["env"]:
        match variable:
            case {"valueFrom": {"fieldRef": {"fieldPath": path}}}:
                value = fields[path]
            case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                value = data("Secret", name)[key]
            case _:
                value = re.sub(r"\$\((\w+)\)", lambda found: pod.env[found[1]], variable["value"])
        pod.env[variable["name"]] = value
    mounts = {mount["name"]: mount for mount in container["volumeMounts"]}
    for volume in spec["volumes"]:
        files = data("Secret", volume["secret"]["secretName"]) if "secret" in volume else data("ConfigMap", volume["configMap"]["name"])
        for name, content in files.items():
            pod.write(f"{mounts[volume['name']]['mountPath']}/{name}", content)
    assert container["securityContext"]["readOnlyRootFilesystem"]
    pod.volumes = [mount["mountPath"] for mount in mounts.values() if not mount.get("readOnly")]
    return pod


def await_readiness(pod, spec):
    [container] = spec["containers"]
    probe = container["readinessProbe"]["httpGet"]
    [port] = [port["containerPort"] for port in container["ports"] if port["name"] == probe["port"]]

    def is_ready():
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(pod.address, port, TIMEOUT_SECONDS)) as connection:
            connection.request("GET", probe["path"])
            return connection.getresponse().status == 200

    pod.wait_for(is_ready, "its readiness probe")
