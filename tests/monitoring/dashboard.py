"""Runs the queries of the dashboard as Grafana would."""

import json
import re

from prometheus import JOB, SHIPPED

VARIABLES = {"$job": JOB, "$instance": ".*", "$__rate_interval": "5m"}


def filled(expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    return expression


def run(t, prometheus, work):
    board = json.loads((SHIPPED / "dashboard.json").read_text())
    panels = [panel for panel in board["panels"] if panel["type"] != "row"]

    with t.case("every query of the dashboard has series, with the labels that its legend shows"):
        assert panels and all(panel["targets"] for panel in panels)
        targets = [target for panel in panels for target in panel["targets"]]
        results = prometheus.await_series([filled(target["expr"]) for target in targets], work)
        for target in targets:
            shown = set(re.findall(r"\{\{(\w+)\}\}", target["legendFormat"]))
            for labels, _ in results[filled(target["expr"])]:
                assert shown <= set(labels), f"{target['expr']}: {labels} lacks one of {shown}"
        t.note(f"{len(targets)} queries in {len(panels)} panels")

    with t.case("the dashboard's variables offer the cluster and its brokers, and each panel follows them"):
        prometheus.await_series(["count(ringlog_build_info) == 3"])
        offered = {}
        for variable in board["templating"]["list"]:
            if variable["type"] == "query":
                selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", filled(variable["query"])).groups()
                offered[variable["name"]] = prometheus.ask(f"label/{label}/values", **{"match[]": selector})
        assert offered["job"] == [JOB] and len(offered["instance"]) == 3, offered
        for panel in panels:
            assert panel["datasource"]["uid"] == "${datasource}", panel["title"]
            for target in panel["targets"]:
                assert not re.search(r'\b(ringlog|process)_\w+\b(?!\{job="\$job")', target["expr"]), f"{target['expr']} mixes clusters"
