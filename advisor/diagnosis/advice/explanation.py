"""What a change of settings means: the part of each setting, the next limit, and the risk."""

from collections.abc import Callable, Sequence

from advisor.diagnosis import causes
from advisor.diagnosis.advice.capacity import SETTINGS, Load, Sizing
from advisor.diagnosis.case import Case
from advisor.knowledge.versions import find_qps_upgrade
from advisor.model.advice import Advice, Contribution, Direction, Prediction, Risk
from advisor.model.formatting import describe_quantity, format_value

API_SERVER_IS_LIMIT = "The API server is the limit: requests take longer the more of them are in flight."
_NEARLY_REACHED = 1.5
_MIN_LOSS_FACTOR = 1.05


def list_contributions(current: Sizing, chosen: Sizing, get_seconds: Callable[[Sizing], float]) -> list[Contribution]:
    """Return the outcome without each changed setting, the largest loss first; empty for a single change.

    A setting that was raised for another figure than the goal is left out.
    """
    changed = [name for name in SETTINGS if chosen.get(name) != current.get(name)]
    if len(changed) <= 1:
        return []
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
    return sorted(felt, key=lambda contribution: -contribution.without_seconds)


def describe_next_limit(load: Load, chosen: Sizing, highest: Sizing, server_writes_per_second: float | None) -> str:
    """Say what limits a load with the chosen settings; the writes are given if the API server is then fully used."""
    if server_writes_per_second is not None:
        writes = float(f"{server_writes_per_second:.2g}")
        return f"The API server limits next, if it handles about {writes:,.0f} writes a second of all clients."
    speedups = load.list_speedups(chosen)
    if speedups["qps"] < _NEARLY_REACHED * speedups["concurrency"] and highest.qps == load.current.qps:
        settings = load.case.signals.settings
        target = find_qps_upgrade(settings.version) if settings.is_kuberay else None
        until = "" if target is None else f" until you upgrade to KubeRay {target.series} or later"
        return f"QPS limits next: it stays at {chosen.qps:g}{until}."
    if load.controller in load.case.external_controllers and causes.external_bound(load.case):
        return "The time of calls to other services limits next: each one occupies a reconcile worker."
    if chosen.concurrency >= load.keys:
        return "The time of one reconcile limits next: all objects are reconciled at the same time."
    return "The API server or the number of reconcile workers limits next; only a measurement can show which."


def describe_risk(advice: Advice, case: Case, predictions: Sequence[Prediction]) -> Risk | None:
    """Return the risk of raised settings; None if none is raised."""
    raised = {name for name, knob in advice.knobs() if knob.moves and knob.direction is Direction.RAISE}
    if raised.isdisjoint(SETTINGS):
        return None
    dangers = ["the API server is close to its capacity"]
    if "concurrency" in raised and causes.external_bound(case):
        dangers.append("the services that reconciles call cannot answer several calls at the same time")
    summary = f"It may get worse if {', or if '.join(dangers)}."
    if "cpu_cores" in raised:
        summary += " The Pod may need more free CPU on its node."
    goal = next((prediction for prediction in predictions if prediction.quantity == advice.goal), None)
    figure = describe_quantity(advice.goal or "queue_wait_seconds_mean")
    now = "" if goal is None else f" (now {format_value(goal.now, 'seconds')})"
    return Risk(
        summary=summary,
        watch=f"the {figure}{now} and 429 responses",
        rollback={name: knob.current for name, knob in advice.knobs() if knob.moves and knob.current is not None},
    )
