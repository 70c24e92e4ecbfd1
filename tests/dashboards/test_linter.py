"""The dashboards against the rules of grafana/dashboard-linter."""

import copy
from collections.abc import Callable
from typing import Any

import pytest
import yaml

from scripts.dashboards.build import flat_panels
from scripts.dashboards.panels import DASHBOARDS, FOLDER
from scripts.rules.rendering import Settings
from tests.dashboards.linter import RULES, Json

MATCHERS = ("target-job-rule", "target-instance-rule")
FOREIGN = ("kuberay_advisor_", "container_", "kube_pod_", "operator:")
"""Prefixes of series from the sidecar, the service, the kubelet and kube-state-metrics."""


def variable(dashboard: Json, name: str) -> Json:
    return next(entry for entry in dashboard["templating"]["list"] if entry["name"] == name)


def panel(dashboard: Json) -> Json:
    """Return a panel that queries one of the operator's counters."""
    return next(candidate for candidate in flat_panels(dashboard) if candidate["title"] == "Reconciles by result")


def target(dashboard: Json) -> Json:
    """Return the first query of `panel`."""
    found: Json = panel(dashboard)["targets"][0]
    return found


def put(place: Callable[[Json], Json], key: str, value: Any) -> Callable[[Json], None]:
    """Return a function that sets one value in a dashboard."""
    return lambda dashboard: place(dashboard).__setitem__(key, value)


COUNTER = 'controller_runtime_reconcile_total{job=~"$job", instance=~"$instance"}'
BREAKS = {
    "template-datasource-rule": put(lambda dashboard: variable(dashboard, "datasource"), "label", "Prometheus"),
    "template-job-rule": put(lambda dashboard: variable(dashboard, "job"), "multi", 0),
    "template-instance-rule": put(lambda dashboard: variable(dashboard, "instance"), "allValue", ".*"),
    "template-label-promql-rule": put(lambda dashboard: variable(dashboard, "job"), "query", "label_values(up{, job)"),
    "template-on-time-change-reload-rule": put(lambda dashboard: variable(dashboard, "controller"), "refresh", 1),
    "panel-datasource-rule": put(panel, "datasource", {"type": "prometheus", "uid": "P1"}),
    "panel-title-description-rule": put(panel, "description", ""),
    "panel-units-rule": put(lambda dashboard: panel(dashboard)["fieldConfig"]["defaults"], "unit", "requests"),
    "panel-no-targets-rule": put(panel, "targets", []),
    "target-logql-rule": put(target, "datasource", {"type": "loki", "uid": "$datasource"}),
    "target-logql-auto-rule": put(target, "datasource", {"type": "loki", "uid": "$datasource"}),
    "target-promql-rule": put(target, "expr", "sum("),
    "target-rate-interval-rule": put(target, "expr", f"rate({COUNTER}[5m])"),
    "target-job-rule": put(target, "expr", f"rate({COUNTER.replace('=~', '=')}[$__rate_interval])"),
    "target-instance-rule": put(target, "expr", "rate(up[$__rate_interval])"),
    "target-counter-agg-rule": put(target, "expr", f"deriv({COUNTER}[$__rate_interval])"),
    "uneditable-dashboard": put(lambda dashboard: dashboard, "editable", None),
}


def excluded() -> dict[str, set[str]]:
    """Return the queries that the .lint file excludes, by rule."""
    file = yaml.safe_load((FOLDER / ".lint").read_text(encoding="utf-8"))["exclusions"]
    return {
        rule: {f"{entry['dashboard']}: {entry['panel']} [{entry['targetIdx']}]" for entry in exclusion["entries"]}
        for rule, exclusion in file.items()
        if exclusion["reason"] and "entries" in exclusion
    }


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
@pytest.mark.parametrize("rule", [rule for rule in RULES if rule not in (*MATCHERS, "template-job-rule")])
def test_dashboard_passes_the_rule(name: str, rule: str) -> None:
    assert list(RULES[rule](DASHBOARDS[name])) == []


@pytest.mark.parametrize("name", sorted(DASHBOARDS))
def test_all_jobs_are_those_of_the_alerts(name: str) -> None:
    assert list(RULES["template-job-rule"](DASHBOARDS[name])) == ["job: allValue is not .+"]
    assert variable(DASHBOARDS[name], "job")["allValue"] == Settings().job


@pytest.mark.parametrize("rule", MATCHERS)
def test_only_foreign_series_lack_job_and_instance_matchers(rule: str) -> None:
    complaints = [
        (f"{dashboard['title']}: {complaint.rpartition(': ')[0]}", complaint.rpartition(": ")[2])
        for dashboard in DASHBOARDS.values()
        for complaint in RULES[rule](dashboard)
    ]
    objects = {name for _, name in complaints if not name.startswith(FOREIGN)}
    assert objects == set()
    assert {place for place, _ in complaints} == excluded()[rule]


@pytest.mark.parametrize("rule", sorted(RULES))
def test_each_rule_detects_a_violation(rule: str) -> None:
    before = DASHBOARDS["operator-overview"]
    broken = copy.deepcopy(before)
    BREAKS[rule](broken)
    assert len(list(RULES[rule](broken))) > len(list(RULES[rule](before)))
