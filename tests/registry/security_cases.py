"""Authentication, TLS and authorization at the registry's port. cluster_cases.py follows a user through a forwarded write."""

import base64
import json
import ssl
import tempfile
import time
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

from broker import TIMEOUT_SECONDS, free_port
from certificates import Certificates
from client_cases import ENVIRONMENT, PROGRAMS
from registries import Registry, one_broker, record, request
from shell import MODULES, Shell
from suite import wait_until

USERS = " ".join(f'user_{user}="{user}"' for user in ["root", "writer", "reader", "stranger"])
UNSIGNED = f"{MODULES}.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
# The shell uses the listener without authentication, as a super user.
SETTINGS = {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {USERS};",
            "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class": UNSIGNED,
            "listener.name.ssl.ssl.client.auth": "required", "listener.name.ssl.ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
            "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:root;User:ANONYMOUS",
            "ringlog.audit.topic.events": "changes,denied"}
ORDERS = "/subjects/shop.orders-value"


def run(t):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        make_certificates(folder)
        broker = secured(t, folder, {"ringlog.schema.registry.security.protocol": "SSL", "listener.name.registry.ssl.client.auth": "requested",
                                     "listener.name.registry.ssl.truststore.location": folder / "both-authorities.pem"})
        shell = Shell(broker.bootstrap)
        shell.text("acl add --allow-principal User:writer --producer --topic shop. --resource-pattern-type prefixed")
        shell.text("acl add --allow-principal User:reader --operation read --topic shop. --resource-pattern-type prefixed")

        def showing(certificate=None):
            tls = ssl.create_default_context(cafile=folder / "ca.pem")
            if certificate:
                tls.load_cert_chain(folder / f"{certificate}-both.pem")
            return Registry(broker.registry.port, tls=tls)

        permissions(t, shell, showing())
        logins(t, shell, showing)
        t.program([*PROGRAMS["python"], "-", showing().url, "secured", folder / "ca.pem"], label="python:", env=ENVIRONMENT,
                  expect=["serializes with TLS and a login"])
        audit(t, broker, shell, showing())
        without_tls(t, folder)


def make_certificates(folder):
    """The port also trusts the authority of monitoring, which has issued a certificate in the name of a super user."""
    (folder / "monitoring").mkdir()
    Certificates(folder / "monitoring").issue("root", "/CN=root", "DNS:root")
    own = Certificates(folder)
    for name in ["broker", "reader"]:
        own.issue(name, f"/CN={name}", "IP:127.0.0.1")
    (folder / "both-authorities.pem").write_text((folder / "ca.pem").read_text() + (folder / "monitoring/ca.pem").read_text())


def secured(t, folder, settings):
    keys = {"ssl.keystore.location": folder / "broker-both.pem", "ssl.truststore.location": folder / "ca.pem"}
    broker = one_broker(t, SETTINGS | keys | settings, start=False)
    broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},SASL_SSL://127.0.0.1:{free_port()},SSL://127.0.0.1:{free_port()}"
    return broker.start()


def permissions(t, shell, registry):
    root, writer, reader, stranger = map(registry.as_user, ["root", "writer", "reader", "stranger"])

    with t.case("the subjects of a topic follow its ACLs"):
        wait_until(lambda: reader.call("GET", f"{ORDERS}/versions").status == 404, "the ACLs")
        order = writer.register("shop.orders-value", record("Order", id="long"))
        salary = root.register("salaries-value", record("Salary", amount="long"))
        assert "Order" in reader.get(f"/schemas/ids/{order}")["schema"]
        assert [user.get("/subjects") for user in [reader, stranger]] == [["shop.orders-value"], []]
        for user, method, target, body in [
            (stranger, "GET", f"/schemas/ids/{order}", None), (stranger, "GET", f"{ORDERS}/versions/1", None),
            (reader, "GET", f"/schemas/ids/{salary}", None), (reader, "POST", "/subjects/shop.new-value/versions", request('"int"')),
            (writer, "POST", "/subjects/salaries-key/versions", request('"int"')), (writer, "POST", "/subjects/shop.any/versions", request('"int"')),
            (writer, "DELETE", ORDERS, None), (writer, "PUT", "/config/shop.orders-value", {"compatibility": "NONE"}),
            (writer, "PUT", "/config", {"compatibility": "NONE"}),
        ]:
            assert user.refused(method, target, body) == 40301, (method, target)

    with t.case("the subject of a topic's record follows that topic, and no other"):
        paid = writer.register("shop.orders-com.shop.Paid", record("com.shop.Paid"))
        assert "Paid" in reader.get(f"/schemas/ids/{paid}")["schema"] and stranger.refused("GET", f"/schemas/ids/{paid}") == 40301
        assert writer.refused("POST", "/subjects/salaries-com.shop.Paid/versions", request(record("com.shop.Paid"))) == 40301
        for query in ["", "?permanent=true"]:
            root.delete(f"/subjects/shop.orders-com.shop.Paid{query}")

    with t.case("a permission ends with its ACL, also for a remembered login"):
        entry = "--allow-principal User:stranger --operation describe --topic salaries"
        shell.text(f"acl add {entry}")
        wait_until(lambda: stranger.get("/subjects") == ["salaries-value"], "the new ACL")
        shell.text(f"acl remove {entry} --yes")
        wait_until(lambda: stranger.get("/subjects") == [], "the end of the ACL")


def logins(t, shell, showing):
    registry = showing()

    with t.case("a cluster with logins answers nothing without one"):
        for visitor in [registry, registry.as_user("root", "wrong"), registry.as_user("nobody"), registry.as_user("ANONYMOUS"),
                        *(registry.with_headers({"Authorization": header}) for header in ["", "Basic", "Basic ?", "Bearer x", "Negotiate YTpi"])]:
            assert visitor.refused("GET", "/schemas/ids/1") == 401, visitor.headers
        for method, target, body in [("GET", "/", None), ("GET", "/none", None), ("POST", f"{ORDERS}/versions", request(" " * 1_000_000))]:
            answer = registry.call(method, target, body)
            assert answer.status == 401 and answer.headers["WWW-Authenticate"].startswith("Basic"), answer
        assert registry.as_user("root", "wrong").call("GET", "/").text == registry.as_user("nobody").call("GET", "/").text

    with t.case("with a login any host name serves, and no foreign web page"):
        registry.as_user("root").with_headers({"Host": "schemas.example.org"}).get("/subjects")
        assert registry.as_user("root").with_headers({"Origin": "https://other.example"}).refused("DELETE", ORDERS) == 40301

    with t.case("a password of SCRAM counts until it changes"):
        def status(password):
            return registry.as_user("dana", password).call("GET", "/subjects").status

        shell.text("user create dana", input=b"first:one\n")
        wait_until(lambda: status("first:one") == 200, "the new user")
        assert [status("first:one"), status("first"), status("first:one")] == [200, 401, 200]
        shell.text("user create dana", input=b"second\n")
        wait_until(lambda: status("second") == 200, "the new password")
        assert status("first:one") == 401
        shell.text("user delete dana --yes")
        wait_until(lambda: status("second") == 401, "the end of the user")

    with t.case("a certificate logs in as the user that a listener makes of it"):
        assert showing("reader").get("/subjects") == ["shop.orders-value"]
        assert showing("monitoring/root").refused("GET", "/subjects") == 401
        assert showing("reader").as_user("root", "wrong").refused("GET", "/subjects") == 401

    with t.case("a token logs in until it expires"):
        def bearing(seconds):
            parts = [{"alg": "none"}, {"sub": "reader", "iat": int(time.time()) - 900, "exp": time.time() + seconds}]
            token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)
            return registry.with_headers({"Authorization": f"Bearer {token}"})

        assert bearing(3600).get("/subjects") == ["shop.orders-value"]
        assert bearing(-600).refused("GET", "/subjects") == 401
        brief = bearing(0.5)
        wait_until(lambda: brief.call("GET", "/subjects").status == 401, "the end of the token")


def audit(t, broker, shell, registry):
    with t.case("the audit topic has changes, denials and failed logins, and the log has no password"):
        assert registry.as_user("root", "a-mistyped-secret").refused("GET", "/") == 401

        def has_events():
            lines = shell.run("consume __ringlog_audit --from earliest --until latest")[1].splitlines()
            return all(any(all(word in line for word in words) for line in lines) for words in [
                ("User:writer", "127.0.0.1", "RegisterSchema", "shop.orders-value"), ("User:reader", "shop.new", "denied"), ("registry", "nobody")])

        wait_until(has_events, "the events")
        assert "a-mistyped-secret" not in broker.output() and f"schema registry at {registry.url}," in broker.output()


def without_tls(t, folder):
    with t.case("a cluster whose passwords travel in TLS takes none in the clear, except from localhost"):
        registry = secured(t, folder, {}).registry.as_user("root")
        assert registry.get("/subjects") == []
        status, text = from_afar(registry)
        assert status == 401 and "only in TLS" in text, text

    with t.case("an encrypted cluster without authentication serves other machines over plain HTTP only if a property says so"):
        broker = one_broker(t, {"listeners": f"SSL://127.0.0.1:{free_port()}", "ssl.keystore.type": "PEM",
                                "ssl.keystore.location": folder / "broker-both.pem"})
        assert broker.registry.get("/subjects") == []
        status, text = from_afar(broker.registry)
        assert status == 403 and "ringlog.schema.registry.security.protocol=SSL" in text, text
        broker.settings["ringlog.schema.registry.security.protocol"] = "PLAINTEXT"
        assert from_afar(broker.restart().registry) == (200, "[]")


def from_afar(registry):
    """Status and body of a request from the address of a service mesh's proxy."""
    with closing(HTTPConnection(registry.host, registry.port, TIMEOUT_SECONDS, source_address=("127.0.0.6", 0))) as meshed:
        meshed.request("GET", "/subjects", headers=registry.headers)
        response = meshed.getresponse()
        return response.status, response.read().decode()
