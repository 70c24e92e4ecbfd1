"""States an advice as the standing recommendation: its status, its loads, and why it last changed."""

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from advisor.advice.changes import (
    HarmfulChange,
)
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.kept import is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.naming import describe_occurrence, format_time
from advisor.advice.loads.server_capacity import describe_capacity
from advisor.advice.results.choice import Choice, SizingMethod
from advisor.advice.results.curve import add_measured
from advisor.advice.values import (
    get_values,
    leaves_setting_open,
    list_moves,
    lowers_workers,
    select_open,
)
from advisor.model.advice import (
    KEPT_DAYS,
    Advice,
    HardLoad,
    Recommendation,
    RecommendationState,
    Status,
)
from advisor.model.inputs.change import format_changed

_WOULD_MISS: Final = "A forecast showed that a load which has come before would miss the objective."
_NEVER_MISSED: Final = "No load has missed the objective."


def make_recommendation(
    state: RecommendationState, advice: Advice, choice: Choice, needed: Mapping[str, float], inputs: AdviceInputs
) -> Recommendation:
    """Return the recommendation of the values that the loads need."""
    loads = tuple(_list_loads(choice, inputs))
    results = {load.meets_objective for load in loads}
    is_met = False if False in results else True if results == {True} else None
    if is_met and (
        state is RecommendationState.LATE or inputs.backlog is not None
    ):  # no kept load explains the present work
        is_met = None
    status = _get_status(state, advice, inputs, is_met=is_met)
    since, why = _explain(state, advice, inputs)
    unproven = (
        choice.delays.get(known.name)
        for known, load in zip(inputs.loads, loads, strict=True)
        if not load.meets_objective
    )
    conditions = ["" if delay is None or not delay.meets_objective else delay.condition for delay in unproven]
    return Recommendation(
        state=state,
        status=status,
        advice=advice,
        needed=dict(needed),
        since=since,
        why=why,
        objective=inputs.objective,
        meets_objective=None if status is Status.PENDING else is_met,
        headroom=choice.headroom,
        loads=loads,
        days=inputs.days,
        condition=conditions[0] if conditions and all(conditions) else "",
        is_provisional=state is RecommendationState.FIRST_STEP,
        has_backlog=inputs.backlog is not None and inputs.backlog.is_late,
        awaits_backlog=inputs.backlog is not None and inputs.backlog.awaits_effect,
        trial=inputs.trial,
        capacity=inputs.backlog_capacity,
        curve=choice.curve and add_measured(choice.curve, loads[choice.curve.load]),
        assumes=tuple(
            name
            for name, knob in advice.knobs()
            if name in ("qps", "cpu_cores") and knob.current is None and not knob.moves
        ),
    )


def recommend_going_back(advice: Advice, change: HarmfulChange, inputs: AdviceInputs) -> Recommendation:
    """Return the recommendation to undo a change. The old values are known to work, so it has no forecast."""
    return Recommendation(
        state=RecommendationState.GOING_BACK,
        status=Status.CHANGE,
        advice=advice,
        needed={**inputs.applied, **get_values(list_moves(advice))},
        since=inputs.findings.window.end,
        why=f"A change of settings did harm: {format_changed(change.settings)}.",
        objective=inputs.objective,
        loads=tuple(known.load for known in inputs.loads),
        trial=inputs.trial,
        capacity=inputs.backlog_capacity,
        days=inputs.days,
    )


def number_recommendation(new: Recommendation, previous: Recommendation | None, inputs: AdviceInputs) -> Recommendation:
    """Count a change of the recommendation, or else keep the time and the reason of the last one."""
    asks = bool(new.needed and list_moves(new.advice))
    if previous is None:
        return replace(new, revision=int(asks))
    is_withdrawn = not asks and bool(select_open(list_moves(previous.advice), inputs.present))
    turns_back = lowers_workers(new.advice) and not lowers_workers(previous.advice)
    asks_the_same = asks and bool(previous.needed) and list_moves(new.advice) == list_moves(previous.advice)
    needs_the_same = new.needed == previous.needed and not turns_back
    concerns_user = asks or is_withdrawn
    if asks_the_same or needs_the_same or not concerns_user:
        is_first_miss = previous.why == _NEVER_MISSED != new.why
        dated = new if is_first_miss or (previous.is_provisional and not new.is_provisional) else previous
        return replace(new, revision=previous.revision, since=dated.since, why=dated.why)
    now, revision = inputs.findings.window.end, previous.revision + 1
    if new.objective != previous.objective:
        return replace(new, revision=revision, since=now, why="The objective has changed.")
    if is_withdrawn:
        return replace(new, revision=revision, since=now, why=_explain_withdrawal(previous, inputs))
    is_harm = inputs.harmful is not None or lowers_workers(new.advice)
    is_predicted = not is_harm and not any(is_late_with(load, inputs.present) for load in new.loads)
    return replace(new, revision=revision, since=now, why=_WOULD_MISS if is_predicted else new.why)


def _list_loads(choice: Choice, inputs: AdviceInputs) -> Iterator[HardLoad]:
    """Yield the loads with their forecasts. Whether they meet the objective as things are is measured, if possible."""
    advised = get_values(list_moves(choice.advice))
    keeps_settings = not advised
    for known in inputs.loads:
        load, delay = known.load, choice.delays.get(known.name)
        if delay is not None:
            then_seconds = delay.now_seconds if keeps_settings else delay.seconds
            is_untried_cut = lowers_workers(choice.advice) and not is_served_with(load, inputs.present | advised)
            is_met = None if delay.meets_objective and (delay.condition or is_untried_cut) else delay.meets_objective
            load = replace(load, now_seconds=delay.now_seconds, then_seconds=then_seconds, meets_objective=is_met)
        if is_served_with(load, inputs.present) and not lowers_workers(choice.advice):
            load = replace(load, meets_objective=None if is_doubtful_with(load, inputs.present) else True)
        elif choice.method is SizingMethod.MEASURED and is_served_with(load, inputs.present | advised):
            load = replace(load, meets_objective=True)
        elif keeps_settings and is_late_with(load, inputs.present):
            load = replace(load, meets_objective=False)
        yield load


def _get_status(state: RecommendationState, advice: Advice, inputs: AdviceInputs, *, is_met: bool | None) -> Status:
    if advice.after_upgrade().changes_settings:
        return Status.CHANGE
    if any(knob.should_change for _, knob in advice.knobs()):
        return Status.PENDING
    if is_met is False:
        return Status.UNKNOWN if leaves_setting_open(advice) else Status.NEAREST
    is_open = not inputs.loads or any(is_doubtful_with(known.load, inputs.present) for known in inputs.loads)
    return (
        Status.UNKNOWN if is_open or inputs.findings.is_behind or state is RecommendationState.HELD else Status.SUFFICES
    )


def _explain(state: RecommendationState, advice: Advice, inputs: AdviceInputs) -> tuple[float, str]:
    """Return the Unix time and the reason from which a recommendation follows."""
    if inputs.capacity is not None and lowers_workers(advice):
        return inputs.capacity.time, f"A load has met the API server's capacity: {describe_capacity(inputs.capacity)}."
    if (backlog := inputs.backlog) is not None and not backlog.is_late:
        return inputs.findings.window.end, "Lasting work is rising, and has nearly filled the reconcile workers."
    if backlog is not None and state is RecommendationState.FIRST_STEP:
        return inputs.findings.window.end, f"A backlog from {format_time(backlog.since)} misses the objective."
    late = [known for known in inputs.loads if known.load.worst.is_late]
    if cause := max(late, key=lambda known: known.modelled.until, default=None):
        if cause.model.has_just_begun:  # its kind, size and delay are not known yet
            return cause.modelled.until, f"A backlog from {format_time(cause.modelled.since)} misses the objective."
        return cause.modelled.until, f"A load missed the objective: {describe_occurrence(cause.load, cause.modelled)}."
    if list_moves(advice) and not all(is_served_with(known.load, inputs.present) for known in inputs.loads):
        return inputs.findings.window.end, _WOULD_MISS
    return inputs.findings.window.start, _NEVER_MISSED


def _explain_withdrawal(previous: Recommendation, inputs: AdviceInputs) -> str:
    late = next((known.load for known in inputs.loads if known.load.worst.is_late), None)
    if late is None and previous.is_provisional:
        return "The last backlog does not show that the present settings are too low."
    if late is None:
        return f"No load has missed the objective for {KEPT_DAYS} days."
    if not is_served_with(late, inputs.present):
        return "No other values within the limits of the advice would gain noticeably."
    timely = [seen for seen in late.trials if not seen.is_late]
    return f"Lower settings have met the objective: {describe_occurrence(late, timely[-1])}."
