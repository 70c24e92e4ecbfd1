"""Stated values are forecast for the recommendation's load, by its method."""

from dataclasses import replace

import msgspec
import pytest

from advisor.analysis import Options, load_source
from advisor.analysis.whatif.leading_load import apply_values
from advisor.analysis.whatif.scenario import analyse_input, scenario_from_snapshot, take_snapshot
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT


def load(name):
    return load_source(RecordingSource(ROOT / "tests" / "shared" / "recordings" / name))


@pytest.fixture(scope="module")
def leading():
    return analyse_input(load("throttled-one-worker"), Options()).leading


def test_a_new_forecast_of_the_recommended_values_equals_the_published_one(leading):
    forgetful = msgspec.structs.replace(leading, published=None)
    assert forgetful.forecast(apply_values(leading.present, leading.recommended)) == leading.published


def test_present_values_have_the_measured_delay(leading):
    assert leading.forecast(leading.present).seconds == leading.published.now_seconds


@pytest.mark.parametrize("lowered", [{"cpu_limit_cores": 0.02}, {"burst": 1}, {"concurrency": 1}])
@pytest.mark.long_except("lowered0")
def test_less_than_the_recommended_values_is_slower(leading, lowered):
    settings = replace(apply_values(leading.present, leading.recommended), **lowered)
    assert leading.forecast(settings, has_interval=False).seconds > 1.5 * leading.published.seconds


@pytest.mark.long
def test_an_idle_operator_is_still_asked_about_its_kept_load(leading):
    scenario = scenario_from_snapshot(take_snapshot("one", load("standby-replica"), leading=leading))
    assert len(scenario.workload.arrivals) == 20
