"""Page of an operator's changes of settings: verdict, and predicted and measured effect."""

from collections.abc import Iterator
from functools import partial
from typing import Final

from flask import url_for

from advisor.advice.action import asks_to_go_back
from advisor.analysis.options import ComparisonRules
from advisor.model.advice import Prediction
from advisor.model.formatting import UNKNOWN, describe_quantity, format_age
from advisor.model.results.comparison import Comparison, Outcome, PredictionResult
from advisor.report.charts import Interval, draw_before_after
from advisor.report.document_model import (
    Block,
    Bullets,
    Chart,
    Code,
    Fold,
    Headline,
    Paragraph,
    Row,
    Section,
    Span,
    Table,
)
from advisor.report.documents.comparison import make_load_table, make_outcome_badge
from advisor.report.documents.comparison_wording import format_figure, make_lists, unchecked_lines
from advisor.report.report_wording import format_utc
from advisor.report.summary.action_wording import describe_changes
from advisor.report.summary.entries import choose_patches, make_patch_code
from advisor.report.summary.load_wording import format_load_delay, name_load
from advisor.service.state.change_forecasts import RESULTS, check_expectation
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.change_wording import VERDICTS, describe_forecast, explain_verdict, get_wait, judge_forecast
from advisor.service.state.service_state import Service
from advisor.service.web.json_values import make_change_values
from advisor.service.web.page_layout import View, make_time_span
from advisor.service.web.pages.components import format_seconds, use_arrows
from advisor.service.web.request_args import abort_if_unknown

_MAX_CHANGES: Final = 50
_MAX_DETAILED: Final = 10
"""Number of latest changes with a section of their own."""
_NOTHING: Final = (
    "No change of settings yet. When concurrency, QPS, burst, a limit or the release of the operator changes, this "
    "page shows the predicted effect, and later the measured one."
)
_TRIAL_FIGURE: Final = "Pods a minute"
_EFFECTS: Final = {
    Outcome.BETTER: "helped",
    Outcome.NO_CLEAR_CHANGE: "made no clear difference",
    Outcome.WORSE: "did harm",
    Outcome.NOT_COMPARABLE: "has had no comparable load",
    None: "awaits a similar load",
}


def make_verdict_span(change: Change) -> Span:
    """Build the verdict in one or two words."""
    if change.outcome is None:
        return Span(VERDICTS[None], "stale")
    return Span(VERDICTS[change.outcome], "badge", make_outcome_badge(change.outcome).tone)


def summarise_change(change: Change) -> str:
    """Say what a change did, to follow "it": the verdict, and the figure that gave it, before and after."""
    wait, verdict = get_wait(change), _EFFECTS[change.outcome]
    if (rates := _format_trial_rates(change)) is not None:
        return use_arrows(f"{verdict}: {' -> '.join(rates)} {_TRIAL_FIGURE}")
    if wait.before is None or wait.measured is None or change.outcome is Outcome.NOT_COMPARABLE:
        return verdict
    pairs = () if change.measured is None else change.measured.comparison.delays
    about = "about " if pairs and pairs[0].before.high_seconds is not None else ""  # the middle of a range
    is_harm_elsewhere = change.outcome is Outcome.WORSE and wait.measured < wait.before
    verdict += ", although the wait fell" if is_harm_elsewhere else ""
    figures = f"{about}{format_seconds(wait.before)} -> {format_seconds(wait.measured)}"
    return use_arrows(f"{verdict}: {figures} {wait.title}")


def _format_trial_rates(change: Change) -> tuple[str, str] | None:
    """Return the Pods a minute before and after a change during a backlog; None for any other change."""
    trial = None if change.measured is None else change.measured.comparison.trial
    if trial is None:
        return None
    return f"{60.0 * trial.before.per_second:,.0f}", f"{60.0 * trial.after.per_second:,.0f}"


def make_view(service: Service, name: str) -> View:
    """Return the page of an operator's changes."""
    abort_if_unknown(service, name)
    now, rules = service.clock(), service.change_rules()
    changes = list_changes(service.store, name, now, rules, limit=_MAX_CHANGES)
    about = Paragraph("What each change of the operator did to the time that users wait.")
    heads = ("time", "change", "verdict", "figure", "before", "predicted", "measured", "result")
    rows = [
        _make_row(change, rules.comparison, is_linked=index < _MAX_DETAILED) for index, change in enumerate(changes)
    ]
    overview = Table("All changes", heads, rows, (4, 6)) if changes else Paragraph(_NOTHING, style="empty")
    sections = [Section("All changes", [overview], "changes")]
    for change in changes[:_MAX_DETAILED]:
        title = f"{use_arrows(change.description)}, {format_utc(change.since, '%Y-%m-%d %H:%M')}"
        sections.append(Section(title, list(_describe(service, name, change, now)), f"change-{change.id}"))
    data = {"operator": name, "changes": [make_change_values(change) for change in changes]}
    headline = Headline("Changes of settings", context=[name], blocks=[about])
    return View(title=f"Changes of {name}", headline=headline, sections=sections, data=data, operator=name)


def _make_row(change: Change, rules: ComparisonRules, *, is_linked: bool) -> Row:
    about = (
        make_time_span(change.since),
        Span(use_arrows(change.description), link=f"change-{change.id}" if is_linked else ""),
        make_verdict_span(change),
    )
    forecast, result = check_expectation(change, rules)
    if (rates := _format_trial_rates(change)) is not None:
        before, after = rates
        return (*about, _TRIAL_FIGURE, before, forecast, after, result)
    wait = get_wait(change)
    return (*about, wait.title, format_seconds(wait.before), forecast, format_seconds(wait.measured), result)


def _describe(service: Service, name: str, change: Change, now: float) -> Iterator[Block]:
    """Yield the verdict with its one figure and the way back; everything else is folded."""
    yield Paragraph((make_verdict_span(change), " ", explain_verdict(change)))
    wait, result = get_wait(change), judge_forecast(change)
    if wait.measured is None and wait.predicted is not None:
        yield Paragraph(f"Predicted {wait.title}: {describe_forecast(wait.predicted)}.")
    elif wait.before is not None and wait.measured is not None:
        interval = _get_interval(wait.predicted)
        yield Chart(partial(draw_before_after, wait.before, wait.measured, interval))
        legend = "" if interval is None else " Bracket: the forecast."
        legend += f" The result is {RESULTS[result]}." if legend and result is not None else ""
        yield Paragraph(f"Upper bar: before. Lower bar: after.{legend}", is_note=True)
    if change.predicted is not None and change.predicted.reason:
        yield Paragraph(f"No forecast applies: {change.predicted.reason}.", is_note=True)
    if change.measured is not None and change.outcome is Outcome.WORSE and change.following is None:
        yield from _describe_way_back(service, name)
    seen = Paragraph(("Seen at ", make_time_span(change.time), f", {format_age(now - change.time)} ago."), is_note=True)
    yield Fold("Other figures, and the load", [seen, _make_forecasts(change), *_list_details(change)])


def _get_interval(prediction: Prediction | None) -> Interval | None:
    """Return the interval of a forecast. A best case has none: simulated runs say nothing about an untried server."""
    return None if prediction is None or prediction.is_best_case else Interval(prediction.low, prediction.high)


def _describe_way_back(service: Service, name: str) -> Iterator[Block]:
    """Yield what the recommendation asks for after a change that did worse. The verdict itself asks for nothing."""
    latest = service.latest_report(name)
    if latest is None:
        return
    _, report = latest
    if not asks_to_go_back(report):
        if report.advice.changes_settings:
            advisory = Span("Advisory", href=url_for("pages.advisory", name=name))
            yield Paragraph((f"The recommendation is to {describe_changes(report)}. ", advisory, " has the patch."))
        return
    for patch in choose_patches(report.advice.patches):
        yield Paragraph("To go back:" if patch.command else f"To go back ({patch.title}):")
        yield Code(patch.command, "sh") if patch.command else make_patch_code(patch)


def _make_forecasts(change: Change) -> Table:
    """Build the table of all predictions that apply, with their measured values."""
    predicted = change.predicted
    checks = () if change.measured is None else change.measured.comparison.predictions
    measured = {check.quantity: check for check in checks if check.result is not PredictionResult.NOT_CHECKED}
    rows = [
        (
            describe_quantity(prediction.quantity),
            format_figure(prediction.now, prediction.unit),
            describe_forecast(prediction),
            UNKNOWN if check is None else format_figure(check.measured, check.unit),
            Span("" if check is None or _get_interval(prediction) is None else RESULTS[check.result], "word"),
        )
        for prediction in (() if predicted is None or predicted.reason else predicted.predictions)
        for check in [measured.get(prediction.quantity)]
    ]
    return Table("Predicted and measured", ("quantity", "before", "predicted", "measured", "result"), rows, (1, 3))


def _list_details(change: Change) -> Iterator[Block]:
    if change.predicted is None or change.measured is None:
        return
    comparison = change.measured.comparison
    yield Bullets([line for _, lines in make_lists(comparison) for line in lines])
    yield Bullets([] if change.predicted.reason else unchecked_lines(comparison.predictions), is_note=True)
    yield from _list_compared_loads(comparison)
    link = Span("Full comparison", href=url_for("pages.compare", a=change.predicted.report, b=change.measured.report))
    before, after = make_time_span(change.predicted.time), make_time_span(change.measured.time)
    parts = (link, " of the reports at ", before, " and ", after, " (available while both are stored).")
    yield Paragraph(parts, is_note=True)


def _list_compared_loads(comparison: Comparison) -> Iterator[Block]:
    """Yield the loads on which the verdict rests. The reports' own counts can be of other times."""
    if comparison.delays:
        pair = comparison.delays[0]
        rows: list[Row] = [
            (side, make_time_span(load.since), name_load(load), format_load_delay(load))
            for side, load in (("before", pair.before), ("after", pair.after))
        ]
        yield Table("Compared loads", ("side", "since", "load", "operator delay"), rows, (3,))
    elif comparison.trial is None:
        yield make_load_table(comparison)
