"""`ringlog` and kcat on one cluster, with bytes for input and output."""

import json
import subprocess
from pathlib import Path

from broker import RINGLOG
from suite import CACHE, TIMEOUT_SECONDS

# Everything of a record that a copy keeps. Lengths distinguish null (-1) from empty.
KEPT = r"%T %K %S %k %s %h\n"


def finished(line, input=b"", code=0):
    done = subprocess.run(list(map(str, line)), input=input, capture_output=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode == code, (line, done.returncode, done.stderr[-800:])
    return done


class Tools:
    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def line(self, *words):
        return [str(RINGLOG), *map(str, words), "--bootstrap", self.bootstrap]

    def ringlog(self, *words, input=b""):
        """The output of a command that succeeds."""
        return finished(self.line(*words), input).stdout

    def json(self, *words):
        return json.loads(self.ringlog(*words, "--json"))

    def refusal(self, *words, input=b"", code=1):
        """The message of a command that fails."""
        return finished(self.line(*words), input, code).stderr.decode()

    def create(self, topic, partitions=1, *configs):
        self.ringlog("topic", "create", topic, "--partitions", partitions, *(word for config in configs for word in ["--config", config]))

    def ends(self, topic):
        return [partition["end"] for partition in self.json("topic", "offsets", topic)]

    def kcat(self, *words, input=b""):
        return finished(["kcat", "-b", self.bootstrap, "-q", "-X", "fetch.wait.max.ms=10", *words], input).stdout

    def content(self, topic, *words, form=KEPT):
        """The committed records of each partition in their order, as librdkafka reads them."""
        printed = self.kcat("-C", "-t", topic, "-e", "-X", "check.crcs=true", "-f", "<record>%p " + form, *words)
        partitions = {}
        for record in printed.split(b"<record>")[1:]:
            partition, rest = record.split(b" ", 1)
            partitions.setdefault(int(partition), []).append(rest)
        return partitions

    def transactions(self, topic):
        """Starts transactions.py, and returns when its last transaction is open. A line on its input commits that one."""
        program = Path(__file__).with_name("transactions.py")
        process = subprocess.Popen([CACHE / "python/bin/python", program, self.bootstrap, topic], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert process.stdout.readline() == b"open\n"
        return process


def timed(records):
    """Input for `produce --json`, from keys, values and timestamps."""
    return "".join(json.dumps({"key": key, "value": value, "timestamp": ms}) + "\n" for key, value, ms in records).encode()
