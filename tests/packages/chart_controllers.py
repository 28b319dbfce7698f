"""The Helm chart with dedicated controllers, on a real API server."""

import json

NAMESPACE = "dedicated"
CORE, APPS = f"/api/v1/namespaces/{NAMESPACE}", f"/apis/apps/v1/namespaces/{NAMESPACE}"
VALUES = {"controllers": {"enabled": True, "nodeSelector": {"pool": "small"}}, "voters": 5, "tls": {"secretName": "tls"},
          "login": {"secretName": "first"}, "external": {"type": "NodePort", "firstNodePort": 32000}, "schemaRegistry": True}


def run(t, server, chart):
    def helm(verb, values, check=True):
        (server().home / "values.json").write_text(json.dumps(values))
        return server().helm(verb, "ringlog", chart, f"--namespace={NAMESPACE}", "--values", server().home / "values.json", "--no-hooks",
                             check=check)

    def properties(name):
        text = server().call("GET", f"{CORE}/configmaps/{name}")["data"]["server.properties"]
        return dict(line.split("=", 1) for line in text.splitlines())

    with t.case("dedicated controllers are the voters, no service of the brokers leads to them, and an upgrade cannot remove them"):
        server().ready().call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        helm("install", VALUES)
        of_broker, of_controller = properties("ringlog"), properties("ringlog-controller")
        assert (of_broker["process.roles"], of_controller["process.roles"]) == ("broker", "controller") and "listeners" not in of_controller
        voters = [f"{9000 + at}@ringlog-controller-{at}.ringlog-controller.{NAMESPACE}.svc.cluster.local:9093" for at in range(5)]
        assert of_broker["ringlog.store"] == of_controller["ringlog.store"] == "quorum://" + ",".join(voters)
        controllers = server().call("GET", f"{APPS}/statefulsets/ringlog-controller")["spec"]
        pod = controllers["template"]
        assert controllers["replicas"] == 5 and pod["spec"]["nodeSelector"] == {"pool": "small"}
        assert {"name": "KAFKA_NODE_ID", "value": "900$(POD_INDEX)"} in pod["spec"]["containers"][0]["env"]
        services = server().call("GET", f"{CORE}/services")["items"]
        leading = [one["metadata"]["name"] for one in services if one["spec"]["selector"].items() <= pod["metadata"]["labels"].items()]
        assert leading == [controllers["serviceName"]], leading
        helm("upgrade", VALUES)
        code, _, said = helm("upgrade", VALUES | {"controllers": {"enabled": False}, "replicas": 5}, check=False)
        assert code != 0 and "controllers.enabled must stay true" in said, said
        server().helm("uninstall", "ringlog", f"--namespace={NAMESPACE}")
