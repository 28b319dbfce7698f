"""A web server on loopback whose answers a test writes."""

from collections import namedtuple
from contextlib import contextmanager

from web_server import QuietHandler, WebServer

Request = namedtuple("Request", "method path headers body")


def error(status, code):
    """An answer as S3, GCS and Azure give it."""
    return status, f"<Error><Code>{code}</Code></Error>", {}


@contextmanager
def web_mock(answer, key_and_certificate=None):
    """`answer(request)` returns status, body and headers. The server has `endpoint`, and the `requests` so far."""

    class Handler(QuietHandler):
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

    with WebServer(Handler, key_and_certificate=key_and_certificate) as server:
        server.requests = []
        yield server
