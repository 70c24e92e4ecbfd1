"""The advice of one report: which of its episodes are the loads that `choose` gets, and what comes with its answer."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING

from msgspec.structs import replace

from advisor.advice.chooser import choose
from advisor.advice.explanation import API_SERVER_IS_LIMIT
from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.rulings import (
    has_queued_calmly,
    is_resync,
    is_short_of_something,
    keep_everything,
    lacks_capacity,
    loads_server_fully,
)
from advisor.advice.patches import Target, add_patches
from advisor.advice.resources import advise_memory_after_kill
from advisor.diagnosis import causes
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.model.advice import Advice, Prediction
from advisor.model.finding import Finding, Severity
from advisor.model.incident import Objective, Request
from advisor.model.inputs.placement import Placement
from advisor.model.inputs.policy import Policy
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind

if TYPE_CHECKING:
    from advisor.simulator.fitting.calibration import RandomSource
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MAX_ACTIONS = 6
_WORSE_FACTOR = 2.0
"""Another episode needs settings of its own if its keys or requests wait this many times as long as the first's."""


@dataclass(frozen=True, slots=True)
class Operator:
    """How the operator is deployed, its loads in a form that can be simulated, and the requests that it got."""

    args: tuple[str, ...]
    placement: Placement
    list_points: Callable[[Window], Iterable["OperatingPoint"]]  # those of an episode, the most precise first
    random: "RandomSource"
    requests: Sequence[Request] = ()


def plan_changes(
    diagnoses: Sequence[Diagnosis],
    verdict: Diagnosis,
    present: Present,
    operator: Operator,
    policy: Policy,
    objective: Objective,
) -> tuple[Advice, tuple[Prediction, ...]]:
    """Return the advice for the whole observation, and its predicted effects."""
    if present.overrules:
        return _advise_for_failure(verdict, present, operator, policy, objective), ()
    # What a setting can fix now comes before a worse load that is over.
    is_fixable = rule_for(present.findings[0].code).fixed_by is not None
    basis = _get_decisive_diagnosis(diagnoses, present.basis if is_fixable else verdict)
    loads = _list_loads(diagnoses, basis, operator, policy)
    target = Target(loads[0].settings, basis.case.signals.profile, operator.args, operator.placement)
    choice = choose(loads, target, objective, policy, operator.random)
    advice = replace(choice.advice, actions=(*_list_actions(present.findings), *choice.advice.actions))
    if not advice.changes_settings and _is_at_server_capacity(basis, operator, policy):
        advice = replace(advice, is_settled=True, next_limit=API_SERVER_IS_LIMIT)
    return advice, choice.predictions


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
        replace(finding, severity=Severity.INFO, next_steps=(), until=None) if finding in problems else finding
        for finding in findings
    )
    return (replace(first, title="Other settings would gain little"), *others)


def _advise_for_failure(
    verdict: Diagnosis, present: Present, operator: Operator, policy: Policy, objective: Objective
) -> Advice:
    """Return the advice for a failure that no setting helps, except for memory after a kill for it."""
    load = replace(make_load(verdict, policy), rulings=keep_everything("it would not help what is held up now"))
    target = Target(load.settings, verdict.case.signals.profile, operator.args, operator.placement)
    advice = choose([load], target, objective, policy, operator.random).advice
    if present.reason is not None and present.reason.kind is ReasonKind.OPERATOR_OOM_KILLED:
        limit, is_kuberay = load.settings.memory_limit_bytes.value, target.profile.is_kuberay
        advice = replace(advice, memory_bytes=advise_memory_after_kill(limit, policy, is_kuberay=is_kuberay))
    lasting = [finding for finding in present.findings if finding.until is None]
    return add_patches(replace(advice, actions=_list_actions(lasting)), target)


def _list_actions(findings: Sequence[Finding]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(step for finding in findings for step in finding.next_steps))[:_MAX_ACTIONS]


def _get_decisive_diagnosis(diagnoses: Sequence[Diagnosis], verdict: Diagnosis) -> Diagnosis:
    """Return the verdict's diagnosis, unless it needs no change of settings and that of another episode does."""
    if verdict.refuses or not rule_for(verdict.primary.code).yields_to_bottleneck:
        return verdict
    asking = [
        diagnosis
        for diagnosis in diagnoses
        if lacks_capacity(diagnosis) and diagnosis.case.episode.kind is EpisodeKind.LOAD
    ]
    if not asking and verdict.primary.severity is Severity.INFO and not is_short_of_something(verdict):
        asking = list(filter(has_queued_calmly, diagnoses))
    return max(asking, key=lambda diagnosis: diagnosis.case.lost_seconds, default=verdict)


def _list_loads(diagnoses: Sequence[Diagnosis], basis: Diagnosis, operator: Operator, policy: Policy) -> list[Load]:
    """Return the load of the basis, then those of the other episodes that had its settings and lacked capacity.

    A simulation takes most of a report's time. So the first load stands for the others, unless they waited much longer;
    of those, only the one whose requests lost most time is simulated too.
    """
    if not (is_short_of_something(basis) or has_queued_calmly(basis)):
        return [make_load(basis, policy, requests=operator.requests)]

    def reproduce(diagnosis: Diagnosis) -> Load:
        points = operator.list_points(diagnosis.case.episode.window)
        return make_load(diagnosis, policy, points=points, requests=operator.requests, random=operator.random)

    first = reproduce(basis)
    if not lacks_capacity(basis):
        return [first]
    start = basis.case.episode.window.start
    if any(diagnosis.case.episode.window.end == start and lacks_capacity(diagnosis) for diagnosis in diagnoses):
        first = replace(first, has_just_begun=False)  # the trouble is older than its last episode
    others = [
        (diagnosis, make_load(diagnosis, policy, requests=operator.requests))
        for diagnosis in diagnoses
        if diagnosis is not basis
        and lacks_capacity(diagnosis)
        and not is_resync(diagnosis)
        and diagnosis.case.signals.settings == basis.case.signals.settings
    ]
    helped = [(diagnosis, load) for diagnosis, load in others if load.rulings.concurrency.may_help]
    helped.sort(key=lambda pair: _sum_delay(pair[1]), reverse=True)
    loads = [first]
    if helped and _sum_delay(helped[0][1]) > _WORSE_FACTOR * _sum_delay(first):
        loads.append(reproduce(helped.pop(0)[0]))
    least_seconds = _WORSE_FACTOR * _get_longest_wait(first) if first.reproduction else 0.0
    return [*loads, *(load for _, load in helped if _get_longest_wait(load) > least_seconds)]


def _sum_delay(load: Load) -> float:
    """Return the operator delay of all of a load's requests in seconds; 0 if they were not seen."""
    return (load.delay_seconds or 0.0) * (load.request_count or 0)


def _get_longest_wait(load: Load) -> float:
    return max((queue.wait_seconds for queue in load.queues), default=0.0)


def _is_at_server_capacity(basis: Diagnosis, operator: Operator, policy: Policy) -> bool:
    """Whether a healthy API server is slow because the operator fully loads it."""
    case = basis.case
    is_limit = basis.primary.severity is not Severity.INFO and rule_for(basis.primary.code).is_about_capacity
    is_healthy = not causes.requests_refused(case, policy.refused_ratio) and not causes.calls_never_end(case)
    if not (is_limit and is_healthy and loads_server_fully(case)) or causes.limiter_bound(case):
        return False
    points = islice(operator.list_points(case.episode.window), 1)
    return causes.is_congested(case) or any(point.measured.queueing_seconds for point in points)
