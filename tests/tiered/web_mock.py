"""A web server on loopback whose answers a test writes."""

import ssl
import threading
from collections import namedtuple
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

Request = namedtuple("Request", "method path headers body")


def error(status, code):
    """An answer as S3, GCS and Azure give it."""
    return status, f"<Error><Code>{code}</Code></Error>", {}


@contextmanager
def web_mock(answer, key_and_certificate=None):
    """`answer(request)` returns status, body and headers. The server has `endpoint`, and the `requests` so far."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def serve(self):
            request = Request(self.command, self.path, self.headers, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            server.requests.append(request)
            status, body, headers = answer(request)
            body = body.encode() if isinstance(body, str) else body
            self.send_response(status)
            for name, value in (headers | {"Content-Length": len(body)}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST = do_DELETE = do_CONNECT = serve

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.handle_error = [], lambda *_: None  # killed brokers reset their connections
        server.endpoint = f"{'https' if key_and_certificate else 'http'}://127.0.0.1:{server.server_port}"
        if key_and_certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(key_and_certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
