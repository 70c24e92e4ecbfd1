"""Translates the findings of an episode into a *ruling* on each setting: what would a higher value do?

An *episode* is a period with one kind of work, such as a burst, and its diagnosis has its findings in order of
importance. This module decides which settings these findings call for or forbid, and `read_rulings` has the rules. The
search then chooses values within these rulings.

Suppose that the first finding of a burst is that API requests wait in the client limiter. The operator uses 0.2 cores
of a limit of 1 core. More QPS is then `NEEDED`. More workers and more CPU are `POSSIBLE`: they gain nothing by
themselves, but may become the limit once QPS is higher. If the API server also answers `policy.refused_ratio` or more
of the API requests with 429, more QPS is `HARMFUL` instead, because the server would refuse the further API requests
too.
"""

import dataclasses
import enum
from typing import Final

import msgspec

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.rule import Role, Rule
from advisor.knowledge.versions import lookup
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import MIN_FULL_WRITES_PER_SECOND, Policy
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.signals import EpisodeKind

_MIN_TOTAL_WAIT_SECONDS: Final = 30.0
"""A period without a warning counts as having queued only if its RayClusters waited at least this long in total. With
less, no burst can have lost whole seconds. The mean wait must also reach `_MIN_MEAN_WAIT_SECONDS`, or the longest wait
`_MIN_PEAK_WAIT_SECONDS`. `has_queued_without_warning` has the further conditions."""
_MIN_MEAN_WAIT_SECONDS: Final = 0.1
"""A period without a warning counts as having queued if the mean queue wait of its RayClusters reaches this time,
provided that they also waited `_MIN_TOTAL_WAIT_SECONDS` in total. This limit is far below the mean wait that gets a
warning. The period must be calm (`is_calm`), come from samples, and be neither the operator's start nor a resync."""
_MIN_PEAK_WAIT_SECONDS: Final = 1.0
"""A period without a warning counts as having queued if the longest queue wait of a RayCluster reaches this time,
however short the mean wait is. The RayClusters must still have waited `_MIN_TOTAL_WAIT_SECONDS` in total. This limit is
far below the longest wait that gets a warning. The period must be calm (`is_calm`), come from samples, and be neither
the operator's start nor a resync."""


class Effect(enum.StrEnum):
    """What a higher value of a setting would do for a load."""

    # A finding shows that the setting is too low. For the CPU limit, the figures are enough (`causes.is_cpu_bound`).
    NEEDED = "needed"
    POSSIBLE = "possible"  # nothing shows that the setting is too low, but it may be once other settings are higher
    USELESS = "useless"  # this load would gain nothing, but the setting may still be raised for another load
    # No load may raise the setting above the value with which this load ran. A present value that is already higher is
    # not lowered for that. `limit_finding.py` says how long such a ruling holds.
    HARMFUL = "harmful"
    UNKNOWN = "unknown"  # the data allows no advice on the setting


class Ruling(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a higher value of one setting would do for a load, with the reason that is shown to the user."""

    effect: Effect
    reason: str  # why a higher value is needed, or else why the setting stays
    # The workers to come down to, if the first finding calls for fewer because of memory, contention or unused workers;
    # otherwise None. The value is only a proposal: one for unused workers needs all kept loads to have a value too.
    lower_value: float | None = None
    is_for_memory: bool = False  # whether more workers are harmful only until the memory limit is raised
    # Whether the first finding is a slow API server that is not proven to be full, so that only trying more workers can
    # show whether these would help (`_is_worth_trying_workers`). Objects must have waited for a worker, except in the
    # load of the present backlog. For the CPU limit: whether it is unknown and has never throttled, so may not exist.
    is_untried: bool = False
    is_for_refusals: bool = False  # whether a higher value is harmful only while the API server answers 429

    @property
    def may_help(self) -> bool:
        """Whether a higher value is needed or possibly useful. False if it is useless, harmful or unknown."""
        return self.effect in (Effect.NEEDED, Effect.POSSIBLE)


class Rulings(msgspec.Struct, frozen=True, kw_only=True):
    """What a higher value of each setting would do for a load. The burst has no ruling, because it follows QPS."""

    concurrency: Ruling
    qps: Ruling
    cpu_cores: Ruling
    # By default the findings say nothing about the memory limit, and the measured use of memory decides.
    memory_bytes: Ruling = Ruling(Effect.POSSIBLE, "")

    def get(self, name: str) -> Ruling:
        """Return the ruling on the setting "concurrency", "qps", "cpu_cores" or "memory_bytes"."""
        ruling: Ruling = getattr(self, name)
        return ruling


def read_rulings(diagnosis: Diagnosis, policy: Policy, *, is_simulated: bool) -> Rulings:
    """Return what a higher value of each setting would do, according to the findings of one period.

    If the diagnosis names no cause, the rulings are `UNKNOWN` or `USELESS`, unless samples show a backlog that higher
    settings would fix under each of the possible causes.

    Two kinds of period never need a higher setting, even if they reach a limit: a resync or the operator's start, in
    which the operator reconciles all objects, and a period in which nothing waits for long and nothing is created. For
    these, `NEEDED` becomes `USELESS`. Figures from a facts file never count as such a period.

    More workers are also ruled out while API requests queue at the API server, even if no finding warns of that.
    Neither this rule nor the rule about the two kinds of period applies if the period ``is_simulated``, because the
    simulation then shows what higher settings would gain.
    """
    if _has_no_cause(diagnosis) and not lacks_capacity(diagnosis):
        return Rulings(
            concurrency=_rule_without_cause(diagnosis, SettingName.CONCURRENCY),
            qps=_rule_without_cause(diagnosis, SettingName.QPS),
            cpu_cores=_rule_without_cause(diagnosis, SettingName.CPU),
            memory_bytes=_rule_without_cause(diagnosis, SettingName.MEMORY),
        )
    rulings = Rulings(
        concurrency=_rule_on_workers(diagnosis, policy, is_simulated=is_simulated),
        qps=_rule_on_qps(diagnosis, policy),
        cpu_cores=_rule_on_cpu(diagnosis),
    )
    if is_simulated:
        return rulings
    if is_resync(diagnosis):
        return _replace_needed(rulings, rule_for(FindingCode.RESYNC_LOAD).keep_workers)
    if _delays_nobody(diagnosis.case):
        return _replace_needed(rulings, "nothing waits for long")
    return rulings


def _replace_needed(rulings: Rulings, reason: str) -> Rulings:
    """Return the rulings with every `NEEDED` replaced by `USELESS` with this reason. Other rulings stay as they are."""
    useless_rulings = {
        name: Ruling(Effect.USELESS, reason) for name in SIZING_SETTINGS if rulings.get(name).effect is Effect.NEEDED
    }
    return msgspec.structs.replace(rulings, **useless_rulings)


def keep_everything(reason: str) -> Rulings:
    """Return rulings which say that a higher concurrency, QPS or CPU limit would be useless, all for this reason."""
    ruling = Ruling(Effect.USELESS, reason)
    return Rulings(concurrency=ruling, qps=ruling, cpu_cores=ruling)


def lacks_capacity(diagnosis: Diagnosis) -> bool:
    """Whether a period has a problem that higher settings would fix.

    That is so if the first finding is at least a warning, and names a bottleneck of the operator: its workers, the
    client limiter, its CPU limit, or slow calls to other services. It is also so for slow answers of the API server
    that more workers could wait for side by side. The result is false if any finding refuses to give advice, except in
    the following case.

    If the data fits several causes, samples must show that objects waited long for a worker, and higher settings must
    help under every one of these causes. If the client limiter is one of the causes, the present QPS must also be
    known. Figures from a facts file that fit several causes give false.
    """
    case = diagnosis.case
    if diagnosis.is_undecided:
        # Figures that a user states in a facts file may come from different times, so they have to prove one cause.
        # Samples show the backlog itself.
        has_samples = case.scrapes is not None
        shows_harmful_backlog = has_samples and case.backlogged and case.harm is not Severity.INFO
        if not shows_harmful_backlog:
            return False
        return all(_can_be_overcome(rule_for(cause.code), case) for cause in diagnosis.open_causes)
    if diagnosis.primary.severity is Severity.INFO or diagnosis.refuses:
        return False
    rule = rule_for(diagnosis.primary.code)
    return rule.is_bottleneck or rule.is_latency(case)


def has_queued_without_warning(diagnosis: Diagnosis) -> bool:
    """Whether RayClusters queued noticeably in a period that has no warning.

    A request passes the queues several times, so waits that are too short for a warning can add up to seconds. Only a
    simulation can show whether other settings would save that time.

    The RayClusters must have waited `_MIN_TOTAL_WAIT_SECONDS` in total, and either `_MIN_MEAN_WAIT_SECONDS` on average
    or `_MIN_PEAK_WAIT_SECONDS` at the longest. The period must also be calm (`is_calm`), so the result is false if its
    first finding is a note on a hot object, for example. It is also false for the operator's start, for a resync, and
    for figures from a facts file.
    """
    clusters = diagnosis.case.signals.controller("raycluster")
    if clusters is None or diagnosis.case.scrapes is None:
        return False
    if not is_calm(diagnosis) or is_resync(diagnosis):
        return False
    has_long_mean_wait = clusters.queue_wait_seconds_mean.at_least(_MIN_MEAN_WAIT_SECONDS)
    has_long_peak_wait = clusters.oldest_wait_seconds_peak.at_least(_MIN_PEAK_WAIT_SECONDS)
    has_long_total_wait = clusters.waiting_key_seconds.at_least(_MIN_TOTAL_WAIT_SECONDS)
    return has_long_total_wait and (has_long_mean_wait or has_long_peak_wait)


def is_short_of_any_setting(diagnosis: Diagnosis) -> bool:
    """Whether a period shows that the concurrency, QPS or CPU limit is too low.

    Besides the first finding, any warning about the client limiter counts, and so does a CPU limit that holds the
    operator back (`causes.is_cpu_bound`). The first finding counts by the rule of `lacks_capacity`, so a mere note on
    busy workers or on the client limiter does not. The limiter's warning and the CPU limit do not count if the
    diagnosis names no cause.
    """
    if lacks_capacity(diagnosis):
        return True
    if _has_no_cause(diagnosis):
        return False
    return _has_limiter_warning(diagnosis) or bool(causes.is_cpu_bound(diagnosis.case))


def has_queued(diagnosis: Diagnosis) -> bool:
    """Whether higher settings might have saved time in a period.

    Either a finding shows that a setting was too low, or RayClusters queued noticeably although there is no warning.
    """
    return is_short_of_any_setting(diagnosis) or has_queued_without_warning(diagnosis)


def is_resync(diagnosis: Diagnosis) -> bool:
    """Whether the operator was reconciling all of its objects in this period, after its start or in a resync.

    Settings are not sized for such a period. The result is always false for figures from a facts file, and while
    running objects starve, since that does not pass by itself.
    """
    if diagnosis.case.scrapes is None or diagnosis.case.signals.starved:
        return False
    has_resync_finding = any(finding.code is FindingCode.RESYNC_LOAD for finding in diagnosis.findings)
    return has_resync_finding or diagnosis.case.episode.kind is EpisodeKind.STARTUP


def set_resync_aside(diagnosis: Diagnosis) -> Diagnosis:
    """Return the diagnosis without its findings about a resync, so that its other findings decide the rulings.

    A resync, in which the operator reconciles all objects again, usually calls for no higher setting. This function is
    for a resync during which users' requests were late. It removes the findings "resync load" and "priority
    starvation". If there is no other finding, all findings stay. The kind of the episode does not change, so the
    operator's start still counts as a resync (`is_resync`).
    """
    resync_codes = (FindingCode.RESYNC_LOAD, FindingCode.PRIORITY_STARVATION)
    other_findings = tuple(finding for finding in diagnosis.findings if finding.code not in resync_codes)
    return dataclasses.replace(diagnosis, findings=other_findings or diagnosis.findings)


def allow_workers_beside_hot_key(rulings: Rulings, diagnosis: Diagnosis) -> Rulings:
    """Change the ruling on more workers from `USELESS` to `POSSIBLE`, if other objects queued behind a hot object.

    A hot object is one that takes much of the workers' time. More workers do not speed it up, since an object is never
    reconciled twice at the same time. But they may let the other objects pass. If the first finding is not about a hot
    object, if nothing queued, or if the ruling is not `USELESS`, the rulings are returned unchanged.
    """
    has_queue_behind_hot_key = diagnosis.primary.code is FindingCode.HOT_KEY and diagnosis.case.backlogged
    if not has_queue_behind_hot_key or rulings.concurrency.effect is not Effect.USELESS:
        return rulings
    return msgspec.structs.replace(rulings, concurrency=Ruling(Effect.POSSIBLE, rulings.concurrency.reason))


def allow_workers_for_backlog(rulings: Rulings, diagnosis: Diagnosis) -> Rulings:
    """Return the rulings for workers that are full right now, which allow more workers in two further cases.

    In both cases, the first finding says only what the workers are busy with, not that more workers would be in vain:

    - The first finding is a slow API server that is not proven to be full, and nothing else makes more workers futile
      (`_is_worth_trying_workers`). The ruling on workers keeps its effect, but is marked as untried, so that a step
      tries more workers. This applies even before any object queues. A ruling that is already `NEEDED` or `POSSIBLE`
      gets no mark.
    - One hot object holds a worker while other objects queue. More workers become `POSSIBLE` instead of `USELESS`.
    """
    if _is_worth_trying_workers(diagnosis) and not rulings.concurrency.may_help:
        untried_ruling = msgspec.structs.replace(rulings.concurrency, is_untried=True)
        return msgspec.structs.replace(rulings, concurrency=untried_ruling)
    return allow_workers_beside_hot_key(rulings, diagnosis)


def is_users_work(diagnosis: Diagnosis) -> bool:
    """Whether a period is a load that users caused. False for a quiet period, the operator's start and a resync."""
    return diagnosis.case.episode.kind is EpisodeKind.LOAD and not is_resync(diagnosis)


def is_calm(diagnosis: Diagnosis) -> bool:
    """Whether a period's first finding is only information, and either says that all is well or names a bottleneck.

    "Healthy" and "over-provisioned" are calm, and so is a note on busy workers, the client limiter, the CPU limit or
    slow calls to other services. A warning is not calm, and neither is a note on anything else, such as a hot object, a
    slow API server or insufficient data.
    """
    if diagnosis.primary.severity is not Severity.INFO:
        return False
    rule = rule_for(diagnosis.primary.code)
    return rule.role is Role.ALL_CLEAR or rule.is_bottleneck


def may_fill_server(diagnosis: Diagnosis, policy: Policy) -> bool:
    """Whether the operator's own writes may be what makes an otherwise healthy API server slow.

    The first finding must be at least a warning about busy workers, a slow API server or slow calls to other services.
    A finding about the CPU limit or the client limiter does not count. The operator must send at least
    `MIN_FULL_WRITES_PER_SECOND` writes a second. The result is false if the server refuses at least
    `policy.refused_ratio` of the API requests with 429 (`causes.requests_refused`), if calls to other services hang or
    mostly time out, or if the client limiter holds the writes back.
    """
    case = diagnosis.case
    primary = diagnosis.primary
    has_capacity_problem = primary.severity is not Severity.INFO and rule_for(primary.code).is_about_capacity
    if not has_capacity_problem:
        return False
    if causes.requests_refused(case, policy.refused_ratio) or causes.calls_never_end(case):
        return False
    return _writes_enough_to_fill_server(case) and not causes.is_limiter_bound(case)


def _writes_enough_to_fill_server(case: Case) -> bool:
    """Whether the operator sends at least `MIN_FULL_WRITES_PER_SECOND` writes a second.

    A server that fewer writes slow down has its own problem. The result is false if the rate of writes is unknown.
    """
    return case.signals.client.write_requests_per_second.at_least(MIN_FULL_WRITES_PER_SECOND)


def _has_no_cause(diagnosis: Diagnosis) -> bool:
    """Whether a diagnosis refuses to give advice, or says that the data is not sufficient to name a cause."""
    return diagnosis.refuses or diagnosis.primary.code is FindingCode.INSUFFICIENT_DATA


def _can_be_overcome(rule: Rule, case: Case) -> bool:
    """Whether higher settings would help if the finding of this rule turned out to be the cause.

    They would for a bottleneck of the operator, and for slow answers that more workers could wait for side by side. If
    the cause is the client limiter, more workers help only together with more QPS. That can be recommended only if the
    present QPS is known, so the result is false otherwise.
    """
    if rule.fixed_by == SettingName.QPS:
        return case.signals.settings.qps.known
    return rule.is_bottleneck or rule.is_latency(case)


def _rule_without_cause(diagnosis: Diagnosis, name: SettingName) -> Ruling:
    """Return the ruling on one setting for a diagnosis that names no cause.

    If the data fits several causes and this setting fixes none of them, a higher value is `USELESS`. In every other
    case the effect is `UNKNOWN`.
    """
    if diagnosis.is_undecided:
        may_fix_cause = any(rule_for(cause.code).fixed_by == name for cause in diagnosis.open_causes)
        if not may_fix_cause:
            return Ruling(Effect.USELESS, "another value would fix none of the possible causes")
    return Ruling(Effect.UNKNOWN, diagnosis.primary.summary)


def _delays_nobody(case: Case) -> bool:
    """Whether samples show that queue waits are short and that nothing is created, so that no user is held up.

    Short means that no controller's wait is worth a warning. The result is false if the waits or the rate of creations
    are unknown, and for figures from a facts file. It is also false while running objects starve.
    """
    if case.signals.starved:
        return False
    creates_nothing = case.signals.client.post_requests_per_second.value == 0.0
    return case.scrapes is not None and case.waiting_is_short and creates_nothing


def _rule_on_workers(diagnosis: Diagnosis, policy: Policy, *, is_simulated: bool) -> Ruling:
    """Return what more reconcile workers would do in a period.

    The first case that applies decides:

    1. The first finding is of a kind that fewer workers may fix, or higher settings would not fix it
       (`lacks_capacity`). `_rule_on_sufficient_workers` decides. The ruling has a ``lower_value`` if the first finding
       calls for one.
    2. More workers would be futile (`_explain_futility`): `USELESS`.
    3. A finding forbids more workers: the ruling of `_find_objection`.
    4. API requests queue at the API server, and the period is not simulated: `USELESS`.
    5. The bottleneck is the client limiter or the CPU limit: `POSSIBLE`.
    6. Otherwise: `NEEDED`.
    """
    case = diagnosis.case
    rule = rule_for(diagnosis.primary.code)
    if rule.lower_workers is not None:
        # The first finding may call for fewer workers, as when memory runs out. Its rule has value and reason.
        advice = rule.lower_workers(case, case.signals.settings.concurrency.value, policy)
        lower_value = advice.value if advice.direction is Direction.LOWER else None
        ruling = _rule_on_sufficient_workers(diagnosis, advice.reason)
        return msgspec.structs.replace(ruling, lower_value=lower_value)
    if not lacks_capacity(diagnosis):
        return _rule_on_sufficient_workers(diagnosis, rule.keep_workers or diagnosis.primary.summary)

    futility = _explain_futility(diagnosis)
    if futility is not None:
        return Ruling(Effect.USELESS, futility)
    objection = _find_objection(diagnosis)
    if objection is not None:
        return objection
    if causes.is_congested(case) and not is_simulated:
        reason = "API requests already queue at the API server; more reconcile workers would queue there as well"
        return Ruling(Effect.USELESS, reason)
    if rule.fixed_by in (SettingName.QPS, SettingName.CPU):
        return Ruling(Effect.POSSIBLE, rule.keep_workers)
    return Ruling(Effect.NEEDED, "all reconcile workers are busy")


def _rule_on_sufficient_workers(diagnosis: Diagnosis, reason: str) -> Ruling:
    """Return the ruling on more workers, with this reason, for a period whose first finding does not call for them.

    If any finding objects to more workers, that objection decides the effect. Otherwise more workers are `POSSIBLE` in
    a calm period (`is_calm`), where they may still save a little time. In any other period they are `USELESS`, even if
    its first finding is only a note on a hot object.
    """
    objection = _find_objection(diagnosis)
    if objection is not None:
        return msgspec.structs.replace(objection, reason=reason)
    effect = Effect.POSSIBLE if is_calm(diagnosis) else Effect.USELESS
    return Ruling(effect, reason)


def _find_objection(diagnosis: Diagnosis) -> Ruling | None:
    """Return the ruling of the first finding that forbids more workers; None if no finding does.

    Such findings are warnings, or worse, about memory, contention or a slow API server. Their ruling is `HARMFUL`,
    which keeps the workers down for every load. The exception is a slow API server that refuses nothing. A slow minute
    or a queue says nothing about the loads of other days, so the ruling is only `USELESS`.

    A slow API server forbids nothing if more workers could wait for its answers side by side (`Rule.is_latency`). The
    ruling is marked as untried only if a slow API server is the period's first finding, objects waited for a worker,
    and `_is_worth_trying_workers` is true.
    """
    case = diagnosis.case
    for finding in diagnosis.findings:
        rule = rule_for(finding.code)
        if finding.severity is Severity.INFO or not rule.forbids_more_workers:
            continue
        if rule.is_latency(case):
            continue  # more workers would not make these answers slower, and would wait for them side by side
        is_only_slow = rule.is_about_capacity and not causes.server_sheds_load(case)
        is_first_finding = finding is diagnosis.primary
        return Ruling(
            Effect.USELESS if is_only_slow else Effect.HARMFUL,
            rule.keep_workers or finding.summary,
            is_for_memory=rule.fixed_by == SettingName.MEMORY,
            is_for_refusals=rule.is_about_capacity and not is_only_slow,
            is_untried=is_first_finding and case.backlogged and _is_worth_trying_workers(diagnosis),
        )
    return None


def _is_worth_trying_workers(diagnosis: Diagnosis) -> bool:
    """Whether the first finding is a slow API server, and only a try can show whether more workers would help.

    A webhook that takes 1 s may serve many Pods at the same time, or only one. No try is needed if the server is proven
    to be full, by many 429 responses (`causes.server_sheds_load`) or by a queue in API Priority and Fairness. A try is
    also pointless if more workers would be futile for another reason, such as reconciles that never end.
    """
    case = diagnosis.case
    if diagnosis.primary.code is not FindingCode.API_SERVER_SLOW:
        return False
    is_proven_full = causes.server_sheds_load(case) or case.has_fairness_queue
    return not is_proven_full and _explain_futility(diagnosis) is None


def _explain_futility(diagnosis: Diagnosis) -> str | None:
    """Return the reason why more workers would not help, even with more QPS and CPU; None if there is no such reason.

    The first of these reasons that applies is returned:

    1. Reconciles that never end block at least one worker, and would block the further workers too.
    2. Calls to other services mostly time out.
    3. An earlier rise of the workers is known to have gained nothing (`causes.levelled_off`).
    4. Much of the work is retries, or else one object takes the time. These two reasons count only if the first finding
       is about the client limiter or the CPU limit.
    """
    case = diagnosis.case
    stuck_count = max((causes.count_stuck_workers(case, controller) for controller in case.served), default=0.0)
    if stuck_count >= 1.0:
        return (
            f"reconciles that never end block {stuck_count:.0f} of the reconcile workers; more would be blocked as well"
        )
    if causes.calls_never_end(case):
        return "calls to others time out; more reconcile workers would wait for them as well"
    for controller in case.signals.controllers:
        if causes.levelled_off(controller, case.thresholds):
            return f"by the measured points {controller.controller} gets no more done with more reconcile workers"
    # The finding that workers are saturated is never made while retries or a single object cause the work. But the
    # findings about the client limiter and the CPU limit are, so for these two it has to be checked here.
    if rule_for(diagnosis.primary.code).fixed_by in (SettingName.QPS, SettingName.CPU):
        if causes.retries_dominate(case):
            return "much of the work is retries; more reconcile workers would only fail faster"
        if causes.one_key_decides(case):
            return "one object takes the time, and it is never reconciled twice at the same time"
    return None


def _rule_on_qps(diagnosis: Diagnosis, policy: Policy) -> Ruling:
    """Return what a higher QPS would do in a period.

    The first case that applies decides. It is `USELESS` if the client limiter is off, `HARMFUL` if the API server
    already refuses at least `policy.refused_ratio` of the API requests with 429 (`causes.requests_refused`), `USELESS`
    if the API requests are largely failing writes (`causes.writes_mostly_fail`), and `NEEDED` if any finding warns
    about the client limiter. Otherwise it is `POSSIBLE`.
    """
    case = diagnosis.case
    settings = case.signals.settings
    client = case.signals.client
    if settings.limiter_off:
        return Ruling(
            Effect.USELESS, "the client limiter is off; the API server's own priority and fairness is the limit"
        )
    if causes.requests_refused(case, policy.refused_ratio):
        refused = f"{client.too_many_requests_ratio.or_else(0.0):.1%} of the API requests are answered with 429"
        return Ruling(
            Effect.HARMFUL, f"{refused} already, so the server would refuse further ones too", is_for_refusals=True
        )
    if causes.writes_mostly_fail(case):
        return Ruling(Effect.USELESS, "the API requests are retries of failing writes, which would only fail faster")
    if _has_limiter_warning(diagnosis):
        return Ruling(Effect.NEEDED, "the client limiter takes the time")
    if client.limiter_wait_seconds_mean.known:
        return Ruling(Effect.POSSIBLE, "API requests do not wait in the client limiter")
    version = lookup(settings.version)
    is_hidden_by_release = version is not None and not version.has_client_histograms
    why_unknown = "this release does not expose its wait" if is_hidden_by_release else "the data lacks its wait"
    return Ruling(
        Effect.POSSIBLE, f"nothing shows that the client limiter is the limit; {why_unknown}, so this is inferred"
    )


def _has_limiter_warning(diagnosis: Diagnosis) -> bool:
    """Whether any finding, not only the first, is a warning or worse that a higher QPS would fix."""
    problems = (finding for finding in diagnosis.findings if finding.severity is not Severity.INFO)
    return any(rule_for(finding.code).fixed_by == SettingName.QPS for finding in problems)


def _rule_on_cpu(diagnosis: Diagnosis) -> Ruling:
    """Return what a higher CPU limit would do in a period.

    The first case that applies decides:

    1. The use of CPU is unknown: `USELESS`, even if a known limit throttles.
    2. The operator has no limit: `USELESS`.
    3. The limit is unknown: `POSSIBLE`, however often the operator was throttled.
    4. The limit holds the operator back (`causes.is_cpu_bound`): `NEEDED`.
    5. Otherwise: `POSSIBLE`.
    """
    process = diagnosis.case.signals.process
    limit_cores = process.cpu_limit_cores.value
    used_cores = process.cpu_cores.value
    throttled_ratio = process.cpu_throttled_ratio.value
    if used_cores is None:
        return Ruling(Effect.USELESS, "CPU use is not known" if limit_cores else "no CPU limit is known")
    if not limit_cores:
        # A limit of 0 means that there is none, and None that it is unknown. An unknown limit that has not
        # throttled few workers may still throttle many.
        if limit_cores is not None:
            return Ruling(Effect.USELESS, "the operator has no CPU limit")
        return Ruling(Effect.POSSIBLE, "no CPU limit is known", is_untried=throttled_ratio == 0.0)
    if not causes.is_cpu_bound(diagnosis.case):
        return Ruling(Effect.POSSIBLE, "CPU is not the limit")
    if throttled_ratio is None:
        return Ruling(Effect.NEEDED, f"{used_cores / limit_cores:.0%} of the limit is in use")
    return Ruling(Effect.NEEDED, f"{throttled_ratio:.0%} of the CPU periods are throttled")
