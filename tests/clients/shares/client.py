"""Requests of groups in Kafka's flexible encoding, for answers that client libraries do not show."""

import io
import struct

from suite import wait_until
from wire import Wire, uvarint

FIND_COORDINATOR = 10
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
