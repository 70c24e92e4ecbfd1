"""An operator's last day in a row of the list. Bars also differ in height, for readers who do not see colours."""

from typing import Final

from advisor.model.advice import DAY_SECONDS
from advisor.model.formatting import format_age
from advisor.model.signal import Window
from advisor.report.rendering.markup import Markup, element, join
from advisor.service.store.recorded.tables import Record

_HEIGHT_PERCENT: Final = {"unknown": 14, "ok": 36, "critical": 100}
_MIN_INCIDENT_PERCENT: Final = 2.5
"""An incident of seconds stays visible among hours."""
_MAX_BARS: Final = 100


def draw_last_day(record: Record, operator: str, now: float) -> Markup:
    """Draw the incidents above the times that were observed; nothing if the record has neither."""
    day = Window(now - DAY_SECONDS, now)
    observed = record.list_observed(operator, day)[-_MAX_BARS:]
    incidents = [recorded.incident for recorded in record.list_incidents(operator, day, limit=_MAX_BARS)]
    late = [Window(max(day.start, incident.since), incident.until or now) for incident in incidents]
    whole = Window(min((part.start for part in (*observed, *late)), default=now), now)
    if whole.seconds <= 0.0:
        return Markup()
    layers = {"unknown": [whole], "ok": observed, "critical": late}
    bars = (_draw_bar(part, whole, style) for style, parts in layers.items() for part in parts)
    note = f"{len(late) or 'none'} in {format_age(whole.seconds)}"
    picture = element("svg", *bars, class_="timeline", aria_hidden="true")
    return join([picture, " ", element("span", note, class_="note")])


def _draw_bar(part: Window, whole: Window, style: str) -> Markup:
    width = max(100.0 * part.seconds / whole.seconds, _MIN_INCIDENT_PERCENT if style == "critical" else 0.0)
    left, height = min(100.0 * (part.start - whole.start) / whole.seconds, 100.0 - width), _HEIGHT_PERCENT[style]
    return element(
        "rect", class_=style, x=f"{left:.1f}%", y=f"{100 - height}%", width=f"{width:.1f}%", height=f"{height}%"
    )
