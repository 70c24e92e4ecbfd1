"""The page of an operator's recommendation: what to set, why, at what cost and risk."""

from collections.abc import Iterator, Sequence
from typing import Final

from flask import url_for

from advisor.advice.loads.kept import get_last_with
from advisor.model.advice import KEPT_SECONDS, Advice, Day, HardLoad, Knob, Recommendation, RecommendationState, Status
from advisor.model.formatting import UNKNOWN, capitalise, format_clock, format_instant, format_setting, get_setting_name
from advisor.model.incident import LoadDelay
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window
from advisor.report.document_model import Block, Bullets, Fold, Headline, Paragraph, Row, Section, Span, Table
from advisor.report.documents import recommendation as document
from advisor.report.summary import recommendation_wording
from advisor.report.summary.incident_wording import describe_objective
from advisor.report.summary.readiness_wording import describe_assumptions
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
    get_quiet_readiness,
    list_readiness_tiles,
    summarise_readiness,
)
from advisor.service.web.request_args import get_status_or_empty

_MAX_CHANGES: Final = 3
_NO_COST: Final = ("None", "nothing to change")
_BADGES: Final = {
    Status.CHANGE: ("warning", "change"),
    Status.SUFFICES: ("info", "no change"),
    Status.NEAREST: ("warning", "no change"),
    Status.PENDING: ("unknown", "pending"),
    Status.UNKNOWN: ("", "no advice"),
}
_SUMMARIES: Final = {
    Status.SUFFICES: "Keep the settings",
    Status.NEAREST: "Keep the settings: nothing shows that others do better",
    Status.PENDING: "A setting is too low; the data gives no value",
    Status.UNKNOWN: "The data does not show whether other settings are needed",
}


def summarise_recommendation(recommendation: Recommendation | None) -> str:
    """Say in one line what to set."""
    if recommendation is None:
        return "None yet"
    if recommendation.preparation is not None:
        return f"To prepare for a burst, {_describe_step(recommendation.preparation)}"
    if recommendation.status is Status.UNKNOWN and get_quiet_readiness(recommendation) is not None:
        return _SUMMARIES[Status.SUFFICES]
    if recommendation.state is RecommendationState.HELD and recommendation.status is not Status.CHANGE:
        return "Keep the settings for now: a finding forbids the needed values"
    if recommendation.awaits_backlog and recommendation.status is not Status.CHANGE:
        return "Keep the settings for now"
    if recommendation.status is Status.NEAREST and recommendation.state is RecommendationState.AWAITING:
        return "Keep the settings until the next such load has shown their effect"
    if recommendation.status is not Status.CHANGE:
        return _SUMMARIES[recommendation.status]
    step = _describe_step(recommendation.advice)
    return f"You may {step}" if recommendation_wording.is_offer(recommendation) else capitalise(step)


def summarise_gain(recommendation: Recommendation) -> str:
    """Say what the recommended values gain, or else what the operator can take; "" if neither is known."""
    if recommendation.status is Status.CHANGE and recommendation.preparation is None:
        load = _get_charted_load(recommendation)
        if load is None or load.now_seconds is None or load.then_seconds is None:
            return ""
        figure, _ = _describe_effect(recommendation)
        is_best_case = load.meets_objective is None or bool(recommendation.condition)
        return f"Predicted delay of the hardest load: {figure}{' at best' if is_best_case else ''}."
    readiness = recommendation.readiness
    is_calm = recommendation.status is Status.SUFFICES or get_quiet_readiness(recommendation) is not None
    return summarise_readiness(readiness) if readiness is not None and is_calm else ""


def _get_charted_load(recommendation: Recommendation) -> HardLoad | None:
    if not recommendation.loads:
        return None
    return recommendation.loads[0 if recommendation.curve is None else recommendation.curve.load]


def _describe_step(advice: Advice) -> str:
    values = [
        f"{get_setting_name(name)} to {_format_advised(advice, name, knob)}"
        for name, knob in advice.knobs()
        if knob.moves
    ]
    steps = [] if advice.upgrade is None else [f"upgrade to KubeRay {advice.upgrade.release}"]
    steps += [f"set {', '.join(values)}"] if values else []
    return " and ".join(steps) or "go back to the earlier release"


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
    settings = _list_settings(name, recommendation, is_about_earlier_loads=is_about_earlier_loads)
    report = service.readable_report(status.report)
    failures = [] if report is None else describe_own_failures(report)
    why = _explain(recommendation, () if report is None else report.load_delays)
    sections = [
        *_list_tiles(recommendation),
        Section("Why", [*why, *map(Paragraph, failures)], document.SECTION, "two-thirds"),
        Section("Settings", list(settings), "settings", "third"),
        Section("What earlier changes did", [_list_changes(service, name)], "earlier"),
        Section("The loads behind it", [*document.list_load_blocks(recommendation), standing], "loads"),
        Section("The objective, day by day", list(_list_days(service, name, days, recommendation)), "days"),
    ]
    context = (name, ", as of ", make_minute_span(status.report.time))
    tone, badge = _choose_badge(recommendation)
    headline = Headline(
        summarise_recommendation(recommendation), tone, badge, [context], blocks=[make_export_menu(), *doubts]
    )
    return View(title=title, headline=headline, sections=sections, data=recommendation, operator=name)


def _choose_badge(recommendation: Recommendation) -> tuple[str, str]:
    readiness = get_quiet_readiness(recommendation)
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
    if (readiness := get_quiet_readiness(recommendation)) is not None:
        yield from list_readiness_tiles(readiness)
        preparation = recommendation.preparation
        yield make_tile("cost", "Cost", *(_NO_COST if preparation is None else _describe_cost(preparation)))
        return
    yield make_tile("effect", "Delay of the hardest load", *_describe_effect(recommendation))
    if recommendation.status is not Status.CHANGE:
        is_pending = recommendation.status is Status.PENDING
        cost = (UNKNOWN, "there are no values") if is_pending else _NO_COST
        yield make_tile("cost", "Cost", *cost)
        yield make_tile("risk", "Risk", "Larger loads", "the recommendation covers only the loads that were seen")
        return
    yield make_tile("cost", "Cost", *_describe_cost(recommendation.advice))
    risk = recommendation.advice.risk
    figure, note = ("None is known", "") if risk is None else ("More load on the API server", risk.summary)
    yield make_tile("risk", "Risk", figure, note)


def _describe_effect(recommendation: Recommendation) -> tuple[str, str]:
    """Return the delay of the charted load, and where that figure comes from."""
    curve, load = recommendation.curve, _get_charted_load(recommendation)
    if load is None:
        return UNKNOWN, "no load to judge yet"
    seen = get_last_with(load, recommendation.advice.present_values)
    if seen is not None and seen.delay_seconds is not None and recommendation.status is not Status.CHANGE:
        return format_seconds(seen.delay_seconds), "as last measured"
    if load.then_seconds is None:
        measured = load.occurrences[-1].delay_seconds
        return format_seconds(measured), "not measured" if measured is None else "as last measured"
    figure, note = format_seconds(load.then_seconds), "predicted mean"
    if curve is not None:
        interval = "80% interval" if curve.is_simulated else "calculated range"
        for point in curve.points:
            if point.value == curve.recommended:
                figure = format_seconds(point.seconds)
                low, high = format_seconds(point.low_seconds), format_seconds(point.high_seconds)
                spread = f"; {interval} {low} to {high}" if low != high else ""
                note += " at best: more parallel writes than were measured" if point.is_unproven else spread
    if recommendation.status is Status.CHANGE and load.now_seconds is not None:
        figure = use_arrows(f"{format_seconds(load.now_seconds)} -> {figure}")
        note = f"without and with the change; {note}"
    return figure, note


def _describe_cost(advice: Advice) -> tuple[str, str]:
    parts = []
    for name, knob in ((SettingName.CPU, advice.cpu_cores), (SettingName.MEMORY, advice.memory_bytes)):
        if knob.moves and knob.value is not None and knob.value > (knob.current or 0.0):
            added = format_setting(name, knob.value - (knob.current or 0.0))
            parts.append(f"up to {added}" if knob.current is None else f"+{added}")
    if parts:
        return capitalise(", ".join(parts)), "as a limit, and one restart of the operator"
    return "One restart", "of the operator; no limit of CPU or memory rises"


def _explain(recommendation: Recommendation, recent: Sequence[LoadDelay] = ()) -> Iterator[Block]:
    if (readiness := get_quiet_readiness(recommendation)) is not None:
        yield from explain_readiness(recommendation, readiness, recent)
        return
    sentences = (
        recommendation_wording.describe_status(recommendation),
        recommendation_wording.describe_headroom(recommendation),
    )
    yield Paragraph(use_arrows(" ".join(filter(None, sentences))))
    yield Paragraph(f"{recommendation.advice.arithmetic} {recommendation.advice.timing}".strip())
    yield from document.list_curve_blocks(recommendation)
    if recommendation.curve is None:
        yield Paragraph("There is no chart, since no delay was predicted for other values.", style="empty")
    yield Paragraph(describe_assumptions(recommendation), is_note=True)


def _list_settings(name: str, recommendation: Recommendation, *, is_about_earlier_loads: bool) -> Iterator[Block]:
    """Yield the values and their reasons. An earlier reason to keep a value is left out: it may deny the cause now."""
    advice = recommendation.preparation or recommendation.advice
    shown = [(setting, knob) for setting, knob in advice.knobs() if knob.current is not None or knob.should_change]
    if recommendation.preparation is not None:
        shown = [(setting, knob) for setting, knob in shown if knob.should_change]
    rows: list[Row] = [
        (
            capitalise(get_setting_name(setting)),
            format_setting(setting, knob.current, "not known"),
            Span(_format_advised(advice, setting, knob), "strong") if knob.should_change else "keep",
        )
        for setting, knob in shown
    ]
    yield Table("Recommended settings", ("setting", "now", "recommended"), rows, (1, 2))
    yield from document.list_patch_blocks(advice)
    if advice.risk is not None:
        if recommendation.preparation is not None:  # any other advice has a tile for it
            yield Paragraph(f"Risk: {advice.risk.summary}", is_note=True)
        yield Paragraph(f"Afterwards, watch {advice.risk.watch}.", is_note=True)
    explained = [(setting, knob) for setting, knob in shown if knob.should_change or not is_about_earlier_loads]
    if reasons := [f"{capitalise(get_setting_name(setting))}: {knob.reason}" for setting, knob in explained]:
        yield Fold("The reason for each value", [Bullets(reasons), Paragraph(advice.next_limit)])
    others = Span("Other forms of the patch", href=url_for("pages.latest_report", name=name, _anchor="settings"))
    more = (" \N{MIDDLE DOT} ", others) if advice.patches else ()
    yield Paragraph((Span("Try other values", href=url_for("pages.whatif", name=name)), *more))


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
