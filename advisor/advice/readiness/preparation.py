"""Prepares a quiet operator for a reference burst, which is one more load for the search (`advisor.advice.search`).

Suppose that all is in time with one worker and 0.1 cores, but that 100 of the usual RayJobs would wait a minute. The
preparation may then be ten workers and half a core. Nobody is urged to apply it, so it may stand for weeks. Its values
therefore hold once the costs are measured, and follow only the ceiling of the workers. Once they are applied, real
loads decide every further step, unless a ceiling has held them down.
"""

from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import MAX_UNPROVEN_WORKERS, Limits, Purpose, Source
from advisor.advice.patches import add_patches
from advisor.advice.readiness.burst import estimate_capability, forecast_burst
from advisor.advice.readiness.kept_costs import MIN_MEASURED_PODS
from advisor.advice.results.explanation import describe_risk
from advisor.advice.results.knobs import make_memory_knob
from advisor.advice.results.resources import advise_burst
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.results.webhook_wording import add_webhook_check
from advisor.advice.search import (
    Outcome,
    get_highest,
    is_noticed_gain,
    list_values,
    round_up,
    search_settings,
    size_burst,
)
from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR
from advisor.advice.values import get_values, keep_settings, list_moves, lowers_workers
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.knowledge.versions import latest
from advisor.model.advice import Advice, Recommendation, RecommendationState, raise_setting
from advisor.model.finding import FindingCode
from advisor.model.formatting import capitalise
from advisor.model.inputs.policy import with_finite_values
from advisor.model.readiness import REFERENCE_BURST, Costs, Readiness
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues, Sizing

_WORKERS: Final = (1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 12.0, 16.0, 24.0, 32.0, 48.0, 64.0, 96.0, 128.0)
"""A bound is rounded down to one of these, so that it seldom falls by chance."""


class Prepared(NamedTuple):
    """What the operator can take, and the preparation if there is one to apply."""

    readiness: Readiness | None = None
    advice: Advice | None = None


def prepare(
    state: RecommendationState, advice: Advice, last: Recommendation | None, limits: Limits, inputs: AdviceInputs
) -> Prepared:
    """Return the readiness and the preparation, given the ``state`` and the ``advice`` for the real loads."""
    earlier = None if last is None else last.readiness
    if inputs.costs is None or not inputs.present.has_limit(SettingName.CONCURRENCY):
        return Prepared(None if earlier is None else replace(earlier, prepared=None, bound="", limiting_webhook=""))
    readiness = _assess(inputs.costs, inputs)
    if inputs.policy.planned_burst == 0:
        return Prepared(readiness)
    if last is not None and earlier is not None and last.objective == inputs.objective:
        readiness = _hold_values(readiness, earlier, inputs)
    is_standing = readiness.is_stated or (earlier is not None and bool(earlier.values))
    if not _is_quiet(state, advice, readiness, inputs, is_standing=is_standing):
        return Prepared(readiness)

    ceiling = limits.get_ceiling(SettingName.CONCURRENCY, Purpose.PREPARATION)
    values = _choose_values(readiness, limits, inputs, was_bounded=bool(earlier and earlier.bound))
    is_measured = readiness.costs.measured_pods >= MIN_MEASURED_PODS
    readiness = replace(readiness, values=values, is_final=readiness.is_final or (is_measured and bool(values)))
    raised = _select_raised(limits.cap(values, Purpose.PREPARATION), inputs)
    workers = raised.get(SettingName.CONCURRENCY, inputs.present.workers)
    # A webhook that refuses Pods allows all the workers that the reference burst can get.
    can_bind = ceiling.source is not Source.REFUSING_WEBHOOK or readiness.burst_count > REFERENCE_BURST
    if can_bind and _needs_preparation(readiness, inputs) and workers >= _round_down(ceiling.value):
        readiness = replace(readiness, bound=f"{capitalise(ceiling.reason)}.", limiting_webhook=ceiling.webhook)
    if not raised or limits.for_values(raised).has_veto(inputs.present.with_values(raised), Purpose.PREPARATION):
        return Prepared(readiness)

    for name, offered in get_values(list_moves(advice)).items():
        raised[name] = max(offered, raised.get(name, offered))
    preparation = _make_advice(raised, readiness, inputs)
    settings = inputs.present.with_values(get_values(list_moves(preparation)))
    prepared = estimate_capability(readiness.costs, readiness.burst_count, settings, inputs.objective, inputs.policy)
    return Prepared(replace(readiness, prepared=prepared), preparation)


def _assess(costs: Costs, inputs: AdviceInputs) -> Readiness:
    """Return what the present settings can take."""
    capacity = inputs.capacity
    pods_per_second = None if capacity is None else capacity.reached_per_second or capacity.after.per_second
    costs = replace(costs, max_pods_per_second=pods_per_second)
    count = inputs.policy.planned_burst or REFERENCE_BURST
    present = estimate_capability(costs, count, inputs.present, inputs.objective, inputs.policy)
    if inputs.findings.episode.is_at_server_capacity:
        present = replace(present, limit="api_server")  # the measured writes include its queue
    return Readiness(costs=costs, burst_count=count, is_stated=bool(inputs.policy.planned_burst), present=present)


def _hold_values(readiness: Readiness, earlier: Readiness, inputs: AdviceInputs) -> Readiness:
    """Add the earlier values if they are for the same burst, and rest on measured costs or have been applied."""
    is_same_plan = (earlier.burst_count, earlier.is_stated) == (readiness.burst_count, readiness.is_stated)
    is_applied = bool(earlier.values) and not _select_raised(SettingValues(earlier.values), inputs)
    if is_same_plan and (earlier.is_final or is_applied):
        return replace(readiness, values=earlier.values, is_final=True)
    return readiness


def _is_quiet(
    state: RecommendationState, advice: Advice, readiness: Readiness, inputs: AdviceInputs, *, is_standing: bool
) -> bool:
    """Whether no advice for real loads goes first. Only a stated burst may follow the values for a late load.

    An offer of higher values does not go first. It joins the preparation, in which each setting gets the higher value.
    But if a load has lacked only CPU or QPS, a new preparation would add workers to the fix of that problem. So the
    preparation then has to be standing: an earlier analysis has found it, or the user has stated its burst.
    """
    if inputs.backlog is not None or advice.upgrade is not None or advice.memory_bytes.should_change:
        return False
    if inputs.unanswered_probe is not None:
        return False
    if inputs.findings.episode.cause is FindingCode.NOT_LEADER:  # the replica that works may be far from quiet
        return False
    if inputs.applied and not readiness.is_stated:
        return False
    if state is RecommendationState.OFFERED:
        has_met_limit = inputs.findings.episode.cause in (FindingCode.CPU_LIMITED, FindingCode.CLIENT_THROTTLED)
        only_fixes_limit = has_met_limit and not advice.concurrency.moves
        return (is_standing or not only_fixes_limit) and not lowers_workers(advice)
    asks_for_change = any(knob.should_change for _, knob in advice.knobs())
    return state is RecommendationState.STEADY and not asks_for_change


def _round_down(workers: float) -> float:
    return max((value for value in _WORKERS if value <= workers), default=1.0)


def _choose_values(readiness: Readiness, limits: Limits, inputs: AdviceInputs, *, was_bounded: bool) -> SettingValues:
    """Return the values that hold, with workers that fall and rise with their ceiling; or else new values."""
    ceiling = limits.get_ceiling(SettingName.CONCURRENCY, Purpose.PREPARATION)
    held = SettingValues(readiness.values)
    if not held:
        return _search(readiness, limits, inputs)
    workers = held.get(SettingName.CONCURRENCY, 0.0)
    if workers > ceiling.value:
        return held.with_values({SettingName.CONCURRENCY: _round_down(ceiling.value)})
    is_held_down = was_bounded or workers < inputs.policy.first_step_workers
    # A webhook's measured rate is steady, whereas a ceiling that is assumed from the costs varies from hour to hour.
    allows_first_step = workers < inputs.policy.first_step_workers <= ceiling.value
    can_rise = bool(ceiling.webhook) or allows_first_step or ceiling.value >= FAR_FACTOR * workers
    found = _search(readiness, limits, inputs) if is_held_down and can_rise else held
    return found if found.get(SettingName.CONCURRENCY, 0.0) > workers else held


def _needs_preparation(readiness: Readiness, inputs: AdviceInputs) -> bool:
    """Whether the burst would be late. After a first step, only a stated burst or a low QPS is worth a restart."""
    if readiness.present.meets_objective:
        return False
    current = inputs.present.sizing
    has_workers = current.concurrency >= inputs.policy.first_step_workers
    has_taken_step = has_workers and current.cpu_cores > CHART_CPU_LIMIT_CORES
    has_low_qps = readiness.present.limit == SettingName.QPS and current.qps < latest().default_qps
    return readiness.is_stated or has_low_qps or not has_taken_step


def _search(readiness: Readiness, limits: Limits, inputs: AdviceInputs) -> SettingValues:
    """Return the lowest values with which the burst is in time, or else comes nearest; none without a clear gain."""
    current, policy = inputs.present.sizing, inputs.policy
    if not _needs_preparation(readiness, inputs):
        return SettingValues()

    def predict(sizing: Sizing) -> Outcome:
        settings = inputs.present.with_values({name: sizing.get(name) for name in SIZING_SETTINGS})
        if sizing.qps != current.qps:
            settings[SettingName.BURST] = max(settings.get(SettingName.BURST, 0.0), size_burst(sizing.qps, 0.0, policy))
        outcome = forecast_burst(readiness.costs, readiness.burst_count, settings, inputs.objective)
        # A burst that may never come only has to be in time.
        return Outcome(0.0, outcome.strain)

    chosen = search_settings([predict], list_candidates(readiness.burst_count, limits, inputs), policy)
    if not is_noticed_gain(predict(current), predict(chosen), policy):
        return SettingValues()
    return chosen.select_changed(current)


def list_candidates(burst_count: int, limits: Limits, inputs: AdviceInputs) -> dict[SettingName, tuple[float, ...]]:
    """Return the values to try. As in a first step, they begin above what the burst may need."""
    current, policy = inputs.present.sizing, with_finite_values(inputs.policy)
    highest = {name: get_highest(name, current.get(name), policy, is_late=False) for name in SIZING_SETTINGS}
    for name in (SettingName.QPS, SettingName.CPU):
        highest[name] = min(highest[name], limits.get_ceiling(name, Purpose.PREPARATION).value)
    safe_workers = limits.get_ceiling(SettingName.CONCURRENCY, Purpose.PREPARATION).value
    most_workers = min(highest[SettingName.CONCURRENCY], _round_down(safe_workers))
    if burst_count <= REFERENCE_BURST:  # no load has shown how the API server takes parallel writes
        most_workers = min(most_workers, MAX_UNPROVEN_WORKERS)
    least_workers = min(policy.first_step_workers, most_workers)
    steps = sorted({least_workers, *(value for value in _WORKERS if least_workers < value <= most_workers)})
    workers = [value for value in steps if value >= CLEAR_FACTOR * current.concurrency]
    if least_workers not in workers:
        workers.insert(0, current.concurrency)

    # The client limiter may be all that keeps too many workers from a webhook.
    if current.concurrency > safe_workers or find_qps_release(inputs.target.settings) is not None:
        highest[SettingName.QPS] = current.qps
    least_cores = min(round_up(SettingName.CPU, CHART_CPU_LIMIT_CORES), highest[SettingName.CPU])
    cores: tuple[float, ...]
    if inputs.present.is_unlimited(SettingName.CPU):
        cores = (current.cpu_cores,)
    elif not inputs.present.is_known(SettingName.CPU):
        cores = list_values(SettingName.CPU, least_cores, policy.max_cpu_cores)
    else:
        cores = list_values(SettingName.CPU, max(least_cores, current.cpu_cores), highest[SettingName.CPU])
    return {
        SettingName.CONCURRENCY: tuple(workers),
        SettingName.QPS: list_values(SettingName.QPS, current.qps, highest[SettingName.QPS]),
        SettingName.CPU: cores,
    }


def _select_raised(values: SettingValues, inputs: AdviceInputs) -> SettingValues:
    """Return the values that are still worth a restart. A CPU limit that cannot be seen goes with the others."""
    raised = values.select_above(inputs.present)
    if not any(value >= CLEAR_FACTOR * inputs.present.get_limit(name) for name, value in raised.items()):
        return SettingValues()
    return raised.with_values({name: value for name, value in values.items() if not inputs.present.is_known(name)})


def _make_advice(raised: SettingValues, readiness: Readiness, inputs: AdviceInputs) -> Advice:
    """Return the values as an advice, with the Burst and the memory that go with them, their risk and their patches."""
    present = inputs.present
    reason = f"for {readiness.burst_count:,} {readiness.costs.kind}s at the same time"
    knobs = {name: raise_setting(present.get(name), value, reason) for name, value in raised.items()}
    advice = replace(keep_settings(present, "the preparation needs no other value"), **knobs)
    advice = replace(
        advice,
        burst=advise_burst(present.get(SettingName.BURST), advice.qps, readiness.costs.pod_count, inputs.policy),
        memory_bytes=make_memory_knob(advice, inputs),
        min_cpu_cores=None if present.is_known(SettingName.CPU) else raised.get(SettingName.CPU),
    )
    advice = replace(advice, risk=describe_risk(advice, inputs.findings.episode))
    return add_patches(add_webhook_check(advice, inputs), inputs.target)
