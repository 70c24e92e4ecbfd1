"""Measures a platform's usual object and what the operator spends on it. A few quiet minutes are enough.

No metric has the time of a Pod alone, but up to three figures include it: the time of all creations, the time of the
RayCluster controller's reconciles, and the wait of a new object for its Pods. Each may also include something else,
such as slow Events, resyncs or a queue. So the lowest counts.

Suppose that 220 creations took 25 s, that 70 of them were Pods, and that an update takes 50 ms. The other creations
then explain 7.5 s, and a Pod takes 250 ms.
"""

from collections.abc import Container, Iterator, Sequence
from statistics import fmean, median, mode
from typing import Final

from msgspec.structs import replace

from advisor.delay.work import POD_CONTROLLER
from advisor.knowledge import defaults
from advisor.model.advice import CREATIONS_PER_POD
from advisor.model.formatting import format_kind
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.readiness import ASSUMABLE, Costs
from advisor.model.signals import VerbSignals
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.work.account import list_poll_loads

_DEFAULTS: Final = Costs()
_NEW_OBJECTS: Final = (RequestKind.RAYJOB, RequestKind.RAYSERVICE, RequestKind.RAYCLUSTER)
_LEAST_CLUSTER_WRITES: Final = 3
"""Besides its Pods, a new RayCluster gets a Service, a first status, and the status that it is ready."""
_MIN_SECONDS: Final = 0.001
"""No request is quicker. A lower figure is an error of the subtraction."""
_MIN_CALLS_PER_SECOND: Final = 5.0
"""With fewer API requests and polls, much of the CPU time is that of an idle process."""


def measure_costs(signals: OperatorSignals, requests: Sequence[Request], unfinished: Container[Request]) -> Costs:
    """Return the costs in the window of ``signals``. Those that it does not show keep their defaults."""
    served = [request for request in requests if _has_got_pods(request) and request.turns[0][1] in signals.window]
    starts = [request for request in served if request.kind in _NEW_OBJECTS and request.category is Category.START]
    kind = mode(start.kind for start in starts) if starts else RequestKind.RAYCLUSTER
    usual = [start for start in starts if start.kind is kind]
    # If Pods run immediately, the turn for the status is a part of the first turn.
    pauses = [max(0.0, start.turns[-1][0] - start.turns[0][1]) for start in usual if start not in unfinished]
    polls = max(list_poll_loads(signals), key=lambda load: load.needed_workers, default=None)
    write_seconds = _measure_write_seconds(signals)
    pod_count = _count_pods(signals, served)
    pod_times = _list_pod_times(signals, starts, pod_count, write_seconds) if pod_count else ()
    figures = {
        "pod_seconds": min(pod_times, default=None),
        "write_seconds": write_seconds,
        "pod_start_seconds": median(pauses) if pauses else None,
        "poll_seconds": None if polls is None else polls.poll_seconds,
        "cpu_seconds": _measure_cpu_seconds(signals),
    }
    measured = {name: float(f"{max(_MIN_SECONDS, value):.3g}") for name, value in figures.items() if value is not None}
    if usual:
        measured["pod_count"] = round(fmean(start.pod_count for start in usual))
    costs = replace(
        _DEFAULTS,
        kind=format_kind(kind.value),
        assumed=tuple(name for name in ASSUMABLE if name not in measured),
        measured_pods=pod_count if "pod_seconds" in measured else 0,
        **measured,
    )
    if polls is not None:
        costs = replace(costs, polled_kind=format_kind(polls.controller), running_count=polls.running_count)
    # A Pod passes all that any other write does.
    if write_seconds is None:
        return replace(costs, write_seconds=min(costs.write_seconds, costs.pod_seconds))
    return replace(costs, pod_seconds=max(costs.write_seconds, costs.pod_seconds))


def _has_got_pods(request: Request) -> bool:
    is_complete = bool(request.turns) and not request.is_cancelled and request.held_since is None
    return is_complete and request.pod_count > 0 and request.category is not Category.CLEANUP


def _get_verb(signals: OperatorSignals, name: str) -> VerbSignals | None:
    return next((verb for verb in signals.client.verbs if verb.verb == name), None)


def _measure_write_seconds(signals: OperatorSignals) -> float | None:
    """Return the time of an update. KubeRay before 1.7 does not time its requests, but its objects may show it."""
    updates = _get_verb(signals, "PUT")
    timed_seconds = None if updates is None else updates.api_seconds_mean.value
    return timed_seconds or signals.client.update_seconds_median.value


def _count_pods(signals: OperatorSignals, served: Sequence[Request]) -> int:
    """Return the Pods that were created. From metrics alone, all creations are taken to be for default clusters."""
    counted = signals.demand.pods_created.value
    if counted is not None or served:
        return max(round(counted or 0.0), sum(request.pod_count for request in served))
    creation_count = signals.client.post_requests_per_second.or_else(0.0) * signals.window.seconds
    creations_per_cluster = CREATIONS_PER_POD * (_DEFAULTS.pod_count + 1)  # with its Service
    return round(creation_count / creations_per_cluster) * _DEFAULTS.pod_count


def _list_pod_times(
    signals: OperatorSignals, starts: Sequence[Request], pod_count: int, write_seconds: float | None
) -> Iterator[float]:
    """Yield the upper bounds that the data gives for the time of a Pod."""
    other_seconds = write_seconds or 0.0
    creations = _get_verb(signals, "POST")
    if creations is not None and (mean_seconds := creations.api_seconds_mean.value):
        count = max(pod_count, creations.requests_per_second.or_else(0.0) * signals.window.seconds)
        yield other_seconds + (mean_seconds - other_seconds) * count / pod_count
    controller = signals.controller(POD_CONTROLLER)
    if controller is not None and (busy_seconds := controller.busy_worker_seconds.value):
        yield (busy_seconds - _LEAST_CLUSTER_WRITES * len(starts) * other_seconds) / pod_count
    seen_whole = [start for start in starts if not start.is_lower_bound]
    if seen_whole:
        yield median(_time_pod(start, other_seconds) for start in seen_whole)


def _time_pod(start: Request, write_seconds: float) -> float:
    """Return a start's wait for each Pod. Before those come its Service, and an owner's three writes."""
    since, until = start.turns[0]
    write_count = 1 if start.kind is RequestKind.RAYCLUSTER else 4
    return (until - since - write_count * write_seconds) / start.pod_count


def _measure_cpu_seconds(signals: OperatorSignals) -> float | None:
    """Return the CPU time of one API request or dashboard call; None if the operator was too idle to show it."""
    calls_per_second = signals.client.requests_per_second.or_else(0.0)
    for kind, call_count in defaults.CALLS_PER_POLL.items():
        if (controller := signals.controller(kind.lower())) is not None:
            calls_per_second += call_count * controller.reconciles_per_second.or_else(0.0)
    cores = signals.process.cpu_cores.value
    return cores / calls_per_second if cores and calls_per_second >= _MIN_CALLS_PER_SECOND else None
