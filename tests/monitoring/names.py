"""Who gets the names of topics, groups and clients from the admin port. All others get probes and totals."""

import base64
import re
from contextlib import closing
from http.client import HTTPConnection

from broker import RINGLOG, TIMEOUT_SECONDS, free_port
from suite import command, wait_until

# The proxy of a service mesh delivers the requests of other pods from this address.
AFAR = "127.0.0.6"
NAMES = re.compile(r"takeover|merger|lawyers|laptop")
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"prometheus:secret").decode()}


def get(broker, path, source="127.0.0.1", headers=None):
    with closing(HTTPConnection(broker.host, broker.admin_port, TIMEOUT_SECONDS, (source, 0))) as connection:
        connection.request("GET", path, headers=headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def use(broker):
    """Gives the broker two topics, a group with lag, and a client that exceeds its quota."""
    def ringlog(*words, **more):
        command([RINGLOG, *words, "--bootstrap", broker.bootstrap], **more)

    ringlog("quota", "set", "--client-id", "laptop", "producer_byte_rate=10000")
    ringlog("produce", "takeover", input=b"a\nb\nc\n")
    ringlog("consume", "takeover", "--group", "lawyers", "--from", "earliest", "--count", 1)
    command(["kcat", "-b", broker.bootstrap, "-P", "-t", "merger", "-X", "client.id=laptop"], input=b"x" * 120_000 + b"\n")
    wait_until(lambda: len(set(NAMES.findall(get(broker, "/metrics")[1]))) == 4, "all names on this machine")


def check_totals(broker, remedy, **how):
    status, page = get(broker, "/metrics", **how)
    assert status == 200 and not NAMES.search(page), NAMES.findall(page)
    for line in ["ringlog_names_withheld{} 1.0", "ringlog_group_lag{} 2.0"]:
        assert line in page.splitlines(), line
    named = re.findall(r"^ringlog_topic_messages_in_total\{.*\} (\d+)$", get(broker, "/metrics")[1], re.MULTILINE)
    assert f"ringlog_topic_messages_in_total{{}} {sum(map(int, named))}" in page.splitlines(), named
    for path in ["/groups/lawyers", "/groups/none", "/metrics/clients"]:
        status, text = get(broker, path, **how)
        assert status == 403 and remedy in text, (path, status, text)
    assert [get(broker, path, **how) for path in ["/health", "/ready", "/in-sync"]] == [(200, "ok\n"), (200, "ready\n"), (200, "in sync\n")]


def has_names(broker, **how):
    status, page = get(broker, "/metrics", **how)
    return status == 200 and 'topic="takeover"' in page and "ringlog_names_withheld{} 0.0" in page


def run(t, keystore):
    broker = t.broker({"ringlog.console.hosts": "broker.example"})
    use(broker)

    def restart(settings):
        broker.settings = {name: value for name, value in (broker.settings | settings).items() if value}
        broker.restart()
        command([RINGLOG, "produce", "takeover", "--bootstrap", broker.bootstrap], input=b"d\n")

    with t.case("other machines get probes and totals, also through a proxy"):
        check_totals(broker, "ringlog.admin.user", source=AFAR)
        check_totals(broker, "ringlog.admin.user", headers={"X-Forwarded-For": "192.0.2.7"})

    with t.case("a foreign web page gets no more, and the broker's own names get all"):
        for host in ["games.example:9644", "printer.local"]:
            check_totals(broker, "ringlog.console.hosts", headers={"Host": host})
        for host in ["localhost:9644", "192.0.2.1:9644", "broker.example"]:
            assert has_names(broker, headers={"Host": host}) and get(broker, "/groups/lawyers", headers={"Host": host})[0] == 200, host

    with t.case("a property gives other machines the names, also under the names of pods"):
        restart({"ringlog.admin.remote.open": "true"})
        assert has_names(broker, source=AFAR, headers={"Host": "ringlog-0.ringlog.shop.svc.cluster.local:9644"})
        assert not has_names(broker, source=AFAR, headers={"Host": "games.example"})

    with t.case("a login gives the names under any host name"):
        restart({"ringlog.admin.remote.open": None, "ringlog.admin.user": "prometheus", "ringlog.admin.password": "secret"})
        assert has_names(broker, source=AFAR, headers=LOGIN | {"Host": "monitoring.example"})

    with t.case("an encrypted cluster takes that login over plain HTTP only if a property says so"):
        restart(keystore | {"listeners": f"PLAINTEXT://{broker.bootstrap},SSL://127.0.0.1:{free_port()}"})
        status, text = get(broker, "/metrics", AFAR, LOGIN)
        assert status == 403 and "ringlog.admin.security.protocol=SSL" in text, text
        assert has_names(broker, headers=LOGIN)
        restart({"ringlog.admin.security.protocol": "PLAINTEXT"})
        assert has_names(broker, source=AFAR, headers=LOGIN)
    assert broker.stop() == 0
