"""The quantities of a comparison, at equal load and with their noise."""

import enum
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from advisor.analysis.comparing.report_pair import LoadComparison, ReportFigures, ReportPair, limit_logarithm, log_ratio
from advisor.analysis.options import ComparisonRules
from advisor.model.results.comparison import Quantity, Trend
from advisor.model.signal import Unit, divide


class Scaling(enum.StrEnum):
    """How a quantity grows with the load; the text names the divisor."""

    NONE = ""
    WAIT = "load"
    READY = "load of the clusters"
    READY_PER_POD = "number of clusters"
    RATE = "pace of changes"


@dataclass(frozen=True, slots=True)
class _Measure:
    """A quantity to judge: the figure in ``sources``, or a ``value`` that is computed from them."""

    name: str
    title: str
    sources: tuple[str, ...]
    tolerance: float
    floor: float
    value: Callable[[ReportFigures], float | None] | None = None
    unit: Unit = Unit.SECONDS
    scaling: Scaling = Scaling.NONE
    lower_is_better: bool | None = True
    decides: bool = False

    def get_value(self, view: ReportFigures) -> float | None:
        """Return the value of one side."""
        return view.figure(self.sources[0]) if self.value is None else self.value(view)


def compare_quantities(
    pair: ReportPair, load: LoadComparison, rules: ComparisonRules, unjudged: frozenset[Scaling]
) -> tuple[Quantity, ...]:
    """Return every quantity of both sides; those with a scaling in ``unjudged`` get no judgement."""
    measures = (
        *_waits(pair, load, rules),
        *_ready(rules),
        *_errors(pair, rules),
        *_costs(pair, rules),
        *_rates(pair, rules),
    )
    return tuple(_quantity(measure, pair, load, judged=measure.scaling not in unjudged) for measure in measures)


def _waits(pair: ReportPair, load: LoadComparison, rules: ComparisonRules) -> Iterator[_Measure]:
    prefix = f"controllers.{pair.controller}"
    waiting, busy, floor = f"{prefix}.waiting_key_seconds", f"{prefix}.busy_worker_seconds", rules.least_seconds
    per, name, tolerance = "reconcile", "reconcile", rules.tolerance_per_pass
    if load.by_pods:
        per, name, tolerance = "created Pod", "pod", rules.tolerance

    def per_work(view: ReportFigures, *fields: str) -> float | None:
        """Return the sum of the fields per unit of work."""
        totals = [total for field in fields if (total := view.total(field)) is not None]
        work = view.pods if load.by_pods else view.reconciles
        return divide(sum(totals), work) if len(totals) == len(fields) else None

    yield _Measure(
        f"wait_seconds_per_{name}",
        f"wait in the queue per {per}",
        (waiting,),
        tolerance,
        floor,
        lambda view: per_work(view, "waiting_key_seconds"),
        scaling=Scaling.WAIT,
        decides=True,
    )
    yield _Measure(
        f"operator_seconds_per_{name}",
        f"time in queue and reconcile per {per}",
        (waiting, busy),
        tolerance,
        floor,
        lambda view: per_work(view, "waiting_key_seconds", "busy_worker_seconds"),
        scaling=Scaling.WAIT,
    )
    for name, title, field in (
        ("queue_wait_seconds_mean", "queue wait, mean per reconcile", "queue_wait_seconds_mean"),
        ("oldest_wait_seconds", "longest wait in the queue", "oldest_wait_seconds_peak"),
    ):
        yield _Measure(name, title, (f"{prefix}.{field}",), rules.tolerance_per_pass, floor, scaling=Scaling.WAIT)


def _ready(rules: ComparisonRules) -> Iterator[_Measure]:
    tolerance, floor = rules.tolerance, rules.least_seconds
    mean, p95 = "demand.ready_seconds_mean", "demand.ready_seconds_p95"
    for name, which, source in (("mean", "mean", mean), ("p95", "0.95 quantile", p95)):
        title = f"cluster ready time, {which}"
        yield _Measure(f"ready_seconds_{name}", title, (source,), tolerance, floor, scaling=Scaling.READY, decides=True)
    yield _Measure(
        "ready_seconds_per_pod",
        "cluster ready time per Pod of a cluster",
        (mean, "demand.pods_created", "demand.clusters_created"),
        tolerance,
        floor,
        lambda view: divide(view.figure(mean), divide(view.pods, view.clusters)),
        scaling=Scaling.READY_PER_POD,
    )


def _errors(pair: ReportPair, rules: ComparisonRules) -> Iterator[_Measure]:
    prefix = f"controllers.{pair.controller}"
    ratio = f"{prefix}.error_ratio_net" if pair.both(f"{prefix}.error_ratio_net") else f"{prefix}.error_ratio"
    tolerance, floor = rules.tolerance, rules.least_ratio

    def without_conflicts(view: ReportFigures) -> float | None:
        """Return the ratio of failed reconciles without conflicts, as far as both are known."""
        failed, conflicts = view.figure(ratio), view.figure("log.conflicts")
        if conflicts is None:
            conflicts = (view.figure("client.conflicts_per_second") or 0.0) * view.seconds
        conflict_ratio = divide(conflicts, view.figure(f"{prefix}.reconciles")) or 0.0
        return None if failed is None else max(0.0, failed - conflict_ratio)

    title = "failed reconciles (without conflicts)"
    yield _Measure("error_ratio", title, (ratio,), tolerance, floor, without_conflicts, unit=Unit.RATIO, decides=True)
    source, title = "client.conflict_ratio", "writes refused as conflicts"
    yield _Measure("conflict_ratio", title, (source,), tolerance, floor, unit=Unit.RATIO)


def _costs(pair: ReportPair, rules: ComparisonRules) -> Iterator[_Measure]:
    prefix, floor = f"controllers.{pair.controller}", rules.least_request_seconds
    work, write, limiter = f"{prefix}.work_seconds_mean", "client.write_api_seconds_mean", "limiter_wait_seconds_mean"
    yield _Measure("work_seconds_mean", "work time per reconcile", (work,), rules.tolerance_per_pass, floor)
    name, title = "write_api_seconds_mean", "API server time per write"
    if not pair.both(write) and pair.both("client.inferred_write_seconds_mean"):
        write = "client.inferred_write_seconds_mean"
        name, title = "write_seconds_mean", "time per write, limiter included"
    yield _Measure(name, title, (write,), rules.tolerance, floor)
    yield _Measure(limiter, "client limiter wait per API request", (f"client.{limiter}",), rules.tolerance, floor)
    yield _Measure(
        "cpu_seconds_per_reconcile",
        "CPU per reconcile",
        ("process.cpu_seconds", f"{prefix}.reconciles"),
        rules.tolerance_per_pass,
        0.0,
        lambda view: divide(view.figure("process.cpu_seconds"), view.reconciles),
    )


def _rates(pair: ReportPair, rules: ComparisonRules) -> Iterator[_Measure]:
    prefix = f"controllers.{pair.controller}"
    yield _Measure(
        "reconciles_per_pod",
        "reconciles per created Pod",
        (f"{prefix}.reconciles", "demand.pods_created"),
        rules.tolerance_per_pass,
        0.0,
        lambda view: divide(view.reconciles, view.pods),
        unit=Unit.COUNT,
    )
    sustained = "demand.sustained_pods_per_second"
    steady = pair.both(sustained)
    yield _Measure(
        "pods_created_per_second",
        "Pods created per second while loaded",
        (sustained,) if steady else ("demand.pods_created",),
        rules.tolerance if steady else rules.tolerance_per_pass,
        0.0,
        None if steady else lambda view: divide(view.pods, view.seconds),
        unit=Unit.PER_SECOND,
        scaling=Scaling.RATE,
        lower_is_better=False,
    )
    yield _Measure(
        "reconciles_per_second",
        "reconciles per second",
        (f"{prefix}.reconciles_per_second",),
        rules.tolerance_per_pass,
        0.0,
        unit=Unit.PER_SECOND,
        scaling=Scaling.RATE,
        lower_is_better=None,
    )


def _quantity(measure: _Measure, pair: ReportPair, load: LoadComparison, *, judged: bool) -> Quantity:
    before, after = measure.get_value(pair.before), measure.get_value(pair.after)
    change, shift, direction = None, None, None
    if before is not None and after is not None:
        change = after - before
        if judged:
            growth = _growth(measure.scaling, load)
            shift = _scale_to_equal_load(log_ratio(before, after), growth, load)
            direction = _direction(measure, before, after, shift, growth)
    return Quantity(
        name=measure.name,
        title=measure.title,
        unit=measure.unit.value,
        before=before,
        after=after,
        change=change,
        ratio=divide(after, before),
        normalised_ratio=None if shift is None else math.exp(shift),
        normalised_by=measure.scaling.value,
        lower_is_better=measure.lower_is_better,
        tolerance=measure.tolerance,
        beyond_noise=None if direction is None else direction != 0,
        trend=_trend(direction, lower_is_better=measure.lower_is_better),
        decides=measure.decides,
        missing="; ".join(_explain_missing(measure, pair, before, after)),
    )


def _growth(scaling: Scaling, load: LoadComparison) -> float:
    """Return the logarithm of a quantity's growth by the load alone.

    Clusters that are created together wait for each other, so everything grows with the load. With clusters created one
    by one, waits and throughput grow with their rate, and ready times with their own Pods.
    """
    match scaling:
        case Scaling.WAIT:
            return load.amount
        case Scaling.READY:
            return load.pods_per_cluster if load.paced else load.amount
        case Scaling.READY_PER_POD:
            return 0.0 if load.paced else load.clusters
        case Scaling.RATE:
            return load.amount if load.paced else 0.0
        case _:
            return 0.0


def _scale_to_equal_load(shift: float | None, growth: float, load: LoadComparison) -> float | None:
    """Return the logarithm of a change, without the part that the load explains.

    Reconciles are partly load and partly a result. If they are the only measure of the load, the smaller of the raw
    and the scaled change counts, and neither if their signs differ.
    """
    if shift is None:
        return None
    scaled = limit_logarithm(shift - growth)
    if not load.reconciles_only:
        return scaled
    return 0.0 if shift * scaled <= 0.0 else min(shift, scaled, key=abs)


def _direction(measure: _Measure, before: float, after: float, shift: float | None, growth: float) -> int:
    """Return 1 for more, -1 for less, 0 for a change within the noise."""
    if shift is None:  # one side or both are zero
        return 0 if abs(after - before) <= measure.floor else int(math.copysign(1, after - before))
    # Half of the load's part is removed on each side, so that swapping the sides only changes the sign.
    difference = after * math.exp(-growth / 2.0) - before * math.exp(growth / 2.0)
    if abs(shift) <= math.log1p(measure.tolerance) or abs(difference) <= measure.floor:
        return 0
    return int(math.copysign(1, shift))


def _trend(direction: int | None, *, lower_is_better: bool | None) -> Trend:
    if direction is None:
        return Trend.UNKNOWN
    if direction == 0:
        return Trend.SAME
    if lower_is_better is None:
        return Trend.DIFFERENT
    return Trend.BETTER if (direction < 0) == lower_is_better else Trend.WORSE


def _explain_missing(measure: _Measure, pair: ReportPair, before: float | None, after: float | None) -> Iterator[str]:
    """Say which side lacks a quantity, and why."""
    for name, view, value in (("before", pair.before, before), ("after", pair.after, after)):
        if value is None:
            absent = next((source for source in measure.sources if view.figure(source) is None), None)
            yield f"{name}: {'none was counted' if absent is None else view.get_missing_reason(absent)}"
