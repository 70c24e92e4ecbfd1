"""Pages about data sources: of all operators, and of one in detail."""

from collections import defaultdict
from typing import Final

from flask import url_for

from advisor.model.formatting import UNKNOWN, format_age
from advisor.model.report import Report
from advisor.model.results.checks import Check, Link, Outcome
from advisor.report.document_model import (
    Block,
    Bullets,
    Fold,
    Heading,
    Headline,
    Line,
    Paragraph,
    Row,
    Section,
    Span,
    Table,
)
from advisor.report.documents.checks import make_outcome_span
from advisor.report.report_wording import group_missing_figures
from advisor.service.state.collecting import is_collecting
from advisor.service.state.service_state import RunState, Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.page_layout import View, make_time_span
from advisor.service.web.pages.components import describe_failure, format_seconds
from advisor.service.web.request_args import abort_if_unknown

_SOURCE_HEADS: Final = ("operator", "source", "next analysis", "duration", "consecutive failures", "last error")


def make_view(service: Service) -> View:
    """Return the page of all sources."""
    now = service.clock()
    headline = Headline("Data", blocks=[Paragraph("Data sources and the state of their analyses.")])
    problem = service.store.problem
    issues = service.health_issues()
    problems = [f"{issue.operator}: {issue.text}" if issue.operator else issue.text for issue in issues]
    notes = [Bullets(problems, style="stale")] if problems else []
    targets = service.targets()
    rows = [_source_row(service, target, now) for target in targets]
    table = (
        Table("Sources", _SOURCE_HEADS, rows, numbers=(3, 4))
        if rows
        else Paragraph("No operator is configured. Add one to the service's configuration.", style="empty")
    )
    size_bytes = service.store.size_bytes()
    size = Paragraph(f"The history database has {size_bytes / 1e6:.1f} MB.")
    checks = {target.name: [*service.sidecar_checks(target.name), _check_analyses(target)] for target in targets}
    sections = [
        Section("Sources", [*notes, table], "sources"),
        Section("Checks", _render_checks(checks), "checks"),
        Section("History", [size], "history"),
    ]
    data = {"problem": problem, "size_bytes": size_bytes, "troubles": issues, "sources": targets, "checks": checks}
    return View(title="Data", headline=headline, sections=sections, data=data)


def _check_analyses(state: RunState) -> Check:
    """Check that the service gets reports from a source; ``kuberay-advisor check`` shows the same line."""
    if state.failures and (failure := state.last_failure) is not None:
        fix = failure.hint or "The service's log has the details."
        return Check(Link.SERVICE, Outcome.FAILED, f"The last analysis of {state.name} failed: {failure.error}", fix)
    if state.last_success is None:
        return Check(Link.SERVICE, Outcome.NOT_CHECKED, f"The first analysis of {state.name} has not ended yet.")
    return Check(Link.SERVICE, Outcome.OK, f"The service analyses {state.name}.")


def _render_checks(checks: dict[str, list[Check]]) -> list[Block]:
    """Return the checks that show more than the table of sources does: those of watchers and sidecars."""
    rows: list[Row] = [
        (Span(name, "name"), check.link.value, make_outcome_span(check), f"{check.text} {check.fix}")
        for name, listed in checks.items()
        for check in listed
        if check.link is not Link.SERVICE
    ]
    command = Span("kuberay-advisor check", "code")
    note = Paragraph(("The service cannot see monitors, rules or dashboards. ", command, " checks those, too."))
    return [Table("Checks", ("operator", "link", "result", "details"), rows), note]


def _source_row(service: Service, state: RunState, now: float) -> list[Line]:
    """Return the state of one operator's analyses as a table row."""
    if state.hangs:
        next_analysis = "over the time limit"
    elif state.running_since is not None:
        next_analysis = f"running for {max(0.0, now - state.running_since):.0f} s"
    else:
        next_analysis = f"in {max(0.0, state.next_due - now):.0f} s"
    failure = state.last_failure
    error = "" if failure is None else Span(failure.error, "stale")
    return [
        Span(state.name, "name", href=url_for("pages.operator_data", name=state.name)),
        service.kind(state.name) or UNKNOWN,
        next_analysis,
        format_seconds(state.last_duration_seconds),
        f"{state.failures}",
        error,
    ]


def make_operator_view(service: Service, name: str) -> View:
    """Return the page of one operator's source."""
    abort_if_unknown(service, name)
    status = service.store.status(name)
    target = next((target for target in service.targets() if target.name == name), None)
    row = None if status is None else status.report
    report = service.readable_report(row)
    sections = []
    if target is not None:
        table = Table("Schedule", _SOURCE_HEADS, [_source_row(service, target, service.clock())], numbers=(3, 4))
        sections.append(Section("Schedule", [table], "schedule"))
    if status is not None:
        sections.append(Section("Age of the data", _freshness(service, status), "freshness"))
    if report is not None:
        sections += [
            Section("Input", _read(report), "read"),
            Section("Queries and their figures", [_queries(report)], "queries"),
        ]
        if report.missing:
            sections.append(Section("Missing figures", [_render_missing(report)], "missing"))
    headline = Headline(name, blocks=[Paragraph("Data source of its reports.")])
    data = {
        "schedule": target,
        "report": None if row is None else row.id,
        "source": None if report is None else report.source,
        "queries": {} if report is None else _group_by_origin(report),
        "missing": () if report is None else report.missing,
    }
    return View(title=f"Data of {name}", headline=headline, sections=sections, data=data, operator=name)


def _freshness(service: Service, status: OperatorStatus) -> list[Block]:
    now = service.clock()
    parts: list[Block] = []
    if status.report is None:
        parts.append(Paragraph("There is no report yet; see the last error under Schedule.", style="empty"))
    else:
        made = status.report.time
        parts.append(Paragraph(("The last report is from ", make_time_span(made), f", {format_age(now - made)} ago.")))
        until = status.report.verdict.data_until
        if until is not None:
            age = now - until
            parts.append(Paragraph(("Its data end at ", make_time_span(until), f", {format_age(age)} ago.")))
            if age > service.stale_after():
                parts.append(
                    Paragraph("The data are out of date: check the last error and the data source.", style="stale")
                )
    if status.failure is not None:
        parts += describe_failure(status.failure, is_collecting=is_collecting(service, status))
    return parts


def _read(report: Report) -> list[Block]:
    source, window = report.source, report.source.window
    notes: list[Line] = [(Span(note.where, "code"), f": {note.message}") for note in source.notes]
    rows: list[Row] = [
        ("source", source.kind),
        ("from", make_time_span(window.start)),
        ("to", make_time_span(window.end)),
        ("samples", f"{source.samples:,}"),
        ("log lines", f"{source.log_lines:,}"),
        ("object changes", f"{source.object_changes:,}"),
    ]
    skipped = [Heading("Notes on the input"), Bullets(notes)] if notes else []
    return [Table("Input", ("input", "value"), rows), *skipped]


def _group_by_origin(report: Report) -> dict[str, list[str]]:
    """Group the figures by query, file or line."""
    groups: dict[str, list[str]] = defaultdict(list)
    for name, figure in report.figures.items():
        groups[figure.origin].append(name)
    return dict(groups)


def _queries(report: Report) -> Block:
    rows = [(Span(origin, "code"), _names(names)) for origin, names in _group_by_origin(report).items()]
    if not rows:
        return Paragraph("The input gave no figures.", style="empty")
    table = Table("Queries and their figures", ("query or place in the input", "figures"), rows)
    return Fold(f"{len(rows)} queries or places in the input", [table])


def _render_missing(report: Report) -> Block:
    rows = [(reason, _names(names)) for reason, names in group_missing_figures(report).items()]
    table = Table("Missing figures", ("reason", "figures"), rows)
    return Fold(f"{len(report.missing)} figures, by reason", [table])


def _names(names: list[str]) -> Span:
    return Span(", ".join(names), "code")
