"""The overview of one operator: its state now, the operator delay over time, incidents and the teams' problems."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

import msgspec
from flask import url_for

from advisor.diagnosis.time_wording import describe_room
from advisor.model.advice import Recommendation
from advisor.model.formatting import UNKNOWN, format_age, format_clock, format_instant, format_setting, get_setting_name
from advisor.model.incident import Delay, DelayOrigin, Incident
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window
from advisor.report.document_model import Block, Entry, Headline, Paragraph, Row, Section, Span, Table
from advisor.report.summary.entries import make_action_blocks, make_harm_entries
from advisor.report.summary.incident_wording import (
    RECOVERING,
    describe_account,
    describe_late_ends,
    describe_objective,
    format_share,
    name_counted,
)
from advisor.report.summary.phase_wording import describe_outlook
from advisor.report.summary.recommendation_wording import summarise_recommendation
from advisor.report.summary.server_failures import make_failure_entries
from advisor.service.record.values import DelayHistory, RecordedIncident
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.collecting import ASSUMED_SETTINGS, COLLECTING, assume_recommendation, is_collecting
from advisor.service.state.freshness import Health, Outdated, explain_outdated
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.json_values import make_incident_values, make_status_values
from advisor.service.web.page_layout import View, make_minute_span, make_time_span
from advisor.service.web.pages.changes import summarise_change
from advisor.service.web.pages.components import (
    COLLECTING_BADGE,
    format_seconds,
    layout_charts,
    link_team,
    make_health_badge,
    make_range_choice,
    make_tile,
    use_arrows,
)
from advisor.service.web.pages.operator import delay_chart
from advisor.service.web.pages.operator.advisory import summarise_gain
from advisor.service.web.pages.operator.incidents import make_incident_list
from advisor.service.web.pages.operator.queue_keys import describe_driver, link_key
from advisor.service.web.pages.parts.blocked import list_blocked_rows
from advisor.service.web.pages.parts.present_state import (
    CALM,
    UNREADABLE,
    describe_present,
    list_doubts,
    summarise_incident,
)
from advisor.service.web.request_args import TimeRange, get_status_or_empty, get_time_range

_MAX_ROWS: Final = 4
_MAX_HOT_KEYS: Final = 2
_MAX_MARKED_INCIDENTS: Final = 400
_MAX_CHANGES: Final = 20
_MIN_CHART_SECONDS: Final = 300.0
_CHART_WIDTH, _CHART_HEIGHT = 1330.0, 270.0


def make_view(service: Service, name: str) -> View:
    """Return an operator's overview."""
    status, span, now = get_status_or_empty(service, name), get_time_range("24h"), service.clock()
    report, record = service.readable_report(status.report), service.store.record
    outdated = explain_outdated(service, (status,)).get(name)
    whole = Window(now - span.seconds, now)
    incidents = record.list_incidents(name, whole, limit=_MAX_MARKED_INCIDENTS)
    changes = list_changes(service.store, name, now, service.change_rules(), limit=_MAX_CHANGES)
    on_record = _skip_time_before_record(service, name, whole, incidents)
    window = Window(min(on_record.start, now - _MIN_CHART_SECONDS), now)
    objective = service.options().objective
    history = record.read_delay(name, window, objective)
    marks = [delay_chart.mark_incident(recorded) for recorded in incidents]
    chart = delay_chart.make_delay_chart(
        history.chart,
        objective,
        [*marks[:_MAX_ROWS], *delay_chart.mark_changes(name, changes, window), *marks[_MAX_ROWS:]],
    )
    picture = layout_charts([replace(chart, width=_CHART_WIDTH, height=_CHART_HEIGHT)], "delay")
    words = span.words if on_record == whole else f"{format_age(on_record.seconds)} on record"
    if history.objective_since is not None:
        # The record knows where the figures begin, but not when the objective was changed: see `DelayHistory`.
        words = f"counted from {format_clock(format_instant(history.objective_since), now)}, for a changed objective"
    room = "" if report is None or outdated or report.ongoing_incident else describe_room(report.poll_loads)
    sections = [
        _make_share_tile(history.delay, words),
        _make_delay_tile(history, words),
        _make_advice_tile(service, status, None if report is None else report.recommendation, changes),
        Section(delay_chart.TITLE, [picture, Paragraph(room)], "delay", "plots"),
        Section("Incidents", list(_list_incidents(service, name, incidents, span)), "incidents", "greater"),
        Section("For the teams", list(_list_problems(service, status, outdated, span)), "blocked", "lesser"),
    ]

    def data() -> Mapping[str, object]:
        shown = {"window": span.name, **history._asdict(), "incidents": list(map(make_incident_values, incidents))}
        return {**make_status_values(service, status), "document": report, **shown}

    headline = _make_headline(service, status, report, outdated, span)
    if headline.text == CALM and history.delay is not None and not history.delay.is_met:
        headline = msgspec.structs.replace(headline, text=f"{CALM}, but was late earlier")
    elif headline.text == RECOVERING and status.incident is not None:
        verdict = _describe_verdict(status.incident.incident, changes)
        headline = msgspec.structs.replace(headline, text=RECOVERING + verdict)
    return View(title=name, headline=headline, sections=sections, data=data, operator=name)


def _skip_time_before_record(
    service: Service, name: str, window: Window, incidents: Sequence[RecordedIncident]
) -> Window:
    """Begin a window where the record does, so that the first minutes of a new service fill the chart."""
    observed = service.store.record.list_observed(name, Window(0.0, window.end))
    starts = [part.start for part in observed[:1]] + [recorded.incident.since for recorded in incidents[-1:]]
    first = min(*starts, window.end) if starts else window.start
    return Window(max(window.start, first), window.end)


def _make_headline(
    service: Service, status: OperatorStatus, report: Report | None, outdated: Outdated | None, span: TimeRange
) -> Headline:
    state = describe_present(status, lambda: report, is_outdated=outdated is not None)
    badge, blocks = make_health_badge(state.health), [make_range_choice(span), *list_doubts(service, status, outdated)]
    if is_collecting(service, status):
        badge, state = COLLECTING_BADGE, state._replace(headline=COLLECTING)
    elif status.report is not None and report is None:
        blocks.append(Paragraph(UNREADABLE, style="empty"))
    elif report is not None and outdated is None and state.health is Health.UNKNOWN:
        blocks.append(Paragraph(report.verdict))
    if state.step.text:
        blocks.append(Entry("Do", make_action_blocks(state.step._replace(command=""))))
    if status.incident is not None and outdated is None:
        blocks += _describe_incident(status.incident.incident)
        blocks += make_harm_entries(status.incident.incident)
    if report is not None:
        blocks += make_failure_entries(report)
    about: tuple[str | Span, ...] = (_describe_settings(status),)
    if (ongoing := status.incident) is not None:
        link = Span(f"Incident {ongoing.id}", href=url_for("pages.incident", number=ongoing.id))
        about = (link, ", since ", make_minute_span(ongoing.incident.since), about[0] and " \N{MIDDLE DOT} ", *about)
    elif status.report is not None:
        about = (*about, about[0] and " \N{MIDDLE DOT} ", "as of ", make_time_span(status.report.time))
    return Headline(state.headline, badge.tone, badge.text, [about], blocks=blocks)


def _describe_incident(incident: Incident) -> list[Block]:
    if incident.is_recovering:
        return [Paragraph(f"{summarise_incident(incident)}.")]
    blocks: list[Block] = [Paragraph(describe_account(incident)), Paragraph(describe_outlook(incident.outlook))]
    if incident.request_count and not incident.waiting_count and not incident.harms:
        blocks.append(Paragraph("No request is late now. The incident ends if it stays that way.", is_note=True))
    return blocks


def _describe_verdict(incident: Incident, changes: Sequence[Change]) -> str:
    """Return what the last change did, to follow a headline; "" unless it began a phase and has been judged."""
    if not changes or changes[0].outcome in (None, Outcome.NOT_COMPARABLE):
        return ""
    has_begun_phase = any(phase.rollout == changes[0].since for phase in incident.phases)
    return f". The last change {summarise_change(changes[0])}" if has_begun_phase else ""


def _describe_settings(status: OperatorStatus) -> str:
    if status.report is None:
        return ""
    verdict = status.report.verdict
    known = ((name, knob.current) for name, knob in verdict.knobs() if knob.current is not None)
    parts = [
        f"{get_setting_name(name)} {format_setting(name, value)}" for name, value in known if name != SettingName.MEMORY
    ]
    return " \N{MIDDLE DOT} ".join([f"v{verdict.version}", *parts] if verdict.version else parts)


def _make_share_tile(delay: Delay | None, words: str) -> Section:
    if delay is None:
        return make_tile("share", f"Requests in time, {words}", UNKNOWN, "no request was observed")
    late_ends = describe_late_ends(delay.late_end_count)
    delay = delay.without_job_ends()
    if delay.request_count == 0:
        return make_tile("share", f"Requests in time, {words}", UNKNOWN, Span(late_ends, "stale"))
    objective = f"{'meets' if delay.is_met else 'below'} the objective of {describe_objective(delay.objective)}"
    verdict = Span(objective, "" if delay.is_met else "stale")
    share = format_share(delay.worst_met_ratio)
    if delay.origin is DelayOrigin.METRICS:
        return make_tile("share", f"Time without delays, {words}", share, ("from metrics; ", verdict))
    counted = f"of {delay.request_count:,}; "
    if (worst := delay.worst) is not None and worst.late_count and len(delay.categories) > 1:
        counted = f"of {name_counted(worst)}; "
    if late_ends:
        verdict = Span(late_ends if delay.is_met else f"{objective}; {late_ends}", "stale")
    return make_tile("share", f"Requests in time, {words}", share, (counted, verdict))


def _make_delay_tile(history: DelayHistory, words: str) -> Section:
    delay, chart = history.delay, history.chart
    if delay is not None and delay.origin is DelayOrigin.METRICS:
        ends = (max(filter(None, values), default=0.0) for values in (chart.low_seconds, chart.high_seconds))
        figure = " to ".join(dict.fromkeys(map(format_seconds, ends)))
        return make_tile("median", "Operator delay at its worst", figure, "a range; a watcher measures each request")
    median = format_seconds(None if delay is None else delay.median_seconds)
    note = "" if history.p95_seconds is None else f"95th percentile {format_seconds(history.p95_seconds)}"
    return make_tile("median", f"Median operator delay, {words}", median, note)


def _make_advice_tile(
    service: Service, status: OperatorStatus, recommendation: Recommendation | None, changes: Sequence[Change]
) -> Section:
    name = status.operator
    note: tuple[str | Span, ...] = (Span("Advisory", href=url_for("pages.advisory", name=name)),)
    if changes:
        last = Span("The last change", href=url_for("pages.changes", name=name))
        note = (last, f" {summarise_change(changes[0])}. ", *note)
    if status.report is None and is_collecting(service, status):
        answer = summarise_gain(assume_recommendation(service))
        return make_tile("advice", "A first answer", answer, (f"{ASSUMED_SETTINGS} ", *note))
    if recommendation is not None and status.incident is None and (gain := summarise_gain(recommendation)):
        note = (f"{gain} ", *note)
    summary = "None yet" if recommendation is None else use_arrows(summarise_recommendation(recommendation))
    return make_tile("advice", "Recommendation", summary, note)


def _list_incidents(
    service: Service, name: str, incidents: Sequence[RecordedIncident], span: TimeRange
) -> Iterator[Block]:
    shown = incidents[:_MAX_ROWS]
    yield (make_incident_list(shown) if shown else Paragraph(f"None was seen in the {span.words}.", style="empty"))
    if (count := service.store.record.count_incidents(name)) > len(shown):
        yield Paragraph(Span(f"All {count:,} on record", href=url_for("pages.incidents", operator=name)), is_note=True)


def _list_problems(
    service: Service, status: OperatorStatus, outdated: Outdated | None, span: TimeRange
) -> Iterator[Block]:
    """Yield the objects that are blocked now, and the keys that were hot in the time range."""
    name, row = status.operator, None if outdated else status.report
    has_objects = service.kind(name) == "sidecar"
    hot = service.loads.list_hot_keys(name, span.seconds) if has_objects and not outdated else []
    keys: list[Row] = [
        (link_team(name, key.namespace), link_key(key, name, span, key.name), describe_driver(key))
        for key in hot[:_MAX_HOT_KEYS]
    ]
    blocked = [] if row is None else list_blocked_rows(name, row.verdict)
    shown = blocked[: _MAX_ROWS - len(keys)]
    yield Table("Problems of teams", ("namespace", "objects", "problem"), [*shown, *keys])
    if len(blocked) > len(shown):
        yield Paragraph(Span("All blocked objects", href=url_for("pages.objects", operator=name)), is_note=True)
    elif row is None:
        yield Paragraph("Blocked objects are not known without a current report.", style="empty")
    elif not blocked and not keys:
        text = (
            "Nothing is known that a team has to fix."
            if has_objects
            else "Metrics show no objects. A watcher names them."
        )
        yield Paragraph(text, style="empty")
