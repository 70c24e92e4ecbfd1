"""The report as one HTML file, and its sections for pages."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from advisor.model.finding import Finding
from advisor.model.formatting import format_names, format_value
from advisor.model.report import Report, Timeline
from advisor.report import reason_wording
from advisor.report import report_wording as wording
from advisor.report.charts import Chart, Line, draw_figure, draw_range, draw_shares
from advisor.report.html_document import Section, page, style_text, wide_table
from advisor.report.markup import Markup, blocks, bullets, element, wrap_name

_MOST_CONTROLLERS = 3
_LEAST_OF_BUSIEST = 0.05
"""A controller with less than this part of the busiest one's work has no charts."""


_CONTROLLER_CHARTS = (
    ("Keys waiting", (("depth_peak", "keys waiting", "first", True),)),
    (
        "Workers",
        (("busy_workers_mean", "busy", "first", True), ("max_concurrent_reconciles", "configured", "second", False)),
    ),
    (
        "Queue wait",
        (
            ("queue_wait_seconds_mean", "mean", "first", False),
            ("oldest_wait_seconds_peak", "oldest waiting key", "second", False),
        ),
    ),
)
"""Title, then quantity, name, style and filling of each line."""
_CLIENT_LINES = (
    ("api_seconds_mean", "API server", "first", True),
    ("limiter_wait_seconds_mean", "client limiter", "second", False),
)
_CLIENT_LINE = (("request_seconds_mean", "API server and client limiter", "first", True),)


def make_charts(report: Report) -> list[Chart]:
    """Return the charts in order; none if the input has no samples over time."""
    timeline = report.timeline
    if timeline is None:
        return []
    wanted = [(name, f"{title}: {name}", lines) for name in _rank(timeline) for title, lines in _CONTROLLER_CHARTS]
    client = _CLIENT_LINE if timeline.find("api_seconds_mean") is None else _CLIENT_LINES
    charts = []
    for controller, title, lines in (*wanted, ("", "Time of a request, mean", client)):
        drawn = [
            (found.unit, Line(name, style, found.values, filled=filled))
            for quantity, name, style, filled in lines
            if (found := timeline.find(quantity, controller)) is not None
        ]
        if drawn:
            charts.append(Chart(title, drawn[0][0], timeline.bounds, [line for _, line in drawn], report.episodes))
    return charts


def _rank(timeline: Timeline) -> list[str]:
    """Return the controllers that worked most, the busiest first."""
    worked = {
        one.controller: sum(value or 0.0 for value in one.values)
        for one in timeline.series
        if one.quantity == "busy_workers_mean"
    }
    ranked = sorted(worked, key=lambda name: (-worked[name], name))[:_MOST_CONTROLLERS]
    return [name for name in ranked if worked[name] >= _LEAST_OF_BUSIEST * worked[ranked[0]]]


_FIGURE = "figure-"
"""Prefix of the id of each row of figures."""
_MOST_REASONS = 2
_RULED_OUT = "What was ruled out, and why"
_ABOUT_CHECKS = "Checks that would refute a finding. Ruled out: the data says no, so the finding stands."


def render_html(report: Report) -> str:
    """Render the whole document."""
    return page(
        f"{report.operator} operator: {report.verdict}",
        report_header(report),
        list(report_sections(report)),
        skip="Skip to the advice",
        style=style_text(("style.css",)),
    )


def report_header(report: Report) -> Markup:
    """Render the verdict, its subject, and a summary of the advice."""
    severity = report.findings[0].severity.value
    return element(
        "header",
        blocks(
            [
                element("p", wording.source_line(report), class_="source"),
                *([element("p", line, class_="source")] if (line := wording.profile_line(report)) else []),
                element("h1", element("span", severity, class_=f"badge {severity}"), " ", report.verdict),
                element("p", wording.summarise_advice(report), class_="short"),
            ]
        ),
        class_=severity,
    )


def report_sections(report: Report) -> Iterator[Section]:
    """Yield each section that is not empty."""
    yield from _reasons(report)
    yield Section("advice", "Advice", blocks(_advice(report)))
    if charts := blocks(draw_figure(one, f"chart-{index}") for index, one in enumerate(make_charts(report))):
        yield Section("timeline", "Over time", element("div", charts, class_="charts"))
    anchors = [list(_anchors(one, place, report)) for place, one in enumerate(report.findings)]
    findings = map(_render_finding, report.findings, anchors)
    yield Section("findings", "Findings", blocks(findings))
    if checks := [cells for one in report.findings for cells in wording.check_cells(one)]:
        heads = ("check", "outcome", "what the data says", "finding")
        table = wide_table(_RULED_OUT, heads, checks)
        yield Section("checks", _RULED_OUT, blocks([element("p", _ABOUT_CHECKS, class_="about"), table]))
    if budget := blocks(_budget(report)):
        yield Section("budget", "Busy workers' time by cause", budget)
    if starts := list(_render_starts(report)):
        yield Section("start", "Start of RayClusters", blocks(starts))
    if keys := [(element("code", wrap_name(name)), *cells) for name, *cells in wording.key_cells(report)]:
        yield Section(
            "keys",
            "Top keys and namespaces",
            wide_table("Top keys and namespaces", wording.KEY_HEADS, keys, numbers=range(1, 6)),
        )
    if len(report.episodes) > 1:
        yield Section("episodes", "Episodes", _episodes(report))
    if notes := report.source.notes:
        items = (element("li", element("code", wrap_name(note.where)), f": {note.message}") for note in notes)
        yield Section("notes", "About the input", element("ul", blocks(items)))
    if report.missing:
        yield Section("missing", "What is missing, and how to get it", blocks(_render_missing(report)))
    if report.figures:
        linked = {anchor for each in anchors for anchor in each}
        yield Section("figures", "Figures", _figures(report, linked))


def _reasons(report: Report) -> Iterator[Section]:
    if reasons := reason_wording.list_reasons(report, verbose=True):
        yield Section("reasons", "Reasons", blocks(map(_render_reason, reasons)))


def _render_reason(reason: reason_wording.ReasonTexts) -> Markup:
    parts = [
        element("h3", element("code", reason.kind)),
        element("p", reason.about, class_="about"),
        element("pre", element("samp", reason.message)),
    ]
    if reason.command:
        parts += [element("p", reason.fix), element("pre", element("code", reason.command))]
    return element("article", blocks(parts), class_=f"finding reason{' warning' if reason.command else ''}")


def _advice(report: Report) -> Iterator[Markup]:
    advice = report.advice
    if rows := wording.knob_rows(advice):
        yield wide_table(
            "Advice on each setting",
            ("setting", "now", "set", "do", "why"),
            (
                (setting, now, element("strong", to_set) if to_set else "", direction.value, reason)
                for setting, now, to_set, direction, reason in rows
            ),
            numbers=(1, 2),
        )
    else:
        yield element("p", f"No number: {advice.concurrency.reason}")
    if actions := reason_wording.list_other_actions(report):
        yield bullets(actions)
    if report.predictions:
        yield element("h3", "Expected effect")
        yield element("p", f"{wording.prediction_origin(report.predictions).capitalize()}.", class_="about")
        effects = (wording.prediction_cells(one) for one in report.predictions)
        yield wide_table(
            "Expected effect",
            ("quantity", "now", "then", "interval"),
            ((quantity, now, then, f"{low} to {high}") for quantity, now, then, low, high in effects),
            numbers=(1, 2),
        )
    if advice.patches:
        yield element("h3", "Patches")
    for index, patch in enumerate(advice.patches):
        text = element("pre", element("code", patch.text.rstrip("\n")))
        summary = element("summary", patch.title)
        yield element("details", summary, text, open="" if index == 0 else None)


def _render_finding(finding: Finding, anchors: Sequence[str]) -> Markup:
    """Render a finding; ``anchors`` link each figure of its evidence to its origin."""
    severity = finding.severity.value
    evidence = list(wording.select_evidence(finding))
    lines = (
        element("li", element("a", one.text, href=f"#{anchor}") if anchor else one.text)
        for one, anchor in zip(evidence, anchors, strict=True)
    )
    origins = [
        (None if anchor.startswith(_FIGURE) else anchor, f"{one.text}: {one.origin}")
        for one, anchor in zip(evidence, anchors, strict=True)
        if anchor
    ]
    heading = element(
        "h3", element("span", severity, class_=f"badge {severity}"), " ", element("code", finding.code.value)
    )
    return element(
        "article",
        blocks(
            [
                heading,
                element("p", wording.describe_finding(finding), class_="about"),
                element("p", finding.summary),
                element("ul", blocks(lines)) if evidence else None,
                _list("Where these figures come from", origins),
            ]
        ),
        class_=f"finding {severity}",
    )


def _anchors(finding: Finding, place: int, report: Report) -> Iterator[str]:
    """Yield the anchor of each figure's origin: a row of the table of figures, a line below the finding, or ""."""
    rows = {(one.value, one.origin): f"{_FIGURE}{row}" for row, one in enumerate(report.figures.values())}
    for number, one in enumerate(wording.select_evidence(finding)):
        own = f"origin-{place}-{number}" if one.origin else ""
        yield own if one.value is None else rows.get((one.value, one.origin), own)


def _list(title: str, lines: Iterable[tuple[str | None, str]]) -> Markup | None:
    """Render lines that open on demand, some with an id; None if there are none."""
    items = [element("li", line, id=name) for name, line in lines]
    if not items:
        return None
    return element("details", element("summary", title), element("ul", blocks(items)), class_="appendix")


def _budget(report: Report) -> Iterator[Markup]:
    shares = wording.budget_shares(report)
    if not shares:
        return
    parts = ", ".join(f"{one.name} {one.share:.0%}" for one in shares)
    yield draw_shares(shares, f"Busy workers' time: {parts}")
    rows = ((one.name, draw_range(one), f"{one.share:.0%}", one.bounds) for one in shares)
    yield wide_table("Shares of busy workers' time", ("part", "", "share", "bounds"), rows, numbers=(2, 3))


def _episodes(report: Report) -> Markup:
    start = report.source.window.start
    rows = []
    for one in report.episodes:
        kind, *rest = wording.episode_cells(one, start)
        rows.append([element("strong", kind, " (verdict)") if one.is_verdict else kind, *rest])
    return wide_table("Episodes", ("episode", "from", "to", "lost", "findings"), rows, numbers=(1, 2, 3))


def _figures(report: Report, linked: Collection[str]) -> Markup:
    anchors = (f"{_FIGURE}{row}" for row in range(len(report.figures)))
    rows = (
        (
            element("code", wrap_name(name), id=anchor if anchor in linked else None),
            format_value(one.value, one.unit),
            wording.describe_quality(one),
            one.origin,
        )
        for anchor, (name, one) in zip(anchors, report.figures.items(), strict=True)
    )
    summary = element("summary", f"All figures of the verdict's episode ({len(report.figures)})")
    table = wide_table("All figures", ("figure", "value", "quality", "origin"), rows, numbers=(1,))
    return element("details", summary, table, class_="appendix")


def _render_missing(report: Report) -> Iterator[Markup]:
    """Render figures that can be had, by what to do for them; then those of events that did not happen."""
    ways: dict[str, list[tuple[str, list[str]]]] = {}
    for reason, names in wording.group_missing_figures(report).items():
        ways.setdefault(wording.get_hint(reason, is_kuberay=report.settings.is_kuberay), []).append((reason, names))
    others = ways.pop("", [])
    if ways:
        rows = (
            (
                how,
                element("code", ", ".join(name for _, names in groups for name in names)),
                format_names([reason for reason, _ in groups], _MOST_REASONS),
            )
            for how, groups in ways.items()
        )
        count = sum(len(names) for groups in ways.values() for _, names in groups)
        summary = element("summary", f"Figures that you can add ({count})")
        heads = ("how to get them", "figures", "why they are missing")
        yield element("details", summary, wide_table("What is missing", heads, rows), class_="appendix")
    if others:
        items = (element("li", f"{reason}: ", element("code", ", ".join(names))) for reason, names in others)
        summary = element("summary", f"Figures of what did not happen ({sum(len(names) for _, names in others)})")
        yield element("details", summary, element("ul", blocks(items)), class_="appendix")


def _render_starts(report: Report) -> Iterator[Markup]:
    if unready := wording.unready_cells(report):
        yield element("p", wording.describe_unready(report))
        yield wide_table("RayClusters that are not ready", wording.UNREADY_HEADS, unready, numbers=(2,))
    if starts := wording.start_cells(report):
        yield element("p", wording.describe_start(report))
        yield wide_table("Start of RayClusters", wording.START_HEADS, starts, numbers=(1, 2))
