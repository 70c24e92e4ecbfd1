"""Diagnoses one episode: applies every rule to its figures, ranks the findings, and decides whether the first is sure.

An episode is a stretch of time with one kind of load. Its findings are ranked by severity, then by role (an all-clear,
a cause, a note about the data), and then by the waiting that each explains. The first finding is the claim: the cause
that the diagnosis wants to name.

Some claims are right only if other causes are absent. "All workers are busy, so add workers" is wrong if the workers
are busy because the CPU limit stops them. When the figures neither prove nor exclude such a rival cause, its rule
returns it as a candidate with a weight, which says how likely it is. The weights of all rivals add up to the doubt.

Suppose that the claim is ``workers-saturated``. With one rival of the weight `SLIGHT`, the doubt reaches
`_SLIGHT_DOUBT`, so the claim is reported, but only with medium confidence. With a second rival of the weight `EVEN`,
the doubt reaches `_SERIOUS_DOUBT`. The diagnosis then names no cause. It lists the claim and both rivals as possible,
and asks for the missing figures. Only a claim that all is well can stand against so much doubt (`_can_keep_all_clear`).

A finding can also be a refusal, which means that the episode allows no advice on settings. For example, the metrics
were read only twice, or they come from a replica that is not the leader.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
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

_SERIOUS_DOUBT = 0.45
"""The first finding may have rivals: possible causes that would refute it, each with a weight for how likely it is. If
their weights add up to this or more, the finding would be a guess, so the diagnosis names no cause. The exception is a
finding that all is well, made from the operator's own metrics or log, which stands if no figure points to any of the
rivals."""
_SLIGHT_DOUBT = 0.15
"""If the weights of the possible causes that would refute the first finding add up to this or more, the finding's
confidence is at most medium. From `_SERIOUS_DOUBT`, the finding is usually withheld instead."""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The result for one episode, which is a stretch of time with one kind of load.

    Attributes:
        case: The figures of the episode.
        findings: The findings, the most important first. There is always at least one.
        open_causes: If no cause is proven, the causes that remain possible, the likeliest first. Empty if a cause is
            proven, if an all-clear stands, or if the operator cannot be seen.
        supported: Those of ``open_causes`` that a figure points to, or that a setting points to while the operator may
            have much to do (`Case.may_be_loaded`). It has all of them if the figures show a delay, or if they have put
            the first finding in doubt. A report lists only the supported causes.
    """

    case: Case
    findings: tuple[Finding, ...]
    open_causes: tuple[Candidate, ...] = ()
    supported: tuple[Candidate, ...] = ()

    @property
    def primary(self) -> Finding:
        """The first finding, which is the most important one."""
        return self.findings[0]

    @property
    def refuses(self) -> bool:
        """Whether any finding says that this episode allows no advice on settings, as too little data does."""
        return any(finding.refuses for finding in self.findings)

    @property
    def is_undecided(self) -> bool:
        """Whether the operator was observed well enough, but its figures prove none of the causes that are possible.

        False if the reason is that there are too few scrapes, or no figures of any controller (see `is_blind`). Also
        False if no cause remains possible, or if the first finding is not ``insufficient-data``.
        """
        return bool(self.open_causes) and self.primary.code is FindingCode.INSUFFICIENT_DATA and not self.is_blind

    @property
    def is_blind(self) -> bool:
        """Whether too little was observed for any advice: too few scrapes, or no figures of any controller."""
        return self.case.too_few_scrapes or not self.case.signals.controllers

    @property
    def candidates(self) -> tuple[PossibleCause, ...]:
        """The possible causes that something points to, in the form that a report stores; empty if one is proven."""
        return tuple(PossibleCause(code=candidate.code, reason=candidate.reason) for candidate in self.supported)

    @property
    def questions(self) -> tuple[Question, ...]:
        """The few unknown figures that would decide between the possible causes; empty if a cause is proven.

        The questions are about the causes that something points to. If that gives no question, they are about all open
        causes.

        The result is also empty if metrics were sampled but show no controller, because no single figure makes up for
        all metrics.
        """
        if self.case.scrapes is not None and not self.case.signals.controllers:
            return ()
        return best_questions(self.supported, self.case) or best_questions(self.open_causes, self.case)


def rule_for(code: str) -> Rule:
    """Return the rule of a finding code such as "cpu-limited". Raise UnknownNameError if there is no such finding."""
    for rule in RULES:
        if rule.code == code:
            return rule
    all_codes = sorted(rule.code for rule in RULES)
    raise UnknownNameError(f"there is no finding {code!r}", where="explain", hint=nearest(code, all_codes))


def diagnose(case: Case) -> Diagnosis:
    """Return the findings of an episode, ranked by severity, then by role, then by the waiting that each explains.

    If a finding refuses advice, as for too few scrapes, the result has only the refusals and the findings about missing
    data. But a lack of controllers is no refusal if a problem is proven without them, such as a lack of memory, and
    there are enough scrapes. ``healthy`` is never returned beside a problem. If the rules find neither a problem nor
    that all is well, the first finding is ``insufficient-data``, and the diagnosis lists the causes that remain
    possible. The same happens if causes that would refute the first finding are too likely (`_weigh_claim`).
    """
    findings = _apply_rules(case)
    has_problem = any(is_cause(finding) for finding in findings.values())
    if has_problem and not case.too_few_scrapes:
        # The figures of the process alone, such as its memory, can prove a problem without any controller's figures.
        findings.pop(FindingCode.INSUFFICIENT_DATA, None)
    if any(finding.refuses for finding in findings.values()):
        return _make_refusal(case, findings.values())

    is_initial_list_of_rollout = case.is_usual_rollout and FindingCode.RESYNC_LOAD in findings
    if has_problem or is_initial_list_of_rollout:
        findings.pop(FindingCode.HEALTHY, None)
    elif not any(get_role(finding) is Role.ALL_CLEAR for finding in findings.values()):
        candidates = _list_candidates(case)
        return _make_undecided(case, findings.values(), candidates, _select_supported(case, candidates))

    claim, *other_findings = sorted(_drop_refined(findings), key=_rank_finding)
    return _weigh_claim(case, claim, other_findings)


def _apply_rules(case: Case) -> dict[FindingCode, Finding]:
    """Return the finding of each rule whose condition the figures meet.

    If the operator was down throughout the episode, only the rule ``operator-fails`` is applied. Counters across an
    outage mix the waits of the outage into all other figures, so the other rules would draw wrong conclusions.
    """
    rules = (rule_for(FindingCode.OPERATOR_FAILS),) if case.episode.is_outage else RULES
    findings = {}
    for rule in rules:
        finding = rule.examine(case)
        if finding is not None:
            findings[rule.code] = finding
    return findings


def _make_refusal(case: Case, findings: Collection[Finding]) -> Diagnosis:
    """Return the diagnosis of an episode in which at least one finding refuses advice on settings.

    It keeps the refusals, followed by the findings about missing data. Causes that other rules have found are not
    reliable then, so they are listed only as possible. No possible causes are listed if the first refusal is itself a
    cause, such as ``not-leader``, or if the operator cannot be seen at all.

    If the input is facts, the first refusal is ``insufficient-data``, and something points to a possible cause, that
    refusal is replaced by one that names the possible causes.
    """
    refusals = [finding for finding in findings if finding.refuses]
    other_findings = [finding for finding in findings if not finding.refuses]
    notes_on_data = [finding for finding in other_findings if get_role(finding) is Role.ABOUT_DATA]

    candidates: tuple[Candidate, ...] = ()
    is_refusal_a_cause = get_role(refusals[0]) is Role.CAUSE
    if not is_refusal_a_cause and not case.is_operator_hidden:
        candidates = (*_list_early_signs(findings), *_list_candidates(case))
    supported = _select_supported(case, candidates)

    # Facts can point to a cause without any figure of a controller. Name those causes instead of the lack of data.
    is_about_sparse_facts = refusals[0].code is FindingCode.INSUFFICIENT_DATA and case.scrapes is None
    if supported and is_about_sparse_facts:
        refusals[0] = insufficient_data.undecided(case, supported, candidates)
    return Diagnosis(case, (*refusals, *notes_on_data), candidates, supported)


def _weigh_claim(case: Case, claim: Finding, other_findings: Sequence[Finding]) -> Diagnosis:
    """Return the diagnosis that leads with ``claim``, unless causes that would refute the claim are too likely.

    The weights of those rival causes are added up. From `_SLIGHT_DOUBT`, a high confidence of the claim becomes medium.
    From `_SERIOUS_DOUBT`, the diagnosis names no cause, and lists the claim and its rivals as possible causes. The
    exception is an all-clear from the operator's own metrics or log, if no figure points to any rival. That claim
    stands, with medium confidence at most.
    """
    rule = rule_for(claim.code)
    claimed_codes = {claim.code, rule.refines}
    refuting_codes = {other.code for other in RULES if not claimed_codes.isdisjoint(other.excludes)}
    candidates = _list_candidates(case) if refuting_codes else ()
    rivals = [candidate for candidate in candidates if candidate.code in refuting_codes]
    doubt = sum(rival.weight for rival in rivals)

    if doubt >= _SERIOUS_DOUBT and not _can_keep_all_clear(case, claim, rivals):
        possible_causes = _list_claim_and_rivals(claim, rivals, candidates)
        return _make_undecided(case, other_findings, possible_causes, possible_causes)
    if doubt >= _SLIGHT_DOUBT and claim.confidence is Confidence.HIGH:
        claim = msgspec.structs.replace(claim, confidence=Confidence.MEDIUM)
    if rule.is_bottleneck or rule.is_about_capacity:
        claim = _add_timer_demand(case, claim)
    return Diagnosis(case, drop_settled_checks(_cap_lost_ratios((claim, *other_findings))))


def _can_keep_all_clear(case: Case, claim: Finding, rivals: Iterable[Candidate]) -> bool:
    """Whether the claim says that all is well, and stands although some causes are not excluded.

    If the figures come from the operator's own metrics or log, a figure may be missing because the operator does not
    expose it. Asking the user for it would be useless. So such an all-clear stands unless a figure points to a rival.
    The result is False for a facts file, whose author may be able to add the missing figure.
    """
    is_from_operator = case.scrapes is not None or case.is_excerpt
    has_rival_with_figure = any(rival.support is Support.FIGURE for rival in rivals)
    return get_role(claim) is Role.ALL_CLEAR and is_from_operator and not has_rival_with_figure


def _add_timer_demand(case: Case, finding: Finding) -> Finding:
    """Add to a finding's summary that the periodic resync fills the workers or is most of the load, if that is so.

    A longer period means less load, which helps whatever the bottleneck is.
    """
    sentence = describe_timer_demand(case)
    if not sentence:
        return finding
    return msgspec.structs.replace(finding, summary=f"{finding.summary} {sentence}")


def drop_settled_checks(findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Return the findings without those of their checks that ask about another finding in the same list.

    For example, a check of ``workers-saturated`` asks whether the CPU limit binds. If ``cpu-limited``, or a special
    case of it, is among the findings, the report answers that question already, and the check is dropped.
    """
    reported_codes = {finding.code for finding in findings}
    for finding in findings:
        general_code = rule_for(finding.code).refines
        if general_code is not None:
            reported_codes.add(general_code)

    shortened = []
    for finding in findings:
        checks = tuple(check for check in finding.checks if check.cause not in reported_codes)
        shortened.append(msgspec.structs.replace(finding, checks=checks))
    return tuple(shortened)


def _cap_lost_ratios(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings with shares of the lost time that add up to at most 1.

    Several findings can explain the same wait, which then counts for the first of them. So the shares 0.8, 0.5 and 0.1
    become 0.8, 0.2 and 0.
    """
    capped = []
    remaining_ratio = 1.0
    for finding in findings:
        lost_ratio = min(finding.lost_ratio, remaining_ratio)
        capped.append(msgspec.structs.replace(finding, lost_ratio=lost_ratio))
        remaining_ratio -= lost_ratio
    return capped


def get_role(finding: Finding) -> Role:
    """Return whether a finding is an all-clear, a cause, or a note about the data."""
    return rule_for(finding.code).role


def is_cause(finding: Finding) -> bool:
    """Whether a finding names a problem of the operator or its clusters, as a warning or as critical.

    False for mere information, for a finding about missing data, and for a finding that refuses advice on settings.
    """
    is_problem = finding.severity is not Severity.INFO
    return is_problem and not finding.refuses and get_role(finding) is not Role.ABOUT_DATA


def _list_candidates(case: Case) -> tuple[Candidate, ...]:
    """Return the causes that the figures neither prove nor exclude, the likeliest first.

    Causes of equal weight are in the ``causal_order`` of their rules.
    """
    suspected = (rule.suspect(case) for rule in RULES)
    candidates = [candidate for candidate in suspected if candidate is not None]
    return tuple(sorted(candidates, key=lambda candidate: (-candidate.weight, rule_for(candidate.code).causal_order)))


def _select_supported(case: Case, candidates: tuple[Candidate, ...]) -> tuple[Candidate, ...]:
    """Return those of the possible causes that are worth listing in a report.

    If the figures show a delay, something must cause it, so all are returned. Otherwise a cause is returned if a figure
    points to it, or if a setting points to it and the operator may have much to do (`Case.may_be_loaded`).
    """
    if case.shows_delay:
        return candidates
    accepted = (Support.FIGURE, Support.SETTING) if case.may_be_loaded else (Support.FIGURE,)
    return tuple(candidate for candidate in candidates if candidate.support in accepted)


def _drop_refined(findings: Mapping[FindingCode, Finding]) -> list[Finding]:
    """Return the findings without each general finding whose special case was found too, and is at least as severe.

    For example, ``over-provisioned`` is a special case of ``healthy``, and replaces it.
    """
    replaced_codes = set()
    for finding in findings.values():
        general_code = rule_for(finding.code).refines
        if general_code is None or general_code not in findings:
            continue
        general = findings[general_code]
        is_at_least_as_severe = finding.severity.rank <= general.severity.rank  # rank 0 is the most severe
        if is_at_least_as_severe:
            replaced_codes.add(general.code)
    return [finding for finding in findings.values() if finding.code not in replaced_codes]


def _list_early_signs(findings: Iterable[Finding]) -> tuple[Candidate, ...]:
    """Return those findings from too little data that are causes or ``healthy``, as possible causes of the weight 1.

    They are in the order in which findings are ranked.
    """
    signs = (finding for finding in findings if is_cause(finding) or finding.code is FindingCode.HEALTHY)
    return tuple(
        Candidate(sign.code, 1.0, f"the few samples point to it: {sign.title}", ())
        for sign in sorted(signs, key=_rank_finding)
    )


def _make_undecided(
    case: Case, findings: Iterable[Finding], candidates: tuple[Candidate, ...], supported: tuple[Candidate, ...]
) -> Diagnosis:
    """Return a diagnosis that names no cause. It leads with ``insufficient-data``, which lists the possible causes.

    Of ``findings``, it keeps the information and the findings about missing data, but no cause and not ``healthy``.
    """
    non_causes = [finding for finding in findings if not is_cause(finding)]
    notes = [finding for finding in non_causes if finding.code is not FindingCode.HEALTHY]
    refusal = _add_timer_demand(case, insufficient_data.undecided(case, supported, candidates))
    return Diagnosis(case, (refusal, *sorted(notes, key=_rank_finding)), candidates, supported)


def _list_claim_and_rivals(
    claim: Finding, rivals: Iterable[Candidate], candidates: Iterable[Candidate]
) -> tuple[Candidate, ...]:
    """Return a doubtful finding and the causes that would refute it as possible causes, the likeliest first.

    The finding gets the weight 1 - `_SERIOUS_DOUBT`, so it comes after a `LIKELY` rival and before an `EVEN` one. If
    ``candidates`` has the same cause, the reason for it is taken from there; otherwise the reason is the finding's
    summary.
    """
    reasons = (candidate.reason for candidate in candidates if candidate.code == claim.code)
    reason = next(reasons, claim.summary.rstrip("."))
    claim_as_candidate = Candidate(claim.code, 1.0 - _SERIOUS_DOUBT, reason, ())
    return tuple(sorted((claim_as_candidate, *rivals), key=lambda candidate: -candidate.weight))


def _rank_finding(finding: Finding) -> tuple[int, int, float, str]:
    """Return the sort key of a finding: the most severe first, then by role, by most lost time, and by the alphabet."""
    return (finding.severity.rank, get_role(finding), -finding.lost_seconds, finding.code.value)


def choose_main_episode(diagnoses: Sequence[Diagnosis]) -> int:
    """Return the index of the main episode, which is the episode whose figures a report shows.

    Of the episodes that lead with a warning or worse and allow advice, it is the episode in which most time was lost.
    If there is no such episode, it is the episode in which the workers were busy for longest, because a burst shows
    more about the operator than a quiet hour. A start-up is then chosen only if all episodes are start-ups. Of episodes
    with equal busy time, such as none at all, the longest is chosen.
    """

    def weigh_episode(index: int) -> tuple[int, float, float]:
        diagnosis = diagnoses[index]
        case = diagnosis.case
        has_problem = diagnosis.primary.severity is not Severity.INFO and not diagnosis.refuses
        if has_problem:
            return (2, case.lost_seconds, 0.0)
        priority = 0 if case.episode.kind is EpisodeKind.STARTUP else 1
        return (priority, case.busy_seconds, case.signals.window.seconds)

    return max(range(len(diagnoses)), key=weigh_episode)
