"""The table of clients: how each release of releases.txt starts, and what it cannot do."""

from dataclasses import dataclass
from pathlib import Path

from broker import CACHE, java

HERE = Path(__file__).resolve().parent
INSTALLED = CACHE / "versions"

GROUP_CALLS = ["groups", "member-hosts", "offsets", "delete-group"]

# A library or a client, the first release without the gap (None: all have it), what is missing, and why. The suite prints the rows that
# apply. A missing item is a codec, an admin command of driver.py, or a name that day.py and restart.py ask for.
GAPS = [
    ("java", "1.0", ["add-partitions"], "its admin client has no such call"),
    ("java", "1.1", ["configs"], "it has only DescribeConfigs v0, which Kafka 4 has removed"),
    ("java", "1.1", ["delete-records"], "its admin client has no such call"),
    ("java", "2.0", GROUP_CALLS, "its admin client has no such calls"),
    ("java", "2.1", ["zstd"], "it has no such codec"),
    ("librdkafka", "2.0", ["delete-group"], "confluent-kafka has no such call"),
    ("librdkafka", "2.5", ["delete-records"], "confluent-kafka has no such call"),
    ("librdkafka-2.16.2", None, ["consumer during restarts"], "it can deadlock when a broker leaves the metadata, so it starts after them"),
    ("kafka-go", None, ["idempotence", "exact retries", "transactions"], "its writer has no producer id"),
    ("kafka-go", None, ["delete-records"], "it has no such call"),
    ("kafkajs", None, ["snappy", "lz4", "zstd"], "these codecs are packages of other authors"),
]


@dataclass(frozen=True)
class Client:
    library: str
    release: str
    is_in_gate: bool

    @property
    def name(self):
        return f"{self.library}-{self.release}"

    @property
    def join_command(self):
        return "stream" if self.library == "streams" else "join"

    @property
    def gaps(self):
        """Pairs of missing items and their reason."""
        return [(items, why) for which, until, items, why in GAPS
                if which in [self.library, self.name] and (until is None or numbers(self.release) < numbers(until))]

    def has(self, item):
        return not any(item in items for items, _ in self.gaps)

    def on_its_jvm(self, line):
        """The SASL of older releases needs a method that Java 24 has disabled."""
        return [INSTALLED / "jdk/bin/java", *line[1:]] if numbers(self.release) < [3, 9, 1] else line

    def command(self, folder):
        # The libraries of the codecs unpack themselves into the temporary folder, and stay there when the JVM is killed.
        temporary = f"-Djava.io.tmpdir={folder}"
        match self.library:
            case "java":
                return self.on_its_jvm(java(f"clients-{self.release}+classes-versions", temporary, "Driver", heap="128m"))
            case "streams":
                return self.on_its_jvm(java(f"streams-{self.release}+classes-{self.name}", temporary, "StreamsDriver", heap="256m"))
            case "librdkafka" | "kafka-python":
                return [INSTALLED / self.name / "bin/python", HERE / f"python/{self.library.replace('-', '_')}_driver.py"]
            case "sarama" | "kafka-go":
                return [INSTALLED / "go" / self.library, self.release]
            case "kafkajs":
                return ["env", f"NODE_PATH={CACHE / 'kafkajs/node_modules'}", "node", HERE / "kafkajs.js"]
        raise ValueError(f"releases.txt: unknown library {self.library}")


def numbers(release):
    return [int(number) for number in release.split(".")]


def all_clients():
    rows = [line.partition("#")[0].split() for line in (HERE / "releases.txt").read_text().splitlines()]
    return [Client(library, release, runner == "gate") for library, release, runner in filter(None, rows)]
