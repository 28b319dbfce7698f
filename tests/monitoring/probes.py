"""`ringlog probe`, /in-sync and `cluster may-stop`: a rolling update must wait for replicas that catch up, and for no others."""

import json

from broker import RINGLOG
from suite import command, wait_until

TOPIC = "behind"
# A throttle lets at least one batch pass, of up to a megabyte.
RECORDS = (b"x" * 100_000 + b"\n") * 250
PASSWORD = "of prometheus"


def probe(broker, question, *more):
    """The exit code, and all that it printed."""
    code, out, err = command([RINGLOG, "probe", question, "--admin", f"127.0.0.1:{broker.admin_port}", "--timeout-ms", 150_000, *more],
                             check=False)
    assert code in {0, 1} and not (err if code == 0 else out), (code, out, err)
    return code, out + err


def await_verdict(broker, code, text, *more):
    def is_given():
        found, said = probe(broker, "in-sync", *more)
        assert TOPIC not in said, f"an open probe names a topic: {said}"
        return found == code and text in said

    wait_until(is_given, f"exit code {code} and {text!r}")


def in_sync(t, cluster):
    def ringlog(*words, **more):
        return command([RINGLOG, *words, "--bootstrap", cluster.bootstrap], **more)

    def stop_costs(node, *more):
        """The exit code of `may-stop`, and what it says of the topic."""
        code, out, _ = ringlog("cluster", "may-stop", node.id, "--json", *more, check=False)
        return code, [(cost["code"], cost["temporary"]) for cost in json.loads(out)["costs"] if f"{TOPIC}-0" in cost["partitions"]]

    cluster.create_topic(TOPIC, partitions=1, replicas=2)
    leader = cluster[cluster.leader_of(TOPIC)]
    [follower] = [cluster[number] for number in cluster.metadata(TOPIC).partitions[TOPIC, 0].replicas if number != leader.id]
    third = cluster[cluster.others(leader.id, follower.id)[0]]

    with t.case("all probes of a sound cluster succeed, and those of a stopped broker fail"):
        for node in cluster.nodes:
            await_verdict(node, 0, "in sync\n")
        assert probe(leader, "health") == (0, "ok\n") and probe(leader, "ready") == (0, "ready\n")
        ringlog("config", "set", "--broker", follower.id, "follower.replication.throttled.rate=1")
        ringlog("config", "set", "--topic", TOPIC, "follower.replication.throttled.replicas=*")
        assert follower.stop() == 0
        for question in ["health", "ready", "in-sync"]:
            code, said = probe(follower, question)
            assert code == 1 and f"127.0.0.1:{follower.admin_port}" in said and "refused" in said, said

    with t.case("a broker that catches up is ready, but not in sync; its leader is in sync"):
        ringlog("produce", TOPIC, input=RECORDS)
        follower.start()
        # from the first moment: a rolling update acts on a single answer
        assert probe(follower, "in-sync")[0] == 1
        await_verdict(follower, 1, "replicas that are not in sync: 1 of ")
        assert probe(follower, "ready")[0] == 0 and probe(leader, "in-sync")[0] == 0

    with t.case("the leader may not stop until its follower has caught up"):
        assert stop_costs(leader) == (3, [("offline_partitions", True)])
        assert stop_costs(follower)[1] == []
        code, _, said = ringlog("cluster", "may-stop", 99, check=False)
        assert code == 1 and "neither a broker nor a voter" in said, said

    with t.case("a partition without a leader holds up no rolling update"):
        assert leader.stop() == 0
        await_verdict(follower, 0, "not waiting for replicas of partitions without a leader: 1")
        leader.start()
        await_verdict(follower, 1, "replicas that are not in sync: 1 of ")

    with t.case("the broker is in sync when it has caught up"):
        ringlog("config", "unset", "--topic", TOPIC, "follower.replication.throttled.replicas")
        await_verdict(follower, 0, "in sync\n")
        assert follower.id in cluster.metadata(TOPIC, of=follower).partitions[TOPIC, 0].isr

    with t.case("may-stop does not wait for a cost that follows from a topic's design"):
        ringlog("config", "set", "--topic", TOPIC, "min.insync.replicas=2")
        wait_until(lambda: stop_costs(leader, "--wait", "10m") == (4, [("under_min_isr", False)]), "the new minimum")
        ringlog("config", "set", "--topic", TOPIC, "min.insync.replicas=1")
        wait_until(lambda: stop_costs(leader)[1] == [], "the former minimum")

    with t.case("a replica that a reassignment is adding holds up no rolling update"):
        plan = leader.home / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": [leader.id, third.id]}]}))
        ringlog("reassign", "--from", plan, "--execute", "--throttle", 1024, "--no-wait")
        await_verdict(third, 0, "not waiting for replicas that a reassignment is adding: 1")


def protected(t, home, keystore):
    with t.case("ringlog probe logs in to an admin port with TLS, and names what it lacks"):
        broker = t.broker({**keystore, "ringlog.admin.security.protocol": "SSL", "ringlog.admin.user": "prometheus",
                           "ringlog.admin.password": PASSWORD})
        trust, login = broker.home / "trust.properties", broker.home / "login.properties"
        for file in [trust, login]:
            file.touch(0o600)
        trust.write_text(f"ssl.truststore.type=PEM\nssl.truststore.location={home}/ca.pem\n")
        login.write_text(f"{trust.read_text()}ringlog.admin.user=prometheus\nringlog.admin.password={PASSWORD}\n")
        await_verdict(broker, 0, "in sync\n", "--tls", "--command-config", login)
        for more, cause in [([], "TLS"), (["--tls", "--command-config", trust], "ringlog.admin.password")]:
            code, said = probe(broker, "in-sync", *more)
            assert code == 1 and cause in said, said
        assert broker.stop() == 0
