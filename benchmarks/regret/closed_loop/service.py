"""Runs the service during a story, in virtual time, with an engineer who follows it.

A test can state a story and roll out settings itself::

    story = Story(webhook=Webhook(2, 1.2, 3.0), workload=make_stream(clusters_per_minute=18))
    with closing(ServedRun(story)) as served:
        served.run_until(165)
        served.roll_out(concurrency=10)
        served.run_until(450)
        print(served.notices, served.list_changes(), served.report, served.readings)

As a program it takes a seed and prints the trace as JSON. The advisor of an earlier commit runs that way, so this
module may only use what both versions of `advisor` have.
"""

import gc
import math
import sys
import threading
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Any, Final

import msgspec

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.errors import AdvisorError
from advisor.model.advice import Advice, Recommendation, RecommendationState
from advisor.model.inputs.policy import Policy
from advisor.model.report import Report
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notice, NoticeKind, Notifier, NotifyRules
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from advisor.sidecar.embedded.operator_pods import PodSettingsView
from advisor.sidecar.export.metrics_collector import list_pod_samples
from advisor.sidecar.server_scraper import is_read_due
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.kubernetes.server_metrics import parse_server_metrics
from advisor.sources.metrics.scraping import Clock
from advisor.sources.specs import ScrapeSpec, SidecarSpec
from benchmarks.regret.admission import WEBHOOK_ERROR
from benchmarks.regret.closed_loop.engineer import Engineer, get_values
from benchmarks.regret.closed_loop.run import Message, Reading, Run, Trace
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
_OBJECTS_PER_COLLECTION: Final = 200_000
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
    """Reads the API server and keeps as many object changes as a real watcher, unlike that of the demo."""

    def __init__(self, operator: DemoOperator) -> None:
        super().__init__(operator, WatchIntervals(_WATCHER_SCRAPE_SECONDS))
        self._data.limit_changes(1.0)
        self._server_read_seconds = -math.inf

    def read_server_if_due(self, run: Run) -> None:
        time = DEFAULT_START + run.now
        if is_read_due(time, run.now - self._server_read_seconds, self._data.requests.list_waiting):
            self._server_read_seconds = run.now
            self._data.server_samples.take(time, parse_server_metrics([run.server.format_metrics(run.now)]))


class ServedRun:
    """A story in progress with the service beside it. The service's threads are replaced by calls in virtual time."""

    def __init__(self, story: Story, policy: Policy | None = None) -> None:
        self.run = run = Run(story, story.settings, is_observed=True)
        assert run.operator is not None
        self.readings: list[Reading] = []
        self.notices: list[Notice] = []
        self.report: Report | None = None  # the latest
        self._story = story
        self._clock = _RunClock(run)
        self._stop = threading.Event()
        self._operator = _Operator(_OPERATOR, run.operator)
        self._operator.serve()
        self._watcher = _Watcher(self._operator) if story.has_watcher else None
        self._operator.sidecar = self._watcher
        self._store = Store.open(None, now=self._clock.wall())
        self._history = SampleHistory(self._store)
        self._sink = StoreSink(self._store, Notifier(NotifyRules(), {}), self.notices.extend)
        self._recorder = Recorder(self._store, self._sink, self._hurry)
        self._analysis_due = 0
        self._report_id: int | None = None
        self._context = AnalysisContext(
            Options(policy=policy or Policy()),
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

    def run_until(self, seconds: int) -> None:
        """Let time pass without a rollout."""
        while self.run.now < seconds:
            self.run.advance(1)
            self._scrape_if_due()
            if self.run.now % _READ_SECONDS == 0:
                self.readings.append(self._read())

    def follow_until(self, seconds: int) -> None:
        """Let time pass, while the story's engineer follows what the service says from now on."""
        engineer = Engineer(self._story.reaction_seconds, upgrade_seconds=self._story.quiet_seconds or None)
        while self.run.now < seconds:
            self.run_until(self.run.now + 1)
            if self.run.now % _READ_SECONDS == 0:
                settings = engineer.decide(self.readings[-1], self.run.settings)
                if settings is not None:
                    self.run.roll_out(settings)

    def roll_out(self, **values: Any) -> None:
        """Restart the operator now, with other values of some `OperatorSettings`."""
        self.run.roll_out(replace(self.run.settings, **values))

    def list_changes(self) -> list[Change]:
        """Return the changes of settings that the service has seen, with their verdicts, oldest first."""
        return list_changes(self._store, _OPERATOR, self._clock.wall(), self._sink.changes.rules)[::-1]

    def make_trace(self) -> Trace:
        """Return what has happened so far, and what the service has said."""
        alarms = (reading.seconds for reading in self.readings for notice in reading.notices if notice.kind in _ALARMS)
        trace = self.run.make_trace()
        return msgspec.structs.replace(trace, readings=tuple(self.readings), notice_seconds=next(alarms, None))

    def _scrape_if_due(self) -> None:
        """Let the watcher or the service scrape the operator."""
        watcher = self._watcher
        if self.run.now % (_SERVICE_SCRAPE_SECONDS if watcher is None else _WATCHER_SCRAPE_SECONDS):
            return
        scrape = self._operator.answer(SELECTION)
        if watcher is not None:
            if scrape is not None:  # a real watcher also reads the settings from the operator's Pod, and the webhooks
                pod = PodSettingsView("kuberay", "operator", "v1.8.0", get_values(self.run.settings))
                scrape.samples.extend(list_pod_samples([pod]))
                scrape.samples.extend(self.run.server.list_configuration_samples(self.run.now))
            watcher.read(self._clock.wall(), scrape)
            watcher.read_server_if_due(self.run)
        elif scrape is not None:
            self._history.keep(_OPERATOR, self._clock.wall(), scrape)

    def _read(self) -> Reading:
        """Read the delay, analyse if that is due, and return what the service says afterwards."""
        earlier_count = len(self.notices)
        target = self._make_target()
        self._recorder.read(target, self._stop)
        if self.run.now >= self._analysis_due:
            self._analyse(target)
        latest = self._store.latest(_OPERATOR)
        if latest is not None and latest.id != self._report_id:
            document = self._store.document(latest.id)
            assert document is not None
            self._report_id = latest.id
            self.report = decode_report(document)
        reading = _make_reading(self.run, None if self.report is None else self.report.recommendation)
        notices = (Message(new.kind.value, new.summary, new.next_step) for new in self.notices[earlier_count:])
        return self._add_outlook(msgspec.structs.replace(reading, notices=tuple(notices)))

    def _make_target(self) -> OperatorTarget:
        """Return the operator as the configuration names it. The engineer keeps its QPS and burst up to date there."""
        operator, watcher = self._operator, self._operator.sidecar
        spec = OperatorSpec(
            name=_OPERATOR,
            scrape=ScrapeSpec(urls=(operator.url,)) if watcher is None else None,
            # The watcher speaks plain HTTP on loopback. `insecure` only saves loading the system's CAs for each read.
            sidecar=None if watcher is None else SidecarSpec(url=watcher.url, insecure=True),
            version=operator.version,
            args=operator.args,
        )
        return OperatorTarget(spec, self._context, watcher or self._history)

    def _analyse(self, target: OperatorTarget) -> None:
        self._analysis_due = self.run.now + _ANALYSIS_SECONDS
        try:
            report = target.analyse(self._stop)
        except AdvisorError as error:
            self._sink.failure(_OPERATOR, self._clock.wall(), describe_failure(error))
            self._analysis_due = self.run.now + _RETRY_SECONDS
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
        self._analysis_due = self.run.now


def _make_reading(run: Run, recommendation: Recommendation | None) -> Reading:
    if recommendation is None:
        return Reading(seconds=run.now)
    is_offer = recommendation.state is RecommendationState.OFFERED
    preparation = recommendation.preparation
    return Reading(
        seconds=run.now,
        state=str(recommendation.state),
        values={} if is_offer else _list_new_values(run, recommendation.advice),
        preparation={} if preparation is None else _list_new_values(run, preparation),
        reason=recommendation.advice.concurrency.reason,
    )


def _list_new_values(run: Run, advice: Advice) -> dict[str, float]:
    present, values = get_values(run.settings), dict[str, float]()
    for name, knob in advice.knobs():
        if knob.moves and knob.value is not None and present.get(name, knob.value) != knob.value:
            values[name] = knob.value
    return values


def follow_advice(story: Story) -> Trace:
    """Run a story with the service and an engineer who follows it, until the time is up.

    The service goes on even if all requests are served, since a restart that it asks for after the load counts too.
    """
    with closing(ServedRun(story)) as served:
        served.follow_until(served.run.limit_seconds)
        return served.make_trace()


def collect_garbage_rarely() -> None:
    """Save CPU in a process that runs stories, most of whose objects live until the story ends."""
    gc.set_threshold(_OBJECTS_PER_COLLECTION)


if __name__ == "__main__":
    collect_garbage_rarely()
    drawn = draw_story(int(sys.argv[1]))
    sys.stdout.buffer.write(msgspec.json.encode(follow_advice(drawn)))
