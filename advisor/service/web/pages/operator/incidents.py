"""The list of incidents, and the page of one: what happened, to whom, and why."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from http import HTTPStatus
from typing import Final
from urllib.parse import urlencode

from flask import abort, request, url_for

from advisor.analysis.comparing.blame import can_fix, can_have_begun
from advisor.model.formatting import capitalise, format_age
from advisor.model.incident import Incident, Request
from advisor.model.report import Timeline
from advisor.model.results.load_history import PriorityHistory
from advisor.model.signal import Unit, Window
from advisor.report.charts import Chart, Line, Mark
from advisor.report.document_model import (
    Block,
    Bullets,
    Code,
    Entry,
    Fold,
    Heading,
    Headline,
    Paragraph,
    Row,
    Section,
    Span,
    Table,
)
from advisor.report.report_wording import select_evidence
from advisor.report.summary import incident_wording as wording
from advisor.report.summary.action_wording import ActionText
from advisor.report.summary.entries import make_action_blocks, make_risk_entries
from advisor.report.summary.harm_wording import describe_harms
from advisor.report.summary.phase_wording import describe_outlook, join_phases, list_past_phases
from advisor.report.summary.server_failures import make_failure_entries
from advisor.service.record.values import Delivery, DeliveryState, Ending, IncidentDetails, RecordedIncident
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.incident_notices import describe_recorded
from advisor.service.state.service_state import Service
from advisor.service.web.json_values import make_incident_values
from advisor.service.web.page_layout import View, is_export, make_export_menu, make_minute_span, make_time_span
from advisor.service.web.pages.changes import summarise_change
from advisor.service.web.pages.components import (
    has_values,
    layout_charts,
    link_team,
    make_finding_link,
    make_report_link,
    make_tile,
    resample,
    use_arrows,
)
from advisor.service.web.pages.operator import delay_chart
from advisor.service.web.pages.parts.harms import list_harm_sections
from advisor.service.web.pages.parts.incident_timeline import make_timeline, mark_phases
from advisor.service.web.pages.parts.present_state import describe_present_action
from advisor.service.web.pages.parts.worker_time import list_time_sections
from advisor.service.web.request_args import MAX_DIGITS, abort_if_unknown, get_page, make_pager

REQUEST_HEADS: Final = ("object", "kind", "request", "since", "delay")
_DEFINITION: Final = (
    "An incident is a time in which requests waited longer than the objective allows, the operator was down or was "
    "killed again and again, or its delay failed a job or starved a running object."
)
_PAGE_ROWS: Final = 50
_OPEN_REQUESTS: Final = 10
_MAX_EVIDENCE: Final = 3
_MAX_TEAMS: Final = 20
_MAX_CHANGES: Final = 20
_CHART_WIDTH, _DELAY_HEIGHT, _QUEUE_HEIGHT = 870.0, 180.0, 125.0
_TONES: Final = {Ending.ONGOING: "critical", Ending.OVER: "", Ending.NOT_OBSERVED: "unknown"}
_QUEUE_CHARTS: Final = {
    "Busy workers": (("busy_workers_mean", "busy", "first"), ("max_concurrent_reconciles", "limit", "limit")),
    "Backlog": (("depth_peak", "objects in the queue", "first"),),
}
"""Quantity, name and style of each chart's lines."""
_SUMMING_UP_SECONDS: Final = 600.0
"""Within this time after an incident, an analysis has seen its end."""
_SAMPLED_SECONDS: Final = 900.0
"""Stored samples continue the charts of an ongoing incident; this covers the time between two analyses."""


def make_list_view(service: Service) -> View:
    """Return one page of the incidents of an operator, or of all."""
    name, record = request.args.get("operator") or None, service.store.record
    if name is not None:
        abort_if_unknown(service, name)
    team = request.args.get("namespace") or None
    of_team = [] if team is None else list_team_incidents(service, name, team)
    count = record.count_incidents(name) if team is None else len(of_team)
    page = get_page(count, _PAGE_ROWS)
    offset, whose = page.first - 1, f" in which {team} waited" if team else ""
    incidents = of_team[offset : page.last] if team else record.list_incidents(name, limit=_PAGE_ROWS, offset=offset)
    content = [
        make_incident_list(incidents, has_operators=name is None),
        make_pager(page, count, lambda number: url_for("pages.incidents", operator=name, namespace=team, page=number)),
        Paragraph(_DEFINITION, is_note=True),
    ]
    return View(
        title=f"Incidents of {name}" if name else "Incidents",
        headline=Headline(
            f"{count:,} incident{'' if count == 1 else 's'} on record{whose}", blocks=[make_export_menu()]
        ),
        sections=[Section("Newest first" if count else "Nothing to show", content, "incidents")],
        data={
            "count": count,
            "page": page.number,
            "pages": page.count,
            "incidents": list(map(make_incident_values, incidents)),
        },
        operator=name or "",
    )


def list_team_incidents(service: Service, operator: str | None, namespace: str) -> list[RecordedIncident]:
    """Return the incidents in which requests of a namespace were late, the newest first."""
    incidents = service.store.record.list_incidents(operator, limit=-1)
    return [recorded for recorded in incidents if namespace in recorded.teams]


def make_incident_list(incidents: Iterable[RecordedIncident], *, has_operators: bool = False) -> Table:
    """Build a row for each incident, with a link to its page."""
    heads = ("no.", "begin", "length", "cause", "waited", "operator")[: None if has_operators else -1]
    rows = []
    for recorded in incidents:
        incident, address = recorded.incident, url_for("pages.incident", number=recorded.id)
        late = _count_late(incident)
        cells = (
            Span(f"{recorded.id}", href=address),
            make_minute_span(incident.since),
            Span(_format_length(recorded), "word", _TONES[recorded.ending]),
            Span(capitalise(_make_title(incident)), href=address),
            f"{late} {_name_teams(recorded)}".strip() or wording.format_delay(incident),
            Span(recorded.operator, "name"),
        )
        rows.append(cells[: len(heads)])
    return Table("Incidents", heads, rows)


def _make_title(incident: Incident) -> str:
    impacts = (harm.impact for harm in describe_harms(incident))
    return "; ".join((*impacts, wording.describe_main_causes(incident)))


def _format_length(recorded: RecordedIncident) -> str:
    """Return its length up to the last late request, so that it does not shrink when its end is confirmed."""
    incident = recorded.incident
    length = format_age((incident.until or incident.last_late) - incident.since)
    return {Ending.ONGOING: f"{length} so far", Ending.NOT_OBSERVED: f"at least {length}"}.get(recorded.ending, length)


def _count_late(incident: Incident) -> str:
    return f"{incident.request_count:,} requests" if len(incident.kinds) > 1 else wording.name_late_kinds(incident)


def _name_teams(recorded: RecordedIncident) -> str:
    teams = recorded.teams
    return f"of {len(teams):,} teams" if len(teams) > 1 else "".join(f"of {team}" for team in teams)


def make_view(service: Service, number: int) -> View:
    """Return the page of one incident."""
    record, now = service.store.record, service.clock()
    recorded = record.get_incident(number) if number < 10**MAX_DIGITS else None
    if recorded is None:
        abort(HTTPStatus.NOT_FOUND, f"incident {number} is not stored (any more)")
    if request.args.get("began") not in (None, str(int(recorded.incident.since))):
        abort(
            HTTPStatus.NOT_FOUND,
            f"this link's incident is gone with an earlier history; another now has the number {number}",
        )
    name, incident = recorded.operator, recorded.incident
    details, deliveries = record.get_details(number), service.store.outbox.list_deliveries(number)
    changes = list_changes(service.store, name, now, service.change_rules(), limit=_MAX_CHANGES)
    teams: list[Row] = [(link_team(name, team), f"{count:,}") for team, count in recorded.teams.items()]
    cause = [*_explain_cause(recorded), *_name_causing_change(recorded, changes)]
    if recorded.ending is not Ending.ONGOING:
        cause += [Heading("What to do"), *_recall_advice(recorded, changes)]
    advisory = Span("Advisory", href=url_for("pages.advisory", name=name))
    cause.append(Paragraph((advisory, " has the current recommendation.")))
    sections = [
        *_list_tiles(recorded, deliveries),
        *list_harm_sections(details.harms),
        Section("Over time", [_draw(service, recorded, details, changes)], "charts", "two-thirds plots stacked"),
        Section("Cause", cause, "cause", "third"),
        Section("Timeline", [make_timeline(recorded, changes, deliveries)], "timeline"),
        *list_time_sections(incident.worker_time),
        Section(
            "Who waited", list(_list_requests(recorded, details.requests)), "requests", "two-thirds" if teams else ""
        ),
        Section("Teams", [Table("Teams", ("namespace", "late requests"), teams[:_MAX_TEAMS], (1,))], "teams", "third"),
        Section("Before it", list(_describe_before(service, recorded, changes)), "before"),
    ]
    text = f"Incident {number}: {_make_title(incident)}"
    blocks = [make_export_menu(), *_advise(service, recorded), Paragraph(describe_outlook(incident.outlook))]
    badge = "recovering" if incident.is_recovering else recorded.ending.value
    blocks += make_risk_entries(incident)
    blocks += _list_server_failures(service, recorded, now)
    if is_export():
        blocks.insert(0, Paragraph(_summarise(recorded, now)))
    return View(
        title=f"Incident {number} of {name}",
        headline=Headline(text, _TONES[recorded.ending], badge, [name], blocks=blocks),
        sections=sections,
        data={
            **make_incident_values(recorded),
            "operator": name,
            "explanation": recorded.explanation,
            "teams": recorded.teams,
            "details": details,
            "notices": [sent._asdict() for sent in deliveries],
        },
        operator=name,
    )


def _list_server_failures(service: Service, recorded: RecordedIncident, now: float) -> Iterator[Block]:
    """Yield the webhooks that were skipped and the levels that rejected, from a report soon after the incident."""
    during = Window(recorded.incident.since, recorded.incident.until or max(now, recorded.incident.since))
    for row in service.store.reports(recorded.operator, until=during.end + _SUMMING_UP_SECONDS, limit=1):
        if (report := service.readable_report(row)) is not None:
            yield from make_failure_entries(report, during)


def _summarise(recorded: RecordedIncident, now: float) -> str:
    """Say when it was, who waited, why, and what it cost: what the reader of a postmortem needs first."""
    phases = join_phases(list_past_phases(recorded.incident, now))
    return f"{describe_recorded(recorded, now)} {wording.describe_cost(recorded.incident)} {phases}".rstrip()


def _list_tiles(recorded: RecordedIncident, deliveries: Sequence[Delivery]) -> Iterator[Section]:
    incident = recorded.incident
    yield make_tile("length", "Length", _format_length(recorded), ("from ", make_time_span(incident.since)), "quarter")
    is_exact = incident.request_count is not None and not incident.is_lower_bound
    longest = ("" if is_exact else "at least ") + format_age(incident.longest_seconds)
    if not incident.has_late_requests:
        yield make_tile("waited", "Late requests", "None", "the objects below are counted apart", "quarter")
        title = "Time without a reconcile"
    elif incident.request_count is None:
        yield make_tile("waited", "Waited", "Not counted", "metrics show no single requests", "quarter")
        title = "Operator delay"
    else:
        given_up = f"; {incident.cancelled_count:,} given up unserved" if incident.cancelled_count else ""
        note = _name_teams(recorded) + wording.count_waiting(incident) + given_up
        yield make_tile("waited", "Waited", _count_late(incident), note, "quarter")
        title = "Median delay of late requests"
    yield make_tile("median", title, wording.format_delay(incident), f"the longest {longest}", "quarter")
    states = [sent.state for sent in deliveries]
    counts = ", ".join(f"{states.count(state)} {state}" for state in DeliveryState if state in states)
    receivers = ", ".join(dict.fromkeys(sent.receiver for sent in deliveries))
    yield make_tile("notices", "Notices", counts or "None", f"to {receivers}" if receivers else "on record", "quarter")


def _draw(service: Service, recorded: RecordedIncident, details: IncidentDetails, changes: Sequence[Change]) -> Block:
    """Draw the delay above busy workers and backlog, all over the same intervals."""
    if details.delay is None:
        return Paragraph("No chart is stored for this incident.", style="empty")
    bounds = details.delay.bounds
    is_divided = len(recorded.incident.phases) > 1
    own = mark_phases(recorded.incident) if is_divided else [delay_chart.mark_incident(recorded)._replace(href="")]
    marks = [*own, *delay_chart.mark_changes(recorded.operator, changes, Window(bounds[0], bounds[-1]))]
    delay = delay_chart.make_delay_chart(details.delay, service.options().objective, marks, shows_longest=True)
    charts = [replace(delay, width=_CHART_WIDTH, height=_DELAY_HEIGHT, is_logarithmic=False)]
    if details.timeline is not None:
        is_ongoing = recorded.ending is Ending.ONGOING
        sampled = service.loads.priorities(recorded.operator, _SAMPLED_SECONDS) if is_ongoing else None
        charts += _list_queue_charts(details.timeline, sampled, bounds, [mark._replace(label="") for mark in marks])
    return layout_charts(charts, "incident")


def _list_queue_charts(
    timeline: Timeline, sampled: PriorityHistory | None, bounds: Sequence[float], marks: Sequence[Mark]
) -> Iterator[Chart]:
    """Yield the charts of the controller that had the most objects in its queue or at work."""
    loads = dict.fromkeys((series.controller for series in timeline.series), 0.0)
    for series in timeline.series:
        if series.quantity in ("depth_peak", "busy_workers_mean"):
            loads[series.controller] += sum(filter(None, series.values))
    controller = max(loads, key=loads.__getitem__, default="")
    latest = {} if sampled is None else _read_latest(sampled, controller, timeline.bounds[-1], bounds)
    for title, wanted in _QUEUE_CHARTS.items():
        lines = [
            Line(name, style, resample(timeline.bounds, found.values, bounds))
            for quantity, name, style in wanted
            if (found := timeline.find(quantity, controller)) is not None
        ]
        lines.append(Line("since the last report", "second", latest.get(wanted[0][0], ())))
        if lines := [line for line in lines if has_values(line.values)]:
            yield Chart(
                f"{title}: {controller}",
                Unit.COUNT,
                bounds,
                lines,
                marks=marks,
                width=_CHART_WIDTH,
                height=_QUEUE_HEIGHT,
            )


def _read_latest(
    sampled: PriorityHistory, controller: str, since: float, bounds: Sequence[float]
) -> dict[str, list[float | None]]:
    """Return a controller's stored samples after a Unix time, by the quantities of a timeline."""
    queue = next((queue for queue in sampled.controllers if queue.controller == controller), None)
    if queue is None:
        return {}
    first = max(0, bisect_right(sampled.bounds, since) - 1)
    series = {"depth_peak": queue.depths}
    if queue.origin == "operator":  # a sidecar's figure is a lower bound, and would look like a recovery
        series["busy_workers_mean"] = queue.work.actives
    return {name: resample(sampled.bounds[first:], values[first:], bounds) for name, values in series.items()}


def _explain_cause(recorded: RecordedIncident) -> Iterator[Block]:
    if recorded.incident.is_recovering:
        recorded = recorded.with_incident(recorded.incident.with_phases((recorded.incident.named_phase,)))
    incident, finding = recorded.incident, recorded.explanation.finding
    link = () if incident.cause is None else (" (", make_finding_link(incident.cause), ")")
    yield Paragraph((capitalise(wording.describe_cause(incident)), *link, "."))
    yield Paragraph(wording.describe_account(incident))
    yield Code(recorded.quote, "text")
    if finding is not None and not recorded.explanation.quote:
        yield Bullets([evidence.text for evidence in select_evidence(finding)][:_MAX_EVIDENCE], is_note=True)


def _name_causing_change(recorded: RecordedIncident, changes: Sequence[Change]) -> Iterator[Block]:
    """Yield the last change before an incident, if it came shortly before and lowered what the incident lacked."""
    incident = recorded.incident
    change = next((change for change in changes if change.since <= incident.since), None)
    if change is not None and can_have_begun(incident, change.changed, change.since):
        link = Span(use_arrows(change.description), href=url_for("pages.changes", name=recorded.operator))
        age = format_age(incident.since - change.since)
        yield Paragraph((f"The incident began {age} after the change ", link, ", which lowered the limit that it met."))


def _advise(service: Service, recorded: RecordedIncident) -> Iterator[Block]:
    """Yield the line "Do" of an open incident."""
    if recorded.ending is Ending.ONGOING:
        action = describe_present_action(recorded, service.readable_report(service.store.latest(recorded.operator)))
        if action.text:
            yield Entry("Do", make_action_blocks(action))


def _recall_advice(recorded: RecordedIncident, changes: Sequence[Change]) -> Iterator[Block]:
    """Yield what was advised. Once the settings have changed, the values that it names may no longer hold."""
    explanation, name = recorded.explanation, recorded.operator
    step = make_action_blocks(ActionText(explanation.next_step, explanation.command)) if explanation.next_step else []
    later = [change for change in changes if _may_answer(change, recorded.incident)]
    if later:
        yield Paragraph(("The next change was ", *_describe_change(later[-1], name)))
        yield Fold("The advice at that time", step)
    elif step:
        yield Paragraph("The advice at that time was:", is_note=True)
        yield from step


def _may_answer(change: Change, incident: Incident) -> bool:
    """Whether a change came after the begin of an incident's leading phase, and can fix what was found in that phase.

    More QPS answers an incident in which the client limiter delayed requests, but not one of a dead webhook.
    """
    phase = incident.leading_phase
    if phase.cause is None or change.since <= phase.since:
        return False
    # A stated failure leaves a backlog too, but more workers do not end that failure.
    codes = (phase.cause,) if phase.is_stated else (phase.cause, *phase.findings)
    return any(can_fix(change.changed, code) for code in codes)


def _describe_change(change: Change, operator: str) -> tuple[str | Span, ...]:
    link = Span(use_arrows(change.description), href=url_for("pages.changes", name=operator))
    return link, " at ", make_minute_span(change.since), f". It {summarise_change(change)}."


def _describe_before(service: Service, recorded: RecordedIncident, changes: Sequence[Change]) -> Iterator[Block]:
    incident, name = recorded.incident, recorded.operator
    change = next((change for change in changes if change.since <= incident.since), None)
    if change is None:
        yield Paragraph("No earlier change of settings is known.", style="empty")
    else:
        age = format_age(incident.since - change.since)
        yield Paragraph((f"The last change, {age} earlier, was ", *_describe_change(change, name)))
    for row in service.store.reports(name, since=incident.since, until=incident.until, limit=1):
        yield Paragraph(("The full report of that time: ", make_report_link(row)))


def _list_requests(recorded: RecordedIncident, requests: Sequence[Request]) -> Iterator[Block]:
    incident = recorded.incident
    if not requests:
        yield Bullets(incident.objects)
        return
    # A file cannot fold the others away.
    rows = make_request_rows(recorded, requests[:_OPEN_REQUESTS] if is_export() else requests)
    yield Table("Late requests", REQUEST_HEADS, rows[:_OPEN_REQUESTS], (4,))
    if others := rows[_OPEN_REQUESTS:]:
        yield Fold(f"{len(others):,} more", [Table("More late requests", REQUEST_HEADS, others, (4,))])
    if (incident.request_count or 0) > len(rows):
        yield Paragraph(f"These are the {len(rows):,} longest waits of {incident.request_count:,}.", is_note=True)


def make_request_rows(recorded: RecordedIncident, requests: Iterable[Request]) -> list[Row]:
    """Build a row for each late request, with a link to its object and that object's waits."""
    address = url_for("pages.objects", operator=recorded.operator, incident=recorded.id)
    return [_make_request_row(late, recorded.incident, address) for late in requests]


def _make_request_row(late: Request, incident: Incident, search_address: str) -> Row:
    kind, _, key = late.subject.partition(" ")
    since = min((start for start, _ in late.list_turns(incident.last_late)), default=incident.since)
    delay = format_age(late.get_delay_seconds(incident.last_late))
    if late.is_lower_bound or late.waiting_since is not None:
        delay = f"at least {delay}"
    purpose = late.category if late.deadline_seconds is None else "end of the job"
    return (
        Span(key, "name", href=f"{search_address}&{urlencode({'q': key})}"),
        kind,
        f"{purpose}{f' of {late.pod_count:,} Pods' if late.pod_count > 1 else ''}",
        make_time_span(since),
        f"given up after {delay}" if late.is_cancelled else delay,
    )
