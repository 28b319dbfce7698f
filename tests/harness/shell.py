"""Runs ringlog's commands and Kafka's tools against one cluster, as one user."""

import json
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from broker import RINGLOG, java
from suite import command

MODULES = "org.apache.kafka.common.security"


class Shell:
    def __init__(self, bootstrap, login=None):
        self.bootstrap = bootstrap
        self.login = ["--command-config", login] if login else []

    @classmethod
    def of_user(cls, bootstrap, name, folder):
        """The user's name is the password, too."""
        file = folder / f"{name}.properties"
        file.touch(0o600)
        file.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                        f'sasl.jaas.config={MODULES}.plain.PlainLoginModule required username="{name}" password="{name}";\n')
        return cls(bootstrap, file)

    def line(self, words, *more):
        """`words` are split at spaces, `more` are not."""
        return list(map(str, [RINGLOG, *words.split(), *more, "--bootstrap", self.bootstrap, *self.login]))

    def run(self, words, *more):
        """Exit code, standard output and standard error."""
        return command(self.line(words, *more), check=False)

    def text(self, words, *more, input=None):
        return command(self.line(words, *more), input=input)[1]

    def json(self, words, *more):
        return json.loads(self.text(words, *more, "--json"))

    def refused(self, words, *more, code=1):
        """The error output of a command that must fail."""
        ended, out, err = self.run(words, *more)
        assert ended == code and not out, (words, ended, out, err)
        return err

    def produce(self, topic, partition, count, size=100):
        self.text(f"produce {topic} --partition {partition}", input=(b"x" * size + b"\n") * count)

    @contextmanager
    def started(self, words):
        """A command in the background. Gives its process, and a function that returns its complete lines so far."""
        with tempfile.NamedTemporaryFile() as output:
            process = subprocess.Popen(self.line(words), stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
            try:
                yield process, lambda: Path(output.name).read_text().split("\n")[:-1]
            finally:
                process.kill()
                process.wait()

    def kafka(self, tool, words):
        return command(java("tools-4.3.1", f"org.apache.kafka.tools.{tool}", "--bootstrap-server", self.bootstrap, *self.login, *words.split()))[1]


def rows(text, first_column):
    """The rows of the tables that one of Kafka's tools prints, by the names of the columns."""
    found, columns = [], None
    for cells in map(str.split, text.splitlines()):
        if cells[:1] == [first_column]:
            columns = cells
        elif cells and columns:
            found.append(dict(zip(columns, cells, strict=False)))
    return found
