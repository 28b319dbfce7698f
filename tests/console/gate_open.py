"""Access to the console of a cluster without authentication: which browsers get in, and with which rights."""

from broker import free_port
from shell import MODULES, Shell
from suite import wait_until
from web import FarBroker, Web


def run(t):
    broker = t.broker({"ringlog.console.hosts": "console.example", "sasl.enabled.mechanisms": "PLAIN",
                       "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LATER:SASL_PLAINTEXT",
                       "listener.name.later.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required user_bob="bob";'})
    web, shell = Web(broker), Shell(broker.bootstrap)
    shell.text("topic create orders")

    with t.case("foreign names in Host are refused"):
        for host in ["localhost:9644", "LOCALHOST.", "127.0.0.1", "[::1]:9644", "[::1]", "Console.Example:443"]:
            web.sending(Host=host).get("topics").says(200, "orders")
        for host in ["other.example", "localhost.other.example:9644", "127.0.0.1.other.example", "a.console.example", ""]:
            assert "orders" not in web.sending(Host=host).get("topics").says(403, "ringlog.console.hosts").text

    with t.case("another web page can link to the console, and do nothing else"):
        for headers in [{"Sec_Fetch_Site": "cross-site"}, {"Sec_Fetch_Site": "same-site", "Sec_Fetch_Dest": "document"},
                        {"Origin": "http://other.example"}, {"Origin": f"http://127.0.0.1:{broker.port}"}, {"Origin": "null"}]:
            web.sending(**headers).post("topic-create", name="planted").says(403, "another web page")
        assert "planted" not in shell.text("topic list")
        web.sending(Sec_Fetch_Site="cross-site", Sec_Fetch_Dest="image").get("topics").says(403)
        web.sending(Sec_Fetch_Site="cross-site", Sec_Fetch_Dest="document").get("topics").says(200)
        web.sending(Origin=f"http://127.0.0.1:{broker.admin_port}").post("topic-create", name="own").says(303)

    with t.case("a request that a proxy passes on is not local"):
        web.at("127.0.0.6").get("topics").says(403, "ringlog.console.remote.open")
        web.sending(X_Forwarded_For="192.0.2.7").get("topics").says(403, "ringlog.console.remote.open")

    with t.case("a listener with logins that is added later closes the console and its streams"), web.tail("orders") as await_end:
        shell.text("config set --broker 1", f"listeners=PLAINTEXT://{broker.bootstrap},LATER://127.0.0.1:{free_port()}")
        wait_until(lambda: web.get("topics").status == 401, "the console to ask for a login")
        await_end()
        web.basic("bob").get("topics").says(200, "orders")
    broker.remove()

    with t.case("the account of the admin port gets no records and makes no changes"):
        broker = t.broker({"ringlog.admin.user": "prometheus", "ringlog.admin.password": "prometheus"})
        web = Web(broker)
        Shell(broker.bootstrap).text("topic create orders")
        assert "Basic" in web.get("topics").says(401).headers["WWW-Authenticate"]
        web.basic("prometheus", "wrong").get("topics").says(401)
        web.basic("prometheus").get("topics").says(200, "orders")
        for path in ["records?topic=orders", "records-tail?topic=orders", "records-download?topic=orders"]:
            web.basic("prometheus").get(path).says(403, "cannot read records")
        web.basic("prometheus").post("topic-create", name="new").says(403, "read-only")
        for path in ["balancer-mode", "decommission?broker=1", "cancel-decommission?broker=1"]:
            web.basic("prometheus").post(path, mode="on").says(403, "read-only")
        assert "Decommission a broker" not in web.basic("prometheus").get("balancer").says(200, "balancer: off").text
        broker.remove()

    with t.case("ringlog.console=off leaves the probes alone"):
        broker = t.broker({"ringlog.console": "off"})
        for path, status in [("/", 404), ("/console", 404), ("topics", 404), ("console.css", 404), ("/health", 200)]:
            Web(broker).get(path).says(status)
        assert "console at" not in broker.output()
        broker.remove()

    with t.case("another machine gets in only if a property says so, here to read"), FarBroker() as cluster:
        t.keep(cluster[1])
        web = Web(cluster[1])
        web.get("topics").says(403, "ringlog.console.remote.open")
        web.get("/metrics").says(200)
        cluster[1].settings |= {"ringlog.console.remote.open": "true", "ringlog.console": "read-only"}
        cluster[1].restart()
        web.get("topics").says(200, "read-only")
        web.post("topic-create", name="new").says(403, "read-only")
