"""A broker joins with other settings than the rest of its cluster."""

from broker import RINGLOG
from cluster import STEADY, Cluster
from majority import ringlog
from suite import command, wait_until

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
KEYS = ["the-key-of-most-brokers", "the-key-of-one-broker"]


def differences(node):
    found = {}
    for row in ringlog(node, "config", "diff"):
        found.setdefault(row["setting"], []).append((row["value"], row["brokers"]))
    return found


def run(t):
    common = {"min.insync.replicas": "2", "allow.everyone.if.no.acl.found": "true", "delegation.token.secret.key": KEYS[0],
              "ringlog.cluster.secret": "known only to these three brokers", "ringlog.authorizer.required": "false"}
    cluster = Cluster("quorum", name="misconfigured", settings={**STEADY, **common, "log.retention.hours": "1"})
    t.keep(*cluster.nodes)
    first, odd = cluster[1], cluster[3]
    try:
        with t.case("quorum: `config diff`, `cluster health` and the log name a broker with other settings, and no secret"):
            cluster[2].settings["log.retention.ms"] = "3600000"  # the same time
            odd.settings |= {"min.insync.replicas": "1", "log.retention.hours": "2", "authorizer.class.name": AUTHORIZER,
                             "delegation.token.secret.key": KEYS[1], "log.segment.bytes": "50000000"}
            cluster.start()
            expected = {
                "authorizer.class.name": [(AUTHORIZER, [3]), (None, [1, 2])],
                "delegation.token.secret.key": [("(secret 1)", [3]), ("(secret 2)", [1, 2])],
                "log.retention.ms": [("7200000", [3]), ("3600000", [1, 2])],
                "min.insync.replicas": [("1", [3]), ("2", [1, 2])],
            }
            assert differences(first) == differences(odd) == expected, differences(first)
            health = ringlog(first, "cluster", "health", "--wait", "1m")
            assert [note["setting"] for note in health["notes"]] == list(expected), health
            message = "min.insync.replicas is 1 on broker 3; 2 on brokers 1, 2"
            assert health["notes"][-1]["message"] == message, health
            for node in cluster.nodes:
                wait_until(lambda node=node: message in node.output(), f"broker {node.id} to log the difference")
                stored = b"".join(path.read_bytes() for path in (node.data_dir / "__cluster_metadata-0").glob("*.log"))
                assert b"ringlog.settings=" in stored and not any(key.encode() in stored or key in node.output() for key in KEYS)

        with t.case("quorum: values that are set at runtime count, and a broker that is down does not"):
            ringlog(first, "config", "set", "--broker", "default", "log.retention.ms=5000000")
            ringlog(first, "config", "set", "--broker", "2", "message.max.bytes=2000000")
            wait_until(lambda: "message.max.bytes" in differences(first), "the override of broker 2")
            assert "log.retention.ms" not in differences(first)
            odd.stop()
            wait_until(lambda: list(differences(first)) == ["message.max.bytes"], "only the override to differ")

        with t.case("quorum: the settings and the metadata log need their ACLs"):
            odd.start()
            ringlog(odd, "acl", "add", "--allow-principal", "User:ANONYMOUS", "--operation", "describe", "--cluster")
            for words in [["config", "diff"], ["cluster", "log"]]:
                code, out, err = command([RINGLOG, *words, "--bootstrap", odd.bootstrap], check=False)
                assert code == 1 and not out and "CLUSTER_AUTHORIZATION_FAILED" in err, (words, code, out, err)

        with t.case("quorum: a broker without an authorizer does not start while the others enforce ACLs, unless a property says so"):
            cluster[2].settings["authorizer.class.name"] = AUTHORIZER
            cluster[2].restart()
            first.stop()
            code, _, said = command([*first.ringlog_command(), "--set", "ringlog.authorizer.required=true"], check=False)
            assert code == 1 and "[2, 3] enforce ACLs" in said and AUTHORIZER in said, said
            first.start()
    finally:
        cluster.remove()
