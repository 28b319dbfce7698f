"""Certificates of browsers, and passwords that need TLS."""

import ssl
import tempfile
from pathlib import Path

from broker import free_port
from certificates import Certificates
from consoles import SECURED, USERS
from shell import MODULES
from web import FarBroker, Web

PLAIN = {"sasl.enabled.mechanisms": "PLAIN",
         "listener.name.sasl_ssl.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {USERS};"}
UNSIGNED = f"{MODULES}.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"


def run(t):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        make_certificates(folder)
        keys = {"ssl.keystore.type": "PEM", "ssl.keystore.location": folder / "broker-both.pem",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": folder / "ca.pem"}
        https = {**keys, "ringlog.admin.security.protocol": "SSL", "listener.name.admin.ssl.client.auth": "requested",
                 "listener.name.admin.ssl.truststore.location": folder / "admin-trust.pem"}
        certificates(t, folder, https)
        remote_passwords(t, keys)
        without_logins(t, keys)

    with t.case("a cluster with tokens only says so"):
        broker = t.broker({"listeners": f"SASL_PLAINTEXT://127.0.0.1:{free_port()}", "sasl.enabled.mechanisms": "OAUTHBEARER",
                           "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class": UNSIGNED})
        assert 'name="password"' not in Web(broker).get().says(401, "Kerberos or OAUTHBEARER").text
        broker.remove()


def make_certificates(folder):
    """The admin port also trusts the authority of monitoring, which has issued a certificate in the name of a super user."""
    (folder / "monitoring").mkdir()
    Certificates(folder / "monitoring").issue("alice", "/CN=alice", "DNS:alice")
    own = Certificates(folder)
    for name in ["broker", "alice", "bob"]:
        own.issue(name, f"/CN={name}", "IP:127.0.0.1")
    (folder / "admin-trust.pem").write_text((folder / "ca.pem").read_text() + (folder / "monitoring/ca.pem").read_text())


def certificates(t, folder, https):
    def showing(broker, name=None):
        tls = ssl.create_default_context(cafile=folder / "ca.pem")
        if name:
            tls.load_cert_chain(folder / f"{name}-both.pem")
        return Web(broker, tls=tls)

    with t.case("a certificate logs in as the user that a listener makes of it"):
        broker = t.broker({**https, "listeners": f"SSL://127.0.0.1:{free_port()}", "listener.name.ssl.ssl.client.auth": "requested",
                           "listener.name.ssl.ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
                           "authorizer.class.name": SECURED["authorizer.class.name"], "super.users": "User:alice"})
        showing(broker, "alice").post("topic-create", name="orders").says(303)
        showing(broker, "alice").get("topics").says(200, "orders")
        assert "orders" not in showing(broker, "bob").get("topics?json=1").says(200).text
        showing(broker).get("topics").says(401, "no certificate")
        showing(broker, "alice").post("logout").says(401, "Close the browser")

    with t.case("a certificate that only the admin port trusts gets the metrics and nothing else"):
        showing(broker, "monitoring/alice").get("/metrics").says(200)
        showing(broker, "monitoring/alice").get("topics").says(401, "no certificate")
        broker.remove()

    with t.case("a listener that demands a certificate and a password gets both from a browser, too"):
        broker = t.broker({**https, **PLAIN, "listeners": f"SASL_SSL://127.0.0.1:{free_port()}",
                           "listener.name.sasl_ssl.ssl.client.auth": "required"})
        for web in [showing(broker, "alice"), showing(broker).basic("alice"), showing(broker, "monitoring/alice").basic("alice")]:
            web.get("topics").says(401)
        assert "; Secure" in showing(broker, "bob").post("login", user="alice", password="alice").says(303).headers["Set-Cookie"]
        showing(broker, "bob").logged_in("alice").get("topics").says(200, "alice")
        broker.remove()


def remote_passwords(t, keys):
    with t.case("a cluster whose passwords travel in TLS takes none over plain HTTP from another machine"):
        cluster = FarBroker({**keys, **PLAIN})
        node = cluster[1]
        t.keep(node)
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},SASL_SSL://{node.host}:{free_port()}"
        with cluster:
            form = Web(node).get().says(401, "ringlog.admin.security.protocol=SSL")
            assert 'name="password"' not in form.text and "WWW-Authenticate" not in form.headers
            Web(node).post("login", user="alice", password="alice").says(401, "only over TLS")
            Web(node).basic("alice").get("topics").says(401)

    with t.case("nor from the address of a service mesh's proxy, but from localhost"):
        broker = t.broker({**keys, **PLAIN, "listeners": f"SASL_SSL://127.0.0.1:{free_port()}"})
        Web(broker).at("127.0.0.6").post("login", user="alice", password="alice").says(401, "only over TLS")
        Web(broker).logged_in("alice").get("topics").says(200, "alice")
        broker.remove()


def without_logins(t, keys):
    with t.case("an encrypted cluster shows other machines its console over plain HTTP only if a property says so"):
        broker = t.broker({**keys, "listeners": f"SSL://127.0.0.1:{free_port()}", "ringlog.console.remote.open": "true"})
        Web(broker).get("topics").says(200)
        Web(broker).at("127.0.0.6").get("topics").says(403, "ringlog.admin.security.protocol=SSL")
        broker.settings["ringlog.admin.security.protocol"] = "PLAINTEXT"
        Web(broker.restart()).at("127.0.0.6").get("topics").says(200)
        broker.remove()
