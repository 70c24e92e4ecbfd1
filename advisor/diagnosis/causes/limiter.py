"""Whether the operator's own rate limiter for API requests holds it back.

The limiter is a token bucket in client-go. It holds up to Burst tokens, and gains QPS tokens a second. Each API request
takes a token, and waits if the bucket is empty. KubeRay has one such bucket for each kind of object.

Not every release measures that wait, so the evidence is tried from the most direct to the least direct:

1. The share of the workers' busy time that they spend in the limiter. From `thresholds.limiter_share`, the limiter is
   the cause. The smaller `thresholds.limiter_noticed_share` is enough if `thresholds.limited_requests_share` of the API
   requests have to wait.
2. How long API requests wait in the limiter. Suppose that QPS is 20, the mean wait is 0.2 s, and 10 workers are busy.
   Then 20 x 0.2 = 4 requests wait at any moment, which is 40% of the busy workers.
3. The rate of API requests. If objects queue while Pods are created at 19 a second, and QPS is 20, the limiter is what
   caps that rate. That holds for any rate within `thresholds.plateau_tolerance` of QPS. At a lower rate, the limiter is
   excluded.

`is_limiter_bound` has all rules and their exceptions, such as waits that are too short to matter.
"""

import math

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import ZERO_QPS_MEANS
from advisor.knowledge.logs import THROTTLE_LINE_INTERVAL_SECONDS
from advisor.model.signals import ControllerSignals

_NEGLIGIBLE_WAIT_SECONDS = 0.0005
"""A mean wait in the rate limiter below this is too short to matter, and excludes the limiter as a cause. The limiter
is not excluded in this way if `_NEGLIGIBLE_SHARE` or more of the API requests wait, if some waits are long
(`_has_long_waits`), or if the mean is exactly 0. The value is assumed: it is a tenth of the 5 ms that a quick write
takes."""
_NEGLIGIBLE_SHARE = 0.02
"""If less than this share of the API requests, or of the busy workers, waits in the rate limiter, that is as good as
none. For the busy workers, such an estimate excludes the limiter, unless its share of their time is measured or some
waits are long. For the API requests, this limit is used only together with a mean wait below
`_NEGLIGIBLE_WAIT_SECONDS`. The value is assumed."""
_RARELY_EMPTY_FACTOR = 0.2
"""The rate limiter's bucket counts as often empty if `thresholds.limited_requests_share` of the API requests wait. It
counts as rarely empty below this factor times that share. The value is assumed."""


def is_limiter_bound(case: Case) -> bool | None:
    """Whether the operator's own rate limiter (QPS and Burst) holds it back; None if the figures leave that open.

    The first of these rules that applies decides:

    1. The limiter is switched off, or its mean wait is above 0 but below `_NEGLIGIBLE_WAIT_SECONDS` and nothing shows
       that `_NEGLIGIBLE_SHARE` of the requests wait or that some wait long: False.
    2. The limiter's share of the workers' busy time is measured: True from `thresholds.limiter_share`, or from less
       with further signs (`_is_measured_share_large`), and otherwise False.
    3. API requests wait long in the limiter (`_has_long_waits`), and the workers are not idle: True.
    4. API requests rarely wait (`_RARELY_EMPTY_FACTOR`), or by an estimate less than `_NEGLIGIBLE_SHARE` of the busy
       workers do: False.
    5. By that estimate, at least `thresholds.limiter_share` of the busy workers wait, and the workers are not idle:
       True.
    6. QPS explains a slow batch, or the rate of API requests is within `thresholds.plateau_tolerance` of QPS while
       objects wait for a worker: True.
    7. The rate of API requests in the busiest bucket is further below QPS than that: False. Otherwise: None.
    """
    if case.signals.settings.limiter_off or _is_wait_negligible(case):
        return False
    if case.signals.budget.client_limiter.known:
        return _is_measured_share_large(case)

    # The limiter's share of the workers' time is unknown. The next best evidence is how long API requests wait in it.
    if _has_long_waits(case):
        return True
    if _is_waiting_rare(case):
        return False
    waiting_share = _estimate_waiting_share(case) or 0.0
    # If the workers are idle, the API requests that wait come from other parts of the operator, and delay no reconcile.
    if waiting_share >= case.thresholds.limiter_share and not case.idle:
        return True

    # The weakest evidence is a comparison of the rate of API requests with QPS.
    if batch_seconds_at_qps(case) is not None or _is_rate_capped_at_qps(case):
        return True
    return False if _is_rate_below_qps(case) else None


def do_requests_hardly_wait(case: Case) -> bool:
    """Whether the figures show that waits in the rate limiter are too short or too rare to matter; False if unknown.

    Too short is a mean above 0 but below `_NEGLIGIBLE_WAIT_SECONDS`, if nothing shows that `_NEGLIGIBLE_SHARE` of the
    API requests wait or that some wait long. Too rare means that the bucket is rarely empty (`_RARELY_EMPTY_FACTOR`),
    or that less than `_NEGLIGIBLE_SHARE` of the busy workers wait.
    """
    return _is_wait_negligible(case) or _is_waiting_rare(case)


def _is_wait_negligible(case: Case) -> bool:
    """Whether the mean wait in the rate limiter is below `_NEGLIGIBLE_WAIT_SECONDS`, and hardly any wait is longer.

    Such a wait can still be a large share of the busy time if the workers have almost nothing else to do, but it holds
    nothing back. "Hardly any" means that no figure shows that `_NEGLIGIBLE_SHARE` or more of the requests wait, or that
    some wait long. False if the mean wait is unknown or exactly 0; other figures decide then.
    """
    client = case.signals.client
    is_mean_short = 0.0 < client.limiter_wait_seconds_mean.or_else(0.0) < _NEGLIGIBLE_WAIT_SECONDS
    has_some_waits = client.limited_share.at_least(_NEGLIGIBLE_SHARE) or _has_long_waits(case)
    return is_mean_short and not has_some_waits


def _is_measured_share_large(case: Case) -> bool:
    """Whether the workers spend enough of their busy time in the rate limiter for the limiter to be the cause.

    A share of `thresholds.limiter_share` is enough. So is `thresholds.limiter_noticed_share`, if at least
    `thresholds.limited_requests_share` of the API requests had to wait. A share that may reach
    `thresholds.limiter_share` at the upper end of its range is enough if the rate of API requests also stays within
    `thresholds.plateau_tolerance` of QPS while objects wait for a worker.
    """
    share = case.signals.budget.client_limiter
    thresholds = case.thresholds
    if share.at_least(thresholds.limiter_share):
        return True
    # The estimate of the share leaves room for every part of the busy time that is not measured. If those parts are in
    # fact small, the estimate is too low, and the upper end of its range is closer to the truth.
    may_be_large = (share.high or 0.0) >= thresholds.limiter_share
    if may_be_large and _is_rate_capped_at_qps(case):
        return True
    is_often_empty = case.signals.client.limited_share.at_least(thresholds.limited_requests_share)
    return is_often_empty and share.at_least(thresholds.limiter_noticed_share)


def _has_long_waits(case: Case) -> bool:
    """Whether API requests wait long in the rate limiter. Always False if the workers are idle.

    The waits are long if their mean is `thresholds.wait_warning_seconds` or more, if their 0.99 quantile is
    `thresholds.wait_target_seconds` or more, or if the log reports them often (`throttled_in_log`). A single log line
    with a wait of `thresholds.wait_target_seconds` is enough only if, for some controller, nothing says how long
    objects wait in the queue.
    """
    if case.idle:
        return False
    client = case.signals.client
    thresholds = case.thresholds
    is_mean_long = client.limiter_wait_seconds_mean.at_least(thresholds.wait_warning_seconds)
    is_tail_long = client.limiter_wait_seconds_p99.at_least(thresholds.wait_target_seconds)
    # Somebody who quotes one such line and little else has picked it on purpose. In a whole log beside metrics, one
    # line may be an exception, so that log is judged by its number of lines.
    has_long_line = case.signals.log.throttle_wait_seconds_peak.at_least(thresholds.wait_target_seconds)
    is_line_only_evidence = has_long_line and not case.waiting_is_known
    return is_mean_long or is_tail_long or is_line_only_evidence or throttled_in_log(case)


def throttled_in_log(case: Case) -> bool:
    """Whether the log reports waits in the rate limiter for `thresholds.limiter_noticed_share` of the episode.

    client-go logs a wait of more than a second, but writes at most one such line in `THROTTLE_LINE_INTERVAL_SECONDS`.
    So each line stands for that much time. A short episode needs one line. False without a log.
    """
    min_throttled_seconds = case.thresholds.limiter_noticed_share * case.signals.window.seconds
    min_lines = max(1.0, min_throttled_seconds / THROTTLE_LINE_INTERVAL_SECONDS)
    return case.signals.log.throttle_lines.at_least(min_lines)


def _is_waiting_rare(case: Case) -> bool:
    """Whether API requests rarely wait in the rate limiter, or less than `_NEGLIGIBLE_SHARE` of the busy workers do.

    A mean wait of 0 shows that too. False if none of these figures is known.
    """
    if case.signals.client.limiter_wait_seconds_mean.value == 0.0:
        return True
    rare_share = _RARELY_EMPTY_FACTOR * case.thresholds.limited_requests_share
    if case.signals.client.limited_share.below(rare_share):
        return True
    waiting_share = _estimate_waiting_share(case)
    return waiting_share is not None and waiting_share < _NEGLIGIBLE_SHARE


def _estimate_waiting_share(case: Case) -> float | None:
    """Return the share of the busy workers that wait in the rate limiter, estimated from the mean wait.

    An empty bucket passes QPS requests a second. So by Little's law, a wait of 0.2 s at a QPS of 20 means that 4
    requests are waiting. With 10 busy workers, the result is 0.4. The result can be above 1. Return None if the wait is
    unknown, or if QPS or the busy workers are unknown or 0.
    """
    wait_seconds = case.signals.client.limiter_wait_seconds_mean.value
    qps = case.signals.settings.qps.value
    if wait_seconds is None or not qps or not case.busy_workers:
        return None
    return qps * wait_seconds / case.busy_workers


def batch_seconds_at_qps(case: Case) -> float | None:
    """Return how long a batch of objects takes because of QPS alone, if that explains why the batch is slow.

    For example, 500 objects with 4 API requests each, at a QPS of 20 and a Burst of 200, need (2,000 - 200) / 20 =
    90 s. That explains the batch if it leaves at most `thresholds.batch_tolerance` of the batch's real duration
    unexplained. If that time is unknown, the result must be at least `thresholds.batch_seconds`, and the API requests
    must not be known to go out more slowly than QPS allows (`_is_rate_below_qps`). An unknown Burst counts as 0.

    Return None if QPS does not explain the batch, if the result is below `thresholds.wait_target_seconds`, or if the
    figures describe no batch. Also return None if QPS is unknown, or is not a positive number.
    """
    demand = case.signals.demand
    settings = case.signals.settings
    thresholds = case.thresholds
    item_count = demand.items_in_burst.value
    requests_per_item = demand.api_calls_per_item.value
    qps = settings.qps.value
    if not item_count or not requests_per_item or not qps or qps < 0:
        return None

    # A full bucket lets the first Burst requests pass without a wait.
    limited_requests = max(0.0, item_count * requests_per_item - (settings.burst.value or 0.0))
    needed_seconds = limited_requests / qps
    if needed_seconds < thresholds.wait_target_seconds:
        return None

    observed_seconds = demand.drain_seconds.value
    if observed_seconds is None:
        # If requests go out more slowly than QPS allows, something else holds the batch up.
        is_cause = needed_seconds >= thresholds.batch_seconds and not _is_rate_below_qps(case)
    else:
        is_cause = needed_seconds >= (1.0 - thresholds.batch_tolerance) * observed_seconds
    return needed_seconds if is_cause else None


def _is_rate_capped_at_qps(case: Case) -> bool:
    """Whether objects wait for a worker while the rate of API requests is within `thresholds.plateau_tolerance` of QPS.

    Any other bottleneck would give just that rate only by chance. False if no objects wait, or if QPS is unknown or not
    positive.

    The rate is that of new Pods. If that rate is unknown, the result is False if the other figures show a rate too far
    below QPS (`_is_rate_below_qps`). Failing that, it is True if the operator has slow writes that it does not time. As
    a last resort, the rate of all API requests is compared with QPS, but not for KubeRay, which has several buckets.
    """
    signals = case.signals
    qps = signals.settings.qps.value
    if not case.backlogged or qps is None or qps <= 0:
        return False
    tolerance = case.thresholds.plateau_tolerance * qps

    # KubeRay's client has a bucket for each kind of object, so QPS caps the rate of one kind, such as Pods.
    pods_per_second = signals.demand.sustained_pods_per_second.value
    if pods_per_second is not None:
        return abs(pods_per_second - qps) <= tolerance

    # The rate of one kind is unknown. If it may reach QPS, and the busy time shows slow writes, the limiter fits both.
    if _is_rate_below_qps(case):
        return False
    if case.has_slow_untimed_writes:
        return True

    # Only the rate of all API requests is left. With KubeRay's several buckets, it means nothing if that sum equals
    # QPS. Another operator may have a single bucket.
    has_several_buckets = any(case.is_known_controller(controller) for controller in signals.controllers)
    requests_per_second = case.ranges["client.requests_per_second"].low
    return not has_several_buckets and abs(requests_per_second - qps) <= tolerance


def _is_rate_below_qps(case: Case) -> bool:
    """Whether even the busiest bucket of the rate limiter is more than `thresholds.plateau_tolerance` below QPS.

    If QPS is unknown or 0, client-go's default (`ZERO_QPS_MEANS`) is assumed. False if nothing is known about the rate.
    """
    qps = case.signals.settings.qps.value or ZERO_QPS_MEANS
    return _estimate_busiest_bucket_rate(case) < (1.0 - case.thresholds.plateau_tolerance) * qps


def _estimate_busiest_bucket_rate(case: Case) -> float:
    """Return how many API requests a second go through the busiest bucket of the rate limiter; infinity if unknown.

    The most specific known figure is used: the rate of new Pods, or else the rate of all POST requests, or else an
    upper bound on the rate of all API requests.
    """
    for rate in (case.signals.demand.sustained_pods_per_second, case.signals.client.post_requests_per_second):
        if rate.value is not None:
            return rate.value
    max_rate_by_reconciles = sum(_estimate_max_rate(case, controller) for controller in case.signals.controllers)
    max_rate_by_laws = case.ranges["client.requests_per_second"].high
    return min(max_rate_by_laws, max_rate_by_reconciles or math.inf)


def _estimate_max_rate(case: Case, controller: ControllerSignals) -> float:
    """Return the API requests a second that a controller would send if each reconcile made every request it can make.

    The result is infinity if there is no such bound. That is so if the controller's requests are unknown, if their
    number grows with the worker Pods of an object, or if its rate of reconciles is unknown or 0.
    """
    program = case.signals.profile.program(controller.controller)
    reconciles_per_second = controller.reconciles_per_second.value
    if program is None or not reconciles_per_second:
        return math.inf
    has_requests_per_pod = any(cost.count_per_worker_pod for cost in program.requests)
    if has_requests_per_pod:
        return math.inf
    return reconciles_per_second * sum(cost.count for cost in program.requests)
