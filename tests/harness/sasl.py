"""SASL authentication as raw requests, for what client libraries do not do: other orders, bare tokens, wrong proofs."""

import base64
import hashlib
import hmac

from wire import int32

SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36
UNSUPPORTED_SASL_MECHANISM, ILLEGAL_SASL_STATE, SASL_AUTHENTICATION_FAILED = 33, 34, 58


def code(answer):
    """The error code of a SaslHandshake or SaslAuthenticate."""
    return int.from_bytes(answer[:2], "big", signed=True)


def framed(token):
    """The token in a SaslAuthenticate, or a bare one after SaslHandshake v0."""
    return int32(len(token)) + token


def plain(user, password):
    return framed(f"\0{user}\0{password}".encode())


class Scram:
    """A client of SCRAM-SHA-256 (RFC 5802). The user's name must have no comma and no equals sign."""

    def __init__(self, user, password):
        self.user, self.password = f"n={user},r=abc", password

    def first(self):
        return framed(f"n,,{self.user}".encode())

    def proof(self, challenge):
        """The client's last token. `challenge` is the broker's first one."""
        challenge = challenge.decode()
        attributes = dict(attribute.split("=", 1) for attribute in challenge.split(","))
        salted = hashlib.pbkdf2_hmac("sha256", self.password.encode(), base64.b64decode(attributes["s"]), int(attributes["i"]))
        key = hmac.digest(salted, b"Client Key", "sha256")
        last = f"c=biws,r={attributes['r']}"
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{self.user},{challenge},{last}".encode(), "sha256")
        proof = bytes(one ^ other for one, other in zip(key, signature, strict=True))
        return framed(f"{last},p={base64.b64encode(proof).decode()}".encode())
