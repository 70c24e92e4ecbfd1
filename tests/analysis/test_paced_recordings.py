"""Recordings of a real operator keep their verdicts with only the scrapes that the pacer would have made."""

from array import array
from bisect import bisect_right

import pytest

from advisor.analysis import Options, analyse, load_source, make_report
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.scraping import ScrapePlan
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from tests.analysis.keyed_recordings import recordings_with_verdict
from tests.sources.paced_scrapes import IDLE_SECONDS, SLOW_CPU_SECONDS, SLOW_SECONDS, list_scrape_times
from tests.support import SHARED

RECORDED_INTERVAL_SECONDS = 2.0
CPU_COUNTERS = ("process_cpu_seconds_total", "container_cpu_usage_seconds_total")
KEYED = {folder.name: (folder, answer) for folder, answer in recordings_with_verdict(SHARED)}


class ThinnedRecording(RecordingSource):
    """A recording with only the scrapes of some indices, each of which has cost the operator more CPU time."""

    def __init__(self, folder, choose_indices, added_cpu_seconds=0.0):
        super().__init__(folder)
        self._added_cpu_seconds = added_cpu_seconds
        scrapes = Instances(RecordingSource(folder).series(SELECTION)).scrape_times()
        self.kept = [scrapes[index] for index in choose_indices(len(scrapes))]
        self._dropped = set(scrapes) - set(self.kept)

    def series(self, selection):
        store = super().series(selection)
        return SeriesStore((series for series in map(self._thin, store) if len(series)), origin=store.origin)

    def _thin(self, series):
        added = self._added_cpu_seconds if series.name in CPU_COUNTERS else 0.0
        thinned = Series(series.name, series.labels, array("d"), array("d"))
        for time, value in zip(series.times, series.values, strict=True):
            if time not in self._dropped:
                thinned.times.append(time)
                thinned.values.append(value + added * bisect_right(self.kept, time))
        return thinned


def pace(*durations):
    """Return a function that chooses the scrapes which the pacer makes if answers take these times."""

    def choose_indices(count):
        plan = ScrapePlan.from_options(RECORDED_INTERVAL_SECONDS * (count - 1), None)
        return [round(time / RECORDED_INTERVAL_SECONDS) for time in list_scrape_times(plan, durations)]

    return choose_indices


@pytest.mark.parametrize("name", KEYED)
@pytest.mark.long_except("saturated-one-worker")
def test_verdict_holds_if_finished_jobs_make_every_scrape_slow(name):
    folder, answer = KEYED[name]
    source = ThinnedRecording(folder, pace(SLOW_SECONDS), SLOW_CPU_SECONDS)
    report = analyse(source, Options())
    if len(source.kept) < Thresholds().fewest_scrapes:  # in the recordings of less than 20 s
        assert report.findings[0].code == "insufficient-data"
    else:
        assert answer.faults(report) == []
    assert not [note for note in report.source.notes if "no samples" in note.message]


@pytest.mark.parametrize("name", [name for name in KEYED if name.startswith("cpu-limited")])
@pytest.mark.long
def test_verdict_holds_if_the_burst_itself_slows_the_answers(name):
    """The load of these recordings begins after four scrapes. A throttled operator then answers within about 2 s."""
    folder, answer = KEYED[name]
    source = ThinnedRecording(folder, pace(*[IDLE_SECONDS] * 4, 2.1))
    assert answer.faults(analyse(source, Options())) == []


def test_scraper_that_slows_down_leaves_no_gaps_and_the_same_rates():
    folder, _ = KEYED["healthy-steady"]
    whole = load_source(RecordingSource(folder)).observed
    loaded = load_source(ThinnedRecording(folder, lambda count: [*range(24), *range(24, count, 5)]))
    window = whole.whole()
    assert loaded.observed.whole() == window
    assert loaded.observed.measure_cpu_cores(window) == pytest.approx(whole.measure_cpu_cores(window))
    assert not [note for note in make_report(loaded, UNSIMULATED).source.notes if "no samples" in note.message]
