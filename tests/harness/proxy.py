"""A proxy between clients and a broker that loses or changes a response, breaks connections or rejects them at a chosen moment."""

import contextlib
import functools
import socket
import struct
import threading

ANY_PORT = ("127.0.0.1", 0)


class Proxy:
    """Forwards whole frames. If the broker's `advertised.listeners` names the proxy, clients reach the broker only through it."""

    def __init__(self, target, edit=None):
        """`edit` gets the API key and the frames of a request and its response. It may return another response."""
        self.target, self.edit = target, edit
        self.listener = socket.create_server(ANY_PORT)
        self.bootstrap = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self._links = []
        self._lock = threading.Lock()
        self._lost = None  # the API whose next response is lost, and the action that runs then
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def lose_answer(self, api_key, meanwhile):
        """The broker executes the next request of this API. Then `meanwhile` runs and the client's connection breaks, without a
        response."""
        self._lost = (api_key, meanwhile)

    def cut(self):
        """Breaks all connections. New ones are accepted."""
        with self._lock:
            links, self._links = self._links, []
        for link in links:
            link.close()

    def close(self):
        """Rejects connections from now on."""
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()

    def _accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            try:
                link = Link(self, client)
            except OSError:  # the broker is down
                client.close()
                continue
            with self._lock:
                self._links.append(link)

    def take_lost(self, api_key):
        with self._lock:
            if self._lost is None or self._lost[0] != api_key:
                return None
            lost, self._lost = self._lost, None
            return lost[1]


class Link:
    """A client's connection and the matching connection to the broker."""

    def __init__(self, proxy, client):
        self.proxy, self.client = proxy, client
        self.broker = socket.create_connection(proxy.target)
        self.lost = {}  # by correlation id: the action that replaces the response
        self.asked = {}  # by correlation id: the proxy's `edit`, with its first arguments
        for passes in [self._requests, self._answers]:
            threading.Thread(target=self._run, args=[passes], daemon=True).start()

    def _run(self, passes):
        with contextlib.suppress(OSError):
            passes()
        self.close()

    def _requests(self):
        while frame := read_frame(self.client):
            api_key, _, correlation_id = struct.unpack(">hhi", frame[4:12])
            meanwhile = self.proxy.take_lost(api_key)
            if meanwhile:
                self.lost[correlation_id] = meanwhile
            if edit := self.proxy.edit:
                self.asked[frame[8:12]] = functools.partial(edit, api_key, frame)
            self.broker.sendall(frame)

    def _answers(self):
        while frame := read_frame(self.broker):
            meanwhile = self.lost.pop(struct.unpack(">i", frame[4:8])[0], None)
            if meanwhile:
                meanwhile()
                return
            if edit := self.asked.pop(frame[4:8], None):
                frame = edit(frame) or frame
            self.client.sendall(frame)

    def close(self):
        for end in [self.client, self.broker]:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()


def read_frame(end):
    """Reads a frame with its length. Empty if the other side has closed the connection."""
    size = end.recv(4, socket.MSG_WAITALL)
    if len(size) < 4:
        return b""
    body = end.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL)
    return size + body
