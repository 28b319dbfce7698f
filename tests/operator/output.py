"""The broker must keep running if the reader of its output ends or hangs, or if the disk is full."""

import fcntl
import os
import signal
import subprocess

from broker import TIMEOUT_SECONDS, free_port
from suite import wait_until
from wire import Closed, Wire


def closed_pipe():
    reading, writing = os.pipe()
    os.close(reading)
    return writing, None


def full_disk():
    return os.open("/dev/full", os.O_WRONLY), None


def full_pipe():
    """A full pipe. Writers block, as with a reader that was stopped."""
    reading, writing = os.pipe()
    flags = fcntl.fcntl(writing, fcntl.F_GETFL)
    fcntl.fcntl(writing, fcntl.F_SETFL, flags | os.O_NONBLOCK)
    for size in [4096, 1]:
        try:
            while True:
                os.write(writing, b"." * size)
        except BlockingIOError:
            pass
    fcntl.fcntl(writing, fcntl.F_SETFL, flags)
    return writing, reading


def serves(address):
    try:
        with Wire(address, timeout=5) as wire:
            return wire.create_topic("there") in [0, 36]  # 36: the topic exists
    except (OSError, Closed):
        return False


def goes_on(t, output, store, log):
    """Starts a broker with this output, uses it, and stops it."""
    broker = t.broker(start=False)
    more = ["--store", f"quorum://1@127.0.0.1:{free_port()}", "--node-id", "1"] if store == "quorum" else []
    writing, reading = output()
    try:
        process = subprocess.Popen([*broker.ringlog_command(), *more], stdin=subprocess.DEVNULL, stdout=writing, stderr=writing,
                                   env={**os.environ, "RINGLOG_LOG": log})
        try:
            wait_until(lambda: serves(broker.address) or process.poll() is not None, "the broker to serve")
            assert process.poll() is None, f"the broker ended with {process.returncode}"
            process.send_signal(signal.SIGTERM)
            assert process.wait(TIMEOUT_SECONDS) == 0, f"the broker ended with {process.returncode}"
        finally:
            process.kill()
            process.wait()
    finally:
        for end in [writing, reading]:
            if end is not None:
                os.close(end)


def run(t):
    for output, what in [(closed_pipe, "whose reader has ended"), (full_disk, "on a full disk"), (full_pipe, "that nobody reads")]:
        with t.case(f"a log {what}"):
            goes_on(t, output, "embedded", "text")
    with t.case("a JSON log of a broker and its watchdog that no program reads"):
        goes_on(t, full_pipe, "quorum", "json")
