"""Decides the action of a report: the one thing to do, which the report shows in its line `Do`.

The action follows from the report's first finding, from the present phase of its incident (the latest part of the
incident that has one cause and one set of settings), and from its recommendation. The first row of `TABLE` whose
condition holds gives the action. Pages, notices and agents get only its wording, so they cannot disagree.

Suppose that an incident begins because both reconcile workers are busy, and that 10 workers are recommended:

1. As long as the 10 workers are not applied, the row `SETTINGS_HELP` holds. The action is to change the settings.
2. Right after the rollout, `JUST_ROLLED_OUT` holds. The action is to wait until the new settings are measured.
3. While the new workers serve the old backlog, `SETTINGS_ON_TRIAL` holds. The action is still to wait.
4. If the backlog stays because the API server has no more capacity, `SERVER_IS_FULL` asks for more of that capacity.

Each step of this example assumes that no earlier row holds. For example, if the finding has an instruction of its own,
that instruction outranks the actions of steps 3 and 4. While the incident that the first finding causes lasts, one of
the rows up to `NO_KNOWN_FIX` always holds. So "do not change this setting" is never the whole answer during such an
incident.
"""

from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.action_details import (
    classify_other_settings,
    find_applied_values,
    find_earlier_late_load,
    find_forbidden_setting,
    find_holding,
    find_own_instruction,
    get_fixing_setting,
    get_lasting_incident,
    get_present_slowdown,
    has_own_instruction,
    has_state,
    is_beyond_settings,
    list_struck_bugs,
    must_explain_setting,
    needs_remedy,
)
from advisor.advice.values import lowers_workers
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.failed_jobs import list_main_failures
from advisor.diagnosis.leading import (
    get_leading_incident,
    get_leading_reason,
    get_measured_period,
    has_only_bug,
    has_own_figures,
)
from advisor.knowledge.known_bugs import BUGS, RELEASES
from advisor.model.action import Action, ActionKind, Holding, OtherSettings, Situation
from advisor.model.advice import Knob, Occurrence, Recommendation, RecommendationState, Status
from advisor.model.finding import Question, Severity
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.inputs.change import ChangedSetting
from advisor.model.phase import BacklogTrend, PhaseKind
from advisor.model.reason import ReasonKind
from advisor.model.report import Report

_MIN_CALM_SECONDS: Final = 30.0
"""During an incident, requests count as no longer late once none has been late for longer than this. Metrics date the
last late request only to the nearest scrape, so a shorter pause shows nothing."""


def _began_with_change(report: Report) -> bool:
    """Whether the first finding began with a change of settings, and the recommendation is to undo that change.

    For a report that has no recommendation, it is enough that the first finding began with a change.
    """
    return report.change is not None and asks_to_go_back(report)


def _needs_only_to_end(report: Report) -> bool:
    """Whether the first finding's incident is recovering, and nothing has to be done against its return.

    A load that has merely passed still needs its settings, and an operator that has crashed can crash again. A back-off
    whose retries are all done needs nothing either, even before a recovery is certain: its failure has been fixed.
    """
    incident = get_lasting_incident(report)
    if incident is None or incident.leading_phase.kind is PhaseKind.DOWN:
        return False
    if not incident.is_recovering:
        reason = get_leading_reason(report)
        return incident.leading_phase.kind is PhaseKind.BACK_OFF and reason is not None and not reason.is_ongoing
    return _has_just_rolled_out(report) or not _can_settings_help(report)


def _has_just_rolled_out(report: Report) -> bool:
    """Whether an incident goes on after a rollout that is too recent to be judged.

    A rollout is that recent for up to `MEASURING_SECONDS`, until a cause is found for the time after it. The result is
    False sooner if a further change is recommended that rests on a measurement of the new settings: either on the
    comparison of the backlog before and after this rollout (its trial), or on a capacity that the API server has shown
    since.
    """
    incident = report.ongoing_incident
    recommendation = report.recommendation
    if incident is None or not incident.leading_phase.is_new_rollout:
        return False
    if recommendation is None or not report.advice.changes_settings:
        return True
    if report.change is not None:  # the rollout has been judged already
        return False
    phase_since = incident.leading_phase.since
    # A trial is dated by the start of the new process. The phase begins up to `USUAL_HANDOVER_SECONDS` later, when that
    # process has got the lease. A trial from before that time belongs to an earlier rollout.
    trial = recommendation.trial
    has_own_trial = trial is not None and trial.time >= phase_since - USUAL_HANDOVER_SECONDS
    capacity = recommendation.capacity
    has_met_capacity_since = capacity is not None and capacity.time > phase_since
    return not has_own_trial and not has_met_capacity_since


def _overloads_server(report: Report) -> bool:
    """Whether the thing to do is to go back to fewer workers, because more only overload the API server.

    Fewer workers must be recommended for that reason, and the report must not lead with an unrelated problem. So the
    report has to lead with an incident while its own data shows the capacity, with the timeouts that show the
    capacity, with the time of a load that met the capacity, or with mere information. The result is always False if the
    report leads with an incident in which the operator is down, since it first has to run again.
    """
    incident = get_leading_incident(report)
    recommendation = report.recommendation
    if recommendation is None or not is_step_back(report):
        return False
    if incident is not None and incident.leading_phase.kind is PhaseKind.DOWN:
        return False
    capacity = recommendation.capacity
    if incident is not None and capacity is not None and capacity.time >= report.source.window.start:
        return True
    if report.findings[0].severity is Severity.INFO or _leads_with_own_timeouts(report, recommendation):
        return True
    loads_at_capacity = [load for load in recommendation.loads if load.capacity is not None]
    return _leads_with_time_of(report, (occurrence for load in loads_at_capacity for occurrence in load.occurrences))


def _leads_with_own_timeouts(report: Report, recommendation: Recommendation) -> bool:
    """Whether the report leads with failed calls of a webhook, and its own data shows that the workers cause them."""
    reason = get_leading_reason(report)
    if reason is None or reason.kind is not ReasonKind.WEBHOOK_UNREACHABLE:
        return False
    capacity = recommendation.capacity
    return capacity is not None and capacity.has_failures and capacity.time >= report.source.window.start


def _can_settings_help(report: Report) -> bool:
    """Whether a change of settings or an upgrade is recommended, and is meant for the report's first finding.

    A recommendation stands for days, so it may be for last night's burst while the report is about failing writes. The
    first of these rules that applies decides:

    1. No setting is to change, and no upgrade is recommended: False.
    2. The setting that fixes the first finding is to change: True.
    3. The first finding is a stated failure or is about stuck objects, or the operator is down: False.
    4. The values are for the present backlog, or late requests wait for full workers now: True.
    5. The kept loads need some values: `_do_needed_values_fit_first_finding` decides.
    6. Otherwise `_do_other_values_fit_first_finding` decides.
    """
    advice = report.advice.after_upgrade()
    if advice.upgrade is None and not any(knob.should_change for _, knob in advice.knobs()):
        return False
    fixing_setting = get_fixing_setting(report)
    if fixing_setting and getattr(advice, fixing_setting).should_change:
        return True
    first_finding = report.findings[0]
    if first_finding.is_stated or rule_for(first_finding.code).is_about_stuck_objects:
        return False
    incident = get_leading_incident(report)
    if incident is not None and incident.is_operator_down:
        return False

    recommendation = report.recommendation
    if recommendation is not None and (recommendation.is_provisional or recommendation.has_backlog):
        return True
    if recommendation is not None and recommendation.needed:
        return _do_needed_values_fit_first_finding(report, recommendation)
    return _do_other_values_fit_first_finding(report)


def _do_needed_values_fit_first_finding(report: Report, recommendation: Recommendation) -> bool:
    """Whether the values that the kept loads need can be given as the answer to the report's first finding.

    They can in four cases:

    - The finding names no problem: it is mere information, is about missing data, or refuses advice on settings.
    - The finding is a bottleneck: busy workers, slow calls to other services, the client limiter or the CPU limit.
    - The finding, or another finding of its incident, is the cause of a kept load.
    - The finding has no incident, but overlaps in time with a late run of a kept load. This case counts only if the
      report's figures are about that finding, and the finding names a limit of a busy operator (`_leads_with_time_of`).
    """
    first_finding = report.findings[0]
    is_no_problem = first_finding.severity is Severity.INFO or not is_cause(first_finding)
    if is_no_problem or rule_for(first_finding.code).is_bottleneck:
        return True
    incident = get_leading_incident(report)
    codes = [first_finding.code]
    if incident is not None:
        codes += incident.findings
    if any(load.cause in codes for load in recommendation.loads):
        return True
    late_trials = (trial for load in recommendation.loads for trial in load.trials if trial.is_late)
    return incident is None and _leads_with_time_of(report, late_trials)


def _do_other_values_fit_first_finding(report: Report) -> bool:
    """Whether new values that no kept load needs, such as an offer, can be given as the answer to the first finding.

    They can if no episode (a period with one kind of load) of the report has a bottleneck. If one has, the values may
    be for that bottleneck instead. They then fit only if the first finding also leads the episode that the report's
    figures are about, and is not of a kind that leaves the choice of settings to a bottleneck in another episode.
    Values for a stated burst answer no problem.
    """
    readiness = None if report.recommendation is None else report.recommendation.readiness
    if report.preparation is not None and readiness is not None and readiness.is_stated:
        return not is_cause(report.findings[0])
    findings = (finding for episode in report.episodes for finding in episode.findings)
    has_bottleneck = any(is_cause(finding) and rule_for(finding.code).is_bottleneck for finding in findings)
    if not has_bottleneck:
        return True
    first_finding = report.findings[0]
    period = get_measured_period(report)
    leads_measured_period = period is not None and period.findings[0].code is first_finding.code
    return leads_measured_period and not rule_for(first_finding.code).yields_to_bottleneck


def _runs_harmful_change(report: Report) -> bool:
    """Whether an incident lasts while the operator still runs with settings that an earlier analysis found harmful.

    The first finding must be the cause of that incident, and the recommendation must be to go back to earlier values of
    the settings. Going back to only an earlier release does not count. The result is False if the first finding follows
    from a failure that Kubernetes or the operator has stated. That failure then explains the incident, and has its own
    fix.
    """
    if get_lasting_incident(report) is None or report.findings[0].is_stated:
        return False
    return has_state(report, RecommendationState.GOING_BACK) and report.advice.changes_settings


def _is_bug_the_best_lead(report: Report) -> bool:
    """Whether a known bug of KubeRay has struck, and the report has nothing better to offer than the fix of that bug.

    If the report leads with a stated failure, the bug is the better lead only if the statement names no cause, or if it
    is a panic of the operator and the bug is known to cause panics. Without a stated failure, the bug is the best lead
    if the data shows nothing else. Either the data is too poor to suggest any cause, or the first finding is no problem
    and no question is open. If several bugs have struck, only the first is checked for panics.
    """
    bugs = list_struck_bugs(report)
    if not bugs:
        return False
    reason = get_leading_reason(report)
    if reason is None:
        return has_only_bug(report) or (_is_no_problem(report) and not _is_cause_open(report))
    if reason.is_vague:
        return True
    does_bug_cause_panics = any(bug.is_panic and bug.link == bugs[0].link for bug in BUGS)
    return reason.kind is ReasonKind.OPERATOR_PANIC and does_bug_cause_panics


def _is_already_applied(report: Report) -> bool:
    """Whether the first finding is over, settings have been raised since its load, and no further change is needed.

    The result is False if a load misses the objective even with the present values. `find_applied_values` has the
    details.
    """
    return bool(find_applied_values(report))


def _is_failure_stated(report: Report) -> bool:
    """Whether the first finding follows from a failure that Kubernetes or the operator has stated, as in an Event."""
    return get_leading_reason(report) is not None


def _have_jobs_failed(report: Report) -> bool:
    """Whether nothing is wrong now, but KubeRay has recently failed jobs whose true result somebody has to look up."""
    return bool(list_main_failures(report))


def _is_cause_open(report: Report) -> bool:
    """Whether the data leaves the cause open, and the report can name one further figure that would decide it.

    The result is False if the report has neither a possible cause nor any figure of a controller (`get_question`).
    """
    return get_question(report) is not None


def _is_no_problem(report: Report) -> bool:
    """Whether the first finding is only information, and does not say that the data allows no recommendation."""
    first_finding = report.findings[0]
    return first_finding.severity is Severity.INFO and not first_finding.refuses


def _is_no_longer_late(report: Report) -> bool:
    """Whether the first finding's incident is still open, over `_MIN_CALM_SECONDS` after its last late request."""
    incident = get_lasting_incident(report)
    return incident is not None and report.data_until - incident.last_late > _MIN_CALM_SECONDS


def _are_settings_on_trial(report: Report) -> bool:
    """Whether an incident lasts, new settings still get time for its backlog, and no further change is recommended.

    Only the incident that the first finding causes counts.

    Settings get time for a backlog that began before the last restart or outage, and for any backlog while the last
    rollout is less than `TRIAL_SECONDS` old. They get `TRIAL_SECONDS` of work, and after that more time only if the
    backlog will be gone before another rollout could help (`Backlog.awaits_effect`).
    """
    recommendation = report.recommendation
    if recommendation is None or get_lasting_incident(report) is None:
        return False
    return recommendation.awaits_backlog and recommendation.status is not Status.CHANGE


def _are_settings_forbidden(report: Report) -> bool:
    """Whether an incident lasts, and a setting needs a higher value that a finding forbids for now.

    Only the incident that the first finding causes counts.
    """
    return get_lasting_incident(report) is not None and bool(find_forbidden_setting(report))


def _is_server_full(report: Report) -> bool:
    """Whether an incident lasts, higher settings would gain little, and the report can name the limit that remains.

    Higher settings would gain little if the recommendation's state is `AT_CAPACITY`, or if the advice is marked as
    settled (`Advice.is_settled`). The remaining limit is usually the API server's capacity. The result is False if the
    advice has no sentence on the limit. Only the incident that the first finding causes counts. A hard limit of the
    user that forbids higher settings is named in the same way.
    """
    would_gain_little = has_state(report, RecommendationState.AT_CAPACITY) or report.advice.is_settled
    is_limited = would_gain_little or bool(report.advice.limiting_maximum)
    return get_lasting_incident(report) is not None and is_limited and bool(report.advice.next_limit)


def _is_backlog_draining(report: Report) -> bool:
    """Whether the first finding's incident lasts, and its backlog is served clearly faster than new work arrives.

    That is so if the incident's outlook has the trend `DRAINS`: a late request still waits, and a time can be estimated
    at which the backlog will be gone. The result is False if the incident has no outlook.
    """
    incident = get_lasting_incident(report)
    return incident is not None and incident.outlook is not None and incident.outlook.trend is BacklogTrend.DRAINS


def _do_settings_stay(report: Report) -> bool:
    """Whether the report can say why the setting for its first finding stays, or that no setting helps against it.

    One of `must_explain_setting` and `is_beyond_settings` has to be True. Both are False if the first finding is only
    information, is about missing data, or refuses advice on settings.
    """
    return must_explain_setting(report) or is_beyond_settings(report)


class Row(NamedTuple):
    """One row of `TABLE`: a situation, the condition under which a report is in it, and the kind of action for it."""

    situation: Situation
    applies: Callable[[Report], bool]
    kind: ActionKind


TABLE: Final = (
    Row(Situation.BEGAN_WITH_CHANGE, _began_with_change, ActionKind.GO_BACK),
    Row(Situation.RECOVERING, _needs_only_to_end, ActionKind.WAIT),
    Row(Situation.JUST_ROLLED_OUT, _has_just_rolled_out, ActionKind.WAIT),
    Row(Situation.OVERLOADS_SERVER, _overloads_server, ActionKind.CHANGE_SETTINGS),
    Row(Situation.SETTINGS_HELP, _can_settings_help, ActionKind.CHANGE_SETTINGS),
    Row(Situation.HARMFUL_CHANGE_RUNS, _runs_harmful_change, ActionKind.GO_BACK),
    Row(Situation.KNOWN_BUG, _is_bug_the_best_lead, ActionKind.FIX),
    Row(Situation.ALREADY_APPLIED, _is_already_applied, ActionKind.NOTHING),
    Row(Situation.STATED_FAILURE, _is_failure_stated, ActionKind.FIX),
    Row(Situation.JOBS_HAVE_FAILED, _have_jobs_failed, ActionKind.FIND_OUT),
    Row(Situation.CAUSE_IS_OPEN, _is_cause_open, ActionKind.FIND_OUT),
    Row(Situation.NO_PROBLEM, _is_no_problem, ActionKind.NOTHING),
    Row(Situation.FINDING_HAS_INSTRUCTION, has_own_instruction, ActionKind.FIX),
    # The next six rows are for an incident that lasts, although no new values are recommended for it and its finding
    # has no instruction of its own. The last of the six holds for every such incident.
    Row(Situation.NO_LONGER_LATE, _is_no_longer_late, ActionKind.WAIT),
    Row(Situation.SETTINGS_ON_TRIAL, _are_settings_on_trial, ActionKind.WAIT),
    Row(Situation.SETTINGS_FORBIDDEN, _are_settings_forbidden, ActionKind.FIX),
    Row(Situation.SERVER_IS_FULL, _is_server_full, ActionKind.FIX),
    Row(Situation.BACKLOG_DRAINS, _is_backlog_draining, ActionKind.WAIT),
    Row(Situation.NO_KNOWN_FIX, needs_remedy, ActionKind.FIND_OUT),
    # The last two rows are reached only if the first finding causes no incident that lasts.
    Row(Situation.SETTINGS_STAY, _do_settings_stay, ActionKind.NOTHING),
    Row(Situation.TOO_LITTLE_DATA, lambda _report: True, ActionKind.FIND_OUT),
)


def decide_action(report: Report) -> Action:
    """Return the one thing to do about a report, by the first row of `TABLE` whose condition holds.

    Every report gets an action: the last row always holds, and asks for more data. The result also has all that the
    wording needs, such as the finding's instruction, or the objects that occupy the workers.

    If the action includes new settings and a known bug has struck, the result also names the release that fixes the
    bug, if there is one. If the problem began with a change of settings, the result names neither that release nor the
    objects that occupy the workers. The action of the row `KNOWN_BUG` never names such objects either.
    """
    row = next(row for row in TABLE if row.applies(report))
    action = _add_details(Action(kind=row.kind, situation=row.situation), report)
    action = replace(action, other_settings=classify_other_settings(action, report))
    if row.situation is Situation.KNOWN_BUG:
        return action

    action = replace(action, holding=find_holding(report))
    if action.holding is Holding.FAULT:
        instruction, command = find_own_instruction(report)
        action = replace(action, instruction=instruction, command=command, slowdown=get_present_slowdown(report))
    if action.other_settings is OtherSettings.PRESENT_BACKLOG:
        # The action now also asks for new settings. It must not say as well that no setting helps, or why one stays.
        action = replace(action, is_beyond_settings=False, explains_setting=False)
    if action.changes_settings and report.change is None:
        action = replace(action, upgrade_to=_find_release_with_fixes(report))
    return action


def _find_release_with_fixes(report: Report) -> str:
    """Return the first KubeRay release that has the fixes of all known bugs that have struck; "" if there is none.

    Only bugs count that have been fixed, and that the running release is known to have.
    """
    bugs_of_release = [bug for bug in list_struck_bugs(report) if bug.is_in_release]
    fixing_releases = [bug.fixed_in for bug in bugs_of_release if bug.fixed_in]
    return max(fixing_releases, key=RELEASES.index, default="")


def _add_details(action: Action, report: Report) -> Action:
    """Return the action with the fields that the wording of its situation needs, such as the bug for `KNOWN_BUG`.

    In every situation, `setting` is the setting that can fix the first finding, or "". Only for `SETTINGS_FORBIDDEN` it
    is the forbidden setting instead.
    """
    action = replace(action, setting=get_fixing_setting(report))
    match action.situation:
        case Situation.SETTINGS_HELP:
            action = replace(action, load=find_earlier_late_load(report))
        case Situation.KNOWN_BUG:
            action = replace(action, bug=list_struck_bugs(report)[0])
        case Situation.ALREADY_APPLIED:
            action = replace(action, applied=find_applied_values(report))
        case Situation.STATED_FAILURE:
            reason = report.reasons[0]
            action = replace(
                action, instruction=reason.fix, command=reason.next_step, is_beyond_settings=is_beyond_settings(report)
            )
        case Situation.JOBS_HAVE_FAILED:
            failure = list_main_failures(report)[0]
            action = replace(action, instruction=failure.fix, command=failure.next_step)
        case Situation.CAUSE_IS_OPEN:
            action = replace(action, question=get_question(report))
        case Situation.FINDING_HAS_INSTRUCTION | Situation.SETTINGS_STAY:
            sentence, command = find_own_instruction(report)
            action = replace(
                action,
                instruction=sentence,
                command=command,
                explains_setting=must_explain_setting(report),
                is_beyond_settings=is_beyond_settings(report),
            )
        case Situation.SETTINGS_FORBIDDEN:
            action = replace(action, setting=find_forbidden_setting(report))
        case Situation.NO_KNOWN_FIX:
            action = replace(action, explains_setting=must_explain_setting(report))
    return action


def _leads_with_time_of(report: Report, occurrences: Iterable[Occurrence]) -> bool:
    """Whether the problem that the report leads with overlaps in time with one of these occurrences of loads.

    If the first finding causes an incident, the time from the incident's start to its last late request is compared.
    Otherwise the period of the report's figures is compared, but only if these figures are about the first finding, and
    that finding names a limit of a busy operator (busy workers, a slow API server, slow calls). For any other first
    finding the result is False.
    """
    incident = get_leading_incident(report)
    if incident is not None:
        return any(
            occurrence.since < incident.last_late and incident.since < occurrence.until for occurrence in occurrences
        )
    period = get_measured_period(report)
    if period is None or not has_own_figures(report):
        return False
    if not rule_for(report.findings[0].code).is_about_capacity:
        return False
    return any(period.episode.window.overlap(occurrence.since, occurrence.until) for occurrence in occurrences)


def get_question(report: Report) -> Question | None:
    """Return the one figure that the user should find out, because it would decide between the possible causes.

    Of several open questions, the first is returned. The result is None if the report has no open question. It is also
    None if the report has neither a possible cause nor any figure of a controller: so much is missing then that one
    more figure would not be enough.
    """
    has_controller_figures = any(name.startswith("controllers.") for name in report.figures)
    if report.ask and (report.candidates or has_controller_figures):
        return report.ask[0]
    return None


def is_step_back(report: Report) -> bool:
    """Whether the report recommends fewer workers, and a backlog or a burst has met the API server's capacity."""
    recommendation = report.recommendation
    return lowers_workers(report.advice) and recommendation is not None and recommendation.met_capacity is not None


def asks_to_go_back(report: Report) -> bool:
    """Whether the report's advice is to undo the last change of settings.

    If the first finding began with that change, each changed setting must be to get its old value again. Suppose that a
    user lowers the concurrency from 4 to 1 while 8 are recommended. Asking for the 8 is then no way back. A report
    without a recommendation has no other values to ask for.
    """
    if report.change is None:
        return has_state(report, RecommendationState.GOING_BACK)
    return restores_all(report, report.change.settings)


def restores_all(report: Report, settings: Iterable[ChangedSetting]) -> bool:
    """Whether each of some changed settings is to get its old value again. A limit may allow only a part of the way."""
    if report.recommendation is None:
        return True
    knobs: dict[str, Knob] = dict(report.advice.knobs())
    changes = (changed for changed in settings if changed.setting in knobs)
    return all(knobs[changed.setting].value == changed.before for changed in changes)
