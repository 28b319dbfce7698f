"""A Kubernetes cluster with one real node, in namespaces of its own. It sees neither this machine's files nor its network."""

import json
import resource
import secrets
import shutil
from pathlib import Path

from certificates import Certificates
from isolation import Isolation
from suite import CACHE, command, wait_until

NODE, PODS, SERVICES = "10.77.0.1", "10.78.0.0/20", "10.79.0.0/20"
ENVIRONMENT = ["env", "-i", "PATH=/opt/kubernetes/bin:/usr/sbin:/usr/bin", "HOME=/lab"]
# No provisioner runs, and a released volume is not used again.
VOLUMES = 40
SANDBOX_IMAGE = "localhost/sandbox:1"
CONTAINERD = f"""version = 2
root = "/lab/containerd"
[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
restrict_oom_score_adj = true
sandbox_image = "{SANDBOX_IMAGE}"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "/lab/cni"
"""
# The times of the cache are those of Kubernetes' manual.
COREDNS = """. {
  kubernetes cluster.local {
    kubeconfig /lab/default.config lab
    ttl 30
  }
  cache 30
  loadbalance
}
"""
CNI = {"cniVersion": "0.4.0", "name": "lab", "plugins": [
    {"type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": PODS, "dataDir": "/lab/leases"}}]}
KUBELET = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "clusterDNS": [NODE], "clusterDomain": "cluster.local",
           "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
           "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock", "podLogsDir": "/lab/pods-logs",
           # It must leave the machine as it is, and run however full or old that is.
           "protectKernelDefaults": True, "oomScoreAdj": 0, "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
           "failSwapOn": False, "failCgroupV1": False, "localStorageCapacityIsolation": False, "imageGCHighThresholdPercent": 100,
           "evictionHard": {"memory.available": "1Mi"}}


class Lab:
    """Commands run in the folder `files`, which the lab sees as /lab. Call `close` in the end."""

    def __init__(self, home):
        self.folder, self.files, self.token = home / "node", home / "node/lab", secrets.token_hex(16)
        for name in ["cni", "logs", *(f"volumes/{number}" for number in range(VOLUMES))]:
            (self.files / name).mkdir(parents=True)
        Certificates(self.files).issue("api", "/CN=api", f"IP:{NODE}")
        for name, text in [("tokens.csv", f"{self.token},test,test,system:masters\n"), ("containerd.toml", CONTAINERD), ("Corefile", COREDNS),
                           ("cni/lab.conflist", json.dumps(CNI)), ("kubelet.json", json.dumps(KUBELET)), ("resolv.conf", f"nameserver {NODE}\n")]:
            (self.files / name).write_text(text)
        self._write_config("default")
        self.groups, mounts = make_groups(home.name)
        init = ["env", f"NODE_ADDRESS={NODE}", f"SERVICE_NETWORK={SERVICES}", "bash", Path(__file__).with_name("node.sh"),
                CACHE / "kubelet/root", mounts]
        self.isolation = Isolation(init, groups=self.groups, leaf="node", environment=ENVIRONMENT, folder=self.folder,
                                   log=self.files / "logs/init.txt")

    def ready(self):
        self.isolation.wait()
        self._start("containerd --config containerd.toml", "etcd --data-dir /run/etcd --unsafe-no-fsync",
                    f"kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address={NODE} --service-cluster-ip-range={SERVICES} "
                    "--tls-cert-file=api.pem --tls-private-key-file=api.key --token-auth-file=tokens.csv --service-account-issuer=lab "
                    "--service-account-key-file=api.pem --service-account-signing-key-file=api.key")
        self.until("kubectl get --raw /readyz", "the API server")
        alone = "--kubeconfig=default.config --leader-elect=false --secure-port=0"
        self._start(f"kube-controller-manager {alone} --use-service-account-credentials --root-ca-file=ca.pem", f"kube-scheduler {alone}",
                    f"kubelet --kubeconfig=default.config --config=kubelet.json --root-dir=/lab/kubelet --node-ip={NODE}",
                    f"kube-proxy --kubeconfig=default.config --cluster-cidr={PODS} --conntrack-max-per-core=0 --oom-score-adj=0", "coredns")
        self._add_volumes()
        self._add_sandbox_image()
        self.until("kubectl wait --for=condition=Ready node/node", "the node")
        return self

    def _start(self, *lines):
        for line in lines:
            self.run(f"setsid {line} </dev/null &>logs/{line.split()[0]}.txt &")

    def _write_config(self, namespace):
        cluster = {"server": f"https://{NODE}:6443", "certificate-authority": "/lab/ca.pem"}
        (self.files / f"{namespace}.config").touch(0o600)
        (self.files / f"{namespace}.config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "lab", "clusters": [{"name": "lab", "cluster": cluster}],
            "users": [{"name": "lab", "user": {"token": self.token}}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab", "namespace": namespace}}]}))

    def _add_volumes(self):
        on_node = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}
        volumes = [{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"disk-{number}"},
                    "spec": {"storageClassName": "disks", "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
                             "local": {"path": f"/lab/volumes/{number}"}, "nodeAffinity": on_node}} for number in range(VOLUMES)]
        kind = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
                "metadata": {"name": "disks", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
                "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True}
        self.run("kubectl create --filename -", input={"apiVersion": "v1", "kind": "List", "items": [kind, *volumes]})

    def _add_sandbox_image(self):
        """Each pod needs a process that holds its namespaces. The static BusyBox of the packages serves."""
        (image := self.files / "sandbox").mkdir()
        command(["tar", "-C", "/bin", "-cf", image / "layer.tar", "busybox"])
        digest = command(["sha256sum", image / "layer.tar"])[1].split()[0]
        architecture = command(["dpkg", "--print-architecture"])[1].strip()
        (image / "config.json").write_text(json.dumps({
            "os": "linux", "architecture": architecture, "config": {"Entrypoint": ["/busybox", "sleep", "86400"]},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
        (image / "manifest.json").write_text(json.dumps([{"Config": "config.json", "Layers": ["layer.tar"], "RepoTags": [SANDBOX_IMAGE]}]))
        self.run("tar -C sandbox -c layer.tar config.json manifest.json | ctr --namespace k8s.io images import -")

    def add_namespace(self, name):
        self._write_config(name)
        self.run(f"kubectl create namespace {name}; kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted")
        self.until("kubectl get serviceaccount default", "the account", name)

    def try_run(self, script, namespace="default", input=None):
        """Returns the exit code, the standard output and the errors."""
        line = [*self.isolation.entering(), f"KUBECONFIG=/lab/{namespace}.config", "bash", "-ec", f"cd /lab; {script}"]
        return command(line, input=input and json.dumps(input).encode(), timeout=900, check=False)

    def run(self, script, namespace="default", input=None):
        code, out, err = self.try_run(script, namespace, input)
        assert code == 0, f"{script} -> {code}: {(out + err).strip()[-800:]}"
        return out

    def until(self, script, what, namespace="default"):
        wait_until(lambda: self.try_run(script, namespace)[0] == 0, what, seconds=300, every=1)

    def as_client(self, line):
        """The command line of a program of this machine that uses the lab's network and name server."""
        return ["nsenter", f"--target={self.isolation.init}", "--net", "unshare", "--mount", "sh", "-ec",
                'mount --bind "$0" /etc/resolv.conf; exec "$@"', self.files / "resolv.conf", *line]

    def close(self):
        self.isolation.close()
        for group in self.groups:
            wait_until(lambda group=group: command(["find", group, "-depth", "-type", "d", "-delete"], check=False)[0] == 0, "the end of the pods")
        for name in ["logs", "pods-logs"]:
            if (self.files / name).exists():
                (self.files / name).rename(self.folder.parent / name)
        shutil.rmtree(self.folder)


def make_groups(name):
    """Makes a control group in each hierarchy, with a child `node`. Also returns the hierarchies' mounts."""
    mounts = command(["findmnt", "--raw", "--noheadings", "--types", "cgroup,cgroup2", "--output", "TARGET,FSTYPE,FS-OPTIONS"])[1].strip()
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    groups = []
    for target, kind, options in map(str.split, mounts.splitlines()):
        # In version 2, the group of this process has processes, and so passes no controllers on.
        parent = next(path for names, path in own.items() if names.split(",")[0] in options.split(",")) if kind == "cgroup" else ""
        groups.append(Path(target + parent) / name)
        for group in [groups[-1], groups[-1] / "node"]:
            group.mkdir()
            for setting in ["cpuset.cpus", "cpuset.mems"] if "cpuset" in options else []:
                (group / setting).write_text((group.parent / setting).read_text())
    return groups, mounts
