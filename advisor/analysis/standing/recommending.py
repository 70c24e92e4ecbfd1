"""Updates the standing recommendation with an observation, and puts it into that observation's report.

A search runs only for a load that the recommendation does not cover. Other changes of the loads or of the settings take
one forecast of the values that stand, and an analysis without any takes none.
"""

from collections.abc import Mapping, Sequence
from hashlib import sha256
from random import Random
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.chooser import Choice, assess, choose
from advisor.advice.patches import Target, add_patches
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing import hardest
from advisor.analysis.standing.days import DayCounts
from advisor.analysis.standing.hardest import KeptLoad
from advisor.analysis.standing.sightings import LoadFinder, Seen, is_seen
from advisor.analysis.standing.values import SIZED, get_values, list_moves, select_open
from advisor.model.advice import (
    KEPT_DAYS,
    Advice,
    DelayForecast,
    HardLoad,
    Knob,
    KnobAdvice,
    Prediction,
    Recommendation,
    Status,
    keep_setting,
)
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.report.summary.load_wording import describe_occurrence
from advisor.signals.observations import Observations
from advisor.signals.settings import get_known_values, get_measured_values

_NEVER_MISSED: Final = "No load has missed the objective."
_NOT_SIZED: Final = "the value follows when the load is over, or has lasted ten minutes"


class Forecast(msgspec.Struct, frozen=True, kw_only=True):
    """The values that stand as advice for the present settings; ``basis`` is a digest of all that it follows from."""

    basis: str
    advice: Advice
    predictions: tuple[Prediction, ...]
    delays: dict[str, DelayForecast]  # by the name of the load
    headroom: float | None

    @property
    def misses_objective(self) -> bool:
        """Whether any load is expected to be late."""
        return not all(delay.meets_objective for delay in self.delays.values())


class Standing(msgspec.Struct, frozen=True, kw_only=True):
    """All that one analysis hands on to the next. It is stored as JSON, so new fields need a default."""

    loads: tuple[KeptLoad, ...] = ()  # the hardest first
    seen: Seen = Seen()
    days: DayCounts = DayCounts()
    needed: dict[str, Knob] = {}
    since: float | None = None  # when `needed` last changed
    why: str = _NEVER_MISSED
    objective: Objective | None = None
    bounds: str = ""  # a digest of the policy
    stated: dict[str, float] = {}  # the settings of the last analysis that no series shows
    forecast: Forecast | None = None


def recommend(
    report: Report, loaded: LoadedInput, standing: Standing, options: Options, *, is_quick: bool = False
) -> tuple[Report, Standing]:
    """Return a report with the recommendation as its advice, and what stands after it.

    Args:
        report: of the observation, or of its last part; its own advice needs no simulation.
        loaded: the whole observation, also from before a rollout.
        standing: as the last analysis left it.
        options: of the analysis.
        is_quick: take no new load and simulate nothing, so that nothing slow holds up the report.
    """
    observed, whole = loaded.observed, loaded.info.window
    assert isinstance(observed, Observations)
    finder = LoadFinder(loaded, options)
    target = Target(observed.settings(whole), observed.choice.profile, loaded.args, loaded.placement)
    if not is_quick:
        standing = _follow_options(standing, options, whole.end)
        standing = _follow_stated(standing, target.settings, observed.starts)
        standing = _take_loads(standing, finder, loaded, options, is_calm=report.ongoing_incident is None)
    # A new Pod shows no settings while it waits for the lease.
    if target.settings.concurrency.known:
        standing = _decide(standing, target, options, whole.end, is_quick=is_quick)
    forecast = standing.forecast if standing.loads else None
    advice = _make_advice(report, standing, target)
    loads = _add_forecasts(standing, get_known_values(target.settings))
    recommendation = Recommendation(
        status=_get_status(advice, loads),
        advice=advice,
        needed=get_values(standing.needed),
        since=standing.since or whole.start,
        why=standing.why,
        objective=options.objective,
        meets_objective=_do_all_meet(loads),
        headroom=None if forecast is None else forecast.headroom,
        loads=loads,
        days=standing.days.list_days(finder.measure, whole.start),
    )
    predictions = forecast.predictions if forecast is not None and list_moves(advice) else ()
    return replace(report, advice=advice, predictions=predictions, recommendation=recommendation), standing


def without_simulation(options: Options) -> Options:
    """Return the options with which every effect is calculated."""
    return replace(options, policy=replace(options.policy, most_simulated_pods=0.0))


def _follow_options(standing: Standing, options: Options, now: float) -> Standing:
    """Start the choice anew if the objective or the bounds of the advice have changed."""
    objective, bounds = options.objective, _digest(without_simulation(options).policy)
    followed = replace(standing, objective=objective, bounds=bounds)
    if standing.objective is None or followed == standing:
        return followed
    loads = standing.loads
    if objective != standing.objective:
        loads = tuple(hardest.judge_again(known, objective) for known in loads)
    why = f"The {'objective has' if objective != standing.objective else 'bounds of the advice have'} changed."
    loads = tuple(replace(known, is_sized=False) for known in loads)
    return replace(followed, loads=loads, needed={}, since=now, why=why, forecast=None)


def _follow_stated(standing: Standing, settings: Settings, starts: Sequence[float]) -> Standing:
    """Pass over the loads before the last restart if a stated setting has changed: they would get its new value."""
    measured = get_measured_values(settings)
    stated = {name: value for name, value in get_known_values(settings).items() if name not in measured}
    has_changed = any(standing.stated.get(name, value) != value for name, value in stated.items())
    seen = standing.seen.skip_to(starts[-1]) if has_changed and starts else standing.seen
    return replace(standing, stated=standing.stated | stated, seen=seen)


def _take_loads(
    standing: Standing, finder: LoadFinder, loaded: LoadedInput, options: Options, *, is_calm: bool
) -> Standing:
    """Add the finished loads and the requests that earlier analyses have not seen."""
    whole = loaded.info.window
    if finder.measure is None:
        return standing
    sightings, seen = finder.list_sightings(standing.seen, is_calm=is_calm)
    kept = hardest.forget_old(standing.loads, whole.end)
    picks = hardest.pick_hardest(kept, sightings, standing.needed)
    if loaded.read_closely is not None:
        picks = hardest.pick_from_close(kept, picks, standing.needed, loaded.read_closely, options)
    days = standing.days.add_settled(finder.measure, whole.start)
    return replace(standing, loads=tuple(map(hardest.make_kept, picks)), seen=seen, days=days)


def _decide(standing: Standing, target: Target, options: Options, now: float, *, is_quick: bool) -> Standing:
    """Return what the loads need with the present settings, and its forecast."""
    values = get_known_values(target.settings)
    unserved = [known for known in standing.loads if not hardest.is_served_with(known.load, values)]
    if not unserved and select_open(standing.needed, values):
        standing = replace(standing, needed={}, since=now, why=_explain_withdrawal(standing.loads))
    before = standing.forecast
    unsized = [known for known in unserved if known.load.worst.is_late and not known.is_sized]
    if unsized and not is_quick:
        cause = unsized[0]
        why = f"A load missed the objective: {describe_occurrence(cause.load, cause.modelled)}."
        return _search(standing, target, options, cause.modelled.until, why)
    if not standing.loads or (before is not None and before.basis == _make_basis(standing, target)):
        return standing
    policy = without_simulation(options).policy if is_quick else options.policy
    standing = _keep_choice(standing, target, _assess(standing, target, options.objective, policy))
    assert standing.forecast is not None
    is_newly_late = standing.forecast.misses_objective and not (before is not None and before.misses_objective)
    # A forecast of given values does not say that only a later release can set them.
    needs_upgrade = before is not None and before.advice.upgrade is not None
    if unserved and (is_newly_late or needs_upgrade) and not is_quick:
        why = "With the present settings, a load that has come before would miss the objective."
        return _search(standing, target, options, now, why)
    return standing


def _search(standing: Standing, target: Target, options: Options, time: float, why: str) -> Standing:
    """Search for settings; those that stand stay if they suffice. ``time`` and ``why`` are noted if they do not."""
    standing_advice = _assess(standing, target, options.objective, without_simulation(options).policy).advice
    previous = standing_advice if list_moves(standing_advice) else None
    models = [known.model for known in standing.loads]
    choice = choose(models, target, options.objective, options.policy, Random, previous=previous)
    # What is applied stays needed. What is not is replaced by the new choice.
    pending = select_open(standing.needed, get_known_values(target.settings))
    needed = {name: knob for name, knob in standing.needed.items() if name not in pending} | list_moves(choice.advice)
    if get_values(needed) != get_values(standing.needed):
        standing = replace(standing, needed=needed, since=time, why=why)
    standing = replace(standing, loads=tuple(replace(known, is_sized=True) for known in standing.loads))
    return _keep_choice(standing, target, choice)


def _assess(standing: Standing, target: Target, objective: Objective, policy: Policy) -> Choice:
    pending = select_open(standing.needed, get_known_values(target.settings))
    return assess([known.model for known in standing.loads], target, pending, objective, policy, Random)


def _keep_choice(standing: Standing, target: Target, choice: Choice) -> Standing:
    forecast = Forecast(
        basis=_make_basis(standing, target),
        advice=choice.advice,
        predictions=tuple(choice.predictions),
        delays={known.name: delay for known, delay in zip(standing.loads, choice.forecasts, strict=True) if delay},
        headroom=choice.headroom,
    )
    return replace(standing, forecast=forecast)


def _make_basis(standing: Standing, target: Target) -> str:
    loads = sorted(known.name for known in standing.loads)
    operator = (target.settings.version, get_known_values(target.settings), target.args, repr(target.placement))
    return _digest((loads, operator, get_values(standing.needed)))


def _digest(value: object) -> str:
    return sha256(msgspec.json.encode(value, order="deterministic")).hexdigest()[:16]


def _explain_withdrawal(loads: Sequence[KeptLoad]) -> str:
    late = next((known.load for known in loads if known.load.worst.is_late), None)
    if late is None:
        return f"No load has missed the objective for {KEPT_DAYS} days."
    timely = [seen for seen in late.occurrences if not seen.is_late]
    return f"Lower settings have met the objective: {describe_occurrence(late, timely[-1])}."


def _make_advice(report: Report, standing: Standing, target: Target) -> Advice:
    """Return the standing advice, with what only the report's own has: memory, actions, and a load in progress."""
    own, values = report.advice, get_known_values(target.settings)
    # Advice on memory may be for a limit from before a rollout.
    memory, limit = own.memory_bytes, values.get("memory_bytes", own.memory_bytes.current)
    if memory.current not in (None, limit) or not memory.should_change:
        memory = keep_setting(limit, memory.reason if memory.current == limit else "it has been changed since")
    if standing.forecast is not None and standing.loads and _asks_for_change(standing, values):
        advice = standing.forecast.advice
        knobs = {name: _update_current(knob, values.get(name)) for name, knob in advice.knobs()}
        advice = replace(advice, **knobs, actions=_join_actions(own, advice))
        if not memory.should_change:
            return advice
        return add_patches(replace(advice, memory_bytes=memory), target, standing.loads[0].model.subject)
    knobs = {name: keep_setting(values.get(name), "no load calls for another value") for name in SIZED}
    if any(not is_seen(incident, standing.seen) for incident in report.incidents):
        short = {name: knob for name, knob in own.knobs() if name in SIZED and knob.should_change}
        knobs |= {
            name: replace(knob, current=values.get(name), value=None, reason=_NOT_SIZED) for name, knob in short.items()
        }
    advice = Advice(
        concurrency=knobs["concurrency"],
        qps=knobs["qps"],
        burst=knobs["burst"],
        cpu_cores=knobs["cpu_cores"],
        memory_bytes=memory,
        actions=own.actions,
    )
    return add_patches(advice, target) if memory.should_change else advice


def _asks_for_change(standing: Standing, values: Mapping[str, float]) -> bool:
    """Whether values are needed that the operator lacks. A new Pod shows none yet, and changes nothing about that."""
    has_moves = standing.forecast is not None and bool(list_moves(standing.forecast.advice))
    return has_moves and bool(select_open(standing.needed, values))


def _update_current(knob: KnobAdvice, current: float | None) -> KnobAdvice:
    return replace(knob, current=current) if knob.should_change else keep_setting(current, knob.reason)


def _join_actions(own: Advice, standing: Advice) -> tuple[str, ...]:
    """Return the steps of both, each once; the last one says what an upgrade needs."""
    return (*(action for action in own.actions if action not in standing.actions), *standing.actions)


def _add_forecasts(standing: Standing, values: Mapping[str, float]) -> tuple[HardLoad, ...]:
    """Return the loads with their forecasts. Whether they meet the objective as things are is measured, if possible."""
    delays = {} if standing.forecast is None else standing.forecast.delays
    keeps_settings, loads = not _asks_for_change(standing, values), []
    for known in standing.loads:
        load, delay = known.load, delays.get(known.name)
        if delay is not None:
            then_seconds = delay.now_seconds if keeps_settings else delay.seconds
            load = replace(
                load, now_seconds=delay.now_seconds, then_seconds=then_seconds, meets_objective=delay.meets_objective
            )
        if hardest.is_served_with(load, values):
            load = replace(load, meets_objective=True)
        elif keeps_settings and hardest.is_late_with(load, values):
            load = replace(load, meets_objective=False)
        loads.append(load)
    return tuple(loads)


def _do_all_meet(loads: Sequence[HardLoad]) -> bool | None:
    verdicts = {load.meets_objective for load in loads}
    return False if False in verdicts else True if verdicts == {True} else None


def _get_status(advice: Advice, loads: Sequence[HardLoad]) -> Status:
    if advice.after_upgrade().changes_settings:
        return Status.CHANGE
    if any(knob.should_change for _, knob in advice.knobs()):
        return Status.PENDING
    if not loads:
        return Status.UNKNOWN
    return Status.NEAREST if _do_all_meet(loads) is False else Status.SUFFICES
