"""Controls the process of one client. Each library has a small program that obeys these commands, so all expectations are in Python.

A command is a line of words. Its answer is `ok WORD...` or `error WHY`. A topic, its group and its transactional id have the same name.

    connect BOOTSTRAP [USER PASSWORD]    uses this cluster from now on, with SASL/PLAIN if there is a user
    disconnect                           closes the producer and the admin client
    producer CODEC                       replaces the producer; it is idempotent if the library can do that
    send TOPIC FIRST COUNT               sends numbers, N to partition N mod 3, and answers when all are acknowledged with acks=all
    transact TOPIC COUNT OUTCOME...      for each `commit` or `abort`, a transaction with the next COUNT numbers and the next group offset
    join MEMBER TOPIC, leave MEMBER      starts and closes a consumer of committed records, which commits its offsets

    brokers, topics, groups              addresses or names
    create-topic TOPIC REPLICAS, add-partitions TOPIC COUNT, delete-records TOPIC OFFSET, delete-topic TOPIC, delete-group GROUP
    replicas TOPIC                       the number of replicas of each partition
    config TOPIC NAME, set-config TOPIC NAME VALUE
    member-hosts GROUP                   the host of each member
    offsets GROUP                        PARTITION:OFFSET for each partition

A member prints `record MEMBER PARTITION OFFSET NUMBER` for each record, and `failed MEMBER WHY` if an error ends it.
"""

import itertools
from collections import namedtuple

import application
from waiting import eventually

Record = namedtuple("Record", "partition offset number")


class Driver(application.Client):
    def __init__(self, folder, client):
        super().__init__(folder, client.name, client.command(folder))
        self.client = client
        self.members = set()
        self._setup = None
        self._asked = 0
        self._member_numbers = itertools.count(1)

    def ask(self, *words):
        """The sorted words of the answer. An error raises Rejected."""
        if len(self._answers()) < self._asked:
            raise ClientError("an earlier command has not returned")
        command = " ".join(map(str, words))
        self._asked += 1
        self.process.stdin.write(f"{command}\n".encode())
        self.process.stdin.flush()
        self.wait(lambda: len(self._answers()) == self._asked, f"the answer to `{command}`", every=0.02)
        outcome, *answer = self._answers()[-1]
        if outcome == "error":
            raise Rejected(f"{command}: {' '.join(answer)}")
        return sorted(answer)

    def wait(self, check, what, every=0.1):
        """Like `eventually`, but it fails at once if the client's process or a member has ended."""
        def unless_ended():
            if self.process.poll() is not None:
                raise ClientError(f"the process has ended with {self.process.returncode}: {self.tail()}")
            for _, member, *why in self._events("failed"):
                if member in self.members:
                    self.members.remove(member)
                    raise ClientError(f"a consumer has ended: {' '.join(why)}")
            return check()

        return eventually(unless_ended, what, lambda: f"; the client's log ends with: {self.tail()[-600:]}", every)

    def connect(self, setup):
        if setup is not self._setup:
            self.disconnect()
            self.ask("connect", ",".join(setup.addresses), *setup.login)
            self._setup = setup

    def disconnect(self):
        if self._setup:
            self._setup = None
            self.ask("disconnect")

    def join(self, topic, command=None):
        """Starts a member of the topic's group, and returns its name."""
        member = f"member-{next(self._member_numbers)}"
        self.ask(command or self.client.join_command, member, topic)
        self.members.add(member)
        return member

    def leave(self, *members):
        for member in members:
            self.ask("leave", member)
            self.members.discard(member)

    def records(self, *members):
        return [Record(*map(int, words[2:])) for words in self._events("record") if words[1] in members]

    def _answers(self):
        return self._events("ok", "error")

    def _events(self, *kinds):
        return [line.split() for line in self.out.read_text().split("\n")[:-1] if line.startswith(kinds)]


class ClientError(Exception):
    """The client cannot do its work. This is no AssertionError, so that it ends a wait."""


class Rejected(ClientError):
    """The library has answered a command with an error."""
