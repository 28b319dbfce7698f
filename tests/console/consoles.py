"""Three brokers with their consoles: open to everybody, or with authentication, authorization and an audit topic."""

from contextlib import contextmanager

from broker import free_port
from browser import expect, tab
from cluster import STEADY, Cluster
from shell import MODULES, Shell

OPEN = {**STEADY, "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}
# Each user's name is the password, too. alice may do everything, and the others nothing.
USERS = " ".join(f'user_{user}="{user}"' for user in ["alice", "bob", "carol", "walter"])
SECURED = {**OPEN, "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT", "inter.broker.listener.name": "CLIENTS",
           "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
           "listener.name.clients.plain.sasl.jaas.config": f"{MODULES}.plain.PlainLoginModule required {USERS};",
           "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice;User:ANONYMOUS",
           "ringlog.cluster.secret": "known only to these three brokers"}


class Consoles:
    """`cluster` is the harness's, and `shell` runs commands that may do everything."""

    def __init__(self, browser, cluster, is_secured):
        self.browser, self.cluster, self.is_secured = browser, cluster, is_secured
        self.shell = Shell(cluster.bootstrap)

    def address(self, broker=1):
        return f"http://127.0.0.1:{self.cluster[broker].admin_port}/console/"

    @contextmanager
    def tab(self, path="./", broker=1, user="alice", password=None, **options):
        """A tab that shows the page. On a secured cluster the user has logged in."""
        with tab(self.browser, self.address(broker), **options) as page:
            page.goto(path)
            if self.is_secured:
                page.get_by_label("User").fill(user)
                page.get_by_label("Password").fill(password or user)
                page.get_by_role("button", name="Log in").click()
                expect(page.get_by_role("button", name="Log out")).to_be_visible()
            yield page


@contextmanager
def consoles(t, browser, secured=False, settings=None, nodes=3, prepare=None):
    """`prepare` is called with each broker before its start."""
    cluster = Cluster("quorum", nodes=nodes, voters=3, settings={**(SECURED if secured else OPEN), **(settings or {})})
    t.keep(*cluster.nodes)
    if secured:
        # The harness asks for metadata without authentication, so it keeps a listener of its own.
        for node in cluster.nodes:
            node.secured = f"127.0.0.1:{free_port()}"
            node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},CLIENTS://{node.secured}"
            node.settings["listener.security.protocol.map"] += ",PLAINTEXT:PLAINTEXT"
    for node in cluster.nodes if prepare else []:
        prepare(node)
    with cluster:
        yield Consoles(browser, cluster, secured)
