"""Points out two figures that look alarming on a dashboard, but are no reason to change a setting.

The first is the wait in the operator's rate limiter. Its metric counts the API requests of all callers, such as the
recorder of Events. If the reconcile workers are idle, the API requests that wait there delay no reconcile. Such waits
are pointed out if at least `thresholds.limited_requests_share` of the API requests wait.

The second is the 0.99 quantile of the queue wait. Each bucket of that histogram is ten times as wide as the one before.
Suppose that 98 objects wait 0.01 s, and two objects wait 1.1 s. These two lie in the bucket from 1 s to 10 s, so
interpolation gives a quantile of 5.5 s, although no object waited nearly that long. The mean of 0.03 s is exact. A
quantile is pointed out if it is at least `thresholds.wait_warning_seconds`, and at least
`thresholds.misread_quantile_factor` times the mean. `_find_inflated_quantile` has the exceptions.

The finding is always only information.
"""

from typing import NamedTuple

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, evidence, finding
from advisor.knowledge.metrics.controller import QUEUE_BUCKETS_SECONDS
from advisor.model.finding import Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import capitalise
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.METRICS_MISREAD,
    title="A figure is easily misread",
    decisions=(Decision("A harmless figure looks alarming", "use means and busy time"),),
    meaning=(
        "A figure looks alarming and is not: limiter waits of callers that are not workers, or a quantile that is "
        "interpolated within a very wide bucket."
    ),
    condition=(
        "Many requests wait in the limiter although workers are idle and no key waits: other callers sent them "
        "(events, the lease, informers). Or a queue wait's 0.99 quantile lies inside a wide bucket and far above the "
        "mean."
    ),
    refuted_by="Busy workers, which then sent these requests; native histograms, whose buckets are narrow.",
    what_to_do="Judge by time spent and by means (sum / count); look at the workers before the limiter.",
    what_not_to_do="Do not raise QPS for waits that delay no reconcile, and do not size anything from such a quantile.",
    rests_on=(
        "Each bucket of the queue's histograms is ten times as wide as the one before "
        "(kubernetes-sigs/controller-runtime, `pkg/internal/metrics/workqueue.go`). The limiter's histogram counts "
        "the requests of all callers (kubernetes/client-go, `rest/request.go`)."
    ),
    thresholds=("limited_requests_share", "idle_workers", "misread_quantile_factor"),
)


class _Misreading(NamedTuple):
    """A figure that looks alarming, and the part of a sentence that says why the figure is harmless."""

    explanation: str
    figure: Evidence


def _examine(case: Case) -> Finding | None:
    """Return one finding that explains all figures that are easily misread; None if there is no such figure."""
    results = [_find_harmless_limiter_waits(case)]
    results += [_find_inflated_quantile(case, controller) for controller in case.signals.controllers]
    misreadings = [misreading for misreading in results if misreading is not None]
    if not misreadings:
        return None
    explanations = "; ".join(misreading.explanation for misreading in misreadings)
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        summary=capitalise(f"{explanations}."),
        shown=tuple(misreading.figure for misreading in misreadings),
    )


def _find_harmless_limiter_waits(case: Case) -> _Misreading | None:
    """Return a misreading if workers are idle while `thresholds.limited_requests_share` of API requests are throttled.

    The result is None in any other case, also if the figures do not show whether the workers are idle (`Case.idle`).
    """
    limited_share = case.signals.client.limited_share
    if not case.idle or not limited_share.at_least(case.thresholds.limited_requests_share):
        return None
    return _Misreading(
        "API requests wait in the limiter, but reconcile workers are idle: other callers sent them",
        evidence("API requests that waited", limited_share),
    )


def _find_inflated_quantile(case: Case, controller: ControllerSignals) -> _Misreading | None:
    """Return a misreading if the 0.99 quantile of a controller's queue wait is long, and far above the mean.

    Otherwise the result is None. It is also None if either figure is unknown, if the mean is 0, or if the quantile is
    above the histogram's last bucket (`QUEUE_BUCKETS_SECONDS`).
    """
    quantile_seconds = controller.queue_wait_seconds_p99.value
    mean_seconds = controller.queue_wait_seconds_mean.value
    if quantile_seconds is None or not mean_seconds:
        return None
    is_far_above_mean = quantile_seconds >= case.thresholds.misread_quantile_factor * mean_seconds
    is_alarming = quantile_seconds >= case.thresholds.wait_warning_seconds
    if not is_far_above_mean or not is_alarming:
        return None

    bucket_end_seconds = next((bound for bound in QUEUE_BUCKETS_SECONDS if bound >= quantile_seconds), None)
    if bucket_end_seconds is None:
        return None
    return _Misreading(
        f"the 0.99 quantile of the queue wait is interpolated within a bucket up to {bucket_end_seconds:g} s; "
        "the mean is exact",
        evidence(f"queue wait of {controller.controller}, 0.99 quantile", controller.queue_wait_seconds_p99),
    )


RULE = Rule(_PAGE, _examine)
