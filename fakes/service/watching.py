"""The service's checks, analyses, store and notifier for one operator, at its default intervals in virtual time."""

import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from typing import Any, Final, Protocol

from advisor.analysis import Options
from advisor.analysis.inputs.simulated_operator import DEFAULT_START, make_operator
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.cli.serving.past_service import make_operator_spec
from advisor.model.advice import Recommendation
from advisor.model.report import Report
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import load_config
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals
from advisor.service.demo.ordinary_life import EXISTING, OrdinaryLife, Rates
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask, analyse_task
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget, RunAnalysis
from advisor.service.state.history import SampleHistory, StoreSink, load_sent_notices
from advisor.service.state.notices import Notice, NoticeKind, Notifier
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Arrival, Restart, Workload
from advisor.simulator.world.api_client import Admit
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.metrics.scraping import Clock

NAME: Final = "prod"
STEP_SECONDS: Final = 15
ONE_WORKER: Final = OperatorSettings(concurrency=1, qps=100.0, burst=200)
WORLD: Final = WorldParameters(
    request_seconds={"POST": 0.2, "PUT": 0.1, "PATCH": 0.1, "DELETE": 0.03},
    request_spread=(0.5, 0.7, 0.9, 1.0, 1.1, 1.3, 1.5),
    watch_lag_seconds=0.005,
    reconcile_seconds=0.004,
    dashboard_seconds=0.008,
)
QUICK = dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.02)
LIGHT_LIFE: Final = Rates(jobs=60.0, jobs_on_new_nodes=0.0, scalings=10.0)


class VirtualClock(Clock):
    """A clock that the run sets."""

    now = DEFAULT_START

    def wall(self) -> float:
        return self.now


def run_here(task: AnalysisTask, _seconds: float, _stop: threading.Event) -> AnalysisResult:
    return analyse_task(task)


class Watcher:
    """Does at each time what the service does then."""

    def __init__(self, store: Store, run: RunAnalysis = run_here) -> None:
        self.store, self.clock, self.history = store, VirtualClock(), SampleHistory(store)
        self.notices: list[Notice] = []
        self.options = Options()
        self._run, self._stop, self._config = run, threading.Event(), load_config(None, {}, {})
        self._due: float | None = None
        self._checked = 0.0
        self.restart()

    def restart(self) -> None:
        """Forget all that is not in the store."""
        notifier = Notifier(self._config.notify, load_sent_notices(self.store))
        self.sink, self._standings = StoreSink(self.store, notifier, self.notices.extend), StandingStore(self.store)
        self.recorder = Recorder(self.store, self.sink, self.hurry)

    def hurry(self, _name: str = NAME) -> None:
        """Analyse at the next step."""
        self._due = self.clock.now

    def act(self, spec: OperatorSpec) -> None:
        """Check and analyse the operator if that is due."""
        schedule, now = self._config.schedule, self.clock.now
        context = AnalysisContext(
            self.options,
            schedule.timeout_seconds,
            schedule.last_seconds,
            self._run,
            self.clock,
            snapshots=self.store,
            get_settings=self.history.get_settings,
            installations=self.sink.changes.installations,
            get_changes=self.sink.changes.recall,
            get_incidents=self.store.record.recall,
            standings=self._standings,
        )
        target = OperatorTarget(spec, context, None if spec.scrape is None else self.history)
        if self._due is None:
            self._due = now + schedule.interval_seconds
        if now - self._checked >= target.check_seconds:
            self._checked = now
            self.recorder.read(target, self._stop)
        if now >= self._due:
            self._due = now + schedule.interval_seconds
            self.recorder.add_report(target, now, target.analyse(self._stop), self._stop)

    def read_report(self, number: int) -> Report:
        document = self.store.document(number)
        assert document is not None
        return decode_report(document)

    def list_reports(self, name: str = NAME) -> list[Report]:
        """Return the stored reports, the oldest first."""
        return [self.read_report(row.id) for row in self.store.reports(name, limit=1000)[::-1]]


def make_sweep(at_seconds: float, jobs: int = 40, kind: str = "RayJob") -> tuple[Arrival, ...]:
    """Return the jobs of a script that submits ten each second."""
    keys = (f"team-c/sweep-{at_seconds:.0f}-{number}" for number in range(jobs))
    return tuple(
        Arrival(at_seconds + number / 10.0, key, 2, kind=kind, is_shut_down=True) for number, key in enumerate(keys)
    )


class Platform:
    """A simulated operator with an ordinary life, and a service that watches it."""

    def __init__(self, operator: DemoOperator, plan: Callable[[Workload], None], watcher: Watcher) -> None:
        self.operator, self.plan, self.watcher = operator, plan, watcher
        self.seconds = 0

    @property
    def spec(self) -> OperatorSpec:
        return make_operator_spec(self.operator, WatchIntervals(scrape_seconds=STEP_SECONDS))

    @property
    def report(self) -> Report:
        """The last report."""
        row = self.watcher.store.latest(NAME)
        assert row is not None
        return self.watcher.read_report(row.id)

    @property
    def recommendation(self) -> Recommendation | None:
        return self.report.recommendation

    def step(self) -> None:
        """Let the operator and its sidecar go on for one scrape interval."""
        self.seconds += STEP_SECONDS
        now = self.watcher.clock.now = DEFAULT_START + self.seconds
        self.operator.play(self.seconds)
        exposition = self.operator.answer(SELECTION)
        if self.operator.sidecar is not None:
            self.operator.sidecar.read(now, exposition)
        elif exposition is not None:
            self.watcher.history.keep(NAME, now, exposition)

    def run(self, minutes: float, **planned: Any) -> Recommendation | None:
        """Go on for some minutes, with the parts of a workload that are given; return the recommendation then."""
        self.plan(Workload(**planned))
        for _ in range(round(60 * minutes / STEP_SECONDS)):
            self.step()
            self.watcher.act(self.spec)
        return self.recommendation


@contextmanager
def open_platform(
    *,
    has_sidecar: bool = False,
    settings: OperatorSettings = ONE_WORKER,
    rates: Rates | None = LIGHT_LIFE,
    run: RunAnalysis = run_here,
    admit: Admit | None = None,
    **world: Any,
) -> Iterator[Platform]:
    """Start a platform; ``world`` changes the parameters of the simulation.

    Without ``rates`` it has only RayClusters.
    """
    existing = tuple(known for known in EXISTING if rates is not None or known.kind == "RayCluster")
    workload = WorkloadFile(Workload(existing=existing, limit_seconds=1e9), replace(WORLD, **world), settings, 1)
    simulated = make_operator(workload, DEFAULT_START, keeps_lines=has_sidecar, has_details=True)
    if admit is not None:
        simulated.simulation.client.limit_admission(admit)
    OrdinaryLife(simulated, rates or Rates(jobs=0.0, jobs_on_new_nodes=0.0, scalings=30.0), 1)
    operator = DemoOperator(NAME, simulated)
    if has_sidecar:
        operator.sidecar = DemoSidecar(operator, WatchIntervals(scrape_seconds=STEP_SECONDS))
    operator.serve()
    try:
        with Store.open(None, now=DEFAULT_START) as store:
            yield Platform(operator, simulated.simulation.plan, Watcher(store, run))
    finally:
        operator.end()


def list_recommended(notices: list[Notice]) -> list[Notice]:
    return [notice for notice in notices if notice.kind is NoticeKind.RECOMMENDATION]


def roll_out(at_seconds: float, **settings: Any) -> tuple[Restart, ...]:
    return (Restart(at_seconds, 5.0, replace(ONE_WORKER, **settings)),)


class _Webhook(Protocol):
    @property
    def admit(self) -> Admit: ...


def open_behind(webhook: _Webhook, *, workers: int = 1, **options: Any) -> AbstractContextManager[Platform]:
    settings = replace(ONE_WORKER, concurrency=workers)
    return open_platform(settings=settings, rates=None, request_seconds=QUICK, admit=webhook.admit, **options)


def set_workers(platform: Platform, workers: float, minutes: float) -> Recommendation | None:
    """Roll out some workers now, and return the recommendation some minutes later."""
    restart = Restart(platform.seconds + 1.0, 5.0, replace(ONE_WORKER, concurrency=round(workers)))
    return platform.run(minutes, restarts=(restart,))
