"""Delegation tokens on two brokers: Java's client, franz-go, and Kafka's DelegationTokenCommand."""

from broker import RINGLOG, TARGET, free_port, java
from cluster import STEADY, Cluster
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, plain
from suite import CACHE, command, wait_until
from wire import Wire, string

USERS = ["alice", "bob", "carol"]  # each with its name as password
MODULES = "org.apache.kafka.common.security"
TOPIC_AUTHORIZATION_FAILED = 29
CASES = ["a token acts for its owner", "tokens for other users need a permission", "owner and renewers change a token",
         "a removed token logs in nowhere", "a login ends with its token", "clients without a login have no tokens"]


# Kafka accepts an expired token until it has removed the token, and then closes the connection at once.
CHECK = {"delegation.token.expiry.check.interval.ms": "500"} if TARGET == "kafka" else {}


def settings():
    scram = {f"listener.name.clients.scram-sha-{bits}.sasl.jaas.config": f"{MODULES}.scram.ScramLoginModule required;" for bits in [256, 512]}
    users = " ".join(f'user_{user}="{user}"' for user in USERS)
    return {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.clients.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {users};", **scram,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:alice",
            "delegation.token.secret.key": "the same on all brokers", **CHECK}


def run(t):
    cluster = Cluster("quorum", nodes=2, settings={**STEADY, **settings()})
    t.keep(*cluster.nodes)
    addresses = []
    for node in cluster.nodes:
        address = f"127.0.0.1:{free_port()}"
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},CLIENTS://{address}"
        if TARGET == "kafka":
            node.settings["listeners"] += f",CONTROLLER://127.0.0.1:{node.controller_port}"
        addresses.append(address)
    with cluster:
        t.program(java("classes+clients-4.4.0", "Tokens", cluster[1].bootstrap, *addresses), label="Java:", expect=CASES)
        t.program([CACHE / "go/tokens", ",".join(addresses), "alice", "alice"], label="franz-go:", expect=["a token of each broker logs in on all"])
        tool(t, cluster, addresses)
        if TARGET == "ringlog":
            users(t, cluster, addresses)


def properties(node, name, mechanism, module, options):
    file = node.home / f"{name}.properties"
    file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config={MODULES}.{module} required {options};\n")
    return file


def tool(t, cluster, addresses):
    node = cluster[2]
    alice = properties(node, "alice", "PLAIN", "plain.PlainLoginModule", 'username="alice" password="alice"')

    def tokens(*arguments):
        return command(java("tools-4.3.1", "org.apache.kafka.tools.DelegationTokenCommand", "--bootstrap-server", addresses[1],
                            "--command-config", alice, *arguments))[1]

    with t.case("DelegationTokenCommand: create and expire"):
        made = tokens("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob")
        token, hmac = next(line.split()[:2] for line in made.splitlines() if "User:alice" in line)
        if TARGET == "ringlog":
            options = f'username="{token}" password="{hmac}" tokenauth="true"'
            listing = [RINGLOG, "topic", "list", "--bootstrap", addresses[1], "--command-config",
                       properties(node, "token", "SCRAM-SHA-512", "scram.ScramLoginModule", options)]
            assert "by-token" in command(listing)[1]
        assert "New expiry date" in tokens("--expire", "--expiry-time-period", "-1", "--hmac", hmac)
        if TARGET == "ringlog":
            wait_until(lambda: "invalid credentials" in command(listing, check=False)[2], "a refused login")

    if TARGET == "ringlog":
        with t.case("the log has the changes, and no secrets"):
            said = "".join(node.output() for node in cluster.nodes)
            lines = [line for line in said.splitlines() if token in line and "User:alice" in line]
            assert any("delegation token created" in line for line in lines) and len(lines) >= 2, lines
            assert hmac not in said


def users(t, cluster, addresses):
    with t.case("a deleted user logs in nowhere, and a new user of that name has none of its tokens"):
        command([RINGLOG, "user", "create", "dave", "--bootstrap", cluster.bootstrap], input=b"dave")
        dave = properties(cluster[1], "dave", "SCRAM-SHA-512", "scram.ScramLoginModule", 'username="dave" password="dave"')

        def logins(file=dave):
            listings = [[RINGLOG, "topic", "list", "--bootstrap", address, "--command-config", file] for address in addresses]
            return [command(listing, check=False) for listing in listings]

        wait_until(lambda: all(code == 0 for code, _, _ in logins()), "the user to log in at each broker")
        job = cluster[1].home / "job-of-dave.properties"
        command([RINGLOG, "token", "create", "--output", job, "--bootstrap", addresses[0], "--command-config", dave])
        wait_until(lambda: all(code == 0 for code, _, _ in logins(job)), "the token to log in at each broker")
        command([RINGLOG, "user", "delete", "dave", "--bootstrap", cluster.bootstrap])
        wait_until(lambda: all("invalid credentials" in said for _, _, said in logins()), "a refused login at each broker")
        command([RINGLOG, "user", "create", "dave", "--bootstrap", cluster.bootstrap], input=b"dave")
        wait_until(lambda: all(code == 0 for code, _, _ in logins()), "the new user to log in at each broker")
        assert all("invalid credentials" in said for _, _, said in logins(job))

    with t.case("a broker that is not the controller denies a change, and names the user"):
        follower = cluster.others(cluster.controller())[0]
        host, port = addresses[follower - 1].split(":")
        with Wire((host, int(port))) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            wire.call(SASL_AUTHENTICATE, 0, plain("bob", "bob"))
            assert wire.create_topic("by-bob-elsewhere") == TOPIC_AUTHORIZATION_FAILED
        words = ['principal="User:bob" host=127.0.0.1', 'operation="CREATE"', 'resource="by-bob-elsewhere"']
        wait_until(lambda: any(all(word in line for word in words) for line in cluster[follower].output().splitlines()), f"a line with {words}")
