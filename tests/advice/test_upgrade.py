"""The advice on releases that lack the setting that would help."""

import json

import msgspec
import pytest
import yaml

from advisor import Report
from advisor.advice.results import upgrade
from advisor.analysis.fleet import summarise_report
from tests.advice.built_loads import USELESS, build_advice, build_load, build_queue, build_target, list_figures
from tests.recorded_reports import report_on
from tests.support import run

BUSY = {
    "max_concurrent_reconciles": 1,
    "utilisation": 1.0,
    "depth_mean": 40,
    "reconciles_per_second": 2.0,
    "reconcile_seconds_mean": 0.5,
    "queue_wait_seconds_mean": 20,
    "error_ratio": 0.0,
}


@pytest.fixture
def analyze(tmp_path, capsys):
    def analyze(version, controller, limiter_wait_seconds, form="json"):
        facts = {
            "schema": "kuberay-advisor/facts/v1",
            "controllers": {controller: BUSY},
            "client": {"limiter_wait_seconds_mean": limiter_wait_seconds, "request_seconds_mean": 0.01},
        }
        (path := tmp_path / "facts.yaml").write_text(yaml.dump(facts))
        assert run("analyze", "--facts", str(path), "--version", version, "--output", form) == 0
        output = capsys.readouterr().out
        return json.loads(output) if form == "json" else " ".join(output.split())

    return analyze


@pytest.mark.parametrize("version", ["1.0.0", "1.2.2", "1.3.2"])
def test_fixed_qps_gets_the_upgrade_and_no_flag(analyze, version):
    report = analyze(version, "raycluster", 0.045)
    advice = report["advice"]
    assert report["findings"][0]["code"] == "client-throttled"
    assert (advice["upgrade"]["release"], advice["upgrade"]["qps"], advice["upgrade"]["burst"]) == ("1.5", 100, 200)
    assert (advice["qps"]["value"], advice["burst"]["value"]) == (None, None)
    assert [patch["kind"] for patch in advice["patches"]] == ["helm-values"]
    assert any(prediction["then"] < prediction["now"] for prediction in report["predictions"])


@pytest.mark.parametrize("form", ["text", "markdown", "html"])
def test_report_leads_with_the_upgrade(analyze, form):
    text = analyze("1.2.2", "raycluster", 0.045, form)
    assert "Upgrade to KubeRay 1.5 or later" in text
    assert not any(words in text for words in ("-> -", "-&gt; -", "QPS and Burst as advised", "set --qps"))


def test_fleet_summary_has_the_upgrade(analyze):
    report = msgspec.convert(analyze("1.2.2", "raycluster", 0.045), Report)
    assert summarise_report(report).upgrade == "1.5"


def test_controller_that_the_flag_does_not_reach_gets_the_upgrade(analyze):
    report = analyze("1.1.1", "rayjob", 0.0)
    assert report["advice"]["upgrade"]["release"] == "1.2"
    assert report["advice"]["upgrade"]["concurrency"] > 1
    assert any(prediction["then"] < prediction["now"] for prediction in report["predictions"])


@pytest.mark.parametrize(
    ("version", "controller", "limiter_wait_seconds"),
    [("1.5.1", "raycluster", 0.045), ("1.2.2", "rayjob", 0.0), ("1.1.1", "raycluster", 0.0)],
)
def test_setting_that_exists_needs_no_upgrade(analyze, version, controller, limiter_wait_seconds):
    assert analyze(version, controller, limiter_wait_seconds)["advice"].get("upgrade") is None


@pytest.mark.long
def test_gain_of_the_upgrade_is_simulated_with_more_workers(data):
    report = report_on(data / "older-releases" / "fixed-qps-1.2.2")
    (ready,) = (prediction for prediction in report.predictions if prediction.quantity == "ready_seconds_mean")
    assert (report.advice.upgrade.release, report.advice.concurrency.moves, ready.simulated) == ("1.5", True, True)
    assert ready.then < ready.now / 2


@pytest.mark.parametrize(
    ("present", "is_kuberay", "release"),
    [
        ({"version": "1.4.2"}, True, "1.5"),
        ({"version": "1.4.2", "qps": -1.0}, True, None),
        ({"version": "1.4.2"}, False, None),
    ],
)
def test_only_kuberay_with_a_limiter_needs_a_release_for_qps(present, is_kuberay, release):
    found = upgrade.find_qps_release(msgspec.structs.replace(build_target(**present).settings, is_kuberay=is_kuberay))
    assert (found and found.series) == release


@pytest.mark.parametrize(("qps", "is_named"), [(20.0, True), (None, False)])
def test_upgrade_names_the_fixed_qps_if_that_is_known(qps, is_named):
    advice = upgrade.upgrade_for_qps(build_advice(qps=300.0), build_target(version="1.4.2", qps=qps))
    assert (20 in list_figures(advice.upgrade.reason)) is is_named


@pytest.mark.parametrize(
    ("controllers", "rulings", "version", "release"),
    [
        pytest.param(["rayjob", "raycluster"], {}, "1.1.1", "1.2", id="out of the flag's reach"),
        pytest.param(["rayjob"], {}, "1.2.2", None, id="within it"),
        pytest.param(["raycluster", "rayjob"], {}, "1.1.1", None, id="only the first queue counts"),
        pytest.param(["rayjob"], {"concurrency": USELESS}, "1.1.1", None, id="workers would not help"),
        pytest.param([], {}, "1.1.1", None, id="no queue"),
    ],
)
def test_release_for_workers_is_the_first_whose_flag_reaches_the_controller(controllers, rulings, version, release):
    load, target = build_load(*map(build_queue, controllers), rulings=rulings), build_target(version=version)
    upgraded = upgrade.find_upgraded_target(load, target)
    assert (upgraded and upgraded.settings.version) == release
    if upgraded:
        made = upgrade.upgrade_for_workers(
            build_advice(), build_advice(concurrency=8.0), load, target, upgraded
        ).upgrade
        assert (made.release, made.concurrency, made.reason.split()[0]) == (release, 8.0, "rayjob")
