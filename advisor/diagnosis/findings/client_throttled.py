"""The operator's own client limiter takes the workers' time."""

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, SLIGHT, Candidate, Support, estimate_request_seconds, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.versions import find_qps_upgrade
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import UNKNOWN_SIGNAL, format_setting, format_value
from advisor.model.signal import Unit
from advisor.model.steps import AdvisedStep

_PAGE = Page(
    code=FindingCode.CLIENT_THROTTLED,
    title="The operator's own rate limit (QPS) delays its API requests",
    decisions=(Decision("API requests wait in the client limiter", limiter="raise"),),
    meaning=(
        "Requests wait in the operator's own token bucket (`--qps`, `--burst`) before they are sent. There is one "
        "bucket for each kind of object, so Pods can wait while the total rate looks harmless. A worker that waits "
        "is busy, so queue wait and reconcile time rise as well."
    ),
    condition=(
        "The share of busy worker time spent in the limiter, bounded by the limiter histogram, the API server's time "
        "and CPU, is significant. Where the limiter histogram is not exposed (KubeRay before 1.7): throttling lines "
        "in the log for a significant part of the time, or busy workers while Pods are created at exactly the rate "
        "that QPS allows. Without an object timeline: slow writes, and enough POST requests to empty a bucket."
    ),
    refuted_by=(
        "No wait in the limiter histogram; a limiter that is switched off; a request rate that stays below QPS. "
        "Missing throttling lines refute nothing: waits under 1 s are never logged, and with one worker a wait cannot "
        "exceed 1 / QPS."
    ),
    what_to_do=(
        "Raise `--qps` and `--burst`, and with them the workers if keys would still wait. KubeRay before 1.5 lacks "
        "both flags, so upgrade it."
    ),
    what_not_to_do=(
        "Do not raise concurrency alone: workers that share a full bucket wait longer each and finish no more. Do not "
        "compare the total request rate with QPS: the limit is per kind."
    ),
    rests_on=(
        "The client library makes one token bucket for each REST client (kubernetes/client-go, `rest/config.go`), "
        "and the operator has one REST client for each kind (kubernetes-sigs/controller-runtime, "
        "`pkg/client/client_rest_resources.go`). Waits up to 1 s are not logged at the default level "
        "(kubernetes/client-go, `rest/request.go`)."
    ),
    thresholds=(
        "limiter_share",
        "limiter_noticed_share",
        "limited_requests_share",
        "plateau_tolerance",
        "batch_seconds",
        "batch_tolerance",
        "wait_warning_seconds",
        "idle_workers",
    ),
)


_MEASURED = (
    "Reconciles wait for the client's own rate limiter, not for the API server: more reconcile workers alone "
    "would only wait longer each."
)
_BATCH = "The batch needs more API requests than QPS lets through in reasonable time."
_INFERRED = "The wait itself is not in the data."
_MAX_WEIGHT = 0.9
"""Weight of the candidate if workers can send far more than QPS. Assumed: a setting alone is never certain."""


def _severity(case: Case, share: float) -> Severity:
    """Info where no key waits, workers are idle and no reconcile takes noticeably longer."""
    if case.effect is not Severity.INFO:
        return case.effect
    are_workers_busy = case.busy_workers >= case.thresholds.idle_workers
    longest_seconds = max(
        (
            signal.or_else(0.0)
            for controller in case.signals.controllers
            for signal in (controller.longest_running_seconds, controller.reconcile_seconds_p99)
        ),
        default=0.0,
    )
    is_reconcile_stretched = share * longest_seconds >= case.thresholds.wait_warning_seconds
    return Severity.WARNING if are_workers_busy or is_reconcile_stretched else Severity.INFO


def _examine(case: Case) -> Finding | None:
    # Retries of failing writes use up any QPS, and the limiter then protects the API server.
    if not causes.limiter_bound(case) or causes.writes_mostly_fail(case):
        return None
    signals = case.signals
    share = signals.budget.client_limiter.or_else(1.0)
    severity = _severity(case, share)
    may_be_other_callers = signals.budget.client_limiter.low == 0.0
    if severity is Severity.INFO and may_be_other_callers:
        return None

    return finding(
        case,
        _PAGE,
        severity=severity,
        confidence=_confidence(case),
        summary=_summarise(case),
        shown=_list_evidence(case),
        checks=(
            check(
                "Is the API server slow instead?",
                evidence("API server latency, mean", signals.client.api_seconds_mean),
                refuted=False if _is_wait_measured(case) else None,
                cause=FindingCode.API_SERVER_SLOW,
            ),
        ),
        next_steps=(_choose_step(case).value,),
        subject=signals.log.throttled_kind,
        lost_seconds=share * case.worker_bound_seconds,
    )


def _is_wait_measured(case: Case) -> bool:
    return case.signals.budget.client_limiter.known or case.signals.client.limiter_wait_seconds_mean.known


def _confidence(case: Case) -> Confidence:
    """High for a wait that is seen or follows from arithmetic; a rate at QPS is less, and slow writes least."""
    if _is_wait_measured(case) or causes.batch_seconds_at_qps(case) is not None:
        return Confidence.HIGH
    if causes.throttled_in_log(case):  # an excerpt alone shows neither how long it went on, nor who waited
        return Confidence.HIGH if case.signals.controllers else Confidence.LOW
    if case.signals.demand.sustained_pods_per_second.known:
        return Confidence.MEDIUM
    return Confidence.LOW


def _list_evidence(case: Case) -> tuple[Evidence, ...]:
    signals = case.signals
    shown = []
    if (batch_seconds := causes.batch_seconds_at_qps(case)) is not None:
        text = f"API requests of the batch at QPS: {format_value(batch_seconds, Unit.SECONDS)} at least"
        origin = "items x calls per item / QPS"
        shown.append(Evidence(text=text, value=batch_seconds, unit=Unit.SECONDS.value, origin=origin))

    if _is_wait_measured(case):
        shown += [
            evidence("limiter share of reconcile time", signals.budget.client_limiter),
            evidence("limiter wait of an API request, mean", signals.client.limiter_wait_seconds_mean),
            evidence("API requests that waited", signals.client.limited_share),
        ]
    else:
        shown += [
            evidence("Pods created, sustained", signals.demand.sustained_pods_per_second),
            evidence("POST requests", signals.client.post_requests_per_second),
            evidence("write latency, estimated from reconcile times", signals.client.inferred_write_seconds_mean),
            evidence("limiter wait of an API request, 0.99 quantile", signals.client.limiter_wait_seconds_p99),
            evidence("longest limiter wait in the log", signals.log.throttle_wait_seconds_peak),
            _describe_throttling_lines(case),
        ]

    qps = signals.settings.qps
    qps_text = format_setting("qps", qps.value, UNKNOWN_SIGNAL)
    burst_text = format_setting("burst", signals.settings.burst.value, UNKNOWN_SIGNAL)
    text = f"QPS {qps_text}, Burst {burst_text}"
    return (*shown, Evidence(text=text, value=qps.value, unit=Unit.PER_SECOND.value, origin=qps.detail))


def _describe_throttling_lines(case: Case) -> Evidence:
    """Return the lines as they were counted; only a facts file states them for an hour."""
    lines, logged = case.signals.log.throttle_lines, case.signals.logged_throttling
    if case.scrapes or lines.value is None:
        return evidence("throttling lines in the log", lines)
    if logged is None:
        hours = case.signals.window.seconds / 3600.0
        return evidence("throttling lines per hour", replace(lines, value=lines.value / hours))
    length = f" in {format_value(logged.log_seconds, Unit.SECONDS)}" if logged.log_seconds else ""
    text = f"throttling lines in the log: {logged.line_count:,}{length}"
    return Evidence(text=text, value=logged.line_count, unit=Unit.COUNT.value, origin="operator log")


def _summarise(case: Case) -> str:
    if _is_wait_measured(case):
        return _MEASURED
    if causes.batch_seconds_at_qps(case) is not None:
        return _BATCH
    return _describe_signs(case)


def _describe_signs(case: Case) -> str:
    """Say what points to the limiter where its mean wait is unknown, with the figures that do."""
    signals = case.signals
    qps, pods = signals.settings.qps.value, signals.demand.sustained_pods_per_second.value
    requests, tolerance = signals.client.requests_per_second.value, case.thresholds.plateau_tolerance
    if slowest := signals.client.limiter_wait_seconds_p99.value:
        return (
            f"The slowest 1% of its API requests waited {format_value(slowest, Unit.SECONDS)} or more in the limiter."
        )
    if peak := signals.log.throttle_wait_seconds_peak.value:
        return f"By its log, an API request waited {format_value(peak, Unit.SECONDS)} in the client's own limiter."
    if signals.log.throttle_lines.value:
        return "By its log, the client's own limiter has held up or refused API requests."
    for subject, rate in (("Pods are created", pods), ("API requests go out", requests)):
        if qps and rate and abs(rate - qps) <= tolerance * qps:
            return f"{subject} at {rate:.3g} a second while objects wait, and QPS allows {qps:g}. {_INFERRED}"
    return f"Writes take long while objects wait, and there are enough of them to exhaust QPS. {_INFERRED}"


def _choose_step(case: Case) -> AdvisedStep:
    settings = case.signals.settings
    needs_upgrade = settings.is_kuberay and find_qps_upgrade(settings.version) is not None
    return AdvisedStep.UPGRADE_FOR_QPS if needs_upgrade else AdvisedStep.RAISE_QPS


def _suspect(case: Case) -> Candidate | None:
    """Likely if the workers, each with one request after the other, can send more than QPS."""
    if causes.limiter_bound(case) is not None:
        return None
    qps = case.signals.settings.qps.value
    request_seconds = estimate_request_seconds(case)
    are_requests_slow = request_seconds >= case.thresholds.slow_write_seconds

    sent_rate = case.signals.client.requests_per_second.or_else(0.0)
    if qps:
        workers = sum(controller.max_concurrent_reconciles.or_else(1.0) for controller in case.signals.controllers)
        max_rate = max(sent_rate, max(1.0, workers) / case.thresholds.usual_write_seconds)
        weight = _MAX_WEIGHT * max_rate / (max_rate + qps)
        can_send = f"{workers:.0f} reconcile worker{'' if workers == 1.0 else 's'} can send some"
        sends = "the client sends" if sent_rate == max_rate else can_send
        reason = f"{sends} {max_rate:.0f} API requests a second, and QPS is {qps:g}"
    else:
        are_requests_quick = request_seconds > 0.0 and not are_requests_slow
        weight = SLIGHT if are_requests_quick else EVEN
        reason = "QPS and the limiter's wait are not known"

    if are_requests_slow and not case.seems_idle:
        support = Support.FIGURE
    elif qps:
        support = Support.SETTING
    else:
        support = Support.NONE
    figures = (
        "client.limiter_wait_seconds_mean",
        "client.requests_per_second",
        *name_figures(case, "api_calls_per_reconcile"),
    )
    return Candidate(_PAGE.code, weight, reason, figures, support)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator's own rate limit (QPS) delayed its API requests",
    charted=("limiter_wait_seconds_mean", "queue_wait_seconds_mean"),
    excludes=(FindingCode.WORKERS_SATURATED,),
    suspect=_suspect,
    causal_order=40,
    fixed_by="limiter",
    is_bottleneck=True,
    keep_workers="the client limiter delays reconciles; more reconcile workers would wait in it as well",
    as_new_limit="the operator's own client limiter is now the limit",
    is_about_waits=True,
)
