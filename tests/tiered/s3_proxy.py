"""A proxy between brokers and the S3 server. It counts requests, and adds delay and faults.

    proxy.delay = 0.05                                     every request waits so many seconds
    proxy.upload_rate = 100_000                            each connection takes so many bytes a second
    with proxy.outage(): ...                               every connection is closed without an answer
    with proxy.fail(503, share=0.3): ...                   three of ten requests get this status
    with proxy.hang("PUT", "manifest", times=1) as fault:  the request waits, and continues at the end of the block
        wait_until(lambda: fault.hits, "a write")
    with proxy.lose_answers("PUT", status=500): ...        the server does the work, but the broker does not learn it
    proxy.count("GET", r"\\.log$")                         requests so far

A fault begins when it is made. It ends with its block, or with `end()`. `method` and `path` (a regular expression) choose its requests.
"""

import contextlib
import fcntl
import os
import re
import socket
import threading
import time
from collections import namedtuple
from urllib.parse import unquote

from broker import free_port
from s3 import signature

# `path` has the bucket, the key and the query. `range` is the header's text, or None. A deletion is a POST with the query "delete".
Request = namedtuple("Request", "method path range")
PIPE_BYTES = 1 << 20


class Fault:
    def __init__(self, kind, method=None, path="", times=None, after=0, share=1.0, status=None, code=None, only=None):
        """The fault spares the first `after` requests that match. Then it hits the `share` of them, at most `times` in all.
        `only(request, head)` narrows the requests that match."""
        self.kind, self.method, self.path, self.status, self.code = kind, method, re.compile(path), status, code
        self.times, self.after, self.share, self.only = times, after, share, only
        self.matches = self.hits = 0
        self.ended = threading.Event()

    def end(self):
        self.ended.set()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()

    def takes(self, request, head):
        if self.ended.is_set() or self.method not in (None, request.method) or not self.path.search(request.path):
            return False
        if self.only and not self.only(request, head):
            return False
        self.matches += 1
        is_hit = self.hits != self.times and self.hits < (self.matches - self.after) * self.share
        self.hits += is_hit
        return is_hit


class S3Proxy:
    def __init__(self, target):
        self.target, self.delay, self.upload_rate, self.requests = target, 0, None, []
        self._faults, self._lock, self._sockets = [], threading.Lock(), set()
        self.address = ("127.0.0.1", free_port())
        self.endpoint = "http://{}:{}".format(*self.address)
        self._listener = socket.create_server(self.address, backlog=1024)
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        for end in [self._listener, *list(self._sockets)]:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.heal()

    def count(self, method=None, path=""):
        return sum(method in (None, request.method) and bool(re.search(path, request.path)) for request in list(self.requests))

    def writes(self, path=""):
        """All requests but GETs. Two calls of `count` cannot tell that, because a read may arrive between them."""
        return [request for request in list(self.requests) if request.method != "GET" and re.search(path, request.path)]

    # -- faults -------------------------------------------------------------------------------------------------

    def outage(self, method=None, path="", **choice):
        return self._add(Fault("outage", method, path, **choice))

    def fail(self, status=503, method=None, path="", code="SlowDown", **choice):
        """Answers in place of the server. `code` is S3's name of the error."""
        return self._add(Fault("fail", method, path, status=status, code=code, **choice))

    def expire_credentials(self, method=None, path="", **choice):
        return self.fail(400, method, path, code="ExpiredToken", **choice)

    def hang(self, method=None, path="", **choice):
        """Requests reach the server when the fault ends, also if their broker has given up or died."""
        return self._add(Fault("hang", method, path, **choice))

    def hold_answers(self, method=None, path="", **choice):
        """Requests reach the server at once. Their answers wait until the fault ends."""
        return self._add(Fault("hold", method, path, **choice))

    def lose_answers(self, method=None, path="", status=None, **choice):
        """Requests reach the server. The broker gets `status`, or a closed connection."""
        return self._add(Fault("lose", method, path, status=status, code="InternalError", **choice))

    def ignore_conditions(self, method=None, path="", **choice):
        """A conditional write overwrites every object. The proxy signs it again, without its condition."""
        return self._add(Fault("ignore", method, path, **choice))

    def demand_checksums(self):
        """As a bucket of S3 with Object Lock."""
        return self.fail(400, "PUT", code="InvalidRequest", only=lambda _, head: not header(head, "x-amz-checksum-sha256"))

    def allow_one_write_a_second(self):
        """To each key, as GCS and R2 do."""
        passed_at = {}

        def is_early(request, _):
            if time.monotonic() < passed_at.get(request.path, -1) + 1:
                return True
            passed_at[request.path] = time.monotonic()
            return False

        return self.fail(429, "PUT", only=is_early)

    def heal(self):
        self.delay, self.upload_rate = 0, None
        for fault in self._faults:
            fault.end()

    def _add(self, fault):
        with self._lock:
            self._faults = [other for other in self._faults if not other.ended.is_set()] + [fault]
        return fault

    # -- connections --------------------------------------------------------------------------------------------

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client):
        self._sockets.add(client)
        with contextlib.suppress(OSError, EOFError), client, socket.create_connection(self.target) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while self._exchange(client, server):
                pass
        self._sockets.discard(client)

    def _exchange(self, client, server):
        """Serves one request. Returns whether the connection stays open."""
        head = read_head(client)
        size = int(header(head, "content-length") or 0)
        body = read_slowly(client, size, self.upload_rate) if self.upload_rate else read_exactly(client, size)
        method, path = head.decode().split()[:2]
        request = Request(method, unquote(path), header(head, "range"))
        with self._lock:
            self.requests.append(request)
            fault = next((fault for fault in self._faults if fault.takes(request, head)), None)
        kind = fault and fault.kind
        if kind == "outage":
            return False
        if self.delay:
            time.sleep(self.delay)
        if kind == "fail":
            client.sendall(error_answer(fault))
            return True
        if kind == "hang":
            fault.ended.wait()
        server.sendall(without_conditions(head, self.target) if kind == "ignore" else head)
        server.sendall(body)
        answer = read_head(server)
        if kind == "hold":
            fault.ended.wait()
        if kind == "lose":
            if fault.status:
                client.sendall(error_answer(fault))
            return False
        client.sendall(answer)
        if method != "HEAD":
            pass_body(answer, server, client)
        return header(answer, "connection") != "close"


def read_head(end, mark=b"\r\n\r\n"):
    """Reads up to the mark and not further, so that the kernel can pass on the rest."""
    head = b""
    while not head.endswith(mark):
        seen = end.recv(1 << 14, socket.MSG_PEEK)
        if not seen:
            raise EOFError
        at = (head + seen).find(mark)
        head += read_exactly(end, len(seen) if at < 0 else at + len(mark) - len(head))
    return head


def read_exactly(end, size):
    data = b""
    while len(data) < size:
        if not (more := end.recv(size - len(data), socket.MSG_WAITALL)):
            raise EOFError
        data += more
    return data


def read_slowly(end, size, rate):
    end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)  # a slow link holds no megabytes
    data = bytearray()
    while len(data) < size:
        data += (piece := read_exactly(end, min(size - len(data), rate // 10)))
        time.sleep(len(piece) / rate)
    return data


def header(head, name):
    found = re.search(rf"\r\n{name}: *([^\r]*)", head.decode("latin-1"), re.IGNORECASE)
    return found and found[1]


def pass_body(head, source, target):
    if header(head, "transfer-encoding") != "chunked":
        splice(source, target, int(header(head, "content-length") or 0))
        return
    size = None
    while size != 0:
        line = read_head(source, b"\r\n")
        size = int(line, 16)
        target.sendall(line + read_exactly(source, size + 2))


def splice(source, target, size):
    """Moves bytes inside the kernel, so that the proxy does not limit a benchmark."""
    if size < PIPE_BYTES // 16:
        target.sendall(read_exactly(source, size))
        return
    out, into = os.pipe()
    try:
        with contextlib.suppress(PermissionError):  # a user's pipes have a budget
            fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        while size:
            if not (piped := os.splice(source.fileno(), into, min(size, PIPE_BYTES))):
                raise EOFError
            size -= piped
            while piped:
                piped -= os.splice(out, target.fileno(), piped)
    finally:
        os.close(out)
        os.close(into)


def error_answer(fault):
    body = f"<?xml version='1.0'?><Error><Code>{fault.code}</Code><Message>a fault of the test</Message></Error>"
    return f"HTTP/1.1 {fault.status} Fault\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def without_conditions(head, target):
    """The signature covers the conditions, so the request needs a new one."""
    if not header(head, "if-match") and not header(head, "if-none-match"):
        return head
    method, path = head.decode().split()[:2]
    headers = signature(target, method, path, "") | {"content-length": header(head, "content-length")}
    return "\r\n".join([f"{method} {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]).encode()
