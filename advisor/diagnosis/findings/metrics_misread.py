"""Figures that are easily misread."""

from collections.abc import Iterator

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, evidence, finding
from advisor.knowledge.metrics.controller import QUEUE_BUCKETS_SECONDS
from advisor.model.finding import Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import capitalise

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


def _misreadings(case: Case) -> Iterator[tuple[str, Evidence]]:
    client, limits = case.signals.client, case.thresholds
    idle = case.busy_workers < limits.idle_workers and not case.backlogged
    if idle and client.limited_share.at_least(limits.limited_requests_share):
        yield (
            "API requests wait in the limiter, but reconcile workers are idle: other callers sent them",
            evidence("API requests that waited", client.limited_share),
        )
    for controller in case.signals.controllers:
        quantile, mean = controller.queue_wait_seconds_p99.value, controller.queue_wait_seconds_mean.value
        if quantile is None or not mean or quantile < limits.misread_quantile_factor * mean:
            continue
        above = [bound for bound in QUEUE_BUCKETS_SECONDS if bound >= quantile]
        if above and quantile >= limits.wait_warning_seconds:
            reading = f"the 0.99 quantile of the queue wait is interpolated within a bucket up to {above[0]:g} s"
            shown = evidence(f"queue wait of {controller.controller}, 0.99 quantile", controller.queue_wait_seconds_p99)
            yield f"{reading}; the mean is exact", shown


def _examine(case: Case) -> Finding | None:
    found = list(_misreadings(case))
    if not found:
        return None
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        summary=capitalise(f"{'; '.join(text for text, _ in found)}."),
        shown=tuple(figure for _, figure in found),
    )


RULE = Rule(_PAGE, _examine)
