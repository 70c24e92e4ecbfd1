"""What `analyze` says about quiet minutes of a real operator. A minute later, 100 RayClusters waited 82 s there."""

import re
import shutil

import pytest
import yaml
from msgspec.structs import replace

from advisor.advice.readiness.burst import forecast_burst
from advisor.analysis import analyse
from advisor.model.incident import Objective
from advisor.model.readiness import Costs
from advisor.model.setting_values import SettingValues
from advisor.report.summary.readiness_wording import describe_capability, format_delay
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from tests.messages import Mentions
from tests.recorded_reports import report_on
from tests.support import SHARED, run

QUIET = SHARED / "field" / "ready" / "quiet-at-the-defaults"
REAL_DELAY_SECONDS = 82.0


@pytest.mark.long
def test_quiet_minutes_predict_the_first_burst():
    readiness = report_on(QUIET).recommendation.readiness
    assert (readiness.costs.kind, readiness.costs.pod_count, readiness.costs.assumed) == ("RayJob", 4, ())
    clusters = replace(readiness.costs, kind="RayCluster")
    forecast = forecast_burst(clusters, 100, SettingValues(readiness.present.settings), Objective())
    assert 1 / 1.5 < forecast.seconds / REAL_DELAY_SECONDS < 1.5


@pytest.mark.long
def test_metrics_alone_give_ranges_for_clusters_of_four_pods(tmp_path):
    for name in ("metrics.om.gz", "setup.json"):
        shutil.copy(QUIET / name, tmp_path)
    recommendation = analyse(RecordingSource(tmp_path), UNSIMULATED).recommendation
    assert 1 / 1.5 < recommendation.readiness.present.delay_seconds / REAL_DELAY_SECONDS < 1.5
    assert "pod_count" in recommendation.readiness.costs.assumed
    assert "about" not in describe_capability(recommendation)


def test_range_from_metrics_alone_includes_a_real_delay_far_above_its_forecast():
    forecast_seconds, real_seconds = 19.0, 31.0  # 100 RayClusters in the lab, without a webhook
    low, high = re.findall(r"([\d.]+) s", format_delay(forecast_seconds, Costs(assumed=("pod_count",))))
    assert float(low) < forecast_seconds < real_seconds < float(high)


@pytest.mark.long
def test_release_that_does_not_time_its_requests_has_about_the_same_costs():
    reports = (report_on(SHARED / "recordings" / f"grid-{release}-c1-q100") for release in ("1.6.1", "1.7.0"))
    untimed, timed = (report.recommendation.readiness for report in reports)
    assert not untimed.is_assumed
    assert 1 / 1.5 < untimed.costs.pod_seconds / timed.costs.pod_seconds < 1.5


@pytest.mark.parametrize("flags", [(), ("--set=policy.planned_burst=100",)])
@pytest.mark.long
def test_short_report_has_one_patch_and_does_not_say_to_keep_the_settings(flags, capsys):
    assert run("analyze", "--recording", str(QUIET), *flags) == 0
    text = capsys.readouterr().out
    assert (text.count("reconcileConcurrency"), text.count("--reconcile-concurrency")) == (1, 1)
    assert "Change nothing" not in text


@pytest.mark.parametrize(("flags", "workers"), [((), 1), (("--set=policy.planned_burst=100",), 10)])
@pytest.mark.long
def test_only_a_stated_burst_is_written(flags, workers, tmp_path, capsys):
    values = tmp_path / "values.yaml"
    values.write_text("reconcileConcurrency: 1\n")
    assert run("analyze", "--recording", str(QUIET), "--write-patch", str(values), *flags) == 0
    assert yaml.safe_load(values.read_text())["reconcileConcurrency"] == workers
    assert "100 RayJobs" in capsys.readouterr().out


@pytest.mark.parametrize("name", ["quiet-at-the-defaults", "quiet-with-ten"])
@pytest.mark.long
def test_stated_burst_that_would_be_late_has_an_action_even_without_new_values(name, capsys):
    assert run("analyze", "--recording", str(QUIET.with_name(name)), "--set=policy.planned_burst=500") == 0
    action = re.search(r"^Do +(.*)", capsys.readouterr().out, re.MULTILINE)[1]
    assert "500 RayJobs" in action
    assert "nothing" not in action.lower()


@pytest.mark.long
def test_size_names_the_input_in_which_it_differs_from_analyze(capsys):
    assert run("size", "--jobs=500", "--workers=3") == 0
    text = " ".join(capsys.readouterr().out.split())
    assert text == Mentions("analyze may give other values ... --request-ms ... webhook")
    assert "urgent" not in text


def test_standby_replica_gets_no_preparation():
    assert report_on(SHARED / "recordings" / "standby-replica").recommendation.preparation is None
