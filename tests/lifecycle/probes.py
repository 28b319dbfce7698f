"""/health and /ready of a broker that cannot serve clients yet. It must report that it is alive, not ready, and which peers it waits
for."""

import re
import urllib.error

from broker import free_port
from suite import wait_until


def asked(broker, path):
    """HTTP status and body, for any status."""
    try:
        return broker.http(path, timeout=5)
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()
    except OSError:
        return None, ""


def waits(broker, reasons):
    """Waits until every endpoint reports that the broker waits, and for which peers."""
    broker.spawn()
    wait_until(lambda: asked(broker, "/health")[0] == 200, "/health to answer")

    def is_told():
        status, text = asked(broker, "/ready")
        assert status == 503, (status, text)
        return all(reason in text for reason in reasons)

    wait_until(is_told, f"/ready to name {reasons}")
    said = wait_until(lambda: re.findall("waiting for the metadata log.*", broker.output()), "a line in the log")
    assert all(reason in said[0] for reason in reasons), said
    _, metrics = asked(broker, "/metrics")
    assert "ringlog_metadata_log_writable{} 0.0" in metrics and "ringlog_ready{} 0.0" in metrics, metrics
    code = broker.stop()
    assert code == 0, f"exit code {code}:\n{broker.tail()}"


def names_its_wait(broker, *parts):
    """Waits for two lines about the same wait."""
    def lines():
        said = re.findall("the start is waiting for .*", broker.output())
        return [line for line in said if all(part in line for part in parts)]

    wait_until(lambda: len(lines()) >= 2, f"two lines with {parts}")
    assert broker.stop() == 0, broker.tail()


def run(t):
    own, two, three = free_port(), free_port(), free_port()
    stores = {
        "a quorum": (f"quorum://1@127.0.0.1:{own},2@127.0.0.1:{two},3@127.0.0.1:{three}",
                     [f"voter 2 at 127.0.0.1:{two} refuses", f"voter 3 at 127.0.0.1:{three} refuses"]),
        "etcd": (f"etcd://127.0.0.1:{two},127.0.0.1:{three}", [f"127.0.0.1:{two} refuses", f"127.0.0.1:{three} refuses"]),
        "ZooKeeper": (f"zookeeper://127.0.0.1:{two}", [f"127.0.0.1:{two} refuses"]),
    }
    for name, (url, reasons) in stores.items():
        with t.case(f"a broker that waits for {name} is alive but not ready, and reports what it waits for"):
            waits(t.broker({"ringlog.store": url}, start=False), reasons)
    with t.case("a start that waits logs for what, again and again"):
        of_store = t.broker({"ringlog.store": f"zookeeper://127.0.0.1:{two}"}, start=False)
        servers = {"process.roles": "broker", "controller.quorum.bootstrap.servers": f"127.0.0.1:{two},127.0.0.1:{three}"}
        of_servers = t.broker(servers, start=False)
        of_store.spawn()
        of_servers.spawn()
        names_its_wait(of_store, "the metadata store", f"127.0.0.1:{two} refuses")
        names_its_wait(of_servers, "controller.quorum.bootstrap.servers", f"127.0.0.1:{three}")
