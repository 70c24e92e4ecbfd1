"""Checks of the operator delay between analyses, on the stored scrapes of a real operator."""

import threading
from dataclasses import replace

import pytest

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.errors import InputNotFoundError
from advisor.model.inputs.source_data import SeriesStore
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.incident_checks import IncidentChecks
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.scraping import Clock
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.specs import ScrapeSpec
from tests.analysis.report_examples import EXAMPLE
from tests.support import HANG_SECONDS, until

GOING = threading.Event()


class SetClock(Clock):
    now = 0.0

    def wall(self):
        return self.now

    def monotonic(self):
        return self.now


class Watched:
    """A service that has stored the example's scrapes, and sees them up to its clock's time."""

    def __init__(self, samples: SeriesStore):
        self.start, self.clock, self.notices, self.calls = samples.window().start, SetClock(), [], []
        self.store = Store.open(None, now=self.start)
        by_time = {}
        for series in samples:
            for time, value in zip(series.times, series.values, strict=True):
                by_time.setdefault(time, []).append((series.name, tuple(series.labels.items()), value))
        for time, scrape in sorted(by_time.items()):
            self.store.add_samples("eu", time, scrape)
        sink = StoreSink(self.store, Notifier(NotifyRules()), self.notices.extend)
        self.checks = IncidentChecks(sink, lambda _: self.calls.append("cancel"), lambda _: self.calls.append("hurry"))
        spec = OperatorSpec(name="eu", scrape=ScrapeSpec(urls=("http://127.0.0.1:1",), interval="2s"))
        context = AnalysisContext(Options(), 60.0, 3600.0, clock=self.clock)
        self.target = OperatorTarget(spec, context, SampleHistory(self.store))

    def check(self, seconds):
        self.clock.now = self.start + seconds
        self.checks.check(self.target, GOING)


@pytest.fixture
def watched():
    return Watched(RecordingSource(EXAMPLE).series(SELECTION))


def test_check_analyses_only_when_an_incident_begins_and_without_a_simulation(watched):
    watched.check(8)
    assert (watched.store.latest("eu"), watched.calls) == (None, [])
    watched.check(28)
    watched.check(30)
    (row,) = watched.store.reports("eu")
    assert [notice.kind for notice in watched.notices] == ["new"]
    assert row.verdict.queue_wait_forecast is None  # only a simulation predicts for a burst that has just begun
    assert watched.calls == ["cancel", "hurry"]


def test_check_of_a_source_without_data_reports_nothing(watched):
    watched.check(-100)
    assert (watched.store.statuses()[0].failure, watched.calls) == (None, [])


@pytest.mark.parametrize(("has_failed", "calls"), [(True, ["hurry"]), (False, [])])
def test_source_that_answers_again_ends_the_pause_after_a_failed_analysis(watched, has_failed, calls):
    if has_failed:
        watched.store.add_failure("eu", watched.start - 100, describe_failure(InputNotFoundError("no data")))
    for seconds in (-100, 6, 8):
        watched.check(seconds)
    assert watched.calls == calls


def test_analysis_that_keeps_failing_is_not_repeated_for_ever(watched):
    watched.target = replace(watched.target, context=replace(watched.target.context, last_seconds=0.1))
    for _ in range(10):
        watched.check(28)
    assert watched.calls == ["cancel", "hurry"] * 3


def test_due_checks_run_in_the_background(watched):
    watched.clock.now = watched.start + 28
    watched.checks.start_due([watched.target], 1, GOING)
    until(lambda: "hurry" in watched.calls)
    assert len(watched.notices) == 1


def test_check_that_still_runs_counts_towards_the_limit(watched):
    events, may_end = [], threading.Event()

    def cancel(name):
        events.append(f"{name} begins")
        may_end.wait(HANG_SECONDS)

    sink = StoreSink(watched.store, Notifier(NotifyRules()), watched.notices.extend)
    checks = IncidentChecks(sink, cancel, lambda name: events.append(f"{name} ends"))
    watched.clock.now = watched.start + 28
    checks.start_due([watched.target], 1, GOING)
    until(lambda: events)
    # Leaving it out for a moment makes the operator a new one, which is due at once.
    checks.start_due([], 1, GOING)
    second = threading.Thread(target=checks.start_due, args=([watched.target], 1, GOING))
    second.start()
    second.join(0.2)
    assert second.is_alive()
    may_end.set()
    second.join(HANG_SECONDS)
    assert events[:2] == ["eu begins", "eu ends"]
