"""Whether failed reconciles and write conflicts make a load of their own."""

from advisor.diagnosis.case import Case
from advisor.model.finding import Severity
from advisor.model.signal import divide

MAX_CONFLICT_RATIO = 0.5
"""Largest share of failed reconciles that conflicts explain.

The retry reads the new object and usually succeeds, so at most every second reconcile fails.
"""
_FAILING_WRITES_RATIO = 0.25
"""Each failed creation of a Pod brings an Event and a status, which succeed. So a third fail if all creations do."""


def errors_dominate(case: Case) -> bool | None:
    """Whether a material part of the reconciles fails, without conflicts and control flow."""
    ratio = case.failed_ratio
    if ratio is None:
        return None
    may_all_be_conflicts = case.has_uncounted_conflicts and ratio < MAX_CONFLICT_RATIO
    if may_all_be_conflicts:
        return None

    errors = case.true_errors
    if case.is_excerpt:
        errors = ratio * sum(controller.counted_reconciles.or_else(0.0) for controller in case.signals.controllers)
    is_noise = errors is not None and errors < case.thresholds.fewest_errors
    return ratio >= case.thresholds.error_ratio and not is_noise and not _are_beside_backlog(case)


def _are_beside_backlog(case: Case) -> bool:
    """Whether the failures are not those of the controller whose keys wait, nor of writes, which all of them share.

    Each controller has its own workers. That of RayServices, for example, fails until a new head answers.
    """
    waiting, client = case.longest_waiting, case.signals.client
    if waiting is None or case.scrapes is None or case.harm_of(waiting) is Severity.INFO:
        return False
    failed_ratio = divide(waiting.errors_per_second.value, waiting.reconciles_per_second.value)
    ratios = (failed_ratio, client.refused_ratio.value, client.server_error_ratio.value)
    return all(ratio is not None and ratio < case.thresholds.error_ratio for ratio in ratios)


def retries_dominate(case: Case) -> bool | None:
    """Whether retries after failures or conflicts with another client are a material load."""
    thresholds = case.thresholds
    min_conflicts = max(thresholds.fewest_errors, thresholds.error_ratio * case.reconciles)
    if case.conflicts >= min_conflicts and foreign_writer(case):
        return True
    return errors_dominate(case)


def writes_mostly_fail(case: Case) -> bool:
    """Whether the requests are mostly retries of failing writes: by responses, or else by failed reconciles."""
    client = case.signals.client
    if client.refused_ratio.known and client.server_error_ratio.known:
        return client.refused_ratio.or_else(0.0) + client.server_error_ratio.or_else(0.0) >= _FAILING_WRITES_RATIO
    return bool(errors_dominate(case)) and (case.failed_ratio or 0.0) > MAX_CONFLICT_RATIO


def foreign_writer(case: Case) -> bool:
    """Whether another client writes to the objects: far more reconciles than own writes.

    An operator that conflicts with its own stale cache writes several times for each reconcile.
    """
    writes_per_second = case.signals.client.write_requests_per_second.value
    if writes_per_second is None:
        return False
    writes = writes_per_second * case.signals.window.seconds
    return case.reconciles >= case.thresholds.passive_reconciles_per_write * max(writes, 1.0)
