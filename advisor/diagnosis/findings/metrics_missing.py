"""Reports metrics that the diagnosis needs and the input lacks.

Core series are the metrics that every operator built on controller-runtime has, such as `workqueue_depth`. If one is
missing, something has probably dropped it on the way. The finding is then a warning, unless objects are known to wait
only briefly anyway (`Case.waiting_is_short`). The durations of API requests are not core series, and KubeRay exposes
them only from 1.7 on. If only they are missing, the finding is information. `_examine` has the cases without a finding,
such as a standby replica.

Suppose that a Prometheus drops all `workqueue_*` series, and shows 500 reconciles. The operator works, but nothing says
how long objects wait. The finding is a warning that lists the missing series, and it refuses any recommendation. Only
such a hidden queue wait leads to a refusal; other missing series do not.
"""

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Page, Role, Rule, evidence, finding
from advisor.model.finding import Evidence, Finding, FindingCode, Severity

_PAGE = Page(
    code=FindingCode.METRICS_MISSING,
    title="Series are missing",
    decisions=(),
    meaning=(
        "Series that every controller-runtime operator has are missing, or series that this release should have. A "
        "missing series is not a zero: every figure that needs it is unknown."
    ),
    condition="Core series are missing while the process exposes others, or client durations are not exposed.",
    refuted_by="A standby replica, which has no controller series by design.",
    what_to_do=(
        "Scrape the operator's own port 8080, check metric relabelling, and check that no other library has registered "
        "the work queue's metrics; from KubeRay 1.7 the client's durations and limiter waits are exposed as well."
    ),
    what_not_to_do="Do not read a missing series as zero.",
    rests_on=(
        "The library registers the queue's series in every operator (kubernetes-sigs/controller-runtime, "
        "`pkg/internal/metrics/workqueue.go`); KubeRay 1.7 adds those of the client (ray-project/kuberay, "
        "`ray-operator/controllers/ray/metrics/client_go_metrics.go`)."
    ),
)


def _examine(case: Case) -> Finding | None:
    """Return the finding if core series are missing, or if the operator makes API requests of unknown duration.

    Otherwise the result is None. It is also None for a standby replica without controller series, which it lacks by
    design. And it is None if the operator cannot be seen at all, because the finding `insufficient-data` already says
    so.

    The finding is a warning if core series are missing and the queue wait is not known to be short. Otherwise it is
    information. It refuses any recommendation only if a `workqueue_*` series is missing, and a controller that does
    reconcile has an unknown queue wait.
    """
    signals = case.signals
    if case.is_standby and not signals.controllers:
        return None
    if case.is_operator_hidden:
        return None
    is_making_requests = signals.client.requests_per_second.or_else(0.0) > 0.0
    lacks_request_times = is_making_requests and not signals.client.request_seconds_mean.known
    lacks_core_series = bool(signals.absent_series)
    if not lacks_core_series and not lacks_request_times:
        return None

    figures = [Evidence(text=f"absent: {name}") for name in signals.absent_series]
    if lacks_request_times:
        figures.append(evidence("API request duration", signals.client.request_seconds_mean))
        if not signals.settings.limiter_off:
            figures.append(evidence("limiter wait", signals.client.limiter_wait_seconds_mean))
    if lacks_core_series:
        summary = "Core series of the operator are missing, so part of the diagnosis is not possible."
    else:
        summary = "The data lacks this operator's API latency and limiter wait; both are inferred where possible."
    may_hide_a_problem = lacks_core_series and not case.waiting_is_short
    return finding(
        case,
        _PAGE,
        severity=Severity.WARNING if may_hide_a_problem else Severity.INFO,
        summary=summary,
        shown=tuple(figures),
        refuses=_is_queue_wait_hidden(case),
        next_steps=("scrape the operator's own metrics port without dropping series",) if lacks_core_series else (),
    )


def _is_queue_wait_hidden(case: Case) -> bool:
    """Whether a `workqueue_*` series is missing, and a controller that does reconcile has an unknown queue wait."""
    lacks_queue_series = any(name.startswith("workqueue_") for name in case.signals.absent_series)
    if not lacks_queue_series:
        return False
    for controller in case.signals.controllers:
        is_working = controller.reconciles.or_else(0.0) > 0.0
        is_wait_known = controller.waiting_key_seconds.known or controller.queue_wait_seconds_mean.known
        if is_working and not is_wait_known:
            return True
    return False


RULE = Rule(
    _PAGE,
    _examine,
    role=Role.ABOUT_DATA,
    keep_workers="series that would show the cause are missing; complete the metrics first",
)
