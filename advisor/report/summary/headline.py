"""Writes the headline of a report, and the list of who is affected.

The headline is about the report's first finding. It says when the problem happened, who waited, and why. Its form
depends on what that finding follows from. The first of these that it has decides:

- An incident, which is a time in which jobs waited too long for the operator: "At 19:31:31 UTC, for 27 s, 97
  RayClusters waited 25 s for the operator: all reconcile workers were busy."
- A reason that Kubernetes or the operator has stated, such as an exceeded quota. The headline is the reason's summary,
  with its time.
- Only figures: "Since 19:31:31 UTC (4 min, ongoing), up to 97 RayClusters wait 5 s on average for each reconcile: all
  reconcile workers are busy."

If the problem began with a change of the settings, a sentence about that change comes first. Data without times gives a
headline without a time. `_describe_problem` has the exceptions, such as a report that has found only a known bug.
If the first finding is no problem, jobs that KubeRay has recently failed follow it, or take its place.
"""

from datetime import datetime
from typing import Final

from advisor.advice.results.webhook_wording import describe_limiting_webhook
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason, has_only_bug, has_own_figures
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import (
    capitalise,
    format_age,
    format_clock,
    format_instant,
    format_kind,
    format_value,
    uncapitalise,
)
from advisor.model.incident import Incident
from advisor.model.inputs.change import CausingChange
from advisor.model.reason import ObjectId, Reason, ReasonKind, State
from advisor.model.report import Report
from advisor.model.signal import Unit
from advisor.model.signals import KeyLoad
from advisor.model.start import UnreadyClusters, UnreadyGroup
from advisor.reasons.grouping import UNNAMED
from advisor.reasons.kinds import OUTAGES
from advisor.report.reason_wording import name_objects
from advisor.report.summary.failed_job_wording import add_failed_jobs
from advisor.report.summary.incident_wording import (
    describe_hotspot,
    describe_incident,
    name_late_requests,
    name_other_late_requests,
)

_MIN_NOTICEABLE_WAIT_SECONDS: Final = 0.5
"""The headline mentions the mean wait in a controller's queue only if that wait is at least this long.

The limit applies to each controller by itself. If several reach it, `describe_wait` chooses one of them.
"""
_MIN_NOTICEABLE_DEPTH: Final = 2.0
"""The headline mentions the length of a queue only if the queue has at least this many objects on average.

Even then, it does so only if the data has no times, the report lists possible causes (`Report.candidates`), and the
headline mentions no wait.
"""
_MIN_NOTICEABLE_START_SECONDS: Final = 2.0
"""New RayClusters are listed as affected only if they took at least this long on average to get ready.

Even then, they are listed only if no other affected objects are known. `_describe_slow_starts` has further conditions.
"""
_MIN_STANDOUT_SHARE: Final = 2.0 / 3.0
"""The headline names an object or a namespace that takes at least this share of the reconcile workers' busy time.

Such an object or namespace causes twice as much work as all others together. The only object, or the only namespace, is
not named for its share, although that is 100%. If both an object and a namespace reach the share, only the object is
named.

No object or namespace is named in this way if the headline is about a stated failure or stuck RayClusters, if it
already names the objects that occupy the workers, or if the figures are from another problem (`has_own_figures`). Nor
is any named if the first finding is no problem (`is_cause`) and the report has no possible causes.
"""
_MAX_LISTED_GROUPS: Final = 4
"""Stuck RayClusters are grouped by what they wait for. This many groups get a line, and the rest are only counted."""


def make_headline(report: Report) -> str:
    """Say when the report's main problem happened, who waited, and why; in the past tense if the problem is over.

    If the problem began with a change of the settings, the headline opens with that change. It ends with a webhook that
    holds back workers.
    """
    problem = add_failed_jobs(_describe_problem(report), report)
    problem = f"{problem} {describe_limiting_webhook(report.recommendation)}".rstrip()
    if report.change is None:
        return problem
    return f"{_describe_change(report.change, report.source.window.end)} {problem}"


def _describe_change(change: CausingChange, now: float) -> str:
    """Say what was changed, when, and how the operator was doing before.

    An example is "Concurrency changed from 8 to 1 around 10:15:00 UTC; before that the operator was OK." If the state
    was already critical before the change, the sentence ends with "during this incident". If it was a warning, the
    sentence ends with "before that the operator had only a warning".
    """
    what = capitalise(" and ".join(setting.describe() for setting in change.settings))
    clock = format_clock(format_instant(change.time), now)
    if change.severity_before is Severity.CRITICAL:
        return f"{what} around {clock}, during this incident."
    if change.severity_before is Severity.INFO:
        return f"{what} around {clock}; before that the operator was OK."
    return f"{what} around {clock}; before that the operator had only a {change.severity_before.value}."


def _describe_problem(report: Report) -> str:
    """Describe the report's first finding, with its time if the finding is a problem and the data has times.

    The text is the first of these that the report has: a known bug when nothing else was found, the finding's incident,
    the finding's stated reason, and the finding itself. The text about a known bug has no time. A reason that a user
    has pasted has its time in words, at the end.

    A report with samples that an earlier release has stored without a state keeps its stored headline, before all of
    these.
    """
    # Earlier releases did not store whether a problem is over. The right tense is then unknown, so a report that such a
    # release has stored keeps the headline that it was stored with.
    is_from_earlier_release = report.state is None and report.timeline is not None
    if is_from_earlier_release and report.verdict:
        return report.verdict
    if has_only_bug(report):
        fixed_in = report.known_bugs[0].fixed_in
        fix = f", fixed in {fixed_in}" if fixed_in else ""
        return f"The input fits a known bug of KubeRay{fix}."
    incident = get_leading_incident(report)
    if incident is not None:
        return _describe_leading_incident(report, incident)

    first_finding = report.findings[0]
    reason = get_leading_reason(report)
    if reason is None:
        text = _describe_finding(report, first_finding)
    elif reason.when:
        # The reason comes from text that a user has pasted, and has its time in words instead of an exact time.
        return capitalise(f"{reason.summary} ({reason.when}).")
    else:
        text = f"{reason.summary}. {_describe_unreachable_hotspot(report, reason)}".rstrip()
    if report.state is None or not is_cause(first_finding):
        return capitalise(text)
    return f"{_describe_time(report.state, report.data_until)}, {uncapitalise(text)}"


def _describe_unreachable_hotspot(report: Report, reason: Reason) -> str:
    """Name the RayCluster behind the objects whose dashboard is unreachable, also if enough workers hide its cost."""
    if reason.kind is not ReasonKind.DASHBOARD_UNREACHABLE or not reason.is_ongoing or not report.episodes:
        return ""
    timeouts = (finding for finding in report.episodes[-1].findings if finding.has_timeouts)
    return next((describe_hotspot(finding.hotspot, is_over=False) for finding in timeouts), "")


def _describe_leading_incident(report: Report, incident: Incident) -> str:
    """Describe an incident, and add the object or namespace that causes most of the load, if there is one.

    Nothing is added if the incident already names the objects that occupy the workers, or has a stated reason. Nothing
    is added either if the report's figures were measured during another problem, or while the operator is down.
    """
    text = describe_incident(incident, report.data_until)
    names_its_load = bool(incident.holders) or incident.hotspot is not None
    if names_its_load or incident.reason or incident.is_operator_down or not has_own_figures(report):
        return text
    return text + _describe_standout(report, is_over=incident.until is not None or incident.is_recovering)


def _describe_time(state: State, now: float) -> str:
    """Return "Since 10:15:00 UTC (4 min, ongoing)", or "At 10:15:00 UTC, for 4 min" if the problem is over."""
    since = datetime.fromisoformat(state.since).timestamp()
    if state.until is None:
        return f"Since {format_clock(state.since, now)} ({format_age(now - since)}, ongoing)"
    until = datetime.fromisoformat(state.until).timestamp()
    return describe_past(since, until, now)


def describe_past(start: float, end: float, now: float) -> str:
    """Say when something began and how long it took, as in "At 10:15:00 UTC, for 4 min".

    All arguments are Unix times. The text includes the date if ``start`` is on another day than ``now``.
    """
    begin = f"At {format_clock(format_instant(start), now)}"
    return begin if end == start else f"{begin}, for {format_age(end - start)}"


def describe_cause(finding: Finding) -> str:
    """Return a finding's title as a part of a sentence, such as "all reconcile workers are busy".

    A finding that is over gives its title in the past tense, if its rule has such a title.
    """
    if finding.until is not None:
        past_title = rule_for(finding.code).get_titles(finding).past
        if past_title:
            return past_title
    return uncapitalise(finding.title)


def get_stuck_clusters(report: Report) -> UnreadyClusters:
    """Return the RayClusters that are not ready at the end of the data, without those that are suspended.

    The result has no groups unless the report's first finding is ongoing and is about stuck objects, which only the
    findings error-retries and bottleneck-elsewhere are. Its ``total`` always counts all RayClusters.
    """
    first_finding = report.findings[0]
    is_about_stuck_objects = first_finding.until is None and rule_for(first_finding.code).is_about_stuck_objects
    if not is_about_stuck_objects:
        return UnreadyClusters(total=report.unready.total, groups=())
    groups = tuple(group for group in report.unready.groups if not group.is_suspended)
    return UnreadyClusters(total=report.unready.total, groups=groups)


def _describe_finding(report: Report, finding: Finding) -> str:
    """Describe a finding that has neither an incident nor a stated reason, in the form "EFFECT: CAUSE".

    If `get_stuck_clusters` gives any RayClusters, their number is the effect, and nothing is added. If the finding only
    lists such RayClusters, its cause reads "the cause is outside of the operator".

    A finding that states its own measurement gives "CAUSE. MEASUREMENT".

    Otherwise the text is only "CAUSE" if the report's figures were measured during another problem, or if the finding
    is no problem and the report has no possible causes either.

    In the remaining cases the effect is the wait in the operator's queue (`describe_wait`). The wait is left out for a
    finding whose waits depend on neither workers nor QPS, such as failing reconciles or a hot object
    (`Rule.has_unrelated_waits`). Without a wait, a report with possible causes may give the length of the queue
    (`_describe_queue`). With or without an effect, a further sentence may name the hotspot, object or namespace that
    causes most of the load.
    """
    rule = rule_for(finding.code)
    cause = describe_cause(finding)
    stuck_clusters = get_stuck_clusters(report)
    if stuck_clusters.groups:
        if rule.lists_unready_clusters:
            cause = "the cause is outside of the operator"
        verb = "is" if stuck_clusters.count == 1 else "are"
        return f"{stuck_clusters.describe_count()} {verb} not ready: {cause}."

    if finding.measured:
        return f"{cause}. {finding.measured}"
    is_over = finding.until is not None
    hotspot = describe_hotspot(finding.hotspot, is_over=is_over)
    may_be_problem = is_cause(finding) or bool(report.candidates)
    if not (has_own_figures(report) and may_be_problem):
        return f"{cause}. {hotspot}".rstrip()
    effect = "" if rule.has_unrelated_waits else describe_wait(report, is_over=is_over)
    if not effect and report.candidates:
        effect = _describe_queue(report)
    sentence = f"{effect}: {cause}." if effect else f"{cause}."
    if hotspot:
        return f"{sentence} {hotspot}"
    return sentence + _describe_standout(report, is_over=is_over)


def _describe_queue(report: Report) -> str:
    """Say how many objects are in the longest queue of the operator, as in "40 RayClusters are in the queue".

    This is only for data without times, such as a file of figures. Return "" if the data has times, or if no queue has
    at least two objects on average.
    """
    depths = _get_figure_by_controller(report, "depth_mean")
    if report.state is not None or not depths:
        return ""
    controller = max(depths, key=lambda name: depths[name])
    if depths[controller] < _MIN_NOTICEABLE_DEPTH:
        return ""
    return f"{depths[controller]:,.0f} {_name_kind(controller)}s are in the queue"


def describe_wait(report: Report, *, is_over: bool) -> str:
    """Describe the wait in the operator's queue: "up to 97 RayClusters wait 5 s on average for each reconcile".

    Only controllers with a mean wait of at least 0.5 s count. Among these, the text is about the controller whose
    objects have waited longest in total. Return "" if no controller has such a wait.

    The number of objects is the peak length of that controller's queue. "up to 97" is left out if the peak is unknown
    or rounds to less than 2.
    """
    mean_waits = _get_figure_by_controller(report, "queue_wait_seconds_mean")
    total_waits = _get_figure_by_controller(report, "waiting_key_seconds")
    noticeable = [name for name, seconds in mean_waits.items() if seconds >= _MIN_NOTICEABLE_WAIT_SECONDS]
    if not noticeable:
        return ""
    controller = max(noticeable, key=lambda name: (total_waits.get(name, 0.0), mean_waits[name]))
    peak_depth = round(_get_figure_by_controller(report, "depth_peak").get(controller, 0.0))
    how_many = f"up to {peak_depth:,} " if peak_depth > 1 else ""
    verb = "waited" if is_over else "wait"
    duration = format_value(mean_waits[controller], Unit.SECONDS)
    return f"{how_many}{_name_kind(controller)}s {verb} {duration} on average for each reconcile"


def _get_figure_by_controller(report: Report, quantity: str) -> dict[str, float]:
    """Return one quantity for each controller that has it: "depth_mean" gives ``{"controllers.rayjob": 40.0}``."""
    suffix = f".{quantity}"
    return {name.removesuffix(suffix): figure.value for name, figure in report.figures.items() if name.endswith(suffix)}


def _name_kind(controller: str) -> str:
    """Turn "controllers.rayjob" into "RayJob"."""
    return format_kind(controller.removeprefix("controllers."))


def _describe_standout(report: Report, *, is_over: bool) -> str:
    """Return a sentence that names who causes most of the load, with a space before it; "" if nobody stands out.

    A first finding about a hot object has its own sentence. Otherwise the sentence names an object, or else a
    namespace, that takes at least two thirds of the workers' busy time: " Namespace team-a causes 80% of the load." An
    object or namespace that is the only one does not stand out.
    """
    first_finding = report.findings[0]
    if first_finding.code is FindingCode.HOT_KEY and first_finding.measured:
        return f" {first_finding.measured}"
    if len(report.keys) > 1:
        busiest = report.keys[0]
        if busiest.name and busiest.busy_share >= _MIN_STANDOUT_SHARE:
            return _describe_busy_object(busiest, is_over=is_over)
    return _describe_busy_namespace(report, is_over=is_over)


def _describe_busy_object(key: KeyLoad, *, is_over: bool) -> str:
    """Return " RayCluster a/b causes 80% of the load; most of its changes come from WRITER.", with a space before it.

    The writer is the field manager that changes the object most often. That part is left out if the writer is unknown.
    """
    verb = "caused" if is_over else "causes"
    text = f" {capitalise(format_kind(key.controller))} {key.full_name} {verb} {key.busy_share:.0%} of the load"
    if not key.writer:
        return f"{text}."
    return f"{text}; most of its changes {'came' if is_over else 'come'} from {key.writer}."


def _describe_busy_namespace(report: Report, *, is_over: bool) -> str:
    """Return " Namespace team-a causes 80% of the load.", with a space before it.

    Return "" if no namespace takes two thirds of the workers' busy time, or if there is only one namespace.
    """
    if len(report.namespaces) <= 1:
        return ""
    busiest = report.namespaces[0]
    if busiest.busy_share < _MIN_STANDOUT_SHARE:
        return ""
    verb = "caused" if is_over else "causes"
    return f" Namespace {busiest.namespace} {verb} {busiest.busy_share:.0%} of the load."


def describe_affected(report: Report, *, is_beside_harms: bool = False) -> list[str]:
    """Return the lines that say who suffers from the report's first finding; an empty list if that is not known.

    The lines name the first of these that the finding has: the objects of its stated reason, the objects that waited
    longest in its incident, and the RayClusters that are stuck. Without any of these, a line may say how long new
    RayClusters took to get ready.

    With ``is_beside_harms``, the reader also sees the incident's failed jobs, so those are left out.
    """
    reason = get_leading_reason(report)
    if reason is not None:
        return _describe_objects_of_reason(reason)
    incident = get_leading_incident(report)
    if incident is not None and incident.objects:
        line = name_other_late_requests(incident) if is_beside_harms else name_late_requests(incident)
        return [line] if line else []
    if incident is not None and not incident.has_late_requests:
        return []  # its harmed objects have their own entries
    stuck_groups = get_stuck_clusters(report).groups
    if stuck_groups:
        return _describe_stuck_groups(stuck_groups)
    return _describe_slow_starts(report)


def _describe_objects_of_reason(reason: Reason) -> list[str]:
    """Return one line with the objects that a stated failure holds up: "RayJob a/x, RayJob b/y, in 2 namespaces".

    The first three objects are named, and the others are counted. The namespaces are counted only if the known names
    are in more than one, and with "at least" if the reason has not kept the names of all its objects.

    A failure that stops the operator affects "every object that the operator manages", followed by its Pod if
    that is known. For any other failure, the list is empty for a pasted message that names no object.
    """
    objects = name_objects(reason)
    if reason.is_operator:
        is_pod_named = "/" in objects
        if reason.kind in OUTAGES and not is_pod_named:
            # Only the log states the failed requests. Nothing shows that the operator has stopped over them.
            return ["any object for which the operator needs these requests, or every object if it cannot start"]
        runs_as = f" (it runs as {objects})" if is_pod_named else ""
        return [f"every object that the operator manages{runs_as}"]
    if reason.objects == (UNNAMED,):
        return []
    namespaces = {ObjectId.parse(subject).namespace for subject in reason.objects if "/" in subject}
    if len(namespaces) <= 1:
        return [objects]
    # A reason keeps the names of only its first few objects. The other objects may be in further namespaces.
    at_least = "at least " if reason.object_count > len(reason.objects) else ""
    return [f"{objects}, in {at_least}{len(namespaces)} namespaces"]


def _describe_stuck_groups(groups: tuple[UnreadyGroup, ...]) -> list[str]:
    """Return a line for each of the first four groups of RayClusters that wait for the same thing.

    A line reads "a/x, a/y: WHAT THEY WAIT FOR (not ready for up to 12 min)", without "up to" for a single RayCluster.
    If there are more groups, a last line counts their RayClusters.
    """
    lines = []
    for group in groups[:_MAX_LISTED_GROUPS]:
        up_to = "up to " if group.count > 1 else ""
        duration = format_age(group.seconds)
        lines.append(f"{group.describe_names()}: {group.describe_wait()} (not ready for {up_to}{duration})")
    unlisted_count = sum(group.count for group in groups[_MAX_LISTED_GROUPS:])
    if unlisted_count:
        lines.append(f"{unlisted_count:,} more wait for something else")
    return lines


def _describe_slow_starts(report: Report) -> list[str]:
    """Return the one line "new RayClusters, which took 25 s on average to get ready".

    The list is empty if that time is unknown or under 2 s. It is also empty if the report's first finding is mere
    information, is about missing data or refuses advice on settings, or if the time was measured during another
    problem.
    """
    time_until_ready = report.figures.get("demand.ready_seconds_mean")
    if time_until_ready is None or time_until_ready.value < _MIN_NOTICEABLE_START_SECONDS:
        return []
    if not (is_cause(report.findings[0]) and has_own_figures(report)):
        return []
    return [f"new RayClusters, which took {format_value(time_until_ready.value, Unit.SECONDS)} on average to get ready"]
