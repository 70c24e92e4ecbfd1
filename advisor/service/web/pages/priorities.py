"""Page of an operator's queue by priority: depth, wait and starvation."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from advisor.knowledge.defaults import PRIORITY_EVENT, PRIORITY_INITIAL_LIST
from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN
from advisor.model.report import Report
from advisor.model.results.load_history import ControllerPriorities, PriorityHistory, PriorityPast
from advisor.model.signal import Quality, Unit
from advisor.report.charts import Chart, Line
from advisor.report.document_model import (
    Block,
    Bullets,
    Paragraph,
    Section,
    Table,
)
from advisor.service.state.service_state import Service
from advisor.service.store.records import ReportRow
from advisor.service.web.json_values import make_priority_values
from advisor.service.web.page_layout import View, make_time_span
from advisor.service.web.pages.components import (
    explain_silent_sidecar,
    format_count,
    format_seconds,
    format_share,
    has_values,
    layout_charts,
    make_finding_link,
    make_history_headline,
    make_report_link,
    select_lines,
)
from advisor.service.web.pages.keys import finding_rows
from advisor.service.web.request_args import TimeRange, abort_if_unknown, get_time_range

_FIGURE: Final = ".depth_by_priority."
_WAIT: Final = ".queue_wait_seconds_mean"
_MIN_REPORTS: Final = 3
_CLASSIC: Final = "none"


def starvation_finding(row: ReportRow, report: Report) -> Iterator[Block]:
    """Yield the report's finding about starvation, if any."""
    starvation = next((finding for finding in report.findings if finding.code is FindingCode.PRIORITY_STARVATION), None)
    if starvation is not None:
        link = make_finding_link(starvation.code)
        yield Paragraph(("The report from ", make_report_link(row), " finds ", link, f": {starvation.summary}"))


def report_priorities(service: Service, name: str, span: TimeRange) -> Iterator[Section]:
    """Yield the last report's queue depths, and the queue wait of all reports."""
    last = service.latest_report(name)
    if last is not None:
        row, report = last
        cells = _cells(report)
        heads = ("controller", "priority", "mean depth", "largest depth", "mean wait, all priorities")
        about = Paragraph(("Time range of the report from ", make_time_span(row.time), "."), is_note=True)
        table = Table("Depths of the last report", heads, cells, numbers=(2, 3, 4))
        finding = list(starvation_finding(row, report))
        if cells or finding:
            yield Section("In the last report", [about, table, *finding], "report")
    rows, starved_rows = finding_rows(service, name, span, FindingCode.PRIORITY_STARVATION)
    waits = [(row.time, row.verdict.queue_wait_seconds) for row in reversed(rows)]
    # A clock that was set back makes times that do not ascend.
    waits = [waits[0], *(after for before, after in pairwise(waits) if after[0] > before[0])] if waits else []
    if len(waits) >= _MIN_REPORTS and has_values([value for _, value in waits[1:]]):
        line = Line("mean queue wait", "first", [value for _, value in waits[1:]])
        chart = Chart("Mean queue wait by report", Unit.SECONDS, [time for time, _ in waits], [line], ())
        note = Paragraph(
            f"Starvation was the main finding in {len(starved_rows)} of {len(rows)} reports of the {span.words}."
        )
        yield Section("In reports over time", [note, layout_charts([chart], "reports")], "reports")


def _cells(report: Report) -> list[tuple[str, ...]]:
    """Return controller, priority, mean and maximum depth, and mean wait."""
    by_priority: dict[tuple[str, str], dict[str, float]] = {}
    waits: dict[str, float] = {}
    for name, figure in report.figures.items():
        if name.endswith(_WAIT):
            waits[name.removeprefix("controllers.").removesuffix(_WAIT)] = figure.value
        left, is_depth, right = name.partition(_FIGURE)
        priority, _, kind = right.rpartition(".")
        if is_depth:
            by_priority.setdefault((left.removeprefix("controllers."), priority), {})[kind] = figure.value
    return [
        (
            controller,
            "classic queue" if priority == _CLASSIC else priority,
            format_count(depths.get("mean")),
            format_count(depths.get("peak")),
            format_seconds(waits.get(controller)),
        )
        for (controller, priority), depths in by_priority.items()
    ]


_HEADS: Final = (
    "priority",
    "now",
    "peak",
    "mean wait",
    "oldest key now",
    "oldest key, peak",
    "processed",
    "share",
    "starved",
    "quality",
)
_NAMES: Final = {
    str(PRIORITY_EVENT): "changes",
    str(PRIORITY_INITIAL_LIST): "initial list, resync",
    "": "classic queue",
}
_QUALITIES: Final = {
    Quality.EXACT: "exact: from the operator's own metrics or its verbose log.",
    Quality.ESTIMATED: (
        "estimated: from the queue as the sidecar reconstructs it; compare its depth with the operator's own."
    ),
    Quality.LOWER_BOUND: "lower bound: events that the log does not show are missing.",
}

_EXPLANATIONS: Final = (
    (
        "Depth is the maximum of each interval. Wait is the mean of the keys processed in it. Keys that still wait are "
        "not part of it, so look at the oldest ready key to see starvation."
    ),
    (
        "A priority starves while its oldest key has waited for 30 s or more and the workers process almost only keys "
        "of higher priorities."
    ),
)


def make_view(service: Service, name: str) -> View:
    """Return the page of an operator's priorities."""
    abort_if_unknown(service, name)
    span = get_time_range()
    history = service.loads.priorities(name, span.seconds)
    headline = make_history_headline("Priorities", service, name, span, history)
    if history is None:
        sections = [_empty(service, name, span), *report_priorities(service, name, span)]
    else:
        sections = [
            Section("Does a priority starve?", _verdict(service, name, history), "starvation"),
            *(_controller(history, controller, number) for number, controller in enumerate(history.controllers)),
            Section("Accuracy of these figures", _quality(history), "quality"),
        ]
    data = make_priority_values(service, name, span)
    return View(title=f"Priorities of {name}", headline=headline, sections=sections, data=data, operator=name)


def _empty(service: Service, name: str, span: TimeRange) -> Section:
    kind = service.kind(name)
    if kind == "sidecar":
        text = explain_silent_sidecar(service, name, span, "queue", "no key has been processed")
    elif kind == "scrape":
        text = f"Fewer than two scrapes of the operator are stored for the {span.words}."
    else:
        text = (
            "There is no history by priority: for operators in Prometheus the service stores reports, not samples. "
            "Figures from reports are below. Configure a scrape of the operator for depths, or a sidecar for waits too."
        )
    return Section("By priority", [Paragraph(text, style="empty")], "priorities")


def _verdict(service: Service, name: str, history: PriorityHistory) -> list[Block]:
    lines = [line for controller in history.controllers for line in _describe_starvation(controller)]
    unknown = [controller.controller for controller in history.controllers if not _is_queue_known(controller)]
    if unknown:
        which = "" if len(unknown) == len(history.controllers) else f" for {', '.join(unknown)}"
        lines.append(Paragraph(f"Not known{which}: {_NO_QUEUE}", style="stale"))
    if not lines:
        several = any(len(controller.priorities) > 1 for controller in history.controllers)
        text = (
            "No: keys of lower priorities were processed as well whenever they waited long."
            if several
            else "No: there is only one priority, and its keys are processed in order."
        )
        lines = [Paragraph(text)]
    last = service.latest_report(name)
    return [*lines, *(() if last is None else starvation_finding(*last))]


_NO_QUEUE: Final = (
    "the sidecar does not watch the objects, so it cannot follow the queue. Let it watch them: remove --no-watch, and "
    "check its RBAC."
)


def _is_queue_known(past: ControllerPriorities) -> bool:
    """Whether depths of the queue are known; a sidecar without watches sees only reconciles."""
    return past.origin != "sidecar" or any(has_values(priority.depths) for priority in past.priorities)


def _describe_starvation(past: ControllerPriorities) -> Iterator[Block]:
    """Describe the priorities that starve, now or in the time range."""
    for priority in past.priorities:
        if not priority.starved_seconds and not priority.is_starving:
            continue
        when = "now" if priority.is_starving else "not now"
        note = f"{past.controller}, priority {_name(priority)}: {when}"
        if priority.starved_seconds:
            note += f", {format_seconds(priority.starved_seconds)} in total"
        if priority.oldest_peak_seconds is not None:
            note += f"; its oldest key waited up to {format_seconds(priority.oldest_peak_seconds)}"
        doubt = (
            " This follows from depths alone: the queue did not shrink while keys were processed."
            if past.origin == "operator"
            else ""
        )
        text = f"{note}, while keys of higher priorities were processed.{doubt}"
        yield Paragraph(text, style="stale" if priority.is_starving else "")


def _controller(history: PriorityHistory, past: ControllerPriorities, number: int) -> Section:
    is_known = _is_queue_known(past)
    rows = [_row(priority, is_known=is_known) for priority in past.priorities]
    table = Table(f"Priorities of {past.controller}", _HEADS, rows, numbers=range(1, len(_HEADS)))
    mean_text = (
        f"Mean wait of all priorities: {format_seconds(past.wait_seconds_mean)} ({format_count(past.served)} keys "
        "processed)."
    )
    parts = [
        table,
        Paragraph(mean_text, is_note=True),
        *_notes(past),
        layout_charts(_render_charts(history, past), f"queue-{number}"),
    ]
    return Section(past.controller, parts, f"controller-{number}")


def _notes(past: ControllerPriorities) -> Iterator[Block]:
    if not _is_queue_known(past):
        yield Paragraph(f"Queue and priorities are not known: {_NO_QUEUE}", is_note=True)
    elif [priority.priority for priority in past.priorities] == [""]:
        text = "This is the classic queue of KubeRay up to 1.6: first in, first out, without priorities."
        yield Paragraph(text, is_note=True)
    elif past.origin == "operator" and len(past.priorities) > 1:
        text = "The operator's metrics have depths by priority, but waits only for all priorities. A sidecar has both."
        yield Paragraph(text, is_note=True)
    errors = [abs(priority.depth_error) for priority in past.priorities if priority.depth_error is not None]
    if errors:
        off = (
            f"differed from the operator's by {format_count(max(errors))}" if max(errors) else "matched the operator's"
        )
        text = f"At the last scrape the depth of the reconstructed queue {off}."
        yield Paragraph(text, is_note=True)


def _row(past: PriorityPast, *, is_known: bool) -> list[str]:
    starved = format_seconds(past.starved_seconds) if past.starved_seconds else "no"
    return [
        _name(past) if is_known or past.priority else "all priorities",
        format_count(past.depth_now),
        format_count(past.depth_peak),
        format_seconds(past.wait_seconds_mean),
        format_seconds(past.oldest_now_seconds),
        format_seconds(past.oldest_peak_seconds),
        format_count(past.served),
        format_share(past.served_share),
        starved if is_known else UNKNOWN,
        past.quality.value.replace("_", " "),
    ]


def _name(past: PriorityPast) -> str:
    """Return the priority with KubeRay's use of it."""
    known = _NAMES.get(past.priority)
    return f"{past.priority} ({known})".strip() if known and past.priority else known or past.priority


def _render_charts(history: PriorityHistory, past: ControllerPriorities) -> Iterator[Chart]:
    waits = [(_name(priority), priority.waits) for priority in past.priorities]
    if not any(has_values(values) for _, values in waits):
        waits = [("all priorities", past.waits)]
    for title, unit, rows in (
        ("Keys waiting", Unit.COUNT, [(_name(priority), priority.depths) for priority in past.priorities]),
        ("Mean queue wait", Unit.SECONDS, waits),
        ("Oldest ready key", Unit.SECONDS, [(_name(priority), priority.oldest) for priority in past.priorities]),
    ):
        if lines := select_lines(rows):
            yield Chart(f"{title}: {past.controller}", unit, history.bounds, lines, ())


def _quality(history: PriorityHistory) -> list[Block]:
    shown = {priority.quality for controller in history.controllers for priority in controller.priorities}
    texts = [_QUALITIES[quality] for quality in Quality if quality in shown]
    texts += _EXPLANATIONS
    return [Bullets(texts), Paragraph(("The finding: ", make_finding_link(FindingCode.PRIORITY_STARVATION)))]
