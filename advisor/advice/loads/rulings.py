"""What the findings of an episode say about a higher value of each setting.

This is the only place where findings call for a setting or forbid it. The search then chooses within these rulings.
"""

import dataclasses
import enum

import msgspec

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.rule import Resource, Role, Rule
from advisor.knowledge.versions import lookup
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import MIN_FULL_WRITES_PER_SECOND, Policy
from advisor.model.signals import EpisodeKind

_MIN_QUEUED_SECONDS = 30.0
"""Total queue wait of RayClusters below which no burst can have lost seconds: that of ten requests of 3 s."""
_QUEUED_MEAN_SECONDS, _QUEUED_PEAK_SECONDS = 0.1, 1.0
"""Waits of a burst that meets the objective: a tenth of those that are worth a warning, and a fifth."""


class Effect(enum.StrEnum):
    """What a higher value of a setting would do for a load."""

    NEEDED = "needed"  # a finding shows that the setting is short
    POSSIBLE = "possible"  # it may be short once others are higher
    USELESS = "useless"  # this load gains nothing, but it may rise for another
    HARMFUL = "harmful"  # it must not rise, for any load
    UNKNOWN = "unknown"  # the data allows no advice


class Ruling(msgspec.Struct, frozen=True, omit_defaults=True):
    """The effect of more of one setting, and why it is needed or else why it stays."""

    effect: Effect
    reason: str
    lower_value: float | None = None  # where the findings call for less
    is_for_memory: bool = False  # whether the harm ends with a higher memory limit
    is_untried: bool = False  # whether busy workers wait for slow writes, and only a step can show what more would do

    @property
    def may_help(self) -> bool:
        """Whether the load may gain from a higher value."""
        return self.effect in (Effect.NEEDED, Effect.POSSIBLE)


class Rulings(msgspec.Struct, frozen=True, kw_only=True):
    """A ruling for each setting; burst follows QPS."""

    concurrency: Ruling
    qps: Ruling
    cpu_cores: Ruling
    memory_bytes: Ruling = Ruling(Effect.POSSIBLE, "")  # its use decides

    def get(self, name: str) -> Ruling:
        """Return a ruling by the name of its setting."""
        ruling: Ruling = getattr(self, name)
        return ruling


def read_rulings(diagnosis: Diagnosis, policy: Policy, *, is_simulated: bool) -> Rulings:
    """Return the rulings of an episode.

    A simulation has the API server's queue and the resyncs. So if the episode ``is_simulated``, the search finds out
    by itself what these leave room for.
    """
    case = diagnosis.case
    if _has_no_cause(diagnosis) and not lacks_capacity(diagnosis):
        return Rulings(
            concurrency=_refuse(diagnosis, "concurrency"),
            qps=_refuse(diagnosis, "limiter"),
            cpu_cores=_refuse(diagnosis, "cpu"),
            memory_bytes=_refuse(diagnosis, "memory"),
        )
    rulings = Rulings(
        concurrency=_rule_on_workers(diagnosis, policy, is_simulated=is_simulated),
        qps=_rule_on_qps(diagnosis, policy),
        cpu_cores=_rule_on_cpu(diagnosis),
    )
    if is_simulated or not (is_resync(diagnosis) or _is_harmless(case)):
        return rulings
    reason = rule_for(FindingCode.RESYNC_LOAD).keep_workers if is_resync(diagnosis) else "nothing waits for long"
    needless = {
        name: Ruling(Effect.USELESS, reason)
        for name in ("concurrency", "qps", "cpu_cores")
        if rulings.get(name).effect is Effect.NEEDED
    }
    return msgspec.structs.replace(rulings, **needless)


def keep_everything(reason: str) -> Rulings:
    """Return the rulings for a time in which no setting would help."""
    ruling = Ruling(Effect.USELESS, reason)
    return Rulings(concurrency=ruling, qps=ruling, cpu_cores=ruling)


def lacks_capacity(diagnosis: Diagnosis) -> bool:
    """Whether higher settings fix the first finding, or each of the causes that the data leaves open."""
    case = diagnosis.case
    if diagnosis.is_undecided:
        # Stated figures may be from different times, so they have to prove a cause. Samples show the backlog itself.
        waits = case.scrapes is not None and case.backlogged and case.harm is not Severity.INFO
        return waits and all(_can_be_overcome(rule_for(cause.code), case) for cause in diagnosis.open_causes)
    rule = rule_for(diagnosis.primary.code)
    is_problem = diagnosis.primary.severity is not Severity.INFO and not diagnosis.refuses
    return is_problem and (rule.is_bottleneck or rule.is_latency(case))


def has_queued_calmly(diagnosis: Diagnosis) -> bool:
    """Whether requests queued in an episode without any warning.

    A request passes the queues several times, so waits that are too short for a finding can add up to seconds. Only a
    simulation shows whether other settings would save these.
    """
    clusters = diagnosis.case.signals.controller("raycluster")
    is_calm_load = is_calm(diagnosis) and not is_resync(diagnosis)
    if clusters is None or not is_calm_load or diagnosis.case.scrapes is None:
        return False
    is_long = clusters.queue_wait_seconds_mean.at_least(_QUEUED_MEAN_SECONDS)
    is_long |= clusters.oldest_wait_seconds_peak.at_least(_QUEUED_PEAK_SECONDS)
    return is_long and clusters.waiting_key_seconds.at_least(_MIN_QUEUED_SECONDS)


def is_short_of_something(diagnosis: Diagnosis) -> bool:
    """Whether any finding calls for a higher setting."""
    if _has_no_cause(diagnosis):
        return lacks_capacity(diagnosis)
    return lacks_capacity(diagnosis) or _limiter_binds(diagnosis) or bool(causes.cpu_bound(diagnosis.case))


def has_queued(diagnosis: Diagnosis) -> bool:
    """Whether higher settings may have saved time in an episode."""
    return is_short_of_something(diagnosis) or has_queued_calmly(diagnosis)


def is_resync(diagnosis: Diagnosis) -> bool:
    """Whether an episode is a start or a resync, which settings are not sized for."""
    is_named = any(finding.code is FindingCode.RESYNC_LOAD for finding in diagnosis.findings)
    return diagnosis.case.scrapes is not None and (is_named or diagnosis.case.episode.kind is EpisodeKind.STARTUP)


def set_resync_aside(diagnosis: Diagnosis) -> Diagnosis:
    """Return a diagnosis by its other findings, for a resync behind which requests were late."""
    of_resync = (FindingCode.RESYNC_LOAD, FindingCode.PRIORITY_STARVATION)
    others = tuple(finding for finding in diagnosis.findings if finding.code not in of_resync)
    return dataclasses.replace(diagnosis, findings=others or diagnosis.findings)


def allow_workers_beside_hot_key(rulings: Rulings, diagnosis: Diagnosis) -> Rulings:
    """Leave the workers to a simulation if other objects queued while one large object took the time."""
    is_beside = diagnosis.primary.code is FindingCode.HOT_KEY and diagnosis.case.backlogged
    if not is_beside or rulings.concurrency.effect is not Effect.USELESS:
        return rulings
    return msgspec.structs.replace(rulings, concurrency=Ruling(Effect.POSSIBLE, rulings.concurrency.reason))


def allow_workers_for_backlog(rulings: Rulings, diagnosis: Diagnosis) -> Rulings:
    """Allow more workers for full ones if the first finding only says what they are busy with.

    An object that loops holds one worker, and further workers let the others pass. Slow writes are worth a step even
    before any key queues behind them, unless the API server is proven to be full.
    """
    if _deserves_step(diagnosis) and not rulings.concurrency.may_help:
        workers = msgspec.structs.replace(rulings.concurrency, is_untried=True)
        return msgspec.structs.replace(rulings, concurrency=workers)
    return allow_workers_beside_hot_key(rulings, diagnosis)


def is_users_work(diagnosis: Diagnosis) -> bool:
    """Whether an episode is neither quiet, nor a start or a resync."""
    return diagnosis.case.episode.kind is EpisodeKind.LOAD and not is_resync(diagnosis)


def loads_server_fully(case: Case) -> bool:
    """Whether the operator writes enough to fill an API server."""
    return case.signals.client.write_requests_per_second.at_least(MIN_FULL_WRITES_PER_SECOND)


def _has_no_cause(diagnosis: Diagnosis) -> bool:
    return diagnosis.refuses or diagnosis.primary.code is FindingCode.INSUFFICIENT_DATA


def is_calm(diagnosis: Diagnosis) -> bool:
    """Whether the first finding is neither a problem, nor about anything but the operator's capacity."""
    rule = rule_for(diagnosis.primary.code)
    return diagnosis.primary.severity is Severity.INFO and (rule.role is Role.ALL_CLEAR or rule.is_bottleneck)


def _can_be_overcome(rule: Rule, case: Case) -> bool:
    """Whether more workers help under a possible cause; behind a limiter only if QPS can rise with them."""
    if rule.fixed_by == "limiter":
        return case.signals.settings.qps.known
    return rule.is_bottleneck or rule.is_latency(case)


def _refuse(diagnosis: Diagnosis, resource: Resource) -> Ruling:
    """Rule without a cause: a setting can stay if none of the possible causes depends on it."""
    if diagnosis.is_undecided and all(rule_for(cause.code).fixed_by != resource for cause in diagnosis.open_causes):
        return Ruling(Effect.USELESS, "another value would fix none of the possible causes")
    return Ruling(Effect.UNKNOWN, diagnosis.primary.summary)


def _is_harmless(case: Case) -> bool:
    """Whether a reached limit delays nobody: waits are short, and nothing is created."""
    is_passive = case.signals.client.post_requests_per_second.value == 0.0
    return case.scrapes is not None and case.waiting_is_short and is_passive


def _rule_on_workers(diagnosis: Diagnosis, policy: Policy, *, is_simulated: bool) -> Ruling:
    case, primary = diagnosis.case, diagnosis.primary
    rule, harm = rule_for(primary.code), _find_harm(diagnosis)
    if rule.lower_workers is not None:
        advice = rule.lower_workers(case, case.signals.settings.concurrency.value, policy)
        ruling = harm or Ruling(Effect.POSSIBLE if is_calm(diagnosis) else Effect.USELESS, "")
        lower_value = advice.value if advice.direction is Direction.LOWER else None
        return msgspec.structs.replace(ruling, reason=advice.reason, lower_value=lower_value)
    if not lacks_capacity(diagnosis):
        reason = rule.keep_workers or primary.summary
        ruling = harm or Ruling(Effect.POSSIBLE if is_calm(diagnosis) else Effect.USELESS, "")
        return msgspec.structs.replace(ruling, reason=reason)
    if (futility := _find_futility(diagnosis)) is not None:
        return Ruling(Effect.USELESS, futility)
    if harm is not None:
        return harm
    if causes.is_congested(case) and not is_simulated:
        reason = "API requests already queue at the API server; more reconcile workers would queue there as well"
        return Ruling(Effect.HARMFUL if loads_server_fully(case) else Effect.USELESS, reason)
    if rule.fixed_by in ("limiter", "cpu"):
        return Ruling(Effect.POSSIBLE, rule.keep_workers)
    return Ruling(Effect.NEEDED, "all reconcile workers are busy")


def _find_harm(diagnosis: Diagnosis) -> Ruling | None:
    """Return the ruling of the first finding that forbids more workers; None if none does."""
    case = diagnosis.case
    for finding in diagnosis.findings:
        rule = rule_for(finding.code)
        if finding.severity is Severity.INFO or not rule.forbids_more_workers or rule.is_latency(case):
            continue
        # A server that is slow for a reason of its own says nothing about the loads of other days.
        is_full = causes.server_sheds_load(case) or (causes.is_congested(case) and loads_server_fully(case))
        effect = Effect.USELESS if rule.is_about_capacity and not is_full else Effect.HARMFUL
        return Ruling(
            effect,
            rule.keep_workers or finding.summary,
            is_for_memory=rule.fixed_by == "memory",
            is_untried=finding is diagnosis.primary and case.backlogged and _deserves_step(diagnosis),
        )
    return None


def _deserves_step(diagnosis: Diagnosis) -> bool:
    """Whether the workers wait for slow writes, and only a step can show whether more of them would overlap."""
    case = diagnosis.case
    is_proven_full = causes.server_sheds_load(case) or case.has_fairness_queue
    is_slow = diagnosis.primary.code is FindingCode.API_SERVER_SLOW
    return is_slow and not is_proven_full and _find_futility(diagnosis) is None


def _find_futility(diagnosis: Diagnosis) -> str | None:
    """Return why more workers would not help even with more QPS and CPU; None if they would."""
    case = diagnosis.case
    stuck = max((causes.count_stuck_workers(case, controller) for controller in case.served), default=0.0)
    if stuck >= 1.0:
        return f"reconciles that never end block {stuck:.0f} of the reconcile workers; more would be blocked as well"
    if causes.calls_never_end(case):
        return "calls to others time out; more reconcile workers would wait for them as well"
    for controller in case.signals.controllers:
        if causes.levelled_off(controller, case.thresholds):
            return f"by the measured points {controller.controller} gets no more done with more reconcile workers"
    # Workers are reported as short only without these two, but QPS and CPU also with them.
    if rule_for(diagnosis.primary.code).fixed_by in ("limiter", "cpu"):
        if causes.retries_dominate(case):
            return "much of the work is retries; more reconcile workers would only fail faster"
        if causes.one_key_decides(case):
            return "one object takes the time, and it is never reconciled twice at the same time"
    return None


def _rule_on_qps(diagnosis: Diagnosis, policy: Policy) -> Ruling:
    case = diagnosis.case
    settings, client = case.signals.settings, case.signals.client
    if settings.limiter_off:
        return Ruling(
            Effect.USELESS, "the client limiter is off; the API server's own priority and fairness is the limit"
        )
    if causes.requests_refused(case, policy.refused_ratio):
        refused = f"{client.too_many_requests_ratio.or_else(0.0):.1%} of the API requests are answered with 429"
        return Ruling(Effect.HARMFUL, f"{refused} already, so the server would refuse further ones too")
    if causes.writes_mostly_fail(case):
        return Ruling(Effect.USELESS, "the API requests are retries of failing writes, which would only fail faster")
    if _limiter_binds(diagnosis):
        return Ruling(Effect.NEEDED, "the client limiter takes the time")
    if client.limiter_wait_seconds_mean.known:
        return Ruling(Effect.POSSIBLE, "API requests do not wait in the client limiter")
    version = lookup(settings.version)
    lacks_series = version is not None and not version.has_client_histograms
    unknown = "this release does not expose its wait" if lacks_series else "the data lacks its wait"
    return Ruling(
        Effect.POSSIBLE, f"nothing shows that the client limiter is the limit; {unknown}, so this is inferred"
    )


def _limiter_binds(diagnosis: Diagnosis) -> bool:
    return any(
        rule_for(finding.code).fixed_by == "limiter" and finding.severity is not Severity.INFO
        for finding in diagnosis.findings
    )


def _rule_on_cpu(diagnosis: Diagnosis) -> Ruling:
    process = diagnosis.case.signals.process
    limit, used, throttled = process.cpu_limit_cores.value, process.cpu_cores.value, process.cpu_throttled_ratio.value
    if used is None:
        return Ruling(Effect.USELESS, "CPU use is not known" if limit else "no CPU limit is known")
    if not limit:
        # A container without a limit is never throttled.
        has_none = limit is not None or throttled == 0.0
        return Ruling(Effect.USELESS if has_none else Effect.POSSIBLE, "no CPU limit is known")
    if not causes.cpu_bound(diagnosis.case):
        return Ruling(Effect.POSSIBLE, "CPU is not the limit")
    if throttled is None:
        return Ruling(Effect.NEEDED, f"{used / limit:.0%} of the limit is in use")
    return Ruling(Effect.NEEDED, f"{throttled:.0%} of the CPU periods are throttled")


def may_fill_server(diagnosis: Diagnosis, policy: Policy) -> bool:
    """Whether the operator lacks capacity while it writes enough to fill a healthy API server."""
    case, primary = diagnosis.case, diagnosis.primary
    is_limit = primary.severity is not Severity.INFO and rule_for(primary.code).is_about_capacity
    is_healthy = not causes.requests_refused(case, policy.refused_ratio) and not causes.calls_never_end(case)
    return is_limit and is_healthy and loads_server_fully(case) and not causes.limiter_bound(case)
