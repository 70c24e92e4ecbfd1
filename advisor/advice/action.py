"""Decides the one thing to do about a report, from its first finding, its present phase and its recommendation.

The first row of `TABLE` whose condition holds gives the action. Pages, notices and agents only get its wording.

Suppose that all reconcile workers are busy. While the advice has a higher concurrency, `SETTINGS_HELP` applies. After
the rollout it is `JUST_ROLLED_OUT`, and then `SETTINGS_ON_TRIAL` while the new workers serve the old backlog. If the
backlog stays because the API server has no more capacity, `SERVER_IS_FULL` asks for that capacity.

While an incident lasts, one of the rows up to `NO_KNOWN_FIX` always applies. So "do not change this setting" is never
the whole answer then. docs/incidents.md has the same table, and a test compares the two.
"""

from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.values import get_present_values, lowers_workers
from advisor.diagnosis.causes import is_scaling_up
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import (
    get_leading_incident,
    get_leading_reason,
    get_measured_period,
    has_only_bug,
    has_own_figures,
)
from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.knowledge.known_bugs import BUGS, RELEASES
from advisor.model.action import Action, ActionKind, Holding, OtherSettings, Situation
from advisor.model.advice import Direction, HardLoad, Occurrence, RecommendationState, Status
from advisor.model.finding import Question, Severity
from advisor.model.incident import Incident
from advisor.model.inputs.change import ChangedSetting
from advisor.model.phase import BacklogTrend, PhaseKind
from advisor.model.reason import KnownBug, ReasonKind
from advisor.model.report import Report
from advisor.model.steps import is_command, list_steps

_SETTINGS: Final = {"concurrency": "concurrency", "limiter": "qps", "cpu": "cpu_cores", "memory": "memory_bytes"}
"""The setting of each resource that a rule can be fixed by."""
_MIN_CALM_SECONDS: Final = 30.0
"""Metrics date the last late request only to a scrape, so a shorter pause shows nothing."""
_MIN_REPEATED_RECONCILES: Final = 10
"""KubeRay creates all Pods of one scale-up in one reconcile, and needs only a few more for the status."""


def _began_with_change(report: Report) -> bool:
    return report.change is not None and is_going_back(report, report.change.settings)


def _has_just_rolled_out(report: Report) -> bool:
    """Whether an incident goes on after a rollout, and there is neither a cause nor a further step yet."""
    incident, recommendation = report.ongoing_incident, report.recommendation
    if incident is None or not incident.leading_phase.is_new_rollout:
        return False
    if recommendation is None or not report.advice.changes_settings:
        return True
    # A phase begins when the new process has the lease, and a trial with the start of that process.
    since, trial, capacity = incident.leading_phase.since, recommendation.trial, recommendation.capacity
    is_tried = trial is not None and trial.time >= since - USUAL_HANDOVER_SECONDS
    has_met_capacity = capacity is not None and capacity.time > since
    return not (is_tried or has_met_capacity)


def _overloads_server(report: Report) -> bool:
    """Whether the advice steps back, and the report leads with the load which has met the capacity, or no problem."""
    incident = get_leading_incident(report)
    if report.recommendation is None or not is_step_back(report):
        return False
    if incident is not None and incident.leading_phase.kind is PhaseKind.DOWN:  # first it has to run again
        return False
    if report.recommendation.capacity is not None and incident is not None:
        return True
    occurrences = (seen for load in report.recommendation.loads if load.capacity for seen in load.occurrences)
    return report.findings[0].severity is Severity.INFO or _leads_with(report, occurrences)


def _can_settings_help(report: Report) -> bool:
    """Whether the advice changes something, and does so for the first finding and not for another problem."""
    advice, recommendation = report.advice.after_upgrade(), report.recommendation
    if advice.upgrade is None and not any(knob.should_change for _, knob in advice.knobs()):
        return False
    first, period = report.findings[0], get_measured_period(report)
    rule = rule_for(first.code)
    if rule.fixed_by is not None and getattr(advice, _SETTINGS[rule.fixed_by]).should_change:
        return True
    if first.is_stated or rule.is_about_stuck_objects:
        return False
    if recommendation is not None and (recommendation.is_provisional or recommendation.has_backlog):
        return True
    if recommendation is not None and recommendation.needed:
        is_no_problem = first.severity is Severity.INFO or not is_cause(first)
        incident = get_leading_incident(report)
        codes = (first.code, *(() if incident is None else incident.findings))
        late = (seen for load in recommendation.loads for seen in load.trials if seen.is_late)
        has_cause_of_load = any(load.cause in codes for load in recommendation.loads)
        is_during_load = incident is None and _leads_with(report, late)
        return is_no_problem or rule.is_bottleneck or has_cause_of_load or is_during_load
    has_other_cause = any(
        is_cause(finding) and rule_for(finding.code).is_bottleneck
        for episode in report.episodes
        for finding in episode.findings
    )
    is_measured = period is not None and period.findings[0].code is first.code
    return not has_other_cause or (is_measured and not rule.yields_to_bottleneck)


def _runs_harmful_change(report: Report) -> bool:
    """Whether settings that have done harm still run during an incident for which nothing states another reason."""
    if _get_lasting_incident(report) is None or report.findings[0].is_stated:
        return False
    return _has_state(report, RecommendationState.GOING_BACK) and report.advice.changes_settings


def _is_bug_the_best_lead(report: Report) -> bool:
    """Whether a known bug has struck, and the report has no fix of its own to offer."""
    bugs, reason = _list_struck_bugs(report), get_leading_reason(report)
    if not bugs:
        return False
    if reason is None:
        return has_only_bug(report) or (_is_no_problem(report) and not _is_cause_open(report))
    is_panic_bug = any(bug.is_panic and bug.link == bugs[0].link for bug in BUGS)
    return reason.is_vague or (reason.kind is ReasonKind.OPERATOR_PANIC and is_panic_bug)


def _is_already_applied(report: Report) -> bool:
    return bool(_find_applied(report))


def _is_failure_stated(report: Report) -> bool:
    return get_leading_reason(report) is not None


def _is_cause_open(report: Report) -> bool:
    return get_question(report) is not None


def _is_no_problem(report: Report) -> bool:
    return report.findings[0].severity is Severity.INFO and not report.findings[0].refuses


def _has_own_step(report: Report) -> bool:
    return any(_find_own_step(report))


def _is_no_longer_late(report: Report) -> bool:
    incident = _get_lasting_incident(report)
    return incident is not None and report.data_until - incident.last_late > _MIN_CALM_SECONDS


def _are_settings_on_trial(report: Report) -> bool:
    recommendation = report.recommendation
    if recommendation is None or _get_lasting_incident(report) is None:
        return False
    return recommendation.awaits_backlog and recommendation.status is not Status.CHANGE


def _are_settings_forbidden(report: Report) -> bool:
    return _get_lasting_incident(report) is not None and bool(_find_forbidden_setting(report))


def _is_server_full(report: Report) -> bool:
    is_full = _has_state(report, RecommendationState.AT_CAPACITY) or report.advice.is_settled
    return _get_lasting_incident(report) is not None and is_full and bool(report.advice.next_limit)


def _is_backlog_draining(report: Report) -> bool:
    incident = _get_lasting_incident(report)
    return incident is not None and incident.outlook is not None and incident.outlook.trend is BacklogTrend.DRAINS


def _does_incident_last(report: Report) -> bool:
    return _get_lasting_incident(report) is not None


def _do_settings_stay(report: Report) -> bool:
    return _explains_setting(report) or _is_beyond_settings(report)


class Row(NamedTuple):
    """One row of the table."""

    situation: Situation
    applies: Callable[[Report], bool]
    kind: ActionKind


TABLE: Final = (
    Row(Situation.BEGAN_WITH_CHANGE, _began_with_change, ActionKind.GO_BACK),
    Row(Situation.JUST_ROLLED_OUT, _has_just_rolled_out, ActionKind.WAIT),
    Row(Situation.OVERLOADS_SERVER, _overloads_server, ActionKind.CHANGE_SETTINGS),
    Row(Situation.SETTINGS_HELP, _can_settings_help, ActionKind.CHANGE_SETTINGS),
    Row(Situation.HARMFUL_CHANGE_RUNS, _runs_harmful_change, ActionKind.GO_BACK),
    Row(Situation.KNOWN_BUG, _is_bug_the_best_lead, ActionKind.FIX),
    Row(Situation.ALREADY_APPLIED, _is_already_applied, ActionKind.NOTHING),
    Row(Situation.STATED_FAILURE, _is_failure_stated, ActionKind.FIX),
    Row(Situation.CAUSE_IS_OPEN, _is_cause_open, ActionKind.FIND_OUT),
    Row(Situation.NO_PROBLEM, _is_no_problem, ActionKind.NOTHING),
    Row(Situation.FINDING_HAS_STEP, _has_own_step, ActionKind.FIX),
    # An incident lasts, but the advice has no values for it and its finding has no step.
    Row(Situation.NO_LONGER_LATE, _is_no_longer_late, ActionKind.WAIT),
    Row(Situation.SETTINGS_ON_TRIAL, _are_settings_on_trial, ActionKind.WAIT),
    Row(Situation.SETTINGS_FORBIDDEN, _are_settings_forbidden, ActionKind.FIX),
    Row(Situation.SERVER_IS_FULL, _is_server_full, ActionKind.FIX),
    Row(Situation.BACKLOG_DRAINS, _is_backlog_draining, ActionKind.WAIT),
    Row(Situation.NO_KNOWN_FIX, _does_incident_last, ActionKind.FIND_OUT),
    # No incident lasts.
    Row(Situation.SETTINGS_STAY, _do_settings_stay, ActionKind.NOTHING),
    Row(Situation.TOO_LITTLE_DATA, lambda _report: True, ActionKind.FIND_OUT),
)


def decide_action(report: Report) -> Action:
    """Return the action of a report."""
    row = next(row for row in TABLE if row.applies(report))
    action = _add_subject(Action(kind=row.kind, situation=row.situation), report)
    if row.situation is Situation.KNOWN_BUG:
        return replace(action, other_settings=_place_other_settings(action, report))
    action = replace(action, holding=_find_holding(report), other_settings=_place_other_settings(action, report))
    if action.other_settings is OtherSettings.PRESENT_BACKLOG:
        action = replace(action, is_beyond_settings=False, explains_setting=False)
    if action.changes_settings and report.change is None:
        fixes = (bug.fixed_in for bug in _list_struck_bugs(report) if bug.is_in_release and bug.fixed_in)
        action = replace(action, upgrade_to=max(fixes, key=RELEASES.index, default=""))
    return action


def _add_subject(action: Action, report: Report) -> Action:
    """Return an action with what its situation is about."""
    resource = rule_for(report.findings[0].code).fixed_by
    action = replace(action, setting="" if resource is None else _SETTINGS[resource])
    match action.situation:
        case Situation.SETTINGS_HELP:
            action = replace(action, load=_get_other_load(report))
        case Situation.KNOWN_BUG:
            action = replace(action, bug=_list_struck_bugs(report)[0])
        case Situation.ALREADY_APPLIED:
            action = replace(action, applied=_find_applied(report))
        case Situation.STATED_FAILURE:
            reason = report.reasons[0]
            may_help = reason.is_operator or reason.is_vague or reason.may_need_setting
            action = replace(action, step=reason.fix, command=reason.next_step, is_beyond_settings=not may_help)
        case Situation.CAUSE_IS_OPEN:
            action = replace(action, question=get_question(report))
        case Situation.FINDING_HAS_STEP | Situation.SETTINGS_STAY:
            step, command = _find_own_step(report)
            action = replace(action, step=step, command=command, explains_setting=_explains_setting(report))
            action = replace(action, is_beyond_settings=_is_beyond_settings(report))
        case Situation.SETTINGS_FORBIDDEN:
            action = replace(action, setting=_find_forbidden_setting(report))
        case Situation.NO_KNOWN_FIX:
            action = replace(action, explains_setting=_explains_setting(report))
    return action


def _place_other_settings(action: Action, report: Report) -> OtherSettings | None:
    """Return what the recommended settings are for, if an incident lasts and its action is not to apply them."""
    recommendation = report.recommendation
    if recommendation is None or report.ongoing_incident is None or action.changes_settings:
        return None
    if recommendation.status is not Status.CHANGE or not recommendation.needed:
        return None
    is_queue = report.ongoing_incident.leading_phase.kind is PhaseKind.QUEUE
    if recommendation.is_provisional and is_queue and action.kind is ActionKind.FIX and report.advice.changes_settings:
        return OtherSettings.PRESENT_BACKLOG
    return OtherSettings.EARLIER_TIME


def _find_holding(report: Report) -> Holding | None:
    """Return how a few objects hold up the others; None if none do, or if a change of settings is to blame."""
    incident = _get_lasting_incident(report)
    if incident is None or not incident.holders or report.change is not None:
        return None
    _, _, full_name = incident.holders[0].partition(" ")
    scaling = [key for key in report.keys if key.full_name == full_name and is_scaling_up(key)]
    if not scaling:
        return Holding.SLOW_RECONCILES
    if (scaling[0].hot_reconciles or 0) >= _MIN_REPEATED_RECONCILES:
        return Holding.REPEATED_SCALE_UPS
    return Holding.LARGE_SCALE_UP


def _find_own_step(report: Report) -> tuple[str, str]:
    """Return the first sentence and the first command among the steps of the first finding; "" for a missing one."""
    first = report.findings[0]
    steps = list_steps(first.next_steps)
    if first.until is None and rule_for(first.code).is_about_stuck_objects:
        steps += [reason.next_step for reason in report.reasons if reason.is_ongoing]
    return next((step for step in steps if not is_command(step)), ""), next(filter(is_command, steps), "")


def _explains_setting(report: Report) -> bool:
    """Whether to say why the setting that could fix the first finding gets no other value."""
    first = report.findings[0]
    rule = rule_for(first.code)
    if not is_cause(first) or rule.fixed_by is None:
        return False
    is_about_limit = rule.fixed_by in ("cpu", "limiter")
    if _does_incident_last(report) and (is_about_limit or not _has_own_step(report)):
        # The reason for keeping a value may come from a stored load, and would then deny the present cause: "CPU is
        # not the limit" beside "the CPU limit throttles the operator".
        return getattr(report.advice, _SETTINGS[rule.fixed_by]).direction is Direction.NO_NUMBER
    # Why a setting stays now is no answer to a finding that is over, whose own step is to raise that setting.
    return first.until is None or not _has_own_step(report)


def _is_beyond_settings(report: Report) -> bool:
    """Whether it is known that no setting of the operator helps against the first finding."""
    rule, recommendation = rule_for(report.findings[0].code), report.recommendation
    if not is_cause(report.findings[0]) or rule.fixed_by is not None or rule.has_own_setting:
        return False
    if recommendation is None:
        return True
    # Only a step shows whether more workers help behind a slow API server.
    is_untried = rule.is_about_capacity and recommendation.met_capacity is None
    is_needed = bool(recommendation.needed) and report.advice.changes_settings
    return not (is_untried or is_needed)


def _find_forbidden_setting(report: Report) -> str:
    """Return the first setting whose needed value a finding forbids for now; "" if there is none."""
    if report.recommendation is None or not _has_state(report, RecommendationState.HELD):
        return ""
    needed, present = report.recommendation.needed, get_present_values(report.advice)
    return next((name for name, value in present.items() if needed.get(name, value) > value), "")


def _find_applied(report: Report) -> dict[str, float]:
    """Return the values that were raised after the load of a first finding that is over, unless it stays late."""
    first, recommendation = report.findings[0], report.recommendation
    if first.until is None or recommendation is None or recommendation.meets_objective is False:
        return {}
    if recommendation.status not in (Status.SUFFICES, Status.UNKNOWN):
        return {}
    then = next((load.worst.settings for load in recommendation.loads if load.cause is first.code), {})
    return {name: value for name, value in get_present_values(report.advice).items() if value > then.get(name, value)}


def _get_other_load(report: Report) -> HardLoad | None:
    """Return the load that a recommendation is for, if the report's first finding is no problem."""
    if report.recommendation is None or report.findings[0].severity is not Severity.INFO:
        return None
    return next((load for load in report.recommendation.loads if load.worst.is_late), None)


def _get_lasting_incident(report: Report) -> Incident | None:
    """Return the incident that the first finding causes, unless that is over."""
    incident = get_leading_incident(report)
    return incident if incident is not None and incident.until is None else None


def _has_state(report: Report, state: RecommendationState) -> bool:
    return report.recommendation is not None and report.recommendation.state is state


def _list_struck_bugs(report: Report) -> list[KnownBug]:
    return [bug for bug in report.known_bugs if not bug.is_only_risk]


def _leads_with(report: Report, occurrences: Iterable[Occurrence]) -> bool:
    """Whether an occurrence overlaps the leading incident; without one, a first finding about capacity."""
    if (incident := get_leading_incident(report)) is not None:
        return any(seen.since < incident.last_late and incident.since < seen.until for seen in occurrences)
    period = get_measured_period(report)
    if period is None or not (has_own_figures(report) and rule_for(report.findings[0].code).is_about_capacity):
        return False
    return any(period.episode.window.overlap(seen.since, seen.until) for seen in occurrences)


def get_question(report: Report) -> Question | None:
    """Return the figure to find out; None if the data shows no controller, since one figure would not be enough."""
    has_basis = report.candidates or any(name.startswith("controllers.") for name in report.figures)
    return report.ask[0] if report.ask and has_basis else None


def is_step_back(report: Report) -> bool:
    """Whether the advice is for fewer workers, because a load has met the API server's capacity."""
    recommendation = report.recommendation
    return lowers_workers(report.advice) and recommendation is not None and recommendation.met_capacity is not None


def is_going_back(report: Report, settings: Iterable[ChangedSetting]) -> bool:
    """Whether the advice is to undo a change. A recommendation that stood before it may ask for other values."""
    knobs = dict(report.advice.knobs())
    undone = (knobs[changed.setting].value == changed.before for changed in settings if changed.setting in knobs)
    return report.recommendation is None or all(undone)
