"""Puts the findings of a whole observation in the order of a report: what holds now comes before what is over.

The observation is divided into episodes, which are stretches of time with one kind of load. Each episode has its own
diagnosis, and three of the diagnoses matter here:

- The verdict is the diagnosis of the main episode, whose figures the report shows. That is usually the episode in
  which most time was lost, and it may be long over.
- The last episode says which problems exist at the end of the data.
- The tail, which is the last minutes of the last episode, says which of those problems still show.

An ongoing incident, in which too many jobs wait too long, leads the report. Without one, the ongoing reasons usually
lead: failures that Kubernetes or the operator states in words. Then follow the findings that still hold, and last the
findings that are over. `judge_present` says when a finding comes before the reasons.

Suppose that 200 RayJobs filled the workers from 10:00 to 10:10, and a quota has refused the Pods of one RayCluster
since 10:40. At 11:00, the verdict is the episode of 10:00. But the report leads with the quota, as ongoing since 10:40,
and then lists ``workers-saturated`` as over since 10:10.
"""

import math
from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from advisor.diagnosis import probes
from advisor.diagnosis.candidates import Support
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import (
    Diagnosis,
    choose_main_episode,
    diagnose,
    drop_settled_checks,
    get_role,
    is_cause,
    rule_for,
)
from advisor.diagnosis.episode_findings import rate_episode
from advisor.diagnosis.incident_reasons import drop_operator_waits, end_operator_failures
from advisor.diagnosis.incidents import (
    ExplainedIncident,
    diagnose_with_reasons,
    explain_incidents,
    get_finding_code,
    make_stated_finding,
)
from advisor.diagnosis.rating import Grounds, rate
from advisor.diagnosis.rule import Role
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import capitalise, format_instant
from advisor.model.hint import Hint
from advisor.model.incident import Incident
from advisor.model.reason import Reason, ReasonKind, State
from advisor.model.start import MIN_USUAL_START_SECONDS

if TYPE_CHECKING:
    from advisor.delay.measure import Measure


@dataclass(frozen=True, slots=True)
class Present:
    """What a report says about the end of the data: its findings in order, and whether the first finding still holds.

    Attributes:
        findings: The findings of the report. Those that still hold come first.
        state: Since when the first finding has held, and whether it is over. None if neither the input nor a stated
            failure gives a time, and None if ``is_all_clear`` is set.
        basis: The diagnosis of the episode on which the first finding rests.
        reason: The failure that Kubernetes or the operator has stated, if the first finding reports such a failure.
        overrules: Whether the report must advise no change of settings, whatever the figures of its main episode
            suggest. That is so if a failure matters more than the load, and no setting helps against that failure. It
            is also so if the main episode's load was a loop. After a kill for lack of memory, a higher memory limit is
            advised all the same.
        is_all_clear: Whether the input is a log or pasted text that shows nothing wrong. The report then asks for no
            further figures.
        incidents: The incidents, each with its cause.
        reasons: All stated failures, in the order of the report.
        by_episode: The findings of each episode, rated by whether jobs were late in it.
    """

    findings: tuple[Finding, ...]
    state: State | None
    basis: Diagnosis
    reason: Reason | None = None
    overrules: bool = False
    is_all_clear: bool = False
    incidents: tuple[Incident, ...] = ()
    reasons: tuple[Reason, ...] = ()
    by_episode: tuple[tuple[Finding, ...], ...] = ()


def diagnose_observation(
    cases: Sequence[Case],
    tail: Case | None,
    reasons: Sequence[Reason],
    all_clear: str = "",
    *,
    remedy: str = "",
    hints: Sequence[Hint] = (),
    measure: "Measure | None" = None,
    incidents: Sequence[Incident] = (),
    recorded: Container[float] = (),
) -> tuple[list[Diagnosis], Diagnosis, Present]:
    """Diagnose each episode of an observation, give each incident its cause, and decide what the report leads with.

    Args:
        cases: The figures of each episode, in order of time. There must be at least one.
        tail: The figures of the last minutes; None if the last episode is short enough to stand for them.
        reasons: The failures that Kubernetes or the operator has stated.
        all_clear: For a log or pasted text, the title to use if it shows nothing wrong. Otherwise "".
        remedy: The instruction to give with that title, if the usual instructions do not fit.
        hints: What that text suggests without proof. The first takes the place of that title and instruction.
        measure: The operator delay; None if the input has no course over time.
        incidents: The times in which too many jobs waited too long, in order of time.
        recorded: The start times of those incidents that a service follows, and that only the service may end.

    Returns:
        The diagnosis of each episode, the diagnosis of the main episode, and what holds at the end of the data. Only
        the findings in the third are rated by whether jobs were late. The diagnoses keep the severities of their rules,
        because other settings can also shorten waits that meet the objective.
    """
    reasons = drop_operator_waits(reasons, () if measure is None else measure.late)
    diagnoses = [diagnose_with_reasons(case, reasons) for case in cases]
    explained_incidents, reasons = explain_incidents(incidents, diagnoses, reasons, measure, recorded)
    grounds = _make_grounds(cases[-1], explained_incidents, reasons, measure)

    rate_diagnosis = partial(rate_episode, measure=measure, incidents=explained_incidents, grounds=grounds)
    rated_diagnoses = [rate_diagnosis(diagnosis) for diagnosis in diagnoses]
    main_index = _choose_main_episode(diagnoses, explained_incidents)
    if measure is not None and not measure.delay.is_met:
        main_index = _prefer_episode_with_warning(main_index, rated_diagnoses)
    verdict = rated_diagnoses[main_index]

    # A release's low defaults alone do not make a pasted text a question about the operator's speed.
    has_suspicion = any(candidate.support is not Support.SETTING for candidate in verdict.supported)
    has_nothing_to_report = (
        not grounds.reasons and verdict.primary.code is FindingCode.INSUFFICIENT_DATA and not has_suspicion
    )
    has_ongoing_incident = bool(explained_incidents) and explained_incidents[-1].incident.until is None
    if all_clear and has_nothing_to_report:
        finding = _make_all_clear(all_clear, remedy, verdict.case)
        if hints:
            finding = _add_hint(finding, hints[0])
        present = Present((rate(finding, grounds),), None, verdict, is_all_clear=True)
    elif has_ongoing_incident:
        ongoing = explained_incidents[-1]
        present = _lead_with_incident(ongoing, rate_diagnosis(ongoing.diagnosis), grounds)
    else:
        last = rated_diagnoses[-1]
        rated_tail = last if tail is None else rate_diagnosis(diagnose(tail))
        present = judge_present(verdict, last, rated_tail, grounds)
        if _has_incident_of_loop(diagnoses[main_index], explained_incidents):
            # The figures call for more workers, but the work was a loop. They would only speed up the next loop.
            present = replace(present, overrules=True)
        present = _add_probe_risk(present, cases[-1], grounds)

    unrated_basis = next(diagnosis for diagnosis in diagnoses if diagnosis.case is present.basis.case)
    leading_reason_first = sorted(grounds.reasons, key=lambda reason: reason is not present.reason)
    completed = replace(
        present,
        findings=drop_settled_checks(present.findings),
        basis=unrated_basis,
        incidents=tuple(grounds.incidents),
        reasons=tuple(leading_reason_first),
        by_episode=tuple(diagnosis.findings for diagnosis in rated_diagnoses),
    )
    return diagnoses, diagnoses[main_index], completed


def _make_grounds(
    last_case: Case,
    explained_incidents: Sequence[ExplainedIncident],
    reasons: Sequence[Reason],
    measure: "Measure | None",
) -> Grounds:
    """Collect what is known about the whole observation, by which its findings are rated.

    Failures of the operator from which it has recovered are marked as over.
    """
    incidents = [explained.incident for explained in explained_incidents]
    # The episodes may begin only at the last rollout. The measure also has the incidents before that rollout, and a
    # failure of the operator may have ended with one of those.
    measured_incidents = () if measure is None else measure.find_incidents()
    return Grounds(
        delay=None if measure is None else measure.delay,
        incidents=incidents,
        reasons=end_operator_failures(reasons, (*incidents, *measured_incidents), last_case),
        last_episode_start=last_case.episode.window.start,
        end=math.inf if measure is None else measure.now,
    )


def _choose_main_episode(diagnoses: Sequence[Diagnosis], incidents: Sequence[ExplainedIncident]) -> int:
    """Return the index of the episode that the report's figures and advice are about.

    Of the episodes that explain an incident, it is the episode in which most time was lost. Without any incident,
    `choose_main_episode` decides. An incident that has harmed objects, such as by failing jobs, outranks any wait.

    While an incident lasts, only incidents with the same cause count. The ongoing incident may have just begun, so an
    earlier incident with that cause can show more. An incident with another cause would lead to the wrong advice.
    """
    if not incidents:
        return choose_main_episode(diagnoses)
    latest = incidents[-1].incident
    if latest.until is None:
        incidents = [explained for explained in incidents if explained.incident.cause is latest.cause]
    harmful = [explained for explained in incidents if explained.incident.harms]
    costliest = max(harmful or incidents, key=lambda explained: explained.diagnosis.case.lost_seconds)
    return next(index for index, diagnosis in enumerate(diagnoses) if diagnosis is costliest.diagnosis)


def _prefer_episode_with_warning(chosen_index: int, rated_diagnoses: Sequence[Diagnosis]) -> int:
    """Return the index of the first episode with a warning or worse, if the chosen episode has only information.

    This is for an observation that misses the objective, whose report must not look as if all was well. If the chosen
    episode has a warning itself, or no episode has one, ``chosen_index`` is returned.
    """
    if rated_diagnoses[chosen_index].primary.severity is not Severity.INFO:
        return chosen_index
    for index, diagnosis in enumerate(rated_diagnoses):
        if diagnosis.primary.severity is not Severity.INFO:
            return index
    return chosen_index


def _has_incident_of_loop(diagnosis: Diagnosis, incidents: Iterable[ExplainedIncident]) -> bool:
    """Whether an episode explains an incident whose cause is a loop, in which the operator repeats a step in vain."""
    reasons = (explained.reason for explained in incidents if explained.diagnosis is diagnosis)
    return any(reason is not None and reason.loops for reason in reasons)


def _make_all_clear(title: str, remedy: str, case: Case) -> Finding:
    """Return the finding for a log or pasted text that states no failure, and has no figure that points to a cause.

    Such input cannot prove that the operator is healthy. So the finding is ``insufficient-data``, as information, and
    says what to collect next. If ``remedy`` is given, it is the only instruction.
    """
    instructions: tuple[str, ...]
    if remedy:
        instructions = (remedy,)
    elif case.signals.profile.is_kuberay:
        instructions = (
            "if a Ray object is stuck, give `kubectl describe` of it and of its Pods",
            "if the operator is slow, run `kubectl kuberay-advisor analyze` while users wait",
        )
    else:
        instructions = ("if the operator is slow, give its metrics meanwhile: `kuberay-advisor analyze --scrape URL`",)
    return Finding(
        code=FindingCode.INSUFFICIENT_DATA,
        severity=Severity.INFO,
        confidence=Confidence.MEDIUM,
        title=title,
        summary="The input is too little to say whether the operator is fast enough.",
        evidence=(),
        next_steps=instructions,
        refuses=True,
    )


def _add_hint(all_clear: Finding, hint: Hint) -> Finding:
    """Return the finding of `_make_all_clear` in the words of a hint. It still names no cause, and allows no advice."""
    summary = f"{capitalise(hint.suggestion)}."
    return msgspec.structs.replace(
        all_clear, title=capitalise(hint.seen), summary=summary, next_steps=(hint.next_step,)
    )


def _lead_with_incident(ongoing: ExplainedIncident, rated_diagnosis: Diagnosis, grounds: Grounds) -> Present:
    """Return the findings of a report during an incident.

    The incident's cause comes first. Then follow the other stated failures that still last, except vague ones and usual
    waits for a node, and then the other findings of the incident's episode. Each finding code appears only once. If the
    cause is a stated failure or a kill loop, the result overrules the advice on settings (`Present.overrules`).
    """
    grounds = replace(grounds, incident=ongoing.incident)
    cause = rate(ongoing.finding, replace(grounds, explains_delay=True))

    specific_reasons = [reason for reason in _list_ongoing_problems(grounds.reasons) if not reason.is_vague]
    stated_findings = _make_stated_findings(specific_reasons, rated_diagnosis.findings, grounds)
    findings = [cause]
    findings += [finding for finding in stated_findings if finding.code is not cause.code]
    listed_codes = {finding.code for finding in findings}
    findings += [finding for finding in rated_diagnosis.findings if finding.code not in listed_codes]

    state = State(is_ongoing=True, since=format_instant(ongoing.incident.since), until=None)
    is_fault = ongoing.reason is not None or ongoing.incident.has_lasting_kills
    return Present(tuple(findings), state, rated_diagnosis, ongoing.reason, overrules=is_fault)


def _add_probe_risk(present: Present, last_case: Case, grounds: Grounds) -> Present:
    """Add the warning that the liveness probe is close to killing the operator. Only a present problem precedes it."""
    figures = next(filter(probes.is_at_risk, last_case.probes), None)
    if figures is None:
        return present
    warning = rate(probes.describe_risk(figures), grounds)
    if any(finding.code is warning.code and _is_unended_cause(finding) for finding in present.findings):
        return present
    first = present.findings[0]
    others = [finding for finding in present.findings if finding.code is not warning.code]
    if _is_unended_cause(first):
        return replace(present, findings=(first, warning, *others[1:]))
    state = State(is_ongoing=True, since=format_instant(last_case.whole.window.start), until=None)
    return Present((warning, *_drop_contradictions(others)), state, present.basis, overrules=present.overrules)


def _list_ongoing_problems(reasons: Iterable[Reason]) -> list[Reason]:
    """Return the stated failures that still last, without waits for a node that are no longer than usual."""
    return [reason for reason in reasons if reason.is_ongoing and not reason.is_usual]


def _drop_weak_reasons(reasons: Iterable[Reason]) -> list[Reason]:
    """Return the stated failures without those that must not displace a cause which the figures show.

    A failure is dropped if it is vague, as "the RayCluster is not ready" or an unrecognised error is. It is also
    dropped if a slow operator can itself cause it, which is so for a waiting autoscaler and for the client's rate
    limiter.
    """
    return [reason for reason in reasons if not (reason.is_vague or reason.kind.may_follow_from_load)]


def _list_errors_of_hot_object(verdict: Diagnosis, reasons: Iterable[Reason]) -> list[Reason]:
    """Return the repeated errors of the hot object that leads a diagnosis. Its many reconciles do not explain them."""
    if verdict.primary.code is not FindingCode.HOT_KEY:
        return []
    errors = (reason for reason in reasons if get_finding_code(reason) is not FindingCode.BOTTLENECK_ELSEWHERE)
    repeated = (error for error in errors if error.count >= verdict.case.thresholds.fewest_errors)
    return [error for error in repeated if any(name.endswith(f" {verdict.primary.subject}") for name in error.objects)]


def judge_present(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis, grounds: Grounds) -> Present:
    """Return the findings of a report without an ongoing incident, with what still holds before what is over.

    Stated failures that still last usually come first. Then follow the causes that the end of the data still shows, and
    then the other findings of the main episode, whose causes are marked as over.

    A usual wait for a node is no failure. If a cause still holds, failures that are vague, or that a slow operator can
    itself cause, are left out. A problem that still holds stays first if more objects queued for a worker than the
    first failure holds up, unless the operator itself fails. Input without a course over time is judged by
    `_judge_without_times`.

    Args:
        verdict: The diagnosis of the main episode, which is usually the episode that lost most time.
        last: The diagnosis of the last episode.
        tail: The diagnosis of the last minutes, which shows whether the findings of the last episode still hold.
        grounds: What is known about the whole observation, with its stated failures in the order of a report.
    """
    if verdict.case.scrapes is None:
        return _judge_without_times(verdict, grounds)
    lasting_causes = _find_lasting_causes(verdict, last, tail)
    findings = _put_lasting_first(verdict, lasting_causes, grounds)
    ongoing_reasons = _list_ongoing_problems(grounds.reasons)
    if any(is_cause(finding) for finding in lasting_causes):
        ongoing_reasons = _drop_weak_reasons(ongoing_reasons)
    if ongoing_reasons:
        return _add_reasons(verdict, last, findings, ongoing_reasons, grounds)

    first_finding = findings[0]
    is_from_last_episode = any(first_finding is finding for finding in lasting_causes)
    basis = last if is_from_last_episode else verdict
    # A cause that still holds is dated by the last episode, even if its figures are those of the main episode.
    dating_episode = last if _is_unended_cause(first_finding) else basis
    state = _make_state(first_finding, dating_episode.case, verdict.case, grounds.reasons)

    # If the first finding is about stuck objects and still holds, the stuck RayClusters can matter more than the
    # operator's settings. That takes at least one, and at least as many as keys queued for a worker at the peak of the
    # main episode.
    is_still_stuck = first_finding.until is None and rule_for(first_finding.code).is_about_stuck_objects
    stuck_count = last.case.signals.demand.stuck_clusters.or_else(0.0)
    overrules = is_still_stuck and stuck_count >= max(1.0, verdict.case.waiting_peak)
    return Present(findings, state, basis, overrules=overrules)


def _make_state(finding: Finding, finding_case: Case, main_case: Case, reasons: Iterable[Reason]) -> State:
    """Return since when a report's first finding has held, and when it ended if it is over.

    A problem began with its incident, or else at the time that `_find_start` gives for the episode of
    ``finding_case``. A finding that is no problem, such as ``healthy``, holds since the start of the observation. If
    the finding is not over, an ongoing stated failure can move the start back, if the finding's rule names its kind in
    ``dated_by``.
    """
    is_problem = is_cause(finding) or finding.incident_since is not None
    if is_problem:
        since = format_instant(finding.incident_since or _find_start(finding, finding_case))
    else:
        since = format_instant(main_case.whole.window.start)
    if finding.until is not None:
        return State(is_ongoing=False, since=since, until=format_instant(finding.until))

    dating_kind = rule_for(finding.code).dated_by
    for reason in reasons:
        if reason.is_ongoing and reason.kind is dating_kind:
            since = min(since, reason.first_seen)
    return State(is_ongoing=True, since=since, until=None)


def _find_start(finding: Finding, case: Case) -> float:
    """Return when a problem began: by its own time, or else by its counters, or else with its episode."""
    find_onset = rule_for(finding.code).find_onset
    onset = None if find_onset is None else find_onset(case)
    return finding.since or onset or case.episode.window.start


def _judge_without_times(verdict: Diagnosis, grounds: Grounds) -> Present:
    """Return the findings of a report for input without a course over time, such as pasted text or a facts file.

    Stated failures that still last come first, unless a problem in the figures holds up more objects (`_add_reasons`).
    If the figures show a cause or a delay, a failure is passed over if it is vague, or if a slow operator can itself
    cause it. A failure that is over comes first only if no failure lasts, and the figures show neither a cause nor a
    delay. Only the first such failure becomes a finding.
    """
    reasons = grounds.reasons
    has_problem_in_figures = any(is_cause(finding) for finding in verdict.findings) or verdict.case.shows_delay
    ongoing_reasons = [reason for reason in reasons if reason.is_ongoing]
    if has_problem_in_figures:
        ongoing_reasons = _drop_weak_reasons(ongoing_reasons) or _list_errors_of_hot_object(verdict, ongoing_reasons)

    if ongoing_reasons:
        findings = list(verdict.findings)
        if any(reason.kind is ReasonKind.LEASE_LOST for reason in ongoing_reasons):
            # The finding `not-leader` comes from the same log lines as the stated loss of the lease. It would repeat
            # that failure, and claim that the operator keeps losing the lease, which one loss does not show.
            findings = [finding for finding in findings if finding.code is not FindingCode.NOT_LEADER]
        return _add_reasons(verdict, verdict, findings, ongoing_reasons, grounds)
    if has_problem_in_figures or not reasons:
        return Present(verdict.findings, _make_state_from_log(verdict.primary), verdict)

    past_reason = reasons[0]
    present = _add_reasons(verdict, verdict, verdict.findings, [past_reason], grounds)
    return replace(present, state=State(is_ongoing=False, since=past_reason.first_seen, until=past_reason.last_seen))


def _make_state_from_log(finding: Finding) -> State | None:
    """Return since when a finding has held and whether it is over, by the times that a log gave the finding.

    Return None if the finding has no start time, as with a facts file.
    """
    if finding.since is None:
        return None
    until = None if finding.until is None else format_instant(finding.until)
    return State(is_ongoing=until is None, since=format_instant(finding.since), until=until)


def _find_lasting_causes(verdict: Diagnosis, last: Diagnosis, tail: Diagnosis) -> list[Finding]:
    """Return the problems of the last episode that still hold at the end of the data.

    A problem holds if it has not ended with an incident, and the last minutes (``tail``) still show it. If those
    minutes have too little data or leave the cause open, the whole last episode stands for them.

    There are two exceptions. A finding that lists unready RayClusters does not hold if it is known that none is stuck.
    And if the last episode is shorter than `MIN_USUAL_START_SECONDS`, and no RayCluster is known to be stuck, a problem
    holds only if the main episode (``verdict``) has it too.
    """
    latest = last if tail.refuses else tail
    codes = {finding.code for finding in latest.findings if is_cause(finding)}

    # A finding that lists unready RayClusters is over once no RayCluster is stuck.
    stuck_clusters = last.case.signals.demand.stuck_clusters
    if stuck_clusters.value == 0.0:
        codes = {code for code in codes if not rule_for(code).lists_unready_clusters}

    # If the data ends less than a minute after a load, the last episode shows only how the last RayClusters of that
    # load start. That is no new problem, so only causes that the main episode has too can last, unless a RayCluster is
    # known to be stuck.
    is_last_episode_short = last.case.episode.window.seconds < MIN_USUAL_START_SECONDS
    if is_last_episode_short and not stuck_clusters.at_least(1.0):
        codes &= {finding.code for finding in verdict.findings}
    return [finding for finding in last.findings if _is_unended_cause(finding) and finding.code in codes]


def _is_unended_cause(finding: Finding) -> bool:
    """Whether a finding names a problem, and has not been given an end, such as the end of its incident."""
    return is_cause(finding) and finding.until is None


def _put_lasting_first(verdict: Diagnosis, lasting_causes: Sequence[Finding], grounds: Grounds) -> tuple[Finding, ...]:
    """Return the causes that still hold, followed by the other findings of the main episode, ``verdict``.

    A cause of the main episode that no longer holds is marked as over at the end of that episode. A cause that both
    episodes have appears once, as the main episode's finding, unless it lists unready RayClusters. If any cause still
    holds, all-clears and refusals of advice are dropped.
    """
    main_causes = {finding.code: finding for finding in verdict.findings if _is_unended_cause(finding)}
    lasting_by_code = {finding.code: finding for finding in lasting_causes}

    # If both episodes have a cause, show the main episode's finding, because the advice follows from its figures. But a
    # list of unready RayClusters has to name those that wait now, so that finding comes from the last episode.
    current = []
    for code, main_cause in main_causes.items():
        if code in lasting_by_code:
            current.append(lasting_by_code[code] if rule_for(code).lists_unready_clusters else main_cause)
    current += [finding for finding in lasting_causes if finding.code not in main_causes]

    ended_grounds = replace(grounds, gone_by=verdict.case.episode.window.end)
    others = []
    for finding in verdict.findings:
        if finding.code not in lasting_by_code:
            others.append(rate(finding, ended_grounds) if _is_unended_cause(finding) else finding)

    if not current:
        return tuple(others)
    return (*current, *_drop_contradictions(others))


def _drop_contradictions(findings: Iterable[Finding]) -> list[Finding]:
    """Return findings that will follow a present problem in a report, without anything that would contradict it.

    All-clears and refusals of advice are dropped. A finding that is over loses its checks, because they answer for an
    earlier time: a check may say that no reconcile failed, right below the news that reconciles fail now.
    """
    kept = []
    for finding in findings:
        if get_role(finding) is Role.ALL_CLEAR or finding.refuses:
            continue
        is_over = finding.until is not None
        kept.append(msgspec.structs.replace(finding, checks=()) if is_over else finding)
    return kept


def _make_stated_findings(
    reasons: Sequence[Reason], computed_findings: Sequence[Finding], grounds: Grounds
) -> list[Finding]:
    """Return the rated findings for some stated failures, one for each finding code that the failures have.

    If several failures have the same code, the finding has the words of the first and the severity of the worst. It
    takes its evidence from the finding with that code in ``computed_findings``, which the figures gave, unless that
    finding is over.
    """
    computed_by_code = {finding.code: finding for finding in computed_findings}
    reasons_by_code: dict[FindingCode, list[Reason]] = {}
    for reason in reasons:
        reasons_by_code.setdefault(get_finding_code(reason), []).append(reason)

    findings = []
    for code, reasons_of_code in reasons_by_code.items():
        finding = make_stated_finding(reasons_of_code[0], computed_by_code.get(code))
        findings.append(rate(finding, replace(grounds, stated=reasons_of_code)))
    return findings


def _add_reasons(
    verdict: Diagnosis,
    last: Diagnosis,
    computed_findings: Sequence[Finding],
    reasons: Sequence[Reason],
    grounds: Grounds,
) -> Present:
    """Return the findings of a report that has stated failures, which usually come before the findings from figures.

    A problem from the figures stays first only if it still holds, and more objects queued for a worker in the last
    episode than the first failure holds up. For example, 200 queued RayJobs come before one RayCluster with a wrong
    image. A failure of the operator itself always comes first. ``reasons`` must not be empty. A finding from figures is
    left out if a failure has the same code, and only the first of the others can stay first.

    If a failure comes first, it overrules the advice on settings. It does not if another cause still holds, or if more
    objects queued in the main episode than the failure holds up. But a failure of the operator itself always overrules,
    and so does any failure if the main episode allows no advice.
    """
    first_reason = reasons[0]
    stated_findings = _make_stated_findings(reasons, computed_findings, grounds)
    stated_codes = {finding.code for finding in stated_findings}
    others = [finding for finding in computed_findings if finding.code not in stated_codes]

    if others and _can_precede_reason(others[0], first_reason, verdict, last):
        leading = others[0]
        since = format_instant(_find_start(leading, last.case))
        basis = last if leading in last.findings else verdict
        return Present((leading, *stated_findings, *others[1:]), State(is_ongoing=True, since=since, until=None), basis)

    others = _drop_contradictions(others)
    if first_reason.is_operator:
        # An operator that fails has no proper metrics, so notes about missing data would only distract.
        others = [finding for finding in others if get_role(finding) is not Role.ABOUT_DATA]

    # The failure rules out advice on settings, unless another cause still holds, or more objects queued in the main
    # episode than the failure holds up. A failure of the operator itself, or a main episode that allows no advice,
    # rules it out in any case.
    has_other_problem = any(map(_is_unended_cause, others))
    had_larger_backlog = verdict.case.waiting_peak > first_reason.object_count
    may_need_other_settings = has_other_problem or had_larger_backlog
    overrules = first_reason.is_operator or verdict.refuses or not may_need_other_settings
    state = State(is_ongoing=True, since=first_reason.first_seen, until=None)
    return Present((*stated_findings, *others), state, verdict, first_reason, overrules)


def _can_precede_reason(finding: Finding, reason: Reason, verdict: Diagnosis, last: Diagnosis) -> bool:
    """Whether a finding from figures is a lasting problem that holds up more objects than a stated failure does.

    The number of objects that the finding holds up is the peak backlog of the last episode: the most keys of one
    controller that waited for a worker at the same time. A delay whose cause is undecided counts as a problem too.
    False if the failure is one of the operator itself. A problem of calls that time out always precedes the objects
    whose dashboard is unreachable: it is the same fault, and the finding also says what that costs the others.
    """
    if reason.is_operator or finding.until is not None:
        return False
    if finding.has_timeouts and reason.kind is ReasonKind.DASHBOARD_UNREACHABLE and is_cause(finding):
        return True
    is_problem = is_cause(finding) or verdict.is_undecided
    return is_problem and last.case.waiting_peak > reason.object_count
