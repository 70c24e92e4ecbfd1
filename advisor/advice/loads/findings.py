"""Reduces the findings of a whole observation to what the choice of settings has to respect.

An observation is divided into *episodes*: periods with one kind of work, such as the operator's start, a burst or a
quiet hour. Each episode has its own diagnosis. `find_decisive` chooses the episode whose findings apply to the
settings, and `read_findings` turns these findings into `Findings`.

Suppose that a report leads with a single object that was reconciled in a loop at 09:00, which no setting fixes. At
09:30, a burst lost 600 s because all workers were busy. The burst is then the decisive episode, and its findings call
for more workers. But if the operator keeps crashing at the end of the observation, that failure *overrules* the
episodes: the findings then say that a higher concurrency, QPS or CPU limit would be useless.
"""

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
    has_queued_without_warning,
    is_calm,
    is_short_of_any_setting,
    keep_everything,
    lacks_capacity,
)
from advisor.diagnosis import causes
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.diagnosis.rating import Grounds, rate
from advisor.model.advice import Advice
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Settings
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind

if TYPE_CHECKING:
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MAX_INSTRUCTIONS: Final = 6
"""The advice repeats at most this many of the findings' instructions, starting with those of the first finding. The
limit is for all findings together, and an instruction that several findings share counts once."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Findings:
    """What the findings of one observation mean for the choice of settings."""

    window: Window  # the whole observation
    # The period that the findings are about. Settings are sized for the kept loads, not for this period. But its
    # rulings can forbid higher values, and give the reason why a setting stays. It also shows the use of memory.
    episode: Load
    # The first six of the findings' instructions to the user (their `next_steps`), without duplicates.
    actions: tuple[str, ...] = ()
    # Whether a present failure overrules the episodes, and that failure is a kill for exceeding the memory limit.
    is_killed_for_memory: bool = False
    # Whether faster settings may be offered although no load is late. The function `allows_offer` has the rule.
    allows_offer: bool = True
    # Whether an incident is going on, and a late request that counts towards an incident is still waiting.
    is_behind: bool = False

    @classmethod
    def for_planned_load(cls, settings: Settings) -> "Findings":
        """Return the findings for an operator that was not observed. They neither forbid nor call for any setting."""
        window = Window(0.0, 0.0)
        ruling = Ruling(Effect.POSSIBLE, "a higher value would gain little")
        rulings = Rulings(concurrency=ruling, qps=ruling, cpu_cores=ruling)
        episode = Load(window=window, cause=FindingCode.HEALTHY, settings=settings, rulings=rulings)
        return cls(window=window, episode=episode)


def read_findings(
    decisive: Diagnosis, present: Present, policy: Policy, points: Iterable["OperatingPoint"] = ()
) -> Findings:
    """Return what the findings of an observation mean for the choice of settings.

    Args:
        decisive: the diagnosis of the period that `find_decisive` has chosen.
        present: what holds at the end of the observation. If that is a failure which overrules the period's figures,
            such as a crashing operator, then a higher concurrency, QPS or CPU limit is ruled useless. The instructions
            of findings that are over are then left out.
        policy: the bounds of the advice.
        points: the period in the simulator's terms. Nothing is simulated here: the first point only shows whether
            writes queued at the API server.
    """
    episode = make_load(decisive, policy, points=points)
    findings = present.findings
    if present.overrules:
        rulings = keep_everything("a change would not fix this failure")
        episode = replace(episode, rulings=rulings, is_at_server_capacity=False)
        findings = tuple(finding for finding in findings if finding.until is None)

    instructions = [instruction for finding in findings for instruction in finding.next_steps]
    unique_instructions = tuple(dict.fromkeys(instructions))
    is_oom_killed = present.reason is not None and present.reason.kind is ReasonKind.OPERATOR_OOM_KILLED
    return Findings(
        window=decisive.case.whole.window,
        episode=episode,
        actions=unique_instructions[:_MAX_INSTRUCTIONS],
        is_killed_for_memory=present.overrules and is_oom_killed,
        allows_offer=allows_offer(decisive, present),
    )


def allows_offer(decisive: Diagnosis, present: Present) -> bool:
    """Whether settings that would only save time may be offered, although no load is late.

    Such an offer would distract from a more important problem. So the result is false during a failure that overrules
    all tuning. It is also false if the API requests of the decisive period are largely failing writes
    (`causes.writes_mostly_fail`). Otherwise it is true if any of these holds for the decisive period:

    - Higher settings might have saved time (`has_queued`).
    - The first finding is only information, and says that all is well or names a bottleneck (`is_calm`).
    - The first finding does not stand in the way of tuning, such as one object that is reconciled too often, and no
      finding refuses to give advice.
    """
    if present.overrules or causes.writes_mostly_fail(decisive.case):
        return False
    return has_queued(decisive) or is_calm(decisive) or _yields_to_bottleneck(decisive)


def _yields_to_bottleneck(diagnosis: Diagnosis) -> bool:
    """Whether a period's first finding lets a bottleneck in another period decide the settings.

    "Healthy" and a hot object do so, for example. Failing reconciles do not, and neither does a diagnosis that refuses
    to give any advice.
    """
    return not diagnosis.refuses and rule_for(diagnosis.primary.code).yields_to_bottleneck


def find_decisive(diagnoses: Sequence[Diagnosis], leading: Diagnosis, present: Present) -> Diagnosis:
    """Return the diagnosis of the period whose findings apply to the settings.

    Usually that is ``leading``, the period that the report is about. It always is if a present failure overrules all
    tuning. Otherwise another of the ``diagnoses`` can take its place:

    1. If a setting can fix the finding that comes first now, that finding's period leads instead. A problem that users
       have now matters more than a worse load that is over. The next two rules then apply to this new leading period.
    2. If the leading period's first finding stands in the way of tuning, as failing reconciles and a bottleneck of its
       own do, that period is returned. So is a leading period that refuses to give advice. Otherwise, as with "healthy"
       or a hot object, the load that lost most time among those with a bottleneck (`lacks_capacity`) is returned. The
       operator's start and quiet periods are no such loads.
    3. If there is no such load, and the leading period's first finding is only information, and nothing in it shows
       that a setting is too low (`_has_nothing_to_fix`), the period that lost most time among those with brief queue
       waits (`has_queued_without_warning`) is returned. Failing that, the leading period is returned.
    """
    if present.overrules:
        return leading
    can_setting_fix_present = rule_for(present.findings[0].code).fixed_by is not None
    if can_setting_fix_present:
        leading = present.basis
    if not _yields_to_bottleneck(leading):
        return leading

    candidates = [diagnosis for diagnosis in diagnoses if _is_load_with_bottleneck(diagnosis)]
    if not candidates and _has_nothing_to_fix(leading):
        candidates = [diagnosis for diagnosis in diagnoses if has_queued_without_warning(diagnosis)]
    return max(candidates, key=lambda diagnosis: diagnosis.case.lost_seconds, default=leading)


def _is_load_with_bottleneck(diagnosis: Diagnosis) -> bool:
    """Whether higher settings would fix a period's problem. The operator's start and quiet periods never count."""
    return lacks_capacity(diagnosis) and diagnosis.case.episode.kind is EpisodeKind.LOAD


def _has_nothing_to_fix(diagnosis: Diagnosis) -> bool:
    """Whether a period's first finding is only information, and nothing shows that a setting is too low.

    A mere note that all workers were busy, or that API requests waited in the client limiter, does not show that. A
    warning about the client limiter in any finding does, and so does a CPU limit that holds the operator back, unless
    the diagnosis names no cause. So does a true `lacks_capacity`. `is_short_of_any_setting` has these rules.
    """
    return diagnosis.primary.severity is Severity.INFO and not is_short_of_any_setting(diagnosis)


def settle_findings(findings: Sequence[Finding], advice: Advice) -> tuple[Finding, ...]:
    """Return the findings, with warnings about capacity lowered to information if no setting would help much.

    Suppose that a finding warns that all workers are busy, but the advice is that other settings would gain little
    (``advice.is_settled``). Nobody could act on that warning. So it becomes information and loses its instructions, and
    the first finding gets the title "Other settings would gain little".

    Warnings about capacity are those about busy workers, a slow API server and slow calls to other services. A warning
    about the client limiter or the CPU limit is not one of them. The findings are returned unchanged if any of them is
    critical or is a warning about something else, if none of them is a warning, or if the advice is not settled.
    """
    problems = [finding for finding in findings if finding.severity is not Severity.INFO]
    has_only_capacity_warnings = bool(problems) and all(_is_capacity_warning(finding) for finding in problems)
    if not advice.is_settled or not has_only_capacity_warnings:
        return tuple(findings)
    first, *others = [_lower_to_information(finding) if finding in problems else finding for finding in findings]
    return (replace(first, title="Other settings would gain little"), *others)


def _is_capacity_warning(finding: Finding) -> bool:
    return finding.severity is Severity.WARNING and rule_for(finding.code).is_about_capacity


def _lower_to_information(finding: Finding) -> Finding:
    harmless_finding = rate(finding, Grounds(is_harmless=True))
    return replace(harmless_finding, next_steps=())
