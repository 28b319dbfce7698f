"""The part of a kubelet that the chart's pods need: their variables and files, and their readiness probe."""

import base64
import contextlib
import http.client
import re
import shutil
import ssl

from broker import TIMEOUT_SECONDS
from certificates import Certificates


def start(host, pod, server, container=None):
    """Runs a container of `pod` on `host`, by default its only one."""
    metadata, spec = pod["metadata"], pod["spec"]
    [container] = [container] if container else spec["containers"]

    def data(kind, name, source):
        found = server.find(f"/api/v1/namespaces/{metadata['namespace']}/{kind}/{name}")
        assert found or source.get("optional"), f"{metadata['name']} cannot start without {kind}/{name}"
        return {key: base64.b64decode(value).decode() if kind == "secrets" else value for key, value in (found or {}).get("data", {}).items()}

    def field(reference):
        if entry := re.fullmatch(r"metadata\.(\w+)\['(.*)'\]", reference["fieldPath"]):
            return metadata.get(entry[1], {}).get(entry[2], "")
        return {"metadata.name": metadata["name"], "status.hostIP": host.address, "spec.nodeName": spec.get("nodeName")}[reference["fieldPath"]]

    assert [container["image"]] == host.image.of_docker["RepoTags"]
    assert spec["securityContext"]["runAsUser"] == host.image.process["user"]["uid"]
    host.env = {}
    for variable in container.get("env", []):
        match variable:
            case {"valueFrom": {"fieldRef": reference}}:
                value = field(reference)
            case {"valueFrom": {"secretKeyRef": source}}:
                value = data("secrets", source["name"], source).get(source["key"])
            case _:
                value = expand(variable["value"], host.env)
        if value is not None:
            host.env[variable["name"]] = value
    mounts = {mount["name"]: mount for mount in container.get("volumeMounts", [])}
    for volume in spec["volumes"]:
        match volume:
            case {"secret": source}:
                files = data("secrets", source["secretName"], source)
            case {"configMap": source}:
                files = data("configmaps", source["name"], source)
            case {"downwardAPI": {"items": items}}:
                files = {item["path"]: field(item["fieldRef"]) for item in items}
            case {"projected": {"sources": sources}}:
                files = {}
                for source in (one["secret"] for one in sources):
                    entries = data("secrets", source["name"], source)
                    paths = {item["key"]: item["path"] for item in source.get("items", [])} or {key: key for key in entries}
                    files |= {paths[key]: content for key, content in entries.items() if key in paths}
            case _:
                continue
        if mount := mounts.get(volume["name"]):
            folder = host.root / mount["mountPath"].lstrip("/")
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
            for name, content in files.items():
                host.write(f"{mount['mountPath']}/{name}", content)
    assert container["securityContext"]["readOnlyRootFilesystem"]
    host.volumes = [mount["mountPath"] for mount in mounts.values() if not mount.get("readOnly")]
    return host.start(entry_point=[expand(word, host.env) for word in container.get("command", [])])


def expand(text, variables):
    """Kubernetes replaces $(NAME) if it knows the name, and $$ by $."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


def await_readiness(host, pod):
    [container] = pod["spec"]["containers"]
    probe = container["readinessProbe"]["httpGet"]
    [port] = [port["containerPort"] for port in container["ports"] if port["name"] == probe["port"]]
    host.wait_for(lambda: get(host, port, probe["path"], probe.get("scheme", "HTTP")) is not None, "its readiness probe")


def get(host, port, path, scheme="HTTP", headers=None):
    """The page, or None unless its status is 200. As a kubelet does, it accepts any certificate."""
    if scheme == "HTTPS":
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        connection = http.client.HTTPSConnection(host.address, port, timeout=TIMEOUT_SECONDS, context=tls)
    else:
        connection = http.client.HTTPConnection(host.address, port, TIMEOUT_SECONDS)
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request("GET", path, headers=headers or {})
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else None


def tls_secret(folder, domain):
    """The entries of a Secret with a certificate for the service `domain` and its pods."""
    folder.mkdir()
    Certificates(folder).issue("pods", "/CN=ringlog", f"DNS:{domain},DNS:*.{domain}")
    names = {"tls.key": "pods.key", "tls.crt": "pods.pem", "both.pem": "pods-both.pem", "ca.crt": "ca.pem"}
    return {key: (folder / name).read_text() for key, name in names.items()}
