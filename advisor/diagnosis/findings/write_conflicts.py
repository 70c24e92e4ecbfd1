"""Finds updates that the API server refuses with 409, because the object has changed since the operator read it.

Such a conflict fails the reconcile, and the work is done again. The finding is made if at least
`thresholds.conflict_ratio` of the PUT and PATCH requests end in a conflict, unless the conflicts are known to be fewer
than `thresholds.fewest_errors`.

There are two reasons for conflicts. The operator may have read its cache before its own last write arrived there. That
is a normal cost of load. It is only information if the operator is under load, if fewer than
`thresholds.conflict_ratio` of the reconciles end in a conflict, or if those of one episode among several cost less than
`thresholds.wait_warning_seconds` in all (`_are_conflicts_usual`), and otherwise a warning. Or another client writes to
the same objects, which is always a warning. The number of reconciles tells the two apart: each write of another client
causes a reconcile, so there are far more reconciles than writes of the operator. The polls of running RayJobs and
RayServices are not counted as such reconciles.

Suppose that in 100 s the operator runs 200 reconciles and sends 50 updates, of which 20 end in a conflict. That is 40%
of the updates. There are four reconciles for each write. If `thresholds.passive_reconciles_per_write` is 2, that is
enough to blame another client. With more than 100 writes for the same reconciles, the operator's own cache would be
blamed.
"""

from msgspec.structs import replace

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
    what_not_to_do="Do not raise concurrency: more workers do not cure conflicts.",
    rests_on=(
        "The API server refuses an update that names an old resource version with 409 (kubernetes/community, "
        "`contributors/devel/sig-architecture/api-conventions.md`), and the operator reads from a cache that may be "
        "behind."
    ),
    thresholds=("conflict_ratio", "fewest_errors", "passive_reconciles_per_write", "wait_warning_seconds"),
)

_MAX_NAMED_OBJECTS = 3
_OTHER_WRITER_SUMMARY = (
    "Many of the operator's updates are refused because another client writes to the same objects, "
    "and the work is done again."
)
_STALE_CACHE_SUMMARY = (
    "Many of the operator's updates are refused: under load its next reconcile reads the cache "
    "before its own last write has arrived there."
)


def _examine(case: Case) -> Finding | None:
    """Return the finding if conflicts reach `thresholds.conflict_ratio` of the updates and are not too few; else None.

    The result is also None if the share of conflicts is unknown. If only their number is unknown, the share is enough.

    The finding is a warning if another client seems to write to the objects. Without another writer, it is information
    if the conflicts are usual for the load (`_are_conflicts_usual`), and a warning if nothing explains them.
    """
    client = case.signals.client
    if not client.conflict_ratio.at_least(case.thresholds.conflict_ratio) or _are_conflicts_too_few(case):
        return None

    checks = [check("Are these objects that exist already (409 on POST)?", "409 on POST is counted apart and left out")]
    instructions = ["look at managedFields of the named objects for a second writer"]
    write_count = client.write_requests_per_second.or_else(0.0) * case.signals.window.seconds
    has_other_writer = _has_other_writer(case, write_count)
    if has_other_writer:
        checks.append(_check_own_writes(case, write_count))
        instructions.append("check whether two operators watch the same namespaces")

    is_harmless = not has_other_writer and _are_conflicts_usual(case)
    conflicts = finding(
        case,
        _PAGE,
        severity=Severity.INFO if is_harmless else Severity.WARNING,
        confidence=Confidence.HIGH if has_other_writer else Confidence.MEDIUM,
        summary=_OTHER_WRITER_SUMMARY if has_other_writer else _STALE_CACHE_SUMMARY,
        shown=_list_evidence(case),
        checks=tuple(checks),
        next_steps=tuple(instructions),
        lost_seconds=_estimate_lost_seconds(case),
    )
    # The retry of a conflict reads the object anew. So unlike after other errors, no back-off hides behind a calm.
    return conflicts if is_harmless else replace(conflicts, until=client.conflicts_until)


def _are_conflicts_too_few(case: Case) -> bool:
    """Whether the conflicts are known to be fewer than `thresholds.fewest_errors`, so that their share means nothing.

    A saved scrape may not count the conflicts. But each conflict fails a reconcile, so equally few failed reconciles in
    such a scrape also give True. If nothing bounds the number of conflicts, the answer is False.
    """
    min_conflicts = case.thresholds.fewest_errors
    if case.are_conflicts_counted and case.conflicts < min_conflicts:
        return True
    return case.is_excerpt and _count_possible_failures(case) < min_conflicts


def _count_possible_failures(case: Case) -> float:
    """Return how many of the reconciles in a saved scrape or log can have failed.

    If a controller's share of errors is unknown, all its reconciles are counted.
    """
    return sum(
        controller.counted_reconciles.or_else(0.0) * controller.error_ratio.or_else(1.0)
        for controller in case.signals.controllers
    )


def _has_other_writer(case: Case, write_count: float) -> bool:
    """Whether another client seems to write to the objects, because reconciles far outnumber the operator's writes.

    The limit is `thresholds.passive_reconciles_per_write`. Polls are not counted. A poll is a reconcile in which the
    operator, on a timer, asks a running RayJob or RayService for its state. A poll writes nothing, so any platform with
    many running jobs would otherwise seem to have another writer. If the number of the operator's writes is unknown,
    the answer is False. Fewer than one write counts as one write.
    """
    if not causes.has_foreign_writer(case):
        return False
    polling_controllers = [
        controller
        for controller in case.signals.controllers
        if controller.controller in case.signals.profile.external_callers
    ]
    poll_count = sum(
        controller.reconciles.or_else(0.0) * controller.requeue_after_ratio.or_else(0.0)
        for controller in polling_controllers
    )
    reconciles_without_polls = case.reconciles - poll_count
    return reconciles_without_polls >= case.thresholds.passive_reconciles_per_write * max(write_count, 1.0)


def _are_conflicts_usual(case: Case) -> bool:
    """Whether the conflicts are the normal result of an operator that reads its own outdated cache.

    If an object changes during its reconcile, it is reconciled again immediately, and the cache may not have the last
    write yet. Any of these is enough for True:

    - Fewer than `thresholds.conflict_ratio` of the reconciles end in a conflict. Any steady creation of clusters has
      some conflicts.
    - The episode is only a part of the observation, and its conflicts cost less than `thresholds.wait_warning_seconds`
      in all. That happens when the Pods of a few clusters become ready together.
    - The operator is under load: objects wait for a worker, or API requests queue at the API server.

    The first two signs need a number of conflicts that is known and above 0. The second sign also needs the workers'
    busy time.
    """
    are_rare = 0.0 < case.conflicts < case.thresholds.conflict_ratio * case.reconciles
    is_part_of_observation = case.signals.window.seconds < case.whole.window.seconds
    are_cheap = 0.0 < _estimate_lost_seconds(case) < case.thresholds.wait_warning_seconds
    is_small_burst = is_part_of_observation and are_cheap
    if are_rare or is_small_burst:
        return True
    return case.backlogged or bool(causes.is_congested(case))


def _estimate_lost_seconds(case: Case) -> float:
    """Return the number of conflicts times the mean duration of a reconcile; 0 if no reconcile is known."""
    if not case.reconciles:
        return 0.0
    seconds_per_reconcile = case.busy_seconds / case.reconciles
    return case.conflicts * seconds_per_reconcile


def _list_evidence(case: Case) -> tuple[Evidence, ...]:
    """Return the figures of the conflicts. If the log shows their objects, a last line names the worst few."""
    client = case.signals.client
    figures = [
        evidence("PUT and PATCH refused with 409", client.conflict_ratio),
        evidence("conflicts", client.conflicts_per_second),
        evidence("reconciles that ended in a conflict", case.signals.log.conflicts),
    ]
    worst_keys = sorted(case.signals.keys, key=lambda key: -key.conflicts)[:_MAX_NAMED_OBJECTS]
    names = [f"{key.namespace}/{key.name} ({key.conflicts})" for key in worst_keys if key.conflicts]
    if names:
        figures.append(Evidence(text=f"most conflicts: {', '.join(names)}", origin="operator log"))
    return tuple(figures)


def _check_own_writes(case: Case, write_count: float) -> Check:
    reconciles_per_write = case.reconciles / max(write_count, 1.0)
    answer = f"{reconciles_per_write:.3g} reconciles for each write of its own"
    return check("Does the operator conflict with itself?", answer)


def _suspect(case: Case) -> Candidate | None:
    """Return write conflicts as a possible cause; None if the log counts them or their share of the updates is decided.

    The share is decided if the figures show that it is at least `thresholds.conflict_ratio`, or that it is below
    `thresholds.conflict_ratio`.

    If the metrics count any conflicts, and at least `thresholds.surplus_ratio` for each reconcile, the weight is
    LIKELY. An unknown number of reconciles counts as 0 here. Otherwise the share of failed reconciles decides, because
    each conflict fails a reconcile:

    - No reconcile fails: the result is None.
    - From `thresholds.surplus_ratio` to below `causes.MAX_CONFLICT_RATIO` fail: EVEN.
    - Fewer than `thresholds.surplus_ratio` fail: REMOTE, because so few conflicts would not matter.
    - At least `causes.MAX_CONFLICT_RATIO` fail: REMOTE, because the retry after a conflict usually succeeds.
    - The share is unknown: SLIGHT, or REMOTE if objects wait for a worker.
    """
    candidate = None if case.signals.log.conflicts.known else _weigh_conflicts(case)
    if candidate is None:
        return None
    # This comes last, because it takes long to derive the ranges.
    is_ratio_decided = case.ranges["client.conflict_ratio"].at_least(case.thresholds.conflict_ratio) is not None
    return None if is_ratio_decided else candidate


def _weigh_conflicts(case: Case) -> Candidate | None:
    min_share = case.thresholds.surplus_ratio
    if case.conflicts and case.conflicts >= min_share * case.reconciles:
        reason = "writes are refused with 409; how many writes there are is not known"
        return Candidate(_PAGE.code, LIKELY, reason, ("client.write_requests_per_second",))

    failed_ratio = case.failed_ratio
    if failed_ratio == 0.0:
        return None
    reason = "how many writes are refused with 409 is not known"
    if failed_ratio is None:
        weight = REMOTE if case.backlogged else SLIGHT
    elif min_share <= failed_ratio < causes.MAX_CONFLICT_RATIO:
        weight = EVEN
        reason = "reconciles fail, and conflicts may be why"
    else:
        weight = REMOTE
    return Candidate(_PAGE.code, weight, reason, ("client.conflict_ratio",), get_support(weight))


RULE = Rule(
    _PAGE,
    _examine,
    find_onset=lambda case: case.signals.client.conflicts_since,
    past_title="updates were refused because the object had changed",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.ERROR_RETRIES, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=80,
    keep_workers="conflicts are not caused or cured by the number of reconcile workers",
    as_new_limit="conflicting writes are now the limit",
)
