"""Finds the problem that began with a change, and advises going back."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.patches import profile_patches, render_patches
from advisor.diagnosis.engine import is_cause
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, get_profile
from advisor.model.advice import Advice, Direction, KnobAdvice, Patch, keep_setting
from advisor.model.finding import Finding, Severity, get_highest_severity
from advisor.model.finding import FindingCode as Code
from advisor.model.formatting import format_instant
from advisor.model.inputs.change import RELEASE, CausingChange, ChangedSetting
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.reason import State
from advisor.model.report import Report
from advisor.report.summary.headline import make_headline

_CRASHES: Final = frozenset({Code.MEMORY_LIMITED, Code.OPERATOR_FAILS})
_AFTER_LOWERING: Final = {
    "concurrency": {Code.WORKERS_SATURATED, Code.PRIORITY_STARVATION, Code.EXTERNAL_CALL_SLOW, Code.HOT_KEY},
    "qps": {Code.CLIENT_THROTTLED},
    "burst": {Code.CLIENT_THROTTLED},
    "cpu_cores": {Code.CPU_LIMITED, Code.WORKERS_SATURATED, Code.NOT_LEADER},
    "memory_bytes": _CRASHES,
}
"""The findings that lowering a setting can cause. Other findings after a change are no reason to undo it."""
_AFTER_RAISING: Final = dict.fromkeys(
    ("concurrency", "qps", "burst"),
    frozenset({Code.API_SERVER_SLOW, Code.CONTENTION, Code.WRITE_CONFLICTS, Code.CPU_LIMITED, Code.MEMORY_LIMITED}),
)
"""The findings that raising a setting can cause, because the operator then does more at the same time."""
_NEVER_BY_CHANGE: Final = frozenset({Code.BOTTLENECK_ELSEWHERE, Code.RESYNC_LOAD})
"""Never blamed on a change: causes outside the operator, and the resync that follows every restart."""


class Installation(NamedTuple):
    """How an operator is deployed, for writing its patches. `profile` defaults to the one that the report names."""

    args: tuple[str, ...] = ()
    placement: Placement = UNKNOWN_PLACEMENT
    profile: Profile | None = None
    rolled_out_at: float | None = None  # Unix time of the last process start that came with other settings


def rank_value(value: float) -> float:
    """Return a setting's value for comparing: a negative QPS turns the limiter off, and counts as infinite."""
    return value if value >= 0 else math.inf


def list_numbers(settings: Iterable[ChangedSetting]) -> Iterator[tuple[str, float, float]]:
    """Yield name, old and new value of each changed setting, without the release."""
    for changed in settings:
        if not isinstance(changed.before, str) and not isinstance(changed.after, str):
            yield changed.setting, changed.before, changed.after


def is_only_reduction(settings: Sequence[ChangedSetting]) -> bool:
    """Whether a change can have done harm only by what it lowered. More CPU or memory beside that does none."""
    raised = {name for name, before, after in list_numbers(settings) if rank_value(after) > rank_value(before)}
    return raised.isdisjoint(_AFTER_RAISING) and all(changed.setting != RELEASE for changed in settings)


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
    for finding in list_own_problems(report):
        is_new = finding.severity.rank < change.severity_before.rank
        is_cleared_by_delay = has_delay_risen is False and finding.code not in _CRASHES
        if finding.code in possible and is_new and not is_cleared_by_delay:
            return finding
    return None


def _list_possible(change: CausingChange, *, ran_well: bool) -> set[Code]:
    """Return the findings that a change can cause.

    If the operator ran well for a while after it, a new release or a raised setting is ruled out. A lowered setting can
    still fail at the next load.
    """
    possible: set[Code] = set()
    if not ran_well and any(changed.setting == RELEASE for changed in change.settings):
        possible.update(Code)
    for name, before, after in list_numbers(change.settings):
        if rank_value(after) < rank_value(before):
            possible.update(_AFTER_LOWERING.get(name, ()))
        elif not ran_well:
            possible.update(_AFTER_RAISING.get(name, ()))
    return possible


def lead_with_change(report: Report, finding: Finding, change: CausingChange, installation: Installation) -> Report:
    """Return the report with a headline that names the change, and the advice to undo it."""
    state = report.state
    if finding is not report.findings[0] and report.episodes:
        state = State(is_ongoing=True, since=format_instant(report.episodes[-1].episode.window.start), until=None)
    revised = replace(
        report,
        findings=(finding, *(other for other in report.findings if other is not finding)),
        advice=advise_going_back(report, change.settings, installation),
        predictions=(),
        candidates=(),
        ask=(),
        state=state,
        change=change,
    )
    return replace(revised, verdict=make_headline(revised))


def advise_going_back(report: Report, settings: Sequence[ChangedSetting], installation: Installation) -> Advice:
    """Return the advice that undoes a change and keeps everything else."""
    knobs = {
        name: keep_setting(knob.current, "undo the change first, and see what remains")
        for name, knob in report.advice.knobs()
    }
    for name, before, after in list_numbers(settings):
        knobs[name] = move_setting(after, before, "its value before the change")
    advice = make_advice(report, knobs, installation)
    for release in (changed.before for changed in settings if changed.setting == RELEASE):
        # Another image alone is not enough: roles and arguments differ between releases.
        text = f"install release {release} again, with its own chart or manifests\n"
        patch = Patch(
            kind="words", title="with `helm rollback`, or by reverting the commit", text=text, is_preferred=True
        )
        advice = replace(advice, patches=(patch, *advice.patches))
    return advice


def move_setting(current: float | None, value: float, reason: str) -> KnobAdvice:
    """Return the advice to give a setting a value."""
    if value == current:
        return keep_setting(current, reason)
    is_lower = current is not None and rank_value(value) < rank_value(current)
    direction = Direction.LOWER if is_lower else Direction.RAISE
    return KnobAdvice(direction=direction, current=current, value=value, reason=reason)


def make_advice(report: Report, knobs: Mapping[str, KnobAdvice], installation: Installation) -> Advice:
    """Build the advice for these settings, with its patches and without a forecast."""
    advice = Advice(
        concurrency=knobs["concurrency"],
        qps=knobs["qps"],
        burst=knobs["burst"],
        cpu_cores=knobs["cpu_cores"],
        memory_bytes=knobs["memory_bytes"],
    )
    args, placement, profile, _ = installation
    if report.settings.is_kuberay:
        patches = render_patches(advice, report.settings.version, args, placement)
    else:
        profile = profile or get_profile("" if report.profile is None else report.profile.name) or GENERIC
        subject = report.findings[0].subject
        is_controller = any(name.startswith(f"controllers.{subject}.") for name in report.figures)
        patches = profile_patches(advice, profile, args, subject if is_controller else "", placement)
    return replace(advice, patches=patches)
