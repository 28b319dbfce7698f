"""A proxy that puts a broker into a distant region. It needs neither root nor the kernel's netem.

Bytes arrive half a round trip late. As in TCP, a connection has at most one window in flight. There is no slow start and no packet loss.
"""

import collections
import contextlib
import queue
import socket
import threading
import time

PIECE_BYTES = 1 << 20


class Distance:
    def __init__(self, target, window_bytes):
        self.target, self.window_bytes, self.round_trip_seconds = target, window_bytes, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.bootstrap = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                ends = [self.listener.accept()[0], socket.create_connection(self.target)]
                for sender, receiver in [ends, ends[::-1]]:
                    receiver.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    pieces = queue.SimpleQueue()
                    for task, end in [(self._receive, sender), (self._deliver, receiver)]:
                        threading.Thread(target=task, args=[end, pieces], daemon=True).start()

    def _receive(self, sender, pieces):
        unacknowledged, room = collections.deque(), self.window_bytes
        with contextlib.suppress(OSError):
            while piece := sender.recv(min(room, PIECE_BYTES)):
                now = time.monotonic()
                pieces.put((now + self.round_trip_seconds / 2, piece))
                unacknowledged.append((now + self.round_trip_seconds, len(piece)))
                room -= len(piece)
                while unacknowledged and (room == 0 or unacknowledged[0][0] <= now):
                    due, size = unacknowledged.popleft()
                    sleep_until(due)
                    room += size
        pieces.put(None)

    def _deliver(self, receiver, pieces):
        with contextlib.suppress(OSError):
            for due, piece in iter(pieces.get, None):
                sleep_until(due)
                receiver.sendall(piece)
            receiver.shutdown(socket.SHUT_RDWR)


def sleep_until(due):
    if (left := due - time.monotonic()) > 0:
        time.sleep(left)
