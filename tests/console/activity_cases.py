"""ringlog's own questions in a tagged field of DescribeCluster: who may ask them, and what hostile ones do."""

import json
import struct

from browser import MARKUP
from sasl import SASL_AUTHENTICATE, SASL_HANDSHAKE, code, plain
from suite import wait_until
from wire import Wire, int8, string, uvarint

DESCRIBE_CLUSTER, TAG = 60, 10_100
INVALID_REQUEST, GROUP_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED = 42, 30, 31
HOSTILE = [b"", b"\xff\x00", b"null", b"{}", b'{"about":"nothing"}', b'{"about":"group","group":7}', b'{"about":"group","group":"\\ud800"}',
           b'{"about":"broker","with_history":1e999}', b'{"a":' + b"[" * 100_000, b'{"about":"group","group":"' + b"x" * 2_000_000 + b'"}']


def ask(wire, question):
    """The error code, and the first JSON object of the answer if there is one."""
    field = uvarint(1) + uvarint(TAG) + uvarint(len(question)) + question
    # The tags of the header, no authorized operations, the field. The response begins with tags and the throttle time.
    response = wire.call(DESCRIBE_CLUSTER, 0, uvarint(0) + int8(0) + field)
    start = response.find(b'{"')
    return struct.unpack(">h", response[5:7])[0], json.JSONDecoder().raw_decode(response[start:].decode())[0] if start > 0 else None


def run(t, consoles, bob):
    """`bob` runs commands as a user who may not describe the cluster."""
    shell = consoles.shell
    with t.case("activity: hostile questions are refused, and the connection goes on"), Wire(consoles.cluster[1].address) as wire:
        for question in HOSTILE:
            assert ask(wire, question) == (INVALID_REQUEST, None), question[:60]
        assert ask(wire, json.dumps({"about": "group", "group": MARKUP}).encode()) == (0, None)
        error, report = ask(wire, b'{"about":"broker","with_history":true}')
        assert error == 0 and report["core_loads"] and report["store"]["kind"] == "quorum", report

    with t.case("activity: the commands and their questions need DESCRIBE on the cluster"):
        for words in ["cluster activity", "cluster clients"]:
            assert "CLUSTER_AUTHORIZATION_FAILED" in bob.refused(words)
        node = consoles.cluster[1]
        with Wire((node.host, int(node.secured.split(":")[1]))) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            assert code(wire.call(SASL_AUTHENTICATE, 0, plain("bob", "bob"))) == 0
            assert ask(wire, b'{"about":"disk_usage"}') == (CLUSTER_AUTHORIZATION_FAILED, None)

    with t.case("activity: the explanation of a group needs DESCRIBE on the group"):
        shell.text("consume orders --to-end --group crew")
        question = b'{"about":"group","group":"crew"}'
        pages = {}
        for node in consoles.cluster.nodes:
            with Wire(node.address) as wire:
                pages[node] = ask(wire, question)[1]
        [(node, page)] = [(node, page) for node, page in pages.items() if page]
        assert page["rebalances"] and page["rebalances"] == shell.json("group describe crew")["rebalances"], page
        with Wire((node.host, int(node.secured.split(":")[1]))) as wire:
            wire.call(SASL_HANDSHAKE, 1, string("PLAIN"))
            assert code(wire.call(SASL_AUTHENTICATE, 0, plain("bob", "bob"))) == 0
            assert ask(wire, question) == (GROUP_AUTHORIZATION_FAILED, None)

    with t.case("activity: a client that exceeds its quota is named"):
        shell.text("quota set --client-id ringlog producer_byte_rate=100")

        def throttled():
            shell.produce("orders", 0, 1, size=2000)
            return shell.json("cluster activity")["throttled"]

        [one] = wait_until(throttled, "a throttled client")
        assert (one["client_id"], one["quota"]) == ("ringlog", "producer_byte_rate") and one["total_ms"] >= one["delay_ms"], one
        shell.text("quota remove --client-id ringlog producer_byte_rate")
