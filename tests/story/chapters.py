"""The chapters of the story, in their order. The docstring of each names its case. They do only what the manual tells an operator to do."""

import json
import os
import signal
import socket
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import history
import ledger
import replicas
import upgrade
from admins import DEAD, DISK_PERCENT, MODE, WINDOW
from broker import RINGLOG, suspend
from hung_disks import hung_disk, mount_disk
from ledger import PARTITIONS, READER, TOPICS, WRITERS, Run
from links import Link
from places import Store
from round_trip import security
from shell import Shell
from sites import Site
from waiting import SECONDS, eventually, same

ORDERS, PAYMENTS = TOPICS


class Story(ExitStack):
    """`east` is the first cluster, and `west` its mirror. All clusters share one bucket and one certificate authority."""

    def __init__(self, t):
        super().__init__()
        self.t, self.sites, self.runs, self.versions = t, [], [], 0
        self.release = upgrade.last_program()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="ringlog-test-story-")))
        self.bucket = self.enter_context(Store()).fresh_folder("bucket")
        self.security, self.client = security(self.folder)

    def found(self, name, settings=None, program=RINGLOG):
        """Starts three brokers, and creates the users, which neither a link nor a restore copies."""
        site = Site(self.t, name, self.folder, self.security | self.bucket.settings | (settings or {}), self.client)
        self.sites.append(site)
        self.callback(lambda: [node.remove() for node in site.nodes])  # before the bucket is removed
        site.add_brokers(3, program)
        site.create_users()
        return site

    def register(self, site):
        """Registers the next version for each topic, and returns its id. The fields that it adds take no bytes."""
        self.versions += 1
        fields = [{"name": f"added{number}", "type": "null", "default": None} for number in range(1, self.versions)]
        file = self.folder / "entry.avsc"
        file.write_text(json.dumps({"type": "record", "name": "Entry", "fields": [{"name": "text", "type": "string"}, *fields]}))
        [schema_id] = {site.json(f"schema register {topic}-value", file)["id"] for topic in TOPICS}
        return schema_id

    def start_clients(self, site):
        self.load = Run(self, site, self.register(site))
        self.runs.append(self.load)
        self.load.await_commits()

    def explain(self):
        for site in self.sites:
            if any(node.alive for node in site.nodes):
                self.t.note("\n    ".join([site.name, *site.describe()]))


def state_of(site):
    """What a mirror and a restore must bring along, beside the records."""
    configs = {topic["topic"]: topic["configs"].get("confluent.value.schema.validation") for topic in site.json("topic describe", *TOPICS)}
    return {"schemas": site.schemas(), "acls": site.acls(), "validation": configs, **{group: site.offsets(group) for group in [READER, *WRITERS]}}


def await_state(site, state):
    def check():
        for subject, found in state_of(site).items():
            same({subject: found}, {subject: state[subject]})

    eventually(check, f"the schemas, ACLs, configs and offsets on {site.name}")


def check_refusals(site):
    guest = Shell(site.bootstrap, site.write_login(site.folder / "guest.properties", "guest"))
    said = guest.refused(f"consume {ORDERS} --from earliest --count 1")
    assert "authoriz" in said.lower(), said
    try:
        site.text(f"produce {ORDERS}", input=b"without a schema\n")
    except AssertionError as refusal:
        assert "INVALID_RECORD" in str(refusal), refusal
    else:
        raise AssertionError(f"{site.name} has accepted a record without a schema")


def begin(story):
    """three brokers of the last release, with TLS, SCRAM, ACLs and schemas, take transactions and move them to the bucket"""
    east = story.east = story.found("east", program=story.release)
    configs = "-c remote.storage.enable=true -c segment.ms=3000 -c confluent.value.schema.validation=true".split()
    # The disks keep all payments, and only the newest orders.
    for topic, flags in [(ORDERS, ["-c", "local.retention.bytes=1"]), (PAYMENTS, [])]:
        east.create(topic, TOPICS[topic], *configs, *flags)
    east.text("acl add --allow-principal User:shop --producer --consumer --resource-pattern-type prefixed",
              "--topic", "shop-", "--group", "shop-", "--transactional-id", "shop-")
    story.start_clients(east)
    eventually(lambda: not [path for node in east.nodes for path in node.data_dir.glob(f"{ORDERS}-*/{0:020}.log")], "orders to leave the disks")
    check_refusals(east)


def roll(story):
    """they are upgraded one by one, and keep their features, schemas and ACLs"""
    east = story.east
    east.await_health()
    before, controller = [east.json("cluster features"), east.schemas(), east.acls()], east.controller()
    for node in sorted(east.nodes, key=lambda node: node is controller):
        same(node.stop(), 0)
        story.load.await_commits()
        node.program = RINGLOG
        node.start()
        east.await_probe(node)
        story.load.await_commits()
    same([east.json("cluster features"), east.schemas(), east.acls()], before)
    story.register(east)


def grow(story):
    """the cluster grows to five, and the balancer gives the new brokers replicas and leaders"""
    east = story.east
    east.add_brokers(2, prepare=lambda node: mount_disk(node, story))
    east.configure({MODE: "on", WINDOW: 2000, DISK_PERCENT: 98})  # the machine's disk may be nearly full
    eventually(lambda: all(east.replicas_on(broker, *TOPICS) and east.brokers()[broker]["leads"] for broker in [4, 5]), "load on the new brokers")
    east.await_idle()
    east.await_in_sync()
    story.load.await_commits()


def lose(story):
    """the controller is lost for good: its replicas are healed, another broker gets its vote, and it is decommissioned"""
    east = story.east
    lost = east.controller()
    lost.kill()
    lost.empty_disk()
    story.load.await_commits()
    east.configure({DEAD: 1000})
    east.await_in_sync(without=[lost.id])
    same({len(brokers) for brokers in east.replicas().values()}, {3})
    east.text(f"cluster remove-voter {lost.id}")
    east.text(f"cluster add-voter {east.nodes[3].voter}")
    east.decommission(lost.id)
    east.await_running()
    east.await_health()
    story.load.await_commits()


def damage(story):
    """a leader is killed, one of its replicas gets a flipped bit and another loses its end, and both are repaired"""
    east = story.east
    east.configure({MODE: "heal", DEAD: 3_600_000})  # the damaged replicas must stay on their broker
    east.await_idle()
    east.await_in_sync()
    story.load.await_commits()
    partitions = east.partitions(*TOPICS)
    node = east.nodes[partitions[PAYMENTS, 0]["leader"] - 1]
    other = next(key for key, row in sorted(partitions.items(), reverse=True) if key != (PAYMENTS, 0) and node.id in row["replicas"])
    flipped, shortened = replicas.folder(node, PAYMENTS, 0), replicas.folder(node, *other)
    eventually(lambda: len(list(flipped.glob("*.log"))) > 2, "closed segments")
    node.kill()
    segment, position, size = replicas.positions(flipped)[0]
    replicas.flip(segment, position + size - 1)
    corrupt = next(history.batches(flipped))
    for segment, position, _ in replicas.positions(shortened)[-1:]:
        os.truncate(segment, position // 2)
    story.load.await_commits()
    node.start()
    # The replica gets the leader's batch, or starts anew at the tiered end if only the bucket has that batch.
    eventually(lambda: corrupt not in history.batches(flipped) and node.metric("replica_repairs_total") > 0, "the repair of the batch")
    eventually(lambda: same(node.metric("damaged_replicas"), 0), "the end of all repairs")
    east.await_probe(node)
    east.await_health()
    same(node.stop(), 0)
    node.verify_logs()
    node.start()
    east.await_probe(node)
    east.configure({MODE: "on"})
    story.load.await_commits()


def start_standby(story, name, source):
    """Starts a cluster that mirrors `source`. Returns its link, which has the name of the source."""
    links = story.folder / f"links-{name}"
    links.mkdir()
    source.write_login(links / "source.properties", "mirror", {"bootstrap.servers": source.bootstrap})
    site = story.found(name, {"ringlog.mirror.config.dir": links, "ringlog.mirror.refresh.ms": 1000})
    flags = f"--source {source.bootstrap} --source-config source.properties"
    site.text(f"mirror check {flags}")
    site.text(f"mirror create {source.name} {flags} --tiered")
    for topic in TOPICS:
        eventually(lambda topic=topic: site.text(f"topic describe {topic}"), f"the mirror of {topic}")
        site.text(f"consume {topic} --from earliest --count 1")
    return Link(source.name, source, site)


def mirror(story):
    """a second cluster mirrors it under load, over TLS and SCRAM"""
    east = story.east
    for words in ["--topic * --operation read --operation describe-configs", "--group * --operation describe",
                  "--cluster --operation describe --operation describe-configs"]:
        east.text(f"acl add --allow-principal User:mirror {words}")
    story.west = start_standby(story, "west", east).target
    story.register(east)
    story.load.await_commits()


def await_copy(story, standby):
    """Waits until the standby serves the transactions that are committed by now. Returns their records."""
    records = set(ledger.records(story.runs, ledger.committed(story.runs, texts=[])))
    eventually(lambda: same(records - set(ledger.read_all(standby)), set()), f"the copy on {standby.name}")
    return records


def check_closes_connections(node):
    """The broker and its watchdog compete for each new connection, so one attempt would prove little."""
    for _ in range(20):
        with suppress(ConnectionResetError), socket.create_connection(node.address, timeout=2) as connection:
            same(connection.recv(1), b"")


def hang(story):
    """the disk of a leader and voter hangs: the clients and the mirror continue, and the broker rejoins when its disk works again"""
    east, node = story.east, story.east.nodes[3]

    def is_leader():
        return any(row["leader"] == node.id for row in east.partitions(*TOPICS).values())

    east.await_idle()
    east.await_in_sync()
    eventually(is_leader, f"broker {node.id} to lead")
    with hung_disk(node):
        eventually(lambda: not is_leader(), "other leaders")
        eventually(lambda: check_closes_connections(node), f"broker {node.id} to close new connections")
        story.load.await_commits()
        await_copy(story, story.west)
    east.await_probe(node)
    east.await_health()
    story.load.await_commits()


def read_first(story):
    """the first cluster serves each committed record once, at its offset, and no aborted one"""
    story.load.java.close()
    story.load.await_commits(story.load.librdkafka)  # the reader must find these on the second cluster
    story.load.librdkafka.close()
    ledger.check_records(story.east, story.runs)
    check_refusals(story.east)
    story.east_state = state_of(story.east)
    same(len(story.east_state["schemas"]), story.versions * len(TOPICS))


def take_over(story):
    """the second cluster takes over with all records, schemas, ACLs and offsets, and the clients continue there"""
    east, west = story.east, story.west
    await_state(west, story.east_state)
    west.text(f"mirror promote {east.name} --yes --timeout {SECONDS}s")
    west.text(f"mirror delete {east.name}")
    east.text(f"cluster upload --wait {SECONDS}s")
    story.east_id = east.json("cluster info")["cluster_id"]
    east.shut_down()
    await_state(west, story.east_state)
    continue_on(story, west)
    ledger.compare(story.runs, [read for run in story.runs for read in run.reads()], "the group that has moved")


def continue_on(story, site):
    story.start_clients(site)
    story.load.librdkafka.close()
    story.load.java.close()
    ledger.check_records(site, story.runs)
    check_refusals(site)
    site.await_health()


def restore(story, name, cluster_id, state):
    """Restores a new cluster, checks it, and lets the clients continue there."""
    site = story.found(name)
    for flag in ["--dry-run", "--yes"]:
        site.text(f"cluster restore {story.bucket.url} {flag}", f"--from-cluster={cluster_id}", "--broker-config",
                  site.nodes[0].home / "server.properties")
    site.await_health()
    await_state(site, state)
    ledger.check_records(site, story.runs)
    continue_on(story, site)
    ledger.compare(story.runs, [read for run in story.runs for read in run.reads()], "the group that was restored")
    return site


def restore_second(story):
    """a cluster restored from the second one's objects has the mirrored records and the later ones, and the clients continue"""
    west = story.west
    state, cluster_id = state_of(west), west.json("cluster info")["cluster_id"]
    west.text(f"cluster upload --wait {SECONDS}s")
    west.shut_down()
    restore(story, "south", cluster_id, state).shut_down()


def restore_first(story):
    """a cluster restored from the first one's objects has all its records, also the last release's, and the clients continue"""
    del story.runs[1:]
    story.north = restore(story, "north", story.east_id, story.east_state)


def fail_over(story):
    """that cluster is lost, and its lagging standby fails over: only the reported records are missing, and the clients continue"""
    north = story.north
    story.start_clients(north)
    link = start_standby(story, "standby", north)
    standby, interrupted = link.target, story.load
    copied = await_copy(story, standby)
    state = {subject: value for subject, value in state_of(north).items() if subject not in WRITERS}
    eventually(lambda: same({subject: value for subject, value in state_of(standby).items() if subject in state}, state), "the standby's state")
    # The copy ends inside a transaction, as in a disaster. The writers end later, so that the ledger has each outcome.
    eventually(lambda: suspend_in_transaction(story, link), "an open transaction on the standby")
    standby.text(f"mirror pause {link.name}")
    interrupted.await_commits(interrupted.librdkafka)
    interrupted.librdkafka.close()
    interrupted.java.process.send_signal(signal.SIGCONT)
    interrupted.await_commits(interrupted.java)
    interrupted.java.close()
    north.shut_down()
    standby.text(f"mirror failover {link.name} --yes")

    standby.text(f"mirror resume {link.name}")
    north.start(north.nodes)
    north.await_health()
    ledger.check_records(north, story.runs)
    interrupted.lost = eventually(lambda: reported_loss(link), "the report of the lost records")
    same(interrupted.lost & copied, set())
    north.shut_down()

    starts = standby.offsets(READER)
    assert all(starts[at] <= state[READER][at] for at in PARTITIONS), f"the reader has moved forward from {state[READER]} to {starts}"
    continue_on(story, standby)
    earlier = [read for read in ledger.read_all(standby) if read[2] < starts[read[:2]]]
    ledger.compare(story.runs, earlier + story.load.reads(), "the group that has failed over")
    standby.shut_down()
    story.bucket.verify()


def suspend_in_transaction(story, link):
    """Lets Java's writer run for a moment. Returns whether it has stopped in a transaction of which the standby has records."""
    def is_open():
        return any((row["transactional_id"], row["state"]) == ("shop-java", "Ongoing") for row in link.source.json("transaction list"))

    story.load.java.process.send_signal(signal.SIGCONT)
    time.sleep(0.01)
    suspend(story.load.java.process)
    if not is_open():
        return False
    written = set(ledger.read_all(link.source, "read_uncommitted"))
    eventually(lambda: written <= set(ledger.read_all(link.target, "read_uncommitted")), "the copy of the open transaction")
    ended = {one.text for run in story.runs for one in run.transactions()}
    return is_open() and any(read[3].startswith("shop-java") and read[3] not in ended for read in written)


def reported_loss(link):
    """The source's records that the status lists as never copied, or as aborted by the failover."""
    writers = {row["producer_id"]: row["transactional_id"] for row in link.source.json("transaction list")}
    written, stray, aborted = ledger.read_all(link.source, "read_uncommitted"), set(), set()
    for topic, count in TOPICS.items():
        status = link.topic(topic)
        ranges = {row["partition"]: range(row["promoted_at"], row["source_end"]) for row in status["stray_writes"]}
        same(sorted(ranges), list(range(count)))
        stray |= {read for read in written if read[0] == topic and read[2] in ranges[read[1]]}
        for index, producer in status["failover"]["aborted"] if status["failover"] else []:
            arrived = [read for read in written if read[:2] == (topic, index) and read[2] < ranges[index].start]
            aborted.add(max(read for read in arrived if read[3].startswith(writers[producer])))
    assert aborted, "the failover has aborted no transaction"
    link.target.t.note(f"the failover has left {len(stray)} records behind, and aborted {len(aborted)}")
    return stray | aborted


CHAPTERS = [begin, roll, grow, lose, damage, mirror, hang, read_first, take_over, restore_second, restore_first, fail_over]
