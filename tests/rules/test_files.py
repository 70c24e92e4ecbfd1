"""The committed rule files."""

import re
import subprocess
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from advisor.diagnosis.findings import RULES as FINDINGS
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity
from fakes.paths import ROOT
from scripts.rules import ALERTS, alerts_of
from scripts.rules.__main__ import main
from scripts.rules.model import Alert
from scripts.rules.rendering import Settings, describe, expression, runbook, seconds
from tests.prometheusserver.tools import find_or_leave_out

RULES: Final = ROOT / "rules"


def loaded(name: str) -> Any:
    return yaml.load((RULES / name).read_text(encoding="utf-8"), yaml.CSafeLoader)


def test_files_are_not_stale(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--check"]) == 0, capsys.readouterr().err


@pytest.mark.long
def test_check_names_stale_files_without_writing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--check", "--out", str(tmp_path)]) == 1
    assert list(tmp_path.iterdir()) == []
    assert main(["--out", str(tmp_path)]) == 0
    (tmp_path / "alerts.yaml").write_text("groups: []\n")
    capsys.readouterr()
    assert main(["--check", "--out", str(tmp_path)]) == 1
    assert re.fullmatch(r"alerts\.yaml: .*make rules\n", capsys.readouterr().err)


@pytest.mark.parametrize("scale", ["1", "60", "7"])
@pytest.mark.long
def test_promtool_accepts_rules_at_any_scale_and_job(tmp_path: Path, scale: str) -> None:
    promtool = find_or_leave_out("system").promtool
    assert main(["--out", str(tmp_path), "--scale", scale, "--job", "a|b", "--runbooks", "https://docs.test/x"]) == 0
    files = [tmp_path / "recording.yaml", tmp_path / "alerts.yaml"]
    done = subprocess.run([promtool, "check", "rules", *files], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    text = files[1].read_text(encoding="utf-8")
    assert 'job=~"a|b"' in text
    assert ".*kuberay-operator" not in text
    assert "https://docs.test/x/alerts.md#kuberayhotkey" in text


@pytest.mark.long
def test_classic_histograms_option_avoids_native_functions(tmp_path: Path) -> None:
    """VictoriaMetrics rejects a whole file for one function that it lacks."""
    assert main(["--out", str(tmp_path), "--classic-histograms"]) == 0
    text = (tmp_path / "prometheusrule.yaml").read_text(encoding="utf-8")
    assert "histogram_" not in text
    groups = yaml.load(text, yaml.CSafeLoader)["spec"]["groups"]
    assert [len(group["rules"]) for group in groups] == [
        len(group["rules"]) for group in loaded("prometheusrule.yaml")["spec"]["groups"]
    ]


def test_prometheus_rule_has_the_groups_of_both_files() -> None:
    manifest = loaded("prometheusrule.yaml")
    assert (manifest["apiVersion"], manifest["kind"]) == ("monitoring.coreos.com/v1", "PrometheusRule")
    assert manifest["spec"]["groups"] == loaded("recording.yaml")["groups"] + loaded("alerts.yaml")["groups"]


def test_time_scale_changes_durations_but_not_thresholds_or_names() -> None:
    expr = "rate(a_total[5m] offset 1h) / $seconds(10m) > 5 and controller:x:rate5m > 0"
    assert expression(expr, Settings()) == "rate(a_total[5m] offset 1h) / 600 > 5 and controller:x:rate5m > 0"
    assert expression(expr, Settings(scale=60)) == (
        "rate(a_total[5000ms] offset 60000ms) / 10 > 5 and controller:x:rate5m > 0"
    )


@pytest.mark.parametrize("rule", FINDINGS, ids=lambda rule: rule.code.value)
def test_each_finding_has_an_alert_or_a_reason(rule: Any) -> None:
    assert bool(alerts_of(rule.code)) != bool(rule.no_alert)


@pytest.mark.parametrize("alert", ALERTS.values(), ids=lambda alert: alert.name)
def test_runbook_links_lead_to_existing_pages(alert: Alert) -> None:
    page, _, place = runbook(alert, Settings(runbooks="docs")).partition("#")
    assert place == alert.name.lower()
    assert f"\n### {alert.name}\n" in (ROOT / page).read_text(encoding="utf-8")


def test_each_alert_has_its_own_runbook_and_none_recommends_a_setting() -> None:
    assert len({alert.runbook for alert in ALERTS.values()}) == len(ALERTS)
    for alert in ALERTS.values():
        assert not re.search(r"(?i)\b(raise|lower|more workers)\b", f"{describe(alert)} {alert.runbook}"), alert.name
    assert "kuberay_advisor_recommended" in describe(ALERTS["KubeRayWorkersSaturated"])


@pytest.mark.long
def test_objective_options_reach_the_rules(tmp_path: Path) -> None:
    options = ["--objective-delay", "2m", "--objective-per-pod", "0.25", "--objective-ratio", "0.99"]
    assert main(["--out", str(tmp_path), "--interval", "30s", "--no-keep-firing", *options]) == 0
    text = (tmp_path / "alerts.yaml").read_text(encoding="utf-8")
    assert all(part in text for part in ("> bool 120)", "- 0.25 * ", "(1 - 0.99)", "30 * sum_over_time"))
    assert "keep_firing_for" not in text


def test_alert_thresholds_match_the_diagnosis() -> None:
    limits = Thresholds()
    alerts = {rule.get("alert"): rule["expr"] for group in loaded("alerts.yaml")["groups"] for rule in group["rules"]}
    assert f">= {limits.limiter_share:g}\n" in alerts["KubeRayClientThrottled"]
    assert f"ratio15m >= {limits.conflict_ratio:g}\n" in alerts["KubeRayWriteConflicts"]
    assert f"mean5m >= {limits.slow_write_seconds:g}\n" in alerts["KubeRayAPIServerSlow"]


def test_critical_alerts_are_few_quick_and_name_a_first_step() -> None:
    critical = {name for name, alert in ALERTS.items() if alert.severity is Severity.CRITICAL}
    assert critical == {
        "KubeRayErrorStorm",
        "KubeRayNoLeader",
        "KubeRayOperatorDown",
        "KubeRayOperatorOOMKilled",
        "KubeRayQueueStuck",
        "KubeRayRequestsLate",
    }
    assert all(seconds(ALERTS[name].hold) <= seconds("15m") for name in critical)
    assert all(re.search(r"\bFirst\b", ALERTS[name].runbook) for name in critical)


def test_essential_set_pages_only_on_symptoms() -> None:
    essential = {name: alert.essential for name, alert in ALERTS.items() if alert.essential is not None}
    critical = {name for name, severity in essential.items() if severity is Severity.CRITICAL}
    assert critical == {"KubeRayOperatorDown", "KubeRayRequestsLate"}
    assert Severity.INFO not in essential.values()
