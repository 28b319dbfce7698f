"""First messages of OAUTHBEARER and PLAIN, with the settings of the listeners that get them."""

import base64
import json
import time

import x509
from case import ADMITTED, REJECTED
from suite import command

MODULES = "org.apache.kafka.common.security"
STRICTER_ROW = "an OAuth token with unusual claims or keys"
# Each looks like "admin", or becomes it in some library.
NAMES = ["admin", "Admin", " admin ", "admin\t\r\n", "admin\x01", "\x1fadmin", "admin\x7f", "admin\x85", "admin\xa0", "\u2003admin", "admin\u2028",
         "admin\u3000", "\ufeffadmin", "ad\xadmin", "\uff41dmin", "\xa0"]
BEARER = {"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.jaas.config": f"{MODULES}.oauthbearer.OAuthBearerLoginModule required;"}


def encode(content):
    if isinstance(content, dict):
        content = json.dumps({name: value for name, value in content.items() if value is not None})
    return base64.urlsafe_b64encode(content.encode() if isinstance(content, str) else content).rstrip(b"=").decode()


def bearer(token, acting_as=""):
    return f"n,{acting_as and f'a={acting_as}'},\x01auth=Bearer {token}\x01\x01"


def unsigned(name):
    return bearer(f"{encode({'alg': 'none'})}.{encode({'sub': name, 'exp': 1 << 33})}.")


def listeners(folder):
    """By the listener's name: its settings, and its messages with title and outcome."""
    keys = []
    for name in ["first", "second"]:
        command(["openssl", "genrsa", "-out", folder / name, "2048"])
        modulus = command(["openssl", "rsa", "-in", folder / name, "-noout", "-modulus"])[1].strip().split("=")[1]
        keys.append({"kty": "RSA", "kid": name, "x5t": encode(name), "n": encode(bytes.fromhex(modulus)), "e": "AQAB"})
    keys[1]["alg"] = "RS256"
    (folder / "keys.json").write_text(json.dumps({"keys": keys}))
    now = int(time.time())
    valid = {"sub": "alice", "email": "a@b", "iss": "issuer", "aud": "kafka", "iat": now - 3600, "exp": now + 3600}

    def token(header=None, key="first", appended="", acting_as="", **claims):
        """`appended` has further claims as text."""
        header = {"alg": "RS256", "kid": key, **(header or {})}
        text = json.dumps({name: value for name, value in (valid | claims).items() if value is not None})
        signed = f"{encode(header)}.{encode(text[:-1] + appended + '}')}"
        signature = x509.sign(folder / key, signed.encode(), "-sha512" if header["alg"] == "RS512" else "-sha256")
        return bearer(f"{signed}.{encode(signature)}", acting_as)

    def tokens(outcome, *changes):
        return [(str(change), outcome, token(**change)) for change in changes]

    signed = BEARER | {"sasl.oauthbearer.jwks.endpoint.url": f"file://{folder}/keys.json"}
    expecting = {"sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.expected.audience": "kafka,padded\xa0"}
    by_email = {"sasl.oauthbearer.allow.unverified.issuer": "true", "sasl.oauthbearer.allow.unverified.audience": "true",
                "sasl.oauthbearer.sub.claim.name": "email"}
    handler = f"{MODULES}.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
    passwords = f'{MODULES}.plain.PlainLoginModule required user_admin="secret" user_guest\xa0="secret";'
    return {
        "signed": (signed | expecting, [
            *tokens(ADMITTED, *({"sub": name} for name in NAMES), {"aud": ["other", "kafka"]}, {"aud": "padded\xa0"}, {"iat": now + 1800},
                    {"exp": now + 3600.5}, {"scope": ["a", "a\xa0", "\u2003"]}, {"jti": "a"}, {"appended": ',"nbf":null'}, {"key": "second"},
                    {"header": {"kid": None}}, {"header": {"alg": "RS512"}}, {"header": {"x5t": encode("first"), "typ": "at+jwt"}},
                    {"acting_as": "alice"}),
            *tokens(REJECTED, *({name: None} for name in ["sub", "iss", "aud", "iat", "exp"]), {"sub": ""}, {"sub": " \x01"}, {"sub": 7},
                    {"sub": ["admin"]}, {"iss": "issuer "}, {"iss": "Issuer"}, {"iss": ["issuer"]}, {"aud": "padded"}, {"aud": "kafka "},
                    {"aud": ["kafka", 7]}, {"aud": []}, {"exp": now - 600}, {"exp": str(now + 3600)}, {"exp": 1e30}, {"exp": 1 << 62},
                    {"iat": -1}, {"iat": now + 7200}, {"nbf": now + 1800}, {"nbf": "now"}, {"jti": 7}, {"scope": ""}, {"scope": "\x01"},
                    {"scope": ["a", "a\x01"]}, {"scope": ["a", 7]}, {"appended": ',"sub":"admin"'}, {"appended": ',"a":[{"b":1,"b":2}]'},
                    {"key": "second", "header": {"kid": "first"}}, {"key": "second", "header": {"kid": None}}, {"header": {"kid": "First"}},
                    {"header": {"x5t": encode("second")}}, {"header": {"alg": "none"}}, {"header": {"alg": "HS256"}}, {"header": {"alg": "rs256"}},
                    {"header": {"crit": ["a"], "a": 1}}, {"header": {"b64": False}}, {"header": {"cty": "JWT"}}, {"acting_as": "admin"}),
            *tokens(STRICTER_ROW, {"scope": 7}, {"nbf": -1}, {"sub": "admin\ud800"}, {"key": "second", "header": {"alg": "RS512"}}),
        ]),
        "email": (signed | by_email, [
            *tokens(ADMITTED, {"sub": None, "iss": None, "aud": None}, {"email": " admin\xa0 "}, {"aud": 7}),
            *tokens(REJECTED, {"email": None}, {"sub": 7}, {"iss": 7}, {"appended": ',"email":"admin"'}),
        ]),
        "unsigned": (BEARER | {"sasl.server.callback.handler.class": handler}, [
            *((name, ADMITTED, unsigned(name)) for name in NAMES), *((name, REJECTED, unsigned(name)) for name in ["", " \x01"]),
        ]),
        "plain": ({"sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": passwords}, [
            *((message, ADMITTED, message) for message in ["\0admin\0secret", "admin\0admin\0secret", "\0guest\xa0\0secret"]),
            *((name, REJECTED, f"\0{name}\0secret") for name in [*NAMES[1:], "guest"]),
            *((message, REJECTED, message) for message in ["\0admin\0secret ", "admin\0guest\xa0\0secret", "\0admin\0secret\0"]),
        ]),
    }
