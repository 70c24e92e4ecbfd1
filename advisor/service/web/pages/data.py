"""Pages about data sources: of all operators, and of one in detail."""

from collections import defaultdict
from typing import Final

from flask import Blueprint, url_for

from advisor.model.formatting import UNKNOWN, format_age
from advisor.model.report import Report
from advisor.report.rendering.html_document import Section, wide_table
from advisor.report.rendering.markup import Child, Markup, blocks, bullets, element, wrap_name
from advisor.report.report_wording import group_missing_figures
from advisor.service.state.service_state import RunState, Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.page_layout import View, make_time_element, render_view
from advisor.service.web.pages.components import describe_failure, format_seconds
from advisor.service.web.request_args import abort_unknown_operator

_SOURCE_HEADS: Final = ("operator", "source", "next analysis", "duration", "consecutive failures", "last error")


def register(routes: Blueprint, service: Service) -> None:
    """``/data`` and ``/data/NAME``."""
    routes.add_url_rule("/data", "data", lambda: render_view(_data(service)))
    routes.add_url_rule("/data/<path:name>", "operator_data", lambda name: render_view(_operator_data(service, name)))


def _data(service: Service) -> View:
    now = service.clock()
    header = element("header", element("h1", "Data"), element("p", "Data sources and the state of their analyses."))
    problem = service.store.problem
    issues = service.health_issues()
    problems = [f"{issue.operator}: {issue.text}" if issue.operator else issue.text for issue in issues]
    notes = [bullets(problems, "stale")] if problems else []
    targets = service.targets()
    rows = [_source_row(service, target, now) for target in targets]
    table = (
        wide_table("Sources", _SOURCE_HEADS, rows, numbers=(3, 4))
        if rows
        else element("p", "No operator is configured. Add one to the service's configuration.", class_="empty")
    )
    size_bytes = service.store.size_bytes()
    size = element("p", f"The history database has {size_bytes / 1e6:.1f} MB.")
    sections = [Section("sources", "Sources", blocks([*notes, table])), Section("history", "History", size)]
    data = {"problem": problem, "size_bytes": size_bytes, "troubles": issues, "sources": targets}
    return View(title="Data", header=header, sections=sections, data=data)


def _source_row(service: Service, state: RunState, now: float) -> list[Child]:
    """Return the state of one operator's analyses as a table row."""
    if state.hangs:
        next_analysis = "over the time limit"
    elif state.running_since is not None:
        next_analysis = f"running for {max(0.0, now - state.running_since):.0f} s"
    else:
        next_analysis = f"in {max(0.0, state.next_due - now):.0f} s"
    failure = state.last_failure
    error = None if failure is None else element("span", failure.error, class_="stale")
    return [
        element("a", wrap_name(state.name), href=url_for("pages.operator_data", name=state.name), class_="long"),
        service.kind(state.name) or UNKNOWN,
        next_analysis,
        format_seconds(state.last_duration_seconds),
        f"{state.failures}",
        error,
    ]


def _operator_data(service: Service, name: str) -> View:
    status = service.store.status(name)
    target = next((target for target in service.targets() if target.name == name), None)
    if status is None and target is None:
        abort_unknown_operator(name)
    row = None if status is None else status.report
    report = service.readable_report(row)
    sections = []
    if target is not None:
        table = wide_table("Schedule", _SOURCE_HEADS, [_source_row(service, target, service.clock())], numbers=(3, 4))
        sections.append(Section("schedule", "Schedule", table))
    if status is not None:
        sections.append(Section("freshness", "Age of the data", _freshness(service, status)))
    if report is not None:
        sections += [
            Section("read", "Input", _read(report)),
            Section("queries", "Queries and their figures", _queries(report)),
        ]
        if report.missing:
            sections.append(Section("missing", "Missing figures", _render_missing(report)))
    header = element("header", element("h1", wrap_name(name)), element("p", "Data source of its reports."))
    data = {
        "schedule": target,
        "report": None if row is None else row.id,
        "source": None if report is None else report.source,
        "queries": {} if report is None else _group_by_origin(report),
        "missing": () if report is None else report.missing,
    }
    return View(title=f"Data of {name}", header=header, sections=sections, data=data, operator=name)


def _freshness(service: Service, status: OperatorStatus) -> Markup:
    now = service.clock()
    parts: list[Child] = []
    if status.report is None:
        parts.append(element("p", "There is no report yet; see the last error under Schedule.", class_="empty"))
    else:
        made = status.report.time
        parts.append(
            element("p", "The last report is from ", make_time_element(made), f", {format_age(now - made)} ago.")
        )
        until = status.report.verdict.data_until
        if until is not None:
            age = now - until
            parts.append(element("p", "Its data end at ", make_time_element(until), f", {format_age(age)} ago."))
            if age > service.stale_after():
                parts.append(
                    element("p", "The data are out of date: check the last error and the data source.", class_="stale")
                )
    if status.failure is not None:
        parts.append(describe_failure(status.failure))
    return blocks(parts)


def _read(report: Report) -> Markup:
    source, window = report.source, report.source.window
    notes = [element("li", element("code", note.where), f": {note.message}") for note in source.notes]
    rows: list[tuple[Child, Child]] = [
        ("source", source.kind),
        ("from", make_time_element(window.start)),
        ("to", make_time_element(window.end)),
        ("samples", f"{source.samples:,}"),
        ("log lines", f"{source.log_lines:,}"),
        ("object changes", f"{source.object_changes:,}"),
    ]
    skipped = [element("h3", "Notes on the input"), element("ul", blocks(notes))] if notes else []
    return blocks([wide_table("Input", ("input", "value"), rows), *skipped])


def _group_by_origin(report: Report) -> dict[str, list[str]]:
    """Group the figures by query, file or line."""
    groups: dict[str, list[str]] = defaultdict(list)
    for name, figure in report.figures.items():
        groups[figure.origin].append(name)
    return dict(groups)


def _queries(report: Report) -> Markup:
    rows = [(element("code", origin), _names(names)) for origin, names in _group_by_origin(report).items()]
    if not rows:
        return element("p", "The input gave no figures.", class_="empty")
    table = wide_table("Queries and their figures", ("query or place in the input", "figures"), rows)
    return element("details", element("summary", f"{len(rows)} queries or places in the input"), table)


def _render_missing(report: Report) -> Markup:
    rows = [(reason, _names(names)) for reason, names in group_missing_figures(report).items()]
    table = wide_table("Missing figures", ("reason", "figures"), rows)
    return element("details", element("summary", f"{len(report.missing)} figures, by reason"), table)


def _names(names: list[str]) -> Markup:
    return element("code", ", ".join(names))
