"""The broker's messages to systemd. The test takes the place of systemd, and binds the socket."""

import socket

from broker import Broker, free_port
from cluster import STEADY
from suite import TIMEOUT_SECONDS, wait_until


class Service(Broker):
    def __init__(self, settings=None):
        super().__init__({**STEADY, **(settings or {})}, name="service")
        self.notify_socket = str(self.home / "notify")
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.manager.settimeout(TIMEOUT_SECONDS)

    def ringlog_command(self):
        return ["env", f"NOTIFY_SOCKET={self.notify_socket}", *super().ringlog_command()]

    def bind(self):
        self.manager.bind(self.notify_socket.replace("@", "\0", 1) if self.notify_socket.startswith("@") else self.notify_socket)

    def messages_until(self, line):
        """The lines of each message, up to the message with this line."""
        messages = []
        while not messages or line not in messages[-1]:
            messages.append(self.manager.recv(4096).decode().splitlines())
        return messages


def run(t):
    for kind in ["a path", "an abstract name"]:
        with t.case(f"systemd learns of recovery, readiness and the stop, through a socket with {kind}"):
            broker = Service()
            t.keep(broker)
            if kind == "an abstract name":
                broker.notify_socket = f"@{broker.home.name}"
            broker.bind()
            broker.spawn()
            *starting, ready = broker.messages_until("READY=1")
            assert ready == ["READY=1", "STATUS=ready"] and broker.http("/ready")[0] == 200, ready
            recovering = [message for message in starting if message[-1].startswith("STATUS=starting: recovering")]
            assert recovering and all(message[0].startswith("EXTEND_TIMEOUT_USEC=") for message in recovering), starting
            assert broker.stop() == 0
            assert broker.messages_until("STOPPING=1")[-1][1].startswith("STATUS=shutting down")

    with t.case("a voter that waits for the others does not hold up systemctl start, and its status names them"):
        own, other = free_port(), free_port()
        broker = Service({"ringlog.store": f"quorum://1@127.0.0.1:{own},2@127.0.0.1:{other}"})
        t.keep(broker)
        broker.bind()
        broker.spawn()
        status = broker.messages_until("READY=1")[-1][1]
        assert status.startswith("STATUS=starting: ") and f"voter 2 at 127.0.0.1:{other}" in status, status
        assert broker.stop() == 0
        broker.messages_until("STOPPING=1")

    with t.case("a broker serves although nobody has bound the socket, and repeats READY=1 when somebody does"):
        broker = Service()
        t.keep(broker)
        broker.start()
        wait_until(lambda: "cannot notify the service manager" in broker.output(), "the warning")
        broker.bind()
        broker.messages_until("READY=1")
        assert broker.stop() == 0
        assert broker.output().count("cannot notify") == 1, broker.output()
