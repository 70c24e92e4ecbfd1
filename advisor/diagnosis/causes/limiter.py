"""Whether the client's own rate limiter (QPS and Burst) holds the operator back."""

import math

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import ZERO_QPS_MEANS
from advisor.knowledge.logs import THROTTLE_LINE_INTERVAL_SECONDS
from advisor.model.signals import ControllerSignals

_NEGLIGIBLE_WAIT_SECONDS = 0.0005
"""A mean wait in the limiter that nobody notices. Assumed: a tenth of the 5 ms that a quick write takes."""
_NEGLIGIBLE_SHARE = 0.02
"""A share of the requests, or of the busy workers, that is as good as none. Assumed."""
_RARELY_EMPTY_PART = 0.2
"""Part of ``Thresholds.limited_requests_share`` below which the bucket is rarely empty. Assumed."""


def limiter_bound(case: Case) -> bool | None:
    """Whether the client's own rate limiter takes the time, measured or by the request rate."""
    if case.signals.settings.limiter_off or _wait_is_negligible(case):
        return False
    if case.signals.budget.client_limiter.known:
        return _measured_share_is_large(case)

    # The limiter's share of the workers' time is unknown. The next best evidence is how long requests wait in it.
    if _requests_wait_long(case):
        return True
    if _few_requests_wait(case):
        return False
    waiting_share = _estimate_waiting_share(case) or 0.0
    # Beside idle workers, the requests that wait are those of other callers.
    if waiting_share >= case.thresholds.limiter_share and not case.idle:
        return True

    # Last, the rate of requests is compared with QPS.
    if batch_seconds_at_qps(case) is not None or _is_at_ceiling(case):
        return True
    return False if _rate_is_below_qps(case) else None


def _wait_is_negligible(case: Case) -> bool:
    """Whether requests pass the limiter without a wait, however little else the workers have to do."""
    client = case.signals.client
    is_mean_short = 0.0 < client.limiter_wait_seconds_mean.or_else(0.0) < _NEGLIGIBLE_WAIT_SECONDS
    some_requests_wait = client.limited_share.at_least(_NEGLIGIBLE_SHARE) or _requests_wait_long(case)
    return is_mean_short and not some_requests_wait


def _measured_share_is_large(case: Case) -> bool:
    """Whether workers spend much time in the limiter; less is enough if its bucket is often empty."""
    share, thresholds = case.signals.budget.client_limiter, case.thresholds
    if share.at_least(thresholds.limiter_share):
        return True
    # The estimate leaves room for every part of the time that is not measured, and is too low if those are small.
    may_be_large = (share.high or 0.0) >= thresholds.limiter_share
    if may_be_large and _is_at_ceiling(case):
        return True
    is_often_empty = case.signals.client.limited_share.at_least(thresholds.limited_requests_share)
    return is_often_empty and share.at_least(thresholds.limiter_noticed_share)


def _requests_wait_long(case: Case) -> bool:
    """Whether requests wait in the limiter for long while workers are not idle."""
    if case.idle:
        return False
    client, thresholds = case.signals.client, case.thresholds
    is_mean_long = client.limiter_wait_seconds_mean.at_least(thresholds.wait_warning_seconds)
    is_tail_long = client.limiter_wait_seconds_p99.at_least(thresholds.wait_target_seconds)
    # A single line counts for facts, which quote it on purpose; a whole log is judged by the number of lines.
    has_long_line = case.signals.log.throttle_wait_seconds_peak.at_least(thresholds.wait_target_seconds)
    is_line_only_evidence = has_long_line and not case.waiting_is_known
    return is_mean_long or is_tail_long or is_line_only_evidence or throttled_in_log(case)


def throttled_in_log(case: Case) -> bool:
    """Whether the log shows limiter waits over a second for a material part of the time.

    client-go writes at most one such line in ten seconds, so each line stands for ten seconds.
    """
    material_seconds = case.thresholds.limiter_noticed_share * case.signals.window.seconds
    min_lines = max(1.0, material_seconds / THROTTLE_LINE_INTERVAL_SECONDS)
    return case.signals.log.throttle_lines.at_least(min_lines)


def _few_requests_wait(case: Case) -> bool:
    """Whether the bucket is rarely empty, or hardly any worker waits for it."""
    rarely = _RARELY_EMPTY_PART * case.thresholds.limited_requests_share
    if case.signals.client.limited_share.below(rarely):
        return True
    waiting_share = _estimate_waiting_share(case)
    return waiting_share is not None and waiting_share < _NEGLIGIBLE_SHARE


def _estimate_waiting_share(case: Case) -> float | None:
    """Return the share of busy workers that wait in the limiter, from the mean wait.

    An empty bucket passes QPS requests a second, so by Little's law a wait of w seconds means w x QPS waiting requests.
    """
    wait_seconds = case.signals.client.limiter_wait_seconds_mean.value
    qps = case.signals.settings.qps.value
    if wait_seconds is None or not qps or not case.busy_workers:
        return None
    return qps * wait_seconds / case.busy_workers


def batch_seconds_at_qps(case: Case) -> float | None:
    """Return the time that a batch needs because of QPS; None if that does not explain its duration."""
    demand, settings, thresholds = case.signals.demand, case.signals.settings, case.thresholds
    items = demand.items_in_burst.value
    calls_per_item = demand.api_calls_per_item.value
    qps = settings.qps.value
    if not items or not calls_per_item or not qps or qps < 0:
        return None

    # A full bucket lets the first Burst requests pass without a wait.
    limited_calls = max(0.0, items * calls_per_item - (settings.burst.value or 0.0))
    needed_seconds = limited_calls / qps
    if needed_seconds < thresholds.wait_target_seconds:
        return None

    observed_seconds = demand.drain_seconds.value
    if observed_seconds is None:
        # If requests go out more slowly than QPS allows, something else holds the batch up.
        is_cause = needed_seconds >= thresholds.batch_seconds and not _rate_is_below_qps(case)
    else:
        is_cause = needed_seconds >= (1.0 - thresholds.batch_tolerance) * observed_seconds
    return needed_seconds if is_cause else None


def _is_at_ceiling(case: Case) -> bool:
    """Whether keys wait while requests go out at just the rate that QPS allows.

    Any other limit would give that number only by chance.
    """
    signals = case.signals
    qps = signals.settings.qps.value
    if not case.backlogged or qps is None or qps <= 0:
        return False
    tolerance = case.thresholds.plateau_tolerance * qps

    # KubeRay's client has a bucket for each kind of object, so the rate of one kind is what QPS caps.
    pods_per_second = signals.demand.sustained_pods_per_second.value
    if pods_per_second is not None:
        return abs(pods_per_second - qps) <= tolerance
    if _rate_is_below_qps(case):
        return False
    if case.has_slow_untimed_writes:
        return True

    # With several buckets, a sum over all kinds that equals QPS means nothing.
    is_known_operator = any(case.is_known_controller(controller) for controller in signals.controllers)
    requests_per_second = case.ranges["client.requests_per_second"].low
    return not is_known_operator and abs(requests_per_second - qps) <= tolerance


def _rate_is_below_qps(case: Case) -> bool:
    """Whether requests of the busiest kind are fewer than QPS allows; unknown QPS is client-go's default."""
    qps = case.signals.settings.qps.value or ZERO_QPS_MEANS
    return _estimate_busiest_rate(case) < (1.0 - case.thresholds.plateau_tolerance) * qps


def _estimate_busiest_rate(case: Case) -> float:
    """Return the requests a second that share one bucket, by the most specific figure that is known."""
    for rate in (case.signals.demand.sustained_pods_per_second, case.signals.client.post_requests_per_second):
        if rate.value is not None:
            return rate.value
    by_programs = sum(_bound_rate_by_program(case, controller) for controller in case.signals.controllers)
    return min(case.ranges["client.requests_per_second"].high, by_programs or math.inf)


def _bound_rate_by_program(case: Case, controller: ControllerSignals) -> float:
    """Return the requests a second of a controller if each reconcile made every request that it can make."""
    program = case.signals.profile.program(controller.controller)
    reconciles_per_second = controller.reconciles_per_second.value
    if program is None or not reconciles_per_second:
        return math.inf
    grows_with_pods = any(cost.count_per_worker_pod for cost in program.requests)
    if grows_with_pods:
        return math.inf
    return reconciles_per_second * sum(cost.count for cost in program.requests)
