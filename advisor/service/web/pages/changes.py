"""Page of an operator's changes of settings: predicted and measured effect."""

from collections.abc import Iterator
from typing import Final

from flask import Blueprint, url_for

from advisor.model.formatting import describe_quantity, format_age, format_setting_change
from advisor.model.results.comparison import ChangeState, Comparison, PredictionCheck, PredictionResult
from advisor.report.charts import Interval, draw_before_after
from advisor.report.document_model import Span
from advisor.report.documents.comparison import make_load_table, make_outcome_badge
from advisor.report.documents.comparison_wording import (
    RESULTS,
    format_figure,
    make_lists,
    select_quantities,
    unchecked_lines,
)
from advisor.report.rendering.html_document import Section, wide_table
from advisor.report.rendering.html_renderer import render_block, render_line
from advisor.report.rendering.markup import Child, Markup, blocks, bullets, element
from advisor.report.report_wording import format_utc, prediction_cells, prediction_origin
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.service_state import Service
from advisor.service.web.json_values import make_change_values
from advisor.service.web.page_layout import View, make_time_element, render_view
from advisor.service.web.request_args import get_status_or_404

_MAX_CHANGES: Final = 50
_MAX_DETAILED: Final = 10
"""Number of latest changes with a section of their own."""
_WAIT: Final = "queue_wait_seconds_mean"
_NOTHING: Final = (
    "No change of settings yet. When concurrency, QPS, burst or a limit of the operator changes, this page shows the "
    "predicted effect, and later the measured one."
)


def register(routes: Blueprint, service: Service) -> None:
    """``/changes/NAME``."""
    routes.add_url_rule("/changes/<path:name>", "changes", lambda name: render_view(_changes(service, name)))


def describe_change(change: Change) -> str:
    """Describe the changed settings."""
    return ", ".join(
        format_setting_change(setting.setting, setting.before, setting.after) for setting in change.settings
    )


def _changes(service: Service, name: str) -> View:
    get_status_or_404(service, name)
    now, rules = service.clock(), service.change_rules()
    changes = list_changes(service.store, name, now, rules, limit=_MAX_CHANGES)
    about = element("p", "Changes of the operator's settings, with predicted and measured effect.")
    header = element("header", element("p", name, class_="source"), element("h1", "Changes of settings"), about)
    if changes:
        heads = ("time", "change", "predicted queue wait", "measured queue wait", "result")
        rows = (_row(change, linked=index < _MAX_DETAILED) for index, change in enumerate(changes))
        sections = [Section("changes", "All changes", wide_table("All changes", heads, rows, numbers=(2, 3)))]
        sections += [_section(change, now) for change in changes[:_MAX_DETAILED]]
    else:
        sections = [Section("changes", "All changes", element("p", _NOTHING, class_="empty"))]
    data = {"operator": name, "changes": [make_change_values(change) for change in changes]}
    return View(title=f"Changes of {name}", header=header, sections=sections, data=data, operator=name)


def _row(change: Change, *, linked: bool) -> tuple[Child, ...]:
    title = describe_change(change)
    predicted, measured = _waits(change)
    return (
        make_time_element(change.time),
        element("a", title, href=f"#{_anchor(change)}") if linked else title,
        predicted or "not predicted",
        measured,
        describe_outcome(change),
    )


def _waits(change: Change) -> tuple[str, str]:
    """Return predicted and measured queue wait; "" if unknown."""
    checks = () if change.measured is None else change.measured.comparison.predictions
    wait = next((check for check in checks if check.quantity == _WAIT), None)
    if change.predicted is None or change.predicted.reason:
        return "", ""
    predicted = next((prediction for prediction in change.predicted.predictions if prediction.quantity == _WAIT), None)
    if predicted is None:
        return "", ""
    is_checked = wait is not None and wait.result is not PredictionResult.NOT_CHECKED
    return (
        format_figure(predicted.then, predicted.unit),
        format_figure(wait.measured, wait.unit) if is_checked and wait is not None else "",
    )


def describe_outcome(change: Change) -> Markup:
    """Describe the result in one or two words."""
    if change.state is ChangeState.MEASURED and change.measured is not None:
        return render_line(make_outcome_badge(change.measured.comparison.outcome))
    return element("span", change.state.value, class_="stale")


def _anchor(change: Change) -> str:
    return f"change-{change.id}"


def _section(change: Change, now: float) -> Section:
    parts = [
        element(
            "p",
            "Detected at ",
            make_time_element(change.time),
            f", {format_age(now - change.time)} ago; changed since the report before.",
        )
    ]
    parts += [element("p", _state_line(change), class_="short"), *_effect(change)]
    title = f"{describe_change(change)}, {format_utc(change.time, '%Y-%m-%d %H:%M')}"
    return Section(_anchor(change), title, blocks(parts))


def _state_line(change: Change) -> Markup:
    match change.state:
        case ChangeState.MEASURED if change.measured is not None:
            comparison = change.measured.comparison
            return element("span", render_line(make_outcome_badge(comparison.outcome)), " ", comparison.summary)
        case ChangeState.NOT_COMPARABLE if change.measured is not None:
            text = f"{change.measured.comparison.summary} A later comparable report will replace this one."
        case ChangeState.OVERTAKEN:
            text = "Another change followed before this one had settled, so its own effect is unknown."
        case ChangeState.NOT_MEASURED:
            text = "No report within a week could measure it."
        case _:
            text = "Not measured yet: this needs a report whose data all date from after the change."
    return element("span", text)


def _effect(change: Change) -> Iterator[Markup]:
    """Yield the predicted and measured effect."""
    comparison = None if change.measured is None else change.measured.comparison
    if comparison is None:
        yield from _render_prediction(change)
        return
    checked = [
        prediction for prediction in comparison.predictions if prediction.result is not PredictionResult.NOT_CHECKED
    ]
    if checked:
        before = (
            {}
            if change.predicted is None
            else {prediction.quantity: prediction.now for prediction in change.predicted.predictions}
        )
        yield element("h3", "Predicted and measured")
        heads = ("quantity", "", "before", "predicted", "80 % interval", "measured", "")
        rows = (_check_cells(check, before.get(check.quantity)) for check in checked)
        yield wide_table("Predicted and measured", heads, rows, numbers=(2, 3, 4, 5))
        yield element(
            "p", "Upper bar: before. Lower bar: after. Bracket: 80 % interval of the prediction.", class_="about"
        )
    yield from _explain_missing_prediction(change, comparison)
    yield from _before_and_after(comparison)
    for head, lines in make_lists(comparison):
        yield element("details", element("summary", head), bullets(lines))
    yield render_block(make_load_table(comparison))
    yield from _reports(change)


def _render_prediction(change: Change) -> Iterator[Markup]:
    """Yield the prediction before there is a measurement."""
    predicted = change.predicted
    if predicted is None:
        yield element("p", "The prediction is unknown: the report before could not be read.", class_="about")
    elif predicted.reason:
        yield element("p", f"Not predicted: {predicted.reason}.", class_="about")
    else:
        yield element("p", f"Predicted, {prediction_origin(predicted.predictions)}:", class_="about")
        cells = map(prediction_cells, predicted.predictions)
        rows = ((quantity, was, then, f"{low} to {high}") for quantity, was, then, low, high in cells)
        yield wide_table("Predicted", ("quantity", "before", "predicted", "80 % interval"), rows, numbers=(1, 2, 3))


def _check_cells(check: PredictionCheck, before: float | None) -> tuple[Child, ...]:
    return (
        describe_quantity(check.quantity),
        draw_before_after(before, check.measured, Interval(check.low, check.high)),
        format_figure(before, check.unit),
        format_figure(check.then, check.unit),
        f"{format_figure(check.low, check.unit)} to {format_figure(check.high, check.unit)}",
        format_figure(check.measured, check.unit),
        render_line(Span(RESULTS[check.result], "word")),
    )


def _explain_missing_prediction(change: Change, comparison: Comparison) -> Iterator[Markup]:
    """Explain which predictions were not checked, and why."""
    if change.predicted is not None and change.predicted.reason:
        yield element("p", f"Not predicted: {change.predicted.reason}.", class_="about")
        return
    if lines := unchecked_lines(comparison.predictions):
        yield bullets(lines, "about")


def _before_and_after(comparison: Comparison) -> Iterator[Markup]:
    """Yield the quantities that decide the verdict, before and after."""
    decisive = [quantity for quantity in select_quantities(comparison.quantities) if quantity.decides]
    if decisive:
        rows = (
            (
                quantity.title,
                draw_before_after(quantity.before, quantity.after),
                format_figure(quantity.before, quantity.unit),
                format_figure(quantity.after, quantity.unit),
                render_line(Span(quantity.trend.value, "word")),
            )
            for quantity in decisive
        )
        yield element("h3", "Before and after")
        yield wide_table("Before and after", ("quantity", "", "before", "after", ""), rows, numbers=(2, 3))


def _reports(change: Change) -> Iterator[Markup]:
    if change.predicted is None or change.measured is None:
        return
    address = url_for("pages.compare", a=change.predicted.report, b=change.measured.report)
    before, after = make_time_element(change.predicted.time), make_time_element(change.measured.time)
    link = element("a", "Full comparison", href=address)
    yield element(
        "p", link, " of the reports at ", before, " and ", after, " (available while both are stored).", class_="about"
    )
