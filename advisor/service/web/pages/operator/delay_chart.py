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


def make_delay_chart(
    delay: DelayChart, objective: Objective, marks: Iterable[Mark], *, shows_longest: bool = False
) -> Chart:
    """Chart the delay of requests, or the range that metrics give for it.

    The upper line is the figure that the page states beside it: the 95th percentile, or the longest delay.
    """
    name, upper = ("longest", delay.longest_seconds) if shows_longest else ("95th percentile", delay.p95_seconds)
    lines = [
        Line(name, "pale", upper, filled=True),
        Line("median of all requests", "first", delay.median_seconds),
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
