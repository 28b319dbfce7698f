"""Runs the clients, and compares what they were told with what a cluster serves.

A transaction writes its text to each of PARTITIONS: as the key, and in Avro as the value. It also sets the offset of its writer's group
to the end of its record in the first partition. Each writer ends with an abort. It prints a line `OUTCOME TEXT OFFSET...` for each
transaction. After an error of librdkafka the outcome is `failed`, or `unknown` if the commit had begun. Java's client must see no error.
Its reader prints `read TOPIC PARTITION OFFSET TEXT`.
"""

import json
from collections import Counter, namedtuple
from pathlib import Path

from application import Client
from broker import CACHE, java
from round_trip import PASSWORD, append
from suite import command, wait_until
from waiting import SECONDS, eventually, same

HERE = Path(__file__).resolve().parent
TOPICS = {"shop-orders": 6, "shop-payments": 3}
PARTITIONS = [(topic, index) for topic, count in TOPICS.items() for index in range(count)]
WRITERS = ["shop-java", "shop-librdkafka"]
READER = "shop-reader"
# Each writer must commit so many transactions in each state of a cluster.
TRANSACTIONS = 5

Transaction = namedtuple("Transaction", "outcome text offsets schema_id")


class Run:
    """Both clients on one site, as the user `shop`. `lost` has their records that a failover has reported as lost."""

    def __init__(self, story, site, schema_id):
        self.schema_id, self.lost = schema_id, set()
        home, name = site.nodes[0].home, f"{site.name}{schema_id}"
        arguments = [site.bootstrap, name, schema_id, *[f"{topic}:{index}" for topic, index in PARTITIONS]]
        file = site.write_login(home / "shop.properties", "shop")
        self.java = story.enter_context(Client(home, f"java-{name}", java("clients-4.4.0", HERE / "Shop.java", file, *arguments)))
        program = [CACHE / "python-drills/bin/python", HERE / "shop_client.py", librdkafka_login(site)]
        self.librdkafka = story.enter_context(Client(home, f"librdkafka-{name}", [*program, *arguments]))

    def await_commits(self, *clients):
        def commits(client):
            return sum(line.startswith("committed") for line in client.lines())

        for client, before in [(client, commits(client)) for client in clients or [self.java, self.librdkafka]]:
            wait_until(lambda client=client, before=before: commits(client) >= before + TRANSACTIONS, f"commits of {client.name}", SECONDS, 0.2)

    def _rows(self):
        return [line.split() for client in [self.java, self.librdkafka] for line in client.out.read_text().splitlines()]

    def transactions(self):
        return [Transaction(row[0], row[1], list(map(int, row[2:])), self.schema_id) for row in self._rows() if row[0] != "read"]

    def reads(self):
        return [(row[1], int(row[2]), int(row[3]), row[4]) for row in self._rows() if row[0] == "read"]


def librdkafka_login(site):
    file = site.folder / "librdkafka.properties"
    if not file.exists():
        append(file, {"security.protocol": "SASL_SSL", "ssl.ca.location": site.client["ssl.truststore.location"],
                      "sasl.mechanism": site.client["sasl.mechanism"], "sasl.username": "shop", "sasl.password": PASSWORD})
    return file


def committed(runs, texts):
    """The transactions that a reader must see. One with an unknown outcome counts if the reader has any of its records."""
    return [one for run in runs for one in run.transactions() if one.outcome == "committed" or (one.outcome == "unknown" and one.text in texts)]


def records(runs, transactions):
    """Topic, partition, offset and text of each record of these transactions, unless a failover has lost it."""
    written = [(*at, offset, one.text) for one in transactions for at, offset in zip(PARTITIONS, one.offsets, strict=True)]
    return [record for record in written if not any(record in run.lost for run in runs)]


def compare(runs, reads, reader):
    """`reads` has topic, partition, offset and text. They must be exactly the committed records, each partition's in the order of offsets."""
    told = records(runs, committed(runs, {read[3] for read in reads}))
    lost, extra = sorted(Counter(told) - Counter(reads)), sorted(Counter(reads) - Counter(told))
    assert told and not lost and not extra, \
        f"of {len(told)} records, {reader} lacks {len(lost)}: {lost[:3]}; it has {len(extra)} aborted, doubled or moved ones: {extra[:3]}"
    assert sorted(reads, key=lambda read: read[:2]) == sorted(told), f"{reader} has the records in another order"


def read_all(site, isolation="read_committed"):
    """Unlike kcat, this read also ends while the writers continue."""
    flags = f"--from earliest --to-end --isolation-level {isolation} --json"
    rows = [json.loads(line) for topic in TOPICS for line in site.text(f"consume {topic} {flags}").splitlines()]
    return [(row["topic"], row["partition"], row["offset"], row["key"]) for row in rows]


def check_records(site, runs):
    """Reads all records with kcat, and decodes them with `ringlog consume`. The writers must have ended."""
    def kcat(topic):
        line = ["kcat", "-F", librdkafka_login(site), "-b", site.bootstrap, "-C", "-t", topic, "-o", "beginning", "-e", "-q",
                "-X", "isolation.level=read_committed", "-X", "check.crcs=true", "-f", r"%p %o %k\n"]
        return [(topic, int(index), int(offset), key) for index, offset, key in map(str.split, command(line, timeout=SECONDS)[1].splitlines())]

    # The end of a transaction is acknowledged before its markers are written.
    eventually(lambda: same([row for row in site.json("transaction list") if not row["state"].startswith(("Complete", "Empty"))], []), "all markers")
    reads = [read for topic in TOPICS for read in kcat(topic)]
    compare(runs, reads, f"kcat on {site.name}")
    flags = "--from earliest --to-end --isolation-level read_committed --decode --json"
    rows = [json.loads(line) for topic in TOPICS for line in site.text(f"consume {topic} {flags}").splitlines()]
    compare(runs, [(row["topic"], row["partition"], row["offset"], row["value"]["text"]) for row in rows], f"ringlog consume on {site.name}")
    transactions = [one for one in committed(runs, {read[3] for read in reads}) if records(runs, [one])]
    same({(row["value"]["text"], row["value_schema_id"]) for row in rows}, {(one.text, one.schema_id) for one in transactions})
    for writer in WRITERS:
        last = [one for one in transactions if one.text.startswith(writer)][-1]
        eventually(lambda writer=writer, last=last: same(site.offsets(writer), {PARTITIONS[0]: last.offsets[0] + 1}), f"the offset of {writer}")
    outcomes = Counter(one.outcome for run in runs for one in run.transactions())
    site.t.note(f"{site.name}: {len(reads)} records; transactions: {', '.join(f'{count} {outcome}' for outcome, count in outcomes.items())}")
