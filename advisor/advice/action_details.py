"""Reads from a report what its action is about. `action.py` decides the action, and uses these answers.

The action is the line `Do` of a report. Suppose that its first finding is a hot object, and that an incident lasts.
This module then finds the finding's first instruction and command, the way in which that object occupies the workers,
and whether the recommended settings belong to this incident or to an earlier load.

A report's findings are sorted, and the *first finding* is the one that the report leads with. Each kind of finding has
a *rule*, which says among other things which setting can fix the finding.
"""

from typing import Final

from advisor.advice.values import lowers_workers
from advisor.diagnosis.causes import is_scaling_up
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason
from advisor.model.action import Action, ActionKind, Holding, OtherSettings
from advisor.model.advice import Direction, HardLoad, RecommendationState, Slowdown, Status
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import Incident
from advisor.model.instructions import is_command, list_instructions
from advisor.model.phase import PhaseKind
from advisor.model.reason import KnownBug
from advisor.model.report import Report
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_MIN_REPEATED_RECONCILES: Final = 10
"""A RayCluster that holds a worker by creating Pods is taken to be scaled again and again from this many reconciles on.
That applies only if it got more Pods than it had reconciles; otherwise its reconciles just count as slow. KubeRay
creates all Pods of one scale-up in one reconcile, and needs only a few more reconciles for the status."""


def get_fixing_setting(report: Report) -> str:
    """Return the name of the setting that can fix the report's first finding, such as "qps"; "" if no setting can.

    The result is also "" if the fix is a setting for which the advisor recommends no value, such as the period of the
    resync.
    """
    return rule_for(report.findings[0].code).fixed_by or ""


def get_lasting_incident(report: Report) -> Incident | None:
    """Return the incident that the report's first finding causes; None if there is no such incident, or it is over.

    Only a critical finding counts as the cause of an incident. For a warning, the result is None even during an
    incident.
    """
    incident = get_leading_incident(report)
    if incident is None or incident.until is not None:
        return None
    return incident


def needs_remedy(report: Report) -> bool:
    """Whether the first finding goes on, so that "do not change this setting" would be no answer to it.

    That is so during its incident. It is also so for a warning that a setting can fix, while the data does not show
    yet whether other values are needed, as in the first seconds of a new process.
    """
    if get_lasting_incident(report) is not None:
        return True
    first_finding = report.findings[0]
    is_undecided = report.recommendation is not None and report.recommendation.status is Status.UNKNOWN
    return is_undecided and first_finding.until is None and is_cause(first_finding) and bool(get_fixing_setting(report))


def has_state(report: Report, state: RecommendationState) -> bool:
    """Whether the report has a recommendation, and the recommendation is in this state."""
    return report.recommendation is not None and report.recommendation.state is state


def list_struck_bugs(report: Report) -> list[KnownBug]:
    """Return the known bugs of KubeRay that the data shows to have happened, without those that are only a risk."""
    return [bug for bug in report.known_bugs if not bug.is_only_risk]


def find_own_instruction(report: Report) -> tuple[str, str]:
    """Return the first sentence and the first kubectl command among the instructions of the report's first finding.

    Each of the two is "" if the finding has none. Instructions that only point to the recommended settings, such as
    "raise concurrency as advised", do not count. If the finding is about objects that are still stuck, the instructions
    of the report's ongoing reasons (failures that Kubernetes or the operator has stated) count after its own.
    """
    first_finding = report.findings[0]
    instructions = list_instructions(first_finding.next_steps)
    if first_finding.until is None and rule_for(first_finding.code).is_about_stuck_objects:
        instructions += [reason.next_step for reason in report.reasons if reason.is_ongoing]
    sentence = next((instruction for instruction in instructions if not is_command(instruction)), "")
    command = next((instruction for instruction in instructions if is_command(instruction)), "")
    return sentence, command


def has_own_instruction(report: Report) -> bool:
    """Whether the first finding has a sentence or a command that says more than to apply the recommended settings."""
    sentence, command = find_own_instruction(report)
    return bool(sentence or command)


def must_explain_setting(report: Report) -> bool:
    """Whether the action should say why the setting that could fix the first finding gets no other value.

    The result is False if the first finding names no problem, or if no setting can fix it. Otherwise it is True, with
    two exceptions in which the explanation would mislead:

    - The finding `needs_remedy`, and is about the CPU limit or QPS, or has no instruction of its own. The reason for
      keeping the value may come from an earlier load, and would then deny the present cause: "CPU is not the limit"
      beside "the CPU limit throttles the operator". The result is then True only if no value can be given at all.
    - The finding is over, and has an instruction of its own, which may be to raise that setting. Why the setting stays
      now would be no answer to that, so the result is False.
    """
    first_finding = report.findings[0]
    setting = get_fixing_setting(report)
    if not is_cause(first_finding) or not setting:
        return False
    if needs_remedy(report):
        may_deny_present_cause = setting in (SettingName.CPU, SettingName.QPS) or not has_own_instruction(report)
        if may_deny_present_cause:
            return getattr(report.advice, setting).direction is Direction.NO_NUMBER
    return first_finding.until is None or not has_own_instruction(report)


def is_beyond_settings(report: Report) -> bool:
    """Whether it is known that no setting of the operator helps against the report's first finding.

    This function alone decides that claim, and the result is False wherever the report does not show it.

    A stated failure must be independent of the operator's load, as a quota or a dead webhook is. So must the ongoing
    failures of its kind: a webhook that refuses some connections and times out on others may be dying of its load.

    A finding from figures needs a rule that says so. Nothing else in the report may point to a setting: no other
    problem that a setting fixes, no objects that keep the workers from others, and no values that a load needs.
    """
    reason = get_leading_reason(report)
    if reason is not None:
        alike = [other for other in report.reasons if other.is_ongoing and other.kind is reason.kind]
        return not any(failure.may_need_setting for failure in (reason, *alike))

    first_finding = report.findings[0]
    if not is_cause(first_finding) or not rule_for(first_finding.code).is_beyond_settings:
        return False
    has_fixable_problem = any(is_cause(finding) and rule_for(finding.code).fixed_by for finding in report.findings)
    needs_values = report.recommendation is not None and bool(report.recommendation.needed)
    asks_for_needed_values = needs_values and report.advice.changes_settings
    return not has_fixable_problem and not asks_for_needed_values and find_holding(report) is None


def find_forbidden_setting(report: Report) -> str:
    """Return the name of a setting that needs a higher value, while a finding forbids the needed values for now.

    That is the case only if the recommendation's state is `HELD`. The result is then the first setting whose needed
    value is above its present value, in the order concurrency, QPS, Burst, CPU limit. A setting whose present value is
    unknown is passed over. Otherwise the result is "".
    """
    if report.recommendation is None or not has_state(report, RecommendationState.HELD):
        return ""
    present = report.advice.present_values
    lacking = SettingValues(report.recommendation.needed).select_above(present)
    return next((name for name in present if name in lacking), "")


def find_applied_values(report: Report) -> SettingValues:
    """Return the present values of the settings that were raised since the load that caused the first finding.

    Suppose that the first finding is about a burst that was late with 2 workers last night, and 8 workers run now. The
    result is {"concurrency": 8}, and there is nothing more to do. The result is empty if the finding is not over, if no
    kept load has that finding as its cause, if the recommendation still asks for a change, or if a load misses the
    objective even with the present values.

    The result is also empty if the report has no recommendation, or if a setting is too low but no value can be given
    for it. The present values are compared with those of the load's worst run. A setting that is unknown on either side
    is left out.
    """
    first_finding = report.findings[0]
    recommendation = report.recommendation
    if first_finding.until is None or recommendation is None or recommendation.meets_objective is False:
        return SettingValues()
    if recommendation.status not in (Status.SUFFICES, Status.UNKNOWN):
        return SettingValues()
    load = next((load for load in recommendation.loads if load.cause is first_finding.code), None)
    if load is None:
        return SettingValues()
    return report.advice.present_values.select_above(load.worst.settings)


def find_earlier_late_load(report: Report) -> HardLoad | None:
    """Return the hardest kept load that was late, so that a report without a problem can say what its settings are for.

    The result is None if the first finding is a warning or critical, since the settings are then for that finding. It
    is also None if no kept load was late, or if the values are only offered.
    """
    if report.recommendation is None or report.findings[0].severity is not Severity.INFO:
        return None
    if has_state(report, RecommendationState.OFFERED):
        return None
    return next((load for load in report.recommendation.loads if load.worst.is_late), None)


def classify_other_settings(action: Action, report: Report) -> OtherSettings | None:
    """Return what the recommended settings are for, if an incident or a stated failure lasts with another action.

    The user then sees two things to do, and has to know whether the second helps now. The result is `PRESENT_BACKLOG`
    if the action is to fix something, while requests wait in the queue and the settings were sized for that backlog.
    Otherwise it is `EARLIER_TIME`: the settings follow from an earlier load.

    The result is None if neither lasts, if the action already is to change the settings or to go back, or if the
    recommendation asks for no values that a load needs.
    """
    recommendation = report.recommendation
    incident = report.ongoing_incident
    reason = get_leading_reason(report)
    has_lasting_problem = incident is not None or (reason is not None and reason.is_ongoing)
    if recommendation is None or not has_lasting_problem or action.changes_settings:
        return None
    if recommendation.status is not Status.CHANGE or not recommendation.needed:
        return None
    do_requests_queue = incident is not None and incident.leading_phase.kind is PhaseKind.QUEUE
    are_settings_for_backlog = recommendation.is_provisional and report.advice.changes_settings
    if action.kind is ActionKind.FIX and do_requests_queue and are_settings_for_backlog:
        return OtherSettings.PRESENT_BACKLOG
    return OtherSettings.EARLIER_TIME


def find_holding(report: Report) -> Holding | None:
    """Return what occupies the reconcile workers now, if the reader should look at that before changing a setting.

    A `FAULT` is the slow head of a RayCluster that many RayJobs share, calls that time out, or an API server that has
    become slower. More workers are only a relief then. If the calls of a few objects time out, these objects say better
    where to look.

    The result is None if the problem is over or recovering, or if it began with a change of settings.
    """
    first_finding = report.findings[0]
    incident = get_lasting_incident(report)
    is_recovering = incident is not None and incident.is_recovering
    if first_finding.until is not None or is_recovering or report.change is not None:
        return None
    has_holders = incident is not None and bool(incident.holders)
    is_fault = first_finding.hotspot is not None or (first_finding.has_timeouts and not has_holders)
    if (is_fault and is_cause(first_finding)) or get_present_slowdown(report) is not None:
        return Holding.FAULT
    if incident is None or not has_holders:
        return None
    return _classify_holders(incident, report)


def get_present_slowdown(report: Report) -> Slowdown | None:
    """Return how much slower the API server has become, if that is the cause of an incident that lasts.

    The result is None during a step back, which is no mere relief: it protects other clients, and so goes first.
    """
    incident = get_lasting_incident(report)
    slowdown = None if report.recommendation is None else report.recommendation.slowdown
    if incident is None or slowdown is None or lowers_workers(report.advice):
        return None
    is_cause_of_incident = report.findings[0].code is FindingCode.API_SERVER_SLOW and slowdown.time > incident.since
    return slowdown if is_cause_of_incident else None


def _classify_holders(incident: Incident, report: Report) -> Holding:
    """Return the way in which a few objects occupy the reconcile workers during an incident, while all others wait.

    The first of these objects decides. If the operator created more Pods for that object than it ran reconciles of it,
    that is one `LARGE_SCALE_UP`, or `REPEATED_SCALE_UPS` if it took `_MIN_REPEATED_RECONCILES` reconciles or more.
    Anything else is `SLOW_RECONCILES`.
    """
    _kind, _, full_name = incident.holders[0].partition(" ")  # as in "RayCluster namespace/name"
    keys_of_holder = (key for key in report.keys if key.full_name == full_name)
    scaling_key = next((key for key in keys_of_holder if is_scaling_up(key)), None)
    if scaling_key is None:
        return Holding.SLOW_RECONCILES
    if (scaling_key.hot_reconciles or 0) >= _MIN_REPEATED_RECONCILES:
        return Holding.REPEATED_SCALE_UPS
    return Holding.LARGE_SCALE_UP
