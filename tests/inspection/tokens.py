"""`ringlog token`."""

import re

from broker import RINGLOG, Broker, free_port
from shell import MODULES, Shell
from suite import command, wait_until
from transactions import ms

HOUR_MS = 3_600_000


def run(t, cluster, admin, users):
    alice, bob, carol = users["alice"], users["bob"], users["carol"]
    file = cluster[1].home / "job.properties"
    job = Shell(alice.bootstrap, file)

    with t.case("a refused token leaves no file"):
        assert "require authentication" in admin.refused("token create --output", file)
        assert "CREATE_TOKENS" in bob.refused("token create --owner User:alice --output", file)
        assert "expected User:NAME" in alice.refused("token create --renewer bob --output", file, code=2)
        assert not file.exists() and alice.json("token list") == []

    with t.case("on a PLAINTEXT listener, the token commands tell the cause and the remedy"):
        for action in ["list", "renew some-id", "expire --yes some-id"]:
            said = admin.refused(f"token {action}")
            assert "PLAINTEXT listener" in said and "--profile or --command-config" in said, said

    with t.case("token create writes a private login that works, prints no secret, and agrees with kafka-delegation-tokens"):
        made = alice.json("token create --renewer User:bob --max-lifetime 2d --output", file)
        token, hmac = made["token_id"], re.search(r'password="(.+)"', file.read_text())[1]
        assert file.stat().st_mode & 0o777 == 0o600
        assert ms(made["renewable_until"]) - ms(made["issued"]) == 48 * HOUR_MS, made
        for address in alice.bootstrap.split(","):
            wait_until(lambda address=address: "orders" in Shell(address, file).run("topic list")[1], "the token to log in at each broker")
        if t.pace != "quick":
            assert "orders" in job.kafka("TopicCommand", "--list")
        told = alice.kafka("DelegationTokenCommand", "--describe --owner-principal User:alice")
        assert [token, hmac, "User:alice", "User:alice", "[User:bob]"] in [line.split()[:5] for line in told.splitlines()], told
        assert [made[name] for name in ["owner", "requester", "renewers"]] == ["User:alice", "User:alice", ["User:bob"]], made
        assert "orders" in command([RINGLOG, "topic", "list", "--profile", file])[1]
        assert alice.json("token list") == bob.json("token list --owner User:alice") == [made]
        assert carol.json("token list") == bob.json("token list --owner User:bob") == []
        assert hmac not in alice.text("token list") + alice.text("token list --json")
        assert "File exists" in alice.refused("token create --output", file)
        assert hmac in file.read_text() and len(alice.json("token list")) == 1

    with t.case("a renewer renews and expires a token by its id"):
        assert "no such token" in carol.refused("token renew", token)
        shortened = bob.json("token expire --after 1h --yes", token)["expires"]
        renewed = bob.json("token renew --for 3h", token)["expires"]
        assert ms(shortened) + 2 * HOUR_MS <= ms(renewed) < ms(made["expires"]), (shortened, renewed, made)
        wait_until(lambda: alice.json("token list")[0]["expires"] == renewed, "the new expiry")
        assert f"token {token} expired at " in bob.text("token expire --yes", token)
        wait_until(lambda: "invalid credentials" in job.run("topic list")[2], "a refused login")
        wait_until(lambda: alice.json("token list") == [], "the removal")


def mechanisms(t):
    secured = f"127.0.0.1:{free_port()}"
    broker = Broker({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
                     "inter.broker.listener.name": "PLAINTEXT",
                     "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
                     "listener.name.clients.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required user_alice="alice";',
                     "delegation.token.secret.key": "a key for this test"})
    broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},CLIENTS://{secured}"
    t.keep(broker)
    with broker, t.case("token create names a mechanism that the listener enables, unless --mechanism names another"):
        alice = Shell.of_user(secured, "alice", broker.home)
        learnt, chosen = broker.home / "learnt.properties", broker.home / "chosen.properties"
        alice.json("token create --output", learnt)
        assert "sasl.mechanism=SCRAM-SHA-256" in learnt.read_text()
        wait_until(lambda: Shell(secured, learnt).run("topic list")[0] == 0, "the token to log in")
        alice.json("token create --mechanism SCRAM-SHA-512 --output", chosen)
        assert "sasl.mechanism=SCRAM-SHA-512" in chosen.read_text()
