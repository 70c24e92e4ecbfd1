"""Finds the problem that began with a change."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.changes import advise_going_back
from advisor.advice.patches import Target
from advisor.diagnosis.engine import is_cause
from advisor.diagnosis.phases import BACKLOG_CAUSES, LASTING_SECONDS
from advisor.diagnosis.probes import is_about_probe
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, KUBERAY, get_profile
from advisor.model.advice import Patch
from advisor.model.finding import Finding, Severity, get_highest_severity
from advisor.model.finding import FindingCode as Code
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.inputs.change import (
    RELEASE,
    CausingChange,
    ChangedSetting,
    Rollout,
    get_new_values,
    get_old_values,
    has_added_workers,
)
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.reason import State
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS, SettingName

_CRASHES: Final = frozenset({Code.MEMORY_LIMITED, Code.OPERATOR_FAILS})
_AFTER_LOWERING: Final[Mapping[str, Collection[Code]]] = {
    SettingName.CONCURRENCY: {Code.WORKERS_SATURATED, Code.PRIORITY_STARVATION, Code.EXTERNAL_CALL_SLOW, Code.HOT_KEY},
    SettingName.QPS: {Code.CLIENT_THROTTLED},
    SettingName.BURST: {Code.CLIENT_THROTTLED},
    SettingName.CPU: {Code.CPU_LIMITED, Code.WORKERS_SATURATED, Code.NOT_LEADER},
    SettingName.MEMORY: _CRASHES,
}
"""The findings that lowering a setting can cause. Other findings after a change are no reason to undo it."""
_AFTER_RAISING: Final[Mapping[str, Collection[Code]]] = dict.fromkeys(
    FLAG_SETTINGS,
    frozenset(
        {
            Code.API_SERVER_SLOW,
            Code.CONTENTION,
            Code.WRITE_CONFLICTS,
            Code.CPU_LIMITED,
            Code.MEMORY_LIMITED,
            Code.NOT_LEADER,
        }
    ),
)
"""The findings that raising a setting can cause, because the operator then does more at the same time."""
_NEVER_BY_CHANGE: Final = frozenset({Code.BOTTLENECK_ELSEWHERE, Code.RESYNC_LOAD})
"""Never blamed on a change: causes outside the operator, and the resync that follows every restart."""
_MAX_ONSET_SECONDS: Final = 300.0
"""How soon after a change a phase has to begin. Assumed: during an incident the operator is under load, so a setting
that is too low shows as soon as the new process has taken over and a cause can be judged."""


class Installation(NamedTuple):
    """How an operator is deployed, for writing its patches. `profile` defaults to the one that the report names."""

    args: tuple[str, ...] = ()
    placement: Placement = UNKNOWN_PLACEMENT
    profile: Profile | None = None
    rolled_out_at: float | None = None  # Unix time of the last process start that came with other settings
    rollouts: Sequence[Rollout] = ()  # all that the samples show, in order


def list_own_problems(report: Report) -> list[Finding]:
    """Return the ongoing problems of the operator itself, in rank order."""
    return [finding for finding in report.findings if finding.until is None and _is_own_problem(finding)]


def _is_own_problem(finding: Finding) -> bool:
    # What Kubernetes states is about a team's objects, unless it is the operator's own crash.
    is_about_others = finding.is_stated and not stops_operator(finding)
    return is_cause(finding) and finding.code not in _NEVER_BY_CHANGE and not is_about_others


def stops_operator(finding: Finding) -> bool:
    """Whether a finding is Kubernetes' statement that the operator does not run."""
    return finding.is_stated and finding.code in _CRASHES


def get_own_severity(report: Report) -> Severity | None:
    """Return the highest severity of the operator's own ongoing problems; None with too little data."""
    if any(finding.refuses or finding.code is Code.INSUFFICIENT_DATA for finding in report.findings[:1]):
        return None
    return get_highest_severity(finding.severity for finding in list_own_problems(report))


def find_caused(
    report: Report, change: CausingChange, *, has_delay_risen: bool | None = None, ran_well: bool = False
) -> Finding | None:
    """Return the ongoing problem that the change can have caused, if any.

    A problem that delays requests needs `has_delay_risen`, the verdict on similar loads; that is None if no load before
    the change is known. Any problem must be more severe than the operator's state before the change.
    """
    possible = _list_possible(change, ran_well=ran_well)
    if has_added_workers(change.settings):
        # Only the step back takes workers from a slow API server. Undoing the change would usually take far too many.
        possible.discard(Code.API_SERVER_SLOW)
    for finding in list_own_problems(report):
        is_new = finding.severity.rank < change.severity_before.rank
        is_cleared_by_delay = has_delay_risen is False and finding.code not in _CRASHES
        is_due_to_objects = is_about_probe(finding) and SettingName.CPU not in get_new_values(change.settings)
        if finding.code in possible and is_new and not is_cleared_by_delay and not is_due_to_objects:
            return finding
    return None


def find_phase_cause(report: Report, change: CausingChange) -> Finding | None:
    """Return the cause of the ongoing incident's present phase, if that began after a change which lowered a setting.

    During an incident the operator's state cannot get more severe, and no loads can be compared. The evidence is the
    new cause instead: the CPU limit is cut, and from then on the CPU limit throttles the operator. A mere backlog is
    no such evidence, since any earlier phase leaves one. A raised setting is judged by its trial.
    """
    if (incident := report.ongoing_incident) is None:
        return None
    phases = incident.list_phases()
    # A phase begins with the whole part of the time in which its cause first showed, so maybe before the change.
    before = [phase for phase in phases if phase.since < change.time - LASTING_SECONDS]
    cause = phases[-1].cause
    if cause is None or cause in BACKLOG_CAUSES or cause not in _list_possible(change, ran_well=True):
        return None
    is_new = not any(cause in (phase.cause, *phase.findings) for phase in before[-1:])
    begins = [phase.since for phase in phases[len(before) :] if phase.cause is cause]
    has_followed = bool(begins) and begins[0] <= change.time + _MAX_ONSET_SECONDS
    return report.findings[0] if is_new and has_followed and report.findings[0].code is cause else None


def can_have_begun(incident: Incident, settings: Sequence[ChangedSetting], time: float) -> bool:
    """Whether a change at a Unix time lowered a setting shortly before an incident whose first cause fits that."""
    change = CausingChange(time=time, settings=tuple(settings), severity_before=Severity.INFO)
    cause = next((phase.cause for phase in incident.list_phases() if not phase.is_handover), None)
    return 0.0 <= incident.since - time <= _MAX_ONSET_SECONDS and cause in _list_possible(change, ran_well=True)


def can_fix(settings: Sequence[ChangedSetting], code: Code) -> bool:
    """Whether a change can fix a finding: that is so if the opposite change can cause it, or a release ends a crash."""
    if code in _CRASHES and any(changed.setting == RELEASE for changed in settings):
        return True
    new_values = get_new_values(settings)
    raised = new_values.select_above(get_old_values(settings))
    for name in new_values:
        fixed = _AFTER_LOWERING if name in raised else _AFTER_RAISING
        if code in fixed.get(name, ()):
            return True
    return False


def _list_possible(change: CausingChange, *, ran_well: bool) -> set[Code]:
    """Return the findings that a change can cause.

    If the operator ran well for a while after it, a new release or a raised setting is ruled out. A lowered setting can
    still fail at the next load.
    """
    possible: set[Code] = set()
    if not ran_well and any(changed.setting == RELEASE for changed in change.settings):
        possible.update(Code)
    old_values = get_old_values(change.settings)
    lowered = old_values.select_above(get_new_values(change.settings))
    for name in old_values:
        if name in lowered:
            possible.update(_AFTER_LOWERING.get(name, ()))
        elif not ran_well:
            possible.update(_AFTER_RAISING.get(name, ()))
    return possible


def lead_with_change(report: Report, finding: Finding, change: CausingChange) -> Report:
    """Return the report led by a finding, and by the change with which that began."""
    state = report.state
    if finding is not report.findings[0] and report.episodes:
        state = State(is_ongoing=True, since=format_instant(report.episodes[-1].episode.window.start), until=None)
    return replace(
        report,
        findings=(finding, *(other for other in report.findings if other is not finding)),
        candidates=(),
        ask=(),
        state=state,
        change=change,
    )


def list_patches_back(
    report: Report, settings: Sequence[ChangedSetting], installation: Installation
) -> tuple[Patch, ...]:
    """Return the patches that undo a change."""
    named = get_profile("" if report.profile is None else report.profile.name)
    profile = installation.profile or (KUBERAY if report.settings.is_kuberay else named or GENERIC)
    target = Target(report.settings, profile, installation.args, installation.placement)
    subject = report.findings[0].subject
    is_controller = any(name.startswith(f"controllers.{subject}.") for name in report.figures)
    return advise_going_back(report.advice.present_values, settings, target, subject if is_controller else "").patches
