"""Cases: one episode with the derived figures that several rules need."""

import math
from dataclasses import dataclass
from functools import cached_property

from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity, get_highest_severity
from advisor.model.signal import Quality, Signal
from advisor.model.signals import ApiServerSignals, ControllerSignals, Episode, EpisodeKind, KeyLoad
from advisor.signals.laws import Ranges, derive_ranges
from advisor.signals.operator_signals import OperatorSignals

STUCK_SECONDS = 600.0
"""A reconcile this long may never end. Assumed: no client is set to wait ten minutes for an answer."""
_ROLLOUT_SECONDS = 120.0
"""How long the initial list after a rollout may take before its waits count as harm. Assumed."""
MANY_RESTARTS = 3.0
"""As in the alert KubeRayOperatorRestartsOften; a container that keeps exiting has as many within two minutes."""
_FEW_OBJECTS = 10.0
"""Fewer objects than this are no load for any setting. Assumed."""


@dataclass(frozen=True)
class Case:
    """One episode to diagnose; ``whole`` has the signals of the entire observation."""

    signals: OperatorSignals
    whole: OperatorSignals
    episode: Episode
    scrapes: int | None  # scrapes of the whole observation; None for figures from a facts file
    thresholds: Thresholds
    is_operator_hidden: bool = False  # Ray objects were observed, but not its Pod, metrics or log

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
        is_mostly_follower = self.signals.process.leader.below(0.5)  # the share of the time in which it led
        return is_mostly_follower and self.reconciles <= 0.0

    @property
    def keeps_restarting(self) -> bool:
        """Whether the operator restarted more often than rollouts and drains of its node explain."""
        return self.whole.process.restarts.at_least(MANY_RESTARTS)

    @property
    def is_excerpt(self) -> bool:
        """Whether the figures are totals of saved scrapes or of a log, which show no peaks."""
        return any(controller.counted_reconciles.known for controller in self.signals.controllers)

    def is_known_controller(self, controller: ControllerSignals) -> bool:
        """Whether the operator's profile describes what this controller does."""
        return self.signals.profile.program(controller.controller) is not None

    def count_reconciles(self, controller: ControllerSignals) -> float | None:
        """Return the reconciles that were really counted; None for facts, whose hour is only nominal."""
        if self.scrapes is None:
            return controller.counted_reconciles.value
        return controller.reconciles.value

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
        return tuple(filter(self._is_unserved, self.signals.controllers))

    def _is_unserved(self, controller: ControllerSignals) -> bool:
        keys_still_wait = controller.depth_mean.at_least(1.0) and not controller.depth_end.below(1.0)
        # One reconcile in any episode shows that its workers have started.
        over_all_episodes = self.whole.controller(controller.controller) or controller
        return keys_still_wait and _never_ran(over_all_episodes)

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
        # A worker has at most one request in flight.
        holds_most_workers = server.writes_in_flight.at_least(limits.api_share * self.busy_workers)
        return server if holds_most_workers else None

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

    @property
    def waiting_peak(self) -> float:
        """The most keys that waited for a worker at the same time."""
        return max((controller.backlog_peak.or_else(0.0) for controller in self.signals.controllers), default=0.0)

    def has_backlog(self, controller: ControllerSignals) -> bool:
        """Whether keys of a controller waited for a worker, measured or by long waits and busy workers."""
        limits, backlog = self.thresholds, controller.backlog_peak
        if controller in self.unserved:
            return False
        if backlog.known:
            return backlog.at_least(1.0)
        # A long wait alone is not enough: a key also waits for its own running reconcile.
        is_wait_long = controller.queue_wait_seconds_mean.at_least(limits.wait_warning_seconds)
        return is_wait_long and controller.utilisation.at_least(limits.target_utilisation)

    @cached_property
    def operator_seconds(self) -> float:
        """Time of waiting keys and busy workers."""
        waiting_seconds = sum(controller.waiting_key_seconds.or_else(0.0) for controller in self.signals.controllers)
        return waiting_seconds + self.busy_seconds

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
        # These waits are for a start, which no setting shortens.
        if self.is_usual_rollout or controller in self.unserved or self.waited_for_start(controller):
            return Severity.INFO

        limits = self.thresholds
        backlog = controller.backlog_mean if controller.backlog_mean.known else controller.backlog_peak
        has_lasting_backlog = backlog.at_least(1.0) and self.signals.window.seconds >= limits.wait_target_seconds
        if has_lasting_backlog and self.has_unmeasured_queue(controller):
            return Severity.WARNING

        mean_seconds = controller.queue_wait_seconds_mean.or_else(0.0)
        oldest_seconds = controller.oldest_wait_seconds_peak.or_else(0.0)
        if mean_seconds >= limits.wait_target_seconds:
            return Severity.CRITICAL
        if mean_seconds >= limits.wait_warning_seconds or oldest_seconds >= limits.wait_target_seconds:
            return Severity.WARNING
        return Severity.INFO

    def has_unmeasured_queue(self, controller: ControllerSignals) -> bool:
        """Whether keys are queued, and no figure says how long they wait.

        A key's wait is counted only when a worker takes the key. Samples over minutes see most waits end, but a saved
        scrape does not: after 8 waits of 0.8 s, 100 keys may still be queued. So a short mean in saved scrapes stands
        for the queued keys only if the queue is short too.
        """
        queued = (controller.depth_mean, controller.backlog_mean, controller.backlog_peak)
        if not any(keys.at_least(1.0) for keys in queued):
            return False
        wait = controller.queue_wait_seconds_mean
        if not wait.known:
            return True
        if self.signals.saved_metrics is None or wait.at_least(self.thresholds.wait_warning_seconds):
            return False
        return not self._is_queue_short(controller)

    def _is_queue_short(self, controller: ControllerSignals) -> bool:
        """Whether few keys are queued, and the last of them is taken in time; unknown workers count as one."""
        keys = max(controller.depth_mean.or_else(0.0), controller.depth_peak.or_else(0.0))
        workers = controller.max_concurrent_reconciles.or_else(1.0)
        drain_seconds = keys * controller.work_seconds_mean.or_else(math.inf) / workers
        return keys < _FEW_OBJECTS and drain_seconds < self.thresholds.wait_target_seconds

    @staticmethod
    def waited_for_start(controller: ControllerSignals) -> bool:
        """Whether a queue is empty now and its keys waited longer than all reconciles took: for the workers' start."""
        count, work = controller.counted_reconciles.value, controller.work_seconds_mean.value
        if not count or work is None or not controller.depth_mean.below(1.0):
            return False
        return controller.queue_wait_seconds_mean.or_else(0.0) > count * work

    def cannot_queue(self, controller: ControllerSignals) -> bool:
        """Whether a controller's keys are too few to wait noticeably for each other."""
        stated_keys = controller.distinct_keys.or_else(0.0) if self.scrapes is None else 0.0
        own_objects = self.signals.demand.objects.get(controller.controller)
        keys = max(stated_keys, 0.0 if own_objects is None else own_objects.or_else(0.0))
        if not keys:
            return False

        # At worst all keys come at the same time, and the last waits for all rounds of the workers.
        rounds = keys / controller.max_concurrent_reconciles.or_else(1.0)
        if rounds <= 1.0:
            return True
        work_seconds = controller.work_seconds_mean.value
        return work_seconds is not None and rounds * work_seconds < self.thresholds.wait_warning_seconds

    @cached_property
    def shows_delay(self) -> bool:
        """Whether a figure shows that keys wait, that workers are mostly busy, or that a batch takes long."""
        keys_wait = self.harm is not Severity.INFO or self.backlogged
        is_batch_slow = self.signals.demand.drain_seconds.at_least(self.thresholds.wait_target_seconds)
        return keys_wait or is_batch_slow or any(map(self._looks_overloaded, self.served))

    def _looks_overloaded(self, controller: ControllerSignals) -> bool:
        is_mostly_busy = controller.utilisation.at_least(self.thresholds.target_utilisation)
        return is_mostly_busy or self.has_unmeasured_queue(controller)

    @cached_property
    def seems_idle(self) -> bool:
        """Whether workers are idle, or saved scrapes show no delay: a long reconcile then points to no cause."""
        return self.idle or (self.is_excerpt and not self.shows_delay)

    @cached_property
    def may_be_loaded(self) -> bool:
        """Whether no figure shows that the operator has little to do: idle workers, or a handful of objects."""
        objects = self.all_objects + self.signals.demand.items_in_burst.or_else(0.0)
        has_few_objects = 0.0 < objects < _FEW_OBJECTS  # 0 means unknown
        return not self.seems_idle and not has_few_objects

    @property
    def waiting_is_short(self) -> bool:
        """Whether keys are known to wait only briefly."""
        return self.waiting_is_known and self.harm is Severity.INFO

    @cached_property
    def waiting_is_known(self) -> bool:
        """Whether the queue wait of every controller is known, or it had no keys that could wait."""
        controllers = self.signals.controllers
        return bool(controllers) and all(map(self._is_wait_known, controllers))

    def _is_wait_known(self, controller: ControllerSignals) -> bool:
        if self.has_unmeasured_queue(controller) and not controller.backlog_peak.known:
            # Without the backlog, `harm_of` cannot tell waits for a worker from those for a key's own reconcile.
            return self._is_queue_short(controller)
        if controller.waiting_key_seconds.known or self._is_mean_wait_enough(controller):
            return True
        if controller.adds_per_second.value == 0.0:
            return True
        # Without any series of a queue, no reconcile may also mean that the workers never started.
        if controller.reconciles.value == 0.0 and self._sees_queues:
            return True
        # A key can still wait for its own reconcile, so that has to be quick too.
        is_quick = controller.work_seconds_mean.below(self.thresholds.wait_warning_seconds)
        return is_quick and self.cannot_queue(controller)

    def _is_mean_wait_enough(self, controller: ControllerSignals) -> bool:
        """Whether the mean wait is known. In saved scrapes, a short one also needs the depth of the queue."""
        wait, saved = controller.queue_wait_seconds_mean, self.signals.saved_metrics
        if saved is not None and "workqueue_depth" not in saved.names:
            return wait.at_least(self.thresholds.wait_warning_seconds)
        return wait.known

    @property
    def _sees_queues(self) -> bool:
        return any(
            controller.depth_mean.known or controller.adds_per_second.known or controller.queue_wait_seconds_mean.known
            for controller in self.signals.controllers
        )

    @property
    def has_external_timeouts(self) -> bool:
        """Whether calls to other services time out."""
        return self.signals.external.timeouts_per_second.or_else(0.0) > 0.0

    @cached_property
    def external_controllers(self) -> tuple[ControllerSignals, ...]:
        """Controllers that call other services: by the profile, or else by a sign of such calls."""
        return tuple(filter(self._calls_outside, self.signals.controllers))

    def _calls_outside(self, controller: ControllerSignals) -> bool:
        profile = self.signals.profile
        if controller.controller in profile.known_callers:
            return controller.controller in profile.external_callers
        are_calls_seen = self.signals.external.call_seconds_mean.known or self.has_external_timeouts
        return are_calls_seen or _may_hang(controller)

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
        rates = [
            controller.errors_per_second.or_else(0.0)
            for controller in self.signals.controllers
            if controller.errors_per_second.known and (self.scrapes is not None or controller.error_ratio.known)
        ]
        if not rates:
            return None
        return sum(rates) * self.signals.window.seconds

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
        """Share of failed reconciles, from the best figures that there are; None if unknown."""
        controllers = self.signals.controllers
        if not controllers:
            return None
        if all(controller.reconciles.value == 0.0 for controller in controllers):
            return 0.0
        if self.true_errors is not None and self.reconciles:
            return self.true_errors / self.reconciles

        # Saved scrapes have no rates, but their totals can weigh each controller's ratio.
        counted = [
            (count, controller.error_ratio.or_else(0.0))
            for controller in controllers
            if (count := controller.counted_reconciles.value) and controller.error_ratio.known
        ]
        if counted:
            return sum(count * ratio for count, ratio in counted) / sum(count for count, _ in counted)

        # Without weights, the worst ratio stands for all.
        ratios = (*(controller.error_ratio for controller in controllers), self.signals.external.refused_ratio)
        return max((ratio.value for ratio in ratios if ratio.value is not None), default=None)

    @property
    def failures(self) -> str:
        """Text of how many reconciles failed, for a check."""
        if self.scrapes is not None and self.errors is not None and self.true_errors is not None:
            return _describe_counted_failures(round(self.errors), round(self.true_errors), round(self.reconciles))
        is_ratio_known = any(controller.error_ratio.known for controller in self.signals.controllers)
        if not is_ratio_known or self.failed_ratio is None:
            return "how many reconciles fail is not known"
        if self.conflicts and self.reconciles:
            return f"{self.failed_ratio:.0%} of the reconciles failed without a conflict"
        return f"{self.failed_ratio:.0%} of the reconciles failed"

    @property
    def are_conflicts_counted(self) -> bool:
        """Whether the log or the client's series give the number of conflicts."""
        return self.signals.log.conflicts.known or self.signals.client.conflicts_per_second.known

    @property
    def conflicts_text(self) -> str:
        """Text of how many writes were refused with 409, for a check."""
        if self.scrapes is not None and self.are_conflicts_counted:
            count = round(self.conflicts)
            return "1 conflict" if count == 1 else f"{count} conflicts"
        ratio = self.signals.client.conflict_ratio.value
        if ratio is None:
            return "conflicts are not known"
        return f"{ratio:.0%} of the updates had a conflict"


def _describe_counted_failures(errors: int, true_errors: int, reconciles: int) -> str:
    if not reconciles:
        return "no reconcile ended"
    text = f"{errors} of {reconciles} reconciles failed"
    if harmless := errors - true_errors:
        text += f", {harmless} of them conflicts or requeues"
    return text


def _never_ran(controller: ControllerSignals) -> bool:
    """Whether no reconcile ended, and it is measured that none runs."""
    running = (controller.busy_workers_mean, controller.active_workers_peak, controller.longest_running_seconds)
    # An estimate would only repeat that no reconcile ended, which is also so when one hangs.
    measured = [signal.value for signal in running if signal.known and signal.quality is not Quality.ESTIMATED]
    none_runs = bool(measured) and not any(measured)
    return controller.reconciles_per_second.value == 0.0 and none_runs


def _works_unmeasured(controller: ControllerSignals) -> bool:
    """Whether a controller is seen to have keys, but not how busy they keep its workers."""
    signs = (controller.reconciles_per_second, controller.adds_per_second, controller.depth_mean)
    has_keys = any(sign.or_else(0.0) > 0.0 for sign in signs)
    return has_keys and not controller.busy_workers_mean.known


def _may_hang(controller: ControllerSignals) -> bool:
    """Whether no reconcile ends, or one has run for so long that it may never end."""
    return controller.reconciles_per_second.value == 0.0 or controller.longest_running_seconds.at_least(STUCK_SECONDS)
