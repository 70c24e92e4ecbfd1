"""Workers wait for external calls, such as those to Ray dashboards."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import (
    EVEN,
    LIKELY,
    LONG_RECONCILE_SECONDS,
    REMOTE,
    Candidate,
    get_support,
    name_figures,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.EXTERNAL_CALL_SLOW,
    title="Reconciles wait for slow external calls",
    decisions=(Decision("Workers wait for Ray dashboards", "fix the slow heads", concurrency="raise"),),
    meaning=(
        "RayJob and RayService reconciles call the Ray dashboard or Serve over HTTP while they occupy a worker. These "
        "calls are in no `rest_client_*` series and pass no limiter. Slow or dead heads keep workers busy while the "
        "API server is idle."
    ),
    condition=(
        "The busy time of the controllers that make such calls cannot be explained by the API server, the limiter and "
        "CPU together: what is left over is at least half of it."
    ),
    refuted_by=(
        "Request durations that account for the time, a CPU quota that stops the process, or a client limiter that "
        "binds without showing its wait."
    ),
    what_to_do=(
        "Find the heads that answer slowly (the log names the job or service). Until they are fixed, more workers do "
        "help here: workers only wait, at little cost to the API server."
    ),
    what_not_to_do="Do not tune QPS or Burst: these calls do not pass the limiter.",
    rests_on=(
        "Reconciles call the dashboard with an HTTP client of its own, which has no limiter and no metrics; its "
        "time-out is 2 s, or 10 s through the API server's proxy (ray-project/kuberay, "
        "`ray-operator/controllers/ray/utils/util.go`)."
    ),
    thresholds=("external_share", "idle_workers", "slow_write_seconds", "wait_warning_seconds", "wait_target_seconds"),
)


_SUCH_AS = ", such as Ray dashboards"
_KUBERAY_STEPS = (
    "look for time-outs and slow answers of the dashboards in the log (Failed to get job info)",
    "check the network path to the head services, or the Kubernetes proxy if it is used",
)
_OTHER_STEPS = (
    "look for time-outs and slow answers of what the operator calls in its log",
    "check the network path to it, and whether calls have a time-out",
)


def _severity(case: Case) -> Severity:
    """By the queue wait; calls that time out are a warning even without one."""
    if case.has_external_timeouts or causes.calls_never_end(case):
        return warning_at_least(case.effect)
    return case.effect


def _examine(case: Case) -> Finding | None:
    if not causes.external_bound(case):
        return None
    signals = case.signals
    worst = max(case.external_controllers, key=lambda controller: controller.busy_worker_seconds.or_else(0.0))
    measured = signals.budget.external.known
    share = signals.budget.external.or_else(causes.external_controllers_busy_share(case))
    if causes.calls_never_end(case):
        share = 1.0
    kuberay = signals.profile.is_kuberay
    return finding(
        case,
        _PAGE,
        severity=_severity(case),
        confidence=Confidence.HIGH if measured else Confidence.MEDIUM,
        summary=(
            f"Reconciles of {worst.controller} wait for answers from outside{_SUCH_AS if kuberay else ''}: API server, "
            f"limiter and CPU together cannot explain their time."
        ),
        shown=(
            evidence("share of reconcile time outside API server, limiter and CPU", signals.budget.external),
            evidence(f"time of one {worst.controller} reconcile, mean", worst.work_seconds_mean),
            evidence(f"reconcile workers of {worst.controller} busy", worst.utilisation),
            evidence("queue wait, mean", worst.queue_wait_seconds_mean),
            evidence("longest reconcile", worst.longest_running_seconds),
            evidence("API server latency, mean", signals.client.api_seconds_mean),
        ),
        checks=(
            check(
                "Can the API server's time explain it?",
                evidence("API server's share", signals.budget.api_server),
                refuted=False if measured else None,
                cause=FindingCode.API_SERVER_SLOW,
            ),
        ),
        next_steps=_KUBERAY_STEPS if kuberay else _OTHER_STEPS,
        subject=worst.controller,
        lost_seconds=share * case.worker_bound_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    signals = case.signals
    outside = [
        controller for controller in signals.controllers if not signals.profile.stays_inside(controller.controller)
    ]
    if causes.external_bound(case) or not outside or signals.budget.external.known:
        return None
    weight, reason = REMOTE, "the operator may call other services, and no series shows it"
    if signals.external.call_seconds_mean.known:
        weight, reason = LIKELY, "reconciles call something outside the cluster's API"
    elif any(map(_has_long_reconciles, outside)):
        weight, reason = EVEN, "reconciles run for longer than API requests and CPU usually explain"
    figures = ("external.call_seconds_mean", *name_figures(case, "reconcile_seconds_mean"))
    return Candidate(_PAGE.code, weight, reason, figures, get_support(weight))


def _has_long_reconciles(controller: ControllerSignals) -> bool:
    durations = (controller.work_seconds_mean, controller.reconcile_seconds_p99, controller.longest_running_seconds)
    return any(duration.at_least(LONG_RECONCILE_SECONDS) for duration in durations)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="reconciles waited for slow external calls",
    suspect=_suspect,
    causal_order=130,
    fixed_by="concurrency",
    is_bottleneck=True,
    is_about_capacity=True,
    as_new_limit="slow external calls are now the limit",
    is_about_waits=True,
)
