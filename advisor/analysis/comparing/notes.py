"""The figures of a comparison in words, and notes that help to read its verdict."""

from collections.abc import Iterator, Mapping, Sequence

from advisor.analysis.comparing.report_pair import LoadComparison, ReportPair
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.rule import Role
from advisor.model.finding import Severity
from advisor.model.formatting import format_change, format_value
from advisor.model.results.comparison import LoadMeasure, Quantity, SettingChange, Trend
from advisor.model.setting_table import LIMITER_SETTINGS, SettingName
from advisor.model.signal import divide


def describe_quantity(quantity: Quantity) -> str:
    """Describe a quantity with its change at equal load."""
    known = (value for value in (quantity.before, quantity.after) if value is not None)
    before, after = (format_value(value, quantity.unit) for value in known)
    if quantity.trend is Trend.SAME:
        if before == after:
            return f"{quantity.title}: {before} before and after"
        return f"{quantity.title}: {before} -> {after}, within the noise of identical runs"
    verb = "rose" if (quantity.change or 0.0) > 0.0 else "fell"
    text = f"{quantity.title} {verb} from {before} to {after}"
    if quantity.normalised_ratio is None:
        return text
    change = format_change(quantity.normalised_ratio)
    does_load_matter = quantity.ratio is not None and change != format_change(quantity.ratio)
    return f"{text} ({change} at equal load)" if does_load_matter else f"{text} ({change})"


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
    do_figures_decide: bool = True,
) -> Iterator[str]:
    """Yield notes that help to read the verdict. How the reports count their load matters only if they decide."""
    changed = [setting.name for setting in settings if setting.changed]
    if not changed:
        yield "no known setting changed between the two"
    elif len(changed) > 1 and set(changed) != set(LIMITER_SETTINGS):
        yield f"several settings changed at the same time ({', '.join(changed)}): the effect of each is unknown"
    if comparable:
        yield from _note_new_limit(pair)
        yield from _note_worker_gain(load, settings, {quantity.name: quantity for quantity in quantities}, rules)
    else:
        yield from _note_still_comparable(quantities)
    if do_figures_decide:
        yield from _note_load(load)


def _note_new_limit(pair: ReportPair) -> Iterator[str]:
    """Name the limit after the change, if it differs from the one before."""
    before, after = (view.report.findings[0] for view in (pair.before, pair.after))
    rule = rule_for(after.code)
    is_problem = after.severity is not Severity.INFO
    leaves_nothing_to_gain = rule.role is Role.ALL_CLEAR or pair.after.report.advice.is_settled
    if after.code is not before.code and rule.as_new_limit and (is_problem or leaves_nothing_to_gain):
        yield f"{rule.as_new_limit} ({after.code.value}; before it was {before.code.value})"


def _note_worker_gain(
    load: LoadComparison, settings: Sequence[SettingChange], quantities: Mapping[str, Quantity], rules: ComparisonRules
) -> Iterator[str]:
    """Note if added workers raised the throughput little; with paced work the arrivals set it."""
    workers = next(setting for setting in settings if setting.name == SettingName.CONCURRENCY)
    throughput = quantities["pods_created_per_second"]
    if load.paced or throughput.ratio is None or isinstance(workers.before, str) or isinstance(workers.after, str):
        return
    factor = divide(workers.after, workers.before) or 0.0
    if factor > 1.0 and throughput.ratio < rules.least_worker_yield * factor:
        gained = "no more" if throughput.ratio <= 1.0 + throughput.tolerance else f"{throughput.ratio:.2g} times the"
        yield f"{factor:.3g} times the reconcile workers gave {gained} throughput: most added ones had little effect"


def _note_still_comparable(quantities: Sequence[Quantity]) -> Iterator[str]:
    judged = [quantity for quantity in quantities if quantity.trend is not Trend.UNKNOWN]
    moved = [describe_quantity(quantity) for quantity in judged if quantity.trend is not Trend.SAME]
    if moved:
        yield f"figures that can still be compared: {'; '.join(moved)}"
    elif judged:
        yield f"figures that can still be compared are the same: {', '.join(quantity.title for quantity in judged)}"


def _note_load(load: LoadComparison) -> Iterator[str]:
    for measure in load.measures:
        is_one_sided = (measure.before is None) != (measure.after is None)
        is_derived = measure.name == "pods_per_cluster"
        if is_one_sided and not is_derived:
            yield f"{measure.title} were counted only {'after' if measure.before is None else 'before'} the change"
    if load.reconciles_only and load.known:
        yield (
            "the data does not count the objects, so the two loads are compared by their reconciles, which is less "
            "exact; `record --kubernetes` also records the objects"
        )
