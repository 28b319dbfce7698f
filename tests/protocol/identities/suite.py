"""Gives the same certificates, tokens, passwords and super users to Kafka's classes and to ringlog, and compares the users they become.

ringlog may reject more than Kafka, if docs/reference/compatibility.md has a row for that. It may never admit more, or under another name.

rules.jsonl has principal rules with Kafka's results. This suite confirms those results, and a test of the crate `net` compares ringlog's.
"""

import json
import sys
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

import logins
from broker import free_port, java
from case import ADMITTED, REJECTED, Case
from chains import Chains
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, code, framed
from secured import AUTHORIZER
from suite import ROOT, command
from wire import Wire, int8, int16, int32, int64, string

DESCRIBE_ACLS, CREATE_DELEGATION_TOKEN = 29, 38
SUPER_USERS = " User:admin ;User:padded\xa0;\x01User:control\x01;User: indented;user:lower;User:*;User:last\u2003"
SUPER, ORDINARY = ["admin", "padded\xa0", "control", " indented", "last\u2003"], ["padded", "indented", "lower", "last", *logins.NAMES[1:]]


def run(t):
    broker = t.broker(AUTHORIZER | {"super.users": SUPER_USERS}, start=False)
    chains, listeners = Chains(broker.home), logins.listeners(broker.home)
    ports = {name: free_port() for name in [*listeners, "tls"]}
    broker.settings |= chains.settings | {
        "listeners": ",".join([f"PLAINTEXT://{broker.bootstrap}", *(f"{name.upper()}://127.0.0.1:{port}" for name, port in ports.items())]),
        "listener.security.protocol.map": ",".join(["PLAINTEXT:PLAINTEXT,TLS:SSL", *(f"{name.upper()}:SASL_PLAINTEXT" for name in listeners)]),
        "connection.failed.authentication.delay.ms": "0",
    }
    tables = {"certificates of clients": chains.clients(ports["tls"], user_of), "certificates of servers": chains.servers()}
    for name, (settings, messages) in listeners.items():
        mechanism = settings["sasl.enabled.mechanisms"]
        for setting, value in settings.items():
            prefix = "" if setting == "sasl.enabled.mechanisms" else f"{mechanism.lower()}."
            broker.settings[f"listener.name.{name}.{prefix}{setting}"] = value
        tables[f"logins of the listener {name}"] = [
            Case(title, outcome, {"settings": settings, "message": message}, partial(logged_in, ports[name], mechanism, message, user_of))
            for title, outcome, message in messages]
    tables["super users"] = [Case(name, ADMITTED if name in SUPER else REJECTED, {"super.users": SUPER_USERS, "name": name},
                                  partial(logged_in, ports["unsigned"], "OAUTHBEARER", logins.unsigned(name), super_user_of))
                             for name in SUPER + ORDINARY]
    cases = [case for table in tables.values() for case in table]
    rules = [json.loads(line) for line in (t.folder / "rules.jsonl").read_text().splitlines()]

    questions = broker.home / "questions.json"
    questions.write_text(json.dumps([case.question for case in cases] + rules))
    answers = iter(json.loads(command(java("kafka-4.4", t.folder / "Judge.java", questions))[1]))
    broker.start()
    for title, table in tables.items():
        judged = [(case, next(answers)) for case in table]
        with t.case(f"{title}: ringlog judges {len(table)} as Kafka does"):
            found = [text for case, answer in judged if (text := case.disagreement(answer))]
            assert not found, "\n".join(found)

    with t.case(f"rules.jsonl has Kafka's results for {len(rules)} rules and names"):
        found = [f"{rule!a}: {answer!a}" for rule, answer in zip(rules, answers, strict=True) if rule["kafka"] != answer.get("name")]
        assert not found, "\n".join(found)

    with t.case("each difference has its row in compatibility.md"):
        manual = (ROOT / "docs/reference/compatibility.md").read_text()
        rows = {case.outcome for case in cases} - {ADMITTED, REJECTED} | {rule["row"] for rule in rules if "row" in rule}
        missing = [row for row in rows if f"\n| {row} |" not in manual]
        assert not missing, missing


def logged_in(port, mechanism, message, ask):
    with Wire(("127.0.0.1", port)) as wire:
        assert code(wire.call(SASL_HANDSHAKE, 1, string(mechanism))) == 0
        answer = wire.call(SASL_AUTHENTICATE, 0, framed(message.encode()))
        # OAUTHBEARER reports a rejection in a challenge, without an error code.
        return ask(wire) if code(answer) == 0 and not answer[8:] else None


def user_of(wire):
    """CreateDelegationToken names the connection's principal, also beside an error."""
    principal = wire.call(CREATE_DELEGATION_TOKEN, 1, int32(0) + int64(-1))[2:]
    assert principal.startswith(string("User")), principal
    return principal[8:8 + int.from_bytes(principal[6:8])].decode()


def super_user_of(wire):
    """The cluster has no ACLs, so only a super user may list them."""
    any_value, any_text = int8(1), int16(-1)
    answer = wire.call(DESCRIBE_ACLS, 1, any_value + any_text + any_value + any_text * 2 + any_value * 2)
    return user_of(wire) if code(answer[4:]) == 0 else None
