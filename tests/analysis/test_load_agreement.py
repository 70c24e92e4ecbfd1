"""The verdicts on changes and the recommendation say the same of a load."""

from copy import copy
from dataclasses import replace

import pytest

from advisor.advice.loads.naming import name_load
from advisor.analysis.comparing.delays import find_busiest
from advisor.analysis.inputs.loading import load_source
from advisor.analysis.pipeline import make_report
from advisor.analysis.standing.reading import LoadReader
from advisor.model.signal import Window
from advisor.signals.observed_delay import list_load_delays
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from tests.analysis.standing.scenes import make_request, make_scene
from tests.support import ROOT

RECORDINGS = ROOT / "tests" / "shared" / "recordings"


def make_reports(name):
    """Return the report on a recording, and the one for which the delay is estimated from its metrics."""
    loaded = load_source(RecordingSource(RECORDINGS / name))
    estimated = copy(loaded.observed)
    estimated.requests = ()
    return [make_report(replace(loaded, observed=observed), UNSIMULATED) for observed in (loaded.observed, estimated)]


def pair_loads(report):
    """Return each of the `load_delays` with the occurrences of kept loads in which its requests arrived."""
    return [
        (delay, occurrence)
        for delay in report.load_delays
        for load in report.recommendation.loads
        for occurrence in load.occurrences
        if (delay.since + delay.until) / 2.0 in Window(occurrence.since, occurrence.until)
    ]


@pytest.mark.parametrize("name", sorted(folder.name for folder in RECORDINGS.iterdir()))
@pytest.mark.long
def test_no_load_is_both_late_and_in_time(name):
    for report in make_reports(name):
        pairs = pair_loads(report)
        assert pairs or not any(load.object_count for load in report.recommendation.loads)
        assert [delay.is_late for delay, _ in pairs] == [occurrence.is_late for _, occurrence in pairs]


@pytest.mark.parametrize("name", ["services-polling", "slow-dashboard"])
@pytest.mark.long
def test_burst_that_waits_behind_polls_is_late_although_its_pods_came_quickly(name):
    ((delay, occurrence),) = pair_loads(make_reports(name)[0])
    assert delay.is_late
    assert delay.delay_seconds == occurrence.delay_seconds


@pytest.mark.parametrize(("name", "shape"), [("paced-c1-0.8-per-s", "stream"), ("grid-1.7.0-c1-q100", "burst")])
@pytest.mark.long
def test_load_is_named_by_its_arrivals_and_not_by_how_long_it_was_served(name, shape):
    for report in make_reports(name):
        (load,) = report.recommendation.loads
        (delay,) = report.load_delays
        assert shape in name_load(load)
        assert load.object_count == load.arrivals.count == delay.count
        assert load.arrivals.seconds == pytest.approx(delay.seconds, abs=0.002)


@pytest.mark.parametrize(
    "times",
    [[1910] * 60 + [1930, 1950, 1970], range(1940, 2000), ()],
    ids=["others come meanwhile", "the window cuts the run", "Pods in metrics"],
)
def test_load_has_one_size(times):
    loaded, diagnosed, options = make_scene(bursts=[(1900, 1990)], requests=[make_request(time) for time in times])
    load = LoadReader(loaded, diagnosed, options).describe(Window(1900, 1990))
    delay = find_busiest(list_load_delays(loaded.observed, options.objective, loaded.info.window, diagnosed.measure))
    assert delay.count == (load.object_count or load.size) == (60 if times else 600)
