"""Upgrades of the chart under the StatefulSet controller of Kubernetes. No pod runs: the test reports their states, as a kubelet would."""

import json
from pathlib import Path

from suite import wait_until

CORE, SET = "/api/v1/namespaces/depot", "/apis/apps/v1/namespaces/depot/statefulsets/ringlog"
ALL = [0, 1, 2]
RESTART = {"spec": {"updateStrategy": {"type": "RollingUpdate"},
                    "template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}}}
ACCEPTED = "the restart is accepted"
# git archive --format=tgz bf762b75:deploy/helm
RELEASED = Path(__file__).with_name("ringlog-0.3.0.tgz")


class Release:
    def __init__(self, server, chart):
        self._server, self.chart = server, chart

    @property
    def server(self):
        """Asked in each case, so that each is skipped on a machine without Kubernetes."""
        return self._server()

    def helm(self, verb, *settings, chart=None, flags=(), check=True):
        flags = [*flags, *(flag for setting in settings for flag in ["--set", setting])]
        # This flag also withholds the defaults of new values from a release of an earlier chart.
        reuse = ["--reuse-values"] if verb == "upgrade" else []
        return self.server.helm(verb, "ringlog", chart or self.chart, "--namespace=depot", *reuse, *flags, check=check)

    def refusal(self, *settings):
        code, _, said = self.helm("upgrade", *settings, check=False)
        assert code != 0, settings
        return said

    def pod(self, ordinal, other_than=None):
        def found():
            pod = self.server.find(f"{CORE}/pods/ringlog-{ordinal}")
            return pod and pod["metadata"]["uid"] != other_than and pod

        return wait_until(found, f"a new pod ringlog-{ordinal}")

    def uids(self):
        return [self.pod(ordinal)["metadata"]["uid"] for ordinal in ALL]

    def report(self, ordinal, ready, phase="Running"):
        self.pod(ordinal)
        status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}]}
        self.server.patch(f"{CORE}/pods/ringlog-{ordinal}/status", {"status": status})

    def await_status(self, **wanted):
        def reached():
            found = self.server.call("GET", SET)
            wanted["observedGeneration"] = found["metadata"]["generation"]
            return all(found["status"].get(key, 0) == value for key, value in wanted.items())

        wait_until(reached, f"the status {wanted}")

    def roll(self, before, ordinals):
        """The controller replaces these pods in turn, each after the one before has become ready."""
        for ordinal in ordinals:
            self.pod(ordinal, other_than=before[ordinal])
            assert [self.uids()[later] for later in ordinals if later < ordinal] == [before[later] for later in ordinals if later < ordinal]
            self.report(ordinal, True)
        self.await_status(readyReplicas=3, updatedReplicas=3)
        self.await_verdict(ACCEPTED)

    def await_verdict(self, text):
        """The policy's answer to the dry run of a restart. The policy sees the states of pods with a delay."""
        def verdict():
            try:
                self.server.patch(f"{SET}?dryRun=All", RESTART)
            except AssertionError as rejection:
                return str(rejection)
            return ACCEPTED

        wait_until(lambda: text in verdict(), text)

    def await_denial(self, ordinal, waits_for):
        def is_reported():
            messages = [event["message"] for event in self.server.call("GET", f"{CORE}/events")["items"]]
            return any(f"would stop ringlog-{ordinal} while ringlog-{waits_for} is not ready" in said for said in messages)

        wait_until(is_reported, "the event of a denied deletion", every=0.2)


def run(t, server, chart):
    release = Release(server, chart)

    with t.case("a release of the chart of 0.3.0 is upgraded, but not while a broker is down"):
        server().start_controllers()
        server().call("POST", "/api/v1/namespaces", {"metadata": {"name": "depot"}})
        server().call("POST", "/apis/storage.k8s.io/v1/storageclasses",
                      {"metadata": {"name": "growing"}, "provisioner": "example.org/none", "allowVolumeExpansion": True})
        wait_until(lambda: server().find(f"{CORE}/serviceaccounts/default"), "the controllers", every=0.2)
        release.helm("install", "storage.className=growing", chart=RELEASED)
        before = release.uids()
        for ordinal in ALL:
            release.report(ordinal, ordinal != 0)
        said = release.refusal("podLabels.round=first")
        assert "these are not ready: ringlog-0." in said and "--namespace depot delete pod --wait=false ringlog-0\n" in said, said
        assert release.uids() == before
        release.report(0, True)
        release.helm("upgrade", "podLabels.round=first", "admissionPolicy=true")
        release.roll(before, [2, 1, 0])

    with t.case("an upgrade repairs a broker that is down, by the steps in the chart's refusal"):
        before = release.uids()
        release.report(1, False)
        release.helm("upgrade")  # restarts no broker
        release.helm("upgrade", "podLabels.round=second", "updateStrategy=OnDelete")
        assert "not ready: ringlog-1." in release.refusal("updateStrategy=RollingUpdate")
        server().call("DELETE", f"{CORE}/pods/ringlog-1")
        assert release.pod(1, other_than=before[1])["metadata"]["labels"]["round"] == "second"
        release.report(1, True)
        release.await_verdict(ACCEPTED)
        assert release.uids()[::2] == before[::2]
        release.helm("upgrade", "updateStrategy=RollingUpdate")
        release.roll(before, [2, 0])

    with t.case("a rolling update pauses when a broker fails meanwhile, and continues when it is back"):
        before = release.uids()
        release.helm("upgrade", "podLabels.round=third")
        release.pod(2, other_than=before[2])
        release.report(0, False)
        release.await_verdict("while ringlog-0 is not ready")
        release.report(2, True)
        release.await_denial(1, waits_for=0)
        assert release.uids()[:2] == before[:2]
        release.report(0, True)
        release.roll(before, [1, 0])

    with t.case("after a loss of all pods, all are created again before any is ready"):
        before = release.uids()
        for ordinal in ALL:
            release.report(ordinal, False, phase="Failed")
        for ordinal in ALL:
            release.pod(ordinal, other_than=before[ordinal])
        for ordinal in ALL:
            release.report(ordinal, True)
        release.await_status(readyReplicas=3)

    with t.case("volumes grow by the commands in the chart's refusal, and no broker restarts"):
        before, claims = release.uids(), [f"data-ringlog-{ordinal}" for ordinal in ALL]
        for setting, why in [("storage.size=100G", "at least 100Gi"), ("storage.className=other", 'must stay "growing"'),
                             ("tls.secretName=tls", "restart all of them at once")]:
            assert why in release.refusal(setting), setting
        release.helm("upgrade", "storage.size=102400Mi")
        patch, said = {"spec": {"resources": {"requests": {"storage": "1Ti"}}}}, release.refusal("storage.size=1Ti")
        assert f"--namespace depot patch pvc {' '.join(claims)} --patch '{json.dumps(patch, separators=',:')}'\n" in said, said
        assert "--namespace depot delete statefulset ringlog --cascade=orphan" in said, said
        for claim in claims:
            server().patch(f"{CORE}/persistentvolumeclaims/{claim}/status", {"status": {"phase": "Bound"}})
            server().patch(f"{CORE}/persistentvolumeclaims/{claim}", patch)
        server().call("DELETE", f"{SET}?propagationPolicy=Orphan")
        wait_until(lambda: not server().find(SET), "the deletion of the stateful set", every=0.2)
        assert "voters must stay 3" in release.refusal("storage.size=1Ti", "voters=1")
        release.helm("upgrade", "storage.size=1Ti")
        release.await_status(readyReplicas=3, updatedReplicas=3)
        assert release.uids() == before

    with t.case("new brokers restart no other, the policy lets a failed one be removed during an update, and its volume stays"):
        before = release.uids()
        release.helm("upgrade", "replicas=5", flags=["--no-hooks"])  # no pod runs here
        release.report(3, False)
        release.report(4, True)
        release.await_status(readyReplicas=4, updatedReplicas=5)
        release.await_verdict("would stop ringlog-4 while ringlog-3 is not ready")
        assert release.uids() == before
        # The ConfigMap of 0.3.0 does not tell the job that brokers are being removed.
        server().patch(f"{CORE}/configmaps/ringlog", {"data": {"replicas": None}})
        assert "The stateful set had 5 replicas" in release.helm("upgrade", "replicas=3", flags=["--dry-run=server"])[1]
        assert "0.3.0 cannot decommission" in release.refusal("replicas=3", "image.tag=0.3.0")
        release.helm("upgrade", "replicas=3", "podLabels.round=smaller", flags=["--no-hooks"])
        release.roll(before, [2, 1, 0])
        assert server().find(f"{CORE}/persistentvolumeclaims/data-ringlog-4")

    with t.case("an update that bypasses Helm, as by Argo CD or kubectl rollout restart, is rejected unless it replaces the failed pod first"):
        before = release.uids()
        release.report(1, False)
        release.await_verdict("would stop ringlog-2 while ringlog-1 is not ready")
        release.report(1, True)
        release.report(2, False)
        release.await_verdict(ACCEPTED)
        server().patch(SET, RESTART)
        release.roll(before, [2, 1, 0])

    with t.case("an extra volume with the name tls is not taken for a switch of TLS"):
        before = release.uids()
        release.helm("upgrade", "extraVolumes[0].name=tls", "extraVolumes[0].secret.secretName=own")
        release.roll(before, [2, 1, 0])
        release.helm("upgrade", "podLabels.round=fourth", flags=["--dry-run=server"])

    with t.case("the policy holds up no removal of all brokers"):
        release.report(0, False)
        release.report(2, False)
        server().patch(f"{SET}/scale", {"spec": {"replicas": 0}})
        release.await_status(replicas=0)
