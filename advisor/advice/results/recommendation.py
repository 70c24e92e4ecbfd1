"""Makes the `Recommendation` that is published: the advice with its status, its loads, and when and why it changed.

The caller has already found the `RecommendationState`, which says where the recommendation stands between a late load
and the result of a step. This module derives the `Status` from that state and from the advice. The status is the
coarser summary that programs read: change, suffices, nearest, pending or unknown.

Each analysis makes a new recommendation, but the user should hear only of one that asks for something new, or withdraws
what was needed. So a recommendation has a `revision`, with the time (`since`) and the reason (`why`) of its last
change. `assign_revision` has the rules. For example:

    Monday      all loads are in time with 2 workers   revision 0   suffices   No load has missed the objective.
    Tuesday     a burst is late, and 8 are needed      revision 1   change     A load missed the objective: ...
    Wednesday   the user has set 8 workers             revision 1   suffices   (Tuesday's time and reason)
    Thursday    a larger burst needs 16                revision 2   change     A load missed the objective: ...
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.kept import KeptLoad, is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.naming import describe_occurrence, format_time
from advisor.advice.results.choice import Choice, SizingMethod
from advisor.advice.results.curve import add_measured
from advisor.advice.results.maximum_wording import add_exceeded_maxima
from advisor.advice.results.pod_forecast import forecast_pods
from advisor.advice.server.capacity import describe_capacity
from advisor.advice.values import (
    get_values,
    leaves_setting_open,
    list_moves,
    lowers_workers,
    select_unapplied,
)
from advisor.model.advice import (
    KEPT_DAYS,
    Advice,
    HardLoad,
    MemoryKill,
    Recommendation,
    RecommendationState,
    SlowProbe,
    Status,
)
from advisor.model.inputs.change import format_changed
from advisor.model.readiness import Readiness
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_WOULD_MISS: Final = "A forecast showed that a load which has come before would miss the objective."
_KILLED_BY_PROBE: Final = "The operator was killed again and again while /metrics was too slow for its liveness probe."
_NEAR_PROBE_TIMEOUT: Final = "The page /metrics has become nearly too slow for the operator's liveness probe."
_NEVER_MISSED: Final = "No load has missed the objective."
"""The reason of a recommendation for which `_find_origin` finds no event, such as a late load or a backlog.
`_keep_revision` recognises this text in the stored previous recommendation, so new wording would not match the reports
that are stored already."""


class Proposal(NamedTuple):
    """The values that have won the decision, with the state to which they lead."""

    state: RecommendationState
    advice: Advice
    choice: Choice  # it has forecasts only if they are for the values of `advice`
    readiness: Readiness | None = None
    preparation: Advice | None = None
    joined_offer: SettingValues | None = None  # see `Recommendation.joined_offer`


class _Danger(NamedTuple):
    """A limit that is too low for the operator to stay alive. A further kill at that limit is the same danger."""

    setting: SettingName
    limit: float | None  # in the setting's unit; None if it is unknown
    has_killed: bool


def make_recommendation(proposal: Proposal, needed: SettingValues, inputs: AdviceInputs) -> Recommendation:
    """Return the recommendation of one analysis, with its status, its loads and their forecasts.

    `needed` are the values that the loads were found to need, whether or not the operator has them already. The result
    always has revision 0; `assign_revision` compares it with the previous recommendation afterwards.
    """
    state, advice, choice = proposal.state, proposal.advice, proposal.choice
    if state is RecommendationState.GOING_BACK:  # the earlier values are known to work, so nothing is forecast
        loads = tuple(kept.load for kept in inputs.loads)
        meets_objective = None
        assumes: tuple[str, ...] = ()
    else:
        loads = tuple(_add_forecast(kept, choice, inputs) for kept in inputs.loads)
        meets_objective = _judge_all_loads(loads, state, inputs)
        assumes = _list_assumed_settings(advice)
    status = _get_status(state, advice, inputs, meets_objective=meets_objective)
    since, why = _find_origin(state, advice, inputs)
    curve = choice.curve
    if curve is not None:
        curve = add_measured(curve, loads[curve.load])
    return Recommendation(
        state=state,
        status=status,
        advice=add_exceeded_maxima(advice, inputs),
        needed=dict(needed),
        since=since,
        why=why,
        objective=inputs.objective,
        meets_objective=None if status is Status.PENDING else meets_objective,
        headroom=choice.headroom,
        webhooks=inputs.webhooks,
        inferred_webhooks=inputs.inferred_webhooks,
        loads=loads,
        days=inputs.days,
        condition=_find_condition(loads, choice, inputs),
        is_provisional=state is RecommendationState.FIRST_STEP,
        has_backlog=inputs.backlog is not None and inputs.backlog.is_late,
        awaits_backlog=inputs.is_measuring_rollout and state is not RecommendationState.GOING_BACK,
        trial=inputs.trial,
        capacity=inputs.capacity,
        slowdown=inputs.slowdown,
        cut=inputs.cut,
        memory_kill=inputs.memory_kill,
        slow_probe=inputs.slow_probe,
        job_risk=inputs.job_risk,
        pod_forecast=forecast_pods(inputs.backlog, inputs.present.sizing, advice.sizing, inputs.capacity),
        curve=curve,
        assumes=assumes,
        readiness=proposal.readiness,
        preparation=None if proposal.preparation is None else add_exceeded_maxima(proposal.preparation, inputs),
        joined_offer=dict(proposal.joined_offer or {}),
    )


def assign_revision(new: Recommendation, previous: Recommendation | None, inputs: AdviceInputs) -> Recommendation:
    """Return the new recommendation with its revision, and with the time and the reason of its last change.

    The revision rises by one only if the user has to act differently. For that, both of these must hold:

    - The `needed` values differ from the previous ones, or the recommendation begins to ask for fewer workers.
    - The recommendation needs values and has settings to change, or it withdraws values that the user has not applied.

    So the revision stays if the user has applied the values, and if values that no load needs are offered or no longer
    offered. It also stays if both recommendations need values and ask for exactly the same changes.

    A limit at which the operator is killed, or nearly so, needs no load. The revision rises once for each `_Danger`.

    Without a `previous` recommendation, the revision is 1 if values are needed and have to be set, and otherwise 0.
    """
    if why := _describe_new_danger(new, previous, inputs):
        revision = 1 if previous is None else previous.revision + 1
        return replace(new, revision=revision, since=inputs.findings.window.end, why=why)

    new_moves = list_moves(new.advice)
    asks_for_values = bool(new.needed and new_moves)
    if previous is None:
        return replace(new, revision=1 if asks_for_values else 0)

    previous_moves = list_moves(previous.advice)
    is_withdrawn = not asks_for_values and bool(select_unapplied(previous_moves, inputs.present))
    concerns_user = asks_for_values or is_withdrawn
    asks_for_same_values = asks_for_values and bool(previous.needed) and new_moves == previous_moves
    # Suppose that 4 workers are needed, the user has set 32, and these overload the API server. The needed value is
    # still 4, but the request to come down to it is new.
    begins_step_back = lowers_workers(new.advice) and not lowers_workers(previous.advice)
    needs_same_values = new.needed == previous.needed and not begins_step_back
    if asks_for_same_values or needs_same_values or not concerns_user:
        return _keep_revision(new, previous)

    why = _explain_revision(new, previous, inputs, is_withdrawn=is_withdrawn)
    return replace(new, revision=previous.revision + 1, since=inputs.findings.window.end, why=why)


def _describe_new_danger(new: Recommendation, previous: Recommendation | None, inputs: AdviceInputs) -> str:
    """Describe the danger against which a higher limit is recommended; "" if the user has already heard of it."""
    known = {} if previous is None else _describe_dangers(previous.memory_kill, previous.slow_probe)
    knobs = dict(new.advice.knobs())
    for danger, description in _describe_dangers(inputs.unanswered_kill, inputs.unanswered_probe).items():
        if knobs[danger.setting].moves and danger not in known:
            return description
    return ""


def _describe_dangers(kill: MemoryKill | None, probe: SlowProbe | None) -> dict[_Danger, str]:
    """Return a sentence for each danger, the one for memory first."""
    descriptions = {}
    if kill is not None:
        danger = _Danger(SettingName.MEMORY, kill.limit_bytes, has_killed=True)
        descriptions[danger] = f"The operator was killed for exceeding its memory limit at {format_time(kill.time)}."
    if probe is not None:
        danger = _Danger(SettingName.CPU, probe.limit_cores, probe.has_killed)
        descriptions[danger] = _KILLED_BY_PROBE if probe.has_killed else _NEAR_PROBE_TIMEOUT
    return descriptions


def _keep_revision(new: Recommendation, previous: Recommendation) -> Recommendation:
    """Return the new recommendation with the previous revision, and usually with the previous time and reason.

    In two cases the new time and reason are used, because the previous reason is out of date: it said that no load has
    missed the objective, or the previous recommendation was only a first step for a backlog (`is_provisional`) and the
    new one is not.

    But "No load has missed the objective" never replaces another reason here. Right after a rollout, the backlog may
    not be among the kept loads yet, although its requests were late a moment ago.
    """
    has_new_event = new.why != _NEVER_MISSED
    had_no_event = previous.why == _NEVER_MISSED
    is_no_longer_provisional = previous.is_provisional and not new.is_provisional
    if has_new_event and (had_no_event or is_no_longer_provisional):
        return replace(new, revision=previous.revision)
    return replace(new, revision=previous.revision, since=previous.since, why=previous.why)


def _explain_revision(
    new: Recommendation, previous: Recommendation, inputs: AdviceInputs, *, is_withdrawn: bool
) -> str:
    """Return the sentence that says why a recommendation has got a new revision.

    A changed objective is named first, and then the reason why values were withdrawn. Otherwise the new recommendation
    keeps its own reason if it answers something that was measured: harm, too many workers, a backlog, or a load that is
    late with the present settings. Otherwise the sentence says that a forecast calls for the values.
    """
    if new.objective != previous.objective:
        return "The objective has changed."
    if is_withdrawn and new.advice.limiting_maximum:
        return f"Your limit {new.advice.limiting_maximum} allows no higher value."
    if is_withdrawn:
        return _explain_withdrawal(previous, inputs)
    answers_harm = inputs.harmful is not None or lowers_workers(new.advice)
    if answers_harm or inputs.backlog is not None or any(is_late_with(load, inputs.present) for load in new.loads):
        return new.why
    return _WOULD_MISS


def _add_forecast(kept: KeptLoad, choice: Choice, inputs: AdviceInputs) -> HardLoad:
    """Return a kept load with its predicted delays, and with whether it meets the objective with the chosen settings.

    What was measured outranks the forecast. The first of these rules that applies gives `meets_objective`:

    1. The load's runs prove that the present settings serve it (`is_served_with`), and no fewer workers are
       recommended: True. If its last run with the present settings was doubtful, the result is None instead.
    2. The method is `MEASURED`, and the load's runs prove that the recommended settings serve it: True.
    3. The settings stay, and the load has been late with them at least once: False.
    4. Otherwise the forecast decides. The result is None without a forecast, or if an unproven forecast says that the
       objective is met. A forecast is unproven if it has a condition, or if it is for fewer workers that no run has
       shown to be enough.
    """
    load = kept.load
    new_values = get_values(list_moves(choice.advice))
    keeps_settings = not new_values
    has_fewer_workers = lowers_workers(choice.advice)
    present = inputs.present
    recommended = present.with_values(new_values)

    forecast = choice.delays.get(kept.name)
    if forecast is not None:
        has_untried_fewer_workers = has_fewer_workers and not is_served_with(load, recommended)
        is_unproven = bool(forecast.condition) or has_untried_fewer_workers
        load = replace(
            load,
            now_seconds=forecast.now_seconds,
            then_seconds=forecast.now_seconds if keeps_settings else forecast.seconds,
            forecast=None if keeps_settings else forecast.with_range(),
            meets_objective=None if forecast.meets_objective and is_unproven else forecast.meets_objective,
        )

    if is_served_with(load, present) and not has_fewer_workers:
        return replace(load, meets_objective=None if is_doubtful_with(load, present) else True)
    if choice.method is SizingMethod.MEASURED and is_served_with(load, recommended):
        return replace(load, meets_objective=True)
    if keeps_settings and is_late_with(load, present):
        return replace(load, meets_objective=False)
    return load


def _judge_all_loads(loads: Sequence[HardLoad], state: RecommendationState, inputs: AdviceInputs) -> bool | None:
    """Return whether all loads meet the objective with the recommended settings.

    The result is False if at least one load misses the objective. It is True if every load is known to meet it, and
    None if that is open for some load or if there are no loads. It is also None instead of True while there is a
    backlog or the state is `LATE`: the kept loads are then fine, but none of them stands for the work that waits now.
    """
    results = {load.meets_objective for load in loads}
    if False in results:
        return False
    has_unexplained_work = state is RecommendationState.LATE or inputs.backlog is not None
    if results == {True} and not has_unexplained_work:
        return True
    return None


def _find_condition(loads: Sequence[HardLoad], choice: Choice, inputs: AdviceInputs) -> str:
    """Return the condition under which all loads are expected to meet the objective, as "if writes stay at 300 ms".

    Only the loads that are not known to meet the objective are looked at. If each of them has a forecast that meets the
    objective under a condition, the result is the condition of the first. The result is "" if there are no such loads,
    or if one of them has no forecast, or a forecast that misses the objective or has no condition.
    """
    conditions = []
    for kept, load in zip(inputs.loads, loads, strict=True):
        if load.meets_objective:
            continue
        forecast = choice.delays.get(kept.name)
        if forecast is None or not forecast.meets_objective or not forecast.condition:
            return ""
        conditions.append(forecast.condition)
    return conditions[0] if conditions else ""


def _list_assumed_settings(advice: Advice) -> tuple[str, ...]:
    """Return which of "qps" and "cpu_cores" are unknown and get no value. Forecasts take these for no limit."""
    limits = [(name, knob) for name, knob in advice.knobs() if name in (SettingName.QPS, SettingName.CPU)]
    return tuple(name for name, knob in limits if knob.current is None and not knob.moves)


def _get_status(
    state: RecommendationState, advice: Advice, inputs: AdviceInputs, *, meets_objective: bool | None
) -> Status:
    """Return the `Status`: the coarse summary of a recommendation that programs read. The first that applies counts.

    - `CHANGE`: a setting gets a new value, now or together with an upgrade, or a change is to be undone.
    - `PENDING`: a setting has to change, but no value can be given.
    - `NEAREST`: a load misses the objective (`meets_objective` is False), although nothing is to be changed. If the
      data allows no recommendation for some setting, the status is `UNKNOWN` instead, because that setting may be too
      low.
    - `UNKNOWN`: no load has been seen, the data of a load's last run with the present settings leaves open whether it
      was in time, a late request of an ongoing incident still waits, or a finding forbids the needed values (the state
      is `HELD`).
    - `SUFFICES`: in all other cases.
    """
    if advice.after_upgrade().changes_settings or state is RecommendationState.GOING_BACK:
        return Status.CHANGE
    if any(knob.should_change for _, knob in advice.knobs()):
        return Status.PENDING
    if meets_objective is False:
        return Status.UNKNOWN if leaves_setting_open(advice) else Status.NEAREST
    lacks_evidence = not inputs.loads or any(is_doubtful_with(kept.load, inputs.present) for kept in inputs.loads)
    if lacks_evidence or inputs.findings.is_behind or state is RecommendationState.HELD:
        return Status.UNKNOWN
    return Status.SUFFICES


def _find_origin(state: RecommendationState, advice: Advice, inputs: AdviceInputs) -> tuple[float, str]:
    """Return the Unix time of the event that calls for a recommendation, and a sentence that describes the event.

    If a change is to be undone, that change is the event. Otherwise it is the first of these that applies:

    1. The API server's capacity, if it is known and fewer workers are recommended. The time is when it was met.
    2. The present backlog, if no request is late yet, running objects starve or the state is `FIRST_STEP`. The time is
       the end of the data.
    3. A kept load that has been late. Of several, the one whose modelled occurrence ended last counts, with that end.
    4. A forecast that a load would be late, if settings are to change and some kept load is not proven to be in time
       with the present ones. The time is the end of the data.

    If there is no such event, the result is the start of the analysed time and "No load has missed the objective."
    """
    now = inputs.findings.window.end
    if state is RecommendationState.GOING_BACK and inputs.harmful is not None:
        return now, f"A change of settings did harm: {format_changed(inputs.harmful.settings)}."

    capacity = inputs.capacity
    if capacity is not None and lowers_workers(advice):
        return capacity.time, f"A load has met the API server's capacity: {describe_capacity(capacity)}."

    backlog = inputs.backlog
    if backlog is not None and not backlog.is_late:
        return now, "Lasting work is rising, and has nearly filled the reconcile workers."
    if backlog is not None and backlog.has_starved_objects:
        return now, "Running objects are not reconciled, because newer ones fill the reconcile workers."
    if backlog is not None and state is RecommendationState.FIRST_STEP:
        return now, f"A backlog from {format_time(backlog.since)} misses the objective."

    late_loads = [kept for kept in inputs.loads if kept.load.worst.is_late]
    if late_loads:
        latest = max(late_loads, key=lambda kept: kept.modelled.until)
        occurrence = latest.modelled
        if latest.model.has_just_begun:  # the load's kind, size and delay are not known yet, so they are not named
            return occurrence.until, f"A backlog from {format_time(occurrence.since)} misses the objective."
        return occurrence.until, f"A load missed the objective: {describe_occurrence(latest.load, occurrence)}."

    if list_moves(advice) and not all(is_served_with(kept.load, inputs.present) for kept in inputs.loads):
        return now, _WOULD_MISS
    return inputs.findings.window.start, _NEVER_MISSED


def _explain_withdrawal(previous: Recommendation, inputs: AdviceInputs) -> str:
    """Say why the previously recommended values are no longer asked for, although the user has not applied them.

    Suppose that no kept load was ever late. If the previous values were a first step for a backlog, the sentence says
    that this backlog does not show the settings to be too low. Otherwise it says that no load has missed the objective
    for `KEPT_DAYS` days.

    If kept loads have been late, only the hardest of them is looked at. If its runs prove that the present settings
    serve it, the sentence names its last run that was in time with these settings or lower ones. Otherwise it says that
    no other values would gain noticeably.
    """
    late_load = next((kept.load for kept in inputs.loads if kept.load.worst.is_late), None)
    if late_load is None:
        if previous.is_provisional:
            return "The last backlog does not show that the present settings are too low."
        return f"No load has missed the objective for {KEPT_DAYS} days."
    if not is_served_with(late_load, inputs.present):
        return "No other values within the limits of the advice would gain noticeably."
    timely_trials = [trial for trial in late_load.trials if not trial.is_late]
    lower_trials = [trial for trial in timely_trials if inputs.present.is_at_least(trial.settings)]
    timely_run = describe_occurrence(late_load, lower_trials[-1])
    return f"The present settings suffice, since this load was served in time: {timely_run}."
