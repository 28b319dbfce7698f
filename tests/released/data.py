"""Reads data directories of a release, and compares their content with the expected one."""

import hashlib
import json
import re
import tarfile
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from broker import RINGLOG, TIMEOUT_SECONDS, Broker
from suite import command, wait_until

PLAIN = ["plain", "z-gzip", "z-snappy", "z-lz4", "z-zstd"]
# Subjects of Avro, Protobuf and JSON Schema.
SUBJECTS = ["old-value", "p-value", "j-value"]
# kcat's format: topic, partition, offset, timestamp, key, value
EVERYTHING = r"%t %p %o %T %k %s\n"

# The data is older than any usual retention of offsets.
SETTINGS = {"offsets.retention.minutes": "50000000"}


def unpack(release: Path, into: Path) -> None:
    with tarfile.open(release / "data.tar.xz") as archive:
        archive.extractall(into, filter="data")


def _read(broker: Broker, topic: str, form: str) -> list[bytes]:
    output = command(["kcat", "-C", "-b", broker.bootstrap, "-t", topic, "-o", "beginning", "-e", "-q", "-f", form])[1]
    return sorted(output.encode().splitlines(keepends=True))


def _hash(lines: list[bytes]) -> str:
    return hashlib.sha256(b"".join(lines)).hexdigest()


def found(broker: Broker) -> list[str]:
    """One line for each topic (hash of its records with offset, key, value and timestamp), one for the group's offsets, one for a
    topic's configuration."""
    with ThreadPoolExecutor(len(PLAIN) + 1) as pool:  # side by side, because kcat waits at the end of each topic
        compacted = pool.submit(_read, broker, "compacted", r"%k %s %o\n")
        lines = list(pool.map(lambda topic: f"{_hash(_read(broker, topic, EVERYTHING))}  {topic}", PLAIN))
    # compaction may remove any number of old records, but the last value of each key stays
    latest = {line.split()[0]: line for line in sorted(compacted.result(), key=lambda line: int(line.split()[-1]))}
    lines.append(f"{_hash(sorted(latest.values()))}  compacted")

    def ask(*words: str) -> str:
        return command([RINGLOG, *words, "--json", "--bootstrap", broker.bootstrap])[1]

    offsets = [str(row["offset"]) for row in json.loads(ask("group", "describe", "readers"))["offsets"]]
    lines.append(f"group {sorted(offsets)}")
    configs = ask("config", "describe", "--topic", "compacted")
    lines.append(f"config {'123456789' in configs} {'compact' in configs}")
    return lines


def found_secured(broker: Broker, port: int) -> list[str]:
    """The committed records of transactions and the topics, as a user of SCRAM with one permission sees them at `port`, and the
    user's quota."""
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "reader", "sasl.password": "correct-horse"}
    kcat = ["kcat", "-b", f"127.0.0.1:{port}", *(word for name, value in login.items() for word in ["-X", f"{name}={value}"])]
    records = command([*kcat, "-C", "-t", "money", "-o", "beginning", "-e", "-q", "-X", "isolation.level=read_committed", "-f", r"%o %T %s\n"])[1]
    records = records.encode().splitlines(keepends=True)
    visible = re.findall(r'topic "[a-z]*" ', command([*kcat, "-L"])[1])
    quotas = command([RINGLOG, "quota", "list", "--json", "--bootstrap", broker.bootstrap])[1]
    return [f"{len(records)} committed {_hash(records)}  -", f"visible: {''.join(visible)}", f"quota: {quotas.count('12345678')}"]


def found_tiered(broker: Broker, registry_port: int) -> list[str]:
    """The records of a tiered topic, which are in the bucket and in a reused segment, and a schema of each type."""
    records = command(["kcat", "-C", "-b", broker.bootstrap, "-t", "old", "-o", "beginning", "-e", "-q", "-f", r"%o %T %s\n"])[1]
    records = records.encode().splitlines(keepends=True)
    lines = [f"{len(records)} records {_hash(records)}  -"]
    for subject in SUBJECTS:
        version = wait_until(lambda subject=subject: _first_version(registry_port, subject), "the registry to load its schemas")
        lines.append(f"{version['subject']} {version['version']} {version['id']} {''.join(version['schema'].split())}")
    return lines


def _first_version(port: int, subject: str) -> dict | None:
    """Returns None while the registry answers that it is not available."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/subjects/{subject}/versions/1", timeout=TIMEOUT_SECONDS) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        assert error.code >= 500, f"{subject}: {error.code} {error.read().decode()}"
        return None


def expected(release: Path, name: str) -> list[str]:
    return (release / f"expected-{name}").read_text().splitlines()
