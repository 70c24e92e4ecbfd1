"""The values of docs/tasks/two-operators.md, with two real operators, their watchers, Prometheus and Alertmanager."""

import contextlib
import json
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import httpx
import pytest
import yaml

from fakes.processes import wait_until
from fakes.prometheus.server import CLIENT, scraping_prometheus
from lab.binaries import toolbox
from lab.laboratory import Laboratory, laboratory
from lab.node.deploy import create_namespace
from lab.watched_operator import NEEDED, WAIT_SECONDS, Platform
from scripts.manual_pages import read_task_files
from tests.prometheusserver.paging import paging

_MISSING: Final = toolbox().missing(NEEDED)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(1200),
]
_INTERVAL: Final = "5s"
_PAGE_SECONDS: Final = 300.0
_QUIET_SECONDS: Final = 120.0
"""Until the outage is old enough for the alert about late requests too, and before the page is repeated."""
_DOWN: Final = 'ALERTS{alertname="KubeRayOperatorDown",alertstate="firing"}'


def install(lab: Laboratory, team: str) -> Platform:
    namespace = f"kuberay-{team}"
    lab.cluster.post("/api/v1/namespaces", create_namespace(namespace))
    values = lab.folder / f"{namespace}.yaml"
    values.write_text(read_task_files("two-operators")[values.name])
    return Platform(
        lab, namespace, f"team-{team}", [f"--values={values}", f"--set=prometheusRule.interval={_INTERVAL}"]
    )


def make_config(folder: Path, targets: Sequence[tuple[str, str, str]], rules: Sequence[Any]) -> dict[str, Any]:
    """Return Prometheus' configuration for targets as job, namespace and URL, with a file for each PrometheusRule."""
    folder.mkdir()
    for number, manifest in enumerate(rules):
        (folder / f"{number}.rules").write_text(json.dumps(manifest["spec"]))
    static = [
        {"targets": [urlsplit(url).netloc], "labels": {"job": job, "namespace": namespace}}
        for job, namespace, url in targets
    ]
    return {
        "global": {"scrape_interval": _INTERVAL},
        "scrape_configs": [{"job_name": "pods", "static_configs": static}],
        "rule_files": [f"{folder}/*.rules"],
    }


def query(prometheus: str, expr: str) -> dict[str, float]:
    """Return the values by namespace."""
    result = httpx.get(f"{prometheus}/api/v1/query", params={"query": expr}, **CLIENT).json()["data"]["result"]
    return {series["metric"]["namespace"]: float(series["value"][1]) for series in result}


def test_outage_of_one_operator_is_one_page(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("secret")
    (route,) = yaml.safe_load(read_task_files("pagerduty")["alertmanager.yaml"])["route"]["routes"]
    with contextlib.ExitStack() as stack:
        lab = stack.enter_context(laboratory(toolbox(), print))
        first, second = platforms = install(lab, "a"), install(lab, "b")
        targets = []
        for platform in platforms:
            stack.enter_context(platform.show_operator("chart"))
            watcher = stack.enter_context(platform.watch(f"--login-token-file={tmp_path / 'token'}"))
            targets.append(("kuberay-operator", platform.namespace, platform.operator.metrics))
            targets.append(("advisor-kuberay-advisor-watcher", platform.namespace, watcher))
        rules = [obj for platform in platforms for obj in platform.chart if obj["kind"] == "PrometheusRule"]
        # Other alerts are grouped apart, and never sent within the test.
        routes = {"group_wait": "1h", "routes": [{"group_wait": "30s", **route, "receiver": "pager"}]}
        alertmanager, pages = stack.enter_context(paging(tmp_path, routes))
        alerting = {"alertmanagers": [{"static_configs": [{"targets": [urlsplit(alertmanager).netloc]}]}]}
        config = make_config(tmp_path / "once", targets, rules) | {"alerting": alerting}
        prometheus = stack.enter_context(scraping_prometheus(tmp_path / "once", config))
        config = make_config(tmp_path / "twice", targets, rules * 2)
        baseline = stack.enter_context(scraping_prometheus(tmp_path / "twice", config))
        both_run = {first.namespace: 0.0, second.namespace: 0.0}
        wait_until(
            "rules", lambda: query(prometheus, "operator:kuberay_down:bool") == both_run, WAIT_SECONDS, pause=2.0
        )

        lab.plane.processes.stop(f"operator-{second.namespace}")
        begin = time.monotonic()
        first.create("team-a", 3)
        second.create("team-b", 3)
        wait_until("the alert of repeated rules", lambda: bool(query(baseline, _DOWN)), _PAGE_SECONDS, pause=2.0)
        lab.say(f"with the rules twice, the alert fires after {time.monotonic() - begin:.0f} s")
        assert not query(prometheus, _DOWN)
        wait_until("the page", lambda: bool(pages), _PAGE_SECONDS, pause=2.0)
        lab.say(f"the page comes after {time.monotonic() - begin:.0f} s")
        time.sleep(_QUIET_SECONDS)

        late = query(prometheus, "sum by (namespace) (kuberay_advisor_overdue_open_requests)")
        assert late == {first.namespace: 0.0, second.namespace: 3.0}
        assert (
            query(prometheus, "sum by (namespace) (kuberay_advisor_request_delay_seconds_count)")[first.namespace] == 3
        )
        sent = [
            [(alert["labels"]["alertname"], alert["labels"]["namespace"]) for alert in page["alerts"]] for page in pages
        ]
        assert sent == [[("KubeRayOperatorDown", second.namespace)]]
