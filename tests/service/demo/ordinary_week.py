"""Watches a simulated healthy platform with the service's own checks, analyses, store and notifier, in virtual time.

    python -m tests.service.demo.ordinary_week [--hours 168] [--seed 1] [--rollout-hours 12] [--unprepared]

One run feeds two sources: a sidecar, and the operator's metrics alone. The usual operator needs no preparation. With
``--unprepared`` it has the defaults of KubeRay's chart, and no sweeps come.
"""

import argparse
import sys
import threading
from collections import Counter
from dataclasses import dataclass, field
from random import Random
from typing import Final

from msgspec.structs import replace

from advisor.advice.values import get_values, list_moves
from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.analysis.inputs.simulated_operator import DEFAULT_START, make_operator
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.cli.serving.past_service import FixedClock, make_operator_spec
from advisor.errors import AdvisorError
from advisor.model.inputs.policy import Policy
from advisor.model.reason import Owner
from advisor.service.configuration.settings import load_config
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.service.demo.ordinary_life import EXISTING, OrdinaryLife, Rates
from advisor.service.scheduling.analysis_task import analyse_task
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.freshness import Health, get_platform_health
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notice, Notifier
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Restart, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.specs import ScrapeSpec

SOURCES: Final = ("sidecar", "metrics")
MIN_OK_SHARE: Final = 0.99
_MAX_PREPARATION_CHANGES: Final = 1
_HOUR_SECONDS: Final = 3600
_STEP_SECONDS: Final = 15
"""Between two scrapes of the sidecar; the metrics alone get every second one, as from a Prometheus."""
_CHECK_SECONDS: Final = 60
_FIRST_SECONDS: Final = 300
"""The state is unknown until the service has some scrapes."""
_DOWN_SECONDS: Final = (15.0, 25.0)
"""In a rollout, the new process waits until the lease of the old one has expired."""
_SETTINGS: Final = OperatorSettings(concurrency=4, qps=100.0, burst=200, cpu_limit_cores=1.0)
_RATES: Final = Rates(sweeps=0.5, full_pools=0.2, wrong_images=0.5, off_hours_share=0.1)
"""Nights are part of the trial: with few requests, a single slow one is a large share."""
_CHART_SETTINGS: Final = OperatorSettings(cpu_limit_cores=0.1)
_RATES_WITHOUT_SWEEPS: Final = Rates(sweeps=0.0, full_pools=0.2, wrong_images=0.5, off_hours_share=0.1)
_WORLD: Final = WorldParameters(
    request_seconds={"POST Pod": 0.04, "POST": 0.012, "PUT": 0.012, "PATCH": 0.012, "DELETE": 0.012},
    request_spread=(0.5, 0.7, 0.9, 1.0, 1.1, 1.3, 1.5),
    watch_lag_seconds=0.005,
    reconcile_seconds=0.004,
    pod_stop_seconds=5.0,
    request_cpu_seconds=0.0005,
    event_cpu_seconds=0.0001,
    dashboard_seconds=0.008,
)


@dataclass(frozen=True, slots=True)
class Plan:
    """The length of a run, and what happens in it."""

    hours: float = 168.0
    seed: int = 1
    rates: Rates = _RATES
    rollout_hours: float = 12.0  # between two rollouts
    settings: OperatorSettings = _SETTINGS


@dataclass(slots=True)
class Outcome:
    """What the service said from one source."""

    steps: Counter[Health] = field(default_factory=Counter)  # by the platform's state
    notices: list[Notice] = field(default_factory=list)
    reasons: set[str] = field(default_factory=set)  # the kinds that blocked objects at any time
    alarms: list[str] = field(default_factory=list)  # time and verdict of each report that was not OK
    # The values of the preparation at the end of the first hour, and after each later change.
    preparations: list[dict[str, float]] = field(default_factory=list)

    @property
    def preparation_changes(self) -> int:
        """How often the preparation changed after the first hour."""
        return len(self.preparations[1:])

    @property
    def meets_bars(self) -> bool:
        """Whether the service left the platform's team in peace."""
        is_steady = self.preparation_changes <= _MAX_PREPARATION_CHANGES
        return self.ok_share >= MIN_OK_SHARE and not self.platform_notices and is_steady

    @property
    def ok_share(self) -> float:
        """The share of the time in which the platform was OK."""
        return self.steps[Health.OK] / self.steps.total()

    @property
    def platform_notices(self) -> list[Notice]:
        """The notices that went to the platform."""
        return [notice for notice in self.notices if notice.owner is Owner.PLATFORM]


def _make_operator(plan: Plan) -> DemoOperator:
    random, period = Random(plan.seed), plan.rollout_hours * _HOUR_SECONDS
    rollouts = tuple(
        Restart((number + random.uniform(0.25, 0.75)) * period, random.uniform(*_DOWN_SECONDS))
        for number in range(round(plan.hours / plan.rollout_hours))
    )
    workload = Workload(existing=EXISTING, restarts=rollouts, limit_seconds=2 * plan.hours * _HOUR_SECONDS)
    simulated = make_operator(WorkloadFile(workload, _WORLD, plan.settings, plan.seed), DEFAULT_START, has_details=True)
    OrdinaryLife(simulated, plan.rates, plan.seed)
    return DemoOperator("sidecar", simulated)


class _Watch:
    """The parts of the service that decide state and notices, with its default configuration."""

    def __init__(self, operator: DemoOperator, store: Store, intervals: WatchIntervals) -> None:
        config = load_config(None, {}, {})
        self.outcomes = {source: Outcome() for source in SOURCES}
        self._operator, self._store, self._stop = operator, store, threading.Event()
        self._clock = FixedClock(DEFAULT_START)
        self._analysis_seconds = config.schedule.interval_seconds
        self._history = SampleHistory(store)
        self._sink = StoreSink(store, Notifier(config.notify), self._receive)
        self._recorder = Recorder(store, self._sink)
        self._last_reports: dict[str, float] = {}
        context = AnalysisContext(
            Options(policy=Policy(most_simulated_pods=0)),  # forecasts change neither state nor notices
            config.schedule.timeout_seconds,
            config.schedule.last_seconds,
            run=lambda task, _seconds, _stop: analyse_task(task),
            clock=self._clock,
            get_settings=self._history.get_settings,
            installations=self._sink.changes.installations,
            get_changes=self._sink.changes.recall,
            get_incidents=store.record.recall,
            standings=StandingStore(store),
        )
        spec = make_operator_spec(operator, intervals)
        scraped = replace(spec, name="metrics", sidecar=None, scrape=ScrapeSpec(urls=(operator.url,)))
        self._targets = (OperatorTarget(spec, context), OperatorTarget(scraped, context, self._history))

    def _receive(self, notices: list[Notice]) -> None:
        for notice in notices:
            self.outcomes[notice.operator].notices.append(notice)

    def advance(self, seconds: int) -> None:
        """Run up to a virtual time, and do what the service does then."""
        now = self._clock.time = DEFAULT_START + seconds
        self._operator.play(seconds)
        exposition = self._operator.answer(SELECTION)
        self._operator.sidecar.read(now, exposition)
        if exposition is not None and seconds % (2 * _STEP_SECONDS) == 0:
            self._history.keep("metrics", now, exposition)
        if seconds < _FIRST_SECONDS:
            return
        for target in self._targets:
            if seconds % self._analysis_seconds == 0:
                self._analyse(target, now)
            elif seconds % _CHECK_SECONDS == 0:
                self._recorder.read(target, self._stop)
        self._note_states(seconds)
        if seconds % _HOUR_SECONDS == 0:
            self._store.prune(now)

    def _analyse(self, target: OperatorTarget, now: float) -> None:
        try:
            report = target.analyse(self._stop)
            self._recorder.add_report(target, now, report, self._stop)
        except AdvisorError as error:
            self._sink.failure(target.name, now, describe_failure(error))
            return
        if report.recommendation is not None and now >= DEFAULT_START + _HOUR_SECONDS:
            preparation, earlier = report.recommendation.preparation, self.outcomes[target.name].preparations
            values = {} if preparation is None else get_values(list_moves(preparation))
            if earlier[-1:] != [values]:
                earlier.append(values)

    def _note_states(self, seconds: int) -> None:
        for status in self._store.statuses():
            outcome, row = self.outcomes[status.operator], status.report
            health = get_platform_health(status, is_outdated=status.failure is not None)
            outcome.steps[health] += 1
            if row is None or self._last_reports.get(status.operator) == row.time:
                continue
            self._last_reports[status.operator] = row.time
            outcome.reasons |= {blocked.reason for blocked in row.verdict.blocked}
            if health is not Health.OK:
                outcome.alarms.append(f"{seconds / _HOUR_SECONDS:.2f} h, {health.value}: {row.verdict.verdict}")


def watch_platform(plan: Plan) -> dict[str, Outcome]:
    """Run a plan, and return what the service said from each source."""
    operator, intervals = _make_operator(plan), WatchIntervals(scrape_seconds=_STEP_SECONDS)
    operator.sidecar = DemoSidecar(operator, intervals)
    operator.serve()
    try:
        with Store.open(None, now=DEFAULT_START) as store:
            watch = _Watch(operator, store, intervals)
            for seconds in range(0, round(plan.hours * _HOUR_SECONDS), _STEP_SECONDS):
                watch.advance(seconds)
    finally:
        operator.end()
    return watch.outcomes


def main() -> int:
    """Print the outcome of a run; return 1 if it misses a bar."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--hours", type=float, default=Plan().hours)
    parser.add_argument("--seed", type=int, default=Plan().seed)
    parser.add_argument("--rollout-hours", type=float, default=Plan().rollout_hours)
    parser.add_argument("--unprepared", action="store_true")
    given = vars(parser.parse_args())
    if given.pop("unprepared"):
        given |= {"settings": _CHART_SETTINGS, "rates": _RATES_WITHOUT_SWEEPS}
    outcomes = watch_platform(Plan(**given))
    for source, outcome in outcomes.items():
        notices = [f"notice: {notice.verdict}" for notice in outcome.platform_notices]
        summary = f"{source}: platform OK for {outcome.ok_share:.2%}; notices to it: {len(notices)}"
        changes = f"changes of the preparation: {outcome.preparation_changes}; its values: {outcome.preparations}"
        sys.stdout.write("\n  ".join((summary, changes, *outcome.alarms, *notices)) + "\n")
    return int(not all(outcome.meets_bars for outcome in outcomes.values()))


if __name__ == "__main__":
    raise SystemExit(main())
