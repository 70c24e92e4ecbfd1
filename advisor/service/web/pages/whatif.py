"""Page with the what-if form, and the result of a run."""

from collections.abc import Iterator, Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final

from flask import Response, request, url_for

from advisor.analysis.whatif.answer import read_answer
from advisor.analysis.whatif.candidate_settings import (
    FIELDS,
    CandidateSettings,
    InvalidCandidateError,
    make_run_id,
    parse_candidate,
)
from advisor.analysis.whatif.job_queue import Phase
from advisor.analysis.whatif.runner import BusyError, WhatIfRun
from advisor.analysis.whatif.scenario import read_advised
from advisor.errors import NothingToAnalyseError
from advisor.model.formatting import capitalise, format_age
from advisor.model.report import Report
from advisor.report.document_model import (
    Block,
    Bullets,
    Headline,
    Html,
    Line,
    Paragraph,
    Section,
    Span,
)
from advisor.report.rendering.markup import Markup, element
from advisor.report.summary.recommendation_wording import summarise_recommendation
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.page_layout import View, make_time_span, redirect_to, render_view
from advisor.service.web.pages.components import use_arrows
from advisor.service.web.pages.parts.whatif_result import name_cell, result_sections, summarise_result
from advisor.service.web.request_args import abort_unknown_run, get_status_or_empty
from advisor.service.web.whatif_requests import (
    WhatIfInput,
    get_page_address,
    get_whatif_input,
    make_refusal,
    make_run_values,
    start_whatif,
)

_REFRESH_SECONDS: Final = 2
_SKIP: Final = "Skip to the settings"
_LABELS: Final = {
    "concurrency": ("Concurrency", "workers per controller", "numeric"),
    "qps": ("QPS", "API requests per second, or off for no rate limiter", "decimal"),
    "burst": ("Burst", "API requests above the QPS limit; no effect without it", "numeric"),
    "cpu": ("CPU limit", "cores, or off for no limit", "decimal"),
}
_OVER: Final = {
    Phase.CANCELLED: "Cancelled.",
    Phase.ABANDONED: "Stopped, because this page was closed. Press Predict to start again.",
    Phase.TIMED_OUT: "Stopped at the time limit (whatif.timeout). Raise it, or try again later.",
    Phase.FAILED: "Failed.",
}


def answer(service: Service, name: str) -> Response:
    """Show the page; a POST starts or cancels a run."""
    if request.method == "POST":
        return _handle_post(service, name)
    return render_view(_view(service, get_status_or_empty(service, name), request.args.to_dict(), {}))


def _handle_post(service: Service, name: str) -> Response:
    """Start or cancel a run, and redirect to its page."""
    status, given = get_status_or_empty(service, name), request.form.to_dict()
    if given.get("do") == "cancel" and service.whatif_runner is not None:
        known = service.whatif_runner.get_run(given.get("run", ""))
        if known is None or known.operator != name:
            abort_unknown_run()
        service.whatif_runner.cancel(known.id)
        return redirect_to(get_page_address(known))
    try:
        run = start_whatif(service, status, given)
    except InvalidCandidateError as error:
        return render_view(_view(service, status, given, error.problems))
    except (BusyError, NothingToAnalyseError) as error:
        return make_refusal(error)
    return redirect_to(get_page_address(run))


def _view(service: Service, status: OperatorStatus, given: Mapping[str, str], problems: Mapping[str, str]) -> View:
    """Return the page; `problems` has the allowed range of each invalid setting."""
    name = status.operator
    stored = get_whatif_input(service, name)
    if service.whatif_runner is None or stored.snapshot is None:
        return _explain_unavailable(name, stored, is_off=service.whatif_runner is None)
    now = CandidateSettings.from_settings(stored.snapshot.settings)
    run = None if problems else _run(service, stored, name, given)
    report = service.readable_report(status.report)
    texts = {**now.texts(), **_get_advised(report, now), **(now.texts() if given.keys() & set(FIELDS) else {})}
    texts |= {} if run is None else run.candidate.texts()
    texts = _omit_assumed(texts, now)
    texts |= {field: given[field] for field in FIELDS if field in given and run is None}
    gone = "This result is not stored any more. Press Predict to compute it again."
    is_gone = given.get("run") and run is None and not problems
    form = [
        Paragraph(gone if is_gone else "", style="stale"),
        Html(_form(name, texts, problems, is_new=run is None and not given and not problems)),
        _hints(name, now, report),
    ]
    sections = [Section("Settings to try", form, "settings"), *_result(run, report, given.get("cell", ""))]
    warnings = [*_render_warnings(status, stored, now, run), *_warn_of_new_recommendation(run, report)]
    headline = _header(name, run, warnings, stored.time, service.clock())
    return View(
        title=f"What-if of {name}",
        headline=headline,
        sections=sections,
        data={
            "operator": name,
            "basis": {"time": stored.time, "window": stored.snapshot.window, "missing_since": stored.missing},
            "now": now,
            "problems": problems,
            "what_if": None if run is None else make_run_values(run),
        },
        operator=name,
        skip=_SKIP,
        status=HTTPStatus.BAD_REQUEST if problems else HTTPStatus.OK,
        refresh_seconds=_REFRESH_SECONDS if run is not None and run.phase.is_active else 0,
    )


def _explain_unavailable(name: str, stored: WhatIfInput, *, is_off: bool) -> View:
    headline = Headline(f"What if {name} had other settings?")
    if is_off:
        parts: list[Block] = [Paragraph(("What-if runs are disabled: ", Span("whatif.at_a_time", "code"), " is 0."))]
    else:
        parts = [
            Paragraph(f"No load to simulate is known: {stored.missing}.", style="stale"),
            Paragraph("A prediction needs an observed load and the operator's settings at that time:"),
            Bullets(
                [
                    "create clusters while the service watches the operator; the next analysis finds the load;",
                    (
                        "if no metric shows the settings, give them with ",
                        Span("version", "code"),
                        " and ",
                        Span("args", "code"),
                        " of the operator in the service's configuration;",
                    ),
                    "a watcher also records single objects, which gives the best predictions.",
                ]
            ),
        ]
    section = Section("No prediction here yet", parts, "missing")
    data = {"operator": name, "missing": "what-if runs are disabled" if is_off else stored.missing, "what_if": None}
    return View(title=f"What-if of {name}", headline=headline, sections=[section], data=data, operator=name)


def _run(service: Service, stored: WhatIfInput, name: str, given: Mapping[str, str]) -> WhatIfRun | None:
    """Return the run from the URL, or one with the same settings."""
    assert service.whatif_runner is not None
    assert stored.snapshot is not None
    run = service.whatif_runner.get_run(given.get("run", ""))
    if run is not None:
        return run if run.operator == name else None
    if not given.keys() & set(FIELDS):
        return None
    try:
        candidate = parse_candidate(given, stored.snapshot.settings)
    except InvalidCandidateError:
        return None
    return service.whatif_runner.get_run(make_run_id(name, stored.time, candidate))


def _get_advised(report: Report | None, now: CandidateSettings) -> dict[str, str]:
    """Return the recommended values that differ from the current ones."""
    if report is None:
        return {}
    advice, current = report.preparation or report.advice, now.texts()
    knobs = {"concurrency": advice.concurrency, "qps": advice.qps, "burst": advice.burst, "cpu": advice.cpu_cores}
    advised = {field: f"{knob.value:.12g}" for field, knob in knobs.items() if knob.moves and knob.value is not None}
    return {field: text for field, text in advised.items() if text != current[field]}


def _omit_assumed(texts: Mapping[str, str], now: CandidateSettings) -> dict[str, str]:
    """Empty the field of a CPU limit that is not known: "off" is only what the model then assumes."""
    is_assumed = now.cpu_limit_cores is None and texts["cpu"] == now.texts()["cpu"]
    return {**texts, "cpu": ""} if is_assumed else dict(texts)


def _render_warnings(
    status: OperatorStatus, stored: WhatIfInput, now: CandidateSettings, run: WhatIfRun | None
) -> Iterator[Block]:
    """Yield warnings about changes since the load was observed."""
    if stored.missing:
        yield Paragraph(f"The last analysis found no load, so an earlier one is used: {stored.missing}.", style="stale")
    if status.report is None:
        return
    verdict = status.report.verdict
    # A run keeps its load while later analyses replace the snapshot.
    observed = (run.answer.now if run and run.answer else None) or now
    knobs = (("Concurrency", verdict.concurrency, observed.concurrency), ("QPS", verdict.qps, observed.qps))
    for title, knob, then in knobs:
        if knob.current is not None and max(knob.current, -1.0) != max(then, -1.0):
            note = f"{title} was {then:g} when the load was observed and is {knob.current:g} now."
            yield Paragraph(note, style="stale")


def _warn_of_new_recommendation(run: WhatIfRun | None, report: Report | None) -> Iterator[Block]:
    """Yield the present recommendation if a result, which keeps that of its own analysis, shows another."""
    if run is None or run.answer is None or report is None or report.recommendation is None:
        return
    summary = summarise_recommendation(report.recommendation)
    advised = run.answer.advised
    if advised is not None and advised.values != read_advised(report).values:
        yield Paragraph(use_arrows(f"The recommendation below is outdated. It is now: {summary}."), style="stale")


def _header(name: str, run: WhatIfRun | None, warnings: Sequence[Block], time: float, now: float) -> Headline:
    time = time if run is None else run.basis_time
    since = Paragraph(("Operator observed until ", make_time_span(time), f", {format_age(now - time)} ago."))
    notes = list(warnings)
    if run is not None and run.answer is not None:
        notes.append(Paragraph(Span(summarise_result(run.answer), "strong")))
        notes += [Paragraph(use_arrows(remark)) for remark in read_answer(run.answer).list_remarks()]
    return Headline(f"What if {name} had other settings?", blocks=[*notes, since])


def _form(name: str, texts: Mapping[str, str], problems: Mapping[str, str], *, is_new: bool) -> Markup:
    """Render the form; the script submits it without a click if `is_new`."""
    fields = [_field(field, texts[field], problems.get(field)) for field in FIELDS]
    return element(
        "form",
        *fields,
        element("button", "Predict", name="do", value="run"),
        class_="ask",
        data_send="" if is_new else None,
        method="post",
        action=url_for("pages.whatif", name=name),
    )


def _field(field: str, text: str, problem: str | None) -> Markup:
    title, about, mode = _LABELS[field]
    described_by = f"{field}-about {field}-wrong" if problem else f"{field}-about"
    return element(
        "div",
        element(
            "label",
            title,
            element(
                "input",
                name=field,
                value=text,
                inputmode=mode,
                autocomplete="off",
                maxlength=20,
                aria_describedby=described_by,
                aria_invalid="true" if problem else None,
            ),
        ),
        element("p", about, class_="about", id=f"{field}-about"),
        element("p", f"Enter {problem}.", class_="wrong", id=f"{field}-wrong", role="alert") if problem else None,
    )


def _hints(name: str, now: CandidateSettings, report: Report | None) -> Bullets:
    """Return links that fill in the current and the recommended settings."""
    current = _omit_assumed(now.texts(), now)
    links = {"current": current}
    if advised := _get_advised(report, now):
        links["recommended"] = current | advised
    items: list[Line] = []
    for title, texts in links.items():
        values: dict[str, Any] = dict(texts)
        shown = {**texts, "cpu": texts["cpu"] or "not known, so the model assumes none"}
        settings = ", ".join(f"{_LABELS[field][0]} {shown[field] or '-'}" for field in FIELDS)
        link = Span(title, href=url_for("pages.whatif", name=name, **values))
        items.append((link, f": {settings}"))
    return Bullets(items, is_note=True)


def _result(run: WhatIfRun | None, report: Report | None, selected: str) -> Iterator[Section]:
    if run is None:
        return
    if run.phase is not Phase.DONE:
        yield Section("Progress", list(_progress(run)), "progress")
    if run.answer is not None:
        address = get_page_address(run)
        yield from result_sections(
            run.answer, run.around, report, lambda cell: f"{address}&cell={name_cell(cell)}#cell", selected
        )


def _progress(run: WhatIfRun) -> Iterator[Block]:
    if run.phase is Phase.WAITING:
        before = "next in the queue" if not run.ahead else f"{run.ahead} runs ahead of it"
        yield Paragraph(f"Waiting: {before}.", role="status")
    elif run.phase is Phase.RUNNING:
        yield Paragraph(f"Simulating: {run.step or 'starting'}.", role="status")
    else:
        why = f" {capitalise(run.error)}." if run.error else ""
        yield Paragraph(f"{_OVER[run.phase]}{why}", style="stale", role="status")
    if run.phase.is_active:
        yield Paragraph("This page updates itself. Closing it stops the simulation.", is_note=True)
        yield Html(
            element(
                "form",
                element("input", type="hidden", name="run", value=run.id),
                element("button", "Cancel", name="do", value="cancel"),
                class_="stop",
                method="post",
                action=url_for("pages.whatif", name=run.operator),
            )
        )
