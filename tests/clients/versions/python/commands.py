"""Reads the commands that driver.py describes, and prints the answers and the events. Each command is a method of a subclass."""

import sys
import threading
import traceback

PARTITIONS = 3


class Commands:
    def __init__(self):
        self.members = {}

    def serve(self):
        for line in sys.stdin:
            name, *words = line.split()
            try:
                say("ok", *getattr(self, name.replace("-", "_"))(*(int(word) if word.isdigit() else word for word in words)) or [])
            except Exception as problem:
                report("error", problem)

    def join(self, member, topic):
        def run():
            try:
                self.consume(member, topic, leaving)
            except Exception as problem:
                report(f"failed {member}", problem)

        leaving = threading.Event()
        thread = threading.Thread(target=run, daemon=True)
        self.members[member] = thread, leaving
        thread.start()

    def leave(self, member):
        thread, leaving = self.members.pop(member)
        leaving.set()
        thread.join()


def value_of(number):
    return f"{number}{'.' * 200}".encode()


def print_record(member, partition, offset, value):
    say("record", member, partition, offset, value.decode().rstrip("."))


def report(prefix, problem):
    traceback.print_exc()
    say(prefix, *repr(problem).split())


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")  # one write, so that the lines of threads do not mix
    sys.stdout.flush()
