"""An issuer of tokens on this machine. It signs with openssl, and its key can be changed."""

import base64
import json
import select
import socket
import subprocess
import time
from contextlib import suppress

from suite import command
from web_server import QuietHandler, WebServer

NAME, AUDIENCE = "https://issuer.example", "kafka"
CLIENT = "ringlog:s3cr3t ü"


def encode(content):
    if not isinstance(content, bytes):
        content = json.dumps(content).encode()
    return base64.urlsafe_b64encode(content).rstrip(b"=").decode()


class Issuer:
    """Its server answers /keys with the JWKS, and /token with a token for the client with a password. /moved?URL redirects."""

    def __init__(self, folder):
        self.folder = folder
        self.servers = []
        self.tunnels = []
        self.readings = 0
        self.rotate()

    def rotate(self, key_id=None):
        """Signs with a new key, and forgets the old one."""
        self.key_id = key_id or f"key-{time.monotonic_ns()}"
        self.jwks = {"keys": [self.new_key(self.key_id)]}

    def new_key(self, key_id):
        command(["openssl", "genrsa", "-out", self.folder / f"{key_id}.pem", "2048"])
        modulus = command(["openssl", "rsa", "-in", self.folder / f"{key_id}.pem", "-noout", "-modulus"])[1].strip().split("=")[1]
        return {"kty": "RSA", "use": "sig", "kid": key_id, "n": encode(bytes.fromhex(modulus)), "e": "AQAB"}

    def token(self, key_id=None, named=None, seconds=600, **claims):
        """`key_id` signs, and the header names `named`. A claim that is None is left out."""
        now = int(time.time())
        claims = {"sub": "alice", "iss": NAME, "aud": AUDIENCE, "iat": now - 60, "exp": now + seconds, **claims}
        claims = {name: value for name, value in claims.items() if value is not None}
        key_id = key_id or self.key_id
        message = f"{encode({'alg': 'RS256', 'kid': named or key_id})}.{encode(claims)}"
        signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.folder / f"{key_id}.pem"], input=message.encode(),
                                capture_output=True, check=True)
        return f"{message}.{encode(signed.stdout)}"

    def unsigned_token(self):
        return f"{encode({'alg': 'none'})}.{encode({'sub': 'alice', 'aud': AUDIENCE, 'iss': NAME, 'iat': 0, 'exp': 1 << 40})}."

    def serve(self, port, certificate=None):
        issuer = self

        class Handler(QuietHandler):
            protocol_version = "HTTP/1.1"

            def answer(self, status, content, location=None):
                body = json.dumps(content).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                if location:
                    self.send_header("Location", location)
                self.end_headers()
                self.wfile.write(body)

            def do_GET(self):
                path, _, query = self.path.partition("?")
                if path == "/moved":
                    self.answer(302, {}, location=query)
                else:
                    issuer.readings += 1
                    self.answer(200, issuer.jwks) if path == "/keys" else self.answer(404, {})

            def do_CONNECT(self):
                """As a proxy, whose tunnels all lead to the last server of this issuer."""
                issuer.tunnels.append(self.path)
                self.close_connection = True
                with socket.create_connection(issuer.servers[-1].server_address) as far, suppress(OSError):
                    self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                    other = {far: self.connection, self.connection: far}
                    while True:
                        ready = select.select(list(other), [], [])[0][0]
                        if not (received := ready.recv(65536)):
                            return
                        other[ready].sendall(received)

            def do_POST(self):
                form = self.rfile.read(int(self.headers["Content-Length"])).decode()
                known = "Basic " + base64.b64encode(CLIENT.encode()).decode()
                is_known = self.headers["Authorization"] == known and form == "grant_type=client_credentials&scope=a%20b"
                self.answer(200, {"access_token": issuer.token(), "expires_in": 600}) if is_known else self.answer(401, {})

        self.servers.append(WebServer(Handler, port, certificate))

    def close(self):
        for server in self.servers:
            server.close()
