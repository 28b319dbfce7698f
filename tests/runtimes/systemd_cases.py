"""The life of the Debian package under systemd. Each case continues with the machine of the one before."""

from guest import CPU_COUNT, SCRIPT_SECONDS
from suite import command, wait_until

PROPERTIES = "/etc/ringlog/server.properties"
# A quorum of one, so that the watchdog runs under the unit's restrictions, too. The emulated machine needs a long session.
SETTINGS = "ringlog.store=quorum://1@127.0.0.1:9192\nbroker.session.timeout.ms=30000"
READY = "timeout 300 sh -c 'until ringlog probe ready; do sleep 2; done' &>/dev/null"
PID = "systemctl show --value --property=MainPID ringlog"
# The shared folder is outside the guest, so the list of acknowledged records survives the power cut.
LOAD = """for ((last = 1000; ; last += 1000)); do
    seq $((last - 999)) $last | kcat -b 127.0.0.1 -P -t load -X acks=all -X sticky.partitioning.linger.ms=0 || exit
    echo $last >>acknowledged
done &>/dev/null &"""


def run(t, guest, manual, package):
    def records(topic):
        return sorted(map(int, guest.run(f"{READY}; timeout 300 kcat -b 127.0.0.1 -C -t {topic} -e -q").split()))

    def assert_orders():
        assert records("orders") == list(range(1, 1001))

    install, start = manual["debian"].split("\n", 1)
    (guest.share / "editor").write_text(f'for file; do :; done; echo "{SETTINGS}" >>"$file"')
    start = f"export SUDO_EDITOR='sh /share/editor'\n{start}"

    with t.case("systemd: the package starts no broker; its unit serves as its user, with io_uring and the watchdog"):
        guest.run(install)
        assert guest.run(PID) == "0"
        guest.run(f"{start}tests/round-trip 127.0.0.1")
        log = guest.run("journalctl -u ringlog")
        assert "backend=io_uring" in log and f"shards={CPU_COUNT}" in log, log
        assert not [line for line in log.splitlines() if "watchdog" in line and " INFO " not in line], log
        assert guest.run("pgrep --count --uid ringlog") == "2"
        assert guest.run("find /var/lib/ringlog ! -user ringlog") == ""

    with t.case("systemd: an upgrade keeps the running broker and its properties"):
        newer = "dpkg-deb -R \"$0\" newer; sed -i '/^Version/s/$/+1/' newer/DEBIAN/control; dpkg-deb -Znone -b newer newer.deb"
        command(["env", f"--chdir={guest.share}", "sh", "-ec", newer, package])
        before = guest.run(PID)
        guest.run("apt install ./newer.deb")
        assert guest.run("dpkg-query --show ringlog").endswith("+1") and guest.run(PID) == before != "0"
        assert guest.run(f"cat {PROPERTIES}; stat --format='%U:%G %a' {PROPERTIES}").endswith(f"{SETTINGS}\nroot:ringlog 640")

    with t.case("systemd: a killed broker is restarted"):
        guest.run("systemctl kill --kill-whom=main --signal=KILL ringlog")
        assert_orders()
        assert guest.run("systemctl show --value --property=NRestarts ringlog") == "1"

    with t.case("systemd: after a power cut under load, the broker starts with every acknowledged record"):
        acknowledged = guest.share / "acknowledged"
        guest.run(f"sync; touch acknowledged; ringlog topic create load --partitions {2 * CPU_COUNT}; {LOAD}")
        wait_until(lambda: len(acknowledged.read_text().split()) >= 10, "the load", SCRIPT_SECONDS)
        guest.cut_power()
        guest.boot()
        lost = set(range(1, int(acknowledged.read_text().split()[-1]) + 1)) - set(records("load"))
        assert not lost, f"{len(lost)} records are lost"

    with t.case("systemd: a removal stops the broker cleanly, and the records outlast a purge"):
        guest.run(f"apt remove --yes ringlog; test -e {PROPERTIES}; test -e /var/lib/ringlog/.kafka_cleanshutdown; ! pgrep --uid ringlog")
        guest.run("apt purge --yes ringlog; test ! -e /etc/ringlog; test ! -L /etc/systemd/system/multi-user.target.wants/ringlog.service")
        guest.run(f"{install}\n{start}")
        assert_orders()
