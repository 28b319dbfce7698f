"""Chains of certificates. Clients present them to a listener, and servers to a command."""

import socket
import ssl
import subprocess
from functools import partial

import x509
from broker import RINGLOG
from case import ADMITTED, REJECTED, Case
from suite import TIMEOUT_SECONDS
from wire import Closed, Wire
from x509 import CERTIFICATE_SIGNING, ENCIPHERMENT, SIGNATURE, attribute, basic_constraints, extension, host, key_usage, only_domain, purposes

NO_CA_ROW = "a trusted certificate of X.509 version 1 that is not self-signed"
STRICTER_ROW = "a certificate with unusual extensions"
WEAK_ROW = "an expired certificate in the truststore, or a weak signature"
CONSTRAINTS_ROW = "a CA with name constraints"

CA, NO_CA = basic_constraints(True), basic_constraints(False)
KEY_ID = extension("2.5.29.14", x509.der(4, b"id"))
EXPLICIT_POLICY = extension("2.5.29.36", x509.sequence(x509.der(0x80, b"\0")))
EXPIRED = {"years": (2020, 2021)}


def link(*extensions, trusted=False, version=3, **fields):
    """A certificate of a chain. The first one is self-signed, and each issues the next. The peer presents those after the trusted one."""
    return {"trusted": trusted, "extensions": extensions if version == 3 else None, **fields}


anchor = partial(link, trusted=True)
ROOT, LEAF = anchor(CA), link(NO_CA)

TRUST = [
    ("a CA", ADMITTED, ROOT, LEAF),
    ("an unknown CA", REJECTED, link(CA), LEAF),
    ("an expired CA", ADMITTED, anchor(CA, **EXPIRED), LEAF),
    ("a root of version 1", ADMITTED, anchor(version=1), link(version=1)),
    ("a trusted intermediate CA", ADMITTED, link(CA), anchor(CA), LEAF),
    ("a presented intermediate CA", ADMITTED, ROOT, link(CA, key_usage(CERTIFICATE_SIGNING)), LEAF),
    ("keytool's self-signed certificate", ADMITTED, anchor(KEY_ID)),
    ("a trusted certificate that may not sign", ADMITTED, anchor(NO_CA, key_usage(ENCIPHERMENT))),
    ("a trusted certificate of an unknown CA", ADMITTED, link(CA), anchor(NO_CA)),
    ("a trusted certificate that has expired", WEAK_ROW, anchor(NO_CA, **EXPIRED)),
    ("signed by keytool's self-signed certificate", REJECTED, anchor(KEY_ID), LEAF),
    ("signed by version 3 without extensions", REJECTED, anchor(), LEAF),
    ("signed by CA:FALSE", REJECTED, anchor(NO_CA), LEAF),
    ("signed by keyCertSign without CA:TRUE", REJECTED, anchor(key_usage(CERTIFICATE_SIGNING)), LEAF),
    ("signed by CA:TRUE without keyCertSign", REJECTED, anchor(CA, key_usage(SIGNATURE)), LEAF),
    ("a CA below a trusted client", REJECTED, anchor(KEY_ID), link(CA), LEAF),
    ("signed by a trusted client of version 1", NO_CA_ROW, link(CA), anchor(version=1), LEAF),
    ("signed by a client", REJECTED, ROOT, link(KEY_ID), LEAF),
    ("signed by a client of version 1", REJECTED, ROOT, link(version=1), LEAF),
    ("an intermediate CA without keyCertSign", REJECTED, ROOT, link(CA, key_usage(SIGNATURE)), LEAF),
    ("an expired intermediate CA", REJECTED, ROOT, link(CA, **EXPIRED), LEAF),
    ("a chain beyond pathlen", REJECTED, ROOT, link(basic_constraints(True, 0)), link(CA), LEAF),
    ("a missing policy", REJECTED, ROOT, link(CA, EXPLICIT_POLICY), LEAF),
    ("a host within name constraints", ADMITTED, ROOT, link(CA, only_domain("a.example")), link(host("b.a.example"))),
    ("a host outside name constraints", REJECTED, ROOT, link(CA, only_domain("a.example")), link(host("b.example"))),
    ("a common name outside name constraints", REJECTED, ROOT, link(CA, only_domain("a.example")), link(subject=[attribute("admin")])),
    ("a common name within name constraints", CONSTRAINTS_ROW, ROOT, link(CA, only_domain("a.example")), link(subject=[attribute("a.example")])),
    ("a host outside the name constraints of a root", CONSTRAINTS_ROW, anchor(CA, only_domain("a.example")), link(host("b.example"))),
    ("expired", REJECTED, ROOT, link(**EXPIRED)),
    ("not yet valid", REJECTED, ROOT, link(years=(2119, 2120))),
    ("signed with SHA-1", WEAK_ROW, ROOT, link(digest="sha1")),
    ("a key for signatures", ADMITTED, ROOT, link(key_usage(SIGNATURE), purposes(x509.CLIENT_AUTH, x509.SERVER_AUTH))),
    ("a key only for encryption", REJECTED, ROOT, link(key_usage(ENCIPHERMENT))),
    ("a key for mail", REJECTED, ROOT, link(purposes("1.3.6.1.5.5.7.3.4"))),
    ("Netscape's type for both sides", ADMITTED, ROOT, link(extension("2.16.840.1.113730.1.1", x509.bits(0xC0)))),
    ("Netscape's type for mail", REJECTED, ROOT, link(extension("2.16.840.1.113730.1.1", x509.bits(0x20)))),
    ("an unknown critical extension", REJECTED, ROOT, link(extension("1.2.3.4", x509.sequence(), critical=True))),
    ("any purpose", STRICTER_ROW, ROOT, link(purposes(x509.ANY_PURPOSE))),
    ("a peer with CA:TRUE", STRICTER_ROW, ROOT, link(CA)),
    ("an intermediate CA for mail", STRICTER_ROW, ROOT, link(CA, purposes("1.3.6.1.5.5.7.3.4")), LEAF),
    ("no subject", REJECTED, ROOT, link(host("a.example"), subject=[])),
    ("no subject, but a critical host", ADMITTED, ROOT, link(host("a.example", critical=True), subject=[])),
]

SUBJECTS = [
    *([attribute(text)] for text in ["admin\xa0", "\u2003admin", " admin ", "admin\r", "admin\n", "admin\0", "Jürgen", "a,OU=b", '#+<>;"\\', ""]),
    *([attribute("Jürgen".encode(), tag=tag)] for tag in [x509.PRINTABLE, x509.TELETEX, x509.IA5]),
    [attribute("Jürgen".encode("latin-1"), tag=x509.TELETEX)],
    [attribute("Jürgen".encode("utf-16-be"), tag=x509.BMP)],
    [attribute(b"admin!", tag=x509.BMP)],
    [attribute("admin".encode("utf-32-be"), tag=x509.UNIVERSAL)],
    [attribute("ops", x509.OU), attribute("admin"), attribute("a@b.example", x509.EMAIL, x509.IA5)],
    [attribute("a") + attribute("b", x509.OU)],
    [attribute("b", x509.OU) + attribute("a")],
]


class Chains:
    """All chains share one truststore, so their trusted certificates have distinct names."""

    def __init__(self, folder):
        self.folder, self.truststore = folder, folder / "trusted.pem"
        self.keys = [x509.Key(folder / f"{depth}.key") for depth in range(4)]
        self.trusted = []
        self.of_both = [self.chain(title, outcome, links) for title, outcome, *links in TRUST]
        self.of_clients = [self.chain(f"subject {number}", ADMITTED, [ROOT, link(subject=subject)]) for number, subject in enumerate(SUBJECTS)]
        self.of_clients.append(self.chain("a key of a server", REJECTED, [ROOT, link(purposes(x509.SERVER_AUTH))]))
        self.truststore.write_text("".join(self.trusted))
        self.settings = {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.of_both[0][2], "ssl.truststore.type": "PEM",
                         "ssl.truststore.location": self.truststore,
                         "ssl.client.auth": "requested"}  # A client that withholds its certificate then does not look rejected.

    def chain(self, title, outcome, links):
        issuer, presented = None, []
        for depth, fields in enumerate(map(dict, links)):
            is_trusted, subject = fields.pop("trusted"), fields.pop("subject", [attribute(f"{title} {depth}")])
            issuer = x509.certificate(x509.name(*subject), self.keys[depth], issuer, **fields)
            if is_trusted:
                self.trusted.append(issuer.pem)
            presented = [] if is_trusted else [issuer.pem, *presented]
        pem, file = "".join(presented or [issuer.pem]), self.folder / f"{title}.pem"
        file.write_text(issuer.key.path.read_text() + pem)
        return title, outcome, file, {"trusted_file": str(self.truststore), "chain": pem}

    def clients(self, port, user_of):
        def ask(file):
            own = context(ssl.PROTOCOL_TLS_CLIENT, file)
            with Wire(("127.0.0.1", port)) as wire:
                try:
                    wire.socket = own.wrap_socket(wire.socket)
                    return user_of(wire)
                except ssl.SSLError, ConnectionError, Closed:
                    return None

        return [Case(title, outcome, question | {"side": "client"}, partial(ask, file))
                for title, outcome, file, question in self.of_both + self.of_clients]

    def servers(self):
        properties = self.folder / "client.properties"
        properties.write_text(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={self.truststore}\n"
                              "ssl.endpoint.identification.algorithm=\n")

        def ask(file):
            own = context(ssl.PROTOCOL_TLS_SERVER, file)
            with socket.create_server(("127.0.0.1", 0)) as server:
                server.settimeout(TIMEOUT_SECONDS)
                line = [RINGLOG, "topic", "list", "--bootstrap", f"127.0.0.1:{server.getsockname()[1]}", "--command-config", properties]
                with subprocess.Popen(line, stderr=subprocess.DEVNULL) as client:
                    try:
                        own.wrap_socket(server.accept()[0], server_side=True).close()
                        return "trusted"
                    except ssl.SSLError, ConnectionError:
                        return None
                    finally:
                        client.kill()

        return [Case(title, outcome, question | {"side": "server"}, partial(ask, file)) for title, outcome, file, question in self.of_both]


def context(protocol, file):
    made = ssl.SSLContext(protocol)
    made.check_hostname, made.verify_mode = False, ssl.CERT_NONE
    made.set_ciphers("DEFAULT:@SECLEVEL=0")
    made.load_cert_chain(file)
    return made
