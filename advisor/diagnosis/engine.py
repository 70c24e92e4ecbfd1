"""Diagnosis of an episode: apply every rule, rank the findings, choose the verdict."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import msgspec

from advisor.diagnosis.candidates import Candidate, Support
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import describe_timer_demand
from advisor.diagnosis.findings import RULES, insufficient_data
from advisor.diagnosis.questions import best_questions
from advisor.diagnosis.rule import Role, Rule
from advisor.errors import UnknownNameError, nearest
from advisor.model.finding import Confidence, Finding, FindingCode, PossibleCause, Question, Severity
from advisor.model.signals import EpisodeKind

_DOUBT = 0.45
"""Total weight of the open causes from which a finding that they exclude is a guess, and none is reported."""
_SLIGHT_DOUBT = 0.15
"""Total weight from which such a finding has no high confidence."""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The findings of one episode in rank order; never empty.

    Without a proven cause ``open_causes`` are all that are not excluded, the likeliest first, and ``supported`` those
    of them that a figure points to.
    """

    case: Case
    findings: tuple[Finding, ...]
    open_causes: tuple[Candidate, ...] = ()
    supported: tuple[Candidate, ...] = ()

    @property
    def primary(self) -> Finding:
        """The finding that explains most."""
        return self.findings[0]

    @property
    def refuses(self) -> bool:
        """Whether this episode allows no advice."""
        return any(finding.refuses for finding in self.findings)

    @property
    def is_undecided(self) -> bool:
        """Whether the data is sufficient but fits several causes."""
        return bool(self.open_causes) and self.primary.code is FindingCode.INSUFFICIENT_DATA and not self.is_blind

    @property
    def is_blind(self) -> bool:
        """Whether too little was observed for any advice."""
        return self.case.too_few_scrapes or not self.case.signals.controllers

    @property
    def candidates(self) -> tuple[PossibleCause, ...]:
        """The possible causes that a figure points to, for a report."""
        return tuple(PossibleCause(code=candidate.code, reason=candidate.reason) for candidate in self.supported)

    @property
    def questions(self) -> tuple[Question, ...]:
        """The figures that would decide between the possible causes."""
        if self.case.scrapes is not None and not self.case.signals.controllers:
            return ()  # no single figure makes up for all metrics
        return best_questions(self.supported, self.case) or best_questions(self.open_causes, self.case)


def rule_for(code: str) -> Rule:
    """Return the rule of a finding code, or raise an UnknownNameError."""
    for rule in RULES:
        if rule.code == code:
            return rule
    known = sorted(rule.code for rule in RULES)
    raise UnknownNameError(f"there is no finding {code!r}", where="explain", hint=nearest(code, known))


def diagnose(case: Case) -> Diagnosis:
    """Return the findings of an episode, ranked by severity and lost time.

    A refusal is returned only with what explains it. ``healthy`` is returned only without any problem; without it and
    without a problem, keys wait for an unknown reason and the diagnosis is undecided.
    """
    # Counters across an outage mix its waits into everything else.
    rules = (rule_for(FindingCode.OPERATOR_FAILS),) if case.episode.is_outage else RULES
    found = {rule.code: finding for rule in rules if (finding := rule.examine(case)) is not None}
    problem = any(is_cause(finding) for finding in found.values())
    if problem and not case.too_few_scrapes:
        found.pop(FindingCode.INSUFFICIENT_DATA, None)  # figures of the process alone are enough
    refusals = [finding for finding in found.values() if finding.refuses]
    if refusals:
        context = [
            finding for finding in found.values() if get_role(finding) is Role.ABOUT_DATA and not finding.refuses
        ]
        is_explained = get_role(refusals[0]) is Role.CAUSE
        left = (
            () if is_explained or case.is_operator_hidden else (*_early_signs(found.values()), *_list_candidates(case))
        )
        supported = _select_supported(case, left)
        if supported and refusals[0].code is FindingCode.INSUFFICIENT_DATA and case.scrapes is None:
            refusals[0] = insufficient_data.undecided(case, supported, left)  # facts need no controller
        return Diagnosis(case, (*refusals, *context), left, supported)
    if problem or (case.is_usual_rollout and FindingCode.RESYNC_LOAD in found):
        found.pop(FindingCode.HEALTHY, None)
    elif not any(get_role(finding) is Role.ALL_CLEAR for finding in found.values()):
        left = _list_candidates(case)
        return _undecided(case, found.values(), left, _select_supported(case, left))
    claim, *others = sorted(_drop_refined(found), key=_order)
    claimed = {claim.code, rule_for(claim.code).refines}
    refuting = {rule.code for rule in RULES if not claimed.isdisjoint(rule.excludes)}
    left = _list_candidates(case) if refuting else ()
    rivals = [candidate for candidate in left if candidate.code in refuting]
    doubt = sum(candidate.weight for candidate in rivals)
    # What a process does not expose, nobody can find out: only a figure puts its all-clear in doubt.
    is_complete = get_role(claim) is Role.ALL_CLEAR and (case.scrapes is not None or case.is_excerpt)
    if doubt >= _DOUBT and not (is_complete and all(rival.support is not Support.FIGURE for rival in rivals)):
        left = _with_claim(claim, rivals, left)
        return _undecided(case, others, left, left)
    if doubt >= _SLIGHT_DOUBT and claim.confidence is Confidence.HIGH:
        claim = msgspec.structs.replace(claim, confidence=Confidence.MEDIUM)
    rule = rule_for(claim.code)
    if rule.is_bottleneck or rule.is_about_capacity:
        claim = _add_timer_demand(case, claim)
    return Diagnosis(case, drop_settled_checks(_share_out((claim, *others))))


def _add_timer_demand(case: Case, finding: Finding) -> Finding:
    """Add the workers that a timer needs, since less load is a remedy for every limit."""
    demand = describe_timer_demand(case)
    return msgspec.structs.replace(finding, summary=f"{finding.summary} {demand}") if demand else finding


def drop_settled_checks(findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Return the findings without their checks for a cause that is itself among them."""
    found = {code for finding in findings for code in (finding.code, rule_for(finding.code).refines) if code}
    return tuple(
        msgspec.structs.replace(finding, checks=tuple(check for check in finding.checks if check.cause not in found))
        for finding in findings
    )


def _share_out(findings: Iterable[Finding]) -> list[Finding]:
    """Count a wait that several findings explain for the first of them."""
    shared, left = [], 1.0
    for finding in findings:
        shared.append(msgspec.structs.replace(finding, lost_ratio=min(finding.lost_ratio, left)))
        left -= shared[-1].lost_ratio
    return shared


def get_role(finding: Finding) -> Role:
    """Return the role of a finding's rule."""
    return rule_for(finding.code).role


def is_cause(finding: Finding) -> bool:
    """Whether a finding names a problem of the operator or its clusters."""
    return _is_problem(finding) and not finding.refuses and get_role(finding) is not Role.ABOUT_DATA


def _list_candidates(case: Case) -> tuple[Candidate, ...]:
    """Return the causes that are neither proven nor excluded, the likeliest first."""
    found = (candidate for rule in RULES if (candidate := rule.suspect(case)) is not None)
    return tuple(sorted(found, key=lambda candidate: (-candidate.weight, rule_for(candidate.code).causal_order)))


def _select_supported(case: Case, candidates: tuple[Candidate, ...]) -> tuple[Candidate, ...]:
    """Return the candidates that a figure points to. A delay points to all that could cause it."""
    if case.shows_delay:
        return candidates
    accepted = (Support.FIGURE, Support.SETTING) if case.may_be_loaded else (Support.FIGURE,)
    return tuple(candidate for candidate in candidates if candidate.support in accepted)


def _drop_refined(found: Mapping[FindingCode, Finding]) -> list[Finding]:
    """Return the findings without those that a refinement replaces."""
    pairs = (
        (finding, found[general])
        for finding in found.values()
        if (general := rule_for(finding.code).refines) and general in found
    )
    replaced = {general.code for special, general in pairs if special.severity.rank <= general.severity.rank}
    return [finding for finding in found.values() if finding.code not in replaced]


def _early_signs(found: Iterable[Finding]) -> tuple[Candidate, ...]:
    """Return findings from too little data as candidates."""
    claims = (finding for finding in found if is_cause(finding) or finding.code is FindingCode.HEALTHY)
    return tuple(
        Candidate(claim.code, 1.0, f"the few samples point to it: {claim.title}", ())
        for claim in sorted(claims, key=_order)
    )


def _undecided(
    case: Case, others: Iterable[Finding], candidates: tuple[Candidate, ...], supported: tuple[Candidate, ...]
) -> Diagnosis:
    """Return a diagnosis without a cause; notes and missing series are kept."""
    notes = [finding for finding in others if not is_cause(finding) and finding.code is not FindingCode.HEALTHY]
    refusal = _add_timer_demand(case, insufficient_data.undecided(case, supported, candidates))
    return Diagnosis(case, (refusal, *sorted(notes, key=_order)), candidates, supported)


def _with_claim(claim: Finding, rivals: Iterable[Candidate], left: Iterable[Candidate]) -> tuple[Candidate, ...]:
    """Return an uncertain finding and its rivals as candidates, the likeliest first."""
    reason = next((candidate.reason for candidate in left if candidate.code == claim.code), claim.summary.rstrip("."))
    claimed = Candidate(claim.code, 1.0 - _DOUBT, reason, ())
    return tuple(sorted((claimed, *rivals), key=lambda candidate: -candidate.weight))


def _is_problem(finding: Finding) -> bool:
    return finding.severity is not Severity.INFO


def _order(finding: Finding) -> tuple[int, int, float, str]:
    return (finding.severity.rank, get_role(finding), -finding.lost_seconds, finding.code.value)


def verdict_index(diagnoses: Sequence[Diagnosis]) -> int:
    """Return the index of the episode that the verdict is for.

    That is the one with a warning in which most time was lost. Without any warning it is the one after start-up with
    most busy worker time, since a burst shows more about the operator than a quiet hour.
    """

    def weight(index: int) -> tuple[int, float, float]:
        diagnosis = diagnoses[index]
        severe = diagnosis.primary.severity is not Severity.INFO and not diagnosis.refuses
        settled = diagnosis.case.episode.kind is not EpisodeKind.STARTUP
        if severe:
            return (2, diagnosis.case.lost_seconds, 0.0)
        return (1 if settled else 0, diagnosis.case.busy_seconds, diagnosis.case.signals.window.seconds)

    return max(range(len(diagnoses)), key=weight)
