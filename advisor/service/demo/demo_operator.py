"""The simulated operators of the demo: their load, their metrics endpoint and their replayed history."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import count
from typing import Final, Protocol

from advisor.analysis.inputs.loading import Source
from advisor.analysis.inputs.simulated_operator import (
    LiveOperator,
    get_version,
    make_arguments,
    make_operator,
    scrape_operator,
)
from advisor.model.inputs.source_data import Selection
from advisor.model.signal import Window
from advisor.service.demo.ordinary_life import EXISTING, TEAMS, OrdinaryLife, Rates
from advisor.service.demo.story import (
    FULL_NAMESPACE,
    PAST_BURST,
    START,
    SWEEP_LEAD_SECONDS,
    SWEEP_NAMESPACE,
    Chapter,
    Story,
)
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.metrics import Family, SimulatedOperator
from advisor.simulator.parameters import Faults, OperatorSettings, WorldParameters
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, to_ns
from advisor.simulator.simulation import Simulation
from advisor.simulator.workload import Arrival, Deletion, Existing, Restart, Slowdown, Workload, Writer
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.operator_server import Feed, OperatorServer

_HOST = "127.0.0.1"
_FLAGS_WITHOUT_METRIC = ("--qps=", "--burst=")
EXISTING_CLUSTERS: Final = 100
"""Number of permanent RayClusters."""
_WORKERS: Final = 4
"""Worker Pods of each RayCluster."""
_WORLD: Final = WorldParameters(
    request_seconds={"POST": 0.06, "PUT": 0.05, "PATCH": 0.05, "DELETE": 0.03},
    request_spread=(0.5, 0.7, 0.9, 1.0, 1.1, 1.3, 1.5),
    watch_lag_seconds=0.001,
    reconcile_seconds=0.004,
    pod_start_seconds=1.0,
    pod_start_spread=(0.9, 1.0, 1.1),
    request_cpu_seconds=0.0005,
    event_cpu_seconds=0.0001,
    faults=Faults(pod_refused_ratio=1.0, pod_refused_namespace=FULL_NAMESPACE),
)
_QUIET_CLUSTERS: Final = 20
_WEBHOOK_FACTOR: Final = 2.0
_FIRST_DAY_RATES: Final = Rates(jobs_on_new_nodes=0.0, scalings=0.0)
_HOT_KEY: Final = "team-a/standing-0"
"""The RayCluster that another client writes to."""
_DOWN_SECONDS: Final = 2.0
_SEED: Final = 10
_FOREVER_SECONDS: Final = 1e9
AdvisedSettings = Callable[[], OperatorSettings | None]
"""Returns the settings that the last report advises, None without advice."""


class Sidecar(Protocol):
    """Reads the log and the objects of the operator beside it."""

    @property
    def url(self) -> str:
        """Its URL."""
        ...

    def read(self, time: float, exposition: Exposition | None = None) -> None:
        """Read everything up to a Unix time, and a scrape if there is one."""
        ...

    def scrape(self) -> Exposition:
        """Return the sidecar's metrics as the service would store them."""
        ...

    def source(self, operator: str, span: Window) -> Source:
        """Return the data of a recent time range as a source."""
        ...

    def end(self) -> None:
        """Stop its HTTP server."""
        ...


class DemoOperator:
    """A simulated operator with a metrics endpoint, which is empty until it is live.

    If it has a sidecar, the service reads the sidecar instead.
    """

    def __init__(self, name: str, operator: SimulatedOperator) -> None:
        self.name = name
        self.log = Feed(0)
        self.objects = Feed(0)
        self._operator = operator
        self._args: tuple[str, ...] = ()
        self.sidecar: Sidecar | None = None
        self._live: LiveOperator | None = None
        self._read = (0, 0)
        self._server: OperatorServer | None = None

    @property
    def seconds(self) -> float:
        """Virtual time of its run."""
        return self._operator.simulation.engine.now_ns / NANOSECONDS_PER_SECOND

    @property
    def is_up(self) -> bool:
        """Whether its process runs."""
        return self._operator.is_up

    @property
    def version(self) -> str:
        """Its KubeRay version."""
        return get_version(self._operator.simulation.settings)

    @property
    def args(self) -> tuple[str, ...]:
        """Arguments that no metric shows (QPS and burst); the last known ones while it is down."""
        if self._operator.is_up:
            given = make_arguments(self._operator.simulation.settings)
            self._args = tuple(argument for argument in given if argument.startswith(_FLAGS_WITHOUT_METRIC))
        return self._args

    @property
    def url(self) -> str:
        """Its URL."""
        assert self._server is not None
        return self._server.url

    def serve(self) -> None:
        """Listen on a free port on loopback."""
        self._server = OperatorServer(_HOST, 0, self)

    def play(self, to_seconds: float) -> None:
        """Run up to a virtual time without waiting."""
        self._operator.live(to_ns(to_seconds))

    def answer(self, selection: Selection) -> Exposition | None:
        """Return the result of a scrape now, None while it is down."""
        instance = self.url.rpartition("/")[2]
        if self._live is not None:
            return self._live.scrape(selection, instance)
        return scrape_operator(self._operator, selection, instance) if self._operator.is_up else None

    def take_lines(self) -> tuple[list[str], list[str]]:
        """Return the log lines and the object changes since the last call."""
        if self._live is not None:
            (log, log_end), (objects, objects_end) = map(Feed.read, (self.log, self.objects), self._read)
            self._read = (log_end, objects_end)
            return log, objects
        watcher = self._operator.watcher
        log, objects = watcher.log.lines.copy(), watcher.objects.lines.copy()
        watcher.log.lines.clear()
        watcher.objects.lines.clear()
        return log, objects

    def go_live(self) -> None:
        """Continue in real time from now on."""
        self._live = LiveOperator(self._operator)
        self.log, self.objects = self._live.log, self._live.objects

    def catch_up(self) -> None:
        """Run up to the present, if it is live."""
        if self._live is not None:
            self._live.catch_up()

    def metrics(self) -> Sequence[Family]:
        """Return its current metrics; none while it is down or not live yet."""
        return () if self._live is None else self._live.metrics()

    def container_metrics(self) -> Sequence[Family]:
        """Return no container metrics."""
        return ()

    def end(self) -> None:
        """Stop its HTTP server, and that of its sidecar."""
        if self._server is not None:
            self._server.end()
        if self.sidecar is not None:
            self.sidecar.end()


@dataclass(frozen=True, slots=True)
class WatchIntervals:
    """Intervals of scrapes and analyses; an analysis covers the service's default time range."""

    scrape_seconds: float = 3.0
    analysis_seconds: float = 15.0


class Observer(Protocol):
    """Stores and analyses scrapes as the service does."""

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        """Store a scrape with a Unix time."""
        ...

    def analyse(self, operator: DemoOperator, time: float) -> None:
        """Analyse an operator at a Unix time."""
        ...


def replay_history(
    operator: DemoOperator, observer: Observer, intervals: WatchIntervals, start: float, until: float
) -> None:
    """Replay an operator's history from where it stands up to the Unix time `until`; it began at `start`."""
    scrapes_per_analysis = round(intervals.analysis_seconds / intervals.scrape_seconds)
    for step in count(round(operator.seconds / intervals.scrape_seconds) + 1 if operator.seconds else 0):
        time = start + step * intervals.scrape_seconds
        if time > until:
            return
        operator.play(time - start)
        observer.keep(operator, time, operator.answer(SELECTION))
        # Halfway between two times at which chapters can begin.
        if step > scrapes_per_analysis and step % scrapes_per_analysis == scrapes_per_analysis // 2:
            observer.analyse(operator, time)


def make_story_operator(story: Story, start: float, advised: AdvisedSettings) -> SimulatedOperator:
    """Make an operator that goes through a story repeatedly, beside ordinary life, from a Unix time on."""
    existing = (*_list_standing(EXISTING_CLUSTERS), *EXISTING)
    operator = _operator(existing, story.chapters[0].settings or START, start, keeps_lines=True)
    OrdinaryLife(operator, Rates(), _SEED)
    _StoryWorkload(story, operator.simulation, advised)
    return operator


def make_quiet_operator(start: float) -> SimulatedOperator:
    """Make an operator with little load, apart from one short burst."""
    operator = _operator(_list_standing(_QUIET_CLUSTERS), START, start)
    _StoryWorkload(Story(PAST_BURST), operator.simulation, lambda: None)
    return operator


def make_new_operator(start: float) -> SimulatedOperator:
    """Make an operator with KubeRay's one worker behind an admission webhook, which has never met a burst."""
    operator = _operator(EXISTING, START, start, keeps_lines=True)
    operator.simulation.plan(Workload(slowdowns=(Slowdown(_WEBHOOK_FACTOR, 0.0, _FOREVER_SECONDS),)))
    OrdinaryLife(operator, _FIRST_DAY_RATES, _SEED)
    return operator


def _list_standing(clusters: int) -> tuple[Existing, ...]:
    return tuple(Existing(f"{TEAMS[number % len(TEAMS)]}/standing-{number}", _WORKERS) for number in range(clusters))


def _operator(
    existing: tuple[Existing, ...], settings: OperatorSettings, start: float, *, keeps_lines: bool = False
) -> SimulatedOperator:
    workload = Workload(existing=existing, limit_seconds=_FOREVER_SECONDS)
    return make_operator(
        WorkloadFile(workload, _WORLD, settings, _SEED), start, keeps_lines=keeps_lines, has_details=True
    )


def _make_sweep(run_seconds: Sequence[float], at_seconds: float, round_number: int) -> list[Arrival]:
    """Return RayJobs with submitters, which all succeed in Ray. Each round of the story has other names."""
    return [
        Arrival(
            at_seconds,
            f"{SWEEP_NAMESPACE}/trial-{number}",
            workers=1,
            kind="RayJob",
            run_seconds=seconds,
            makes_job=True,
            is_shut_down=True,
            has_submitter_deadline=True,
        )
        for number, seconds in enumerate(run_seconds, start=round_number * len(run_seconds) + 1)
    ]


class _StoryWorkload:
    """Adds the load of each chapter when it begins."""

    def __init__(self, story: Story, simulation: Simulation, advised: AdvisedSettings) -> None:
        self._story = story
        self._simulation = simulation
        self._advised = advised
        self._created = 0
        simulation.engine.at(0, self._begin, 0)

    def _begin(self, number: int) -> None:
        chapter = self._story.chapters[number % len(self._story.chapters)]
        begin, end = self._story.get_begin(number), self._story.get_begin(number + 1)
        fault = begin + chapter.pause_seconds
        teams = (FULL_NAMESPACE,) if chapter.is_over_quota else TEAMS
        arrivals = self._arrivals(chapter.clusters_per_second, teams, fault, end - chapter.calm_seconds)
        deletions = [
            Deletion(end if chapter.is_over_quota else arrival.at_seconds + chapter.life_seconds, arrival.key)
            for arrival in arrivals
        ]
        sweep = _make_sweep(chapter.sweep_run_seconds, end - SWEEP_LEAD_SECONDS, number // len(self._story.chapters))
        arrivals += sweep
        deletions += [Deletion(begin + self._story.seconds, job.key, job.kind) for job in sweep]
        writer = Writer((_HOT_KEY,), chapter.writes_per_second, fault, end)
        settings = self._settings(chapter)
        restart = Restart(begin, chapter.down_seconds or _DOWN_SECONDS, settings)
        slowdown = Slowdown(chapter.slow_factor, fault, end)
        self._simulation.plan(
            Workload(
                arrivals=tuple(arrivals),
                deletions=tuple(deletions),
                restarts=(restart,) if settings is not None or chapter.down_seconds else (),
                writers=(writer,) if chapter.writes_per_second else (),
                slowdowns=() if chapter.slow_factor == 1.0 else (slowdown,),
            )
        )
        self._simulation.engine.at(to_ns(end), self._begin, number + 1)

    def _settings(self, chapter: Chapter) -> OperatorSettings | None:
        """Return the settings for a restart, None if nothing would change."""
        now = self._simulation.settings
        wanted, advice = chapter.settings, self._advised() if chapter.advised else None
        if wanted is not None and advice is not None:
            wanted = replace(wanted, **{name: getattr(advice, name) for name in chapter.advised})
        if wanted is not None:
            wanted = replace(wanted, **{name: getattr(now, name) for name in chapter.kept})
        if wanted is None or (wanted.concurrency, wanted.qps, wanted.burst) == (now.concurrency, now.qps, now.burst):
            return None
        return wanted

    def _arrivals(self, clusters_per_second: float, teams: Sequence[str], begin: float, end: float) -> list[Arrival]:
        number = round((end - begin) * clusters_per_second)
        first, self._created = self._created, self._created + number
        return [
            Arrival(
                begin + index / clusters_per_second,
                f"{teams[(first + index) % len(teams)]}/class-{first + index}",
                _WORKERS,
            )
            for index in range(number)
        ]
