"""How commands reach a cluster, what they say if they cannot, and how they change it: units, times and questions."""

import json
import os
import sys
from contextlib import contextmanager
from pathlib import Path

from broker import RINGLOG, free_port
from certificates import Certificates
from suite import TARGET, Skip, command, wait_until

sys.path.append(str(Path(__file__).resolve().parent))

import changes
import completion

# With characters that Java's properties and JAAS escape, and librdkafka does not.
PASSWORD = 'a\\n"ü; =x'
# No test waits so long, so a command that ends has not tried again until its timeout.
NO_TIMEOUT = ["--timeout-ms", "3600000"]


def ringlog(*words, **options):
    return command([RINGLOG, *words], **options)


@contextmanager
def variables(**values):
    before = dict(os.environ)
    os.environ.update({name: str(value) for name, value in values.items()})
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(before)


def topics(*flags):
    return {row["topic"] for row in json.loads(ringlog("topic", "list", "--json", *flags)[1])}


def failure(*words):
    """The code and the message of a command that fails."""
    code, out, err = ringlog(*words, "--json", check=False)
    assert (code, out) == (1, ""), (code, out, err)
    error = json.loads(err.splitlines()[-1])["error"]
    return error["code"], error["message"]


def secured(t):
    """A broker with a listener for each kind of security. Returns it and their addresses."""
    broker = t.broker(start=False)
    made = Certificates(broker.home)
    made.issue("broker", "/CN=broker", "IP:127.0.0.1")
    made.issue("alice", "/CN=alice", "DNS:alice")
    at = {"PLAINTEXT": broker.bootstrap} | {name: f"127.0.0.1:{free_port()}" for name in ["SSL", "MUTUAL", "SASL_PLAINTEXT", "SASL_SSL"]}
    broker.settings |= {
        "listeners": ",".join(f"{name}://{address}" for name, address in at.items()),
        "listener.security.protocol.map": ",".join(f"{name}:{'SSL' if name == 'MUTUAL' else name}" for name in at),
        "ssl.keystore.type": "PEM", "ssl.keystore.location": broker.home / "broker-both.pem",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": broker.home / "ca.pem",
        "listener.name.mutual.ssl.client.auth": "required", "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    }
    broker.start()
    ringlog("user", "create", "alice", "-b", broker.bootstrap, input=PASSWORD.encode())
    ringlog("topic", "create", "secured", "-b", broker.bootstrap)
    return broker, at


def profiles(t, broker, at, other):
    home = broker.home
    trust = ["--ca", home / "ca.pem"]
    with t.case("profiles reach a cluster with a password or a certificate, and only their owner can read them"):
        ringlog("profile", "create", "prod", "-b", at["SASL_SSL"], *trust, "--user", "alice", input=PASSWORD.encode())
        ringlog("profile", "create", "mutual", "-b", at["MUTUAL"], *trust, "--certificate", home / "alice.pem", "--key", home / "alice.key")
        ringlog("profile", "create", "other", "-b", other.bootstrap)
        assert topics("--profile", "prod") == topics("-F", "mutual") == {"secured"}
        assert (home / "ringlog/prod.properties").stat().st_mode & 0o777 == 0o600
        listed = json.loads(ringlog("profile", "list", "--json")[1])
        assert listed[-1] == {"profile": "prod", "bootstrap": at["SASL_SSL"], "protocol": "SASL_SSL", "in_use": False}, listed
        assert "--replace" in failure("profile", "create", "prod", "-b", other.bootstrap)[1]
        assert "only mutual, other, prod" in failure("topic", "list", "-F", "prodd")[1]

    with t.case("flags beat variables, and variables beat the profile in use"):
        ringlog("profile", "use", "prod")
        assert topics() == {"secured"}
        assert topics("-b", other.bootstrap) == {"other"}, "an address alone gets no credentials of the profile"
        with variables(RINGLOG_BOOTSTRAP=other.bootstrap):
            assert (topics(), topics("-F", "prod"), topics("-b", broker.bootstrap)) == ({"other"}, {"secured"}, {"secured"})
        with variables(RINGLOG_PROFILE="other"):
            assert (topics(), topics("-F", "prod")) == ({"other"}, {"secured"})
        for line in [["-b", other.bootstrap, "topic", "list"], ["topic", f"--bootstrap={other.bootstrap}", "list"]]:
            assert "other" in ringlog(*line)[1].split()
        ringlog("profile", "use", "mutual")
        ringlog("profile", "delete", "mutual")
        assert [row["in_use"] for row in json.loads(ringlog("profile", "list", "--json")[1])] == [False, False]

    with t.case("kcat's file is a profile, unless others can read its password"):
        file = home / "kcat.conf"
        file.write_text(f"# mine\nmetadata.broker.list={at['SASL_SSL']}\nsecurity.protocol=sasl_ssl\nssl.ca.location={home}/ca.pem\n"
                        f"sasl.mechanisms=SCRAM-SHA-512\nsasl.username=alice\nsasl.password={PASSWORD}\n")
        file.chmod(0o644)
        code, message = failure("topic", "list", "-F", file)
        assert code == "BAD_PROFILE" and "chmod 600" in message and PASSWORD not in message, message
        file.chmod(0o600)
        of_kcat = {topic["topic"] for topic in json.loads(command(["kcat", "-F", file, "-L", "-J"])[1])["topics"]}
        assert topics("-F", file) == topics("--command-config", file, "-b", at["SASL_SSL"]) == of_kcat
        file.write_bytes(file.read_text().replace("\n", "\r\n").encode("utf-16"))
        ringlog("profile", "create", "taken", "--from", file)
        assert topics("-F", "taken") == of_kcat


def causes(t, broker, at):
    trust, login = ["--ca", broker.home / "ca.pem"], ["--user", "alice"]
    for cause, listener, flags, password, advice in [
        ("TLS_REQUIRED", "SSL", [], "", "--tls"),
        ("TLS_REQUIRED", "SASL_SSL", login, PASSWORD, "SASL_SSL"),
        ("TLS_NOT_OFFERED", "PLAINTEXT", trust, "", "PLAINTEXT"),
        ("LOGIN_REQUIRED", "SASL_PLAINTEXT", [], "", "SCRAM-SHA-512"),
        ("LOGIN_REQUIRED", "SASL_SSL", trust, "", "--user"),
        ("LOGIN_NOT_OFFERED", "PLAINTEXT", login, PASSWORD, "no SASL authentication"),
        ("SASL_AUTHENTICATION_FAILED", "SASL_PLAINTEXT", login, "guessed", "password"),
        ("UNSUPPORTED_SASL_MECHANISM", "SASL_PLAINTEXT", [*login, "--mechanism", "plain"], PASSWORD, "SCRAM-SHA-512"),
        ("UNKNOWN_AUTHORITY", "SSL", ["--ca", broker.home / "foreign-ca.pem"], "", "--ca"),
        ("CERTIFICATE_REQUIRED", "MUTUAL", trust, "", "--certificate"),
    ]:
        with t.case(f"{cause} on a listener {listener} is told without waiting for the timeout"):
            ringlog("profile", "create", "wrong", "--replace", "-b", at[listener], *flags, input=password.encode())
            code, message = failure("topic", "list", "-F", "wrong", *NO_TIMEOUT)
            assert code == cause and advice in message and "guessed" not in message, (code, message)
            assert ringlog("topic", "list", "-F", "wrong", *NO_TIMEOUT, check=False)[2].splitlines()[-1] == f"ringlog: {message}"

    with t.case("errors are JSON with --json, and keep their exit codes"):
        assert failure("topic", "describe", "missing", "-b", broker.bootstrap)[0] == "UNKNOWN_TOPIC_OR_PARTITION"
        # On a busy machine, the timeout may come before the refusal.
        nowhere = ["topic", "list", "-b", f"127.0.0.1:{free_port()}", "--timeout-ms", "200"]
        assert wait_until(lambda: (code := failure(*nowhere)[0]) != "REQUEST_TIMED_OUT" and code, "a refused connection") == "UNREACHABLE"
        code, _, err = ringlog("topic", "create", "--json", check=False)
        error = json.loads(err)["error"]
        assert (code, error["code"]) == (2, "USAGE") and "<TOPIC>" in error["message"], err


def addresses(t, broker, at, other):
    file = broker.home / "other.properties"
    with t.case("--command-config goes to the address in its file, and warns if the variable overrides it"):
        file.write_text(f"bootstrap.servers={other.bootstrap}\n")
        assert topics("--command-config", file) == {"other"}
        with variables(RINGLOG_BOOTSTRAP=broker.bootstrap):
            _, out, err = ringlog("topic", "list", "--command-config", file)
            assert "secured" in out and "RINGLOG_BOOTSTRAP takes precedence" in err, (out, err)
            assert topics("--command-config", file, "-b", other.bootstrap) == {"other"}

    with t.case("profile use and profile list name the variable that beats the profile"):
        for words in [["use", "prod"], ["list"]]:
            assert ringlog("profile", *words)[2] == ""
            for name, value in [("RINGLOG_BOOTSTRAP", other.bootstrap), ("RINGLOG_PROFILE", "other")]:
                with variables(**{name: value}):
                    assert f"unset {name}" in ringlog("profile", *words)[2]
        ringlog("profile", "use", "--none")

    with t.case("an address may have a scheme, and Kafka's name of the flag"):
        address = f"PLAINTEXT://{other.bootstrap}"
        assert topics("--bootstrap-server", address) == {"other"}
        assert "other" in ringlog("--bootstrap-server", address, "topic", "list")[1].split()
        with variables(RINGLOG_BOOTSTRAP=address):
            assert topics() == {"other"}
        ringlog("probe", "ready", "--admin", f"http://127.0.0.1:{other.admin_port}")

    with t.case("SSL:// switches TLS on, and never gives plain text"):
        file.write_text(f"ssl.ca.location={broker.home}/ca.pem\n")
        assert topics("-b", f"SSL://{at['SSL']}", "--command-config", file) == {"secured"}
        assert failure("topic", "list", "-b", f"SSL://{other.bootstrap}", "--command-config", file, *NO_TIMEOUT)[0] == "TLS_NOT_OFFERED"
        assert "asks for TLS" in failure("topic", "list", "-b", f"SSL://{other.bootstrap}", "-F", "other")[1]
        ringlog("profile", "create", "tls", "-b", f"SASL_SSL://{at['SASL_SSL']}", "--user", "alice", input=PASSWORD.encode())
        assert "security.protocol=SASL_SSL" in (broker.home / "ringlog/tls.properties").read_text()


def run(t):
    if TARGET == "kafka":
        with t.case("profiles"):
            raise Skip("only ringlog has these commands")
        return
    broker, at = secured(t)
    other = t.broker({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                      "allow.everyone.if.no.acl.found": "true"})
    ringlog("topic", "create", "other", "-b", other.bootstrap)
    with variables(XDG_CONFIG_HOME=broker.home):
        profiles(t, broker, at, other)
        causes(t, broker, at)
        addresses(t, broker, at, other)
        completion.run(t, other.bootstrap)
    with variables(RINGLOG_BOOTSTRAP=other.bootstrap):
        changes.run(t, other)
