"""A case: the figures of one episode, and what follows from them for several rules.

An episode is a stretch of time in which the operator starts up, works under load, or is quiet. Each controller of the
operator has its own workers, and its own queue of keys. A key is the namespace and name of an object to reconcile.

A queued key waits for one of two things. If all workers are busy, the key is in the backlog, and another worker would
help. If a worker is still reconciling the same key, the key is blocked, and no number of workers would help.

Suppose that an episode lasts 100 s, and a controller's only worker is busy throughout. On average 21 keys are queued,
of which 20 are in the backlog. Then `backlog_key_seconds` is 2,000, `blocked_key_seconds` is 100, `busy_seconds` is
100, and `operator_seconds` is their sum, 2,200. If the mean wait of a key reaches `thresholds.wait_target_seconds`, the
`harm` is critical. Waits for the operator's start are an exception, which `Case.harm_of` describes.

The figures come from one of two kinds of input:

- Samples are the operator's metrics over time, from a Prometheus, the watcher or a recording.
- Facts are single figures without a course over time. Somebody has written them into a facts file, or they are the
  totals of an excerpt: saved scrapes of the metrics, or a piece of the log. For facts, `Case.scrapes` is None.

Any figure can be unknown. `Signal.at_least` and `Signal.below` are then both False, so ``not signal.below(1.0)`` means
"at least 1, or unknown". A name such as `thresholds.idle_workers` is a field of `Thresholds`, which users can change.
"""

import math
from dataclasses import dataclass
from functools import cached_property

from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity, get_highest_severity
from advisor.model.handover import StartKind
from advisor.model.signal import Quality, Signal
from advisor.model.signals import ApiServerSignals, ControllerSignals, Episode, EpisodeKind, KeyLoad
from advisor.signals.laws import Ranges, derive_ranges
from advisor.signals.operator_signals import OperatorSignals, ProbeFigures

STUCK_SECONDS = 600.0
"""A reconcile that has run for this long is taken to hang, if no reconcile of its controller is known to end. If some
do end, the limit is `STUCK_RUNS` times their mean duration instead (`causes.count_unfinished_workers`). In either case,
a reconcile that keeps creating or deleting objects does not hang. The value is assumed: no client is set to wait so
long for an answer.

A controller with such a long reconcile is also taken to call other services, unless the advisor knows whether that
controller does."""
_MAX_ROLLOUT_SECONDS = 120.0
"""After a rollout, the new operator process reconciles every existing object once, so objects queue. If that start-up
takes no longer than this, and the operator does not restart in it, its waits do not count as harm. If it takes longer,
it is judged like any other episode. The value is assumed."""
MANY_RESTARTS = 3.0
"""An operator with at least this many restarts in the observed time counts as one that keeps restarting. For its
warning about restarts without a known cause, the rule ``operator-fails`` counts only the last hour of the data. The
alert KubeRayOperatorRestartsOften uses the same number. A container that keeps exiting reaches it within two
minutes."""
_FEW_OBJECTS = 10.0
"""Fewer objects than this, of all kinds together, are too few to overload the operator, whatever its settings are. A
count of 0 means that the number is unknown, and so is not few. The queue of one controller can count as short only if
it has fewer keys than this. The value is assumed."""


@dataclass(frozen=True)
class Case:
    """The input of every rule: the figures of one episode, which is a stretch of time with one kind of load.

    Attributes:
        signals: The figures of the episode.
        whole: The figures of the entire observation, of which the episode is a part.
        episode: The time of the episode, and its kind: start-up, load or quiet.
        scrapes: How often the metrics were read in the entire observation. It is None for facts, that is, for single
            figures from a facts file, from saved scrapes or from a log.
        thresholds: The limits at which findings are reported.
        is_operator_hidden: Whether Ray objects were observed, but none of the operator's Pod, metrics and log.
        probes: The figures of each kill loop in the entire observation, and of the quiet operator at its end.
    """

    signals: OperatorSignals
    whole: OperatorSignals
    episode: Episode
    scrapes: int | None
    thresholds: Thresholds
    is_operator_hidden: bool = False
    probes: tuple[ProbeFigures, ...] = ()

    @property
    def too_few_scrapes(self) -> bool:
        """Whether there are fewer scrapes than `thresholds.fewest_scrapes`, so that rates and means are unreliable.

        False for facts, such as the figures of a facts file, which have no number of scrapes.
        """
        return self.scrapes is not None and self.scrapes < self.thresholds.fewest_scrapes

    @cached_property
    def ranges(self) -> Ranges:
        """The range in which each quantity certainly lies, by the name of the quantity.

        A quantity that was not measured gets its range from other figures, through laws such as Little's. If no law
        applies either, its range is unbounded.
        """
        ranges, _ = derive_ranges(self.signals)
        return ranges

    @cached_property
    def is_standby(self) -> bool:
        """Whether this replica was the leader for less than half of the episode, and reconciled nothing.

        False if the figures do not say whether it was the leader. An unknown number of reconciles counts as none.
        """
        leading_share = self.signals.process.leader
        return leading_share.below(0.5) and self.reconciles <= 0.0

    @property
    def keeps_restarting(self) -> bool:
        """Whether the operator restarted `MANY_RESTARTS` times in the entire observation, not only in this episode.

        That is more often than rollouts and drains of its node explain. False if the restarts are unknown.
        """
        return self.whole.process.restarts.at_least(MANY_RESTARTS)

    @property
    def is_excerpt(self) -> bool:
        """Whether the figures are totals that were counted in saved scrapes or in a log. Such totals show no peaks.

        False for metrics that were sampled over time, and for a facts file that somebody wrote.
        """
        return any(controller.counted_reconciles.known for controller in self.signals.controllers)

    def is_known_controller(self, controller: ControllerSignals) -> bool:
        """Whether the advisor knows which API requests this controller's reconciles make.

        It knows that for KubeRay's controllers, and for no controller of another operator.
        """
        return self.signals.profile.program(controller.controller) is not None

    def count_reconciles(self, controller: ControllerSignals) -> float | None:
        """Return how many reconciles of a controller were really counted, in samples, saved scrapes or a log.

        A count of 0 is returned as 0. Return None if the input has no such count. That is so for a facts file: it
        states only a rate, and its number of reconciles is that rate times an hour which nobody has observed.
        """
        if self.scrapes is None:
            return controller.counted_reconciles.value
        return controller.reconciles.value

    def count_objects(self, controller: ControllerSignals) -> float | None:
        """Return how many objects a controller has, or None if that is unknown.

        If the figures have no entry for the controller's own kind, the objects of all kinds together stand in for it.
        The result is None if that sum is 0, or if the entry exists but its value is unknown.
        """
        objects = self.signals.demand.objects
        if controller.controller in objects:
            return objects[controller.controller].value
        return self.all_objects or None

    @property
    def all_objects(self) -> float:
        """The number of objects of all kinds together; 0 if no count is known."""
        return sum(count.or_else(0.0) for count in self.signals.demand.objects.values())

    @cached_property
    def unserved(self) -> tuple[ControllerSignals, ...]:
        """The controllers that have queued keys, but whose workers have not started a single reconcile.

        At least one key must be queued on average in this episode, and the queue must not be known to be empty at its
        end. The reconciles are looked for in the entire observation, so a controller that works in another episode is
        not listed.
        """
        return tuple(filter(self._is_unserved, self.signals.controllers))

    def _is_unserved(self, controller: ControllerSignals) -> bool:
        has_waiting_keys = controller.depth_mean.at_least(1.0) and not controller.depth_end.below(1.0)
        # A single reconcile in any episode shows that the workers have started, so look at the entire observation.
        over_all_episodes = self.whole.controller(controller.controller) or controller
        return has_waiting_keys and _has_never_run(over_all_episodes)

    @cached_property
    def served(self) -> tuple[ControllerSignals, ...]:
        """All controllers, including idle ones, except those whose keys wait for workers that have never started.

        Only in these controllers can a long queue mean that the workers are too busy.
        """
        unserved_names = {controller.controller for controller in self.unserved}
        return tuple(
            controller for controller in self.signals.controllers if controller.controller not in unserved_names
        )

    @property
    def is_usual_rollout(self) -> bool:
        """Whether the episode is the start-up after a rollout, within `_MAX_ROLLOUT_SECONDS` and with no restart since.

        A new process reconciles every existing object once, so waits are to be expected in such an episode.
        """
        handovers = self.signals.handovers
        has_restarted = bool(handovers) and handovers[-1].kind is StartKind.RESTART
        is_startup = self.episode.kind is EpisodeKind.STARTUP
        return is_startup and self.is_near_rollout(_MAX_ROLLOUT_SECONDS) and not has_restarted

    def is_near_rollout(self, seconds: float) -> bool:
        """Whether all of the episode lies within some seconds of a start with other settings."""
        rollouts = (handover for handover in self.signals.handovers if handover.kind is StartKind.ROLLOUT)
        return any(rollout.is_near(self.signals.window, seconds) for rollout in rollouts)

    @cached_property
    def longest_waiting(self) -> ControllerSignals | None:
        """The controller with the largest sum of queue waits; None if no key is known to have waited.

        Controllers whose workers have never started are left out.
        """
        with_waits = [controller for controller in self.served if controller.waiting_key_seconds.or_else(0.0) > 0.0]
        return max(with_waits, key=lambda controller: controller.waiting_key_seconds.or_else(0.0), default=None)

    @cached_property
    def backlog_key_seconds(self) -> float:
        """How long keys waited for a free worker, added up over all keys and controllers; 0 if unknown.

        For example, 20 keys that wait for 100 s give 2,000. A controller counts with at most the sum of its queue
        waits, and with 0 if that sum or its backlog is unknown. Controllers whose workers have never started are left
        out.
        """
        seconds = self.signals.window.seconds
        return sum(
            min(controller.waiting_key_seconds.or_else(0.0), controller.backlog_mean.or_else(0.0) * seconds)
            for controller in self.served
        )

    @cached_property
    def blocked_key_seconds(self) -> float:
        """How long keys waited for the end of their own running reconcile, added up over all keys and controllers.

        This is all time in the queue that the backlog, the keys which wait for a free worker, does not explain. So if a
        controller's backlog is unknown, all its queue waits count here.
        """
        seconds = self.signals.window.seconds
        return sum(
            max(0.0, controller.waiting_key_seconds.or_else(0.0) - controller.backlog_mean.or_else(0.0) * seconds)
            for controller in self.signals.controllers
        )

    @cached_property
    def busy_seconds(self) -> float:
        """How long workers were busy, added up over all workers of all controllers. Unknown times count as 0."""
        return sum(controller.busy_worker_seconds.or_else(0.0) for controller in self.signals.controllers)

    @property
    def worker_bound_seconds(self) -> float:
        """The time that quicker reconciles would shorten: the workers' busy time, plus keys' waits for a worker."""
        return self.backlog_key_seconds + self.busy_seconds

    @cached_property
    def busy_workers(self) -> float:
        """How many workers were busy on average, in all controllers together; 0 if unknown."""
        return self.busy_seconds / self.signals.window.seconds

    @cached_property
    def holding_server(self) -> ApiServerSignals | None:
        """The API server's own figures, if its writes can be what the operator's workers wait for.

        Those figures cover the writes of all clients. A worker has at most one API request in flight. So the API server
        can hold `thresholds.api_share` of the busy workers only if as many writes are in flight. The result is None if
        fewer are in flight, if a write takes less than `thresholds.usual_write_seconds`, or if the API server's metrics
        were not read. It is also None if the number of writes in flight is unknown. An unknown time of a write is no
        obstacle.
        """
        server = self.signals.api_server
        if server is None:
            return None
        if server.write_seconds_mean.below(self.thresholds.usual_write_seconds):
            return None  # if many quick writes are in flight, they come from other clients
        can_hold_most_workers = server.writes_in_flight.at_least(self.thresholds.api_share * self.busy_workers)
        return server if can_hold_most_workers else None

    @property
    def has_slow_untimed_writes(self) -> bool:
        """Whether writes are not timed, and the workers' busy time implies `thresholds.slow_write_seconds` for each.

        Such a write may wait at the API server or in the operator's own rate limiter; the busy time does not say which.
        """
        client = self.signals.client
        if client.write_api_seconds_mean.known:
            return False
        return client.inferred_write_seconds_mean.at_least(self.thresholds.slow_write_seconds)

    @property
    def has_fairness_queue(self) -> bool:
        """Whether the mean wait in the queues of API Priority and Fairness reaches `thresholds.usual_write_seconds`.

        The wait is that of the operator's priority level. False if the API server's metrics were not read.
        """
        server = self.signals.api_server
        return server is not None and server.fairness_wait_seconds_mean.at_least(self.thresholds.usual_write_seconds)

    @property
    def queueing_seconds(self) -> Signal:
        """How much longer an API request takes while many are in flight than while few are.

        The operator's own metrics are preferred. If they lack the figure, the API server's metrics give it, provided
        that the workers wait for the API server (`holding_server`). Otherwise the signal is unknown.
        """
        by_client = self.signals.client.queueing_seconds_mean
        server = self.holding_server
        if by_client.known or server is None:
            return by_client
        return server.queueing_seconds_mean

    @property
    def update_seconds(self) -> Signal:
        """How long the API server takes for an update, such as that of a status.

        The time that follows from the timestamps of objects is preferred. Without it, the API server's metrics give the
        figure, provided that the workers wait for the API server (`holding_server`). Otherwise the signal is unknown.
        """
        by_objects = self.signals.client.update_seconds_median
        server = self.holding_server
        if by_objects.known or server is None:
            return by_objects
        return server.update_seconds_mean

    @cached_property
    def idle(self) -> bool:
        """Whether fewer than `thresholds.idle_workers` workers in all are busy on average, and no key waits for one.

        False if the busy workers are unknown for every controller, or for any controller that has keys.
        """
        controllers = self.signals.controllers
        if not any(controller.busy_workers_mean.known for controller in controllers):
            return False
        # `busy_workers` counts an unknown figure as 0. Without this check, one quiet controller that is measured would
        # make the operator look idle while another controller works hard.
        if any(map(_has_unmeasured_work, controllers)):
            return False
        return self.busy_workers < self.thresholds.idle_workers and not self.backlogged

    @cached_property
    def backlogged(self) -> bool:
        """Whether keys of any controller waited for a free worker at some time in the episode."""
        return any(self.has_backlog(controller) for controller in self.signals.controllers)

    @property
    def waiting_peak(self) -> float:
        """The most keys of one controller that waited for a free worker at the same time; 0 if unknown."""
        return max((controller.backlog_peak.or_else(0.0) for controller in self.signals.controllers), default=0.0)

    def has_backlog(self, controller: ControllerSignals) -> bool:
        """Whether at least one key of a controller waited, at some time, because all its workers were busy.

        If that was not measured, it is assumed when keys waited `thresholds.wait_warning_seconds` or more on average
        and the workers were at least `thresholds.target_utilisation` busy. False for a controller whose workers have
        never started.
        """
        if controller in self.unserved:
            return False
        if controller.backlog_peak.known:
            return controller.backlog_peak.at_least(1.0)
        # A long wait alone is not enough, because a key also waits while its own previous reconcile still runs.
        is_wait_long = controller.queue_wait_seconds_mean.at_least(self.thresholds.wait_warning_seconds)
        return is_wait_long and controller.utilisation.at_least(self.thresholds.target_utilisation)

    @cached_property
    def operator_seconds(self) -> float:
        """All time that keys spent in the operator: their queue waits plus the workers' busy time, added up."""
        waiting_seconds = sum(controller.waiting_key_seconds.or_else(0.0) for controller in self.signals.controllers)
        return waiting_seconds + self.busy_seconds

    @cached_property
    def lost_seconds(self) -> float:
        """The time that was lost in the episode, by which episodes are compared.

        It is the larger of two sums: the time that keys spent in the operator, queued or being reconciled, and the
        time for which RayClusters were not ready.
        """
        return max(self.operator_seconds, self.signals.demand.unready_cluster_seconds.or_else(0.0))

    @cached_property
    def harm(self) -> Severity:
        """The highest severity that the queue wait of any controller has (see `harm_of`); info without controllers."""
        return get_highest_severity(map(self.harm_of, self.signals.controllers))

    @property
    def effect(self) -> Severity:
        """The severity for a finding whose cause is proven. Usually it is the severity of the queue waits, `harm`.

        If the waits are unknown and the operator is not idle, keys may wait without any figure showing it. The result
        is then at least a warning.
        """
        may_wait_unseen = not self.waiting_is_known and not self.idle
        if self.harm is Severity.INFO and may_wait_unseen:
            return Severity.WARNING
        return self.harm

    def harm_of(self, controller: ControllerSignals) -> Severity:
        """Return how severe the queue wait of one controller is.

        A mean wait of `thresholds.wait_target_seconds` or more is critical. A mean wait of
        `thresholds.wait_warning_seconds` or more is a warning, and so is a single wait of
        `thresholds.wait_target_seconds`. A lasting backlog whose wait is unknown is a warning too. A backlog is lasting
        if the episode takes at least `thresholds.wait_target_seconds`, and at least one key waits for a worker on
        average, or at the peak if the mean is unknown. Anything else is only information.

        Waits for the operator's start are always only information, however long they are, because no setting shortens
        them. They are the waits in the start-up after a rollout, if that takes at most `_MAX_ROLLOUT_SECONDS` and has
        no restart, and the waits for workers that had not started.
        """
        is_wait_for_start = self.is_usual_rollout or controller in self.unserved or self.waited_for_start(controller)
        if is_wait_for_start:
            return Severity.INFO

        thresholds = self.thresholds
        backlog = controller.backlog_mean if controller.backlog_mean.known else controller.backlog_peak
        has_lasting_backlog = backlog.at_least(1.0) and self.signals.window.seconds >= thresholds.wait_target_seconds
        if has_lasting_backlog and self.has_unmeasured_queue(controller):
            return Severity.WARNING

        mean_seconds = controller.queue_wait_seconds_mean.or_else(0.0)
        oldest_seconds = controller.oldest_wait_seconds_peak.or_else(0.0)
        if mean_seconds >= thresholds.wait_target_seconds:
            return Severity.CRITICAL
        if mean_seconds >= thresholds.wait_warning_seconds or oldest_seconds >= thresholds.wait_target_seconds:
            return Severity.WARNING
        return Severity.INFO

    def has_unmeasured_queue(self, controller: ControllerSignals) -> bool:
        """Whether keys of a controller are queued, and no figure says how long they wait.

        The metrics count a key's wait only when a worker takes the key. Samples over minutes see most waits end, so
        their mean wait is trusted. A saved scrape does not: after 8 waits of 0.8 s, 100 keys may still be queued. So in
        saved scrapes, a mean wait below `thresholds.wait_warning_seconds` is trusted only if the queue is short too. A
        short queue has fewer than `_FEW_OBJECTS` keys, which the workers soon finish.

        False unless the mean length of the queue, or the mean or the peak of the backlog, is known to be at least 1.
        """
        queue_lengths = (controller.depth_mean, controller.backlog_mean, controller.backlog_peak)
        if not any(length.at_least(1.0) for length in queue_lengths):
            return False
        mean_wait = controller.queue_wait_seconds_mean
        if not mean_wait.known:
            return True
        if self.signals.saved_metrics is None or mean_wait.at_least(self.thresholds.wait_warning_seconds):
            return False
        return not self._is_queue_short(controller)

    def _is_queue_short(self, controller: ControllerSignals) -> bool:
        """Whether fewer than `_FEW_OBJECTS` keys are queued, and all are done within `thresholds.wait_target_seconds`.

        The number of keys is the peak of the queue, or its mean if the peak is unknown. If the number of workers is
        unknown, one worker is assumed. False if the duration of a reconcile is unknown.
        """
        key_count = max(controller.depth_mean.or_else(0.0), controller.depth_peak.or_else(0.0))
        workers = controller.max_concurrent_reconciles.or_else(1.0)
        drain_seconds = key_count * controller.work_seconds_mean.or_else(math.inf) / workers
        return key_count < _FEW_OBJECTS and drain_seconds < self.thresholds.wait_target_seconds

    def waited_for_start(self, controller: ControllerSignals) -> bool:
        """Whether the waits of a controller were for the start of the workers, and not for busy workers.

        Suppose that the queue is empty now, all 10 reconciles so far took 1 s together, and the mean wait was 15 s. No
        key can have waited that long behind those reconciles, so the keys were queued before the workers started. So
        the result is True if the mean wait is longer than all reconciles together.

        False unless the queue is known to be empty. Also False unless the duration and the number of all reconciles of
        the process are known: from saved scrapes, from a log, or from an episode that begins with its handover.
        """
        begins_with_process = any(handover.is_idle_at(self.signals.window.start) for handover in self.signals.handovers)
        reconcile_count = (controller.reconciles if begins_with_process else controller.counted_reconciles).value
        work_seconds = controller.work_seconds_mean.value
        is_queue_empty = controller.depth_mean.below(1.0)
        if not reconcile_count or work_seconds is None or not is_queue_empty:
            return False
        return controller.queue_wait_seconds_mean.or_else(0.0) > reconcile_count * work_seconds

    def cannot_queue(self, controller: ControllerSignals) -> bool:
        """Whether a controller has so few objects that they cannot wait noticeably for each other.

        That is so if there is a worker for each object, or if the workers can reconcile all objects in less than
        `thresholds.wait_warning_seconds`. For example, 2 workers need 0.4 s for 8 objects of 0.1 s each. An unknown
        number of workers counts as one. If the duration of a reconcile is unknown, only a worker for each object gives
        True. False if the number of objects is unknown or 0.
        """
        stated_key_count = controller.distinct_keys.or_else(0.0) if self.scrapes is None else 0.0
        objects = self.signals.demand.objects.get(controller.controller)
        object_count = 0.0 if objects is None else objects.or_else(0.0)
        key_count = max(stated_key_count, object_count)
        if not key_count:
            return False

        # In the worst case, all keys are queued at the same time, and the last key waits for all the others.
        keys_per_worker = key_count / controller.max_concurrent_reconciles.or_else(1.0)
        if keys_per_worker <= 1.0:
            return True
        work_seconds = controller.work_seconds_mean.value
        return work_seconds is not None and keys_per_worker * work_seconds < self.thresholds.wait_warning_seconds

    @cached_property
    def shows_delay(self) -> bool:
        """Whether any figure suggests that the operator delays its objects.

        One of these is enough: a queue wait is worth a warning (`harm`), keys wait for a free worker, a batch of
        objects takes `thresholds.wait_target_seconds` or more, a controller's workers are at least
        `thresholds.target_utilisation` busy, or keys are queued for an unknown time. The last two do not count for a
        controller whose workers have never started.
        """
        has_waiting_keys = self.harm is not Severity.INFO or self.backlogged
        is_batch_slow = self.signals.demand.drain_seconds.at_least(self.thresholds.wait_target_seconds)
        return has_waiting_keys or is_batch_slow or any(map(self._may_be_overloaded, self.served))

    def _may_be_overloaded(self, controller: ControllerSignals) -> bool:
        is_mostly_busy = controller.utilisation.at_least(self.thresholds.target_utilisation)
        return is_mostly_busy or self.has_unmeasured_queue(controller)

    @cached_property
    def seems_idle(self) -> bool:
        """Whether the workers are measured to be idle, or the input is saved scrapes or a log that show no delay.

        `idle` says what counts as idle, and `shows_delay` what counts as a delay. Long reconciles of such an operator
        hold nobody up, so the rules do not take them for a sign of a cause.
        """
        return self.idle or (self.is_excerpt and not self.shows_delay)

    @cached_property
    def may_be_loaded(self) -> bool:
        """Whether the operator may have much to do: it neither seems idle nor has fewer than `_FEW_OBJECTS` objects.

        The objects of all kinds and those of a stated batch are counted together, and a count of 0 means unknown. The
        result is True if nothing is known about the load.
        """
        object_count = self.all_objects + self.signals.demand.items_in_burst.or_else(0.0)
        has_few_objects = 0.0 < object_count < _FEW_OBJECTS  # 0 means unknown
        return not self.seems_idle and not has_few_objects

    @property
    def waiting_is_short(self) -> bool:
        """Whether the queue waits of all controllers are known, and none of them is worth a warning."""
        return self.waiting_is_known and self.harm is Severity.INFO

    @cached_property
    def waiting_is_known(self) -> bool:
        """Whether, for every controller, the figures give the queue wait or show that no key can have waited long.

        No key can have waited long if the controller had nothing to do, or if its reconciles take less than
        `thresholds.wait_warning_seconds` and its objects are few (`cannot_queue`): each has a worker, or all are
        reconciled in less than that time. False if the figures have no controller at all.
        """
        controllers = self.signals.controllers
        return bool(controllers) and all(map(self._is_wait_known, controllers))

    def _is_wait_known(self, controller: ControllerSignals) -> bool:
        if self.has_unmeasured_queue(controller) and not controller.backlog_peak.known:
            # Keys are queued, but no figure says for how long, or whether they wait for a worker or for their own
            # running reconcile. `harm_of` cannot judge such a queue, so it counts as known only if it is short: fewer
            # than 10 keys, for which the workers need less than 5 s.
            return self._is_queue_short(controller)
        if controller.waiting_key_seconds.known or self._can_trust_mean_wait(controller):
            return True
        if controller.adds_per_second.value == 0.0:
            return True
        # A controller without reconciles had nothing to do. But if the input has no queue metrics at all, its workers
        # may instead never have started, while its keys wait unseen.
        if controller.reconciles.value == 0.0 and self._has_queue_metrics:
            return True
        # Even the only key of a controller waits for its own previous reconcile, so reconciles have to be quick too.
        is_reconcile_quick = controller.work_seconds_mean.below(self.thresholds.wait_warning_seconds)
        return is_reconcile_quick and self.cannot_queue(controller)

    def _can_trust_mean_wait(self, controller: ControllerSignals) -> bool:
        """Whether the mean queue wait is known, and can stand for the keys that are still queued.

        Saved scrapes that lack ``workqueue_depth`` do not show whether many keys are still queued. Their mean wait is
        trusted only if it is `thresholds.wait_warning_seconds` or more, which shows a delay in any case.
        """
        mean_wait = controller.queue_wait_seconds_mean
        saved_metrics = self.signals.saved_metrics
        if saved_metrics is not None and "workqueue_depth" not in saved_metrics.names:
            return mean_wait.at_least(self.thresholds.wait_warning_seconds)
        return mean_wait.known

    @property
    def _has_queue_metrics(self) -> bool:
        return any(
            controller.depth_mean.known or controller.adds_per_second.known or controller.queue_wait_seconds_mean.known
            for controller in self.signals.controllers
        )

    @property
    def has_external_timeouts(self) -> bool:
        """Whether any calls to services other than the API server are known to time out."""
        return self.signals.external.timeouts_per_second.or_else(0.0) > 0.0

    @cached_property
    def external_controllers(self) -> tuple[ControllerSignals, ...]:
        """The controllers that call services other than the API server, such as Ray's dashboard.

        If the advisor's profile of the operator says whether a controller makes such calls, the profile decides. Any
        other controller is included if the figures have a time or timeouts of such calls, or if its reconciles may
        hang. They may hang if one has run for `STUCK_SECONDS`, or if none has ended, which is also true of a controller
        that is merely idle.
        """
        return tuple(filter(self._makes_external_calls, self.signals.controllers))

    def _makes_external_calls(self, controller: ControllerSignals) -> bool:
        profile = self.signals.profile
        if controller.controller in profile.known_callers:
            return controller.controller in profile.external_callers
        has_figures_of_calls = self.signals.external.call_seconds_mean.known or self.has_external_timeouts
        return has_figures_of_calls or _may_hang(controller)

    @cached_property
    def hottest(self) -> KeyLoad | None:
        """The key whose reconciles took the most time; None if the input has no figures by key, as without a log."""
        return self.signals.keys[0] if self.signals.keys else None

    @cached_property
    def reconciles(self) -> float:
        """The number of reconciles in the episode, of all controllers together; 0 if unknown."""
        return sum(controller.reconciles.or_else(0.0) for controller in self.signals.controllers)

    @cached_property
    def errors(self) -> float | None:
        """The number of reconciles that returned an error, including write conflicts.

        It is the sum over the controllers for which it is known, and None if it is known for none.
        """
        rates = [
            controller.errors_per_second.or_else(0.0)
            for controller in self.signals.controllers
            if self._has_error_rate(controller)
        ]
        if not rates:
            return None
        return sum(rates) * self.signals.window.seconds

    def _has_error_rate(self, controller: ControllerSignals) -> bool:
        """Whether a controller's errors a second are known. In facts, their share of the reconciles must be too."""
        if self.scrapes is None and not controller.error_ratio.known:
            return False
        return controller.errors_per_second.known

    @cached_property
    def conflicts(self) -> float:
        """The number of write conflicts in the episode; 0 if unknown.

        The log's count is preferred. Without a log, it is the number of PUT and PATCH requests that got a 409.
        """
        from_log = self.signals.log.conflicts
        from_client = self.signals.client.conflicts_per_second.or_else(0.0) * self.signals.window.seconds
        return from_log.or_else(from_client)

    @property
    def has_uncounted_conflicts(self) -> bool:
        """Whether conflicts reach `thresholds.conflict_ratio` of the updates, but their number a second is unknown.

        That rate is needed to subtract the conflicts from the failed reconciles, which may therefore look too many.
        """
        client = self.signals.client
        return client.conflict_ratio.at_least(self.thresholds.conflict_ratio) and not client.conflicts_per_second.known

    @cached_property
    def true_errors(self) -> float | None:
        """The number of reconciles that really failed; None if the number of errors is unknown.

        Two harmless kinds of error are subtracted, as far as they were counted: write conflicts, and the errors that
        KubeRay returns only to get the object queued again. The result is never below 0.
        """
        if self.errors is None:
            return None
        return max(0.0, self.errors - self.conflicts - self.signals.log.control_flow_errors.or_else(0.0))

    @cached_property
    def failed_ratio(self) -> float | None:
        """The share of the reconciles that failed, from 0 to 1; 0 if there was no reconcile, and None if unknown.

        If errors and reconciles can be counted, harmless errors such as write conflicts are left out (`true_errors`).
        Otherwise the share is estimated from the error ratios of the controllers, which include harmless errors. It is
        their mean, weighted by the reconciles that saved scrapes or a log have counted. Without such counts, it is the
        highest ratio of any controller, or the share of calls that another service refused if that is higher.
        """
        controllers = self.signals.controllers
        if not controllers:
            return None
        if all(controller.reconciles.value == 0.0 for controller in controllers):
            return 0.0
        if self.true_errors is not None and self.reconciles:
            return self.true_errors / self.reconciles

        # Saved scrapes may have no rates. But they have each controller's total of reconciles, to weigh its ratio with.
        counts_and_ratios = []
        for controller in controllers:
            count = controller.counted_reconciles.value
            ratio = controller.error_ratio.value
            if count and ratio is not None:
                counts_and_ratios.append((count, ratio))
        if counts_and_ratios:
            failed_count = sum(count * ratio for count, ratio in counts_and_ratios)
            return failed_count / sum(count for count, _ in counts_and_ratios)

        # Without totals, take the highest known ratio: of any controller, or of the calls that another service refused.
        ratios = (*(controller.error_ratio for controller in controllers), self.signals.external.refused_ratio)
        return max((signal.value for signal in ratios if signal.value is not None), default=None)

    @property
    def failures(self) -> str:
        """A phrase for a report that says how many reconciles failed, or that this is not known.

        Samples give counts, as in "3 of 200 reconciles failed", or "no reconcile ended". The count includes harmless
        errors, and the phrase then goes on as in ", 2 of them conflicts or requeues". Facts give a share, as in "2% of
        the reconciles failed". If conflicts were subtracted from that share, "without a conflict" follows.
        """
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
        """Whether the operator's log or its metrics give the number of write conflicts."""
        return self.signals.log.conflicts.known or self.signals.client.conflicts_per_second.known

    @property
    def conflicts_text(self) -> str:
        """A phrase for a report that says how many writes were refused with 409, or that this is not known.

        Samples give a count, as in "7 conflicts". Facts give a share: "12% of the updates had a conflict". Samples that
        lack the count give the share too. Without a share either, the phrase is "conflicts are not known".
        """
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
    harmless_errors = errors - true_errors
    if harmless_errors:
        text += f", {harmless_errors} of them conflicts or requeues"
    return text


def _has_never_run(controller: ControllerSignals) -> bool:
    """Whether no reconcile of a controller has ended, and a measurement shows that none is running either.

    An estimate of the busy workers does not count. It would be 0 only because no reconcile has ended, and that is also
    the case while the first reconcile hangs. False if the rate of reconciles is unknown, or if there is no such
    measurement.
    """
    signs_of_work = (controller.busy_workers_mean, controller.active_workers_peak, controller.longest_running_seconds)
    known_signs = [signal for signal in signs_of_work if signal.known]
    measured_values = [signal.value for signal in known_signs if signal.quality is not Quality.ESTIMATED]
    is_nothing_running = bool(measured_values) and not any(measured_values)
    return controller.reconciles_per_second.value == 0.0 and is_nothing_running


def _has_unmeasured_work(controller: ControllerSignals) -> bool:
    """Whether a controller queues or reconciles keys, but no figure says how busy its workers are."""
    signs_of_keys = (controller.reconciles_per_second, controller.adds_per_second, controller.depth_mean)
    has_keys = any(sign.or_else(0.0) > 0.0 for sign in signs_of_keys)
    return has_keys and not controller.busy_workers_mean.known


def _may_hang(controller: ControllerSignals) -> bool:
    """Whether no reconcile of a controller has ended, or one reconcile has been running for `STUCK_SECONDS` or more."""
    return controller.reconciles_per_second.value == 0.0 or controller.longest_running_seconds.at_least(STUCK_SECONDS)
