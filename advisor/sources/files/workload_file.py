"""Reader of workload files for the simulator (docs/formats.md)."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from pathlib import Path
from random import Random
from typing import Final

import msgspec
from msgspec.structs import asdict

from advisor.simulator.parameters import Faults, OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.workload import Arrival, CronJob, Deletion, Existing, Restart, Scaling, Workload, Writer
from advisor.sources.files.workload_spec import (
    ArrivalSpec,
    CronJobSpec,
    ExistingSpec,
    FaultSpec,
    JobSpec,
    Paced,
    Verb,
    WorkloadSpec,
    WorldSpec,
)
from advisor.sources.text.strict_yaml import YamlFormat
from advisor.sources.text.typed_values import make_value_error

_FORMAT = YamlFormat(
    "workload file", WorkloadSpec, "`kuberay-advisor docs formats workload-file`", instead="was a recording meant?"
)
_MAX_OBJECTS, _MAX_PODS, _MAX_WRITES = 50_000, 500_000, 1_000_000
"""Above the load of any known operator, and small enough for a run to fit in memory."""
_LIMIT_SECONDS = 7200.0
"""Longest time that a run without a stated end continues after the last event of the file."""
_KINDS = {"clusters": "RayCluster", "jobs": "RayJob", "services": "RayService"}
_VERBS: Final[tuple[Verb, ...]] = ("POST", "PUT", "PATCH", "DELETE")
_MEAN_TOLERANCE = 0.01
_CONVERTED = ("request_seconds", "request_seconds_by_verb", "server_requests_per_second")
"""Keys of `WorldSpec` that are converted, not copied to `WorldParameters`."""


@dataclass(frozen=True, slots=True)
class WorkloadFile:
    """Content of a workload file."""

    workload: Workload
    world: WorldParameters
    settings: OperatorSettings
    seed: int  # of the run's random numbers


@dataclass(frozen=True, slots=True)
class _Object:
    """One object of a named group, which exists from ``at_seconds``."""

    key: str
    kind: str
    at_seconds: float


def read_workload(path: Path) -> WorkloadFile:
    """Read and check a workload file; errors are those of `YamlFormat.read`."""
    return _FORMAT.read(path, lambda document: _Builder(msgspec.convert(document, WorkloadSpec)).build())


class _Builder:
    """Expands named groups into single objects and events."""

    def __init__(self, spec: WorkloadSpec) -> None:
        self.spec = spec
        self.random = Random(spec.seed)
        self.objects: dict[str, list[_Object]] = {}
        self.existing: list[Existing] = []
        self.arrivals: list[Arrival] = []

    def build(self) -> WorkloadFile:
        """Build the workload; a ValidationError names the path of a contradiction."""
        spec = self.spec
        self._check_size()
        for name, existing_group in spec.existing.items():
            self._add_existing(name, existing_group)
        for section in _KINDS:
            for name, group in getattr(spec, section).items():
                self._add_arrivals(section, name, group)
        cron_jobs = self._cron_jobs()
        scalings, deletions, writers = self._scalings(), self._deletions(), self._writers()
        if spec.duration_seconds is None and not self.arrivals:
            raise make_value_error("is needed where nothing is created, as the run would not end", "$.duration_seconds")
        events: tuple[Arrival | Scaling | Deletion, ...] = (*self.arrivals, *scalings, *deletions)
        last = max((event.at_seconds for event in events), default=0.0)
        workload = Workload(
            existing=tuple(self.existing),
            arrivals=tuple(sorted(self.arrivals, key=lambda arrival: arrival.at_seconds)),
            scalings=tuple(scalings),
            deletions=tuple(deletions),
            writers=tuple(writers),
            restarts=tuple(Restart(restart.at_seconds, restart.down_seconds) for restart in spec.restarts),
            cron_jobs=tuple(cron_jobs),
            duration_seconds=spec.duration_seconds,
            tail_seconds=spec.tail_seconds,
            limit_seconds=max(last + _LIMIT_SECONDS, spec.duration_seconds or 0.0),
        )
        return WorkloadFile(workload, _world(spec), self._settings(), spec.seed)

    def _check_size(self) -> None:
        objects = pods = 0
        for section in ("existing", *_KINDS):
            for name, group in getattr(self.spec, section).items():
                objects += group.count
                pods += group.count * (1 + group.workers)
                if objects > _MAX_OBJECTS or pods > _MAX_PODS:
                    message = f"with all before it more than {_MAX_OBJECTS:,} objects or {_MAX_PODS:,} Pods"
                    raise make_value_error(message, f"$.{section}.{name}.count")

    def _settings(self) -> OperatorSettings:
        operator = self.spec.operator
        if operator.qps == 0:
            raise make_value_error("0 blocks every request; a value below 0 disables the limiter", "$.operator.qps")
        queue = QueueKind(operator.queue)
        if queue is QueueKind.CLASSIC and (newer := operator.gates - {"raycronjob"}):
            message = f"{min(newer)} came with KubeRay 1.7, whose queue is priority"
            raise make_value_error(message, "$.operator.gates")
        return OperatorSettings(
            concurrency=operator.concurrency,
            qps=-1.0 if operator.qps < 0 else operator.qps,
            burst=operator.burst,
            cpu_limit_cores=operator.cpu_limit_cores,
            queue=queue,
            # controller-runtime 0.23 introduced both the priority queue and event series.
            events_as_series=queue is QueueKind.PRIORITY,
            resync_seconds=operator.resync_seconds,
            replicas=operator.replicas,
            gates=frozenset(operator.gates),
        )

    def _cron_jobs(self) -> list[CronJob]:
        cron_jobs: list[CronJob] = []
        for name, job in self.spec.cron_jobs.items():
            place = f"$.cron_jobs.{name}"
            if "raycronjob" not in self.spec.operator.gates:
                raise make_value_error("these need raycronjob in $.operator.gates", place)
            keys = self._keys("cron_jobs", name, job)
            self.objects[name] = []
            ends = self.spec.duration_seconds or _LIMIT_SECONDS
            runs = max(0.0, ends - job.from_seconds) / job.every_seconds * len(keys)
            if runs > _MAX_OBJECTS or runs * (1 + job.workers) > _MAX_PODS:
                raise make_value_error(
                    f"more than {_MAX_OBJECTS:,} RayJobs or {_MAX_PODS:,} Pods", f"{place}.every_seconds"
                )
            cron_jobs.extend(
                CronJob(
                    key,
                    period_seconds=job.every_seconds,
                    from_seconds=job.from_seconds,
                    workers=job.workers,
                    groups=job.groups,
                    run_seconds=job.run_seconds,
                    makes_job=job.makes_job,
                    is_shut_down=job.is_shut_down,
                )
                for key in keys
            )
        return cron_jobs

    def _keys(self, section: str, name: str, spec: ExistingSpec | ArrivalSpec | CronJobSpec) -> list[str]:
        if name in self.objects:
            raise make_value_error("other objects already have this name", f"$.{section}.{name}")
        namespaces = spec.namespaces
        return [f"{namespaces[index % len(namespaces)]}/{name}-{index}" for index in range(spec.count)]

    def _add_existing(self, name: str, spec: ExistingSpec) -> None:
        keys = self._keys("existing", name, spec)
        self.objects[name] = [_Object(key, spec.kind, 0.0) for key in keys]
        if spec.run_seconds is not None and spec.kind != "RayJob":
            raise make_value_error(f"belongs to RayJobs, not to a {spec.kind}", f"$.existing.{name}.run_seconds")
        self.existing.extend(Existing(key, spec.workers, spec.groups, spec.kind, spec.run_seconds) for key in keys)

    def _add_arrivals(self, section: str, name: str, spec: ArrivalSpec) -> None:
        keys = self._keys(section, name, spec)
        times = self._times(spec, spec.count, f"$.{section}.{name}")
        kind = _KINDS[section]
        self.objects[name] = [_Object(key, kind, at) for at, key in zip(times, keys, strict=True)]
        arrivals = [Arrival(new.at_seconds, new.key, spec.workers, spec.groups, kind) for new in self.objects[name]]
        if isinstance(spec, JobSpec):
            arrivals = [
                replace(job, run_seconds=spec.run_seconds, makes_job=spec.makes_job, is_shut_down=spec.is_shut_down)
                for job in arrivals
            ]
        self.arrivals.extend(arrivals)

    def _times(self, paced: Paced, count: int, place: str) -> list[float]:
        """Return the time of each of ``count`` events."""
        start, rate, over = paced.from_seconds, paced.per_second, paced.over_seconds
        is_random = paced.spacing == "random"
        if rate is not None and over is not None:
            raise make_value_error("per_second and over_seconds exclude each other", f"{place}.over_seconds")
        if rate is not None:
            gaps = [self.random.expovariate(rate) if is_random else 1.0 / rate for _ in range(count - 1)]
            return [start + at for at in accumulate(gaps, initial=0.0)]
        if over is not None:
            shares = sorted(self.random.random() if is_random else index / count for index in range(count))
            return [start + over * share for share in shares]
        return [start] * count

    def _get_objects(self, name: str, count: int | None, place: str) -> list[_Object]:
        if not self.objects.get(name):
            raise make_value_error(f"{name!r} names no objects of this file", f"{place}.of")
        objects = self.objects[name]
        if count is not None and count > len(objects):
            raise make_value_error(f"{name!r} has {len(objects)} objects", f"{place}.count")
        return objects[:count]

    def _scalings(self) -> list[Scaling]:
        scalings = []
        for index, change in enumerate(self.spec.scale):
            place = f"$.scale[{index}]"
            objects = _only_clusters(self._get_objects(change.of, change.count, place), place)
            for at, cluster in self._when(change, objects, place):
                scalings.append(Scaling(at, cluster.key, change.workers))
        return sorted(scalings, key=lambda step: step.at_seconds)

    def _deletions(self) -> list[Deletion]:
        deletions: list[Deletion] = []
        for index, removal in enumerate(self.spec.delete):
            place = f"$.delete[{index}]"
            gone = {deletion.key for deletion in deletions}
            for at, target in self._when(removal, self._get_objects(removal.of, removal.count, place), place):
                if target.key in gone:
                    raise make_value_error(f"{target.key} is deleted already", f"{place}.of")
                deletions.append(Deletion(at, target.key, target.kind))
        return sorted(deletions, key=lambda step: step.at_seconds)

    def _when(self, paced: Paced, objects: Sequence[_Object], place: str) -> Iterator[tuple[float, _Object]]:
        times = self._times(paced, len(objects), place)
        for at, target in zip(times, objects, strict=True):
            if at < target.at_seconds:
                message = f"{target.key} is created at {target.at_seconds:g} s, after {at:g} s"
                raise make_value_error(message, f"{place}.from_seconds")
            yield at, target

    def _writers(self) -> list[Writer]:
        writers = []
        for index, writer in enumerate(self.spec.writers):
            place = f"$.writers[{index}]"
            objects = _only_clusters(self._get_objects(writer.of, writer.count, place), place)
            seconds = writer.to_seconds - writer.from_seconds
            if seconds <= 0:
                raise make_value_error(f"not after from_seconds ({writer.from_seconds:g})", f"{place}.to_seconds")
            if seconds * writer.writes_per_second > _MAX_WRITES:
                raise make_value_error(f"more than {_MAX_WRITES:,} writes in all", f"{place}.writes_per_second")
            keys = tuple(cluster.key for cluster in objects)
            writers.append(Writer(keys, writer.writes_per_second, writer.from_seconds, writer.to_seconds))
        return writers


def _only_clusters(objects: list[_Object], place: str) -> list[_Object]:
    if objects[0].kind != "RayCluster":
        raise make_value_error(f"names a {objects[0].kind}; only RayClusters can be", f"{place}.of")
    return objects


def _world(spec: WorkloadSpec) -> WorldParameters:
    world = spec.world
    for name in ("request_spread", "pod_start_spread"):
        factors: tuple[float, ...] = getattr(world, name)
        mean = sum(factors) / len(factors)
        if abs(mean - 1.0) > _MEAN_TOLERANCE:
            raise make_value_error(f"the factors have a mean of {mean:.3g}, not 1", f"$.world.{name}")
    work = 1.0 / world.server_requests_per_second
    return WorldParameters(
        request_seconds=_delays(world, work),
        server_work_seconds=work,
        pod_work_seconds=work,
        faults=_faults(spec.faults),
        **{name: value for name, value in asdict(world).items() if name not in _CONVERTED},
    )


def _faults(faults: FaultSpec) -> Faults:
    if faults.to_seconds is not None and faults.to_seconds <= faults.from_seconds:
        raise make_value_error(f"not after from_seconds ({faults.from_seconds:g})", "$.faults.to_seconds")
    return Faults(**asdict(faults) | {"pod_refused_namespace": faults.pod_refused_namespace or ""})


def _delays(world: WorldSpec, work: float) -> dict[str, float]:
    """Return the time of a request without the server's work, by verb."""
    seconds_by_verb = world.request_seconds_by_verb
    delays: dict[str, float] = {}
    for verb in _VERBS:
        seconds = seconds_by_verb.get(verb, world.request_seconds)
        if seconds <= work:
            message = f"{seconds:g} s is no more than the server's own work on a request ({work:g} s)"
            raise make_value_error(
                message, f"$.world.request_seconds{f'_by_verb.{verb}' if verb in seconds_by_verb else ''}"
            )
        delays[verb] = seconds - work
    return delays
