"""States of an operator as a coloured timeline. Bars also differ in height, for readers who do not see colours."""

from collections.abc import Iterator, Sequence
from typing import Final

from flask import url_for

from advisor.diagnosis.findings import RULES
from advisor.model.formatting import format_age
from advisor.model.signal import Window
from advisor.report.document_model import Block, Bullets, Fold, Html, Span
from advisor.report.rendering.markup import Markup, blocks, element
from advisor.report.report_wording import format_utc
from advisor.report.summary.headline import capitalise
from advisor.service.state.change_log import Change
from advisor.service.state.freshness import Health
from advisor.service.state.state_history import Segment
from advisor.service.web.page_layout import make_time_span
from advisor.service.web.pages.changes import make_verdict_span
from advisor.service.web.pages.components import make_health_badge

_HEIGHT_PERCENT: Final = {Health.CRITICAL: 100, Health.WARNING: 68, Health.UNKNOWN: 14, Health.OK: 36}
_MIN_WIDTH_PERCENT: Final = 0.6
_MIN_SMALL_WIDTH_PERCENT: Final = 2.5
"""A problem of seconds stays visible among hours."""
_TITLES: Final = {rule.code.value: rule.title for rule in RULES}
_PAST_TITLES: Final = {rule.code.value: capitalise(rule.past_title or rule.title) for rule in RULES}
_MAX_EVENTS: Final = 3
_MAX_FOLDED_EVENTS: Final = 100


def draw_small_timeline(segments: Sequence[Segment]) -> Markup:
    """Draw states for a row of a table; nothing if they cover no time."""
    if not segments or segments[0].start >= segments[-1].end:
        return Markup("")
    window = Window(segments[0].start, segments[-1].end)
    bars = _draw_bars(segments, window, _MIN_SMALL_WIDTH_PERCENT)
    return element("svg", *bars, class_="timeline small", role="img", aria_label=_describe(segments, window))


def draw_timeline(operator: str, segments: Sequence[Segment], changes: Sequence[Change], window: Window) -> list[Block]:
    """Draw the states and changes of settings in a window that ends now, and list them below, the newest first."""
    shown = [segment for segment in segments if segment.end >= window.start]
    marks = (_draw_mark(change, window) for change in changes if change.time in window)
    bars = _draw_bars(shown, window, _MIN_WIDTH_PERCENT)
    picture = element("svg", *bars, *marks, class_="timeline", role="img", aria_label=_describe(shown, window))
    ages = (f"{format_age(window.seconds)} ago", f"{format_age(window.seconds / 2)} ago", "now")
    axis = element("p", blocks(element("span", age) for age in ages), class_="timeline-axis")
    events = sorted((*_list_states(shown, window), *_list_changes(operator, changes)), key=lambda event: -event[0])
    items = [(make_time_span(time), " ", *parts) for time, parts in events[: _MAX_EVENTS + _MAX_FOLDED_EVENTS]]
    newest, folded = (Bullets(part, style="events") for part in (items[:_MAX_EVENTS], items[_MAX_EVENTS:]))
    return [Html(blocks([picture, axis])), newest, Fold(f"{len(folded.items)} earlier", [folded])]


def _get_percent(time: float, window: Window) -> float:
    return 100.0 * min(1.0, max(0.0, (time - window.start) / window.seconds))


def _draw_bars(segments: Sequence[Segment], window: Window, min_width_percent: float) -> Iterator[Markup]:
    """Yield the bars, the worst last so that they lie on top."""
    for segment in sorted(segments, key=lambda segment: _HEIGHT_PERCENT[segment.health]):
        left = _get_percent(segment.start, window)
        width = max(_get_percent(segment.end, window) - left, min_width_percent if segment.finding else 0.0)
        height = _HEIGHT_PERCENT[segment.health]
        name = f"{segment.health.label} {segment.finding}".strip()
        title = f"{name}: {format_utc(segment.start)} UTC, for {format_age(segment.end - segment.start)}"
        yield element(
            "svg",
            element("title", title),
            element("rect", width="100%", height="100%", class_=segment.health.value),
            x=f"{min(left, 100.0 - width):.2f}%",
            y=f"{100 - height}%",
            width=f"{width:.2f}%",
            height=f"{height}%",
        )


def _draw_mark(change: Change, window: Window) -> Markup:
    return element(
        "svg",
        element("title", f"{change.description}: {format_utc(change.time)} UTC"),
        element("line", y2="100%"),
        element("path", d="M0 -12l5 6l-5 6l-5 -6z"),
        x=f"{_get_percent(change.time, window):.2f}%",
        class_="timeline-mark",
    )


def _describe(segments: Sequence[Segment], window: Window) -> str:
    seconds = dict.fromkeys((segment.health for segment in segments), 0.0)
    for segment in segments:
        seconds[segment.health] += window.overlap(segment.start, segment.end)
    parts = (f"{health.label} for {format_age(seconds[health])}" for health in Health if health in seconds)
    return f"states of the last {format_age(window.seconds)}: {', '.join(parts)}"


_Event = tuple[float, tuple[str | Span, ...]]


def _list_states(segments: Sequence[Segment], window: Window) -> Iterator[_Event]:
    for segment in segments:
        if segment.health is Health.OK:
            continue
        is_ongoing = segment.end >= window.end
        titles = _TITLES if is_ongoing else _PAST_TITLES
        what = Span("No data")
        if segment.finding:
            address = url_for("pages.report", number=segment.report_id)
            what = Span(segment.reason or titles.get(segment.finding, segment.finding), href=address)
        length = format_age(segment.end - segment.start)
        when = f", {length} so far" if is_ongoing else f", for {length}"
        yield segment.start, (make_health_badge(segment.health), " ", what, when)


def _list_changes(operator: str, changes: Sequence[Change]) -> Iterator[_Event]:
    address = url_for("pages.changes", name=operator)
    for change in changes:
        link = Span(change.description, href=address)
        yield change.time, ("\N{BLACK DIAMOND} Settings changed: ", link, " ", make_verdict_span(change))
