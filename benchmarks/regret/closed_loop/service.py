"""Runs the service during a story, in virtual time, with an engineer who applies its recommendation.

As a program it takes a seed and prints the trace as JSON. The advisor of an earlier commit runs that way, so this
module may only use what both versions of `advisor` have.
"""

import sys
import threading
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Final

import msgspec

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.errors import AdvisorError
from advisor.model.advice import Recommendation, RecommendationState
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notice, NoticeKind, Notifier, NotifyRules
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from advisor.sidecar.embedded.operator_pods import PodSettingsView
from advisor.sidecar.export.metrics_collector import list_pod_samples
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.parameters import OperatorSettings
from advisor.sources.metrics.scraping import Clock
from advisor.sources.specs import ScrapeSpec, SidecarSpec
from benchmarks.regret.admission import WEBHOOK_ERROR
from benchmarks.regret.closed_loop.run import LIMIT_SECONDS, REACTION_SECONDS, Reading, Run, Trace
from benchmarks.regret.closed_loop.stories import Story, draw_story

_OPERATOR: Final = "kuberay"
_WATCHER_SCRAPE_SECONDS: Final = 5
_SERVICE_SCRAPE_SECONDS: Final = 2
_READ_SECONDS: Final = 15
_ANALYSIS_SECONDS: Final = 300
_TIMEOUT_SECONDS: Final = 120.0
_RANGE_SECONDS: Final = 3600.0
"""These six are the product's defaults. Without a watcher, the real service reads the delay after each scrape."""
_RETRY_SECONDS: Final = 30
_ALARMS: Final = (NoticeKind.NEW, NoticeKind.WORSE, NoticeKind.RECOMMENDATION)


@dataclass(frozen=True)
class _RunClock(Clock):
    run: Run

    def wall(self) -> float:
        return DEFAULT_START + self.run.now

    def monotonic(self) -> float:
        return self.run.now


class _Operator(DemoOperator):
    """Its log has the API server's text for a webhook's timeout, where the simulator writes a general error."""

    def take_lines(self) -> tuple[list[str], list[str]]:
        log, objects = super().take_lines()
        error = msgspec.json.encode(WEBHOOK_ERROR).decode()[1:-1]
        return [line.replace("Internal error occurred", error) for line in log], objects


class _Watcher(DemoSidecar):
    """Keeps as many object changes as a real watcher; that of the demo keeps fewer."""

    def __init__(self, operator: DemoOperator) -> None:
        super().__init__(operator, WatchIntervals(_WATCHER_SCRAPE_SECONDS))
        self._data.limit_changes(1.0)


class _Service:
    """The service's recorder, analyses and history. Its threads are replaced by calls at the times of a run."""

    def __init__(self, run: Run, *, has_watcher: bool) -> None:
        assert run.operator is not None
        self.notice_seconds: float | None = None
        self._run = run
        self._clock = _RunClock(run)
        self._stop = threading.Event()
        self._operator = _Operator(_OPERATOR, run.operator)
        self._operator.serve()
        if has_watcher:
            self._operator.sidecar = _Watcher(self._operator)
        self._store = Store.open(None, now=self._clock.wall())
        self._history = SampleHistory(self._store)
        self._sink = StoreSink(self._store, Notifier(NotifyRules(), {}), self._receive)
        self._recorder = Recorder(self._store, self._sink, self._hurry)
        self._analysis_due = 0
        self._report_id: int | None = None
        self._recommendation: Recommendation | None = None
        self._context = AnalysisContext(
            Options(),
            _TIMEOUT_SECONDS,
            _RANGE_SECONDS,
            clock=self._clock,
            get_settings=self._history.get_settings,
            installations=self._sink.changes.installations,
            standings=StandingStore(self._store),
            get_changes=self._sink.changes.recall,
            get_incidents=self._store.record.recall,
        )

    def close(self) -> None:
        """Stop the servers on loopback, and release the history."""
        self._operator.end()
        self._store.close()

    def scrape_if_due(self) -> None:
        """Let the watcher or the service scrape the operator."""
        watcher = self._operator.sidecar
        if self._run.now % (_SERVICE_SCRAPE_SECONDS if watcher is None else _WATCHER_SCRAPE_SECONDS):
            return
        scrape = self._operator.answer(SELECTION)
        if watcher is not None:
            if scrape is not None:  # a real watcher also reads the settings from the operator's Pod
                pod = PodSettingsView("kuberay", "operator", "v1.8.0", _get_values(self._run.settings))
                scrape.samples.extend(list_pod_samples([pod]))
            watcher.read(self._clock.wall(), scrape)
        elif scrape is not None:
            self._history.keep(_OPERATOR, self._clock.wall(), scrape)

    def read(self) -> Reading:
        """Read the delay, analyse if that is due, and return what the service says afterwards."""
        target = self._make_target()
        self._recorder.read(target, self._stop)
        if self._run.now >= self._analysis_due:
            self._analyse(target)
        latest = self._store.latest(_OPERATOR)
        if latest is not None and latest.id != self._report_id:
            document = self._store.document(latest.id)
            assert document is not None
            self._report_id = latest.id
            self._recommendation = decode_report(document).recommendation
        return self._add_outlook(_make_reading(self._run, self._recommendation))

    def _make_target(self) -> OperatorTarget:
        """Return the operator as the configuration names it. The engineer keeps its QPS and burst up to date there."""
        operator, watcher = self._operator, self._operator.sidecar
        spec = OperatorSpec(
            name=_OPERATOR,
            scrape=ScrapeSpec(urls=(operator.url,)) if watcher is None else None,
            sidecar=None if watcher is None else SidecarSpec(url=watcher.url),
            version=operator.version,
            args=operator.args,
        )
        return OperatorTarget(spec, self._context, watcher or self._history)

    def _analyse(self, target: OperatorTarget) -> None:
        self._analysis_due = self._run.now + _ANALYSIS_SECONDS
        try:
            report = target.analyse(self._stop)
        except AdvisorError as error:
            self._sink.failure(_OPERATOR, self._clock.wall(), describe_failure(error))
            self._analysis_due = self._run.now + _RETRY_SECONDS
            return
        self._recorder.add_report(target, self._clock.wall(), report, self._stop)

    def _add_outlook(self, reading: Reading) -> Reading:
        recorded = self._store.record.get_ongoing(_OPERATOR).get(_OPERATOR)
        outlook = None if recorded is None else recorded.incident.outlook
        if outlook is None:
            return reading
        clears_seconds = None if outlook.clears_at is None else outlook.clears_at - DEFAULT_START
        return msgspec.structs.replace(reading, trend=outlook.trend.value, clears_seconds=clears_seconds)

    def _hurry(self, _operator: str) -> None:
        self._analysis_due = self._run.now

    def _receive(self, notices: Sequence[Notice]) -> None:
        if self.notice_seconds is None and any(notice.kind in _ALARMS for notice in notices):
            self.notice_seconds = self._run.now


def _get_values(settings: OperatorSettings) -> dict[str, float]:
    """Return the settings by the names that the advice has for them."""
    assert settings.cpu_limit_cores is not None
    return {
        "concurrency": settings.concurrency,
        "qps": settings.qps,
        "burst": settings.burst,
        "cpu_cores": settings.cpu_limit_cores,
    }


def _make_reading(run: Run, recommendation: Recommendation | None) -> Reading:
    if recommendation is None:
        return Reading(seconds=run.now)
    present, values = _get_values(run.settings), dict[str, float]()
    if recommendation.state is not RecommendationState.OFFERED:
        for name, knob in recommendation.advice.knobs():
            if knob.moves and knob.value is not None and present.get(name, knob.value) != knob.value:
                values[name] = knob.value
    reason = recommendation.advice.concurrency.reason
    return Reading(seconds=run.now, state=str(recommendation.state), values=values, reason=reason)


class Engineer:
    """Acts when the recommendation has asked for other values for two minutes, and applies its values of that time."""

    def __init__(self) -> None:
        self._asked_since: float | None = None

    def decide(self, reading: Reading, settings: OperatorSettings) -> OperatorSettings | None:
        """Return the settings to roll out now, if any."""
        if not reading.values:
            self._asked_since = None
            return None
        if self._asked_since is None:
            self._asked_since = reading.seconds
        if reading.seconds - self._asked_since < REACTION_SECONDS:
            return None
        self._asked_since = None
        values = _get_values(settings) | reading.values
        return replace(
            settings,
            concurrency=round(values["concurrency"]),
            qps=values["qps"],
            burst=round(values["burst"]),
            cpu_limit_cores=values["cpu_cores"],
        )


def follow_advice(story: Story) -> Trace:
    """Run a story with the service and an engineer who follows it, until eight minutes after the load.

    The service goes on even if all requests are served. Its next regular analysis may be the first that sees the last
    minutes of the load, and the engineer needs two minutes more. So the last settings are those that would stay.
    """
    run, engineer, readings = Run(story, story.settings, is_observed=True), Engineer(), []
    with closing(_Service(run, has_watcher=story.has_watcher)) as service:
        while run.now < LIMIT_SECONDS:
            for _ in range(_READ_SECONDS):
                run.advance(1)
                service.scrape_if_due()
            readings.append(service.read())
            settings = engineer.decide(readings[-1], run.settings)
            if settings is not None:
                run.roll_out(settings)
    return msgspec.structs.replace(run.make_trace(), readings=tuple(readings), notice_seconds=service.notice_seconds)


if __name__ == "__main__":
    sys.stdout.buffer.write(msgspec.json.encode(follow_advice(draw_story(int(sys.argv[1])))))
