"""Series that this kind of operator exposes are missing."""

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


def _blind(case: Case) -> bool:
    """Whether queue series are missing and a controller works whose queue wait is unknown."""
    if not any(name.startswith("workqueue_") for name in case.signals.absent_series):
        return False
    return any(
        controller.reconciles.or_else(0.0) > 0.0
        and not (controller.waiting_key_seconds.known or controller.queue_wait_seconds_mean.known)
        for controller in case.signals.controllers
    )


def _examine(case: Case) -> Finding | None:
    signals = case.signals
    absent = signals.absent_series
    if case.is_standby and not signals.controllers:
        return None  # a standby has no such series by design
    if case.is_operator_hidden:
        return None  # insufficient-data says so
    makes_requests = signals.client.requests_per_second.or_else(0.0) > 0.0
    lacks_request_times = makes_requests and not signals.client.request_seconds_mean.known
    if not absent and not lacks_request_times:
        return None
    shown = [Evidence(text=f"absent: {name}") for name in absent]
    if lacks_request_times:
        shown.append(evidence("API request duration", signals.client.request_seconds_mean))
        if not signals.settings.limiter_off:
            shown.append(evidence("limiter wait", signals.client.limiter_wait_seconds_mean))
    return finding(
        case,
        _PAGE,
        severity=Severity.WARNING if absent and not case.waiting_is_short else Severity.INFO,
        summary=(
            "Core series of the operator are missing, so part of the diagnosis is not possible."
            if absent
            else "The data lacks this operator's API latency and limiter wait; both are inferred where possible."
        ),
        shown=tuple(shown),
        refuses=_blind(case),
        next_steps=("scrape the operator's own metrics port without dropping series",) if absent else (),
    )


RULE = Rule(
    _PAGE,
    _examine,
    role=Role.ABOUT_DATA,
    keep_workers="series that would show the cause are missing; complete the metrics first",
)
