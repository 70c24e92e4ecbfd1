"""Alerts on the operator's own metrics."""

from typing import Final

from advisor.model.finding import FindingCode, Severity
from scripts.rules.model import OPERATOR_DOWN, REQUESTS_LATE, WHO, Alert, Group
from scripts.rules.recording import (
    CONTROLLER,
    CPU_BOUND,
    EXTERNAL,
    FAILING,
    FEW,
    KEYS_WAIT,
    LIMITER,
    LIMITS,
    OPERATOR,
    OPERATOR_LABELS,
    SHEDS,
    SLOW_API,
    WORKING,
)

_CONTROLLER: Final = tuple(CONTROLLER.split(", "))
_OF: Final = f"{{{{ $labels.controller }}}} of {WHO}"
_UNLESS_CPU: Final = f"unless on (cluster, namespace) (\n{CPU_BOUND}\n)"
_WAITS: Final = (
    f"and on ({OPERATOR}) max by ({OPERATOR}) (controller:workqueue_queue_duration_seconds:mean5m) "
    f">= {LIMITS.wait_warning_seconds:g}"
)
_CRITICAL_RATIO: Final = 0.5
"""The same threshold as in the finding: most reconciles fail."""
_GROWS_BY: Final = 0.05
"""Growth of the queue as a share of the keys that leave it; smaller growth is noise."""


def _unless(condition: str) -> str:
    return f"unless on ({OPERATOR}) (\n{condition}\n)"


_DOWN: Final = (OPERATOR_DOWN, "KubeRayNoLeader")
_THROTTLED: Final = "KubeRayOperatorCPUThrottled"
_SERVER: Final = ("KubeRayAPIServerSlow", "KubeRayAPIServerOverloaded")
_WORKERS_HELD_UP: Final = (
    *_DOWN,
    _THROTTLED,
    *_SERVER,
    "KubeRayClientThrottled",
    "KubeRayExternalCallsSlow",
    "KubeRaySlowWritesOfUnknownCause",
)
"""Causes of busy workers that more workers do not fix."""

_QUEUE: Final = (
    Alert(
        name="KubeRayWorkersSaturated",
        expr="\n".join(
            (
                # A ready key never waits while a worker is idle, so a backlog proves that all workers are busy.
                KEYS_WAIT,
                _unless(LIMITER),
                _unless(SHEDS),
                _unless(FAILING),
                _UNLESS_CPU,
            )
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="All workers are busy and keys wait.",
        description=f"{_OF}: at least {{{{ $value | humanize }}}} keys wait for a worker.",
        runbook=(
            "The advisor's web page of the operator shows where the workers' time goes. If another cause fires too, "
            "such as a slow API server, the recommendation already weighs both."
        ),
        labels=_CONTROLLER,
        findings=(FindingCode.WORKERS_SATURATED,),
        inhibited_by=_WORKERS_HELD_UP,
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayBacklogGrowing",
        expr=(
            "controller:workqueue_backlog:sum / (controller:workqueue_handed_out:rate5m > 0)\n"
            f">= {LIMITS.wait_target_seconds:g}\n"
            f"and controller:workqueue_growth:rate10m >= {_GROWS_BY:g} * controller:workqueue_handed_out:rate5m"
        ),
        hold="15m",
        severity=Severity.WARNING,
        summary="Keys arrive faster than they are reconciled.",
        description=f"{_OF}: a new key waits about {{{{ $value | humanizeDuration }}}}, and the queue grows.",
        runbook=(
            "The advisor's web page Queues shows which namespaces and objects bring the load, and whether it is a "
            "burst or lasts."
        ),
        labels=_CONTROLLER,
        findings=(FindingCode.WORKERS_SATURATED,),
        inhibited_by=(*_WORKERS_HELD_UP, "KubeRayWorkersSaturated"),
    ),
    Alert(
        name="KubeRayQueueStuck",
        expr="controller:workqueue_depth:sum >= 1 and controller:workqueue_handed_out:rate5m == 0",
        hold="15m",
        severity=Severity.CRITICAL,
        summary="Keys are ready, but no worker takes them.",
        description=(f"{_OF}: {{{{ $value | humanize }}}} keys are ready, and no worker has taken one for 15 minutes."),
        runbook=(
            "First save the operator's log, whose last lines name the objects that hold the workers. If they are"
            " creating Pods, they are not stuck, and the advisor's report says how to let the others pass. Otherwise a"
            " restart frees the workers, but only until they reach those objects again."
        ),
        labels=_CONTROLLER,
        findings=(FindingCode.HOT_KEY, FindingCode.EXTERNAL_CALL_SLOW),
        inhibited_by=(*_DOWN, REQUESTS_LATE),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayOneReconcileTakesLong",
        expr=(
            f"max by ({CONTROLLER}) (max_over_time(workqueue_longest_running_processor_seconds{{$client}}[5m]))\n"
            f">= {LIMITS.wait_target_seconds:g}\n"
            f"and controller:workqueue_busy_workers:rate5m >= {LIMITS.idle_workers:g}\n"
            f"and controller:workqueue_busy_workers:rate5m <= {1 + LIMITS.idle_workers:g}\n"
            f"and sum by ({CONTROLLER}) (max_over_time(workqueue_depth{{$client}}[5m])) >= 1"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="Single reconciles are slow, and only one worker is busy.",
        description=f"{_OF}: a reconcile took {{{{ $value | humanizeDuration }}}} while one worker was busy.",
        runbook=(
            "The advisor's web page Queues names the object. Without a watcher, look for a RayCluster that is "
            "being scaled by hundreds of Pods."
        ),
        labels=_CONTROLLER,
        findings=(FindingCode.HOT_KEY,),
        inhibited_by=(*_DOWN, _THROTTLED, "KubeRayHotKey", "KubeRayExternalCallsSlow", "KubeRayClientThrottled"),
    ),
    Alert(
        name="KubeRayLowPriorityStarved",
        # As soon as no key waits at priority 0, the others get their turns.
        expr=(
            f'sum by ({CONTROLLER}) (workqueue_depth{{$client,priority=~"-.+"}})\n'
            f">= {LIMITS.starved_keys:g}\n"
            f'and sum by ({CONTROLLER}) (workqueue_depth{{$client,priority="0"}})\n'
            f">= {LIMITS.starved_keys:g}"
        ),
        hold="5m",
        severity=Severity.WARNING,
        summary="Objects of low priority get no reconcile worker.",
        description=(
            f"{_OF}: {{{{ $value | humanize }}}} objects wait at low priority, because objects of priority 0 keep all "
            "workers busy."
        ),
        runbook=(
            "A restart puts all running RayJobs and RayServices at this priority. While they wait, a job's end or a "
            "service's failure can go unnoticed. With a watcher, the advisor's incident names them. Do not trust the "
            "wait histogram, which counts an object only after it leaves the queue."
        ),
        labels=_CONTROLLER,
        findings=(FindingCode.PRIORITY_STARVATION,),
        need="operator 1.7",
        inhibited_by=_DOWN,
    ),
)

_CLIENT: Final = (
    Alert(
        name="KubeRayClientThrottled",
        expr="\n".join((f"(\n{LIMITER}\n)", f"and on ({OPERATOR}) {WORKING}", _UNLESS_CPU)),
        hold="10m",
        severity=Severity.WARNING,
        summary="Workers wait for the operator's own rate limiter.",
        description=(
            f"{WHO}: {{{{ $value | humanizePercentage }}}} of busy worker time is spent waiting for --qps and --burst."
        ),
        runbook=(
            "Check whether a rollout has changed these flags; the advisor's web page Changes lists them. The "
            "dashboard Client and API shows which requests wait."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.CLIENT_THROTTLED,),
        need="operator 1.7",
        inhibited_by=_DOWN,
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRaySlowWritesOfUnknownCause",
        expr="\n".join(
            (
                f"operator:write_worker_seconds:mean5m >= {LIMITS.slow_write_seconds:g}",
                f"and on ({OPERATOR}) {WORKING}",
                "unless on (cluster, namespace, job) operator:rest_client_api_seconds:rate5m",
                _UNLESS_CPU,
                _unless(FAILING),
            )
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="Writes are slow, because of the client's rate limiter or the API server.",
        description=(
            f"{WHO}: a write takes {{{{ $value | humanizeDuration }}}} of worker time. This KubeRay release exposes "
            "neither request times nor limiter waits."
        ),
        runbook=(
            "Compare the rate of created Pods with --qps, and look for throttling lines in the operator's log. "
            "Either points to the limiter, and otherwise it is the API server."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.INSUFFICIENT_DATA,),
        inhibited_by=(*_DOWN, _THROTTLED, "KubeRayAPIServerOverloaded"),
    ),
    Alert(
        name="KubeRayAPIServerSlow",
        expr="\n".join((SLOW_API, f"and on ({OPERATOR}) {WORKING}", _UNLESS_CPU)),
        hold="10m",
        severity=Severity.WARNING,
        summary="The API server is slow, and workers wait for it.",
        description=(
            f"{WHO}: a write takes {{{{ $value | humanizeDuration }}}} at the API server, without limiter wait."
        ),
        runbook=(
            "Look at the API server's `apiserver_admission_webhook_admission_duration_seconds` and "
            "`etcd_request_duration_seconds`, to see whether a webhook or etcd takes the time."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.API_SERVER_SLOW,),
        need="operator 1.7",
        inhibited_by=(*_DOWN, _THROTTLED, "KubeRayAPIServerOverloaded"),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAPIServerOverloaded",
        expr=SHEDS,
        hold="10m",
        severity=Severity.WARNING,
        summary="The API server rejects the operator's requests with status 429.",
        description=(
            f"{WHO}: {{{{ $value | humanizePercentage }}}} of the responses have status 429, and workers wait before "
            "they retry."
        ),
        runbook=(
            "The API server's `apiserver_flowcontrol_rejected_requests_total` names the flow schema and priority "
            "level that reject them."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.API_SERVER_SLOW,),
        inhibited_by=_DOWN,
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayExternalCallsSlow",
        expr=f"{EXTERNAL}\n{_WAITS}\n{_UNLESS_CPU}",
        hold="10m",
        severity=Severity.WARNING,
        summary="Workers wait for slow Ray dashboards.",
        description=f"{WHO}: {{{{ $value | humanize }}}} workers are busy with neither requests nor CPU work.",
        runbook=(
            "The advisor's web page Queues names the RayJobs and RayServices that occupy the workers. Check "
            "whether their head Pods respond."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.EXTERNAL_CALL_SLOW,),
        inhibited_by=(*_DOWN, _THROTTLED),
    ),
    Alert(
        name="KubeRayReconcilesFail",
        expr=FAILING,
        hold="10m",
        severity=Severity.WARNING,
        summary="Reconciles fail and are retried.",
        description=f"{WHO}: {{{{ $value | humanizePercentage }}}} of the reconciles fail, not counting conflicts.",
        runbook=(
            "`kubectl kuberay-advisor analyze` groups the errors by reason, such as a quota, a webhook or a "
            "missing permission, and says whose each one is."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.ERROR_RETRIES,),
        inhibited_by=(*_DOWN, "KubeRayErrorStorm", "KubeRayAPIServerOverloaded"),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayErrorStorm",
        expr=(
            f"operator:controller_runtime_reconcile_failures:ratio15m >= {_CRITICAL_RATIO:g}\n"
            f"and on ({OPERATOR}) {FEW}\n"
            # Refused clusters are retried often and healthy ones are rarely reconciled, so the error ratio misleads.
            f"unless on ({OPERATOR}) sum by ({OPERATOR}) "
            '(increase(controller_runtime_reconcile_total{$client,result!="error"}[10m])) > 0'
        ),
        hold="10m",
        severity=Severity.CRITICAL,
        summary="Every reconcile fails.",
        description=f"{WHO}: for ten minutes no reconcile has succeeded.",
        runbook=(
            "First find the most frequent error in the operator's log. What fails every object is usually a "
            "permission, a webhook or the API server."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.ERROR_RETRIES,),
        inhibited_by=(*_DOWN, REQUESTS_LATE),
    ),
    Alert(
        name="KubeRayWriteConflicts",
        expr=(
            f"operator:rest_client_conflicts:ratio15m >= {LIMITS.conflict_ratio:g}\n"
            f"and on ({OPERATOR}) sum by ({OPERATOR}) "
            f'(increase(rest_client_requests_total{{$client,code="409",method=~"PUT|PATCH"}}[15m])) '
            f">= {LIMITS.fewest_errors}"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="Updates fail because the object has changed.",
        description=(
            f"{WHO}: {{{{ $value | humanizePercentage }}}} of its updates conflict, and their reconciles run again."
        ),
        runbook=(
            "The advisor's web page Queues names the other client that writes to these objects. If there is none, "
            "the operator reads its own stale cache."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.WRITE_CONFLICTS,),
        inhibited_by=(*_DOWN, "KubeRayErrorStorm", *_SERVER),
    ),
    Alert(
        name="KubeRayClustersNotProvisioned",
        expr=(
            "count by (cluster, job) (\n"
            '  kuberay_cluster_condition_provisioned{$client,condition="false",name!=""}\n'
            '  and kuberay_cluster_condition_provisioned{$client,condition="false",name!=""} offset 15m\n'
            ")\n"
            "and on (cluster, job) max by (cluster, job) (operator:workqueue_busy_workers:rate5m) "
            f"< {LIMITS.idle_workers:g}\n"
            "unless on (cluster, job) sum by (cluster, job) "
            f"(increase(controller_runtime_reconcile_errors_total{{$client}}[15m])) >= {LIMITS.fewest_errors}"
        ),
        hold="5m",
        # A suspended RayCluster has the same series as a stuck one.
        severity=Severity.INFO,
        summary="RayClusters are not ready although the operator is idle.",
        description=(
            "{{ $labels.job }}: {{ $value }} RayClusters have not become ready within 15 minutes, and the "
            "operator is idle without errors. They may only be suspended."
        ),
        runbook=(
            "`kubectl kuberay-advisor why --namespace NAMESPACE` says of each object whether it is suspended, "
            "queued or held up."
        ),
        labels=("cluster", "job"),
        findings=(FindingCode.BOTTLENECK_ELSEWHERE, FindingCode.CACHE_LAG),
        need="operator 1.4",
        inhibited_by=("KubeRayExpectationBlocked",),
    ),
)

GROUPS: Final = (
    Group("kuberay-advisor.alerts.queue", _QUEUE),
    Group("kuberay-advisor.alerts.client", _CLIENT),
)
"""Alerts about queue, workers and API client."""
