"""What a change of settings means: the reason and the part of each setting, the next limit, and the risk."""

import math
from collections.abc import Callable, Sequence

from advisor.advice.loads.capacity import Queue
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.search import SETTINGS, Sizing
from advisor.diagnosis import causes
from advisor.model.advice import (
    Advice,
    Capacity,
    Contribution,
    Direction,
    KnobAdvice,
    Prediction,
    Risk,
    keep_setting,
    raise_setting,
)
from advisor.model.formatting import describe_quantity, format_kind, format_value

API_SERVER_IS_LIMIT = "The API server is the limit: API requests take longer the more of them are in flight."
_NO_LIMIT = -1.0
"""The value of a limit that is turned off, as in KubeRay's `--qps`. Only stated candidates include it."""
_NEARLY_REACHED = 1.5
_MIN_LOSS_FACTOR = 1.05
_ATTRIBUTES = {"cpu_cores": "cpu_limit_cores", "memory_bytes": "memory_limit_bytes"}
"""The names in `Settings` that differ from those in `Advice`."""


def make_knob(name: str, ruling: Ruling, load: Load, chosen: Sizing, target: Target) -> KnobAdvice:
    """Return the advice on one setting with its reason."""
    current: float | None = getattr(target.settings, _ATTRIBUTES.get(name, name)).value
    if name in SETTINGS and chosen.get(name) != Sizing.from_settings(target.settings).get(name):
        value = chosen.get(name) if chosen.get(name) < math.inf else _NO_LIMIT
        return raise_setting(current, value, _explain_increase(name, ruling, load, chosen, current))
    if ruling.effect is Effect.UNKNOWN:
        return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=ruling.reason)
    if name == "concurrency" and ruling.may_help and load.can_size:
        if (advice := _explain_unsized_workers(ruling, load, target)) is not None:
            return advice
    elif ruling.effect is not Effect.NEEDED:
        return keep_setting(current, ruling.reason)
    elif current is None:
        remedy = "add the operator's arguments (--args)" if target.profile.qps.flag else "state it as a fact"
        return raise_setting(None, None, f"{ruling.reason}, but QPS is in no metric; {remedy}")
    if name == "concurrency":
        return keep_setting(current, "more reconcile workers would hardly shorten the wait")
    return keep_setting(current, f"a higher value would gain little with {count_workers(chosen)}")


def _explain_increase(name: str, ruling: Ruling, load: Load, chosen: Sizing, current: float | None) -> str:
    workers, is_short = count_workers(chosen), ruling.effect is Effect.NEEDED
    if name == "concurrency":
        main = next((queue for queue in load.queues if queue.is_short), None)
        if ruling.is_untried:
            return "all reconcile workers wait for slow writes; only a step shows whether more of them overlap"
        if not load.can_size:
            return "requests of a burst wait for each other"
        if main is None or main.wait_seconds_mean is None:
            return "the load keeps the reconcile workers nearly always busy"
        return f"{format_kind(main.controller)}s wait {format_value(main.wait_seconds_mean, 'seconds')} on average"
    if name == "qps":
        at_present = "" if current is None else f" at {current:g}"
        return f"{'API requests' if is_short else f'{workers} would'} wait in the client limiter{at_present}"
    if is_short:
        return f"{ruling.reason}; sized for {workers}"
    need = f"{workers} need{'s' if chosen.concurrency == 1 else ''}"
    if current is None:
        return f"{need} this much; the present limit is not known, so leave it if it is higher"
    return f"{need} more CPU than the limit allows"


def _explain_unsized_workers(ruling: Ruling, load: Load, target: Target) -> KnobAdvice | None:
    """Return the advice on workers for which the search had nothing to go by; None if it had."""
    current = target.settings.concurrency.value
    is_behind_unknown_limit = load.rulings.qps.effect is Effect.NEEDED and not target.settings.qps.known
    if ruling.effect is not Effect.NEEDED:
        is_sized = any(queue.is_short for queue in load.queues) and not is_behind_unknown_limit
        return None if is_sized else keep_setting(current, ruling.reason)
    if current is None:
        return raise_setting(None, None, f"{ruling.reason}, but their number is not known")
    if not load.queues:
        reason = "objects wait, but the busy time of the reconcile workers is not known"
        return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=reason)
    if not causes.flag_reaches(target, controller := load.queues[0].controller):
        return keep_setting(current, f"the flag does not reach {controller} in this release")
    if is_behind_unknown_limit:
        return keep_setting(current, "more reconcile workers would wait in the client limiter as well")
    if not (load.queues[0].is_short or load.queues[0].steady_speedup):
        return keep_setting(current, f"{controller} has enough reconcile workers for its load")
    return None


def count_workers(sizing: Sizing) -> str:
    """Name the workers of some settings, as in "4 reconcile workers"."""
    if sizing.concurrency == math.inf:
        return "the present reconcile workers"
    return f"{sizing.concurrency:g} reconcile worker{'' if sizing.concurrency == 1 else 's'}"


def list_contributions(
    current: Sizing, chosen: Sizing, get_seconds: Callable[[Sizing], float]
) -> tuple[Contribution, ...]:
    """Return the outcome without each changed setting, the largest loss first; empty for a single change.

    A setting that was raised for another figure than the goal is left out, and so is one of unknown present value.
    """
    changed = [name for name in SETTINGS if chosen.get(name) != current.get(name) != math.inf]
    if len(changed) <= 1:
        return ()
    with_seconds = get_seconds(chosen)
    contributions = (
        Contribution(
            setting=name,
            with_seconds=with_seconds,
            without_seconds=max(with_seconds, get_seconds(chosen.with_value(name, current.get(name)))),
        )
        for name in changed
    )
    felt = (part for part in contributions if part.without_seconds > _MIN_LOSS_FACTOR * part.with_seconds)
    return tuple(sorted(felt, key=lambda contribution: -contribution.without_seconds))


def describe_next_limit(
    queue: Queue, load: Load, chosen: Sizing, target: Target, server_writes_per_second: float | None
) -> str:
    """Say what limits a load with the chosen settings; "" if the data does not single out one limit.

    The writes are given if the API server is then fully used.
    """
    if server_writes_per_second is not None:
        return f"The next bottleneck is the API server, at about {server_writes_per_second:,.0f} writes/s in all."
    speedups, release = queue.list_speedups(chosen), find_qps_release(target.settings)
    is_fixed = chosen.qps == target.settings.qps.value and (release is not None or not load.rulings.qps.may_help)
    if is_fixed and speedups["qps"] < _NEARLY_REACHED * speedups["concurrency"]:
        stays = f"The next bottleneck is QPS, which stays at {chosen.qps:g}"
        if release is None:
            return f"{stays}: {load.rulings.qps.reason}."
        return f"{stays} until you upgrade to KubeRay {release.series} or later."
    if queue.waits_for_calls:
        return "The next bottleneck is the latency of other services: each call occupies a reconcile worker."
    if chosen.concurrency >= (queue.keys or math.inf):
        return "The next bottleneck is the duration of one reconcile: every object has a worker."
    return ""


def describe_full_server(capacity: Capacity) -> str:
    """Say that a measured capacity limits a load, and what would raise it."""
    return (
        f"The limit is the API server's capacity of about {capacity.after.per_second:,.0f} creations a second. "
        "To go faster, give its admission webhooks, the operator's priority level or the server more capacity first."
    )


def describe_risk(advice: Advice, load: Load, predictions: Sequence[Prediction]) -> Risk | None:
    """Return the risk of raised settings; None if none is raised."""
    raised = {name for name, knob in advice.knobs() if knob.moves and knob.direction is Direction.RAISE}
    if raised.isdisjoint(SETTINGS):
        return None
    dangers = ["the API server or an admission webhook is close to its capacity"]
    if "concurrency" in raised and any(queue.waits_for_calls for queue in load.queues):
        dangers.append("the services that reconciles call cannot answer several calls at the same time")
    summary = f"Delays may grow if {', or if '.join(dangers)}."
    if "cpu_cores" in raised and advice.cpu_cores.current is None:
        summary += " The present CPU limit is not known: leave it if it is higher."
    elif "cpu_cores" in raised:
        summary += " The Pod may need more free CPU on its node."
    goal = next((prediction for prediction in predictions if prediction.quantity == advice.goal), None)
    figure = describe_quantity(advice.goal or "queue_wait_seconds_mean")
    unchanged = "" if goal is None else f" ({format_value(goal.now, 'seconds')} expected without the change)"
    return Risk(
        summary=summary,
        watch=f"the {figure}{unchanged}, webhook timeouts and 429 responses",
        rollback={name: knob.current for name, knob in advice.knobs() if knob.moves and knob.current is not None},
    )
