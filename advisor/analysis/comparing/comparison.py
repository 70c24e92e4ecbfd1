"""Compares two reports: whether a change of settings helped, and its costs."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from advisor.analysis.comparing.quantities import Scaling, compare_quantities
from advisor.analysis.comparing.report_pair import LoadComparison, ReportFigures, ReportPair, compare_load
from advisor.analysis.comparing.rollback import rank_value
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.rule import Role
from advisor.model.advice import Advice, KnobAdvice, Prediction
from advisor.model.finding import Severity
from advisor.model.formatting import format_change, format_value, get_setting_name
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.model.results.comparison import (
    Comparison,
    LoadMeasure,
    Outcome,
    PredictionCheck,
    PredictionResult,
    Quantity,
    SettingChange,
    Side,
    Trend,
)
from advisor.model.signal import divide
from advisor.model.signals import EpisodeKind
from advisor.signals.settings import get_known_values

_LIMITER_SETTINGS = {"qps", "burst"}
"""The two settings of a limiter, which usually change together."""


def describe_quantity(quantity: Quantity) -> str:
    """Describe a quantity with its change at equal load."""
    known = (value for value in (quantity.before, quantity.after) if value is not None)
    before, after = (format_value(value, quantity.unit) for value in known)
    if quantity.trend is Trend.SAME:
        if before == after:
            return f"{quantity.title}: {before} before and after"
        return f"{quantity.title}: {before} -> {after}, within the noise of identical runs"
    ratio = quantity.normalised_ratio
    loaded = ratio is not None and quantity.ratio is not None and format_change(ratio) != format_change(quantity.ratio)
    change = "" if ratio is None else f" ({format_change(ratio)}{' at equal load' if loaded else ''})"
    verb = "rose" if (quantity.change or 0.0) > 0.0 else "fell"
    return f"{quantity.title} {verb} from {before} to {after}{change}"


def describe_load(measure: LoadMeasure) -> str:
    """Describe a measure of the load on both sides."""
    ends = ("unknown" if end is None else format_value(end, measure.unit) for end in (measure.before, measure.after))
    return f"{measure.title} {' -> '.join(ends)}"


def list_costs(quantities: Sequence[Quantity]) -> tuple[str, ...]:
    """Describe the quantities that got worse but do not decide the outcome."""
    return tuple(
        describe_quantity(quantity) for quantity in quantities if quantity.trend is Trend.WORSE and not quantity.decides
    )


def list_notes(
    pair: ReportPair,
    load: LoadComparison,
    settings: Sequence[SettingChange],
    quantities: Sequence[Quantity],
    rules: ComparisonRules,
    *,
    comparable: bool,
) -> Iterator[str]:
    """Yield notes that help to read the verdict."""
    changed = [setting.name for setting in settings if setting.changed]
    if not changed:
        yield "no known setting changed between the two"
    elif len(changed) > 1 and set(changed) != _LIMITER_SETTINGS:
        yield f"several settings changed at the same time ({', '.join(changed)}): the effect of each is unknown"
    if comparable:
        yield from _note_new_limit(pair)
        yield from _note_worker_gain(load, settings, {quantity.name: quantity for quantity in quantities}, rules)
    else:
        yield from _still_comparable(quantities)
    yield from _about_load(load)


def _note_new_limit(pair: ReportPair) -> Iterator[str]:
    """Name the limit after the change, if it differs from the one before."""
    before, after = (view.report.findings[0] for view in (pair.before, pair.after))
    rule = rule_for(after.code)
    is_notable = (
        after.severity is not Severity.INFO or rule.role is Role.ALL_CLEAR or pair.after.report.advice.is_settled
    )
    if after.code is not before.code and is_notable and rule.as_new_limit:
        yield f"{rule.as_new_limit} ({after.code.value}; before it was {before.code.value})"


def _note_worker_gain(
    load: LoadComparison, settings: Sequence[SettingChange], quantities: Mapping[str, Quantity], rules: ComparisonRules
) -> Iterator[str]:
    """Note if added workers raised the throughput little; with paced work the arrivals set it."""
    workers = next(setting for setting in settings if setting.name == "concurrency")
    throughput = quantities["pods_created_per_second"]
    if load.paced or throughput.ratio is None or isinstance(workers.before, str) or isinstance(workers.after, str):
        return
    factor = divide(workers.after, workers.before) or 0.0
    if factor > 1.0 and throughput.ratio < rules.least_worker_yield * factor:
        gained = "no more" if throughput.ratio <= 1.0 + throughput.tolerance else f"{throughput.ratio:.2g} times the"
        yield f"{factor:.3g} times the reconcile workers gave {gained} throughput: most added ones had little effect"


def _still_comparable(quantities: Sequence[Quantity]) -> Iterator[str]:
    judged = [quantity for quantity in quantities if quantity.trend is not Trend.UNKNOWN]
    moved = [describe_quantity(quantity) for quantity in judged if quantity.trend is not Trend.SAME]
    if moved:
        yield f"still comparable: {'; '.join(moved)}"
    elif judged:
        yield f"still comparable, and the same: {', '.join(quantity.title for quantity in judged)}"


def _about_load(load: LoadComparison) -> Iterator[str]:
    for measure in load.measures:
        if (measure.before is None) != (measure.after is None) and measure.name != "pods_per_cluster":
            yield f"{measure.title} are known {'after' if measure.before is None else 'before'} only"
    if load.reconciles_only and load.known:
        yield (
            "the load is known by reconciles alone, which are partly a result: a change counts only if it holds with "
            "and without their number taken out"
        )


SUMMARIES = {
    Outcome.BETTER: "It got better",
    Outcome.WORSE: "It got worse",
    Outcome.NO_CLEAR_CHANGE: "No clear change",
    Outcome.NOT_COMPARABLE: "The two cannot be compared",
}
_READY_TIMES = ("ready_seconds_mean", "ready_seconds_p95")
_EVERYTHING = frozenset(Scaling)
_BY_LOAD = _EVERYTHING - {Scaling.NONE}


class _Obstacle(NamedTuple):
    """Why two reports cannot be compared, and which quantities that affects."""

    text: str
    unjudged: frozenset[Scaling]


def compare_reports(before: Report, after: Report, rules: ComparisonRules) -> Comparison:
    """Return whether the second report is better than the first, in proportion to the work."""
    pair = ReportPair(ReportFigures(before), ReportFigures(after))
    load = compare_load(pair, rules)
    obstacles = list(_obstacles(pair, load, rules))
    unjudged = frozenset(scaling for obstacle in obstacles for scaling in obstacle.unjudged)
    quantities = compare_quantities(pair, load, rules, unjudged)
    outcome, reasons = _decide(quantities, pair)
    if obstacles:
        outcome, reasons = Outcome.NOT_COMPARABLE, tuple(obstacle.text for obstacle in obstacles)
    comparable = outcome is not Outcome.NOT_COMPARABLE
    settings = tuple(_settings(before, after))
    return Comparison(
        outcome=outcome,
        summary=f"{SUMMARIES[outcome]}: {reasons[0]}.",
        reasons=reasons,
        costs=list_costs(quantities) if comparable else (),
        notes=tuple(list_notes(pair, load, settings, quantities, rules, comparable=comparable)),
        before=_side(pair.before),
        after=_side(pair.after),
        settings=settings,
        load=load.measures,
        quantities=quantities,
        predictions=check_predictions(pair, "" if comparable else "the two cannot be compared", is_paced=load.paced),
    )


def _side(view: ReportFigures) -> Side:
    report, primary = view.report, view.report.findings[0]
    return Side(
        operator=report.operator,
        version=report.settings.version,
        verdict=report.verdict,
        primary=primary.code,
        severity=primary.severity,
        episode=view.kind,
        episode_seconds=view.seconds,
        is_kuberay=report.settings.is_kuberay,
    )


def _settings(before: Report, after: Report) -> Iterator[SettingChange]:
    first, second = before.settings, after.settings
    names = ("concurrency", "qps", "burst", "cpu_limit_cores", "memory_limit_bytes")
    values = ((name, getattr(first, name).value, getattr(second, name).value) for name in names)
    for name, old, new in (("version", first.version, second.version), *values):
        changed = None if old is None or new is None else old != new
        yield SettingChange(name=name, before=old, after=new, changed=changed)


def _obstacles(pair: ReportPair, load: LoadComparison, rules: ComparisonRules) -> Iterator[_Obstacle]:
    sides = (("before", pair.before), ("after", pair.after))
    for name, view in sides:
        refusal = next((finding for finding in view.report.findings if finding.refuses), None)
        if refusal is not None:
            yield _Obstacle(f"the analysis {name} refuses a verdict ({refusal.code.value})", _EVERYTHING)
    yield from _find_unrelated_waits(pair)
    queues = (pair.before.queue, pair.after.queue)
    if all(queues) and queues[0] != queues[1]:
        text = f"the queues are of different generations ({queues[0]}, {queues[1]}): objects come in another order"
        yield _Obstacle(text, frozenset({Scaling.WAIT}))
    if not load.known:
        yield _Obstacle("the load is not known on both sides", _BY_LOAD)
    elif not load.alike:
        yield _Obstacle(_load_differs(pair, load, rules), _BY_LOAD)


def _find_unrelated_waits(pair: ReportPair) -> Iterator[_Obstacle]:
    """Yield an obstacle if the waits of only one side are unrelated to the settings."""
    before, after = (view.report.findings[0] for view in (pair.before, pair.after))
    if before.code is after.code:
        return
    for name, view, finding in (("before", pair.before, before), ("after", pair.after, after)):
        dominates = finding.severity is not Severity.INFO or view.kind is EpisodeKind.STARTUP
        if rule_for(finding.code).has_unrelated_waits and dominates:
            text = f"{finding.code.value} dominates {name} only, so waiting does not mean the same on both sides"
            yield _Obstacle(text, _BY_LOAD)


def _load_differs(pair: ReportPair, load: LoadComparison, rules: ComparisonRules) -> str:
    differing = [measure for measure in load.measures if measure.alike is False]
    factor = rules.reconciles_factor if differing[0].name == "reconciles" else rules.load_factor
    quiet = [name for name, view in (("before", pair.before), ("after", pair.after)) if view.kind is EpisodeKind.QUIET]
    text = f"the loads differ by more than a factor {factor:g}: {', '.join(map(describe_load, differing))}"
    return f"{text} (the verdict {quiet[0]} is about a quiet period)" if len(quiet) == 1 else text


def _decide(quantities: Sequence[Quantity], pair: ReportPair) -> tuple[Outcome, tuple[str, ...]]:
    """Decide on the outcome by queue wait, ready time and errors, which must not contradict each other."""
    by_name = {quantity.name: quantity for quantity in quantities}
    waits, ready = list(_wait_votes(quantities)), list(_ready_votes(by_name))
    if not waits and not ready:
        return Outcome.NOT_COMPARABLE, ("neither queue wait nor cluster ready time is known on both sides",)
    errors = by_name["error_ratio"]
    votes = [*waits, *ready, *([] if errors.trend is Trend.UNKNOWN else [(errors.trend, describe_quantity(errors))])]
    trends = {trend for trend, _ in votes}
    if {Trend.BETTER, Trend.WORSE} <= trends:
        texts = [text for trend, text in votes if trend is not Trend.SAME]
        return Outcome.NO_CLEAR_CHANGE, (f"some got better and some worse, {texts[0]}", *texts[1:])
    for trend, outcome in ((Trend.BETTER, Outcome.BETTER), (Trend.WORSE, Outcome.WORSE)):
        if trend in trends:
            texts = [text for _, text in sorted(votes, key=lambda vote: vote[0] is not trend)]
            if objection := _find_objection(trend, by_name, pair):
                return Outcome.NO_CLEAR_CHANGE, (f"{objection}, although {texts[0]}", *texts[1:])
            return outcome, tuple(texts)
    return Outcome.NO_CLEAR_CHANGE, tuple(text for _, text in votes)


def _find_objection(trend: Trend, quantities: Mapping[str, Quantity], pair: ReportPair) -> str:
    """Return why users did not see a change for the better or worse; "" if they did, or if that is unknown."""
    is_better = trend is Trend.BETTER
    before, after = (_count_unready(view.report) for view in (pair.before, pair.after))
    if before != after and (after > before) == is_better:
        return f"{after} RayClusters are not ready at the end, against {before} before"
    ready = [quantities[name] for name in _READY_TIMES if quantities[name].trend is not Trend.UNKNOWN]
    trends = {quantity.trend for quantity in ready}
    # A difference in load may explain the times, but users notice the measured times, not the scaled ones.
    is_opposed = bool(trends - {trend, Trend.SAME}) or (
        bool(ready) and all((quantity.change or 0.0) * (1.0 if is_better else -1.0) > 0.0 for quantity in ready)
    )
    # The queues of RayJobs and RayServices delay what comes after a cluster is ready.
    is_only_queue = pair.controller == "raycluster" and quantities["error_ratio"].trend is not trend
    if is_opposed or (trends == {Trend.SAME} and is_only_queue and before == after):
        shown = next((quantity for quantity in ready if quantity.trend not in (trend, Trend.SAME)), ready[0])
        times = " -> ".join(format_value(value or 0.0, shown.unit) for value in (shown.before, shown.after))
        return f"clusters were not ready {'sooner' if is_better else 'later'} ({times})"
    return ""


def _count_unready(report: Report) -> int:
    """Count the RayClusters that are stuck at the end; on a busy platform some are always starting or queueing."""
    return sum(group.count for group in report.unready.groups if group.is_stuck)


def _wait_votes(quantities: Sequence[Quantity]) -> Iterator[tuple[Trend, str]]:
    """Judge the wait per unit of work, or the mean wait if keys only moved between queue and workers."""
    kinds = ("wait_seconds_per_", "operator_seconds_per_", "queue_wait_seconds_mean")
    wait, both, mean = (next(quantity for quantity in quantities if quantity.name.startswith(kind)) for kind in kinds)
    if wait.trend is Trend.UNKNOWN:
        if mean.trend is not Trend.UNKNOWN:
            yield mean.trend, describe_quantity(mean)
    elif wait.trend is not Trend.SAME and both.trend not in (wait.trend, Trend.UNKNOWN):
        moved = "reconciles take longer instead" if wait.trend is Trend.BETTER else "reconciles ended sooner instead"
        yield Trend.SAME, f"{describe_quantity(wait)}, but {moved}: {describe_quantity(both)}"
    else:
        yield wait.trend, describe_quantity(wait)


def _ready_votes(quantities: Mapping[str, Quantity]) -> Iterator[tuple[Trend, str]]:
    """Judge mean and 0.95 quantile together: the mean alone depends on the order of the same work."""
    known = [quantities[name] for name in _READY_TIMES]
    known = [quantity for quantity in known if quantity.trend is not Trend.UNKNOWN]
    agreed = {quantity.trend for quantity in known}
    for quantity in known:
        yield (quantity.trend if len(agreed) == 1 else Trend.SAME), describe_quantity(quantity)


_FIGURES = {
    "queue_wait_seconds_mean": "controllers.{controller}.queue_wait_seconds_mean",
    "oldest_wait_seconds": "controllers.{controller}.oldest_wait_seconds_peak",
    "api_requests_per_second": "client.requests_per_second",
    "cpu_cores": "process.cpu_cores",
    "ready_seconds_mean": "demand.ready_seconds_mean",
    "drain_seconds": "demand.drain_seconds",
    "limiter_wait_seconds_mean": "client.limiter_wait_seconds_mean",
}
"""The figure that each predicted quantity is compared with."""


def check_predictions(pair: ReportPair, obstacle: str, *, is_paced: bool = False) -> tuple[PredictionCheck, ...]:
    """Compare each prediction with the measured value; ``obstacle`` says why that is not possible.

    A calculated prediction also holds between the old and the advised settings, since its interval includes no gain.
    """
    advice, settings = pair.before.report.advice, pair.after.report.settings
    predictions = pair.before.report.predictions
    is_exact = any(prediction.simulated for prediction in predictions)
    reason = obstacle or "; ".join(list_deviations(advice, settings, is_exact=is_exact))
    # With steady arrivals, the time to drain only reflects the length of the observation.
    obstacles = {"drain_seconds": "the load arrived over time, not as a burst"} if is_paced else {}
    return tuple(
        _check(prediction, pair, reason or obstacles.get(prediction.quantity, "")) for prediction in predictions
    )


def _check(prediction: Prediction, pair: ReportPair, reason: str) -> PredictionCheck:
    name = _FIGURES.get(prediction.quantity, prediction.quantity).format(controller=pair.controller)
    measured, result = pair.after.figure(name), PredictionResult.NOT_CHECKED
    if not reason and measured is None:
        reason = f"not measured after: {pair.after.get_missing_reason(name)}"
    elif not reason and measured is not None:
        result = PredictionResult.BELOW if measured < prediction.low else PredictionResult.INSIDE
        result = PredictionResult.ABOVE if measured > prediction.high else result
    return PredictionCheck(
        quantity=prediction.quantity,
        unit=prediction.unit,
        low=prediction.low,
        high=prediction.high,
        then=prediction.then,
        measured=measured,
        result=result,
        reason=reason,
    )


def list_deviations(advice: Advice, settings: Settings, *, is_exact: bool = False) -> Iterator[str]:
    """Describe each setting that differs from the advice.

    Without ``is_exact``, a value between the old and the advised one counts as advised.
    """
    advice = advice.after_upgrade()
    after = get_known_values(settings)
    advised = [(knob, after.get(name)) for name, knob in advice.knobs() if knob.should_change]
    if advised and all(value is not None and value == knob.current for knob, value in advised):
        yield "nothing of what was advised was set"
    for name, knob in advice.knobs():
        text = _describe_deviation(knob, after.get(name), is_exact=is_exact)
        if text:
            yield f"{get_setting_name(name)} {text}"


def _describe_deviation(knob: KnobAdvice, actual: float | None, *, is_exact: bool) -> str:
    if knob.value is None:
        return ""
    moved = knob.should_change
    if actual is None:
        return f"was to become {knob.value:g} and is not known after" if moved else ""
    bounds = sorted(
        rank_value(value) for value in (knob.value, None if is_exact else knob.current) if value is not None
    )
    if bounds[0] <= rank_value(actual) <= bounds[-1]:
        return ""
    wanted = f"was to become {knob.value:g}" if moved else f"was to stay {knob.value:g}"
    return f"{wanted} and is {actual:g}"
