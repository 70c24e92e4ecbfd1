"""The last word on a recommendation: what measured changes make of it, and whether it has changed."""

from msgspec.structs import replace

from advisor.analysis.comparing.rollback import is_only_reduction, list_numbers, rank_value
from advisor.analysis.standing.values import get_values, list_moves, select_open
from advisor.model.advice import Direction, Recommendation, Status
from advisor.model.inputs.change import format_changed
from advisor.model.report import Report


def publish(proposed: Report, revised: Report, previous: Recommendation | None) -> Report:
    """Return the report to publish, in which advice and recommendation agree.

    Args:
        proposed: with the recommendation that the loads give.
        revised: the same after what changes of settings have shown, such as the advice to go back.
        previous: the recommendation that was published last.
    """
    recommendation = proposed.recommendation
    if recommendation is None:
        return revised
    if _undoes_change(recommendation, revised, previous):
        revised = replace(revised, advice=proposed.advice, predictions=proposed.predictions)
    elif list_moves(revised.advice) != list_moves(proposed.advice) or revised.change is not None:
        recommendation = _overrule(recommendation, revised)
    return replace(revised, recommendation=_number(replace(recommendation, advice=revised.advice), previous))


def _undoes_change(recommendation: Recommendation, revised: Report, previous: Recommendation | None) -> bool:
    """Whether what has stood since before a harmful change raises a setting that it lowered, and so need not move.

    Values that were chosen after the change rest on a forecast alone, whereas the old ones are known to work.
    """
    if revised.change is None or previous is None:
        return False
    if previous.needed != recommendation.needed or recommendation.since > revised.change.time:
        return False
    changed = revised.change.settings
    lowered = {name for name, before, after in list_numbers(changed) if rank_value(after) < rank_value(before)}
    raised = {name for name, knob in list_moves(recommendation.advice).items() if knob.direction is Direction.RAISE}
    return is_only_reduction(changed) and not lowered.isdisjoint(raised)


def _overrule(recommendation: Recommendation, revised: Report) -> Recommendation:
    """Return a recommendation with the revised values, for which there is no forecast."""
    why = "An earlier change in this direction made requests wait longer."
    if revised.change is not None:
        why = f"A change of settings did harm: {format_changed(revised.change.settings)}."
    pending = list_moves(recommendation.advice)
    applied = {name: value for name, value in recommendation.needed.items() if name not in pending}
    return replace(
        recommendation,
        status=Status.CHANGE if revised.advice.patches else Status.NEAREST,
        needed=applied | get_values(list_moves(revised.advice)),
        since=revised.data_until,
        why=why,
        meets_objective=None,
        headroom=None,
        loads=tuple(replace(load, then_seconds=None, meets_objective=None) for load in recommendation.loads),
    )


def _number(recommendation: Recommendation, previous: Recommendation | None) -> Recommendation:
    """Count a change of the recommendation, or else keep the time and the reason of the last one."""
    asks = bool(list_moves(recommendation.advice))
    if previous is None:
        return replace(recommendation, revision=int(asks))
    values = {name: knob.current for name, knob in recommendation.advice.knobs() if knob.current is not None}
    is_withdrawn = not asks and bool(select_open(list_moves(previous.advice), values))
    if recommendation.needed != previous.needed and (asks or is_withdrawn):
        return replace(recommendation, revision=previous.revision + 1)
    return replace(recommendation, revision=previous.revision, since=previous.since, why=previous.why)
