"""A drawn load in the simulator: what users wait with any settings, and what an advisor gets to see of it."""

import gzip
import math
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from random import Random
from statistics import fmean
from typing import Final

import msgspec

from advisor.analysis.inputs.simulated_operator import DEFAULT_START, RecordingPlan, record_simulation
from advisor.model.incident import Objective, Request, RequestKind
from advisor.service.demo.ordinary_life import EXISTING, HOUR_SECONDS, LifeDraws
from advisor.simulator.fitting.numerics import exponential
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.parameters import Faults, OperatorSettings, WorldParameters
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation
from advisor.simulator.workload import Workload
from advisor.sources.files.workload_file import WorkloadFile
from benchmarks.regret.admission import WEBHOOK_ERROR, AdmissionQueue, Webhook
from benchmarks.regret.evidence import LEVELS, SPARSE_SECONDS, Evidence, read_evidence
from benchmarks.regret.loads import DrawnLoad

ROUND_SECONDS: Final = 6 * 3600.0
"""From the start of one recording of a load to that of the next; longer than any."""
_OBJECTIVE: Final = Objective()
_QUIET_SECONDS: Final = 90.0
"""Observed before and after a load."""
_WARM_UP_SECONDS: Final = 240.0
"""Observed before a load on a platform with ordinary life: about as long as one of its jobs lives."""
_CALM_SECONDS: Final = 180.0
"""Observed after a load in later rounds. The service takes a load once its incident has ended."""
_LASTING_SECONDS: Final = 720.0
"""Observed of late polls in later rounds. The service takes an incident that does not end after ten minutes."""
_MAX_DRAIN_SECONDS: Final = 3600.0
"""Requests that still wait this long after the load count with what they have waited."""
_TAIL_SECONDS: Final = 2.0
_OVERLOAD_NS: Final = to_ns(1.0)
"""Kubernetes promises writes within a second (kubernetes/community, sig-scalability/slos/api_call_latency.md)."""


class Run(msgspec.Struct, frozen=True, kw_only=True):
    """What came of one load with one set of settings. Times are seconds since the recording's start."""

    delay_seconds: float  # mean operator delay of the load's requests; if it has none, of the ordinary ones beside it
    poll_wait_seconds: float  # mean queue wait of the load's RayJobs or RayServices
    overloaded_seconds: float  # time in which a write of any client would have queued for over a second
    failures: int  # timeouts and 429s of limited admission
    end_seconds: float  # when the load was over and served
    requests: tuple[tuple[float, float], ...]  # begin and operator delay of every request
    meets_objective: bool = True  # by the share in time of the requests that `delay_seconds` counts

    @property
    def wait_seconds(self) -> float:
        """The figure by which settings are compared."""
        return self.delay_seconds + self.poll_wait_seconds


class World:
    """Runs one drawn load.

    Runs are kept in `folder`, if there is one, and are read from there the next time.
    """

    def __init__(self, load: DrawnLoad, folder: Path | None = None) -> None:
        self.load = load
        self._folder = folder
        self._seed = 1000 * load.seed
        self._runs: dict[OperatorSettings, Run] = {}
        lead_seconds = _QUIET_SECONDS if load.life is None else _WARM_UP_SECONDS
        self._begin_seconds = lead_seconds + Random(self._seed).uniform(0.0, SPARSE_SECONDS)
        own = load.workload
        times = [item.at_seconds for item in own.arrivals] + [item.at_seconds for item in own.scalings]
        self._end_seconds = self._begin_seconds + max([own.duration_seconds or 0.0, *times])
        self._subjects = {f"{item.kind} {item.key}" for item in own.arrivals}
        self._subjects |= {f"RayCluster {item.key}" for item in own.scalings}
        server, work_seconds = load.server, 1.0 / load.server.writes_per_second
        parameters = WorldParameters(
            request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), server.write_seconds - work_seconds),
            request_spread=(0.6, 0.8, 0.9, 1.0, 1.1, 1.6),
            server_work_seconds=work_seconds,
            pod_work_seconds=work_seconds,
            pod_start_seconds=server.pod_start_seconds,
            pod_start_spread=(0.7, 0.9, 1.0, 1.1, 1.3),
            watch_lag_seconds=0.001,
            watch_lag_spread=exponential(8),
            watch_share=0.5,
            read_seconds=0.001,
            dashboard_seconds=server.dashboard_seconds,
            faults=Faults(throttled_ratio=server.refused_ratio),
        )
        self._parameters = scale_cpu(spread_cpu(parameters), server.cpu_factor)

    def run(self, settings: OperatorSettings) -> Run:
        """Run the load until it is over and all its requests are served."""
        if settings not in self._runs:
            self._runs[settings] = self._read_or_simulate(settings)
        return self._runs[settings]

    def record(self, folder: Path) -> list[Evidence]:
        """Return the evidence of each level, with the starting settings."""
        recording = self.record_round(folder, self.load.settings, 0, keeps_lines=True)
        return [read_evidence(recording, level) for level in LEVELS]

    def record_round(self, parent: Path, settings: OperatorSettings, number: int, *, keeps_lines: bool) -> Path:
        """Return the folder of a recording, which is made if missing. Rounds count from 0."""
        folder = parent / f"round{number}-{_name_settings(settings)}{'' if keeps_lines else '-metrics'}"
        if not folder.exists():
            parent.mkdir(parents=True, exist_ok=True)
            # Renamed when complete, so that an interrupted benchmark leaves no half.
            with tempfile.TemporaryDirectory(dir=parent) as partial:
                self._write_recording(Path(partial, "recording"), settings, number, keeps_lines=keeps_lines)
                if not folder.exists():
                    Path(partial, "recording").rename(folder)
        return folder

    def get_begin(self, number: int) -> float:
        """Return the Unix time at which the load begins in a round."""
        return DEFAULT_START + number * ROUND_SECONDS + self._begin_seconds

    def _get_observed_seconds(self, run: Run, number: int) -> float:
        """Return for how long a round is recorded from the load's begin on."""
        load, seconds = self.load, run.end_seconds - self._begin_seconds
        if number:
            return max(seconds + _CALM_SECONDS, _LASTING_SECONDS if load.polled and not run.meets_objective else 0.0)
        goes_on = load.observed_share < 1.0 or bool(load.polled and load.workload.duration_seconds)
        return load.observed_share * seconds if goes_on else seconds + _QUIET_SECONDS

    def _write_recording(self, folder: Path, settings: OperatorSettings, number: int, *, keeps_lines: bool) -> None:
        load, seconds = self.load, self._get_observed_seconds(self.run(settings), number)
        # Each divides 30 s. The lab records every 2 s, and the sidecar every 5 s.
        if seconds > 1200.0:
            interval_seconds = 15.0
        elif load.life is not None:
            interval_seconds = 5.0
        else:
            interval_seconds = 2.0 if seconds <= 300.0 else 6.0
        workload, get_pod_delay_ns = self._add_life()
        workload = replace(workload, duration_seconds=self._begin_seconds + seconds)
        admission = self._make_admission()
        plan = RecordingPlan(
            interval_seconds,
            start=DEFAULT_START + number * ROUND_SECONDS,
            has_details=load.life is not None,
            get_pod_delay_ns=get_pod_delay_ns,
            admit=None if admission is None else admission.admit,
            keeps_lines=keeps_lines,
        )
        record_simulation(WorkloadFile(workload, self._parameters, settings, self._seed), folder, plan)
        if isinstance(load.admission, Webhook) and keeps_lines:
            _name_webhook(folder / "operator.log.gz")

    def _make_admission(self) -> AdmissionQueue | None:
        since, until = (self._begin_seconds + seconds for seconds in self.load.outage_seconds)
        return None if self.load.admission is None else AdmissionQueue(self.load.admission, (since, until))

    def _add_life(self) -> tuple[Workload, Callable[[str], int] | None]:
        """Return the load with all that happens before and beside it, and the start times of those Pods."""
        seconds = self._end_seconds + _MAX_DRAIN_SECONDS + _QUIET_SECONDS
        workload = replace(_delay(self.load.workload, self._begin_seconds), duration_seconds=seconds)
        workload = replace(workload, limit_seconds=seconds)
        if self.load.life is None:
            return workload, None
        # All hours are drawn before the run, so that all settings meet the same jobs.
        draws = LifeDraws(self.load.life, self.load.seed)
        hours = [draws.draw_hour(hour * HOUR_SECONDS) for hour in range(math.ceil(seconds / HOUR_SECONDS))]
        workload = replace(
            workload,
            existing=(*workload.existing, *EXISTING),
            arrivals=(*workload.arrivals, *(item for hour in hours for item in hour.arrivals)),
            scalings=(*workload.scalings, *(item for hour in hours for item in hour.scalings)),
            deletions=tuple(item for hour in hours for item in hour.deletions),
        )
        return workload, draws.draw_pod_delay_ns

    def _read_or_simulate(self, settings: OperatorSettings) -> Run:
        if self._folder is None:
            return self._simulate(settings)
        path = self._folder / f"{_name_settings(settings)}.json"
        if not path.exists():
            write_json(path, self._simulate(settings))
        return msgspec.json.decode(path.read_bytes(), type=Run)

    def _simulate(self, settings: OperatorSettings) -> Run:
        workload, get_pod_delay_ns = self._add_life()
        simulation = Simulation(workload, settings, self._parameters, Random(self._seed))
        simulation.clusters.pods.get_delay_ns = get_pod_delay_ns
        admission = self._make_admission()
        if admission is not None:
            simulation.client.limit_admission(admission.admit)
        simulation.advance(self._begin_seconds)
        before, overload = simulation.result(), _OverloadProbe(simulation, admission)
        result = self._serve_load(simulation)
        counted = self._list_own(result) or self._list_ordinary(result)
        last_turns = (request.list_turns(result.run_seconds)[-1] for request in self._list_own(result))
        queue_waits = {item.controller: _get_queue_wait(item.controller, before, result) for item in result.controllers}
        timely = [not _OBJECTIVE.is_late(request, result.run_seconds) for request in counted]
        return Run(
            delay_seconds=fmean([request.get_delay_seconds(result.run_seconds) for request in counted] or [0.0]),
            poll_wait_seconds=max((queue_waits[name] for name in self.load.polled), default=0.0),
            overloaded_seconds=overload.seconds,
            failures=0 if admission is None else admission.failures,
            end_seconds=max([self._end_seconds, *(end + _TAIL_SECONDS for _, end in last_turns)]),
            requests=tuple(zip(map(_get_begin, result.user_requests), result.delay_seconds, strict=True)),
            meets_objective=fmean(timely or [1.0]) >= _OBJECTIVE.ratio,
        )

    def _serve_load(self, simulation: Simulation) -> RunResult:
        """Run to the end of the load, and on in growing steps while one of its requests is open."""
        drain_seconds = _TAIL_SECONDS
        while True:
            simulation.advance(self._end_seconds + min(drain_seconds, _MAX_DRAIN_SECONDS))
            result = simulation.result()
            if drain_seconds >= _MAX_DRAIN_SECONDS or all(map(_is_finished, self._list_own(result))):
                return result
            drain_seconds += max(2.0, 0.1 * drain_seconds)

    def _list_own(self, result: RunResult) -> list[Request]:
        return [request for request in result.user_requests if request.subject in self._subjects]

    def _list_ordinary(self, result: RunResult) -> list[Request]:
        return [item for item in result.user_requests if self._begin_seconds <= _get_begin(item) <= self._end_seconds]


class _OverloadProbe:
    """Counts the seconds from now on in which the queue of the API server or of the webhook is too long."""

    def __init__(self, simulation: Simulation, admission: AdmissionQueue | None) -> None:
        self._admission = admission
        self.seconds = 0.0
        self._simulation = simulation
        self._look(None)

    def _look(self, _: object) -> None:
        engine = self._simulation.engine
        admitted_ns = 0 if self._admission is None else self._admission.shared_free_ns
        if max(self._simulation.line.free_ns, admitted_ns) - engine.now_ns > _OVERLOAD_NS:
            self.seconds += 1.0
        engine.at(engine.now_ns + to_ns(1.0), self._look)


def _get_begin(request: Request) -> float:
    return request.list_turns(math.inf)[0][0]


def _is_finished(request: Request) -> bool:
    """Whether a request has had all its turns: one for a scale-up, two for a new object."""
    return len(request.turns) == (1 if request.kind is RequestKind.SCALE_UP else 2)


def _get_queue_wait(controller: str, before: RunResult, after: RunResult) -> float:
    """Return the mean queue wait of a controller between two results of one run."""
    reconciles = after.count_reconciles(controller) - before.count_reconciles(controller)
    return (after.waiting_key_seconds(controller) - before.waiting_key_seconds(controller)) / max(1, reconciles)


def _delay(workload: Workload, seconds: float) -> Workload:
    return replace(
        workload,
        arrivals=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.arrivals),
        scalings=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.scalings),
        restarts=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.restarts),
        writers=tuple(
            replace(item, from_seconds=item.from_seconds + seconds, to_seconds=item.to_seconds + seconds)
            for item in workload.writers
        ),
    )


def _name_settings(settings: OperatorSettings) -> str:
    return f"{settings.concurrency}-{settings.qps:g}-{settings.burst}-{settings.cpu_limit_cores}"


def _name_webhook(log: Path) -> None:
    """Give each status 500 in a log the API server's text for a webhook's timeout."""
    text = gzip.decompress(log.read_bytes()).replace(
        b"Internal error occurred", msgspec.json.encode(WEBHOOK_ERROR)[1:-1]
    )
    log.write_bytes(gzip.compress(text, compresslevel=1))


def write_json(path: Path, value: object) -> None:
    """Write a file of the cache completely or not at all."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(dir=path.parent, delete=False) as file:
        file.write(msgspec.json.encode(value))
    Path(file.name).replace(path)
