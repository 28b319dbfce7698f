"""Clients authenticate with tokens of an issuer: librdkafka, Java, the commands, and raw requests."""

import os
import sys
import time
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py

from broker import RINGLOG, free_port, java
from certificates import Certificates
from issuer import AUDIENCE, CLIENT, NAME, Issuer
from sasl import SASL_AUTHENTICATE, SASL_AUTHENTICATION_FAILED, SASL_HANDSHAKE, code, framed
from suite import CACHE, command, wait_until
from wire import METADATA, Closed, Wire, int32, metadata_body, string

MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
HANDLERS = "org.apache.kafka.common.security.oauthbearer"
INVALID = b'{"status":"invalid_token"}'
CASES = ["produce and consume", *(f"refused: {token}" for token in ["expired", "audience", "key", "unsigned"])]


def run(t):
    broker = t.broker(start=False)
    issuer, made = Issuer(broker.home), Certificates(broker.home)
    made.issue("issuer", "/CN=issuer", "IP:127.0.0.1,DNS:issuer.invalid")
    # one listener for each place from which keys can come, and one for unsigned tokens
    ports = {name: free_port() for name in ["clients", "secure", "files", "open"]}
    http, https = free_port(), free_port()
    keys = broker.home / "keys.json"
    urls = {"clients": f"http://127.0.0.1:{http}/keys", "secure": f"https://127.0.0.1:{https}/keys", "files": f"file://{keys}"}
    broker.settings |= {
        "listeners": ",".join([f"PLAINTEXT://127.0.0.1:{broker.port}", *(f"{name.upper()}://127.0.0.1:{port}" for name, port in ports.items())]),
        "listener.security.protocol.map": ",".join(["PLAINTEXT:PLAINTEXT", *(f"{name.upper()}:SASL_PLAINTEXT" for name in ports)]),
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.expected.issuer": NAME,
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "200",
        "listener.name.open.oauthbearer.sasl.server.callback.handler.class":
            f"{HANDLERS}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
        "listener.name.clients.oauthbearer.sasl.server.callback.handler.class": f"{HANDLERS}.OAuthBearerValidatorCallbackHandler",
        "listener.name.secure.oauthbearer.sasl.jaas.config":
            f"{MODULE} required ssl.truststore.type=PEM ssl.truststore.location=\"{broker.home}/ca.pem\";",
        **{f"listener.name.{name}.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": url for name, url in urls.items()},
    }
    broker.start()

    with t.case("the broker starts without the issuer, and logins work as soon as it is there"):
        assert not is_accepted(ports["clients"], issuer.token())
        wait_until(lambda: "keys of the token issuer could not be read" in broker.output(), "the line in the log")
        issuer.serve(http)
        issuer.serve(https, broker.home / "issuer-both.pem")
        keys.write_text("<html>")
        wait_until(lambda: is_accepted(ports["clients"], issuer.token()), "the keys")

    with t.case("keys come over TLS, or from a file"):
        wait_until(lambda: is_accepted(ports["secure"], issuer.token()), "the keys over TLS")
        keys.write_text(f'{{"keys": [{issuer.jwks["keys"][0]}]}}'.replace("'", '"'))
        wait_until(lambda: is_accepted(ports["files"], issuer.token()), "the keys of the file")

    with t.case("unsigned tokens log in only where the operator wants it"):
        assert log_in(ports["open"], issuer.unsigned_token()) == b""
        assert log_in(ports["clients"], issuer.unsigned_token()) == INVALID

    detours(t, issuer, made, http, https)
    clients(t, broker, issuer, ports["clients"])
    commands(t, broker, f"127.0.0.1:{ports['clients']}", http)
    sessions(t, broker, issuer, ports["clients"])

    with t.case("a new key of the issuer needs no restart"):
        old = issuer.token()
        issuer.rotate()
        assert log_in(ports["clients"], issuer.token()) == b"", "the first login waits for the key"
        assert log_in(ports["clients"], old) == INVALID, "the old key is still valid"

    with t.case("a new key may keep the id of the old one, and wrong signatures do not flood the issuer"):
        old = issuer.token()
        issuer.rotate(issuer.key_id)
        assert log_in(ports["clients"], issuer.token()) == b"", "the first login waits for the key"
        readings, began = issuer.readings, time.monotonic()
        for _ in range(10):
            assert log_in(ports["clients"], old) == INVALID
        assert issuer.readings - readings <= 1 + (time.monotonic() - began) // 10, issuer.readings - readings

    with t.case("long and malformed tokens are refused"):
        for token in ["x", "a.b.c", "." * 100_000, "x" * 500_000, issuer.token(name="x" * 300_000)[:-9]]:
            assert log_in(ports["clients"], token) == INVALID, token[:20]
        assert log_in(ports["clients"], issuer.token()) == b""
    issuer.close()


def detours(t, issuer, made, http, https):
    urls = {"moved": f"http://127.0.0.1:{http}/moved?https://127.0.0.1:{https}/moved?/keys", "proxied": "https://issuer.invalid/keys",
            "exposed": f"https://127.0.0.1:{https}/moved?http://127.0.0.1:{http}/keys"}
    broker, ports = t.broker(start=False), {name: free_port() for name in urls}
    broker.settings |= {
        "listeners": ",".join([f"PLAINTEXT://{broker.bootstrap}", *(f"{name.upper()}://127.0.0.1:{port}" for name, port in ports.items())]),
        "listener.security.protocol.map": ",".join(["PLAINTEXT:PLAINTEXT", *(f"{name.upper()}:SASL_PLAINTEXT" for name in ports)]),
        "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": AUDIENCE, "sasl.oauthbearer.expected.issuer": NAME,
        **{f"listener.name.{name}.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": url for name, url in urls.items()},
    }
    variables = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    variables |= {"HTTPS_PROXY": f"http://127.0.0.1:{http}", "SSL_CERT_FILE": str(made.folder / "ca.pem")}
    with mock.patch.dict(os.environ, variables, clear=True):
        broker.start()

    with t.case("keys come through redirections and a proxy, with the authority in SSL_CERT_FILE"):
        for name in ["moved", "proxied"]:
            wait_until(lambda port=ports[name]: is_accepted(port, issuer.token()), f"the keys of {name}")
        assert set(issuer.tunnels) == {"issuer.invalid:443"}, issuer.tunnels

    with t.case("a redirection does not leave TLS"):
        wait_until(lambda: "redirects to a URL without TLS" in broker.output(), "the line in the log")
        assert not is_accepted(ports["exposed"], issuer.token())
    broker.remove()


def clients(t, broker, issuer, port):
    folder = broker.home / "tokens"
    folder.mkdir()
    issuer.new_key("foreign")
    for name, token in {"good": issuer.token(), "expired": issuer.token(seconds=-31), "audience": issuer.token(aud="other"),
                        "key": issuer.token(key_id="foreign"), "unsigned": issuer.unsigned_token()}.items():
        (folder / name).write_text(token)
    arguments = [f"127.0.0.1:{port}", folder]
    t.program([CACHE / "python/bin/python", "program.py", *arguments], label="librdkafka:", expect=CASES)
    t.program(java("classes+clients-4.4.0", "Bearers", *arguments), label="java:", expect=CASES)


def commands(t, broker, bootstrap, http):
    with t.case("commands of ringlog get a token from the issuer, or read it from a file"):
        name, secret = CLIENT.split(":")
        url = "sasl.oauthbearer.token.endpoint.url"
        credentials = "sasl.oauthbearer.client.credentials.client"
        file = broker.home / "client.properties"
        for source in [f"{url}=http://127.0.0.1:{http}/token\n{credentials}.id={name}\n{credentials}.secret={secret}\nsasl.oauthbearer.scope=a b\n",
                       f"{url}=file://{broker.home}/tokens/good\n"]:
            file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n{source}")
            assert "tokens-java" in command([RINGLOG, "topic", "list", "--bootstrap", bootstrap, "--command-config", file])[1]
        file.write_text(file.read_text().replace("good", "expired"))
        code, _, said = command([RINGLOG, "topic", "list", "--bootstrap", bootstrap, "--command-config", file], check=False)
        assert code == 1 and "invalid_token" in said, said
        wait_until(lambda: "the token expired" in broker.output(), "the reason in the log")

    with t.case("a command that gets no token names the cause, and not a dead address"):
        wrong_secret = f"{url}=http://127.0.0.1:{http}/token\n{credentials}.id={name}\n{credentials}.secret=not-{secret}\n"
        for source, cause in [(f"{url}=file://{broker.home}/tokens/none\n", "cannot read the token in"), (wrong_secret, "no token from")]:
            file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n{source}")
            at = ["--bootstrap", f"{bootstrap},127.0.0.1:{free_port()}", "--command-config", file, "--timeout-ms", "3000"]
            code, _, said = command([RINGLOG, "topic", "list", *at], check=False)
            assert code == 1 and cause in said and secret not in said, said


def sessions(t, broker, issuer, port):
    def is_closed(wire):
        try:
            return not wire.call(METADATA, 1, metadata_body())
        except Closed:
            return True

    with t.case("a session ends with its token, unless the client shows a new one"), Wire(("127.0.0.1", port)) as wire:
        def renew(seconds):
            # a client may re-authenticate after a second
            wait_until(lambda: code(wire.call(SASL_HANDSHAKE, 1, string("OAUTHBEARER"))) == 0, "the broker to accept the login")
            # Issued only now: that second would use up a short token, whose expiry is rounded down to whole seconds.
            answer = wire.call(SASL_AUTHENTICATE, 1, first(issuer.token(seconds=seconds)))
            assert code(answer) == 0, answer
            return int.from_bytes(answer[-8:], "big")

        assert 590_000 < renew(600) <= 600_000
        assert 0 < renew(2) <= 2000
        assert not is_closed(wire)
        wait_until(lambda: is_closed(wire), "the session to end")

    with t.case("a session stays with its user"), Wire(("127.0.0.1", port)) as wire:
        assert code(wire.call(SASL_HANDSHAKE, 1, string("OAUTHBEARER"))) == 0
        assert code(wire.call(SASL_AUTHENTICATE, 1, first(issuer.token()))) == 0
        wait_until(lambda: code(wire.call(SASL_HANDSHAKE, 1, string("OAUTHBEARER"))) == 0, "the broker to accept the login")
        assert code(wire.call(SASL_AUTHENTICATE, 1, first(issuer.token(sub="bob")))) == SASL_AUTHENTICATION_FAILED
        assert is_closed(wire)


def first(token):
    return framed(f"n,,\x01auth=Bearer {token}\x01\x01".encode())


def is_accepted(port, token):
    """Without keys, the broker closes the connection, so that clients try again."""
    try:
        return log_in(port, token) == b""
    except Closed:
        return False


def log_in(port, token):
    """Returns what the broker says: nothing if the client is authenticated. Otherwise it says the same again, as an error."""
    with Wire(("127.0.0.1", port)) as wire:
        assert code(wire.call(SASL_HANDSHAKE, 1, string("OAUTHBEARER"))) == 0
        answer = wire.call(SASL_AUTHENTICATE, 0, first(token))
        assert code(answer) == 0, answer
        said = answer[8:]
        if said:
            answer = wire.call(SASL_AUTHENTICATE, 0, int32(1) + b"\x01")
            assert code(answer) == SASL_AUTHENTICATION_FAILED and said in answer, answer
            assert wire.is_closed()
        return said
