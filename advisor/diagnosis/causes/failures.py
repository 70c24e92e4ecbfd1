"""Whether failed reconciles and write conflicts make a load of their own, because each of them is retried.

Not every error of a reconcile is a failure. A write conflict (409) only means that the object has changed meanwhile,
and its retry usually succeeds. KubeRay also returns some errors only to get an object queued again. Both are subtracted
before the failures are judged.

Suppose that `thresholds.error_ratio` is 20%, and that 300 of 1,000 reconciles return an error. If 250 of the errors are
conflicts, only 5% of the reconciles have failed, and `errors_dominate` is False. If 50 are conflicts, 25% have failed,
and it is True.
"""

from advisor.diagnosis.case import Case
from advisor.model.finding import Severity
from advisor.model.signal import divide

MAX_CONFLICT_RATIO = 0.5
"""The largest share of all reconciles that is assumed to be able to fail because of write conflicts alone. The retry
after a conflict reads the new object and usually succeeds, so at most every second reconcile fails."""
_MIN_FAILING_WRITES_RATIO = 0.25
"""If at least this share of the API requests is refused or gets a server error, both counted together, the operator is
mostly retrying writes that fail. The limit is so low because each failed creation of a Pod is followed by an Event and
a status update, which succeed. So even if all creations fail, only a third of the API requests do."""


def errors_dominate(case: Case) -> bool | None:
    """Whether `thresholds.error_ratio` of the reconciles fail, apart from conflicts and errors that only requeue.

    None if the share is unknown, or if it is below `MAX_CONFLICT_RATIO` and may consist of conflicts that could not be
    subtracted. That is so if at least `thresholds.conflict_ratio` of the updates have a conflict, but the rate of
    conflicts is unknown.

    Otherwise the result is False, whatever the share is, if fewer than `thresholds.fewest_errors` reconciles are known
    to have failed, or if objects wait for a controller that the failures do not concern. If the number of failures is
    unknown, they are not taken for noise. The share and the number are those of all controllers together.
    """
    failed_ratio = case.failed_ratio
    if failed_ratio is None:
        return None
    may_all_be_conflicts = case.has_uncounted_conflicts and failed_ratio < MAX_CONFLICT_RATIO
    if may_all_be_conflicts:
        return None

    failure_count = case.true_errors
    if case.is_excerpt:
        # For saved scrapes and logs, `true_errors` is scaled to a nominal hour. Use the reconciles that were counted.
        reconcile_count = sum(controller.counted_reconciles.or_else(0.0) for controller in case.signals.controllers)
        failure_count = failed_ratio * reconcile_count
    is_noise = failure_count is not None and failure_count < case.thresholds.fewest_errors
    return failed_ratio >= case.thresholds.error_ratio and not is_noise and not _is_wait_unrelated_to_failures(case)


def _is_wait_unrelated_to_failures(case: Case) -> bool:
    """Whether objects wait noticeably for one controller, while the failures happen only in other controllers.

    Each controller has its own workers. The RayService controller, for example, fails until a new head Pod answers, but
    that does not make RayClusters queue. Failing writes do concern all controllers. So the result is True only if
    sampled metrics show three shares below `thresholds.error_ratio`: the waiting controller's failed reconciles, the
    refused API requests, and the API requests with a server error. False if any of the three is unknown.

    The waiting controller is the one with the largest sum of queue waits. False if its wait is not worth a warning.
    """
    waiting_controller = case.longest_waiting
    if waiting_controller is None or case.scrapes is None or case.harm_of(waiting_controller) is Severity.INFO:
        return False
    client = case.signals.client
    failed_ratio = divide(waiting_controller.errors_per_second.value, waiting_controller.reconciles_per_second.value)
    ratios = (failed_ratio, client.refused_ratio.value, client.server_error_ratio.value)
    return all(ratio is not None and ratio < case.thresholds.error_ratio for ratio in ratios)


def retries_dominate(case: Case) -> bool | None:
    """Whether retries make a large part of the operator's load; None if the figures leave that open.

    True if another client writes to the same objects, and there are at least `thresholds.fewest_errors` conflicts, and
    `thresholds.error_ratio` conflicts for each reconcile. Otherwise the answer is that of `errors_dominate`, which asks
    whether `thresholds.error_ratio` of the reconciles fail.
    """
    thresholds = case.thresholds
    min_conflicts = max(thresholds.fewest_errors, thresholds.error_ratio * case.reconciles)
    if case.conflicts >= min_conflicts and has_foreign_writer(case):
        return True
    return errors_dominate(case)


def writes_mostly_fail(case: Case) -> bool:
    """Whether the operator's API requests are mostly attempts at writes that keep failing.

    If the response codes are known, at least `_MIN_FAILING_WRITES_RATIO` of the API requests must be refused or get a
    server error. Otherwise more than `MAX_CONFLICT_RATIO` of the reconciles must fail, and `errors_dominate` must be
    True, which it is not for fewer than `thresholds.fewest_errors` failures. False if neither is known.
    """
    client = case.signals.client
    if client.refused_ratio.known and client.server_error_ratio.known:
        failing_ratio = client.refused_ratio.or_else(0.0) + client.server_error_ratio.or_else(0.0)
        return failing_ratio >= _MIN_FAILING_WRITES_RATIO
    return bool(errors_dominate(case)) and (case.failed_ratio or 0.0) > MAX_CONFLICT_RATIO


def has_foreign_writer(case: Case) -> bool:
    """Whether another client seems to change the operator's objects.

    An operator that only conflicts with its own stale cache writes several times in each reconcile. If it reconciles
    far more often than it writes, somebody else's writes must trigger those reconciles. The limit is
    `thresholds.passive_reconciles_per_write`, and an episode without writes counts as having one. False if the writes
    are unknown.
    """
    writes_per_second = case.signals.client.write_requests_per_second.value
    if writes_per_second is None:
        return False
    write_count = writes_per_second * case.signals.window.seconds
    return case.reconciles >= case.thresholds.passive_reconciles_per_write * max(write_count, 1.0)
