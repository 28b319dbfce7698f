"""The cluster, the disks and the clients of one case. They end with it."""

import os
import tempfile
import traceback
from contextlib import ExitStack
from pathlib import Path

from admins import DISK_PERCENT, WINDOW, Admin
from cluster import STEADY, Cluster
from storage import SmallDisk
from traffic import Traffic

KIB, MIB = 1 << 10, 1 << 20
# The planner balances partitions of up to 1 MB by their count, and larger ones by their bytes.
LARGE = 1280 * KIB
# At this rate, a move of a large partition takes longer than any wait, and still shows progress. It ends when the rate is raised.
SLOW, FAST = 8 * KIB, 50 * MIB


def shards(count):
    """The machine lacks these cores, so the shards run unpinned. Otherwise all brokers would share the first core."""
    return {"ringlog.cores": f"{os.cpu_count()}-{os.cpu_count() + count - 1}"}


SETTINGS = STEADY | shards(1) | {
    WINDOW: 2000, DISK_PERCENT: 98,  # the machine's disk may be nearly full
    "ringlog.journal.file.bytes": 4 * MIB, "ringlog.journal.file.count": 2, "ringlog.watchdog.enable": "false",
    "log.segment.delete.delay.ms": 0, "replica.fetch.backoff.ms": 100, "leader.imbalance.check.interval.seconds": 1,
    "auto.create.topics.enable": "false", "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "min.insync.replicas": 1}  # groups must outlast two dead brokers; the topics of the cases have a minimum of their own


def racks(names):
    """Prepares each broker with its letter of `names` as its rack."""
    return lambda node: node.settings.update({"broker.rack": names[node.id - 1]})


def use_directories(node, *paths):
    node.dirs, node.data_dir = paths, ",".join(map(str, paths))


def two_directories(node):
    use_directories(node, node.home / "first", node.home / "second")


class Scene(ExitStack):
    def __init__(self, t, name):
        super().__init__()
        self.t, self.name, self.admin = t, name, None
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix=f"ringlog-test-{name}-")))

    def __exit__(self, kind, problem, trace):
        """A failure prints the balancer's status, and the lines of the case that led to it."""
        if isinstance(problem, Exception) and self.admin:
            frames = [frame for frame in traceback.extract_tb(trace) if frame.filename.endswith(("_cases.py", "figures.py"))]
            lines = [f"{Path(frame.filename).name}:{frame.lineno}: {frame.line}" for frame in frames]
            self.t.note("\n    ".join([f"{self.name} has failed", *lines, *self.admin.describe()]))
        return super().__exit__(kind, problem, trace)

    def cluster(self, count, settings=None, prepare=None, voters=3, store="quorum"):
        """Starts brokers, and returns their Admin. `prepare` is called with each broker before its start."""
        self.settings = SETTINGS | (settings or {})
        cluster = Cluster(store, nodes=count, members=1, voters=voters, settings=self.settings, name=self.name)
        for node in cluster.nodes if prepare else []:
            prepare(node)
        return self.start(Admin(cluster))

    def start(self, admin):
        self.t.keep(*admin.cluster.nodes)
        self.callback(admin.cluster.remove)
        self.admin = admin
        admin.cluster.start()
        return admin

    def add_brokers(self, count):
        cluster = self.admin.cluster
        self.t.keep(*[cluster.add_node(self.settings) for _ in range(count)])
        cluster.start_all()
        self.admin.await_brokers(*[node.id for node in cluster.nodes])

    def disk(self, mib):
        """The mount point of a new file system."""
        disk = SmallDisk(Path(tempfile.mkdtemp(dir=self.folder)), mib)
        self.callback(disk.remove)
        return disk.mount

    def traffic(self, assignment=None, **options):
        """Creates the topic `load`, and starts its clients. By default the controller places 6 partitions with 3 replicas."""
        traffic = self.enter_context(Traffic(self.admin, self.folder))
        traffic.start(assignment or 6, **options)
        return traffic
