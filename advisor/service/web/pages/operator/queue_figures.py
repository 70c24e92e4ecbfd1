"""The figures of one controller's queue by priority: charts, a table, and how exact they are."""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from advisor.knowledge.defaults import PRIORITY_EVENT, PRIORITY_INITIAL_LIST
from advisor.model.report import Report
from advisor.model.results.load_history import ControllerPriorities, PriorityPast, QueueWork
from advisor.model.signal import Quality, Unit, divide
from advisor.report.charts import Chart, Line
from advisor.report.document_model import Block, Paragraph, Row, Table
from advisor.service.web.pages.components import format_count, format_seconds, format_share, has_values, select_lines
from advisor.signals.metrics.priority_history import get_percentile
from advisor.signals.samples.binned_series import Values
from advisor.signals.samples.series_names import UNKNOWN_PRIORITY

_ALL: Final = "all priorities"
_NAMES: Final = {str(PRIORITY_EVENT): "normal", str(PRIORITY_INITIAL_LIST): "low", "": _ALL}
_USES: Final = {str(PRIORITY_EVENT): "changes", str(PRIORITY_INITIAL_LIST): "restart and resync"}
_HEADS: Final = (
    "priority",
    "reconciles",
    "active workers",
    "depth, peak",
    "wait, mean",
    "wait, median",
    "wait, p95",
    "reconcile, median",
    "reconcile, p95",
    "errors",
)
_QUALITIES: Final = {
    Quality.EXACT: "The figures are exact: from the operator's own metrics or its verbose log.",
    Quality.ESTIMATED: "Priorities, depths and waits are estimated, from the queue as the watcher reconstructs it.",
    Quality.LOWER_BOUND: "The figures are lower bounds: events that the log does not show are missing.",
}
_FIRST_BUCKET_SECONDS: Final = 0.001
_MAX_UNLOGGED_SHARE: Final = 0.1
"""If the log lacks more of the reconciles, the waits of the others can be far from those of all."""
_DEPTH_FIGURE: Final = ".depth_by_priority."
_Figures = PriorityPast | ControllerPriorities


def name_priority(priority: str) -> str:
    """Return a priority in a word."""
    return _NAMES.get(priority, priority)


def list_charts(
    queue: ControllerPriorities, bounds: Sequence[float], limits: Values, scrape_seconds: float
) -> Iterator[Chart]:
    """Yield active workers, depth and wait: by priority where that is known, and else of the whole queue."""

    def select(get: Callable[[_Figures], Values]) -> list[Line]:
        by_priority = select_lines((name_priority(past.priority), get(past)) for past in queue.priorities)
        return by_priority or select_lines([(_ALL, get(queue))])

    def list_actives(work: QueueWork) -> Values:
        # Busy time is reported a little late, but no more workers than the limit can be active.
        pairs = zip(work.actives, limits, strict=False)
        return tuple(active and min(active, limit or active) for active, limit in pairs)

    def list_p95_waits(past: _Figures) -> Values:
        # Interpolation in a wide bucket can give far more than any key has waited.
        oldest_seconds = past.oldest_peak_seconds if isinstance(past, PriorityPast) else None
        max_seconds = math.inf if oldest_seconds is None else oldest_seconds + scrape_seconds
        return tuple(seconds and min(seconds, max_seconds) for seconds in past.work.p95_waits)

    if actives := select(lambda past: list_actives(past.work)):
        if queue.unlogged is not None and queue.unlogged.reconciles:
            named = [(name_priority(past.priority), past.work) for past in queue.priorities]
            named.append((UNKNOWN_PRIORITY, queue.unlogged))
            actives = select_lines((name, list_actives(work)) for name, work in named)
        limit = [Line("limit", "limit", limits)] if has_values(limits) else []
        yield Chart("Active workers", Unit.COUNT, bounds, [*actives, *limit])
    if depths := select(lambda past: past.depths):
        yield Chart("Queue depth", Unit.COUNT, bounds, depths)
    if waits := select(list_p95_waits):
        yield Chart("Wait, p95", Unit.SECONDS, bounds, waits)
    elif waits := select(lambda past: past.waits):
        yield Chart("Wait, mean", Unit.SECONDS, bounds, waits)


def make_table(queue: ControllerPriorities) -> Table:
    """Build a row for each priority, and one for all unless there is only one."""
    rows = []
    for past in queue.priorities:
        use = f" ({past.priority}): {_USES[past.priority]}" if past.priority in _USES else ""
        rows.append(_make_row(name_priority(past.priority) + use, past.work, past.depth_peak, past.wait_seconds_mean))
    if queue.unlogged is not None and queue.unlogged.reconciles:
        rows.append(_make_row(f"{UNKNOWN_PRIORITY}: not in the log", queue.unlogged, None, None))
    if len(rows) != 1:
        rows.append(_make_row(_ALL, queue.work, queue.depth_peak, queue.wait_seconds_mean))
    return Table(f"Priorities of {queue.controller}", _HEADS, rows, range(1, len(_HEADS)))


def _make_row(name: str, work: QueueWork, depth_peak: float | None, wait_seconds_mean: float | None) -> Row:
    times = (
        get_percentile(buckets, part) for buckets in (work.wait_buckets, work.time_buckets) for part in (0.5, 0.95)
    )
    return (
        name,
        format_count(work.reconciles and round(work.reconciles)),
        format_count(work.active_mean and round(work.active_mean, 2)),
        format_count(depth_peak),
        format_seconds(wait_seconds_mean),
        *map(_format_percentile, times),
        format_share(divide(work.errors, work.reconciles)),
    )


def _format_percentile(seconds: float | None) -> str:
    """Give one digit, since it is interpolated in a wide bucket."""
    if seconds is not None and seconds < _FIRST_BUCKET_SECONDS:
        return f"< {format_seconds(_FIRST_BUCKET_SECONDS)}"
    return format_seconds(None) if seconds is None else f"\N{ALMOST EQUAL TO} {format_seconds(float(f'{seconds:.1g}'))}"


def find_partial_coverage(queue: ControllerPriorities) -> float | None:
    """Return the share of the reconciles that the waits cover; None if they cover nearly all."""
    unlogged_share = None if queue.unlogged is None else divide(queue.unlogged.reconciles, queue.work.reconciles)
    if unlogged_share is None or unlogged_share <= _MAX_UNLOGGED_SHARE:
        return None
    return 1.0 - unlogged_share


def list_remarks(queue: ControllerPriorities) -> Iterator[Block]:
    """Yield which priorities starved, and why figures are missing."""
    for past in queue.priorities:
        if past.starved_seconds or past.is_starving:
            text = f"Priority {past.priority} {'starves now' if past.is_starving else 'starved earlier'}"
            if past.starved_seconds:
                text += f", {format_seconds(past.starved_seconds)} in total"
            if past.oldest_peak_seconds is not None:
                text += f"; its oldest key waited up to {format_seconds(past.oldest_peak_seconds)}"
            doubt = " This follows from depths alone." if queue.origin == "operator" else ""
            yield Paragraph(f"{text}.{doubt}", style="stale" if past.is_starving else "about")
    if queue.origin == "operator":
        text = "The operator's metrics have waits only for all priorities, as a mean. A watcher measures each priority."
        yield Paragraph(text, is_note=True)
    elif not has_values(queue.depths):
        text = "Depths and waits are not known: the watcher does not watch objects. Check --no-watch and its RBAC."
        yield Paragraph(text, style="stale")
    elif (covered_share := find_partial_coverage(queue)) is not None:
        text = (
            f"Waits and reconcile times cover only the {format_share(covered_share)} of the reconciles that the log "
            "shows, so the mean wait of all can be much shorter or longer. KubeRay logs nothing for a deleted "
            "RayCluster, and drops lines when it is very busy."
        )
        yield Paragraph(text, style="about")


def describe_accuracy(queue: ControllerPriorities) -> Iterator[str]:
    """Yield sentences on how exact a queue's figures are."""
    yield from dict.fromkeys(_QUALITIES[past.quality] for past in queue.priorities)
    if queue.origin == "sidecar":
        yield (
            "The operator's metrics give the total of the active workers, and its log divides them. For times without "
            "those metrics, or with an earlier watcher, they are a lower bound. So are reconcile times at info level."
        )
    if errors := [abs(past.depth_error) for past in queue.priorities if past.depth_error is not None]:
        yield f"At the last scrape, the watcher's depth differed from the operator's by {format_count(max(errors))}."
    if [past.priority for past in queue.priorities] == [""] and has_values(queue.depths):
        yield "This is the classic queue of KubeRay up to 1.6: first in, first out, without priorities."
    yield "Depth is the peak of each interval, active workers its mean. Percentiles are interpolated in buckets."
    yield "A key's wait counts when a worker takes it. A priority starves while its oldest key is passed over for 30 s."


def make_depth_table(report: Report) -> Table:
    """List a report's depths by priority, for an operator whose samples are not stored."""
    depths: dict[tuple[str, str], dict[str, float]] = {}
    for name, figure in report.figures.items():
        controller, is_depth, rest = name.removeprefix("controllers.").partition(_DEPTH_FIGURE)
        priority, _, statistic = rest.rpartition(".")
        if is_depth:
            depths.setdefault((controller, _ALL if priority == "none" else priority), {})[statistic] = figure.value
    rows = [(*key, format_count(own.get("mean")), format_count(own.get("peak"))) for key, own in depths.items()]
    return Table("Depths of the last report", ("controller", "priority", "depth, mean", "depth, peak"), rows, (2, 3))
