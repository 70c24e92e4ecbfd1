"""The advisory report: the standing recommendation with the days and the loads behind it."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads import naming
from advisor.model.advice import Advice, Day, HardLoad, Occurrence, Recommendation, Status
from advisor.model.formatting import UNKNOWN, capitalise, format_kind, format_value
from advisor.model.incident import Objective
from advisor.model.signal import Unit
from advisor.report import report_wording as wording
from advisor.report.document_model import Block, Chart, Code, Heading, Line, Paragraph, Row, Section, Span, Table, View
from advisor.report.forecast_wording import format_forecast
from advisor.report.summary import readiness_wording, recommendation_wording
from advisor.report.summary.delay_curve import draw_delay_curve
from advisor.report.summary.entries import choose_patches, make_patch_code
from advisor.report.summary.incident_wording import describe_late_ends, describe_objective, format_share, name_counted

TITLE: Final = "Advisory report"
SECTION: Final = "recommendation"
_LOAD_HEADS: Final = ("load", "seen", "measured", "predicted as is", "as recommended", "objective")
_ABOUT_LOADS: Final = (
    "Times are operator delays: the median where measured, and the mean where predicted. "
    "From metrics alone, a measured delay is a lower bound."
)


def make_recommendation_section(recommendation: Recommendation | None) -> Section:
    """Build the section of a report; a terminal shows it with ``--verbose``."""
    blocks = (
        []
        if recommendation is None or not recommendation.loads
        else list(make_recommendation_blocks(recommendation, has_patch=False))
    )
    return Section(TITLE, blocks, SECTION, views=~View.BRIEF)


def make_recommendation_blocks(recommendation: Recommendation, *, has_patch: bool = True) -> Iterator[Block]:
    """Yield all that a review needs to decide on the settings."""
    yield Paragraph(Span(recommendation_wording.describe_status(recommendation), "strong"))
    yield Paragraph(recommendation.advice.arithmetic if has_patch else "")
    yield Paragraph(readiness_wording.describe_prepared(recommendation))
    yield Paragraph(readiness_wording.describe_cost(recommendation))
    if has_patch:
        yield from readiness_wording.list_check_blocks(recommendation)
    yield Paragraph(recommendation_wording.describe_headroom(recommendation))
    yield Paragraph(readiness_wording.describe_assumptions(recommendation), is_note=True)
    yield Paragraph(recommendation_wording.describe_last_change(recommendation))
    if has_patch or not _has_values(recommendation):  # a report shows its patch elsewhere
        yield from _make_settings(recommendation)
    yield from list_curve_blocks(recommendation)
    if recommendation.loads:
        yield Heading("The loads behind it")
    yield from list_load_blocks(recommendation)
    if recommendation.days:
        yield Heading("The objective, day by day", f"{describe_objective(recommendation.objective)}; UTC")
        yield make_day_table(recommendation.days, recommendation.objective)


def list_curve_blocks(recommendation: Recommendation) -> Iterator[Block]:
    """Yield the picture of the predicted delay with what it assumes, which only pages show."""
    if (curve := recommendation.curve) is not None:
        load, others = (
            naming.name_load(recommendation.loads[curve.load]),
            naming.format_values(curve.others),
        )
        is_from_metrics = any(day.request_count is None for day in recommendation.days)
        yield Chart(
            partial(
                draw_delay_curve,
                curve,
                f"Operator delay of {load}{others and f', with {others}'}",
                is_from_metrics=is_from_metrics,
            )
        )


def list_load_blocks(recommendation: Recommendation) -> Iterator[Block]:
    """Yield the hardest loads, and who caused each of them."""
    if recommendation.loads:
        yield Table("The hardest loads", _LOAD_HEADS, list(map(_make_load_row, recommendation.loads)), (1, 3, 4))
        yield Paragraph(_ABOUT_LOADS, is_note=True)
    if busiest := [_make_busiest_row(load) for load in recommendation.loads if load.keys or load.namespaces]:
        yield Heading("Hot keys and namespaces", "their share of the workers' time during that load")
        yield Table("Hot keys and namespaces", ("load", "namespaces", "objects"), busiest)


def list_patch_blocks(advice: Advice, views: View = View.ALL) -> Iterator[Block]:
    """Yield the patch in the form in which the operator is installed."""
    for patch in choose_patches(advice.patches):
        yield Paragraph(f"Patch: {patch.title}", is_note=True, views=views)
        yield Paragraph(patch.caution if patch.command else "", views=views)
        yield replace(Code(patch.command, "sh") if patch.command else make_patch_code(patch), views=views)


def _has_values(recommendation: Recommendation) -> bool:
    return recommendation.status is Status.CHANGE or recommendation.preparation is not None


def _make_settings(recommendation: Recommendation) -> Iterator[Block]:
    if not _has_values(recommendation):
        needed = naming.format_values(recommendation.needed)
        yield Paragraph(needed and f"The loads were found to need {needed}.")
        return
    advice = recommendation.preparation or recommendation.advice
    rows = [
        (row.setting, row.now, Span(row.to_set or "keep", "strong" if row.to_set else ""), row.reason)
        for row in wording.knob_rows(advice)
    ]
    yield Table("Recommended settings", ("setting", "now", "recommended", "why"), rows, (1, 2))
    # A page has the patch in its summary.
    yield from list_patch_blocks(advice, ~View.HTML)


def _make_load_row(load: HardLoad) -> Row:
    worst, last = load.worst, load.occurrences[-1]
    shown = {seen.since: seen for seen in (worst, *load.trials[-1:], last)}
    measured = [_describe_measured(seen) for seen in shown.values()]
    is_best_case = load.meets_objective is None and load.then_seconds not in (None, load.now_seconds)
    then = _format_seconds(load.then_seconds) + (" at best" if is_best_case else "")
    verdicts = {True: "met", False: "missed", None: UNKNOWN if load.then_seconds is None else "unproven"}
    return (
        capitalise(naming.name_load(load)),
        f"{load.count} x",
        tuple(part for parts in measured for part in parts),
        _format_seconds(load.now_seconds),
        then if load.forecast is None else format_forecast(load.forecast),
        verdicts[load.meets_objective],
    )


def _describe_measured(seen: Occurrence) -> tuple[str | Span, ...]:
    verdict = "late" if seen.is_late else "in time"
    verdict += ", but disturbed" if seen.is_disturbed else ""
    result = verdict if seen.delay_seconds is None else f"{_format_seconds(seen.delay_seconds)}, {verdict}"
    about = f"{naming.format_time(seen.since)}; {naming.format_values(seen.settings)}"
    return (result, " ", Span(f"({about})", "note"), " ")


def _format_seconds(seconds: float | None) -> str:
    return UNKNOWN if seconds is None else format_value(seconds, Unit.SECONDS)


def _make_busiest_row(load: HardLoad) -> Row:
    namespaces = {part.namespace: part.busy_share for part in load.namespaces}
    keys = {f"{format_kind(key.controller)} {key.namespace}/{key.name}": key.busy_share for key in load.keys}
    return capitalise(naming.name_load(load)), _name_busiest(namespaces), _name_busiest(keys)


def _name_busiest(shares: Mapping[str, float]) -> str:
    named = (f"{name} {share:.0%}" for name, share in shares.items() if share >= wording.MIN_HOT_SHARE)
    return ", ".join(named) or "none stands out"


def make_day_table(days: Sequence[Day], objective: Objective) -> Table:
    """Build the share in time of each day in UTC, the latest first."""
    rows = [_make_day_row(day, objective.ratio) for day in reversed(days)]
    return Table("The objective, day by day", ("day", "in time", "of", "objective"), rows, (1,))


def _make_day_row(day: Day, wanted_ratio: float) -> Row:
    counted = "the time, from metrics" if day.request_count is None else f"{day.request_count:,} requests"
    if (worst := day.worst) is not None and worst.late_count and worst.request_count != day.request_count:
        counted = f"{name_counted(worst)} among {counted}"
    met_ratio = (worst or day).met_ratio
    share = UNKNOWN if day.request_count == 0 else format_share(met_ratio)
    if day.late_end_count:
        counted = f"{counted}; {describe_late_ends(day.late_end_count)}"
    is_met = met_ratio >= wanted_ratio and not day.late_end_count
    verdict: Line = "met" if is_met else Span("missed", "badge", "warning")
    return day.day, share, counted, verdict
