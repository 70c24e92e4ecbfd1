"""Writes are refused because the object has changed since it was read."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT, Candidate, get_support
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity

_PAGE = Page(
    code=FindingCode.WRITE_CONFLICTS,
    title="Updates are refused because the object changed",
    decisions=(Decision("Updates fail with 409", "find the other writer"),),
    meaning=(
        "Status writes are refused with 409 because the object has changed since it was read: another client writes "
        "to the same objects, or the operator read its own stale cache. Each refusal costs the whole reconcile and a "
        "retry. The other client may be a second operator whose watched namespaces overlap with this one's: the "
        "workers of one operator never reconcile the same key at the same time, but two operators can."
    ),
    condition=(
        "A significant share of PUT and PATCH requests is answered 409. 409 on POST means something else and is left "
        "out. It is a warning when there is another writer (the operator reconciles far more often than it writes "
        "or polls), "
        "or when no load explains it and that share of the reconciles ends in a conflict too."
    ),
    refuted_by="Few conflicts, or 409 on POST only (the object exists already).",
    what_to_do=(
        "Find the other writer (managedFields, audit log) and make it write less or use server-side apply on its own "
        "fields; with two operators, give each its own namespaces (`watchNamespace`). Without another writer, the "
        "operator conflicts with itself under load: fix what makes it slow."
    ),
    what_not_to_do="Do not raise concurrency: it neither causes nor cures conflicts of one key.",
    rests_on=(
        "The API server refuses an update that names an old resource version with 409 (kubernetes/community, "
        "`contributors/devel/sig-architecture/api-conventions.md`), and the operator reads from a cache that may be "
        "behind."
    ),
    thresholds=("conflict_ratio", "fewest_errors", "passive_reconciles_per_write", "wait_warning_seconds"),
)
_MAX_NAMED = 3
_BY_OTHER_WRITER = (
    "Many of the operator's updates are refused because another client writes to the same objects, "
    "and the work is done again."
)
_BY_STALE_CACHE = (
    "Many of the operator's updates are refused: under load its next reconcile reads the cache "
    "before its own last write has arrived there."
)


def _examine(case: Case) -> Finding | None:
    client = case.signals.client
    if not client.conflict_ratio.at_least(case.thresholds.conflict_ratio) or _are_too_few(case):
        return None

    checks = [check("Are these objects that exist already (409 on POST)?", "409 on POST is counted apart and left out")]
    next_steps = ["look at managedFields of the named objects for a second writer"]
    writes = client.write_requests_per_second.or_else(0.0) * case.signals.window.seconds
    has_other_writer = _has_other_writer(case, writes)
    if has_other_writer:
        checks.append(_check_own_writes(case, writes))
        next_steps.append("check whether two operators watch the same namespaces")

    is_harmless = not has_other_writer and _is_explained(case)
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO if is_harmless else Severity.WARNING,
        confidence=Confidence.HIGH if has_other_writer else Confidence.MEDIUM,
        summary=_BY_OTHER_WRITER if has_other_writer else _BY_STALE_CACHE,
        shown=_list_evidence(case),
        checks=tuple(checks),
        next_steps=tuple(next_steps),
        lost_seconds=_count_lost_seconds(case),
    )


def _count_lost_seconds(case: Case) -> float:
    """Return the time of the reconciles that ended in a conflict."""
    return case.conflicts * (case.busy_seconds / case.reconciles) if case.reconciles else 0.0


def _are_too_few(case: Case) -> bool:
    """Whether the conflicts are known to be so few that their share means nothing."""
    fewest = case.thresholds.fewest_errors
    if case.are_conflicts_counted and case.conflicts < fewest:
        return True
    # Each conflict fails a reconcile, and saved scrapes count those.
    return case.is_excerpt and _count_failures(case) < fewest


def _list_evidence(case: Case) -> tuple[Evidence, ...]:
    client = case.signals.client
    shown = [
        evidence("PUT and PATCH refused with 409", client.conflict_ratio),
        evidence("conflicts", client.conflicts_per_second),
        evidence("reconciles that ended in a conflict", case.signals.log.conflicts),
    ]
    keys = sorted(case.signals.keys, key=lambda key: -key.conflicts)[:_MAX_NAMED]
    if named := ", ".join(f"{key.namespace}/{key.name} ({key.conflicts})" for key in keys if key.conflicts):
        shown.append(Evidence(text=f"most conflicts: {named}", origin="operator log"))
    return tuple(shown)


def _check_own_writes(case: Case, writes: float) -> Check:
    answer = f"{case.reconciles / max(writes, 1.0):.3g} reconciles for each write of its own"
    return check("Does the operator conflict with itself?", answer)


def _has_other_writer(case: Case, writes: float) -> bool:
    """Whether there are far more reconciles than own writes, without the polls of running jobs and services.

    A poll writes nothing, so it would make any busy platform look as if another client wrote.
    """
    polls = sum(
        controller.reconciles.or_else(0.0) * controller.requeue_after_ratio.or_else(0.0)
        for controller in case.signals.controllers
        if controller.controller in case.signals.profile.external_callers
    )
    passive = case.reconciles - polls
    return causes.foreign_writer(case) and passive >= case.thresholds.passive_reconciles_per_write * max(writes, 1.0)


def _is_explained(case: Case) -> bool:
    """Whether the operator's own stale cache explains the conflicts: under load, or in few of its reconciles.

    A key that changed during a reconcile runs again immediately, so any steady creation of clusters has some.
    So has a burst that is too small for a backlog, as when the Pods of a few clusters become ready together.
    """
    is_rare = 0.0 < case.conflicts < case.thresholds.conflict_ratio * case.reconciles
    is_passing = case.signals.window.seconds < case.whole.window.seconds
    is_small_burst = is_passing and 0.0 < _count_lost_seconds(case) < case.thresholds.wait_warning_seconds
    return is_rare or is_small_burst or case.backlogged or bool(causes.is_congested(case))


def _count_failures(case: Case) -> float:
    """Return the most reconciles that can have failed."""
    return sum(
        controller.counted_reconciles.or_else(0.0) * controller.error_ratio.or_else(1.0)
        for controller in case.signals.controllers
    )


def _suspect(case: Case) -> Candidate | None:
    """Likely if a moderate part of the reconciles fails: a retry after a conflict usually succeeds."""
    is_ratio_decided = case.ranges["client.conflict_ratio"].at_least(case.thresholds.conflict_ratio) is not None
    if is_ratio_decided or case.signals.log.conflicts.known:
        return None
    min_share = case.thresholds.surplus_ratio
    if case.conflicts and case.conflicts >= min_share * case.reconciles:
        reason = "writes are refused with 409; how many writes there are is not known"
        return Candidate(_PAGE.code, LIKELY, reason, ("client.write_requests_per_second",))

    failed_ratio = case.failed_ratio
    if failed_ratio == 0.0:
        return None  # each conflict fails a reconcile
    reason = "how many writes are refused with 409 is not known"
    if failed_ratio is None:
        weight = REMOTE if case.backlogged else SLIGHT
    elif min_share <= failed_ratio < causes.MAX_CONFLICT_RATIO:
        weight, reason = EVEN, "reconciles fail, and conflicts may be why"
    else:
        weight = REMOTE  # too few reconciles fail for conflicts to matter, or too many for conflicts to be why
    return Candidate(_PAGE.code, weight, reason, ("client.conflict_ratio",), get_support(weight))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="updates were refused because the object had changed",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.ERROR_RETRIES, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=80,
    keep_workers="conflicts are not caused or cured by the number of reconcile workers",
    as_new_limit="conflicting writes are now the limit",
)
