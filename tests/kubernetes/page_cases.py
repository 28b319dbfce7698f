"""The commands of docs/start/kubernetes.md, and those that the chart prints, in each layout."""

from release import CHART, SECURED, Release

# No client waits here, so the pods need not either.
QUICK = {"readinessDelaySeconds": 0}
LAYOUTS = {"plain": QUICK | {"external": {"type": "NodePort"}}, "secured": QUICK | SECURED,
           "dedicated": QUICK | SECURED | {"controllers": {"enabled": True}}}
RECORDS = "".join(f"{number}\n" for number in range(1, 101))


def run(t, lab, page, layout):
    with Release(lab, page, layout, LAYOUTS[layout]) as release:
        commands(t, release, layout)


def commands(t, release, layout):
    def check_records():
        release.await_ready()
        release.ringlog("cluster health --wait 5m")
        assert release.ringlog("consume orders --to-end") == RECORDS

    with t.case(f"{layout}: the installation, and the commands of the chart's notes"):
        release.run_printed(release.paste("install"))
        release.ringlog("topic create orders")
        release.run("seq 100 | kubectl exec --stdin ringlog-0 -- ringlog produce orders")
        assert "may stop" in release.paste("may-stop")

    with t.case(f"{layout}: a volume is replaced, all grow, and a broker is added and removed"):
        release.paste("new-volume")
        release.paste("larger-volumes")
        release.upgrade("replicas=4")
        release.await_ready()
        release.paste("scale-down")
        check_records()

    with t.case(f"{layout}: one pod is updated before the others"):
        release.paste("on-delete")
        check_records()

    with t.case(f"{layout}: the quorum is rebuilt after the loss of two volumes"):
        voter = "ringlog-controller" if release.has_controllers else "ringlog"
        names = {f"{before}ringlog-{at}": f"{before}{voter}-{at}" for before in " /" for at in range(3)}
        names |= {f"{at}@ringlog-{at}.ringlog.": f"{9000 + at}@{voter}-{at}.{voter}." for at in range(3) if release.has_controllers}
        release.run(f"kubectl delete pvc data-{voter}-1 data-{voter}-2 --wait=false")
        release.run(f"echo {voter}-1 {voter}-2 | xargs -n1 -P0 kubectl delete pod --grace-period=1")
        for block in ["rebuild", "add-voters"]:
            release.paste(block, **names)
        check_records()

    with t.case(f"{layout}: TLS is switched by the steps in the chart's refusal"):
        secret = "" if "tls" in release.values else "tls"
        code, _, refusal = release.lab.try_run(f"helm upgrade ringlog {CHART} --reuse-values --set tls.secretName={secret}", release.namespace)
        assert code != 0, "the chart has accepted a rolling update"
        release.upgrade(f"tls.secretName={secret},updateStrategy=OnDelete")
        release.run_printed(refusal)
        check_records()
        release.upgrade("updateStrategy=RollingUpdate")
