"""Signals of the operator's process and container: CPU, throttling, memory, restarts, leadership."""

from collections.abc import Container, Iterable, Iterator

from advisor.model.inputs.change import Rollout, list_value_changes
from advisor.model.inputs.settings import Setting
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.setting_table import RESOURCE_LIMITS, SETTINGS
from advisor.model.signal import Signal, Unit, Window, divide
from advisor.model.signals import ProcessSignals
from advisor.signals.samples.curves import Gauge, increase, sum_gauges
from advisor.signals.samples.instances import Instances, get_instance
from advisor.signals.samples.signal_factory import SignalFactory

OPERATOR_CONTAINERS = ("kuberay-operator", "manager", "operator")
_LIMITS = "kube_pod_container_resource_limits"
_PERIODS = "container_cpu_cfs_periods_total"
_THROTTLED = "container_cpu_cfs_throttled_periods_total"
_THROTTLED_SECONDS = "container_cpu_cfs_throttled_seconds_total"
_PERIOD_SECONDS = 0.1
"""The kubelet's default for `cpuCFSQuotaPeriod`."""
_LIMIT_SETTINGS = {SETTINGS[name].resource: name for name in RESOURCE_LIMITS}


def _operator_only(series: tuple[Series, ...]) -> list[Series]:
    """Return the series of the operator's container, or of all named containers if it is unknown.

    The kubelet also exposes each Pod's total, with an empty name, and its pause container, called POD.
    """
    operator = [member for member in series if member.labels.get("container") in OPERATOR_CONTAINERS]
    named = [member for member in series if member.labels.get("container", "") not in ("", "POD")]
    return operator or named or list(series)


class ProcessSeries:
    """Curves and gauges of the process."""

    def __init__(self, store: SeriesStore, instances: Instances) -> None:
        self._origin = store.origin
        self._instances = instances

        def container(name: str) -> list[Series]:
            return _operator_only(store.get(name))

        self._cpu_name = "process_cpu_seconds_total"
        cpu = list(store.get(self._cpu_name))
        if not cpu:
            self._cpu_name = "container_cpu_usage_seconds_total"
            cpu = container(self._cpu_name)
        self._cpu = [instances.curve(series) for series in cpu]
        self._periods = [instances.curve(series) for series in container(_PERIODS)]
        self._throttled = [instances.curve(series) for series in container(_THROTTLED)]
        self._throttled_seconds = [instances.curve(series) for series in container(_THROTTLED_SECONDS)]
        self._memory_name = "container_memory_working_set_bytes"
        memory = container(self._memory_name)
        if not memory:
            self._memory_name = "process_resident_memory_bytes"
            memory = list(store.get(self._memory_name))
        self._memory = _sum_by_pod(memory)
        limits = container(_LIMITS)
        self._limits = {
            resource: _sum_by_pod(limit for limit in limits if limit.labels.get("resource") == resource)
            for resource in _LIMIT_SETTINGS
        }

    def limit(self, resource: str, window: Window) -> float | None:
        """Return the container's smallest limit of ``cpu`` (cores) or ``memory`` (bytes)."""
        inside = [last for gauge in self._limits[resource] if (last := gauge.last(window)) is not None]
        before = [last for gauge in self._limits[resource] if (last := gauge.get(window.end)) is not None]
        return min(inside or before, default=None)

    def list_limit_changes(self) -> Iterator[Rollout]:
        """Yield each change of a limit within one Pod, with the time of the first sample that shows it."""
        for resource, setting in _LIMIT_SETTINGS.items():
            for gauge in self._limits[resource]:
                yield from list_value_changes(setting, gauge.times, gauge.values)

    def measure_cpu_cores(self, window: Window) -> float | None:
        """Return the mean CPU use in a window."""
        return divide(increase(self._cpu, window), window.seconds)

    def measure_throttled_share(self, window: Window) -> float | None:
        """Return the share of a window's time that lies in CFS periods in which the container used up its quota.

        The kubelet counts these periods, so they are known also while the operator answers no scrape.
        """
        periods = increase(self._throttled, window)
        return None if periods is None else divide(periods * _PERIOD_SECONDS, window.seconds)

    def signals(
        self, window: Window, cpu_limit: Setting, memory_limit: Setting, rollouts: Container[float] = ()
    ) -> ProcessSignals:
        """Return all process signals of one window; starts at the times of ``rollouts`` are no restarts."""
        make = SignalFactory(window, self._origin)
        cpu, seconds = increase(self._cpu, window), increase(self._throttled_seconds, window)
        periods, throttled = increase(self._periods, window), increase(self._throttled, window)
        ratio = None
        if periods is not None and throttled is not None:
            # Without any period the process was idle, not throttled.
            ratio = throttled / periods if periods else 0.0
        memory = [peak for gauge in self._memory if (peak := gauge.peak(window)) is not None]
        started = [start for start in self._instances.starts() if start <= window.end]
        return ProcessSignals(
            cpu_limit_cores=_limit(make, cpu_limit, Unit.CORES, "cpu"),
            memory_limit_bytes=_limit(make, memory_limit, Unit.BYTES, "memory"),
            **make.make_all(
                cpu_seconds=(cpu, f"delta {self._cpu_name}"),
                cpu_cores=(divide(cpu, window.seconds), f"rate of {self._cpu_name}"),
                cpu_throttled_ratio=(ratio, f"delta {_THROTTLED} / delta {_PERIODS}"),
                cpu_throttled_seconds=(seconds, f"delta {_THROTTLED_SECONDS}"),
                memory_bytes=(max(memory, default=None), f"max {self._memory_name}"),
                restarts=(float(self._instances.restarts(window, rollouts)), "changes of process_start_time_seconds"),
                leader=(self._instances.leader(window), "mean leader_election_master_status over instances"),
                uptime_seconds=(
                    window.end - started[-1] if started else None,
                    "window end less process_start_time_seconds",
                ),
            ),
            **{name: make.missing(Unit.COUNT) for name in ("oom_kills", "replicas", "lease_errors_per_hour")},
        )


def _sum_by_pod(series: Iterable[Series]) -> list[Gauge]:
    """Return the sum over the containers of each Pod."""
    pods: dict[str, list[Series]] = {}
    for member in series:
        pods.setdefault(member.labels.get("pod") or get_instance(member.labels), []).append(member)
    return [sum_gauges(group) for group in pods.values()]


def _limit(make: SignalFactory, setting: Setting, unit: Unit, resource: str) -> Signal:
    reason = f"no {resource} limit in {_LIMITS} or the given settings"
    return make.make(setting.value, unit, setting.detail, reason=reason)
