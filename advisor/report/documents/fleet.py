"""The summary of a fleet as a document.

Operators that could not be analysed are at the end: they cannot be ranked, and after a long table a terminal shows
only the end. The first line counts them.
"""

from collections.abc import Iterator
from typing import Final

from advisor.errors import AdvisorError
from advisor.model.finding import Severity
from advisor.model.formatting import UNKNOWN, format_age, format_names, format_setting, format_value
from advisor.model.results.fleet import Fleet, FleetFailure, FleetKnob, FleetOperator, FleetVerdict
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
from advisor.report.document_model import Bullets, Document, Headline, Paragraph, Row, Section, Span, Table
from advisor.report.report_wording import format_utc

HEADS: Final = ("operator", "severity", "finding", "lost", "concurrency", "QPS", "burst", "queue wait", "age of data")
_MAX_NAMED: Final = 5
_NOTE = "Lost is the time that the finding explains; an arrow leads from the setting in force to the one advised."


def make_fleet_document(fleet: Fleet) -> Document:
    """Build the summary of a fleet."""
    texts = (make_cells(operator, verdict, fleet.made) for operator, verdict in fleet.analysed())
    rows: list[Row] = [(name, Span(severity, "badge", severity), *cells) for name, severity, *cells in texts]
    table = Table("Operators", HEADS, rows, optional=("age of data", "burst", "lost", "queue wait", "QPS"))
    sections = [
        Section("", [table, Paragraph(_NOTE if rows else "", is_note=True)]),
        Section(f"Could not be analysed ({len(fleet.failed())})", [Bullets(list(failure_lines(fleet)))], "failed"),
    ]
    return Document(Headline(summarise_fleet(fleet), lead=describe_unfinished(fleet)), sections, title="Operators")


def summarise_fleet(fleet: Fleet) -> str:
    """Count the operators by severity."""
    verdicts = [verdict for _, verdict in fleet.analysed()]
    counts = [(sum(verdict.severity is severity for verdict in verdicts), severity.value) for severity in Severity]
    parts = [f"{count} {name}" for count, name in counts if count]
    if failed := len(fleet.failed()):
        parts.append(f"{failed} could not be analysed")
    if fleet.left:
        parts.append(f"{len(fleet.left)} left")
    total = len(fleet.operators) + len(fleet.left)
    return f"{total} operator{'' if total == 1 else 's'} at {format_utc(fleet.began)} UTC: {', '.join(parts) or 'none'}"


def describe_unfinished(fleet: Fleet) -> str:
    """Say how far an interrupted run got; "" if it is complete."""
    if not fleet.left:
        return ""
    total = len(fleet.operators) + len(fleet.left)
    return (
        f"Interrupted: {len(fleet.operators)} of {total} operators are finished; without --fresh, the command goes on "
        "from there."
    )


def make_cells(operator: FleetOperator, verdict: FleetVerdict, now: float) -> tuple[str, ...]:
    """Return the cells below `HEADS`; ages count up to ``now``."""
    wait, until = verdict.queue_wait_seconds, verdict.data_until
    return (
        operator.name,
        verdict.severity.value,
        verdict.finding.value,
        format_value(verdict.lost_seconds, Unit.SECONDS) if verdict.lost_seconds else UNKNOWN,
        _knob(SettingName.CONCURRENCY, verdict.concurrency),
        _knob(SettingName.QPS, verdict.qps) + (f" (upgrade to {verdict.upgrade})" if verdict.upgrade else ""),
        _knob(SettingName.BURST, verdict.burst),
        UNKNOWN if wait is None else format_value(wait, Unit.SECONDS),
        UNKNOWN if until is None else format_age(now - until),
    )


def _knob(name: str, knob: FleetKnob) -> str:
    """Format the current value, and the advised one if it differs."""
    now = format_setting(name, knob.current)
    return f"{now} -> {format_setting(name, knob.value)}" if knob.moves else now


def failure_lines(fleet: Fleet) -> Iterator[str]:
    """Group failures by reason: a store that is down stops many operators."""
    reasons: dict[FleetFailure, list[str]] = {}
    for operator, failure in fleet.failed():
        reasons.setdefault(failure, []).append(operator.name)
    for failure, names in reasons.items():
        error = AdvisorError(failure.error, where=failure.where, hint=failure.hint)
        yield f"{format_names(names, _MAX_NAMED)}: {error}"
