"""Accounts for one controller's busy time as a profiler does: the log shows what for, the metrics what in."""

from typing import Final

from advisor.delay.work import POD_CONTROLLER
from advisor.model.inputs.work import Purpose
from advisor.model.signals import ControllerSignals
from advisor.model.worker_time import PollLoad, TimeShare, WorkerTime
from advisor.signals.metrics.time_budget import bound_places
from advisor.signals.operator_signals import ControllerWork, OperatorSignals

_WHOLE_LOG_SHARE: Final = 0.9
"""Share of a controller's reconciles that a log without gaps has; those at a window's edges may be missing."""
_MIN_POLLS: Final = 20
"""Fewer polls give no reliable mean time. Assumed."""


def account_for(controller: ControllerSignals, signals: OperatorSignals) -> WorkerTime | None:
    """Return where a controller's time went; None if it was idle, or its workers are not known."""
    busy_seconds, workers = controller.busy_worker_seconds.value, controller.max_concurrent_reconciles.value
    if not busy_seconds or not workers:
        return None
    work = signals.work.get(controller.controller, ControllerWork())
    calling_seconds = _bound_calling_seconds(controller, work, signals)
    pod_seconds, update_seconds = _price_writes(controller, signals)
    return WorkerTime(
        controller=controller.controller,
        workers=workers,
        busy_workers=round(min(workers, busy_seconds / signals.window.seconds), 3),
        purposes=_list_purposes(work, busy_seconds),
        places=bound_places(busy_seconds, calling_seconds, signals.client, signals.process, signals.window),
        polls=_measure_polls(controller, work, signals, work.running_peak),
        pod_seconds=pod_seconds,
        update_seconds=update_seconds,
    )


def list_poll_loads(signals: OperatorSignals) -> tuple[PollLoad, ...]:
    """Return the load of the objects that run at the end of a window."""
    loads = (
        _measure_polls(controller, work, signals, work.running_count)
        for controller in signals.controllers
        if (work := signals.work.get(controller.controller)) is not None
    )
    return tuple(filter(None, loads))


def _price_writes(controller: ControllerSignals, signals: OperatorSignals) -> tuple[float | None, float | None]:
    """Return the worker-seconds of a new Pod and of a status update; None for what the data does not show.

    All of the controller's time that updates do not explain counts for its Pods. So the price of a Pod includes its
    share of the Services, of the waits in the client limiter, and of reconciles that write nothing.
    """
    pod_count = signals.demand.pods_created.value
    if controller.controller != POD_CONTROLLER or not pod_count:
        return None, None
    busy_seconds = controller.busy_worker_seconds.or_else(0.0)
    updates = next((verb for verb in signals.client.verbs if verb.verb == "PUT"), None)
    if updates is None or not (update_seconds := updates.request_seconds_mean.value):
        return round(busy_seconds / pod_count, 6), None
    # The updates of other controllers and of the lease are counted too, and must not leave the Pods without time.
    updating_seconds = update_seconds * updates.requests_per_second.or_else(0.0) * signals.window.seconds
    creating_seconds = max(busy_seconds - updating_seconds, min(busy_seconds, update_seconds * pod_count))
    return round(creating_seconds / pod_count, 6), round(update_seconds, 6)


def _list_purposes(work: ControllerWork, busy_seconds: float) -> tuple[TimeShare, ...]:
    """The log lacks the last write of each reconcile, and that time may belong to any purpose."""
    known = {purpose: work.seconds[purpose] for purpose in Purpose if work.seconds.get(purpose)}
    known.pop(Purpose.UNKNOWN, None)
    if not known:
        return ()
    whole = max(busy_seconds, sum(work.seconds.values()))
    unknown = max(0.0, 1.0 - sum(known.values()) / whole)
    shares = (
        TimeShare(purpose.value, round(seconds / whole, 3), round(seconds / whole + unknown, 3))
        for purpose, seconds in known.items()
    )
    return (*shares, TimeShare(Purpose.UNKNOWN.value, round(unknown, 3), round(unknown, 3)))


def _bound_calling_seconds(
    controller: ControllerSignals, work: ControllerWork, signals: OperatorSignals
) -> float | None:
    """Return the time in which a controller can have called other services; None if it never does."""
    name, profile = controller.controller, signals.profile
    if name in profile.known_callers and name not in profile.external_callers:
        return None
    has_whole_log = work.reconciles >= _WHOLE_LOG_SHARE * controller.reconciles.or_else(0.0) > 0.0
    if name != "rayjob" or not has_whole_log:
        return controller.busy_worker_seconds.value
    # A RayJob's dashboard is asked once the job runs, and before the line about its status (ray-project/kuberay,
    # ray-operator/controllers/ray/rayjob_controller.go).
    return sum(seconds for purpose, seconds in work.seconds.items() if purpose is not Purpose.CHANGES)


def _measure_polls(
    controller: ControllerSignals, work: ControllerWork, signals: OperatorSignals, running_count: int
) -> PollLoad | None:
    program, workers = signals.profile.program(controller.controller), controller.max_concurrent_reconciles.value
    if program is None or not program.requeue_seconds or not workers or not running_count:
        return None
    busy_seconds, client = controller.busy_worker_seconds.or_else(0.0), signals.client
    count, seconds = work.poll_count, work.seconds.get(Purpose.POLLS, 0.0)
    if not count:
        # Other reconciles take longer than a poll only by their API requests.
        count = controller.reconciles.or_else(0.0)
        seconds = busy_seconds - client.api_seconds.or_else(busy_seconds) - client.limiter_wait_seconds.or_else(0.0)
    if count < _MIN_POLLS or seconds <= 0.0:
        return None
    # A log may cover only a part of the window.
    coverage = min(1.0, work.reconciles / (controller.reconciles.value or work.reconciles)) if work.poll_count else 1.0
    return PollLoad(
        controller=controller.controller,
        running_count=running_count,
        poll_seconds=round(seconds / count, 6),
        pause_seconds=program.requeue_seconds,
        workers=workers,
        other_workers=round(max(0.0, busy_seconds - seconds / coverage) / signals.window.seconds, 3),
    )
