"""Signals of the operator's process and container: CPU, throttling, memory, restarts, leadership."""

from collections.abc import Container, Iterator

from advisor.model.inputs.change import Rollout
from advisor.model.inputs.settings import Setting
from advisor.model.inputs.source_data import SeriesStore
from advisor.model.signal import Signal, Unit, Window, divide
from advisor.model.signals import ProcessSignals
from advisor.signals.metrics.container import LIMITS, PERIODS, ContainerSeries, sum_by_pod
from advisor.signals.samples.curves import increase
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.signal_factory import SignalFactory

_THROTTLED = "container_cpu_cfs_throttled_periods_total"
_THROTTLED_SECONDS = "container_cpu_cfs_throttled_seconds_total"
_PERIOD_SECONDS = 0.1
"""The kubelet's default for `cpuCFSQuotaPeriod`."""


class ProcessSeries:
    """Curves and gauges of the process."""

    def __init__(self, store: SeriesStore, instances: Instances) -> None:
        self._origin = store.origin
        self._instances = instances
        self.container = container = ContainerSeries(store)
        self._cpu_name = "process_cpu_seconds_total"
        self._cpu = [instances.curve(series) for series in store.get(self._cpu_name)]
        if not self._cpu:
            self._cpu_name = "container_cpu_usage_seconds_total"
            self._cpu = container.list_curves(self._cpu_name)
        self._periods = container.list_curves(PERIODS)
        self._throttled = container.list_curves(_THROTTLED)
        self._throttled_seconds = container.list_curves(_THROTTLED_SECONDS)
        self._memory_name = "container_memory_working_set_bytes"
        self._memory = container.list_gauges(self._memory_name)
        if not self._memory:
            self._memory_name = "process_resident_memory_bytes"
            self._memory = list(sum_by_pod(store.get(self._memory_name)).values())

    def limit(self, resource: str, window: Window) -> float | None:
        """Return the container's limit of ``cpu`` (cores; 0 for none) or ``memory`` (bytes)."""
        return self.container.find_limit(resource, window)

    def list_limit_changes(self) -> Iterator[Rollout]:
        """Yield each change of a limit within one Pod, with the time of the first sample that shows it."""
        return self.container.list_limit_changes()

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
                cpu_throttled_ratio=(ratio, f"delta {_THROTTLED} / delta {PERIODS}"),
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


def _limit(make: SignalFactory, setting: Setting, unit: Unit, resource: str) -> Signal:
    reason = f"no {resource} limit in {LIMITS} or the given settings"
    return make.make(setting.value, unit, setting.detail, reason=reason)
