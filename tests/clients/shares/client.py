"""Requests of groups in Kafka's flexible encoding, for answers that client libraries do not show."""

import io
import struct

from suite import wait_until
from wire import FIND_COORDINATOR, Wire, uvarint

COORDINATOR_IS_AWAY = (14, 15, 16)
# No tagged fields, or a null.
END = NULL = b"\0"


def text(value):
    return uvarint(len(value.encode()) + 1) + value.encode()


def array(*items):
    return uvarint(len(items) + 1) + b"".join(items)


def numbers(form, *values):
    return struct.pack(">" + form, *values)


class Answer(io.BytesIO):
    def numbers(self, form):
        return struct.unpack(">" + form, self.read(struct.calcsize(">" + form)))

    def number(self, form):
        return self.numbers(form)[0]

    def count(self):
        value = shift = 0
        while True:
            byte = self.read(1)[0]
            value, shift = value | (byte & 0x7F) << shift, shift + 7
            if byte < 0x80:
                return max(value - 1, 0)

    def blob(self):
        return self.read(self.count())


class Client(Wire):
    def __init__(self, broker):
        super().__init__(("127.0.0.1", broker.port))
        self.broker = broker

    def ask(self, key, version, *fields):
        """Returns the response from the field after its throttle time on."""
        return Answer(self.call(key, version, END + b"".join(fields) + END)[5:])

    def coordinated(self, group, ask):
        """Repeats `ask` until the group's coordinator answers. `ask` returns an error code and a result."""
        answers = []

        def is_answered():
            self.ask(FIND_COORDINATOR, 3, text(group), numbers("b", 0))
            answers.append(ask())
            return answers[-1][0] not in COORDINATOR_IS_AWAY

        wait_until(is_answered, f"the coordinator of {group!r}")
        return answers[-1]

    def new_topic(self, name, partitions=1, **configs):
        """Creates a topic, and returns its id."""
        configs = [text(key.replace("_", ".")) + text(value) + END for key, value in configs.items()]
        answer = self.ask(19, 7, array(text(name) + numbers("ih", partitions, 1) + array() + array(*configs) + END), numbers("ib", 30000, 0))
        answer.count(), answer.blob()
        topic_id, error = answer.numbers("16sh")
        assert error == 0, error
        return topic_id


class Member:
    """The only member of a share group, which reads the topic of the same name from its start."""

    ID = "AAAAAAAAAAAAAAAAAAAAAQ"

    def __init__(self, client, name, topic_id):
        self.client, self.name, self.topic_id, self.epoch = client, name, topic_id, 0
        earliest = text("share.auto.offset.reset") + numbers("b", 0) + text("earliest") + END
        answer = client.ask(44, 1, array(numbers("b", 32) + text(name) + array(earliest) + END), numbers("b", 0))
        assert (answer.count(), answer.number("h")) == (1, 0)
        wait_until(lambda: client.coordinated(name, self._join) == (0, True), "an assignment")

    def _join(self):
        answer = self.client.ask(76, 1, text(self.name), text(self.ID), numbers("i", 0), NULL, array(text(self.name)))
        error = answer.number("h")
        answer.blob(), answer.blob()
        return error, answer.numbers("iib")[2] == 1 and answer.count() > 0

    def fetch(self, max_records=500, batch_size=500, accepted=()):
        """Fetches partition 0. Returns the error, and the acquired (first, last) offsets: None if the partition is not named."""
        accepted = array(*(numbers("qq", *offsets) + array(numbers("b", 1)) + END for offsets in accepted))
        topics = array(self.topic_id + array(numbers("i", 0) + accepted + END) + END)
        limits = numbers("6i", self.epoch, 10, 1, 1 << 20, max_records, batch_size)
        answer = self.client.ask(78, 1, text(self.name), text(self.ID), limits, topics, array())
        self.epoch += 1
        error = answer.number("h")
        answer.blob(), answer.number("i")
        if not answer.count():
            return error, None
        assert (answer.read(16), answer.count(), answer.numbers("ih")) == (self.topic_id, 1, (0, 0))
        assert (answer.blob(), answer.number("h")) == (b"", 0)
        answer.blob(), answer.numbers("iib"), answer.blob()
        return error, [answer.numbers("qqhb")[:2] for _ in range(answer.count())]

    def acquire(self, **limits):
        """Fetches until it has records."""
        return wait_until(lambda: self.fetch(**limits)[1], "records")
