"""Cases: one episode with the derived figures that several rules need."""

from dataclasses import dataclass
from functools import cached_property

from advisor.diagnosis.thresholds import Thresholds
from advisor.laws import Ranges, derive_ranges
from advisor.model.finding import Severity
from advisor.model.signals import ControllerSignals, Episode, KeyLoad
from advisor.signals.operator_signals import OperatorSignals

STUCK_SECONDS = 600.0
"""A reconcile this long while none is known to end is stuck: no client waits that long for an answer."""


@dataclass(frozen=True)
class Case:
    """One episode to diagnose; ``whole`` has the signals of the entire observation."""

    signals: OperatorSignals
    whole: OperatorSignals
    episode: Episode
    scrapes: int | None  # scrapes of the whole observation; None for figures from a facts file
    thresholds: Thresholds

    @property
    def too_few_scrapes(self) -> bool:
        """Whether there are too few scrapes for rates and means."""
        return self.scrapes is not None and self.scrapes < self.thresholds.fewest_scrapes

    @cached_property
    def ranges(self) -> Ranges:
        """The certain range of each quantity, derived also where no figure gives it."""
        return derive_ranges(self.signals)[0]

    @cached_property
    def is_standby(self) -> bool:
        """Whether this replica is known not to lead, and did no work."""
        return self.signals.process.leader.below(0.5) and self.reconciles <= 0.0

    @cached_property
    def longest_waiting(self) -> ControllerSignals | None:
        """The controller whose keys waited longest in total; None if none waited."""
        waited = [
            controller for controller in self.signals.controllers if controller.waiting_key_seconds.or_else(0.0) > 0.0
        ]
        return max(waited, key=lambda controller: controller.waiting_key_seconds.or_else(0.0), default=None)

    @cached_property
    def backlog_key_seconds(self) -> float:
        """How long keys waited for a worker, over all controllers."""
        seconds = self.signals.window.seconds
        return sum(
            min(controller.waiting_key_seconds.or_else(0.0), controller.backlog_mean.or_else(0.0) * seconds)
            for controller in self.signals.controllers
        )

    @cached_property
    def blocked_key_seconds(self) -> float:
        """How long keys waited behind their own reconcile."""
        seconds = self.signals.window.seconds
        return sum(
            max(0.0, controller.waiting_key_seconds.or_else(0.0) - controller.backlog_mean.or_else(0.0) * seconds)
            for controller in self.signals.controllers
        )

    @cached_property
    def busy_seconds(self) -> float:
        """Busy worker seconds of all controllers."""
        return sum(controller.busy_worker_seconds.or_else(0.0) for controller in self.signals.controllers)

    @cached_property
    def busy_workers(self) -> float:
        """Mean busy workers of all controllers."""
        return self.busy_seconds / self.signals.window.seconds

    @cached_property
    def idle(self) -> bool:
        """Whether workers are known to be idle and no key waits for one."""
        known = any(controller.busy_workers_mean.known for controller in self.signals.controllers)
        return known and self.busy_workers < self.thresholds.idle_workers and not self.backlogged

    @cached_property
    def backlogged(self) -> bool:
        """Whether keys waited for a worker, which they only do while every worker is busy."""
        return any(self.has_backlog(controller) for controller in self.signals.controllers)

    def has_backlog(self, controller: ControllerSignals) -> bool:
        """Whether keys of a controller waited for a worker, measured or by long waits and busy workers."""
        limits, backlog = self.thresholds, controller.backlog_peak
        if backlog.known:
            return backlog.at_least(1.0)
        waited = controller.queue_wait_seconds_mean.at_least(limits.wait_warning_seconds)
        return waited and controller.utilisation.at_least(limits.target_utilisation)

    @cached_property
    def operator_seconds(self) -> float:
        """Time of waiting keys and busy workers."""
        return (
            sum(controller.waiting_key_seconds.or_else(0.0) for controller in self.signals.controllers)
            + self.busy_seconds
        )

    @cached_property
    def lost_seconds(self) -> float:
        """Lost time: that of the operator, or of clusters that are not ready if that is more."""
        return max(self.operator_seconds, self.signals.demand.unready_cluster_seconds.or_else(0.0))

    @cached_property
    def harm(self) -> Severity:
        """Severity of the queue wait, for the controller whose keys wait longest."""
        return min(
            (self.harm_of(controller) for controller in self.signals.controllers),
            key=lambda severity: severity.rank,
            default=Severity.INFO,
        )

    @property
    def effect(self) -> Severity:
        """Severity of a proven cause: that of the queue wait, or a warning if the wait is unknown."""
        return self.harm if self.waiting_is_known or self.harm is not Severity.INFO else Severity.WARNING

    def harm_of(self, controller: ControllerSignals) -> Severity:
        """Severity of one controller's queue wait; a lasting backlog of unknown wait is a warning."""
        limits, lasts = self.thresholds, self.signals.window.seconds >= self.thresholds.wait_target_seconds
        backlog = controller.backlog_mean if controller.backlog_mean.known else controller.backlog_peak
        if lasts and not controller.queue_wait_seconds_mean.known and backlog.at_least(1.0):
            return Severity.WARNING
        mean_seconds = controller.queue_wait_seconds_mean.or_else(0.0)
        oldest_seconds = controller.oldest_wait_seconds_peak.or_else(0.0)
        if mean_seconds >= limits.wait_target_seconds:
            return Severity.CRITICAL
        if mean_seconds >= limits.wait_warning_seconds or oldest_seconds >= limits.wait_target_seconds:
            return Severity.WARNING
        return Severity.INFO

    @property
    def waiting_is_short(self) -> bool:
        """Whether keys are known to wait only briefly."""
        return self.waiting_is_known and self.harm is Severity.INFO

    @cached_property
    def waiting_is_known(self) -> bool:
        """Whether the queue wait of every controller is known, or it had no keys."""
        return bool(self.signals.controllers) and all(
            controller.waiting_key_seconds.known
            or controller.queue_wait_seconds_mean.known
            or controller.adds_per_second.value == 0.0
            or controller.reconciles.value == 0.0
            for controller in self.signals.controllers
        )

    @cached_property
    def external_controllers(self) -> tuple[ControllerSignals, ...]:
        """Controllers that call other services, with unknown ones if such calls were seen."""
        external, profile = self.signals.external, self.signals.profile
        seen = external.call_seconds_mean.known or external.timeouts_per_second.at_least(0.001)
        return tuple(
            controller
            for controller in self.signals.controllers
            if controller.controller in profile.external_callers
            or (controller.controller not in profile.known_callers and (seen or _may_hang(controller)))
        )

    @cached_property
    def hottest(self) -> KeyLoad | None:
        """The key that took most busy time, where the log shows keys."""
        return self.signals.keys[0] if self.signals.keys else None

    @cached_property
    def reconciles(self) -> float:
        """Reconciles of all controllers."""
        return sum(controller.reconciles.or_else(0.0) for controller in self.signals.controllers)

    @cached_property
    def errors(self) -> float | None:
        """Failed reconciles of all controllers; None if unknown."""
        known = [
            controller.errors_per_second.value
            for controller in self.signals.controllers
            if controller.errors_per_second.known
        ]
        return sum(rate or 0.0 for rate in known) * self.signals.window.seconds if known else None

    @cached_property
    def conflicts(self) -> float:
        """Conflicts: from the log where there is one, else refused PUT and PATCH requests."""
        from_log = self.signals.log.conflicts
        from_client = self.signals.client.conflicts_per_second.or_else(0.0) * self.signals.window.seconds
        return from_log.or_else(from_client)

    @cached_property
    def true_errors(self) -> float | None:
        """Failed reconciles without known conflicts and control flow."""
        if self.errors is None:
            return None
        return max(0.0, self.errors - self.conflicts - self.signals.log.control_flow_errors.or_else(0.0))

    @cached_property
    def failed_ratio(self) -> float | None:
        """Share of failed reconciles: counted, else the largest known error ratio."""
        if all(controller.reconciles.value == 0.0 for controller in self.signals.controllers):
            return 0.0 if self.signals.controllers else None
        if self.true_errors is not None and self.reconciles:
            return self.true_errors / self.reconciles
        ratios = (
            *(controller.error_ratio for controller in self.signals.controllers),
            self.signals.external.refused_ratio,
        )
        return max((ratio.or_else(0.0) for ratio in ratios if ratio.known), default=None)

    @property
    def failures(self) -> str:
        """Text of how many reconciles failed, for a check."""
        if self.true_errors is None:
            return "how many reconciles fail is not known"
        return f"{self.true_errors:.0f} of {self.reconciles:.0f} reconciles failed"


def _may_hang(controller: ControllerSignals) -> bool:
    """Whether no reconcile ends, or one runs for long and the rate of completed ones is unknown."""
    rate, longest = controller.reconciles_per_second.value, controller.longest_running_seconds
    return rate == 0.0 or (rate is None and longest.at_least(STUCK_SECONDS))
