"""Finds the problem that began with a change, and advises going back."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.diagnosis.advice.patches import profile_patches, render_patches
from advisor.diagnosis.engine import is_cause
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, get_profile
from advisor.model.advice import Advice, Direction, KnobAdvice, Patch, keep_setting
from advisor.model.finding import Finding, Severity
from advisor.model.finding import FindingCode as Code
from advisor.model.formatting import format_instant
from advisor.model.inputs.change import RELEASE, CausingChange, ChangedSetting
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.reason import State
from advisor.model.report import Report
from advisor.report.summary.headline import make_headline

_AFTER_LOWERING: Final = {
    "concurrency": {Code.WORKERS_SATURATED, Code.PRIORITY_STARVATION, Code.EXTERNAL_CALL_SLOW, Code.HOT_KEY},
    "qps": {Code.CLIENT_THROTTLED},
    "burst": {Code.CLIENT_THROTTLED},
    "cpu_cores": {Code.CPU_LIMITED, Code.WORKERS_SATURATED, Code.NOT_LEADER},
    "memory_bytes": {Code.MEMORY_LIMITED, Code.OPERATOR_FAILS},
}
"""What less of a setting can cause. Any other problem after a change is a coincidence, and going back would harm."""
_AFTER_RAISING: Final = dict.fromkeys(
    ("concurrency", "qps", "burst"),
    frozenset({Code.API_SERVER_SLOW, Code.CONTENTION, Code.WRITE_CONFLICTS, Code.CPU_LIMITED, Code.MEMORY_LIMITED}),
)
"""What more work at the same time can cause."""
_NEVER_BY_CHANGE: Final = frozenset({Code.BOTTLENECK_ELSEWHERE, Code.RESYNC_LOAD})
"""Every restart lists all objects, whatever was changed."""


class Installation(NamedTuple):
    """How an operator runs, beyond what its report says; without a profile, the report's name for it is used."""

    args: tuple[str, ...] = ()
    placement: Placement = UNKNOWN_PLACEMENT
    profile: Profile | None = None
    rolled_out_at: float | None = None  # Unix time of the last process start that came with other settings


def rank_value(value: float) -> float:
    """Return a sortable value: below zero the limiter is off, which is more than any limit."""
    return value if value >= 0 else math.inf


def list_numbers(settings: Iterable[ChangedSetting]) -> Iterator[tuple[str, float, float]]:
    """Yield name, old and new value of each changed setting, without the release."""
    for changed in settings:
        if not isinstance(changed.before, str) and not isinstance(changed.after, str):
            yield changed.setting, changed.before, changed.after


def list_own_problems(report: Report) -> list[Finding]:
    """Return the ongoing problems of the operator itself, in rank order."""
    return [
        finding
        for finding in report.findings
        if finding.until is None
        and is_cause(finding)
        and finding.code not in _NEVER_BY_CHANGE
        and (not finding.is_stated or finding.code in _AFTER_LOWERING["memory_bytes"])
    ]


def get_own_severity(report: Report) -> Severity | None:
    """Return the highest severity of the operator's own ongoing problems; None if the data does not show it."""
    if any(finding.refuses or finding.code is Code.INSUFFICIENT_DATA for finding in report.findings[:1]):
        return None
    severities = (finding.severity for finding in list_own_problems(report))
    return min(severities, key=lambda severity: severity.rank, default=Severity.INFO)


def find_caused(report: Report, change: CausingChange, *, has_held: bool = False) -> Finding | None:
    """Return the ongoing problem that is worse than any before the change, and that the change can cause.

    `has_held` says that the operator has done no worse for a while; then only a lowered setting can be the cause.
    """
    possible: set[Code] = set()
    if not has_held and any(changed.setting == RELEASE for changed in change.settings):
        possible.update(Code)
    for name, before, after in list_numbers(change.settings):
        if rank_value(after) < rank_value(before):
            possible.update(_AFTER_LOWERING.get(name, ()))
        elif not has_held:
            possible.update(_AFTER_RAISING.get(name, ()))
    worse = (finding for finding in list_own_problems(report) if finding.severity.rank < change.severity_before.rank)
    return next((finding for finding in worse if finding.code in possible), None)


def lead_with_change(report: Report, finding: Finding, change: CausingChange, installation: Installation) -> Report:
    """Return the report with the change and its problem first, and with going back as the advice."""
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
    """Return advice of these settings with their patches, and without what was predicted for other values."""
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
