"""What the findings of an observation forbid and call for, apart from its loads."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.rulings import (
    Effect,
    Ruling,
    Rulings,
    has_queued,
    has_queued_calmly,
    is_calm,
    is_short_of_something,
    keep_everything,
    lacks_capacity,
)
from advisor.diagnosis import causes
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.diagnosis.rating import Grounds, rate
from advisor.model.advice import (
    Advice,
)
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Settings
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind

if TYPE_CHECKING:
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MAX_ACTIONS: Final = 6


@dataclass(frozen=True, slots=True, kw_only=True)
class Findings:
    """The findings of an observation, as the advice needs them.

    ``episode`` is the one that they are about. No settings are sized for it, but its rulings bound them and say why
    they stay. It also shows the use of memory.
    """

    window: Window
    episode: Load
    actions: tuple[str, ...] = ()
    is_killed_for_memory: bool = False
    allows_offer: bool = True  # as the function of that name says
    is_behind: bool = False  # whether late requests are waiting now

    @classmethod
    def for_planned_load(cls, settings: Settings) -> "Findings":
        """Return those of an operator that was not observed, which forbid nothing."""
        window, ruling = Window(0.0, 0.0), Ruling(Effect.POSSIBLE, "a higher value would gain little")
        rulings = Rulings(concurrency=ruling, qps=ruling, cpu_cores=ruling)
        return cls(
            window=window, episode=Load(window=window, cause=FindingCode.HEALTHY, settings=settings, rulings=rulings)
        )


def read_findings(
    decisive: Diagnosis, present: Present, policy: Policy, points: Iterable["OperatingPoint"] = ()
) -> Findings:
    """Return the findings of an observation, whose episode is the result of `find_decisive`."""
    episode, findings = make_load(decisive, policy, points=points), present.findings
    if present.overrules:
        episode = replace(
            episode, rulings=keep_everything("a change would not fix this failure"), is_at_server_capacity=False
        )
        findings = tuple(finding for finding in findings if finding.until is None)
    is_killed = present.reason is not None and present.reason.kind is ReasonKind.OPERATOR_OOM_KILLED
    return Findings(
        window=decisive.case.whole.window,
        episode=episode,
        actions=tuple(dict.fromkeys(text for finding in findings for text in finding.next_steps))[:_MAX_ACTIONS],
        is_killed_for_memory=present.overrules and is_killed,
        allows_offer=allows_offer(decisive, present),
    )


def allows_offer(decisive: Diagnosis, present: Present) -> bool:
    """Whether to offer a gain that no late load calls for. Beside a problem of another sort it would only distract."""
    is_no_obstacle = not decisive.refuses and rule_for(decisive.primary.code).yields_to_bottleneck
    is_failing = present.overrules or causes.writes_mostly_fail(decisive.case)
    return not is_failing and (has_queued(decisive) or is_calm(decisive) or is_no_obstacle)


def find_decisive(diagnoses: Sequence[Diagnosis], leading: Diagnosis, present: Present) -> Diagnosis:
    """Return the leading diagnosis, unless it needs no change of settings and that of another episode does."""
    if present.overrules:
        return leading
    # What a setting can fix now comes before a worse load that is over.
    if rule_for(present.findings[0].code).fixed_by is not None:
        leading = present.basis
    if leading.refuses or not rule_for(leading.primary.code).yields_to_bottleneck:
        return leading
    asking = [
        diagnosis
        for diagnosis in diagnoses
        if lacks_capacity(diagnosis) and diagnosis.case.episode.kind is EpisodeKind.LOAD
    ]
    if not asking and leading.primary.severity is Severity.INFO and not is_short_of_something(leading):
        asking = list(filter(has_queued_calmly, diagnoses))
    return max(asking, key=lambda diagnosis: diagnosis.case.lost_seconds, default=leading)


def settle_findings(findings: Sequence[Finding], advice: Advice) -> tuple[Finding, ...]:
    """Lower capacity warnings to information if no setting would help much.

    Nothing changes if there is any other warning, or a critical finding.
    """
    problems = [finding for finding in findings if finding.severity is not Severity.INFO]
    is_left = all(
        finding.severity is Severity.WARNING and rule_for(finding.code).is_about_capacity for finding in problems
    )
    if not (advice.is_settled and problems and is_left):
        return tuple(findings)
    first, *others = (
        replace(rate(finding, Grounds(is_harmless=True)), next_steps=()) if finding in problems else finding
        for finding in findings
    )
    return (replace(first, title="Other settings would gain little"), *others)
