"""Tests `ringlog cluster check` on three brokers that have only the properties of the README, and on the same with SASL_SSL."""

import json

import secured
from broker import RINGLOG, StartFailed
from certificates import Certificates
from cluster import STEADY, Cluster
from suite import command, wait_until

PASSED, FAILED, UNKNOWN = 0, 3, 4
# The checks that the machine of a test, and a cluster without racks or security, can pass.
BASIC = ["health", "quorum", "settings", "replicas", "guarantees", "restarts"]


class Operator:
    def __init__(self, cluster, *flags):
        self.flags = ["--bootstrap", cluster.bootstrap, *flags]

    def run(self, *words, **options):
        return command([RINGLOG, *words, *self.flags], **options)

    def check(self, *words):
        """The exit code, and the outcome of each check by its name."""
        code, out, err = self.run("cluster", "check", *words, "--json", check=False)
        assert code in {PASSED, FAILED, UNKNOWN}, err
        return code, {outcome["check"]: outcome for outcome in json.loads(out)["checks"]}

    def changes(self):
        """The records of the metadata log, without those that brokers write by themselves at any time."""
        records = map(json.loads, self.run("cluster", "log", "--last", "1000", "--json")[1].splitlines())
        return [record for record in records if record["kind"].startswith(("Topic", "RemoveTopic", "Config", "ClientQuota", "AccessControl"))]

    def assert_passes(self, *checks):
        code, outcomes = self.check(*checks)
        assert (code, statuses(outcomes)) == (PASSED, dict.fromkeys(checks, "passed")), outcomes

    def await_findings(self, expected, *checks):
        """A change of a config reaches the brokers one by one."""
        wait_until(lambda: findings(self.check(*checks)[1]) == expected, f"the findings {expected}")


def statuses(outcomes):
    return {name: outcome["status"] for name, outcome in outcomes.items()}


def findings(outcomes, kind="findings"):
    return {finding["code"]: finding["subjects"] for outcome in outcomes.values() for finding in outcome[kind]}


def three_brokers(t, name):
    cluster = Cluster("quorum", name=name)
    for node in cluster.nodes:
        node.settings = dict(STEADY)
    t.keep(*cluster.nodes)
    return cluster


def on_each_broker(subject):
    return [f"{subject} on broker {number}" for number in [1, 2, 3]]


def with_defaults(t):
    with three_brokers(t, "defaults") as cluster:
        operator = Operator(cluster)
        with t.case("cluster check: three brokers with their defaults have the replicas and the guarantees"):
            operator.run("topic", "create", "orders")
            operator.run("produce", "orders", input=b"first\n")
            operator.run("consume", "orders", "--from", "earliest", "--to-end", "--group", "billing")
            operator.run("cluster", "health", "--wait", "2m")
            operator.assert_passes(*BASIC)

        with t.case("cluster check: an open cluster fails, each finding has a remedy, and nothing changes"):
            before = operator.changes()
            code, outcomes = operator.check("--except", "machines,disks")
            failed = {name for name, status in statuses(outcomes).items() if status == "failed"}
            assert (code, failed) == (FAILED, {"zones", "authentication", "encryption", "authorization", "quotas"}), outcomes
            assert outcomes["backup"]["status"] == "skipped" and not findings(outcomes, "unknowns"), outcomes
            code, text, _ = operator.run("cluster", "check", "--except", "machines,disks", check=False)
            assert code == FAILED and text.count("\n  to do: ") == len(findings(outcomes)), text
            assert before and operator.changes() == before
            operator.run("quota", "set", "--default-user", "producer_byte_rate=10MB")
            operator.await_findings({}, "quotas")

        with t.case("cluster check: weak topics and weak defaults are named, and the remedies end the findings"):
            operator.run("topic", "create", "single", "--replication-factor", "1")
            weak = ["min.insync.replicas=1", "unclean.leader.election.enable=true", "ringlog.durability=page-cache"]
            operator.run("config", "set", "--topic", "orders", *weak)
            operator.await_findings({"few_replicas": ["single"], "one_copy_acknowledged": ["orders", "single"], "unclean_elections": ["orders"],
                                     "not_fsynced": ["orders"]}, "replicas", "guarantees")
            assert "offline_partitions" in findings(operator.check("restarts")[1])
            operator.run("config", "unset", "--topic", "orders", *(setting.split("=")[0] for setting in weak))
            operator.run("reassign", "--topic", "single", "--replication-factor", "3", "--execute")
            operator.await_findings({}, "replicas", "guarantees", "restarts")
            operator.run("config", "set", "--broker", "2", "ringlog.durability=page-cache")
            expected = ["ringlog.durability=page-cache on broker 2"]
            wait_until(lambda: findings(operator.check("guarantees")[1]).get("weak_defaults") == expected, "the default of broker 2")
            operator.run("config", "unset", "--broker", "2", "ringlog.durability")
            operator.await_findings({}, "guarantees", "settings")

        with t.case("cluster check: while a broker is down, the checks that need it are unknown"):
            cluster[3].stop()
            code, outcomes = operator.check("replicas", "guarantees", "quotas")
            assert (code, statuses(outcomes)) == (UNKNOWN, {"replicas": "unknown", "guarantees": "unknown", "quotas": "passed"}), outcomes
            assert findings(outcomes, "unknowns") == {"no_answer": ["broker 3"]}, outcomes


def with_sasl_ssl(t):
    cluster = three_brokers(t, "sasl-ssl")
    folder = cluster[1].home
    Certificates(folder).issue("broker", "/CN=broker", "IP:127.0.0.1")
    for node in cluster.nodes:
        node.settings |= {
            "listeners": f"SASL_SSL://{node.bootstrap}", "sasl.enabled.mechanisms": secured.MECHANISM,
            "ringlog.first.user": "admin", "ringlog.first.user.password": secured.PASSWORD,
            "ssl.keystore.type": "PEM", "ssl.keystore.location": folder / "broker-both.pem",
            "ssl.truststore.type": "PEM", "ssl.truststore.location": folder / "ca.pem"}
    admin, auditor = (Operator(cluster, "--command-config", secured.login(folder, name)) for name in ["admin", "auditor"])

    def restart(settings):
        cluster.kill_all()
        for node in cluster.nodes:
            node.settings |= settings
        cluster.start_all()
        wait_until(lambda: admin.run("cluster", "health", check=False)[0] == 0, "a healthy cluster")

    try:
        with t.case("cluster check: SASL_SSL listeners need only the secret for a start, and then authenticate and encrypt"):
            try:
                cluster[1].start()
                raise AssertionError("a quorum has started with SASL between its brokers, and without the secret")
            except StartFailed as refusal:
                assert "ringlog.cluster.secret" in str(refusal), refusal
            restart({"ringlog.cluster.secret": "0123456789abcdef" * 2})
            admin.assert_passes("authentication", "encryption")
            assert findings(admin.check("authorization")[1]) == {"no_authorizer": ["broker 1", "broker 2", "broker 3"]}

        with t.case("cluster check: an ACL for everybody and a property that opens a port are findings"):
            restart(secured.AUTHORIZER | {"super.users": "User:admin", "ringlog.cluster.secret.required": "false"})
            admin.assert_passes("authorization")
            assert findings(admin.check("authentication")[1]) == {"open_ports": on_each_broker("ringlog.cluster.secret.required=false")}
            admin.run("acl", "add", "--allow-principal", "User:*", "--operation", "read", "--topic", "payments")
            admin.await_findings({"open_acls": ["topic payments"]}, "authorization")

        with t.case("cluster check: a check passes only for a user who sees all of its facts"):
            admin.run("topic", "create", "orders")
            admin.run("user", "create", "auditor", "--mechanism", secured.MECHANISM, input=secured.PASSWORD.encode())
            wait_until(lambda: auditor.run("cluster", "info", check=False)[0] == 0, "the new user")
            outcomes = auditor.check()[1]
            assert set(statuses(outcomes).values()) <= {"unknown", "failed"}, outcomes

            allow = ["acl", "add", "--allow-principal", "User:auditor", "--operation", "describe", "--operation", "describe-configs"]
            admin.run(*allow, "--cluster")
            wait_until(lambda: auditor.check("encryption")[0] == PASSED, "the ACLs on the cluster")
            code, outcomes = auditor.check("replicas", "guarantees")
            assert (code, findings(outcomes, "unknowns")) == (UNKNOWN, {"not_permitted": ["some topics"]}), outcomes
            admin.run(*allow, "--topic", "*")
            wait_until(lambda: auditor.check(*BASIC)[0] == PASSED, "the ACLs on the topics")
    finally:
        cluster.remove()


def run(t):
    with_defaults(t)
    with_sasl_ssl(t)
