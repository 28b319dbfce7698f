"""The API server of Kubernetes with its etcd, on loopback. Without nodes it stores objects, and runs nothing."""

import contextlib
import http.client
import json
import secrets
import ssl
import subprocess

import evidence
from broker import TIMEOUT_SECONDS, free_port
from certificates import Certificates
from conda_forge import tool
from suite import command, wait_until


class ApiServer:
    def __init__(self, home):
        program = tool("kube-apiserver")
        home.mkdir()
        self.home, self.port, self.token, self.processes = home, free_port(), secrets.token_hex(16), []
        Certificates(home).issue("server", "/CN=api", "IP:127.0.0.1")
        (home / "tokens.csv").write_text(f"{self.token},test,test,system:masters\n")
        store, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        # Beside suites that fill the disk's queue, a sync can take longer than etcd lets a request wait.
        self._spawn("etcd", "etcd", "--data-dir=store", "--unsafe-no-fsync", f"--listen-client-urls={store}", f"--advertise-client-urls={store}",
                    f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        self._spawn("api", program, f"--etcd-servers={store}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                    f"--secure-port={self.port}", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
                    "--tls-cert-file=server.pem", "--tls-private-key-file=server.key", "--token-auth-file=tokens.csv",
                    "--service-account-key-file=server.pem", "--service-account-signing-key-file=server.key", "--service-account-issuer=test",
                    "--feature-gates=PodTopologyLabelsAdmission=true")  # the default from 1.35 on
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(home / "ca.pem")}
        (home / "config").touch(0o600)
        (home / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test", "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))

    def _spawn(self, name, *line):
        with open(self.home / f"{name}.txt", "wb") as log:
            self.processes.append(subprocess.Popen(line, cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def ready(self):
        def answers():
            assert all(process.poll() is None for process in self.processes), (self.home / "api.txt").read_text()[-1500:]
            with contextlib.suppress(OSError):
                return self._ask("GET", "/readyz")[0].status == 200

        wait_until(answers, "the API server", every=0.2)
        return self

    def start_controllers(self):
        """Each controller has its own service account, as in a real cluster: admission policies see its name."""
        if (self.home / "controllers.txt").exists():
            return
        self._spawn("controllers", tool("kube-controller-manager"), "--kubeconfig=config", "--leader-elect=false", "--secure-port=0",
                    "--controllers=statefulset,job,serviceaccount,garbagecollector", "--use-service-account-credentials")

    def _ask(self, method, path, body=None, kind="application/json"):
        trust = ssl.create_default_context(cafile=self.home / "ca.pem")
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS, context=trust)) as connection:
            connection.request(method, path, body, {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            answer = connection.getresponse()
            return answer, answer.read()

    def call(self, method, path, body=None, kind="application/json"):
        """A warning is a failure, too: it names unknown fields, and pods that the namespace's policy would refuse."""
        answer, text = self._ask(method, path, json.dumps(body) if isinstance(body, dict) else body, kind)
        assert answer.status in (200, 201, 202) and not answer.getheader("Warning"), f"{path}: {answer.getheader('Warning') or text}"
        return json.loads(text)

    def find(self, path):
        """The object, or None if it does not exist."""
        answer, text = self._ask("GET", path)
        assert answer.status in (200, 404), f"{path}: {text}"
        return json.loads(text) if answer.status == 200 else None

    def patch(self, path, body):
        return self.call("PATCH", path, body, "application/merge-patch+json")

    def helm(self, *arguments, check=True):
        """Helm gets no variable of the user's, so it knows no other cluster."""
        return command(["env", "-i", f"HOME={self.home}", f"KUBECONFIG={self.home}/config", tool("helm"), *arguments], check=check)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        evidence.set_aside(self.home)
