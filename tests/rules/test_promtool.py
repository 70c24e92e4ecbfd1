"""Each alert with its production ``for``, in promtool's unit tests."""

import json
import subprocess
from collections.abc import Collection
from pathlib import Path
from typing import Any, Final

import pytest

from advisor.model.finding import Severity
from fakes.paths import ROOT
from fakes.prometheus.tools import Tool
from scripts.rules import ALERTS
from scripts.rules.recording import RECORDS
from scripts.rules.rendering import GUIDE, describe, seconds
from scripts.rules.replaying import RECORDED, parse_groups
from tests.prometheusserver.tools import find_or_leave_out
from tests.rules.cases import BAD, CASES, END, Case, labelled, values, without

RULES: Final = ROOT / "rules"
TESTED_SEPARATELY: Final = {"KubeRayNoOperatorScraped", "KubeRayAdviceOpen", "KubeRayRequestsLate"}


@pytest.fixture(scope="module")
def tool() -> Tool:
    return find_or_leave_out("system")


def select_groups(names: Collection[str]) -> list[dict[str, Any]]:
    """Return the committed groups with only these rules and the records that they need."""
    files = ("recording.yaml", "alerts.yaml")
    groups = [group for file in files for group in parse_groups((RULES / file).read_text("utf-8"))]
    missing = set(names)
    # Backwards, because a record comes before the rules that read it.
    for group in reversed(groups):
        rules, group["rules"] = group["rules"], []
        for rule in reversed(rules):
            if (name := rule.get("alert") or rule["record"]) in missing:
                missing.remove(name)
                missing.update(RECORDED.findall(rule["expr"]))
                group["rules"].insert(0, rule)
    assert missing == set()
    return groups


def run(tool: Tool, folder: Path, rules: Collection[str], tests: list[dict[str, Any]], interval: str = "1m") -> None:
    """Run promtool's unit tests on the named rules; fail with its output if any fails."""
    (folder / "rules.json").write_text(json.dumps({"groups": select_groups(rules)}))
    file = folder / "tests.json"
    file.write_text(json.dumps({"rule_files": ["rules.json"], "evaluation_interval": interval, "tests": tests}))
    done = subprocess.run([tool.promtool, "test", "rules", file], capture_output=True, text=True, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-8000:]


def expect_alert(alert: str, namespace: str, minute: int, *, fires: bool) -> dict[str, Any]:
    """Return a promtool test of whether an alert fires at a minute."""
    place = f',cluster="{namespace}"' if "cluster" in ALERTS[alert].labels else ""
    return {
        "expr": f'count(ALERTS{{alertname="{alert}",alertstate="firing"{place}}})',
        "eval_time": f"{minute}m",
        "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
    }


def make_input_series(case: Case, namespace: str) -> list[dict[str, str]]:
    """Return a case's series in promtool's input format."""
    return [
        {"series": labelled(name, namespace), "values": values(name, levels)} for name, levels in case.series.items()
    ]


def test_each_alert_has_a_case() -> None:
    assert set(CASES) | TESTED_SEPARATELY == set(ALERTS)


@pytest.mark.long
def test_alerts_fire_in_time_and_resolve(tool: Tool, tmp_path: Path) -> None:
    series, tests = [], []
    for name, case in CASES.items():
        namespace = name.lower()
        series += make_input_series(case, namespace)
        hold = round(seconds(ALERTS[name].hold) / 60)
        tests += [
            expect_alert(name, namespace, BAD - 1, fires=False),
            expect_alert(name, namespace, BAD + hold - 1, fires=False),
            expect_alert(name, namespace, BAD + case.fires, fires=True),
            expect_alert(name, namespace, case.resolves, fires=False),
        ]
        labels = ALERTS[name].labels
        # Every label must be present and non-empty: exactly one series matches all of them.
        own = [f'{label}!=""' for label in labels if label not in ("cluster", *case.unset)]
        matchers = ",".join([f'alertname="{name}",alertstate="firing",cluster="{namespace}"', *own])
        tests.append(
            {
                "expr": f"count(ALERTS{{{matchers}}})",
                "eval_time": f"{BAD + case.fires}m",
                "exp_samples": [{"labels": "{}", "value": 1}],
            }
        )
    run(tool, tmp_path, [*RECORDS, *ALERTS], [{"interval": "1m", "input_series": series, "promql_expr_test": tests}])


@pytest.mark.long
def test_alerts_are_silent_without_their_series(tool: Tool, tmp_path: Path) -> None:
    series, tests = [], []
    for name, case in CASES.items():
        for number, (_, left) in enumerate(without(case)):
            namespace = f"{name.lower()}-{number}"
            series += make_input_series(left, namespace)
            tests.append(
                {
                    "expr": f'count(ALERTS{{alertname="{name}",cluster="{namespace}"}})',
                    "eval_time": f"{BAD + case.fires}m",
                    "exp_samples": [],
                }
            )
    series.append({"series": labelled("up", "nothing"), "values": f"1+0x{END}"})
    tests.append({"expr": 'ALERTS{cluster="nothing"}', "eval_time": f"{BAD + 30}m", "exp_samples": []})
    run(tool, tmp_path, ALERTS, [{"interval": "1m", "input_series": series, "promql_expr_test": tests}])


@pytest.mark.parametrize("gone", ["_x60", "0+0x59"], ids=["no target", "no answer"])
def test_stopped_operator_pages_once(tool: Tool, tmp_path: Path, gone: str) -> None:
    series = [{"series": labelled("up", "one"), "values": f"1+0x59 {gone} 1+0x60"}]
    page = 'count by (alertname) (ALERTS{alertstate="firing",severity="critical"})'
    down_samples = [{"labels": '{alertname="KubeRayOperatorDown"}', "value": 1}]
    expectations = [
        *(
            {"expr": page, "eval_time": f"{minute}m", "exp_samples": found}
            for minute, found in ((60, []), (70, down_samples))
        ),
        {"expr": page, "eval_time": "131m", "exp_samples": []},
        expect_alert("KubeRayNoOperatorScraped", "", 100, fires=False),
    ]
    rules = ["KubeRayNoOperatorScraped", *(name for name in ALERTS if ALERTS[name].severity is Severity.CRITICAL)]
    run(tool, tmp_path, rules, [{"interval": "1m", "input_series": series, "promql_expr_test": expectations}])


def test_renamed_job_is_not_an_outage(tool: Tool, tmp_path: Path) -> None:
    jobs = (("kuberay-operator", "1+0x59"), ("ray/kuberay-operator", "_x60 1+0x60"))
    series = [{"series": labelled(f'up{{job="{job}"}}', "one"), "values": levels} for job, levels in jobs]
    expectations = [expect_alert("KubeRayOperatorDown", "one", 90, fires=False)]
    run(
        tool,
        tmp_path,
        ["KubeRayOperatorDown"],
        [{"interval": "1m", "input_series": series, "promql_expr_test": expectations}],
    )


@pytest.mark.long
def test_few_failing_clusters_warn_but_do_not_page(tool: Tool, tmp_path: Path) -> None:
    """Three retried clusters make up most reconciles; five healthy ones resync every five minutes."""
    counts = {
        "controller_runtime_reconcile_errors_total": "0+3x120",
        'controller_runtime_reconcile_total{result="error"}': "0+3x120",
        'controller_runtime_reconcile_total{result="requeue_after"}': " ".join(f"{5 * step}+0x4" for step in range(24)),
    }
    series = [{"series": labelled(name, "one"), "values": levels} for name, levels in counts.items()]
    alerts = {"KubeRayErrorStorm": False, "KubeRayReconcilesFail": True}
    expectations = [expect_alert(name, "one", 90, fires=fires) for name, fires in alerts.items()]
    run(tool, tmp_path, alerts, [{"interval": "1m", "input_series": series, "promql_expr_test": expectations}])


def test_embedded_controllers_are_excluded(tool: Tool, tmp_path: Path) -> None:
    storm, own = CASES["KubeRayErrorStorm"], 'controller="advisor-raycluster"'
    levels = {
        f"controller_runtime_max_concurrent_reconciles{{{own}}}": (1, 1),
        f'controller_runtime_reconcile_total{{{own},result="success"}}': (600, 600),
        f"workqueue_depth{{{own}}}": (9, 9),
    }
    expectations = [
        expect_alert("KubeRayErrorStorm", "one", BAD + storm.fires, fires=True),
        {"expr": "controller:workqueue_depth:sum", "eval_time": "0m", "exp_samples": []},
    ]
    series = make_input_series(Case({**storm.series, **levels}, storm.fires), "one")
    rules = ["KubeRayErrorStorm", "controller:workqueue_depth:sum"]
    run(tool, tmp_path, rules, [{"interval": "1m", "input_series": series, "promql_expr_test": expectations}])
    assert (RULES / "prometheusrule.yaml").read_text(encoding="utf-8").count('"advisor-.*"') == 1


def test_no_target_fires_after_ten_minutes_and_resolves(tool: Tool, tmp_path: Path) -> None:
    name = "KubeRayNoOperatorScraped"
    run(
        tool,
        tmp_path,
        [name],
        [
            {
                "interval": "1m",
                "input_series": [{"series": labelled("up", "one"), "values": "_x30 1+0x30"}],
                "promql_expr_test": [
                    expect_alert(name, "", minute, fires=fires)
                    for minute, fires in ((9, False), (11, True), (40, False))
                ],
            }
        ],
    )


def fill_template(template: str, values: dict[str, str]) -> str:
    """Substitute the values into an alert's annotation template."""
    for name, value in values.items():
        template = template.replace(f"{{{{ {name} }}}}", value)
    return template


def test_open_advice_fires_after_three_days_and_resolves(tool: Tool, tmp_path: Path) -> None:
    direction = 'kuberay_advisor_recommended_direction{operator="one",setting="%s"}'
    series = [
        {"series": labelled(direction % "concurrency", "kuberayadviceopen"), "values": "0+0x9 1+0x99 0+0x20"},
        {"series": labelled(direction % "qps", "kuberayadviceopen"), "values": "0+0x130"},
    ]
    hours = ((9, False), (10 + 71, False), (10 + 73, True), (120, False))
    expectations = [
        expect_alert("KubeRayAdviceOpen", "kuberayadviceopen", 60 * hour, fires=fires) for hour, fires in hours
    ]
    test = {"interval": "1h", "input_series": series, "promql_expr_test": expectations}
    run(tool, tmp_path, ["KubeRayAdviceOpen"], [test], "1h")


def test_annotations_render_labels_values_and_runbook(tool: Tool, tmp_path: Path) -> None:
    finding = 'kuberay_advisor_finding{operator="one",code="contention",severity="warning"}'
    saturated = CASES["KubeRayOperatorMemoryNearLimit"]
    memory, advisor = ALERTS["KubeRayOperatorMemoryNearLimit"], ALERTS["KubeRayAdvisorFinding"]
    run(
        tool,
        tmp_path,
        [memory.name, advisor.name],
        [
            {
                "interval": "1m",
                "input_series": [
                    *make_input_series(saturated, "ns"),
                    {"series": labelled(finding, "ns"), "values": "1+0x200"},
                ],
                "alert_rule_test": [
                    {
                        "eval_time": "90m",
                        "alertname": memory.name,
                        "exp_alerts": [
                            {
                                "exp_labels": {
                                    "severity": "warning",
                                    "cluster": "ns",
                                    "namespace": "ns",
                                    "pod": "operator-0",
                                    "container": "kuberay-operator",
                                },
                                "exp_annotations": {
                                    "summary": memory.summary,
                                    "description": fill_template(
                                        describe(memory),
                                        {
                                            "$labels.pod": "operator-0",
                                            "$labels.namespace": "ns",
                                            "$value | humanizePercentage": "92%",
                                        },
                                    ),
                                    "runbook": memory.runbook,
                                    "runbook_url": GUIDE,
                                },
                            }
                        ],
                    },
                    {
                        "eval_time": "90m",
                        "alertname": advisor.name,
                        "exp_alerts": [
                            {
                                "exp_labels": {
                                    "severity": "warning",
                                    "cluster": "ns",
                                    "namespace": "ns",
                                    "job": "kuberay-advisor",
                                    "operator": "one",
                                    "code": "contention",
                                },
                                "exp_annotations": {
                                    "summary": advisor.summary,
                                    "description": fill_template(
                                        describe(advisor), {"$labels.operator": "one", "$labels.code": "contention"}
                                    ),
                                    "runbook": fill_template(advisor.runbook, {"$labels.code": "contention"}),
                                    "runbook_url": GUIDE,
                                },
                            }
                        ],
                    },
                ],
            }
        ],
    )


@pytest.mark.parametrize(
    ("count", "last_failure", "firing_minutes"),
    [
        pytest.param("0x120", "0x120", [], id="no failure"),
        pytest.param("0x59 2x60", "0x59 3600x60", [62, 85], id="failures"),
        pytest.param("_x60 56x60", "_x60 600x60", [], id="old failures are new to Prometheus"),
        pytest.param("_x60 5x60", "_x60 3590x60", [62, 85], id="failures before the first scrape"),
        pytest.param("_x60 5x9 0x50", "_x60 3590x9 0x50", [62, 85], id="and then the watcher restarts"),
        pytest.param("0x59 2x60", "_x120", [62, 85], id="failures with an older watcher"),
        pytest.param("_x60 56x60", "_x120", [], id="an older watcher is new to Prometheus"),
    ],
)
@pytest.mark.long_except("old failures are new to Prometheus", "failures before the first scrape")
def test_failed_jobs_fire_for_half_an_hour_after_they_failed(
    tool: Tool, tmp_path: Path, count: str, last_failure: str, firing_minutes: list[int]
) -> None:
    name = "KubeRayJobsFailedByDelay"
    columns = {
        "kuberay_advisor_jobs_failed_by_delay_total": count,
        "kuberay_advisor_last_job_failed_by_delay_timestamp_seconds": last_failure,
    }
    series = [{"series": labelled(metric, "one"), "values": samples} for metric, samples in columns.items()]
    tests = [expect_alert(name, "one", minute, fires=minute in firing_minutes) for minute in (10, 59, 62, 85, 92)]
    run(tool, tmp_path, [name], [{"interval": "1m", "input_series": series, "promql_expr_test": tests}])


def test_short_burst_is_no_starvation_while_low_priority_drains(tool: Tool, tmp_path: Path) -> None:
    name = "KubeRayLowPriorityStarved"
    depths = {"0": "0x9 300x1 0x20", "-100": "0x9 1000-50x20"}
    series = [
        {"series": labelled(f'workqueue_depth{{priority="{priority}"}}', "one"), "values": samples}
        for priority, samples in depths.items()
    ]
    tests = [expect_alert(name, "one", minute, fires=False) for minute in range(10, 25)]
    run(tool, tmp_path, [name], [{"interval": "1m", "input_series": series, "promql_expr_test": tests}])


def test_two_rollouts_are_no_flapping_leader(tool: Tool, tmp_path: Path) -> None:
    name, leader = "KubeRayLeaderFlapping", labelled("leader_election_master_status", "one")
    series = [{"series": leader, "values": "1+0x9 0 1+0x9 0 1+0x9"}]
    tests = [expect_alert(name, "one", 30, fires=False)]
    run(tool, tmp_path, [name], [{"interval": "1m", "input_series": series, "promql_expr_test": tests}])


def test_container_counts_once_with_two_exporters(tool: Tool, tmp_path: Path) -> None:
    record = "container:kuberay_operator_cpu_used:ratio5m"
    columns = {
        'container_cpu_usage_seconds_total{id="a",service="kubelet"}': "0+30x10",
        'container_cpu_usage_seconds_total{id="a",service="old-kubelet"}': "0+30x10",
        'kube_pod_container_resource_limits{resource="cpu",service="state"}': "1+0x10",
        'kube_pod_container_resource_limits{resource="cpu",service="costs"}': "1+0x10",
    }
    series = [{"series": labelled(name, "one"), "values": samples} for name, samples in columns.items()]
    half = {"expr": f"sum({record})", "eval_time": "10m", "exp_samples": [{"labels": "{}", "value": 0.5}]}
    run(tool, tmp_path, [record], [{"interval": "1m", "input_series": series, "promql_expr_test": [half]}])
