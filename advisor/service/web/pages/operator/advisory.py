"""The page of an operator's recommendation: the values, their patch and gain, one reason and one risk."""

from collections.abc import Iterator, Sequence
from typing import Final

from flask import url_for

from advisor.advice.loads.kept import get_last_with
from advisor.advice.loads.naming import name_load
from advisor.advice.results.explanation import WORKERS_OVERLAP_WRITES
from advisor.advice.results.webhook_wording import describe_limiting_webhook
from advisor.model.advice import (
    KEPT_SECONDS,
    Advice,
    Day,
    Direction,
    Knob,
    KnobAdvice,
    Recommendation,
    RecommendationState,
    Status,
)
from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN, capitalise, format_clock, format_instant, format_setting, get_setting_name
from advisor.model.incident import LoadDelay
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window
from advisor.report import forecast_wording
from advisor.report.document_model import Block, Bullets, Fold, Headline, Paragraph, Row, Section, Span, Table
from advisor.report.documents import recommendation as document
from advisor.report.summary import recommendation_wording
from advisor.report.summary.incident_wording import describe_objective
from advisor.report.summary.job_risk_wording import describe_restart_risk
from advisor.report.summary.load_wording import format_load_delay
from advisor.report.summary.readiness_wording import describe_assumptions, list_check_blocks
from advisor.report.summary.server_failures import describe_own_failures
from advisor.service.state.change_log import list_changes
from advisor.service.state.collecting import ASSUMED_SETTINGS, COLLECTING, assume_recommendation, is_collecting
from advisor.service.state.freshness import explain_outdated
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import View, make_export_menu, make_minute_span
from advisor.service.web.pages.changes import summarise_change
from advisor.service.web.pages.components import COLLECTING_BADGE, format_seconds, make_tile, use_arrows
from advisor.service.web.pages.parts.present_state import list_doubts
from advisor.service.web.pages.parts.readiness import (
    explain_readiness,
    list_readiness_tiles,
    summarise_readiness,
)
from advisor.service.web.request_args import get_status_or_empty

_MAX_CHANGES: Final = 3
_BADGES: Final = {
    Status.CHANGE: ("warning", "change"),
    Status.SUFFICES: ("info", "no change"),
    Status.NEAREST: ("warning", "no change"),
    Status.PENDING: ("unknown", "pending"),
    Status.UNKNOWN: ("", "no advice"),
}


def summarise_gain(recommendation: Recommendation) -> str:
    """Say what the recommended values gain, or else what the operator can take; "" if neither is known."""
    if recommendation.status is Status.CHANGE and recommendation.leading_preparation is None:
        load = recommendation.leading_load
        if load is None or load.forecast is None:
            return ""
        return f"{forecast_wording.describe_delay(load.forecast, name_load(load))}."
    readiness = recommendation.readiness
    is_calm = recommendation.status is Status.SUFFICES or recommendation.quiet_readiness is not None
    return summarise_readiness(readiness) if readiness is not None and is_calm else ""


def _format_advised(advice: Advice, name: str, knob: Knob) -> str:
    """Format a new value. A CPU limit that is not known may be higher already, and can then stay."""
    bound = "\N{GREATER-THAN OR EQUAL TO} " if name == SettingName.CPU and advice.min_cpu_cores else ""
    return bound + format_setting(name, knob.value, knob.direction.value)


def make_view(service: Service, name: str) -> View:
    """Return an operator's advisory report, which can be exported for a review."""
    status = get_status_or_empty(service, name)
    recommendation, title = service.recommendation(name), f"{document.TITLE} for {name}"
    doubts = list(list_doubts(service, status, explain_outdated(service, (status,)).get(name)))
    if status.report is None and is_collecting(service, status):
        headline = Headline(COLLECTING, COLLECTING_BADGE.tone, COLLECTING_BADGE.text, blocks=doubts)
        blocks = [Paragraph(ASSUMED_SETTINGS), *_explain(assume_recommendation(service))]
        return View(
            title=title,
            headline=headline,
            sections=[Section("A first answer", blocks, document.SECTION)],
            operator=name,
        )
    if status.report is None or recommendation is None:
        text = Paragraph("The operator's next analysis makes one.", style="empty")
        headline = Headline("There is no recommendation yet", blocks=doubts)
        return View(
            title=title, headline=headline, sections=[Section(document.TITLE, [text], document.SECTION)], operator=name
        )
    # A recommendation of an earlier release has days that the record lacks.
    known = (*recommendation.days, *service.store.record.list_days(name, service.clock()))
    days = sorted({day.day: day for day in known}.values(), key=lambda day: day.day)
    history = recommendation_wording.describe_last_change(recommendation)
    standing = Paragraph(history if recommendation.preparation is None else recommendation.why, is_note=True)
    is_about_earlier_loads = name in service.store.record.get_ongoing(name) and not recommendation.has_backlog
    report = service.readable_report(status.report)
    failures = [] if report is None else describe_own_failures(report)
    why = _explain(recommendation, () if report is None else report.load_delays)
    reasons = _list_reasons(recommendation, is_about_earlier_loads=is_about_earlier_loads)
    loads = [*document.list_load_blocks(recommendation), standing]
    day_blocks = list(_list_days(service, name, days, recommendation))
    sections = [
        *_list_tiles(recommendation),
        Section("Failures", [*map(Paragraph, failures)], "failures"),
        *_list_settings(name, recommendation),
        Section("Details", [Fold("The calculation and its chart", list(why)), *reasons], document.SECTION),
        Section("Earlier changes", [Fold("What they did", [_list_changes(service, name)])], "earlier"),
        Section("Loads", [Fold("The loads behind the recommendation", loads)], "loads"),
        Section("The objective", [Fold("Day by day", day_blocks)], "days"),
    ]
    context = (name, ", as of ", make_minute_span(status.report.time))
    tone, badge = _choose_badge(recommendation)
    summary = use_arrows(recommendation_wording.summarise_recommendation(recommendation))
    webhook = Paragraph(describe_limiting_webhook(recommendation))
    excess = Paragraph((recommendation.preparation or recommendation.advice).beyond_maximum)
    headline = Headline(summary, tone, badge, [context], blocks=[make_export_menu(), webhook, excess, *doubts])
    return View(title=title, headline=headline, sections=sections, data=recommendation, operator=name)


def _choose_badge(recommendation: Recommendation) -> tuple[str, str]:
    readiness = recommendation.quiet_readiness
    if readiness is not None and readiness.is_assumed:
        return "", "assumed"
    if recommendation.preparation is not None or recommendation_wording.is_offer(recommendation):
        return "", "optional"
    if readiness is not None:
        return _BADGES[Status.SUFFICES]
    if recommendation.status is Status.UNKNOWN and recommendation.awaits_backlog:
        return "", "no change"
    return _BADGES[recommendation.status]


def _list_days(service: Service, name: str, days: Sequence[Day], recommendation: Recommendation) -> Iterator[Block]:
    yield document.make_day_table(days, recommendation.objective)
    yield Paragraph(f"The objective is {describe_objective(recommendation.objective)}.", is_note=True)
    now = service.clock()
    history = service.store.record.read_delay(name, Window(now - KEPT_SECONDS, now), service.options().objective)
    if history.objective_since is not None:
        since = format_clock(format_instant(min(now, history.objective_since)), now)
        yield Paragraph(f"Some requests before {since} were judged by another objective.", is_note=True)


def _list_tiles(recommendation: Recommendation) -> Iterator[Section]:
    """Yield the gain, one reason and one risk. On a quiet day, the reason is what the operator can take."""
    if (readiness := recommendation.quiet_readiness) is not None:
        yield from list_readiness_tiles(readiness)
    else:
        yield make_tile("effect", *_describe_gain(recommendation))
        yield Section("Why", [Paragraph(use_arrows(_give_reason(recommendation)))], "reason", "tile third")
    yield make_tile("risk", "Risk", *_describe_risk(recommendation))


def _give_reason(recommendation: Recommendation) -> str:
    if recommendation.status is not Status.CHANGE:
        return recommendation_wording.describe_status(recommendation)
    if recommendation.state is RecommendationState.GOING_BACK:
        return recommendation.why
    if recommendation.advice.concurrency.direction is Direction.RAISE:
        # That value's own reason has a queue wait, which would read as a second figure for the delay.
        load = recommendation.leading_load
        if load is not None and load.cause is FindingCode.API_SERVER_SLOW:
            return WORKERS_OVERLAP_WRITES
        return "A worker serves one object at a time, while the others wait. More workers serve them side by side."
    reasons = (f"{capitalise(knob.reason)}." for _, knob in recommendation.advice.knobs() if knob.moves)
    return next(reasons, recommendation.why)


def _describe_risk(recommendation: Recommendation) -> tuple[str, str]:
    """Return the risk that matters most, and a note on it."""
    if recommendation.preparation is None and recommendation.status is not Status.CHANGE:
        return "Larger loads", "The recommendation covers only the loads that were seen."
    advice = recommendation.preparation or recommendation.advice
    if advice.risk is None:
        return ("Only the restart", "") if describe_restart_risk(recommendation) else ("None is known", "")
    if (readiness := recommendation.quiet_readiness) is not None and readiness.is_assumed:
        return (
            "The costs are assumed",
            "Slow Pods may allow fewer workers. Let a few clusters start before you apply this.",
        )
    if advice.concurrency.direction is Direction.LOWER:
        return "The webhooks were not checked", advice.risk.summary
    note = "Delays may grow if it or an admission webhook is nearly full."
    if advice.concurrency.direction is Direction.RAISE and recommendation.webhooks != ():
        note += " If a webhook with failurePolicy Ignore times out, Pods skip it."
    return "More load on the API server", note


def _describe_gain(recommendation: Recommendation) -> tuple[str, str, str]:
    """Return the title, figure and note of the gain. The Pods of a backlog lead only if no delay is expected."""
    load, pods = recommendation.leading_load, recommendation.pod_forecast
    if (restored := recommendation.restored_load) is not None:
        note = recommendation_wording.describe_forecast(recommendation)
        return "Operator delay after going back", format_load_delay(restored), note
    title = "Operator delay" if load is None else f"Operator delay of {name_load(load)}"
    figure, note = _describe_effect(recommendation)
    if pods is None:
        return title, figure, note
    if load is not None and load.forecast is not None:
        return title, figure, f"{note} {forecast_wording.describe_pods(pods)}"
    before, after = forecast_wording.format_pod_rate(pods.now_per_minute), forecast_wording.format_pod_range(pods)
    note = "Without and with the change. A full API server or webhook would gain less."
    return "Pods a minute during the backlog", use_arrows(f"{before} -> {after}"), note


def _describe_effect(recommendation: Recommendation) -> tuple[str, str]:
    """Return the delay of the leading load, and where that figure comes from."""
    load = recommendation.leading_load
    if load is None:
        return UNKNOWN, "no load to judge yet"
    if (forecast := load.forecast) is not None:
        before, after = (
            forecast_wording.format_roughly(forecast.now_seconds),
            forecast_wording.format_forecast(forecast),
        )
        note = f"Mean, without and with the change. {forecast_wording.describe_doubt(forecast)}"
        if load.meets_objective is False:
            note += " That still misses the objective."
        return use_arrows(f"{before} -> {after}"), note
    if recommendation.status is Status.CHANGE and load.now_seconds and load.then_seconds:
        # The reports of earlier releases have no range.
        before, after = map(forecast_wording.format_roughly, (load.now_seconds, load.then_seconds))
        return use_arrows(f"{before} -> {after}"), "Mean without the change, and at best with it."
    seen = get_last_with(load, recommendation.advice.present_values)
    if seen is not None and seen.delay_seconds is not None:
        return format_seconds(seen.delay_seconds), "as last measured"
    if load.now_seconds is not None:
        return forecast_wording.format_roughly(load.now_seconds), "predicted mean with the present settings"
    measured = load.occurrences[-1].delay_seconds
    return format_seconds(measured), "not measured" if measured is None else "as last measured"


def _describe_cost(advice: Advice) -> str:
    parts = []
    for name, knob in ((SettingName.CPU, advice.cpu_cores), (SettingName.MEMORY, advice.memory_bytes)):
        if knob.moves and knob.value is not None and knob.value > (knob.current or 0.0):
            added = format_setting(name, knob.value - (knob.current or 0.0))
            parts.append(f"up to {added}" if knob.current is None else f"+{added}")
    if parts:
        return f"Cost: one restart of the operator, and {', '.join(parts)} on its node and in its quota."
    return "Cost: one restart of the operator."


def _explain(recommendation: Recommendation, recent: Sequence[LoadDelay] = ()) -> Iterator[Block]:
    if (readiness := recommendation.quiet_readiness) is not None:
        yield from explain_readiness(recommendation, readiness, recent)
        return
    sentences = (
        recommendation_wording.describe_status(recommendation),
        recommendation_wording.describe_headroom(recommendation),
    )
    yield Paragraph(use_arrows(" ".join(filter(None, sentences))))
    yield Paragraph(recommendation.advice.arithmetic)
    yield from document.list_curve_blocks(recommendation)
    if recommendation.curve is None:
        yield Paragraph("There is no chart, since no delay was predicted for other values.", style="empty")
    yield Paragraph(describe_assumptions(recommendation), is_note=True)


def _select_knobs(recommendation: Recommendation) -> list[tuple[SettingName, KnobAdvice]]:
    if recommendation.preparation is not None:
        return [(setting, knob) for setting, knob in recommendation.preparation.knobs() if knob.should_change]
    knobs = recommendation.advice.knobs()
    return [(setting, knob) for setting, knob in knobs if knob.current is not None or knob.should_change]


def _list_settings(name: str, recommendation: Recommendation) -> Iterator[Section]:
    """Yield the values, and beside them their patch."""
    advice = recommendation.preparation or recommendation.advice
    rows: list[Row] = [
        (
            capitalise(get_setting_name(setting)),
            format_setting(setting, knob.current, "not known"),
            Span(_format_advised(advice, setting, knob), "strong") if knob.should_change else "keep",
        )
        for setting, knob in _select_knobs(recommendation)
    ]
    values = [
        Table("Recommended settings", ("setting", "now", "recommended"), rows, (1, 2)),
        Paragraph(_describe_cost(advice) if advice.changes_settings else "", is_note=True),
        Paragraph(describe_restart_risk(recommendation), is_note=True),
        Paragraph(advice.timing),
        *list_check_blocks(recommendation),
        Paragraph(Span("Try other values", href=url_for("pages.whatif", name=name))),
    ]
    yield Section("Settings", values, "settings", "half" if advice.patches else "")
    if advice.patches:
        others = Span("Other forms of the patch", href=url_for("pages.latest_report", name=name, _anchor="settings"))
        yield Section("Apply", [*document.list_patch_blocks(advice), Paragraph(others)], "patch", "half")


def _list_reasons(recommendation: Recommendation, *, is_about_earlier_loads: bool) -> Iterator[Block]:
    """Yield all reasons and risks. An earlier reason to keep a value is left out: it may deny the cause now."""
    advice = recommendation.preparation or recommendation.advice
    reasons = [
        f"{capitalise(get_setting_name(setting))}: {knob.reason}"
        for setting, knob in _select_knobs(recommendation)
        if knob.should_change or not is_about_earlier_loads
    ]
    if reasons:
        yield Fold("The reason for each value", [Bullets(reasons), Paragraph(advice.next_limit)])
    if (risk := advice.risk) is not None:
        yield Fold("All risks, and what to watch", [Paragraph(f"{risk.summary} Afterwards, watch {risk.watch}.")])


def _list_changes(service: Service, name: str) -> Block:
    changes = list_changes(service.store, name, service.clock(), service.change_rules(), limit=_MAX_CHANGES)
    rows: list[Row] = [
        (
            make_minute_span(change.since),
            Span(
                use_arrows(change.description), href=url_for("pages.changes", name=name, _anchor=f"change-{change.id}")
            ),
            f"It {summarise_change(change)}",
        )
        for change in changes
    ]
    if not rows:
        return Paragraph("No change of settings has been seen.", style="empty")
    return Table("Earlier changes", ("time", "change", "effect"), rows)
