"""The web server of mocks and proxies, on loopback."""

import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SHUTDOWN_POLL_SECONDS = 0.02


class QuietHandler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass


class WebServer(ThreadingHTTPServer):
    """Serves in the background until it is closed."""

    def __init__(self, handler, port=0, key_and_certificate=None):
        super().__init__(("127.0.0.1", port), handler)
        self.endpoint = f"{'https' if key_and_certificate else 'http'}://127.0.0.1:{self.server_port}"
        if key_and_certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(key_and_certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=[SHUTDOWN_POLL_SECONDS], daemon=True).start()

    def handle_error(self, request, client_address):
        # Killed brokers reset their connections, and that traceback would look like a failure.
        if not isinstance(sys.exc_info()[1], ConnectionError | ssl.SSLError):
            super().handle_error(request, client_address)

    def close(self):
        self.shutdown()
        self.server_close()

    def __exit__(self, *_):
        self.close()
