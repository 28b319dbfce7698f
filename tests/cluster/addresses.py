"""The voters of a quorum move to other addresses, one by one and all at once."""

from broker import RINGLOG, free_port
from cluster import STEADY, Cluster
from majority import ringlog
from suite import command, wait_until


def reasons(node):
    health = ringlog(node, "cluster", "health", check=False)
    return health and {reason["code"]: reason["subjects"] for reason in health["reasons"]}


def await_logged_voters(cluster):
    expected = "the voters are " + cluster.store_url.removeprefix("quorum://")

    def is_logged():
        lines = command([RINGLOG, "cluster", "log", "--bootstrap", cluster.bootstrap])[1].splitlines()
        return [line for line in lines if "the voters are" in line][-1].endswith(expected)

    wait_until(is_logged, expected)
    ringlog(cluster[1], "cluster", "health", "--wait", "2m")


def run(t):
    cluster = Cluster("quorum", name="addresses", settings=STEADY)
    t.keep(*cluster.nodes)
    try:
        with t.case("quorum: a voter that has moved without a new list of voters makes the cluster degraded"):
            cluster.start()
            cluster.create_topic("kept", partitions=1)
            old, new = cluster.quorum_ports[3], free_port()
            cluster[3].stop()
            cluster[3].settings["ringlog.control.listener"] = f"127.0.0.1:{new}"
            cluster[3].start()
            cluster.await_in_sync("kept")
            assert reasons(cluster[1]).get("voters_moved") == [f"3 (127.0.0.1:{old})"], reasons(cluster[1])
            wait_until(lambda: "does not answer at its address in the metadata log" in cluster[3].output(), "the voter's warning")
            del cluster[3].settings["ringlog.control.listener"]

        with t.case("quorum: the voters move one by one, while the others keep their old lists"):
            for node in reversed(cluster.nodes):
                node.stop()
                cluster.quorum_ports[node.id] = free_port()
                node.start()
                await_logged_voters(cluster)
            # Voter 3 knows the addresses of the others only from the log.
            leader = cluster.controller()
            cluster.kill(leader)
            assert cluster.controller() != leader

        with t.case("quorum: all voters move at once"):
            cluster.kill_all()
            cluster.quorum_ports = {node.id: free_port() for node in cluster.nodes}
            cluster.start_all()
            await_logged_voters(cluster)
            cluster.await_in_sync("kept")
    finally:
        cluster.remove()
