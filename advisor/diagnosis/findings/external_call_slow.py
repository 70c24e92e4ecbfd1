"""Finds reconcile workers that wait for a service other than the API server, such as a Ray dashboard.

The reconcile of a RayJob or RayService calls the cluster's dashboard, and holds its worker until the answer comes. No
metric times these calls. So their time is found by subtraction: it is the busy time of the workers that the API server,
the client's rate limiter and the CPU cannot explain.

Suppose that the RayJob controller's workers are busy for 400 s, and no other controller has work. API requests, the
limiter and the CPU explain at most 40 s. The other 360 s are 90% of the busy time, and `thresholds.external_share` is
enough for the finding, provided that the controllers which make such calls keep at least `thresholds.idle_workers`
workers busy on average. Whatever these figures are, the finding is also made if such reconciles never end, or if their
calls mostly time out (`causes.is_external_bound`).

More workers do help here, because a worker that waits for a dashboard puts no load on the API server. But they are only
relief if the slow calls go to one shared RayCluster (`Hotspot`), or if the calls time out. The finding then says where
to look first.

A reconcile that hangs gets this finding in any controller, with a title of its own. No metric says what it waits for.
"""

import shlex

from msgspec.structs import replace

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
from advisor.diagnosis.rule import Decision, Page, Rule, Titles, check, evidence, finding, warning_at_least
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_age, format_value
from advisor.model.hotspot import Hotspot
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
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
        "No metric times these calls. They are taken for the cause if the API server, the limiter and the CPU together "
        "leave at least half of the workers' busy time unexplained. The finding is also made if a reconcile of any "
        "controller hangs, which means that it has run for at least ten minutes and is not seen to create or delete "
        "objects."
    ),
    refuted_by=(
        "Request durations that account for the time, a CPU quota that stops the process, or a client limiter that "
        "binds without showing its wait."
    ),
    what_to_do=(
        "Find the heads that answer slowly (the log names the job or service). If many RayJobs share one RayCluster, "
        "the report names it. Until the heads are fixed, more workers are a relief: workers only wait, at little cost "
        "to the API server. Calls that time out are a fault, so the advice for more workers ends with them. "
        "If a reconcile hangs, save the log and "
        "restart the operator. If you end it with SIGQUIT, it logs the stack of each goroutine, which shows the call."
    ),
    what_not_to_do="Do not tune QPS or Burst: these calls do not pass the limiter.",
    rests_on=(
        "Reconciles call the dashboard with an HTTP client of its own, which has no limiter and no metrics; its "
        "time-out is 2 s, or 10 s through the API server's proxy (ray-project/kuberay, "
        "`ray-operator/controllers/ray/utils/util.go`)."
    ),
    thresholds=("external_share", "idle_workers", "slow_write_seconds", "wait_warning_seconds", "wait_target_seconds"),
)

_HANG = Titles("A reconcile hangs", "a reconcile hung")
_TIMEOUTS = Titles("Calls to Ray's dashboard time out", "calls to Ray's dashboard timed out")
_CHECK_NETWORK = "check the network path to the head services, or the Kubernetes proxy if it is used"
_FIND_SILENT_HEADS = "find out which heads do not answer: the operator's log names them (Failed to get job info)"
_KUBERAY_INSTRUCTIONS = (
    "look for time-outs and slow answers of the dashboards in the log (Failed to get job info)",
    _CHECK_NETWORK,
)
_OTHER_OPERATOR_INSTRUCTIONS = (
    "look for time-outs and slow answers of what the operator calls in its log",
    "check the network path to it, and whether calls have a time-out",
)


def _examine(case: Case) -> Finding | None:
    """Return the finding if calls to other services than the API server hold the reconcile workers; otherwise None.

    Of the controllers that make such calls, the finding names the controller whose workers were busy for longest.
    A reconcile that hangs comes first.
    """
    hung = [controller for controller in case.served if causes.has_hung_reconcile(case, controller)]
    if hung:
        return describe_hang(case, max(hung, key=lambda controller: controller.waiting_key_seconds.or_else(0.0)))
    if not causes.is_external_bound(case):
        return None
    signals = case.signals
    busiest = max(case.external_controllers, key=lambda controller: controller.busy_worker_seconds.or_else(0.0))
    is_share_known = signals.budget.external.known
    is_kuberay = signals.profile.is_kuberay
    example = ", such as Ray dashboards" if is_kuberay else ""
    slow_calls = finding(
        case,
        _PAGE,
        severity=_rate_severity(case),
        confidence=Confidence.HIGH if is_share_known else Confidence.MEDIUM,
        summary=(
            f"Reconciles of {busiest.controller} wait for answers from outside{example}: "
            "API server, limiter and CPU together cannot explain their time."
        ),
        shown=(
            evidence("share of reconcile time outside API server, limiter and CPU", signals.budget.external),
            evidence(f"time of one {busiest.controller} reconcile, mean", busiest.work_seconds_mean),
            evidence(f"reconcile workers of {busiest.controller} busy", busiest.utilisation),
            evidence("queue wait, mean", busiest.queue_wait_seconds_mean),
            evidence("longest reconcile", busiest.longest_running_seconds),
            evidence("API server latency, mean", signals.client.api_seconds_mean),
        ),
        checks=(
            check(
                "Can the API server's time explain it?",
                evidence("API server's share", signals.budget.api_server),
                refuted=False if is_share_known else None,
                cause=FindingCode.API_SERVER_SLOW,
            ),
        ),
        next_steps=_KUBERAY_INSTRUCTIONS if is_kuberay else _OTHER_OPERATOR_INSTRUCTIONS,
        subject=busiest.controller,
        lost_seconds=_estimate_external_share(case) * case.worker_bound_seconds,
    )
    return _add_hotspot(_add_timeouts(slow_calls, case), case)


def _add_timeouts(slow_calls: Finding, case: Case) -> Finding:
    """Return the finding about slow calls, as one about timeouts if most of the time went into calls that timed out."""
    if not case.signals.has_timed_out_reconciles:
        return slow_calls
    return replace(
        slow_calls,
        title=_TIMEOUTS.present,
        summary=f"Reconciles of {slow_calls.subject} wait until KubeRay's timeout ends the call.",
        next_steps=(_FIND_SILENT_HEADS, _CHECK_NETWORK),
        has_timeouts=True,
    )


def _add_hotspot(slow_calls: Finding, case: Case) -> Finding:
    """Return the finding with the RayClusters whose RayJobs take most of the time, if their polls are slow.

    Quick polls can fill the workers too, but there is nothing wrong with the head then.
    """
    hotspot = case.signals.hotspot
    if hotspot is None or slow_calls.subject != "rayjob" or hotspot.poll_seconds < case.thresholds.slow_write_seconds:
        return slow_calls
    heads = "head" if len(hotspot.clusters) == 1 else "heads"
    if slow_calls.has_timeouts:
        symptom = "the operator gets no answer there"
    else:
        symptom = f"a poll takes {format_value(hotspot.poll_seconds, Unit.SECONDS)} there"
    instruction = f"look at the {heads} of {hotspot.subject}: {symptom}"
    return replace(slow_calls, hotspot=hotspot, next_steps=(instruction, _format_head_command(hotspot), _CHECK_NETWORK))


def _format_head_command(hotspot: Hotspot) -> str:
    """Return the command that describes the head Pod of a hotspot's busiest RayCluster."""
    namespace, _, name = hotspot.clusters[0].partition("/")
    selector = f"--selector=ray.io/node-type=head,ray.io/cluster={name}"
    return shlex.join(("kubectl", "describe", "pod", selector, f"--namespace={namespace}"))


def describe_hang(case: Case, controller: ControllerSignals) -> Finding:
    """Return the finding that a reconcile of `controller` hangs. The caller has already decided that."""
    age = format_age(controller.longest_running_seconds.or_else(0.0))
    return finding(
        case,
        _PAGE,
        title=_HANG.present,
        severity=warning_at_least(case.harm_of(controller)),
        confidence=Confidence.MEDIUM,  # only the log or a stack can prove that it makes no progress
        summary=(
            f"A reconcile of {controller.controller} has held its worker for {age}, and no figure shows progress. "
            "It probably waits for a call without a timeout, or for a lock."
        ),
        shown=(
            evidence("longest reconcile", controller.longest_running_seconds),
            evidence("time of a finished reconcile, mean", controller.work_seconds_mean),
            evidence("objects waiting, peak", controller.depth_peak),
        ),
        next_steps=(
            "save the operator's log, which shows where that reconcile stopped, and then restart the operator",
            "if it hangs again, end the process with SIGQUIT: it then logs the stack of each goroutine",
        ),
        subject=controller.controller,
        lost_seconds=case.worker_bound_seconds,
    )


def _rate_severity(case: Case) -> Severity:
    """Return the severity of slow calls to other services, which follows from the wait of objects in the work queue.

    `Case.harm_of` says which wait is a warning, and which is critical. If the wait is unknown and the operator is not
    idle, the result is a warning too (`Case.effect`). If no object waits noticeably, slow calls are only information.
    But if any calls time out or never end, the result is at least a warning.
    """
    if case.has_external_timeouts or causes.calls_never_end(case):
        return warning_at_least(case.effect)
    return case.effect


def _estimate_external_share(case: Case) -> float:
    """Return the share of the reconcile workers' busy time that goes into calls to other services.

    The share is 1 if the calls never end or mostly time out (`causes.calls_never_end`), even if a smaller share was
    calculated. If the share cannot be calculated, all busy time of the controllers that make such calls is counted.
    """
    if causes.calls_never_end(case):
        return 1.0
    return case.signals.budget.external.or_else(causes.external_controllers_busy_share(case))


def _suspect(case: Case) -> Candidate | None:
    """Return slow calls to other services as a possible cause.

    The result is None if the cause is proven, if the calls' share of the workers' time is known, or if there is no
    controller that may call anything but the API server. Otherwise the weight is LIKELY if the user has stated the time
    of such calls, however short. Failing that, it is EVEN if such a controller's mean reconcile, 0.99 quantile or
    longest running reconcile takes `LONG_RECONCILE_SECONDS` or more, and REMOTE without any sign.
    """
    signals = case.signals
    possible_callers = [
        controller for controller in signals.controllers if not signals.profile.stays_inside(controller.controller)
    ]
    is_decided = causes.is_external_bound(case) or signals.budget.external.known
    if is_decided or not possible_callers:
        return None

    if signals.external.call_seconds_mean.known:
        weight = LIKELY
        reason = "reconciles call something outside the cluster's API"
    elif any(_has_long_reconciles(controller) for controller in possible_callers):
        weight = EVEN
        reason = "reconciles run for longer than API requests and CPU usually explain"
    else:
        weight = REMOTE
        reason = "the operator may call other services, and no series shows it"
    deciding_figures = ("external.call_seconds_mean", *name_figures(case, "reconcile_seconds_mean"))
    return Candidate(_PAGE.code, weight, reason, deciding_figures, get_support(weight))


def _has_long_reconciles(controller: ControllerSignals) -> bool:
    """Whether the mean reconcile, the 0.99 quantile or the longest running one reaches `LONG_RECONCILE_SECONDS`."""
    durations = (controller.work_seconds_mean, controller.reconcile_seconds_p99, controller.longest_running_seconds)
    return any(duration.at_least(LONG_RECONCILE_SECONDS) for duration in durations)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="reconciles waited for slow external calls",
    special_titles=(_HANG, _TIMEOUTS),
    suspect=_suspect,
    causal_order=130,
    fixed_by=SettingName.CONCURRENCY,
    is_bottleneck=True,
    is_about_capacity=True,
    as_new_limit="slow external calls are now the limit",
    is_about_waits=True,
)
