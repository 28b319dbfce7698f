"""The commands with which an operator looks at a cluster, on three brokers with authentication and authorization. Kafka's tools must agree."""

import sys
from pathlib import Path

from broker import TARGET, free_port
from cluster import STEADY, Cluster
from suite import Skip

sys.path.append(str(Path(__file__).resolve().parent))

import answers
import figures
import screens
import tokens
import transactions
import verdicts
from shell import MODULES, Shell

USERS = " ".join(f'user_{user}="{user}"' for user in ["alice", "bob", "carol"])
SETTINGS = {**STEADY, "offsets.topic.num.partitions": "6", "transaction.state.log.num.partitions": "3",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.clients.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {USERS};",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:alice",
            "delegation.token.secret.key": "the same on all brokers"}


def run(t):
    if TARGET == "kafka":
        with t.case("commands"):
            raise Skip("only ringlog has these commands")
        return
    cluster = Cluster("quorum", settings=SETTINGS)
    t.keep(*cluster.nodes)
    secured = [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
    for node, address in zip(cluster.nodes, secured, strict=True):
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},CLIENTS://{address}"
    with cluster:
        admin = Shell(cluster.bootstrap)
        users = {name: Shell.of_user(",".join(secured), name, cluster[1].home) for name in ["alice", "bob", "carol"]}
        figures.run(t, cluster, admin)
        screens.run(t, admin)
        transactions.coordinated(t, cluster, admin)
        tokens.run(t, cluster, admin, users)
        answers.run(t, cluster, admin, users["carol"])
        verdicts.run(t, cluster, admin, users["bob"])
    transactions.hanging(t)
    tokens.mechanisms(t)
