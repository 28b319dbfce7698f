"""The Helm chart: its linter, a real API server, and the pods of its stateful set on the files of the image."""

import base64
import json
import re

import chart_controllers
import chart_scaling
import chart_updates
from broker import RINGLOG
from certificates import PASSWORD
from containers import LONG_TIMEOUTS, Containers, info, read, round_trip
from installation import ZONE
from kubelet import await_readiness, get, start, tls_secret
from suite import ROOT, command, wait_until

CHART = ROOT / "deploy/helm/ringlog"
CORE, APPS = "/api/v1/namespaces/shop", "/apis/apps/v1/namespaces/shop"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
PATHS = {"ConfigMap": f"{CORE}/configmaps", "Secret": f"{CORE}/secrets", "Service": f"{CORE}/services", "StatefulSet": f"{APPS}/statefulsets",
         "PodDisruptionBudget": "/apis/policy/v1/namespaces/shop/poddisruptionbudgets", "ServiceAccount": f"{CORE}/serviceaccounts",
         "NetworkPolicy": "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies",
         "Job": "/apis/batch/v1/namespaces/shop/jobs", "ValidatingAdmissionPolicy": f"{ADMISSION}/validatingadmissionpolicies",
         "ValidatingAdmissionPolicyBinding": f"{ADMISSION}/validatingadmissionpolicybindings"}
DOMAIN = "ringlog.shop.svc.cluster.local"
SECURED = {"tls": {"secretName": "tls"}, "login": {"secretName": "first"}, "external": {"domain": "example.org"},
           "config": {"message.max.bytes": 2_000_000, "auto.create.topics.enable": False},
           "env": [{"name": name, "value": value} for name, value in LONG_TIMEOUTS.items()]}
OTHER = {"replicas": 4, "voters": 1, "clusterSecretName": "own", "tls": {"secretName": "tls", "combinedKey": "both.pem"},
         "image": {"repository": "registry.example.org/ringlog", "tag": "1", "pullSecrets": ["registry"]}, "storage": {"className": "fast"},
         "external": {"domain": "example.org", "annotations": {"a": "b"}, "loadBalancerSourceRanges": ["0.0.0.0/0"]},
         "podAnnotations": {"a": "b"}, "nodeSelector": {"a": "b"},
         "tolerations": [{"key": "a", "operator": "Exists"}], "spreadOver": [], "schemaRegistry": True,
         "seccompProfile": {"type": "Localhost", "localhostProfile": "ringlog.json"},
         "serviceAccount": {"create": True, "annotations": {"eks.amazonaws.com/role-arn": "role"}}, "updateStrategy": "OnDelete",
         "podLabels": {"azure.workload.identity/use": "true", "app.kubernetes.io/name": "other"}, "admissionPolicy": True,
         "extraVolumes": [{"name": "keytab", "secret": {"secretName": "keytab"}}], "envFrom": [{"secretRef": {"name": "keys"}}],
         "extraVolumeMounts": [{"name": "keytab", "mountPath": "/etc/keytab"}], "metrics": {"annotations": True},
         "zones": {"enabled": True, "source": "annotation", "whenUnsatisfiable": "ScheduleAnyway"},
         "decommission": {"clientSecretName": "operator", "podLabels": {"mesh": "none"}, "podAnnotations": {"c": "d"}},
         "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
             {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app.kubernetes.io/instance": "ringlog"}}}]}}}
PLATFORM = {"podSecurityContext": {"runAsNonRoot": True}, "priorityClassName": "brokers", "commonLabels": {"team": "data"},
            "resources": {"limits": {"cpu": None}}, "readinessDelaySeconds": 0,
            "extraContainers": [{"name": "shipper", "image": "shipper"}], "extraInitContainers": [{"name": "tuner", "image": "tuner"}],
            "external": {"domain": "example.org", "loadBalancerSourceRanges": ["192.0.2.0/24"]},
            "networkPolicy": {"enabled": True, "clients": [{"podSelector": {"matchLabels": {"app": "shop"}}}]}}
WATCHED = SECURED | {"metrics": {"secretName": "prometheus"}}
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
            assert set(made) == set(PATHS) - missing - {"NetworkPolicy"}, set(made)
        pod = made["StatefulSet"]["spec"]["template"]
        [container] = pod["spec"]["containers"]
        assert pod["spec"]["serviceAccountName"] == made["ServiceAccount"]["metadata"]["name"]
        assert made["ServiceAccount"]["metadata"]["annotations"] == OTHER["serviceAccount"]["annotations"]
        assert pod["metadata"]["labels"]["azure.workload.identity/use"] == "true"
        assert pod["metadata"]["annotations"].items() >= {"a": "b", "prometheus.io/scrape": "true", "prometheus.io/port": "9644"}.items()
        assert container["envFrom"] == OTHER["envFrom"] and container["volumeMounts"][-1:] == OTHER["extraVolumeMounts"]
        assert pod["spec"]["volumes"][-1]["name"] == "keytab"
        assert {"name": "KAFKA_BROKER_RACK", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": f"metadata.annotations['{ZONE}']"}}} \
            in container["env"]
        assert [(rule["topologyKey"], rule["whenUnsatisfiable"]) for rule in pod["spec"]["topologySpreadConstraints"]] == [(ZONE, "ScheduleAnyway")]

    with t.case("the decommission job has the brokers' security settings, but none of their labels, and needs no object of the release"):
        for values in [{"decommission": {"enabled": False}}, {"image": {"tag": "0.3.0"}}]:
            assert "kind: Job" not in helm("template", values)[1], values
        job = made["Job"]["spec"]["template"]
        assert job["metadata"]["labels"]["mesh"] == "none" and not job["metadata"]["labels"].items() & pod["metadata"]["labels"].items()
        for key in ["securityContext", "automountServiceAccountToken", "imagePullSecrets", "nodeSelector", "tolerations"]:
            assert job["spec"][key] == pod["spec"][key], key
        assert all(job["spec"]["containers"][0][key] == container[key] for key in ["image", "securityContext"])
        assert not job["spec"]["affinity"] and "serviceAccountName" not in job["spec"]
        sources = [source for volume in job["spec"]["volumes"] for source in volume.get("projected", {}).get("sources", [volume])]
        assert [(source.get("secret") or source["configMap"])["optional"] for source in sources] == [True] * 5

    with t.case("the values of a platform team reach the objects"):
        server().call("POST", "/api/v1/namespaces", {"metadata": {"name": "platform"}})
        made = {}
        for manifest in helm("template", PLATFORM, "--namespace=platform")[1].split("---\n")[1:]:
            kind = re.search(r"^kind: (\w+)", manifest, re.MULTILINE)[1]
            path = PATHS[kind].replace("/shop/", "/platform/")
            found = server().call("POST", f"{path}?dryRun=All&fieldValidation=Strict", manifest, "application/yaml")
            assert found["metadata"]["labels"]["team"] == "data", kind
            made[kind, found["metadata"]["name"]] = found.get("spec")
        pod = made["StatefulSet", "ringlog"]["template"]["spec"]
        broker, shipper = pod["containers"]
        assert (shipper["name"], pod["initContainers"][0]["name"], pod["priorityClassName"]) == ("shipper", "tuner", "brokers")
        assert not pod["securityContext"].keys() & {"runAsUser", "runAsGroup", "fsGroup"}, pod["securityContext"]
        assert "cpu" not in broker["resources"]["limits"] and "KAFKA_RINGLOG_SHARDS_MAX" in [variable["name"] for variable in broker["env"]]
        assert "initialDelaySeconds" not in broker["readinessProbe"]
        [apart] = pod["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
        assert apart["podAffinityTerm"]["labelSelector"]["matchExpressions"][0]["values"] == ["0", "1", "2"]
        for name in ["ringlog-external", "ringlog-2"]:
            assert made["Service", name]["loadBalancerSourceRanges"] == ["192.0.2.0/24"]
        unready = [name for (kind, name), spec in made.items() if kind == "Service" and spec.get("publishNotReadyAddresses")]
        assert unready == ["ringlog", "ringlog-0", "ringlog-1", "ringlog-2"], unready
        rules = made["NetworkPolicy", "ringlog"]["ingress"]
        assert [port["port"] for rule in rules if "from" not in rule for port in rule["ports"]] == [9644, 9094], rules

    with t.case("load balancers need a login or source ranges"):
        balanced, tls = {"external": {"domain": "example.org"}}, {"tls": {"secretName": "tls"}}
        without_login = {"login": {"secretName": "first"},
                         "config": {"listener.security.protocol.map": "INTERNAL:SASL_PLAINTEXT,EXTERNAL:PLAINTEXT"}}
        for values in [{}, tls, tls | {"config": {"ssl.client.auth": "requested"}}, without_login]:
            code, _, said = helm("template", balanced | values, check=False)
            assert code != 0 and "external.loadBalancerSourceRanges" in said, (values, said)
        assert "type: LoadBalancer" in helm("template", balanced | tls | {"config": {"ssl.client.auth": "required"}})[1]

    with t.case("the probes follow the TLS of the admin port, and need no certificate"):
        https = {"ringlog.admin.security.protocol": "SSL"}
        for values, count in [({}, 0), ({"config": https}, 2), ({"env": [{"name": "KAFKA_RINGLOG_ADMIN_SECURITY_PROTOCOL", "value": "SSL"}]}, 2),
                              ({"config": {"ringlog.admin.user": "prometheus"}}, 2),
                              (WATCHED | {"config": {"ringlog.admin.security.protocol": "PLAINTEXT"}}, 0)]:
            assert helm("template", tls | values)[1].count("scheme: HTTPS") == count, values
        mutual = https | {"ssl.client.auth": "required"}
        assert "listener.name.admin.ssl.client.auth=requested" in helm("template", tls | {"config": mutual})[1]
        code, _, said = helm("template", tls | {"config": https | {"listener.name.admin.ssl.client.auth": "required"}}, check=False)
        assert code != 0 and "probes have no certificate" in said, said

    with t.case("the chart has the alert rules of deploy/monitoring"):
        rules = (ROOT / "deploy/monitoring/alerts.yml").read_text()
        assert (CHART / "alerts.yml").read_text() == rules, "copy deploy/monitoring/alerts.yml into the chart"
        manifest = helm("template", {"metrics": {"prometheusRule": {"enabled": True}}}, "--show-only=templates/prometheus-rule.yaml")[1]
        assert re.findall(r"- alert: (\w+)", manifest) == re.findall(r"- alert: (\w+)", rules)

    with t.case("zones need Kubernetes 1.35 or a named source, and no other rack"):
        zoned = {"zones": {"enabled": True}, "spreadOver": [ZONE]}
        rendered = helm("template", zoned, "--kube-version=1.35.0-eks-1")[1]
        assert rendered.count(f'topologyKey: "{ZONE}"') == 1 and "DoNotSchedule" in rendered and f"metadata.labels['{ZONE}']" in rendered
        for values, version, why in [({}, "1.34.9", "needs Kubernetes 1.35"), ({"config": {"broker.rack": "a"}}, "1.35.0", "sets broker.rack")]:
            code, _, said = helm("template", zoned | values, f"--kube-version={version}", check=False)
            assert code != 0 and why in said, said

    with t.case("with the values of a release of 0.3.0, no immutable field changes, and a new pod waits for the name servers"):
        def stateful_set(chart):
            manifest = server().helm("template", "ringlog", chart, "--namespace=shop", "--values", server().home / "values.json",
                                     "--show-only=templates/statefulset.yaml")[1]
            return server().call("POST", f"{PATHS['StatefulSet']}?dryRun=All", manifest, "application/yaml")["spec"]

        (server().home / "values.json").write_text(json.dumps(SECURED))
        new, mutable = stateful_set(CHART), {"template": None, "updateStrategy": None}
        assert new | mutable == stateful_set(chart_updates.RELEASED) | mutable
        assert new["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"] > 30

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

    with t.case("the PodMonitor logs in over TLS"):
        values = SECURED | {"metrics": WATCHED["metrics"] | {"podMonitor": {"enabled": True}}}
        manifest = helm("template", values, "--show-only=templates/pod-monitor.yaml")[1]
        [endpoint] = server().call("POST", f"{monitors}?dryRun=All", manifest, "application/yaml")["spec"]["podMetricsEndpoints"]
        assert endpoint["basicAuth"] == {key: {"name": "prometheus", "key": key} for key in ["username", "password"]}
        assert endpoint["scheme"] == "https"
        assert endpoint["tlsConfig"] == {"ca": {"secret": {"name": "tls", "key": "ca.crt"}}, "serverName": DOMAIN}

    with t.case("an upgrade of the chart keeps the secret, restarts pods only for new properties, and refuses wrong values"):
        def state():
            secret = server().call("GET", f"{CORE}/secrets/ringlog-cluster")["data"]["secret"]
            return base64.b64decode(secret), server().call("GET", f"{APPS}/statefulsets/ringlog")["spec"]["template"]

        helm("install", SECURED | {"config": {}})
        secret, first = state()
        helm("upgrade", SECURED | {"replicas": 5}, "--no-hooks")  # no pod runs here
        same, second = state()
        assert len(secret) >= 32 and same == secret and second != first
        helm("upgrade", SECURED, "--no-hooks")
        assert state() == (secret, second)
        for values, why in [({"voters": 1}, "voters must stay 3"), ({"replicas": 2}, "at least voters"), ({"replica": 3}, "replica"),
                            ({"serviceAccount": {"annotations": {"a": "b"}}}, "needs serviceAccount.create")]:
            code, _, said = helm("upgrade", SECURED | values, check=False)
            assert code != 0 and why in said, said

    with t.case("the chart's pods form a cluster with TLS and logins; after the readiness probe, a restarted one is in sync"):
        helm("upgrade", WATCHED)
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

    chart_controllers.run(t, server, CHART)
    chart_updates.run(t, server, CHART)
    chart_scaling.run(t, image, server, CHART)


def rolling_update(image, server):
    tls = tls_secret(server.home / "pods", DOMAIN)
    for name, data in [("tls", tls), ("first", {"username": "admin", "password": PASSWORD}),
                       ("prometheus", {"username": "a", "password": "b\\c"})]:
        server.call("POST", f"{CORE}/secrets", {"metadata": {"name": name}, "stringData": data})
    names, wanted = wanted_pods(server)
    with Containers(image, names) as pods:
        for pod in pods:
            start(pod, wanted[pod.name], server)
        for pod in pods:
            await_readiness(pod, wanted[pod.name])
        client = pods[0]
        login = client.command_config(
            "security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=/etc/kafka/secrets/ca.crt",
            *FIRST_USER)

        def through(host):
            return ["-b", f"{host}:9092", *login]

        for pod in pods:
            # Without flags, the command uses the pod's own profile.
            pod.wait_for(lambda pod=pod: info(pod)["brokers"] == 3, "the other brokers")
        lines = round_trip(client, *through(DOMAIN))
        prometheus = {"Authorization": "Basic " + base64.b64encode(b"a:b\\c").decode()}
        assert get(client, 9644, "/metrics", "HTTPS") is None and 'topic="orders"' in get(client, 9644, "/metrics", "HTTPS", prometheus)
        assert "2000000" in client.ringlog("config", "describe", "--broker", "0", *through(DOMAIN))
        for pod in reversed(pods):
            pod.stop()
            missed = [f"without {pod.name}: {number}" for number in range(30)]
            other = next(other for other in pods if other is not pod)
            client.ringlog("produce", "orders", *through(f"{other.name}.{DOMAIN}"), input="\n".join(missed) + "\n")
            lines += missed
            await_readiness(pod.start(), wanted[pod.name])
            assert info(client, *through(f"{pod.name}.{DOMAIN}"))["under_replicated_partitions"] == 0
        assert read(client, len(lines), *through(DOMAIN)) == sorted(lines)


def switch_authentication_on(image, server, upgrade):
    names, wanted = wanted_pods(server)
    with Containers(image, names) as pods:
        for pod in pods:
            # Each pod is its own node, which forwards only the port of that pod's service.
            [port] = server.call("GET", f"{CORE}/services/{pod.name}")["spec"]["ports"]
            command([*pod.inside, "nft", "add table ip node; add chain ip node ports { type nat hook prerouting priority -100; }; "
                     f"add rule ip node ports tcp dport {port['nodePort']} redirect to :{port['targetPort']}"])
            start(pod, wanted[pod.name], server)
        for pod in pods:
            await_readiness(pod, wanted[pod.name])
        outside, client = ["-b", f"{pods[0].address}:31000"], Outside()
        pods[0].wait_for(lambda: info(client, *outside)["brokers"] == 3, "the other brokers")
        lines = round_trip(client, *outside)
        upgrade()
        wanted = wanted_pods(server)[1]
        (login := server.home / "login.properties").touch(0o600)
        login.write_text("\n".join(["security.protocol=SASL_PLAINTEXT", *FIRST_USER]))
        for ordinal, pod in reversed(list(enumerate(pods))):
            pod.stop()
            await_readiness(start(pod, wanted[pod.name], server), wanted[pod.name])
            assert ("user created from ringlog.first.user" in pod.said()) == (ordinal == 2), pod.said()
        assert read(client, len(lines), *outside, "--command-config", login) == lines
        assert info(client, *outside, "--command-config", login)["under_replicated_partitions"] == 0
        assert command([RINGLOG, "topic", "list", *outside], check=False)[0] == 1
        page = get(pods[0], 9644, "/metrics")
        assert "ringlog_topic_size_bytes{} " in page and "orders" not in page, "Prometheus needs totals, and may get no names without a login"


class Outside:
    """A client that cannot resolve the names of pods."""

    def ringlog(self, *arguments, input=None):
        return command([RINGLOG, *arguments], input=input and input.encode())[1]


def wanted_pods(server):
    """The host names of each pod, and the pods as the StatefulSet controller would make them."""
    wanted = server.call("GET", f"{APPS}/statefulsets/ringlog")["spec"]
    ordinals = range(wanted["replicas"])
    names = [f"ringlog-{ordinal}.{wanted['serviceName']}.shop.svc.cluster.local {DOMAIN}" for ordinal in ordinals]
    metadata = [wanted["template"]["metadata"] | {"name": f"ringlog-{at}", "namespace": "shop", "labels": {"apps.kubernetes.io/pod-index": str(at)}}
                for at in ordinals]
    return names, {one["name"]: {"metadata": one, "spec": wanted["template"]["spec"] | {"nodeName": f"node-of-{one['name']}"}} for one in metadata}
