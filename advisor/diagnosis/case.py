"""Cases: one episode with the derived figures that several rules need."""

from dataclasses import dataclass
from functools import cached_property

from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity, get_highest_severity
from advisor.model.signal import Quality, Signal
from advisor.model.signals import ApiServerSignals, ControllerSignals, Episode, EpisodeKind, KeyLoad
from advisor.signals.laws import Ranges, derive_ranges
from advisor.signals.operator_signals import OperatorSignals

STUCK_SECONDS = 600.0
"""A reconcile this long while none is known to end is stuck: no client waits that long for an answer."""
_ROLLOUT_SECONDS = 120.0
"""How long the initial list after a rollout may take before its waits count as harm."""
_MANY_RESTARTS = 3.0
"""As in the alert KubeRayOperatorRestartsOften; a container that keeps exiting has as many within two minutes."""
_FEW_OBJECTS = 10.0
"""Fewer objects than this are no load for any setting."""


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

    @property
    def keeps_restarting(self) -> bool:
        """Whether the operator restarted more often than rollouts and drains of its node explain."""
        return self.whole.process.restarts.at_least(_MANY_RESTARTS)

    @property
    def is_excerpt(self) -> bool:
        """Whether the figures are totals of saved scrapes or of a log, which show no peaks."""
        return any(controller.counted_reconciles.known for controller in self.signals.controllers)

    def is_known_controller(self, controller: ControllerSignals) -> bool:
        """Whether the operator's profile describes what this controller does."""
        return self.signals.profile.program(controller.controller) is not None

    def count_reconciles(self, controller: ControllerSignals) -> float | None:
        """Return the reconciles that were really counted; None for facts, whose hour is only nominal."""
        return (controller.counted_reconciles if self.scrapes is None else controller.reconciles).value

    def count_objects(self, controller: ControllerSignals) -> float | None:
        """Return the objects of a controller: of its own kind if that is known, else of all; None if unknown."""
        objects = self.signals.demand.objects
        if controller.controller in objects:
            return objects[controller.controller].value
        return self.all_objects or None

    @property
    def all_objects(self) -> float:
        """Objects of all kinds; 0 if unknown."""
        return sum(count.or_else(0.0) for count in self.signals.demand.objects.values())

    @cached_property
    def unserved(self) -> tuple[ControllerSignals, ...]:
        """Controllers with waiting keys, of which no worker has taken any."""
        return tuple(
            controller
            for controller in self.signals.controllers
            if controller.depth_mean.at_least(1.0)
            and not controller.depth_end.below(1.0)
            and _never_ran(self.whole.controller(controller.controller) or controller)
        )

    @cached_property
    def served(self) -> tuple[ControllerSignals, ...]:
        """All other controllers: only their keys wait for a busy worker."""
        names = {controller.controller for controller in self.unserved}
        return tuple(controller for controller in self.signals.controllers if controller.controller not in names)

    @property
    def is_usual_rollout(self) -> bool:
        """Whether this is the short start-up after a change of settings, in which waits are to be expected."""
        episode = self.episode
        is_short = episode.kind is EpisodeKind.STARTUP and episode.window.seconds <= _ROLLOUT_SECONDS
        return episode.is_rollout and is_short and not self.signals.process.restarts.at_least(1.0)

    @cached_property
    def longest_waiting(self) -> ControllerSignals | None:
        """The controller whose keys waited longest in total; None if none waited."""
        waited = [controller for controller in self.served if controller.waiting_key_seconds.or_else(0.0) > 0.0]
        return max(waited, key=lambda controller: controller.waiting_key_seconds.or_else(0.0), default=None)

    @cached_property
    def backlog_key_seconds(self) -> float:
        """How long keys waited for a worker, over all controllers."""
        seconds = self.signals.window.seconds
        return sum(
            min(controller.waiting_key_seconds.or_else(0.0), controller.backlog_mean.or_else(0.0) * seconds)
            for controller in self.served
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

    @property
    def worker_bound_seconds(self) -> float:
        """Time that quicker reconciles would shorten: that of busy workers, and of keys that wait for one."""
        return self.backlog_key_seconds + self.busy_seconds

    @cached_property
    def busy_workers(self) -> float:
        """Mean busy workers of all controllers."""
        return self.busy_seconds / self.signals.window.seconds

    @cached_property
    def holding_server(self) -> ApiServerSignals | None:
        """The API server's own signals if its writes account for the busy workers; else these wait elsewhere."""
        server, limits = self.signals.api_server, self.thresholds
        if server is None or server.write_seconds_mean.below(limits.usual_write_seconds):
            return None  # many quick writes are those of other clients
        return server if server.writes_in_flight.at_least(limits.api_share * self.busy_workers) else None

    @property
    def has_slow_untimed_writes(self) -> bool:
        """Whether the workers' busy time shows slow writes, and the client does not measure where they wait."""
        client = self.signals.client
        if client.write_api_seconds_mean.known:
            return False
        return client.inferred_write_seconds_mean.at_least(self.thresholds.slow_write_seconds)

    @property
    def has_fairness_queue(self) -> bool:
        """Whether requests of service accounts wait in the API server's priority and fairness queues."""
        server = self.signals.api_server
        return server is not None and server.fairness_wait_seconds_mean.at_least(self.thresholds.usual_write_seconds)

    @property
    def queueing_seconds(self) -> Signal:
        """Added time of a request with many in flight, by the client's series, or else the API server's."""
        own, server = self.signals.client.queueing_seconds_mean, self.holding_server
        return own if own.known or server is None else server.queueing_seconds_mean

    @property
    def update_seconds(self) -> Signal:
        """Time of an update, by the times of objects, or else the API server's series."""
        own, server = self.signals.client.update_seconds_median, self.holding_server
        return own if own.known or server is None else server.update_seconds_mean

    @cached_property
    def idle(self) -> bool:
        """Whether workers are known to be idle and no key waits for one."""
        controllers = self.signals.controllers
        is_any_known = any(controller.busy_workers_mean.known for controller in controllers)
        # The sum of busy workers leaves out what is unknown, so one quiet controller must not speak for the others.
        is_work_unseen = any(map(_works_unmeasured, controllers))
        if not is_any_known or is_work_unseen:
            return False
        return self.busy_workers < self.thresholds.idle_workers and not self.backlogged

    @cached_property
    def backlogged(self) -> bool:
        """Whether keys waited for a worker, which they only do while every worker is busy."""
        return any(self.has_backlog(controller) for controller in self.signals.controllers)

    def has_backlog(self, controller: ControllerSignals) -> bool:
        """Whether keys of a controller waited for a worker, measured or by long waits and busy workers."""
        limits, backlog = self.thresholds, controller.backlog_peak
        if controller in self.unserved:
            return False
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
        return get_highest_severity(map(self.harm_of, self.signals.controllers))

    @property
    def effect(self) -> Severity:
        """Severity of a proven cause: that of the queue wait, or a warning if keys may wait unseen."""
        may_wait_unseen = not self.waiting_is_known and not self.idle
        if self.harm is Severity.INFO and may_wait_unseen:
            return Severity.WARNING
        return self.harm

    def harm_of(self, controller: ControllerSignals) -> Severity:
        """Severity of one controller's queue wait; a lasting backlog of unknown wait is a warning."""
        if self.is_usual_rollout:
            return Severity.INFO
        limits, lasts = self.thresholds, self.signals.window.seconds >= self.thresholds.wait_target_seconds
        if controller in self.unserved or self.waited_for_start(controller):
            return Severity.INFO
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

    @staticmethod
    def waited_for_start(controller: ControllerSignals) -> bool:
        """Whether a queue is empty now and its keys waited longer than all reconciles took: for the workers' start."""
        count, work = controller.counted_reconciles.value, controller.work_seconds_mean.value
        if not count or work is None or not controller.depth_mean.below(1.0):
            return False
        return controller.queue_wait_seconds_mean.or_else(0.0) > count * work

    def cannot_queue(self, controller: ControllerSignals) -> bool:
        """Whether a controller's keys are too few to wait noticeably for each other."""
        keys = controller.distinct_keys.value if self.scrapes is None else None
        own = self.signals.demand.objects.get(controller.controller)
        keys = max(keys or 0.0, 0.0 if own is None else own.or_else(0.0))
        rounds = keys / controller.max_concurrent_reconciles.or_else(1.0)
        work = controller.work_seconds_mean.value
        is_quick = work is not None and rounds * work < self.thresholds.wait_warning_seconds
        return bool(keys) and (rounds <= 1.0 or is_quick)

    @cached_property
    def shows_delay(self) -> bool:
        """Whether a figure shows that keys wait, that workers are mostly busy, or that a batch takes long."""
        limits = self.thresholds
        return (
            self.harm is not Severity.INFO
            or self.backlogged
            or self.signals.demand.drain_seconds.at_least(limits.wait_target_seconds)
            or any(
                controller.utilisation.at_least(limits.target_utilisation)
                or (controller.depth_mean.at_least(1.0) and not controller.queue_wait_seconds_mean.known)
                for controller in self.served
            )
        )

    @cached_property
    def seems_idle(self) -> bool:
        """Whether workers are idle, or saved scrapes show no delay: a long reconcile then points to no cause."""
        return self.idle or (self.is_excerpt and not self.shows_delay)

    @cached_property
    def may_be_loaded(self) -> bool:
        """Whether no figure shows that the operator has little to do: idle workers, or a handful of objects."""
        objects = self.all_objects + self.signals.demand.items_in_burst.or_else(0.0)
        return not self.seems_idle and not 0.0 < objects < _FEW_OBJECTS

    @property
    def waiting_is_short(self) -> bool:
        """Whether keys are known to wait only briefly."""
        return self.waiting_is_known and self.harm is Severity.INFO

    @cached_property
    def waiting_is_known(self) -> bool:
        """Whether the queue wait of every controller is known, or it had no keys.

        A controller without reconciles had none only if its operator's queues are seen: workers may never have started.
        """
        sees_queues = any(
            controller.depth_mean.known or controller.adds_per_second.known or controller.queue_wait_seconds_mean.known
            for controller in self.signals.controllers
        )
        return bool(self.signals.controllers) and all(
            controller.waiting_key_seconds.known
            or controller.queue_wait_seconds_mean.known
            or controller.adds_per_second.value == 0.0
            or (controller.reconciles.value == 0.0 and sees_queues)
            or (
                controller.work_seconds_mean.below(self.thresholds.wait_warning_seconds)
                and self.cannot_queue(controller)
            )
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
            if controller.errors_per_second.known and (self.scrapes is not None or controller.error_ratio.known)
        ]
        return sum(rate or 0.0 for rate in known) * self.signals.window.seconds if known else None

    @cached_property
    def conflicts(self) -> float:
        """Conflicts: from the log where there is one, else refused PUT and PATCH requests."""
        from_log = self.signals.log.conflicts
        from_client = self.signals.client.conflicts_per_second.or_else(0.0) * self.signals.window.seconds
        return from_log.or_else(from_client)

    @property
    def has_uncounted_conflicts(self) -> bool:
        """Whether many updates conflict, but their number is unknown, so that they stay among the failures."""
        client = self.signals.client
        return client.conflict_ratio.at_least(self.thresholds.conflict_ratio) and not client.conflicts_per_second.known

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
        counted = [
            (count, controller.error_ratio.or_else(0.0))
            for controller in self.signals.controllers
            if (count := controller.counted_reconciles.value) and controller.error_ratio.known
        ]
        if counted:
            return sum(count * ratio for count, ratio in counted) / sum(count for count, _ in counted)
        ratios = (
            *(controller.error_ratio for controller in self.signals.controllers),
            self.signals.external.refused_ratio,
        )
        return max((ratio.or_else(0.0) for ratio in ratios if ratio.known), default=None)

    @property
    def failures(self) -> str:
        """Text of how many reconciles failed, for a check."""
        if self.scrapes is not None and self.errors is not None and self.true_errors is not None:
            errors, harmless = round(self.errors), round(self.errors) - round(self.true_errors)
            why = f", {harmless} of them for a conflict or only to run again" if harmless else ""
            total = round(self.reconciles)
            return f"{errors} of {total} reconciles failed{why}" if total else "no reconcile ended"
        known = any(controller.error_ratio.known for controller in self.signals.controllers)
        if not known or self.failed_ratio is None:
            return "how many reconciles fail is not known"
        apart = " without a conflict" if self.conflicts and self.reconciles else ""
        return f"{self.failed_ratio:.0%} of the reconciles failed{apart}"

    @property
    def conflicts_text(self) -> str:
        """Text of how many writes were refused with 409, for a check."""
        ratio = self.signals.client.conflict_ratio.value
        is_counted = self.signals.log.conflicts.known or self.signals.client.conflicts_per_second.known
        if self.scrapes is not None and is_counted:
            return f"{self.conflicts:.0f} conflict{'s' * (round(self.conflicts) != 1)}"
        return "conflicts are not known" if ratio is None else f"{ratio:.0%} of the updates had a conflict"


def _never_ran(controller: ControllerSignals) -> bool:
    """Whether no reconcile ended, and none is known to run."""
    running = (controller.busy_workers_mean, controller.active_workers_peak, controller.longest_running_seconds)
    values = [signal.value for signal in running if signal.known and signal.quality is not Quality.ESTIMATED]
    return controller.reconciles_per_second.value == 0.0 and bool(values) and not any(values)


def _works_unmeasured(controller: ControllerSignals) -> bool:
    """Whether a controller is seen to have keys, but not how busy they keep its workers."""
    signs = (controller.reconciles_per_second, controller.adds_per_second, controller.depth_mean)
    has_keys = any(sign.or_else(0.0) > 0.0 for sign in signs)
    return has_keys and not controller.busy_workers_mean.known


def _may_hang(controller: ControllerSignals) -> bool:
    """Whether no reconcile ends, or one runs for longer than the API server lets any request take."""
    return controller.reconciles_per_second.value == 0.0 or controller.longest_running_seconds.at_least(STUCK_SECONDS)
