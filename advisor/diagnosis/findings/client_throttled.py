"""Finds an operator whose reconcile workers wait in its own rate limiter, which `--qps` and `--burst` set.

The limiter is a token bucket for each kind of object. A full bucket lets Burst API requests pass immediately, and an
empty bucket lets QPS API requests pass each second. A worker that waits for a token counts as busy, so the operator
looks as if it had too few workers. But more workers would only share the same tokens.

Suppose that 100 new RayClusters need 500 Pods, and that QPS and Burst are both 20. With any number of workers, the Pods
then take at least (500 - 20) / 20 = 24 s. If the workers spend 96% of their busy time in the limiter, the finding
explains 96% of the time in which workers were busy or objects waited for a worker. A share of
`thresholds.limiter_share` is enough, and so is `thresholds.limiter_noticed_share` if
`thresholds.limited_requests_share` of the API requests wait. But there is no finding while many API requests are
refused or get a server error, because the retries of those requests use up any QPS (`_examine`).

KubeRay exposes the wait in the limiter only from 1.7 on. For earlier releases, `causes.is_limiter_bound` uses indirect
signs, such as the log, or a rate of Pods within `thresholds.plateau_tolerance` of QPS while objects wait for a worker.
The summary, the evidence and the confidence follow whichever sign was available.
"""

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, SLIGHT, Candidate, Support, estimate_request_seconds, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.versions import find_qps_upgrade
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import UNKNOWN_SIGNAL, format_setting, format_value
from advisor.model.instructions import AdvisedInstruction
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit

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
        "The workers spend a significant share of their busy time in the limiter. KubeRay before 1.7 does not expose "
        "that wait. There the advisor relies on indirect signs, such as throttling lines in the log, or Pods that are "
        "created at exactly the rate that QPS allows."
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

_MEASURED_SUMMARY = (
    "Reconciles wait for the client's own rate limiter, not for the API server: more reconcile workers alone "
    "would only wait longer each."
)
_BATCH_SUMMARY = "The batch needs more API requests than QPS lets through in reasonable time."
_WAIT_IS_INFERRED = "The wait itself is not in the data."
_MAX_WEIGHT = 0.9
"""The weight that the limiter approaches as a possible cause, as the workers can send ever more API requests than QPS
allows. The weight is this number times rate / (rate + QPS), and so is half of this number if the workers can send just
QPS. A weight of 1 would mean certainty. Assumed: the settings alone never make a cause certain."""
_HOUR_SECONDS = 3600.0


def _examine(case: Case) -> Finding | None:
    """Return the finding if the figures prove that the operator's rate limiter takes the workers' time; else None.

    There are two exceptions, which also give None. If many writes fail, their retries use up any QPS. The limiter then
    protects the API server, and must not be raised. `causes.writes_mostly_fail` says how many must fail.

    The second exception is a finding that would only be information, if the lower bound of the limiter's share of the
    workers' time is 0. The waits in the limiter may then all belong to other callers than the workers, such as the
    recorder of Events.
    """
    if not causes.is_limiter_bound(case) or causes.writes_mostly_fail(case):
        return None
    signals = case.signals
    limiter_share = signals.budget.client_limiter.or_else(1.0)
    severity = _rate_severity(case, limiter_share)
    may_only_other_callers_wait = signals.budget.client_limiter.low == 0.0
    if severity is Severity.INFO and may_only_other_callers_wait:
        return None

    return finding(
        case,
        _PAGE,
        severity=severity,
        confidence=_rate_confidence(case),
        summary=_summarise(case),
        shown=_list_evidence(case),
        checks=(
            check(
                "Is the API server slow instead?",
                evidence("API server latency, mean", signals.client.api_seconds_mean),
                refuted=False if _is_limiter_wait_measured(case) else None,
                cause=FindingCode.API_SERVER_SLOW,
            ),
        ),
        next_steps=(_choose_instruction(case).value,),
        subject=signals.log.throttled_kind,
        lost_seconds=limiter_share * case.worker_bound_seconds,
    )


def _rate_severity(case: Case, limiter_share: float) -> Severity:
    """Return the severity of a rate limiter that takes `limiter_share` of the reconcile workers' busy time.

    If objects wait noticeably in the work queue, that wait decides: a mean of `thresholds.wait_warning_seconds` is a
    warning, and a mean of `thresholds.wait_target_seconds` is critical. If the wait is unknown and the operator is not
    idle, the result is a warning (`Case.effect`).

    Without such a wait, the result is still a warning if at least `thresholds.idle_workers` workers are busy on
    average, or if the limiter adds at least `thresholds.wait_warning_seconds` to the longest reconcile, or to the 0.99
    quantile if that is longer. For example, a share of 40% adds 2 s to a reconcile of 5 s. Otherwise the result is
    information.
    """
    if case.effect is not Severity.INFO:
        return case.effect
    are_workers_busy = case.busy_workers >= case.thresholds.idle_workers
    added_seconds = limiter_share * _find_longest_reconcile_seconds(case)
    is_reconcile_delayed = added_seconds >= case.thresholds.wait_warning_seconds
    return Severity.WARNING if are_workers_busy or is_reconcile_delayed else Severity.INFO


def _find_longest_reconcile_seconds(case: Case) -> float:
    """Return the longest running reconcile or the 0.99 quantile of any controller, whichever is more; 0 if unknown."""
    durations = []
    for controller in case.signals.controllers:
        durations.append(controller.longest_running_seconds.or_else(0.0))
        durations.append(controller.reconcile_seconds_p99.or_else(0.0))
    return max(durations, default=0.0)


def _is_limiter_wait_measured(case: Case) -> bool:
    return case.signals.budget.client_limiter.known or case.signals.client.limiter_wait_seconds_mean.known


def _rate_confidence(case: Case) -> Confidence:
    """Return how certain it is that the rate limiter is the cause. The first of these rules that applies decides.

    1. The wait in the limiter is measured, or QPS explains why a batch is slow (`causes.batch_seconds_at_qps`): high.
    2. The log often reports throttling (`causes.throttled_in_log`): high. But without a figure of any controller, the
       confidence is low, because a piece of a log shows neither how long the throttling lasted nor whether reconciles
       waited.
    3. The rate at which Pods are created is known, and so can be compared with QPS: medium.
    4. There are only weaker signs, such as slow writes: low.
    """
    if _is_limiter_wait_measured(case) or causes.batch_seconds_at_qps(case) is not None:
        return Confidence.HIGH
    if causes.throttled_in_log(case):
        return Confidence.HIGH if case.signals.controllers else Confidence.LOW
    if case.signals.demand.sustained_pods_per_second.known:
        return Confidence.MEDIUM
    return Confidence.LOW


def _list_evidence(case: Case) -> tuple[Evidence, ...]:
    """Return the measured waits in the limiter or, if they are not measured, the indirect signs of such waits.

    The waits count as measured if their mean or their share of the workers' time is known; a 0.99 quantile alone is an
    indirect sign. If QPS explains the duration of a batch, that calculation comes first. The settings QPS and Burst
    always come last.
    """
    signals = case.signals
    figures = []
    batch_seconds = causes.batch_seconds_at_qps(case)
    if batch_seconds is not None:
        text = f"API requests of the batch at QPS: {format_value(batch_seconds, Unit.SECONDS)} at least"
        origin = "items x calls per item / QPS"
        figures.append(Evidence(text=text, value=batch_seconds, unit=Unit.SECONDS.value, origin=origin))

    if _is_limiter_wait_measured(case):
        figures += [
            evidence("limiter share of reconcile time", signals.budget.client_limiter),
            evidence("limiter wait of an API request, mean", signals.client.limiter_wait_seconds_mean),
            evidence("API requests that waited", signals.client.limited_share),
        ]
    else:
        figures += [
            evidence("Pods created, sustained", signals.demand.sustained_pods_per_second),
            evidence("POST requests", signals.client.post_requests_per_second),
            evidence("write latency, estimated from reconcile times", signals.client.inferred_write_seconds_mean),
            evidence("limiter wait of an API request, 0.99 quantile", signals.client.limiter_wait_seconds_p99),
            evidence("longest limiter wait in the log", signals.log.throttle_wait_seconds_peak),
            _describe_throttling_lines(case),
        ]

    qps = signals.settings.qps
    qps_text = format_setting(SettingName.QPS, qps.value, UNKNOWN_SIGNAL)
    burst_text = format_setting(SettingName.BURST, signals.settings.burst.value, UNKNOWN_SIGNAL)
    text = f"QPS {qps_text}, Burst {burst_text}"
    figures.append(Evidence(text=text, value=qps.value, unit=Unit.PER_SECOND.value, origin=qps.detail))
    return tuple(figures)


def _describe_throttling_lines(case: Case) -> Evidence:
    """Return the number of log lines about throttling, in the form in which the user can recognise it.

    If the log was read along with samples of the metrics, the result is the count in the episode. If a log was read
    without such samples, it is the count in that log, with the time that the log covers. A facts file states a number
    of lines per hour, so the result is then per hour too. If the number of lines is unknown, the line of evidence says
    so.
    """
    lines = case.signals.log.throttle_lines
    if case.scrapes or lines.value is None:
        return evidence("throttling lines in the log", lines)

    logged = case.signals.logged_throttling
    if logged is None:
        hours = case.signals.window.seconds / _HOUR_SECONDS
        return evidence("throttling lines per hour", replace(lines, value=lines.value / hours))

    text = f"throttling lines in the log: {logged.line_count:,}"
    if logged.log_seconds:
        text += f" in {format_value(logged.log_seconds, Unit.SECONDS)}"
    return Evidence(text=text, value=logged.line_count, unit=Unit.COUNT.value, origin="operator log")


def _summarise(case: Case) -> str:
    if _is_limiter_wait_measured(case):
        return _MEASURED_SUMMARY
    if causes.batch_seconds_at_qps(case) is not None:
        return _BATCH_SUMMARY
    return _describe_strongest_sign(case)


def _describe_strongest_sign(case: Case) -> str:
    """Say what points to the rate limiter, if the mean wait in the limiter is unknown.

    Only the first available sign is named. The order is: the 0.99 quantile of the wait, the longest wait in the log,
    any throttling line in the log, a rate of Pods or of API requests within `thresholds.plateau_tolerance` of QPS, and
    finally slow writes. A figure that is 0 is no sign. Slow writes are named whenever no earlier sign is available;
    their time is not checked here.
    """
    signals = case.signals
    quantile_seconds = signals.client.limiter_wait_seconds_p99.value
    if quantile_seconds:
        wait = format_value(quantile_seconds, Unit.SECONDS)
        return f"The slowest 1% of its API requests waited {wait} or more in the limiter."

    longest_logged_seconds = signals.log.throttle_wait_seconds_peak.value
    if longest_logged_seconds:
        wait = format_value(longest_logged_seconds, Unit.SECONDS)
        return f"By its log, an API request waited {wait} in the client's own limiter."
    if signals.log.throttle_lines.value:
        return "By its log, the client's own limiter has held up or refused API requests."

    qps = signals.settings.qps.value
    rates = (
        ("Pods are created", signals.demand.sustained_pods_per_second.value),
        ("API requests go out", signals.client.requests_per_second.value),
    )
    for activity, rate in rates:
        if not qps or not rate:
            continue
        is_close_to_qps = abs(rate - qps) <= case.thresholds.plateau_tolerance * qps
        if is_close_to_qps:
            return f"{activity} at {rate:.3g} a second while objects wait, and QPS allows {qps:g}. {_WAIT_IS_INFERRED}"
    return f"Writes take long while objects wait, and there are enough of them to exhaust QPS. {_WAIT_IS_INFERRED}"


def _choose_instruction(case: Case) -> AdvisedInstruction:
    """Return the instruction to raise QPS, or to upgrade if this release of KubeRay has no flag for QPS.

    KubeRay has that flag from 1.5 on. For an unknown release or another operator, the instruction is to raise QPS.
    """
    settings = case.signals.settings
    needs_upgrade = settings.is_kuberay and find_qps_upgrade(settings.version) is not None
    return AdvisedInstruction.UPGRADE_FOR_QPS if needs_upgrade else AdvisedInstruction.RAISE_QPS


def _suspect(case: Case) -> Candidate | None:
    """Return the rate limiter as a possible cause; None if the figures already prove it or rule it out.

    If QPS is known, the weight grows with the rate of API requests that the workers could send. If QPS is unknown or 0,
    the weight is SLIGHT where reconciles take less than `thresholds.slow_write_seconds` for each API request, and EVEN
    where they take `thresholds.slow_write_seconds` or more, or their time is unknown. The slowest controller counts,
    and an unknown number of API requests in a reconcile counts as `USUAL_CALLS`.
    """
    if causes.is_limiter_bound(case) is not None:
        return None
    qps = case.signals.settings.qps.value
    request_seconds = estimate_request_seconds(case)
    are_requests_slow = request_seconds >= case.thresholds.slow_write_seconds

    if qps:
        weight, reason = _weigh_rate_against_qps(case, qps)
    else:
        are_requests_quick = request_seconds > 0.0 and not are_requests_slow
        weight = SLIGHT if are_requests_quick else EVEN
        if case.signals.client.limiter_wait_seconds_mean.known:
            reason = "API requests wait in the limiter, for an unknown share of the reconciles' time"
        elif qps is None:
            reason = "QPS and the limiter's wait are not known"
        else:
            reason = "QPS 0 selects the client's default, and the limiter's wait is not known"

    longest_wait = case.signals.log.throttle_wait_seconds_peak.value
    if longest_wait is not None and not case.signals.client.limiter_wait_seconds_mean.known:
        wait = format_value(longest_wait, Unit.SECONDS)
        reason = f"API requests have waited up to {wait} in the limiter, but their mean wait is not known"

    if are_requests_slow and not case.seems_idle:
        support = Support.FIGURE
    elif qps:
        support = Support.SETTING
    else:
        support = Support.NONE
    deciding_figures = (
        "client.limiter_wait_seconds_mean",
        "client.requests_per_second",
        *name_figures(case, "api_calls_per_reconcile"),
    )
    return Candidate(_PAGE.code, weight, reason, deciding_figures, support)


def _weigh_rate_against_qps(case: Case, qps: float) -> tuple[float, str]:
    """Return how likely it is that the operator reaches its QPS, from 0 to `_MAX_WEIGHT`, and the reason.

    A worker sends one API request after the other. So if `thresholds.usual_write_seconds` is 0.03 s, three workers can
    send 100 API requests a second. If the operator is measured to send more than that, the measured rate is used
    instead. The weight is `_MAX_WEIGHT` x rate / (rate + QPS), so these three workers get half of `_MAX_WEIGHT` at QPS
    100, and more at a lower QPS.

    The workers of all controllers are added up. A controller whose number of workers is unknown counts with one worker,
    and at least one worker is assumed in all.
    """
    workers = sum(controller.max_concurrent_reconciles.or_else(1.0) for controller in case.signals.controllers)
    possible_per_second = max(1.0, workers) / case.thresholds.usual_write_seconds
    sent_per_second = case.signals.client.requests_per_second.or_else(0.0)
    if sent_per_second >= possible_per_second:
        rate = sent_per_second
        sender = "the client sends"
    else:
        rate = possible_per_second
        noun = "worker" if workers == 1.0 else "workers"
        sender = f"{workers:.0f} reconcile {noun} can send some"
    weight = _MAX_WEIGHT * rate / (rate + qps)
    return weight, f"{sender} {rate:.0f} API requests a second, and QPS is {qps:g}"


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator's own rate limit (QPS) delayed its API requests",
    charted=("limiter_wait_seconds_mean", "queue_wait_seconds_mean"),
    excludes=(FindingCode.WORKERS_SATURATED,),
    suspect=_suspect,
    causal_order=40,
    fixed_by=SettingName.QPS,
    is_bottleneck=True,
    keep_workers="the client limiter delays reconciles; more reconcile workers would wait in it as well",
    as_new_limit="the operator's own client limiter is now the limit",
    is_about_waits=True,
)
