"""The operator's container, as kube-state-metrics and cAdvisor describe it.

Several exporters may report one container: a second Service of the kubelet, replicas of kube-state-metrics, or a cost
tool that repeats the limits. Each container counts once.
"""

import math
from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from advisor.model.inputs.change import Rollout, list_value_changes
from advisor.model.inputs.source_data import ObjectChange, Series, SeriesStore
from advisor.model.reason import OPERATOR_KIND, ObjectId, Statement, StatementSource
from advisor.model.setting_table import RESOURCE_LIMITS, SETTINGS
from advisor.model.signal import Window
from advisor.signals.metrics.pod_settings import NO_LIMIT
from advisor.signals.samples.curves import LONGEST_PAUSE, Curve, Gauge, get_usual_pause, merge_times, sum_gauges
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.newest import list_newest
from advisor.signals.samples.series_names import CONTAINER_INFO, LAST_EXIT, OOM_KILLED, RESTARTS, SERIES, Scope

OPERATOR_CONTAINERS: Final = ("kuberay-operator", "manager", "operator")
LIMITS: Final = "kube_pod_container_resource_limits"
PERIODS: Final = "container_cpu_cfs_periods_total"
_WORKERS: Final = "controller_runtime_max_concurrent_reconciles"
_NAMES: Final = tuple(name for name, family in SERIES.items() if family.scope is Scope.CONTAINER)
_LIMIT_SETTINGS: Final = {SETTINGS[name].resource: name for name in RESOURCE_LIMITS}


class Restart(NamedTuple):
    """A restart of the operator's container, at the Unix time of the first sample that shows it."""

    time: float
    reason: str = ""  # of the exit before it
    number: int = 0  # by the restart counter
    earliest: float = 0.0  # it happened after this time


class PodRestarts(NamedTuple):
    """The restarts of the operator's container in one Pod, in order."""

    pod: ObjectId
    container: str
    restarts: list[Restart]
    gone_at: float  # the Pod's last sample; infinite while it exists


class ContainerSeries:
    """The counters, gauges, limits and kills of the operator's container in each of its Pods."""

    def __init__(self, store: SeriesStore) -> None:
        self._workers = store.get(_WORKERS)
        self._series = _select_operator({name: store.get(name) for name in _NAMES})
        by_resource = _group(self._series[LIMITS], "resource")
        self._limits = {resource: sum_by_pod(by_resource.get(resource, ())) for resource in _LIMIT_SETTINGS}
        self._limits["cpu"] |= self._find_unlimited_pods()

    def list_curves(self, name: str) -> list[Curve]:
        """Return a counter of cAdvisor for each run of the container. Each run has a cgroup, with its own ``id``."""
        curves = []
        for container in _list_containers(self._series[name]):
            runs = _group(container, "id")
            if len(runs) > 1:
                runs.pop("", None)  # the kubelet's /metrics/resource counts the same without an id
            curves += [Curve(_join_counters(copies)) for copies in runs.values()]
        return curves

    def list_gauges(self, name: str) -> list[Gauge]:
        """Return a gauge for each Pod."""
        return list(sum_by_pod(self._series[name]).values())

    def find_limit(self, resource: str, window: Window) -> float | None:
        """Return the limit of ``cpu`` (cores; 0 for none) or ``memory`` (bytes) at the end of a window.

        It is that of the Pod which last reconciled. If that Pod is not known, it is the smallest.
        """
        gauges = self._limits[resource]
        for leader in list_newest(self._workers, window):
            if (limit := self.get_pod_limit(resource, _get_pod(leader), window.end)) is not None:
                return limit
        inside = [last for gauge in gauges.values() if (last := gauge.last(window)) is not None]
        before = [last for gauge in gauges.values() if (last := gauge.get(window.end)) is not None]
        return min(inside or before, key=lambda limit: limit or math.inf, default=None)

    def get_pod_limit(self, resource: str, pod: str, time: float) -> float | None:
        """Return the limit of one Pod at a time; None if no sample shows it by then."""
        gauge = self._limits[resource].get(pod)
        return None if gauge is None else gauge.get(time)

    def list_limit_changes(self) -> Iterator[Rollout]:
        """Yield each change of a limit within one Pod, with the time of the first sample that shows it."""
        for resource, setting in _LIMIT_SETTINGS.items():
            for gauge in self._limits[resource].values():
                yield from list_value_changes(setting, gauge.times, gauge.values)

    def list_restarts(self) -> list[PodRestarts]:
        """Return the restarts of the container in each Pod that kube-state-metrics describes.

        The reason of the last exit stays for the life of a Pod. So only a rise of the restart counter dates an exit.
        """
        reasons = {_identify(copies[0]): copies for copies in _list_containers(self._series[LAST_EXIT])}
        end = max((series.times[-1] for series in self._series[RESTARTS]), default=0.0)
        containers = _list_containers(self._series[RESTARTS])
        return [_read_restarts(counters, reasons.get(_identify(counters[0]), ()), end) for counters in containers]

    def list_kills(self) -> list[ObjectChange]:
        """Return each kill for memory as the Pod's status has stated it, and the deletion of such a Pod, in order."""
        changes = (change for pod in self.list_restarts() for change in _list_memory_kills(pod))
        return sorted(changes, key=lambda change: change.t)

    def _find_unlimited_pods(self) -> dict[str, Gauge]:
        """Return the CPU limit 0 for each Pod that kube-state-metrics describes without one.

        A store may drop the limits. But the kernel counts CFS periods only under a quota, so those prove a limit.
        """
        limited = {*self._limits["cpu"], *(_get_pod(series) for series in self._series[PERIODS] if any(series.values))}
        described = _group_by_pod(
            series for name in (LIMITS, CONTAINER_INFO, RESTARTS) for series in self._series[name]
        )
        gauges = {}
        for pod in sorted(described.keys() - limited):
            times = merge_times(series.times for series in described[pod])
            gauges[pod] = Gauge(times, [NO_LIMIT] * len(times))
        return gauges


def sum_by_pod(found: Iterable[Series]) -> dict[str, Gauge]:
    """Return a gauge's sum over the containers of each Pod."""
    pods = _group_by_pod(map(_take_largest, _list_containers(found)))
    return {pod: sum_gauges(containers) for pod, containers in pods.items()}


def _read_restarts(counters: Sequence[Series], reasons: Sequence[Series], end: float) -> PodRestarts:
    """Return the restarts of one container; ``end`` is the last scrape of kube-state-metrics."""
    counter = _take_largest(counters)
    pause_seconds = max(get_usual_pause(copy.times) for copy in counters)
    by_reason = {reason: _take_largest(copies) for reason, copies in _group(reasons, "reason").items()}
    gauges = {reason: Gauge(series.times, series.values) for reason, series in by_reason.items()}
    restarts = []
    known_count = counter.values[0]
    for before, time, count in zip(counter.times, counter.times[1:], counter.values[1:], strict=False):
        if count <= known_count:  # a second exporter may lag behind
            continue
        stated = {reason for reason, gauge in gauges.items() if gauge.peak(Window(time, time))}
        reason = OOM_KILLED if OOM_KILLED in stated else min(stated, default="")
        restarts.append(Restart(time, reason, round(count), max(before, time - pause_seconds)))
        known_count = count
    is_gone = end - counter.times[-1] >= pause_seconds
    pod = ObjectId(OPERATOR_KIND, counter.labels.get("namespace", ""), _get_pod(counter))
    return PodRestarts(pod, counter.labels.get("container", ""), restarts, counter.times[-1] if is_gone else math.inf)


def _list_memory_kills(restarted: PodRestarts) -> Iterator[ObjectChange]:
    def make_change(time: float, event: str, *statements: Statement) -> ObjectChange:
        kind, namespace, name = restarted.pod
        return ObjectChange(t=time, event=event, kind=kind, namespace=namespace, name=name, statements=statements)

    kills = [restart for restart in restarted.restarts if restart.reason == OOM_KILLED]
    for kill in kills:
        statement = Statement(
            source=StatementSource.CONTAINER,
            about=restarted.container,
            message=f"last exit {OOM_KILLED}, before restart {kill.number}",
            since=kill.earliest,
            at=kill.time,
            count=kill.number,
            exit_reason=OOM_KILLED,
        )
        yield make_change(kill.time, "MODIFIED", statement)
    if kills and math.isfinite(restarted.gone_at):
        yield make_change(restarted.gone_at, "DELETED")


def _select_operator(by_name: Mapping[str, Sequence[Series]]) -> dict[str, list[Series]]:
    """Return the series of the operator's container, or of all named containers if it is unknown.

    The kubelet also exposes each Pod's total, with an empty name, and its pause container, called POD.
    """
    names = {series.labels.get("container", "") for found in by_name.values() for series in found}
    wanted = names.intersection(OPERATOR_CONTAINERS) or names - {"", "POD"} or names
    selected = {}
    for name, found in by_name.items():
        containers = _group(filter(len, found), "container")
        has_only_totals = containers.keys() == {""}
        chosen = containers.keys() if has_only_totals else containers.keys() & wanted
        selected[name] = [series for container in sorted(chosen) for series in containers[container]]
    return selected


def _take_largest(copies: Sequence[Series]) -> Series:
    """Return one gauge with the samples of all copies; of those at the same time, the largest."""
    if len(copies) == 1:
        return copies[0]
    samples: dict[float, float] = {}
    for copy in copies:
        for time, value in zip(copy.times, copy.values, strict=True):
            samples[time] = max(value, samples.get(time, value))
    return _make_series(copies[0], samples)


def _join_counters(copies: Sequence[Series]) -> Series:
    """Return the longest copy of a counter, with the samples of the others where it has none.

    Copies are not mixed more closely, since a value that is slightly out of date would look like a reset.
    """
    joined, *others = sorted(copies, key=len, reverse=True)
    for other in others:
        margin_seconds = LONGEST_PAUSE * get_usual_pause(joined.times)
        samples = dict(zip(joined.times, joined.values, strict=True))
        for time, value in zip(other.times, other.values, strict=True):
            if bisect_left(joined.times, time - margin_seconds) == bisect_left(joined.times, time + margin_seconds):
                samples[time] = value
        joined = _make_series(joined, samples)
    return joined


def _make_series(like: Series, samples: Mapping[float, float]) -> Series:
    times = sorted(samples)
    return Series(like.name, like.labels, array("d", times), array("d", (samples[time] for time in times)))


def _get_pod(series: Series) -> str:
    return series.labels.get("pod") or get_instance(series.labels)


def _identify(series: Series) -> tuple[str, str]:
    return _get_pod(series), series.labels.get("container", "")


def _list_containers(found: Iterable[Series]) -> list[list[Series]]:
    """Return the series of each container of each Pod."""
    return [copies for pod in _group_by_pod(found).values() for copies in _group(pod, "container").values()]


def _group_by_pod(found: Iterable[Series]) -> dict[str, list[Series]]:
    groups: dict[str, list[Series]] = {}
    for series in found:
        groups.setdefault(_get_pod(series), []).append(series)
    return groups


def _group(found: Iterable[Series], label: str) -> dict[str, list[Series]]:
    groups: dict[str, list[Series]] = {}
    for series in found:
        groups.setdefault(series.labels.get(label, ""), []).append(series)
    return groups
