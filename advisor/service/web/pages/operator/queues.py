"""The page of an operator's queues: workers, depth and waits by priority, and who causes the load."""

from collections.abc import Iterator, Mapping
from typing import Final

from flask import request, url_for
from msgspec.structs import replace

from advisor.model.finding import FindingCode
from advisor.model.formatting import format_age, format_kind
from advisor.model.report import Report
from advisor.model.results.load_history import ControllerPriorities, KeyHistory, PriorityHistory
from advisor.model.setting_table import SettingName
from advisor.report.document_model import Block, Bullets, Fold, Headline, Html, Paragraph, Section, Span
from advisor.report.summary.harm_wording import describe_harms
from advisor.service.state.change_log import list_changes
from advisor.service.state.service_state import Service
from advisor.service.web.json_values import MAX_KEYS, make_key_values, make_priority_values
from advisor.service.web.navigation import render_choice, render_link
from advisor.service.web.objects.object_page import list_key_sections
from advisor.service.web.page_layout import View, make_minute_span, make_time_span
from advisor.service.web.pages.components import (
    format_seconds,
    format_share,
    has_values,
    layout_charts,
    make_finding_link,
    make_range_choice,
)
from advisor.service.web.pages.operator import queue_figures, queue_keys
from advisor.service.web.request_args import TimeRange, abort_if_unknown, get_time_range
from advisor.signals.samples.binned_series import Values

_MIN_STALE_SECONDS: Final = 120.0
_STALE_SCRAPES: Final = 4.0
"""Missed scrapes after which the data are out of date."""
_MAX_CHANGES: Final = 20
_NO_KEYS: Final = (
    "The operator has no metrics by key or team. Its log shows them: install the watcher, and make it the source."
)
_KEY_ACCURACY: Final = (
    "Keys and teams are those of all controllers. Their reconcile time is a lower bound: in a log at info level, a "
    "reconcile lasts from its first line to its last. A key's load counts once it is one of the watcher's top keys."
)


def make_view(service: Service, name: str) -> View:
    """Return the page of an operator's queues, or of the requested key."""
    abort_if_unknown(service, name)
    span, last = get_time_range(), service.latest_report(name)
    report = None if last is None else last[1]
    if request.args.get("key"):
        return _make_key_view(service, name, span, report)
    keys, queues = service.loads.keys(name, span.seconds), service.loads.priorities(name, span.seconds)
    queue = None if queues is None else _choose_queue(queues)
    blocks: list[Block] = [make_range_choice(span), *_list_doubts(service, name, queues or keys)]
    if queues is None or queue is None:
        sections = [Section("By priority", [_explain_missing(service, name, span, "queue")], "priorities")]
    else:
        blocks.insert(0, _make_controller_choice(queues, queue, name, span))
        limits = queue.limits if has_values(queue.limits) else _list_limits(service, name, queues, report)
        charts = layout_charts(
            queue_figures.list_charts(queue, queues.bounds, limits, _get_scrape_seconds(queues)), "queue"
        )
        figures = [queue_figures.make_table(queue), *queue_figures.list_remarks(queue), *_quote_starvation(report)]
        figures += _link_harms(service, name)
        sections = [Section("Over time", [charts], "over-time", "plots"), Section("By priority", figures, "priorities")]
    sections += _list_load(service, name, span, keys)
    sections.append(Section("Details", list(_list_details(name, span, keys, queue, report)), "details"))
    blocks += [] if keys is None else queue_keys.list_warnings(keys)
    headline = replace(_make_headline(keys, queues, queue, span), blocks=blocks)
    return View(
        title=f"Queues of {name}",
        headline=headline,
        sections=sections,
        data=lambda: _make_data(service, name, span),
        operator=name,
    )


def _make_data(service: Service, name: str, span: TimeRange) -> Mapping[str, object]:
    """Return the data for an export; at the page's earlier addresses, only the half that each of them had."""
    keys, priorities = make_key_values(service, name, span, MAX_KEYS), make_priority_values(service, name, span)
    halves: dict[str, Mapping[str, object]] = {"pages.keys": keys, "pages.priorities": priorities}
    return halves.get(request.endpoint or "", {"keys": keys, "priorities": priorities})


def _choose_queue(history: PriorityHistory) -> ControllerPriorities:
    """Return the requested controller's queue, or else one that starves, or the one whose keys waited most."""
    wanted = request.args.get("controller")

    def rank(queue: ControllerPriorities) -> tuple[bool, bool, float, float]:
        waited = (queue.wait_seconds_mean or 0.0) * (queue.served or 0.0)
        is_starving = any(past.is_starving for past in queue.priorities)
        return queue.controller == wanted, is_starving, waited, queue.work.reconciles or 0.0

    return max(history.controllers, key=rank)


def _make_controller_choice(history: PriorityHistory, chosen: ControllerPriorities, name: str, span: TimeRange) -> Html:
    links = (
        render_link(
            format_kind(queue.controller).removesuffix(" object"),
            url_for("pages.queues", name=name, window=span.name, controller=queue.controller),
            is_current=queue is chosen,
        )
        for queue in history.controllers
    )
    return Html(render_choice("Controller", links))


def _make_headline(
    keys: KeyHistory | None, queues: PriorityHistory | None, queue: ControllerPriorities | None, span: TimeRange
) -> Headline:
    """Name a key that is hot or a priority that starves at the end of the data, or else the usual wait."""
    for key in () if keys is None else keys.keys:
        if key.hot_since is not None:
            text = f"{key.namespace}/{key.name} {'is in a loop' if key.loop else 'is reconciled all the time'}"
            return Headline(text, "warning", "hot key")
    for other in () if queues is None else queues.controllers:
        for past in other.priorities:
            if past.is_starving:
                return Headline(f"Priority {past.priority} of {other.controller} gets no worker", "warning", "starving")
    if queue is None or queue.wait_seconds_mean is None:
        return Headline(f"No queue wait is known for the {span.words}")
    wait = format_seconds(queue.wait_seconds_mean)
    text = f"{format_kind(queue.controller)}s waited {wait} on average for each reconcile"
    if (covered_share := queue_figures.find_partial_coverage(queue)) is not None:
        text += f" in the log, which shows {format_share(covered_share)} of reconciles"
    return Headline(text)


def _list_limits(service: Service, name: str, history: PriorityHistory, report: Report | None) -> Values:
    """Return the number of workers in each interval, from the last report and the changes before it."""
    limits = [None if report is None else report.advice.concurrency.current] * (len(history.bounds) - 1)
    for change in list_changes(service.store, name, service.clock(), service.change_rules(), limit=_MAX_CHANGES):
        for changed in change.changed:
            if changed.setting == SettingName.CONCURRENCY:
                ends = zip(limits, history.bounds[1:], strict=True)
                limits = [float(changed.before) if end <= change.since else limit for limit, end in ends]
    return tuple(limits)


def _link_harms(service: Service, name: str) -> Iterator[Block]:
    """Yield what the waits have done to objects in the ongoing incident, whose page names them."""
    for recorded in service.store.record.get_ongoing(name).values():
        link = Span(f"Incident {recorded.id}", href=url_for("pages.incident", number=recorded.id))
        for harm in describe_harms(recorded.incident):
            yield Paragraph((link, f": {harm.impact}."))


def _quote_starvation(report: Report | None) -> Iterator[Block]:
    for finding in () if report is None else report.findings:
        if finding.code is FindingCode.PRIORITY_STARVATION:
            end = (
                (f": {finding.summary}",)
                if finding.until is None
                else (", over by ", make_minute_span(finding.until), ".")
            )
            yield Paragraph(("The last report finds ", make_finding_link(finding.code), *end), is_note=True)


def _list_load(service: Service, name: str, span: TimeRange, keys: KeyHistory | None) -> Iterator[Section]:
    if keys is not None and keys.busy_seconds:
        yield Section("Keys", [queue_keys.make_key_table(keys, name, span)], "keys", "two-thirds")
        yield Section("Teams", [queue_keys.make_team_table(keys, name)], "teams", "third")
        return
    if keys is not None:
        note = Paragraph(f"The log shows no finished reconcile in the {span.words}.", style="empty")
    elif service.kind(name) == "sidecar":
        note = _explain_missing(service, name, span, "keys")
    else:
        note = Paragraph(_NO_KEYS, style="empty")
    yield Section("Keys and teams", [note], "keys")


def _list_details(
    name: str, span: TimeRange, keys: KeyHistory | None, queue: ControllerPriorities | None, report: Report | None
) -> Iterator[Block]:
    accuracy = [] if queue is None else list(queue_figures.describe_accuracy(queue))
    if keys is not None:
        accuracy.append(_KEY_ACCURACY)
        yield Fold("All top keys", list(queue_keys.list_key_details(keys, name, span)))
    if report is not None:
        yield Fold("Slowest starts in the last report", [queue_keys.make_start_table(report, name, span)])
        if queue is None or not queue.priorities:
            yield Fold("Depths by priority in the last report", [queue_figures.make_depth_table(report)])
    yield Fold("Accuracy of these figures", [Bullets(accuracy)])


def _explain_missing(service: Service, name: str, span: TimeRange, missing: str) -> Paragraph:
    kind = service.kind(name)
    if kind == "prometheus":
        text = f"No report covers the {span.words}."
    elif kind != "sidecar":
        text = f"Fewer than two scrapes of the operator are stored for the {span.words}."
    elif service.store.sampled_until(name) is None:
        text = "No data from the watcher yet: the first two scrapes take about 30 s."
    else:
        text = (
            f"The watcher reported no {missing} in the {span.words}. Check that the service can reach it and that it "
            "reads the operator's log; or nothing has been reconciled since it started."
        )
    return Paragraph(text, style="empty")


def _get_scrape_seconds(history: KeyHistory | PriorityHistory) -> float:
    return history.window.seconds / (history.scrapes - 1)


def _list_doubts(service: Service, name: str, history: KeyHistory | PriorityHistory | None) -> Iterator[Block]:
    """Yield a warning if the data are old, or new ones are not stored."""
    pause = 0.0 if history is None else _get_scrape_seconds(history)
    until = service.store.sampled_until(name) if history is None else history.window.end
    usual_seconds = service.stale_after() if service.kind(name) == "prometheus" else _STALE_SCRAPES * pause
    if until is not None and (age := service.clock() - until) > max(_MIN_STALE_SECONDS, usual_seconds):
        yield Paragraph(("The data end at ", make_time_span(until), f", {format_age(age)} ago."), style="stale")
    if problem := service.keeping(name):
        yield Paragraph(f"New samples are not stored: {problem}", style="stale")


def _make_key_view(service: Service, name: str, span: TimeRange, report: Report | None) -> View:
    wanted, controller = request.args["key"], request.args.get("controller", "")
    history = service.loads.keys(name, span.seconds)
    keys = [
        key
        for key in (() if history is None else history.keys)
        if f"{key.namespace}/{key.name}" == wanted and controller in ("", key.controller)
    ]
    sections = [
        *queue_keys.list_one_key(history, keys, name, span),
        *list_key_sections(service, name, wanted),
        *queue_keys.list_start(() if report is None else report.starts, wanted),
    ]
    headline = Headline(f"Key {wanted}", blocks=[make_range_choice(span), *_list_doubts(service, name, history)])
    data = make_key_values(service, name, span, MAX_KEYS) | {"key": wanted, "keys": keys}
    return View(title=f"Key {wanted} of {name}", headline=headline, sections=sections, data=data, operator=name)
