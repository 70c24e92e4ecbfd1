"""The chart of the operator delay, with incidents, changes and gaps marked."""

from collections.abc import Iterable, Iterator
from typing import Final

from flask import url_for

from advisor.model.incident import Objective
from advisor.model.signal import Unit, Window
from advisor.report.charts import Chart, Line, Mark
from advisor.service.record.values import DelayChart, RecordedIncident
from advisor.service.state.change_log import Change
from advisor.service.web.pages.components import has_values, use_arrows

TITLE: Final = "Operator delay"


def make_delay_chart(delay: DelayChart, objective: Objective, marks: Iterable[Mark]) -> Chart:
    """Chart the delay of requests, or the range that metrics give for it."""
    lines = [
        Line("95th percentile", "pale", delay.p95_seconds, filled=True),
        Line("median", "first", delay.median_seconds),
        Line("from metrics: at most", "pale", delay.high_seconds, filled=True),
        Line("at least", "first", delay.low_seconds),
    ]
    limit = Line("objective", "limit", [objective.delay_seconds] * (len(delay.bounds) - 1))
    gaps = (Mark(gap.start, gap.end, "gap", "not observed") for gap in delay.gaps)
    shown = [*(line for line in lines if has_values(line.values)), limit]
    return Chart(TITLE, Unit.SECONDS, delay.bounds, shown, marks=[*marks, *gaps], is_logarithmic=True)


def mark_incident(recorded: RecordedIncident) -> Mark:
    """Mark the time of an incident."""
    incident, address = recorded.incident, url_for("pages.incident", number=recorded.id)
    return Mark(incident.since, incident.until or incident.last_late, "incident", f"incident {recorded.id}", address)


def mark_changes(operator: str, changes: Iterable[Change], window: Window) -> Iterator[Mark]:
    """Mark the changes in a window, each named by its first setting."""
    for change in changes:
        if change.since in window:
            first, _, others = change.description.partition(", ")
            label = use_arrows(first) + (others and ", \N{HORIZONTAL ELLIPSIS}")
            yield Mark(change.since, change.since, "change", label, url_for("pages.changes", name=operator))
