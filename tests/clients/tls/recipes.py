"""Keys and certificates as the common recipes for Kafka make them."""

import socket
import ssl
from contextlib import contextmanager

from broker import StartFailed, free_port
from certificates import PASSWORD
from suite import TIMEOUT_SECONDS, command, wait_until
from wire import API_VERSIONS, request


def pem(store, path):
    return {f"ssl.{store}.type": "PEM", f"ssl.{store}.location": path}


@contextmanager
def serving(t, *listeners, settings=None):
    """Gives a broker and its ports. It has a listener with TLS for each dictionary of properties."""
    broker, ports = t.broker(settings, start=False), [free_port() for _ in listeners]
    broker.settings |= {
        "listeners": ",".join([f"PLAINTEXT://{broker.bootstrap}", *(f"L{at}://127.0.0.1:{port}" for at, port in enumerate(ports))]),
        "listener.security.protocol.map": ",".join(["PLAINTEXT:PLAINTEXT", *(f"L{at}:SSL" for at in range(len(ports)))]),
        **{f"listener.name.l{at}.{name}": value for at, own in enumerate(listeners) for name, value in own.items()},
    }
    with broker:
        yield broker, ports


def refusal(t, listener):
    try:
        with serving(t, listener):
            raise AssertionError("the broker has started")
    except StartFailed as failed:
        return str(failed)


def is_served(port, key=None, version=ssl.TLSVersion.TLSv1_3):
    """Whether a client with this file of key and certificates gets an answer. It checks the broker's signature, not its issuer."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    if key:
        context.load_cert_chain(key)
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)) as connection:
            connection.sendall(request(API_VERSIONS, 0, 1, b""))
            return bool(connection.recv(4))
    except (ssl.SSLError, ConnectionError):
        return False


def certify(made, name, authority, key, digest="-sha256", days="30"):
    """Writes NAME-both.pem with a new key of this curve, or of this option of `openssl req -newkey`. Returns its path."""
    new_key = ["-newkey", key] if ":" in key else ["-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{key}"]
    made.run("openssl", "req", "-new", *new_key, "-nodes", "-keyout", f"{name}.key", "-subj", f"/CN={name}", "-out", f"{name}.csr")
    signer = ["-CA", f"{authority}.pem", "-CAkey", f"{authority}.key"] if authority else ["-key", f"{name}.key", "-extfile", "ca.ext"]
    (made.folder / "ca.ext").write_text("basicConstraints=CA:TRUE\n")
    made.run("openssl", "x509", "-req", "-in", f"{name}.csr", *signer, digest, "-days", days, "-out", f"{name}.pem")
    both = made.folder / f"{name}-both.pem"
    both.write_text((made.folder / f"{name}.key").read_text() + (made.folder / f"{name}.pem").read_text())
    return both


def recipes(t, made):
    """`made` has the keys of broker and alice, and Java's stores of the broker."""
    home = made.folder
    own = pem("keystore", home / "broker-both.pem")
    mutual = {"ssl.client.auth": "required"}

    stores = [own | mutual | {"ssl.truststore.location": home / name, "ssl.truststore.password": PASSWORD} for name in ["broker.p12", "broker.jks"]]
    with t.case("a keystore as truststore trusts the certificate of its key, and no other"), serving(t, *stores) as (_, ports):
        for port in ports:
            assert is_served(port, home / "broker-both.pem") and not is_served(port, home / "alice-both.pem")

    with t.case("encrypted keys open with their password"):
        closed = []
        for option, scheme in [("-v1", "PBE-SHA1-3DES"), ("-v2", "des3"), ("-v2", "aes256")]:
            made.run("openssl", "pkcs8", "-topk8", option, scheme, "-in", "broker.key", "-passout", f"pass:{PASSWORD}", "-out", scheme)
            (home / scheme).write_text((home / scheme).read_text() + (home / "broker.pem").read_text())
            closed.append(pem("keystore", home / scheme) | {"ssl.key.password": PASSWORD})
        with serving(t, *closed) as (_, ports):
            assert all(is_served(port) for port in ports)
        said = refusal(t, closed[0] | {"ssl.key.password": "wrong"})
        assert "PBE-SHA1-3DES: ssl.key.password does not fit" in said, said

    with t.case("authorities and clients may have any of the three curves, with any of the three hashes"):
        curves = ["P-256", "P-384", "P-521"]
        for curve in curves:
            certify(made, curve, None, curve)
        (home / "curves.pem").write_text("".join((home / f"{curve}.pem").read_text() for curve in curves))
        with serving(t, own | mutual | pem("truststore", home / "curves.pem")) as (_, [port]):
            for curve in curves:
                for digest in ["-sha256", "-sha384", "-sha512"]:
                    assert is_served(port, certify(made, "client", curve, "P-256", digest)), (curve, digest)
                certify(made, curve, None, curve)
                assert not is_served(port, certify(made, "client", curve, "P-256", "-sha512")), f"another authority called {curve} is trusted"
        with serving(t, own | mutual | pem("truststore", home / "ca.pem")) as (_, [port]):
            large = certify(made, "large", "ca", "P-521")
            assert is_served(port, large) and is_served(port, large, ssl.TLSVersion.TLSv1_2)

    with t.case("a listener names its authorities, by which clients choose among their keys"):
        (home / "two.pem").write_text((home / "ca.pem").read_text() + (home / "foreign-ca.pem").read_text())
        with serving(t, own | mutual | pem("truststore", home / "two.pem")) as (_, [port]):
            for version in ["-tls1_2", "-tls1_3"]:
                said = command(["openssl", "s_client", version, "-connect", f"127.0.0.1:{port}", "-cert", home / "alice-both.pem"], input=b"")[1]
                assert "Acceptable client certificate CA names\nCN=ca\nCN=foreign-ca\n" in said.replace(" = ", "="), said

    with t.case("a broker may have a key of P-521, and a weak key is refused with its file and its length"):
        with serving(t, pem("keystore", certify(made, "large", "ca", "P-521"))) as (_, [port]):
            assert is_served(port) and is_served(port, version=ssl.TLSVersion.TLSv1_2)
        said = refusal(t, pem("keystore", certify(made, "weak", "ca", "rsa:1024")))
        assert "weak-both.pem: its private key (RSA with 1024 bits)" in said, said

    expired = pem("keystore", certify(made, "expired", "ca", "P-256", days="0"))
    with t.case("an expired certificate gets a warning and a metric"), serving(t, expired, own) as (broker, _):
        wait_until(lambda: "a certificate has expired" in broker.output(), "the line in the log")
        [line] = [line for line in broker.output().splitlines() if "a certificate has expired" in line]
        assert "L0" in line and "CN=expired" in line, line
        metrics = broker.http("/metrics")[1]
        for listener, count in [("L0", 1), ("L1", 0)]:
            assert f'ringlog_certificates_expired{{listener="{listener}",store="keystore"}} {count}' in metrics, listener

    providers = {"config.providers": "dir", "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider"}
    (secret := home / "secret").mkdir()
    provided = {"ssl.keystore.type": "PEM", "ssl.keystore.key": f"${{dir:{secret}:tls.key}}", "ssl.truststore.type": "PEM",
                "ssl.keystore.certificate.chain": f"${{dir:{secret}:tls.crt}}", "ssl.truststore.certificates": f"${{dir:{secret}:ca.crt}}"}

    def renew(name):
        """Writes a self-signed certificate, as the three files of a Kubernetes Secret."""
        both = certify(made, name, None, "P-256")
        for entry, ending in [("tls.key", "key"), ("tls.crt", "pem"), ("ca.crt", "pem")]:
            (secret / entry).write_text((home / f"{name}.{ending}").read_text())
        return both

    first = renew("first")
    with t.case("a config provider gives a listener its key, certificate and CA, and a renewal changes all three"), \
            serving(t, provided | mutual, settings=providers) as (broker, [port]):
        assert is_served(port, first)
        second = renew("second")
        wait_until(lambda: is_served(port, second), "the new CA")
        assert not is_served(port, first) and 'store="keystore",subject="CN=second"' in broker.http("/metrics")[1]
