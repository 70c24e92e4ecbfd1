"""The first sentence of a report, and who is affected."""

from datetime import datetime
from typing import Final

from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason, has_only_bug, has_own_figures
from advisor.model.finding import Finding, Severity
from advisor.model.formatting import (
    capitalise,
    format_age,
    format_clock,
    format_instant,
    format_kind,
    format_value,
    uncapitalise,
)
from advisor.model.report import Report
from advisor.model.signal import Unit
from advisor.model.start import UnreadyClusters
from advisor.reasons.grouping import UNNAMED
from advisor.report.reason_wording import name_objects
from advisor.report.summary.incident_wording import describe_incident, name_late_requests

_NOTICEABLE_WAIT_SECONDS: Final = 0.5
_NOTICEABLE_START_SECONDS: Final = 2.0
_STANDOUT_SHARE: Final = 2.0 / 3.0
"""With this share of the load, an object or namespace causes twice as much as all others together."""
_MAX_GROUPS: Final = 4
_NOTICEABLE_DEPTH: Final = 2.0
_WAIT: Final = ".queue_wait_seconds_mean"
_DEPTH: Final = ".depth_mean"


def make_headline(report: Report) -> str:
    """Say what changed, since when or when it happened, who waited, and why; in the past tense if it is over."""
    if (change := report.change) is None:
        return _describe_problem(report)
    what = capitalise(" and ".join(setting.describe() for setting in change.settings))
    clock = format_clock(format_instant(change.time), report.source.window.end)
    if change.severity_before is Severity.CRITICAL:
        return f"{what} around {clock}, during this incident. {_describe_problem(report)}"
    was = "was OK" if change.severity_before is Severity.INFO else f"had only a {change.severity_before.value}"
    return f"{what} around {clock}; before that the operator {was}. {_describe_problem(report)}"


def _describe_problem(report: Report) -> str:
    first, state, end = report.findings[0], report.state, report.data_until
    if state is None and report.timeline is not None and report.verdict:
        return report.verdict  # a report of an earlier version, which did not record what is over
    if has_only_bug(report):
        fixed_in = report.known_bugs[0].fixed_in
        return f"The input fits a known bug of KubeRay{f', fixed in {fixed_in}' if fixed_in else ''}."
    if (incident := get_leading_incident(report)) is not None:
        is_explained = incident.holders or incident.reason or not has_own_figures(report)
        standout = "" if is_explained else _describe_standout(report, is_over=incident.until is not None)
        return describe_incident(incident, end) + standout
    reason = get_leading_reason(report)
    if reason is not None and reason.when:
        return capitalise(f"{reason.summary} ({reason.when}).")
    text = f"{reason.summary}." if reason else _describe_finding(report, first)
    if state is None or not is_cause(first):
        return capitalise(text)
    since = datetime.fromisoformat(state.since).timestamp()
    if state.until is None:
        return f"Since {format_clock(state.since, end)} ({format_age(end - since)}, ongoing), {uncapitalise(text)}"
    return f"{describe_past(since, datetime.fromisoformat(state.until).timestamp(), end)}, {uncapitalise(text)}"


def describe_past(start: float, end: float, now: float) -> str:
    """Say when something began and how long it took; all are Unix times."""
    return f"At {format_clock(format_instant(start), now)}, for {format_age(end - start)}"


def describe_cause(finding: Finding) -> str:
    """Return a finding's title as a part of a sentence, in the past tense if it is over."""
    return (finding.until is not None and rule_for(finding.code).past_title) or uncapitalise(finding.title)


def get_stuck_clusters(report: Report) -> UnreadyClusters:
    """Return the RayClusters that are not ready at the end, if the first finding is about them."""
    first = report.findings[0]
    is_about_them = first.until is None and rule_for(first.code).is_about_stuck_objects
    groups = tuple(group for group in report.unready.groups if is_about_them and not group.is_suspended)
    return UnreadyClusters(total=report.unready.total, groups=groups)


def _describe_finding(report: Report, finding: Finding) -> str:
    cause, stuck = describe_cause(finding), get_stuck_clusters(report)
    if stuck.groups:
        cause = "the cause is outside of the operator" if rule_for(finding.code).lists_unready_clusters else cause
        return f"{stuck.describe_count()} {'is' if stuck.count == 1 else 'are'} not ready: {cause}."
    if not has_own_figures(report) or not (is_cause(finding) or report.candidates):
        return f"{cause}."
    is_over = finding.until is not None
    wait = "" if rule_for(finding.code).has_unrelated_waits else describe_wait(report, is_over=is_over)
    if not wait and report.candidates:
        wait = _describe_queue(report)
    return f"{wait}{wait and ': '}{cause}.{_describe_standout(report, is_over=is_over)}"


def _describe_queue(report: Report) -> str:
    """Say how many objects are in the longest queue, for figures without times; "" if hardly any is."""
    depths = {
        name.removesuffix(_DEPTH): figure.value for name, figure in report.figures.items() if name.endswith(_DEPTH)
    }
    longest = max(depths, key=depths.__getitem__, default=None)
    if longest is None or report.state is not None or depths[longest] < _NOTICEABLE_DEPTH:
        return ""
    return f"{depths[longest]:,.0f} {format_kind(longest.removeprefix('controllers.'))}s are in the queue"


def describe_wait(report: Report, *, is_over: bool) -> str:
    """Say how many objects wait how long in the operator's queue; "" if none waits noticeably."""

    def get(controller: str, name: str) -> float:
        figure = report.figures.get(f"{controller}.{name}")
        return 0.0 if figure is None else figure.value

    waits = {
        name.removesuffix(_WAIT): figure.value
        for name, figure in report.figures.items()
        if name.endswith(_WAIT) and figure.value >= _NOTICEABLE_WAIT_SECONDS
    }
    if not waits:
        return ""
    worst = max(waits, key=lambda controller: (get(controller, "waiting_key_seconds"), waits[controller]))
    count = round(get(worst, "depth_peak"))
    who = f"{f'up to {count:,} ' if count > 1 else ''}{format_kind(worst.removeprefix('controllers.'))}s"
    seconds = format_value(waits[worst], Unit.SECONDS)
    return f"{who} {'waited' if is_over else 'wait'} {seconds} on average for each reconcile"


def _describe_standout(report: Report, *, is_over: bool) -> str:
    """Name the object with its writer, or the namespace, that causes most of the load, as a further sentence."""
    verb = "caused" if is_over else "causes"
    first = report.findings[0]
    hot = [key for key in report.keys if key.hot_share and first.subject == key.full_name]
    for key in hot or report.keys[:1]:
        if key.name and (key in hot or (key.busy_share >= _STANDOUT_SHARE and len(report.keys) > 1)):
            kind = format_kind(key.controller)
            own = kind.removesuffix(" object")
            share = f"{key.hot_share:.0%} of the {own} controller's" if key in hot else f"{key.busy_share:.0%} of the"
            writer = key.writer and f"; most of its changes {'came' if is_over else 'come'} from {key.writer}"
            return f" {capitalise(kind)} {key.full_name} {verb} {share} load{writer}."
    for load in report.namespaces[:1]:
        if load.busy_share >= _STANDOUT_SHARE and len(report.namespaces) > 1:
            return f" Namespace {load.namespace} {verb} {load.busy_share:.0%} of the load."
    return ""


def describe_affected(report: Report) -> list[str]:
    """Name the objects that are held up, or say what the first finding costs new RayClusters."""
    if reason := get_leading_reason(report):
        if reason.is_operator:
            pods = name_objects(reason)
            return ["every object that the operator manages" + (f" (it runs as {pods})" if "/" in pods else "")]
        if reason.objects == (UNNAMED,):
            return []
        namespaces = {name.partition(" ")[2].partition("/")[0] for name in reason.objects if "/" in name}
        bound = "at least " if reason.object_count > len(reason.objects) else ""
        return [name_objects(reason) + (f", in {bound}{len(namespaces)} namespaces" if len(namespaces) > 1 else "")]
    if (incident := get_leading_incident(report)) is not None and incident.objects:
        return [name_late_requests(incident)]
    if groups := get_stuck_clusters(report).groups:
        lines = [
            f"{group.describe_names()}: {group.describe_wait()} (not ready for {'up to ' * (group.count > 1)}"
            f"{format_age(group.seconds)})"
            for group in groups[:_MAX_GROUPS]
        ]
        others = sum(group.count for group in groups[_MAX_GROUPS:])
        return [*lines, f"{others:,} more wait for something else"] if others else lines
    ready = report.figures.get("demand.ready_seconds_mean")
    is_slowed = is_cause(report.findings[0]) and has_own_figures(report)
    if ready is None or ready.value < _NOTICEABLE_START_SECONDS or not is_slowed:
        return []
    return [f"new RayClusters, which took {format_value(ready.value, Unit.SECONDS)} on average to get ready"]
