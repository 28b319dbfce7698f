"""Makes keys and certificates with openssl, and Java's stores with the JDK's keytool."""

from broker import free_port
from suite import command

PASSWORD = "test-secret"
DAYS = "30"


class Certificates:
    def __init__(self, folder):
        self.folder = folder
        for name in ["ca", "foreign-ca"]:
            # Python rejects an authority without this extension.
            self.run("openssl", "req", "-x509", *self.new_key(name), "-days", DAYS, "-subj", f"/CN={name}",
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign", "-out", f"{name}.pem")

    def run(self, *line):
        command(["env", f"--chdir={self.folder}", *line])

    @staticmethod
    def new_key(name):
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]

    def issue(self, name, subject, alternative_name):
        """Writes NAME.key and NAME.pem, and NAME-both.pem with both of them."""
        (self.folder / f"{name}.ext").write_text(f"basicConstraints=CA:FALSE\nsubjectAltName={alternative_name}\n")
        self.run("openssl", "req", "-new", *self.new_key(name), "-subj", subject, "-out", f"{name}.csr")
        self.run("openssl", "x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-days", DAYS,
                 "-extfile", f"{name}.ext", "-out", f"{name}.pem")
        both = (self.folder / f"{name}.key").read_text() + (self.folder / f"{name}.pem").read_text()
        (self.folder / f"{name}-both.pem").write_text(both)

    def between_brokers(self, node):
        """The properties with which a broker speaks TLS to the others, and plain text to clients. Issue "broker" first."""
        return {
            "listeners": f"PLAINTEXT://{node.bootstrap},BROKERS://127.0.0.1:{free_port()}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:SSL",
            "inter.broker.listener.name": "BROKERS",
            "ssl.client.auth": "required",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.folder / "broker-both.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.folder / "ca.pem",
        }

    def java_stores(self, name):
        """Writes NAME.p12 and NAME.jks with the key, and trust.jks with the authority."""
        self.run("openssl", "pkcs12", "-export", "-in", f"{name}-both.pem", "-name", name, "-passout", f"pass:{PASSWORD}", "-out", f"{name}.p12")
        self.run("keytool", "-importkeystore", "-noprompt", "-srckeystore", f"{name}.p12", "-srcstorepass", PASSWORD,
                 "-destkeystore", f"{name}.jks", "-deststoretype", "JKS", "-deststorepass", PASSWORD)
        self.run("keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", "ca.pem", "-keystore", "trust.jks",
                 "-storetype", "JKS", "-storepass", PASSWORD)
