"""Writes certificates field by field, because openssl corrects or rejects many of the interesting ones."""

import ssl
import subprocess
from dataclasses import dataclass

from suite import command

UTF8, PRINTABLE, TELETEX, IA5, UNIVERSAL, BMP = 12, 19, 20, 22, 28, 30
CN, OU, EMAIL = "2.5.4.3", "2.5.4.11", "1.2.840.113549.1.9.1"
SIGNATURE, ENCIPHERMENT, CERTIFICATE_SIGNING = 0x80, 0x20, 0x04
SERVER_AUTH, CLIENT_AUTH, ANY_PURPOSE = "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"
ECDSA = {"sha256": "1.2.840.10045.4.3.2", "sha1": "1.2.840.10045.4.1"}


def der(tag, *parts):
    content = b"".join(parts)
    length = len(content).to_bytes(2).lstrip(b"\0")
    return bytes([tag]) + (bytes([len(content)]) if len(content) < 128 else bytes([128 + len(length)]) + length) + content


def sequence(*parts):
    return der(0x30, *parts)


def oid(text):
    def base_128(number, last=True):
        return (base_128(number >> 7, last=False) if number > 127 else b"") + bytes([number & 127 | (0 if last else 128)])

    first, second, *rest = map(int, text.split("."))
    return der(6, *map(base_128, [40 * first + second, *rest]))


def attribute(value, kind=CN, tag=UTF8):
    return sequence(oid(kind), der(tag, value.encode() if isinstance(value, str) else value))


def name(*parts):
    """Each part has the attributes of one relative name."""
    return sequence(*(der(0x31, part) for part in parts))


def extension(kind, value, critical=False):
    return sequence(oid(kind), der(1, b"\xff") if critical else b"", der(4, value))


def bits(byte):
    return der(3, bytes([(byte & -byte).bit_length() - 1, byte]))


def basic_constraints(is_ca, depth=None):
    return extension("2.5.29.19", sequence(der(1, b"\xff") if is_ca else b"", b"" if depth is None else der(2, bytes([depth]))))


def key_usage(byte):
    return extension("2.5.29.15", bits(byte))


def purposes(*kinds):
    return extension("2.5.29.37", sequence(*map(oid, kinds)))


def host(text, critical=False):
    return extension("2.5.29.17", sequence(der(0x82, text.encode())), critical)


def only_domain(text):
    return extension("2.5.29.30", sequence(der(0xA0, sequence(der(0x82, text.encode())))), critical=True)


class Key:
    def __init__(self, path):
        self.path = path
        command(["openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", path])
        self.public = _openssl("pkey", "-in", path, "-pubout", "-outform", "DER")


def sign(path, message, *options):
    return _openssl("dgst", *options, "-sign", path, input=message)


def _openssl(*arguments, input=None):
    return subprocess.run(["openssl", *arguments], input=input, capture_output=True, check=True).stdout


@dataclass
class Certificate:
    subject: bytes
    key: Key
    pem: str


def certificate(subject, key, issuer, extensions, years=(2020, 2120), digest="sha256"):
    """Without an issuer, it is self-signed. With None as its extensions, it has version 1."""
    algorithm = sequence(oid(ECDSA[digest]))
    validity = sequence(*(der(0x17, b"%02d0101000000Z" % (year % 100)) if year < 2050 else der(0x18, b"%d0101000000Z" % year) for year in years))
    fields = sequence(b"" if extensions is None else der(0xA0, der(2, b"\2")), der(2, b"\1"), algorithm, issuer.subject if issuer else subject,
                      validity, subject, key.public, der(0xA3, sequence(*extensions)) if extensions else b"")
    signature = sign((issuer.key if issuer else key).path, fields, f"-{digest}")
    return Certificate(subject, key, ssl.DER_cert_to_PEM_cert(sequence(fields, algorithm, der(3, b"\0", signature))))
