"""Recording rules: expressions that dashboards and alerts share, and the conditions of alerts.

Levels: ``controller`` keeps cluster, namespace, job and controller; ``operator`` keeps cluster, namespace and job;
``container`` keeps cluster, namespace, pod and container, and names the operator, since such a name could be about any
container. Except at the level ``instance``, instances and priorities are summed: a standby has no queue
metrics, and the classic queue has one empty priority. Absent metrics stay absent.

The alert on busy workers excludes the causes that keep them busy, as `advisor.diagnosis.causes` does; thresholds are
those of the findings.
"""

from typing import Final

from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.reconcile_programs import EXTERNAL_CALLERS
from scripts.embedded_controllers import EMBEDDED_RECORD
from scripts.rules.model import Group, Record

CONTROLLER: Final = "cluster, namespace, job, controller"
OPERATOR: Final = "cluster, namespace, job"
OPERATOR_LABELS: Final = tuple(OPERATOR.split(", "))
CONTAINER: Final = "cluster, namespace, pod, container"

LIMITS: Final = Thresholds()
_CALLERS: Final = "|".join(sorted(EXTERNAL_CALLERS))
_LIMITER: Final = "rest_client_rate_limiter_duration_seconds"
_REQUEST: Final = "rest_client_request_duration_seconds"
_WRITES: Final = 'verb=~"POST|PUT|PATCH|DELETE"'
_PROCESS: Final = (
    Record(
        "container:kuberay_operator_cpu_throttled:ratio5m",
        f"sum by ({CONTAINER}) (rate(container_cpu_cfs_throttled_periods_total{{$container}}[5m]))\n"
        f"/ (sum by ({CONTAINER}) (rate(container_cpu_cfs_periods_total{{$container}}[5m])) > 0)",
        "Share of CPU periods in which the operator's container was throttled.",
    ),
    Record(
        "container:kuberay_operator_cpu_used:ratio5m",
        # Not the sum, since several exporters may report one container.
        f"max by ({CONTAINER}) (rate(container_cpu_usage_seconds_total{{$container}}[5m]))\n"
        f'/ (max by ({CONTAINER}) (kube_pod_container_resource_limits{{$container,resource="cpu"}}) > 0)',
        "Used share of the CPU limit.",
    ),
    Record(
        "container:kuberay_operator_memory_used:ratio",
        f"max by ({CONTAINER}) (container_memory_working_set_bytes{{$container}})\n"
        f'/ (max by ({CONTAINER}) (kube_pod_container_resource_limits{{$container,resource="memory"}}) > 0)',
        "Working set as a share of the memory limit.",
    ),
)
_ON: Final = f"and on ({OPERATOR})"
WORKING: Final = f"operator:workqueue_busy_workers:rate5m >= {LIMITS.idle_workers:g}"
"""The operator is not idle."""
KEYS_WAIT: Final = (
    "controller:workqueue_backlog:sum >= 1\n"
    f"and controller:workqueue_queue_duration_seconds:mean5m >= {LIMITS.wait_warning_seconds:g}"
)
"""Keys wait for a worker for a noticeable time."""
CPU_BOUND: Final = (
    f"container:kuberay_operator_cpu_throttled:ratio5m >= {LIMITS.cpu_throttled_ratio:g}\n"
    f"and container:kuberay_operator_cpu_used:ratio5m >= {LIMITS.cpu_used_ratio:g}"
)
"""The CPU quota throttles the process."""
LIMITER: Final = (
    f"operator:rest_client_limiter_share:ratio5m >= {LIMITS.limiter_share:g}\n"
    "or (\n"
    f"  operator:rest_client_limiter_share:ratio5m >= {LIMITS.limiter_noticed_share:g}\n"
    f"  and operator:rest_client_limited:ratio5m >= {LIMITS.limited_requests_share:g}\n"
    ")"
)
"""Requests wait in the client's rate limiter."""
SHEDS: Final = (
    f"operator:rest_client_too_many_requests:ratio5m >= {LIMITS.too_many_requests_ratio:g}\n"
    f'{_ON} sum by ({OPERATOR}) (increase(rest_client_requests_total{{$client,code="429"}}[10m])) '
    f">= {LIMITS.fewest_errors}"
)
"""The API server rejects a relevant share of the requests, and more than a few."""
SLOW_API: Final = (
    f"operator:rest_client_write_seconds:mean5m >= {LIMITS.slow_write_seconds:g}\n"
    f"{_ON} operator:rest_client_api_share:ratio5m >= {LIMITS.api_share:g}"
)
"""Writes are slow at the API server, and most of the workers' time goes there."""
FEW: Final = (
    f"sum by ({OPERATOR}) (increase(controller_runtime_reconcile_errors_total{{$client}}[15m])) "
    f">= {LIMITS.fewest_errors}"
)
"""Enough failures to rule out noise."""
FAILING: Final = f"operator:controller_runtime_reconcile_failures:ratio15m >= {LIMITS.error_ratio:g}\n{_ON} {FEW}"
"""A relevant share of the reconciles fails, without conflicts."""
EXTERNAL: Final = (
    "operator:workqueue_busy_workers:rate5m - operator:explained_seconds:rate5m\n"
    f">= {LIMITS.external_share:g} * operator:external_callers_busy_workers:rate5m\n"
    f"{_ON} operator:external_callers_busy_workers:rate5m >= {LIMITS.idle_workers:g}"
)
"""Controllers that call dashboards are busy, and neither requests nor CPU time explain it."""


def select_gone(matchers: str) -> str:
    """Return the jobs that were scrape targets within the last hours, but are not now."""
    return (
        f"group by ({OPERATOR}) (present_over_time(up{{{matchers}}}[6h]))\n"
        f"unless group by ({OPERATOR}) (up{{{matchers}}})"
    )


def _busy(matchers: str, by: str) -> str:
    """Return busy workers: time of finished reconciles plus growth of the running ones, per second."""
    return (
        "clamp_min(\n"
        f"  sum by ({by}) (rate(workqueue_work_duration_seconds_sum{{{matchers}}}[5m]))\n"
        f"  + sum by ({by}) (delta(workqueue_unfinished_work_seconds{{{matchers}}}[5m])) / $seconds(5m),\n"
        "  0\n"
        ")"
    )


def _mean(name: str, matchers: str, by: str) -> str:
    """Return the mean of a histogram, which is exact, unlike quantiles from its wide buckets."""
    return (
        f"sum by ({by}) (rate({name}_sum{{{matchers}}}[5m]))\n"
        f"/ (sum by ({by}) (rate({name}_count{{{matchers}}}[5m])) > 0)"
    )


_QUEUE: Final = (
    Record(
        EMBEDDED_RECORD,
        # Kept while their samples are within the longest rate window of any other rule.
        f"group by ({CONTROLLER}, instance) "
        '(max_over_time(controller_runtime_max_concurrent_reconciles{controller=~"advisor-.*"}[15m]))',
        "1 for each of the watcher's own controllers; rules and panels leave these out.",
    ),
    Record(
        "controller:workqueue_depth:sum",
        f"sum by ({CONTROLLER}) (workqueue_depth{{$client}})",
        "Ready keys, summed over priorities.",
    ),
    Record(
        "controller:controller_runtime_workers:max",
        f"max by ({CONTROLLER}) (controller_runtime_max_concurrent_reconciles{{$client}})",
        "Number of workers.",
    ),
    Record(
        "controller:workqueue_backlog:sum",
        "clamp_min(\n"
        "  controller:workqueue_depth:sum\n"
        f"  - sum by ({CONTROLLER}) (controller_runtime_active_workers{{$client}}),\n"
        "  0\n"
        ")",
        "Lower bound of the keys that wait for a worker: depth minus those that may be blocked.",
    ),
    Record(
        "controller:workqueue_busy_workers:rate5m",
        _busy("$client", CONTROLLER),
        "Mean number of busy workers, from finished and running reconciles.",
    ),
    Record(
        "controller:workqueue_utilisation:ratio5m",
        "controller:workqueue_busy_workers:rate5m / (controller:controller_runtime_workers:max > 0)",
        "Busy share of the workers.",
    ),
    Record(
        "controller:workqueue_headroom_workers:rate5m",
        "clamp_min(controller:controller_runtime_workers:max - controller:workqueue_busy_workers:rate5m, 0)",
        "Mean number of idle workers.",
    ),
    Record(
        "controller:workqueue_handed_out:rate5m",
        f"sum by ({CONTROLLER}) (rate(workqueue_queue_duration_seconds_count{{$client}}[5m]))",
        "Keys per second that a worker took.",
    ),
    Record(
        "controller:workqueue_growth:rate10m",
        f"sum by ({CONTROLLER}) (rate(workqueue_adds_total{{$client}}[10m]))\n"
        f"- sum by ({CONTROLLER}) (rate(workqueue_queue_duration_seconds_count{{$client}}[10m]))",
        "Growth of the queue in keys per second.",
    ),
    Record(
        "controller:workqueue_queue_duration_seconds:mean5m",
        _mean("workqueue_queue_duration_seconds", "$client", CONTROLLER),
        "Mean queue wait in seconds, of keys that a worker took.",
    ),
    Record(
        "controller:workqueue_work_duration_seconds:mean5m",
        _mean("workqueue_work_duration_seconds", "$client", CONTROLLER),
        "Mean seconds that a worker held a key.",
    ),
    Record(
        "controller:controller_runtime_reconcile_errors:ratio5m",
        f"sum by ({CONTROLLER}) (rate(controller_runtime_reconcile_errors_total{{$client}}[5m]))\n"
        f"/ (sum by ({CONTROLLER}) (rate(controller_runtime_reconcile_total{{$client}}[5m])) > 0)",
        "Share of reconciles that returned an error, conflicts included.",
    ),
)


def _api_seconds(matchers: str) -> str:
    """Return request time without limiter wait. The metric includes it; without a limiter it has no series."""
    return (
        "clamp_min(\n"
        f"  sum by ({OPERATOR}) (rate({_REQUEST}_sum{{{matchers}}}[5m]))\n"
        "  - (\n"
        f"    sum by ({OPERATOR}) (rate({_LIMITER}_sum{{{matchers}}}[5m]))\n"
        f"    or 0 * sum by ({OPERATOR}) (rate({_REQUEST}_sum{{{matchers}}}[5m]))\n"
        "  ),\n"
        "  0\n"
        ")"
    )


_CLIENT: Final = (
    Record(
        "operator:workqueue_busy_workers:rate5m",
        f"sum by ({OPERATOR}) (controller:workqueue_busy_workers:rate5m)",
        "Mean number of busy workers, over all controllers.",
    ),
    Record(
        "operator:rest_client_requests:rate5m",
        f"sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client}}[5m]))",
        "Requests per second, watches and lease included. Not comparable with --qps, which applies to each kind.",
    ),
    Record(
        "operator:rest_client_writes:rate5m",
        f'sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client,method=~"POST|PUT|PATCH|DELETE"}}[5m]))',
        "Write requests per second.",
    ),
    Record(
        "operator:rest_client_limiter_share:ratio5m",
        f"sum by ({OPERATOR}) (rate({_LIMITER}_sum{{$client}}[5m]))\n/ (operator:workqueue_busy_workers:rate5m > 0)",
        "Limiter wait divided by busy worker time (KubeRay 1.7).",
    ),
    Record(
        "operator:rest_client_limited:ratio5m",
        "clamp_min(\n"
        f'  1 - sum by ({OPERATOR}) (rate({_LIMITER}_bucket{{$client,le="0.005"}}[5m]))\n'
        f"  / (sum by ({OPERATOR}) (rate({_LIMITER}_count{{$client}}[5m])) > 0),\n"
        "  0\n"
        ")",
        "Share of requests that waited more than 5 ms in the limiter (KubeRay 1.7).",
    ),
    Record(
        "operator:rest_client_api_seconds:rate5m",
        _api_seconds("$client"),
        "API request time per second, without limiter wait (KubeRay 1.7).",
    ),
    Record(
        "operator:rest_client_api_share:ratio5m",
        "operator:rest_client_api_seconds:rate5m / (operator:workqueue_busy_workers:rate5m > 0)",
        "API server time divided by busy worker time; other callers can raise it above 1 (KubeRay 1.7).",
    ),
    Record(
        "operator:rest_client_write_seconds:mean5m",
        _api_seconds(f"$client,{_WRITES}")
        + f"\n/ (sum by ({OPERATOR}) (rate({_REQUEST}_count{{$client,{_WRITES}}}[5m])) > 0)",
        "Mean seconds of a write at the API server, without limiter wait (KubeRay 1.7).",
    ),
    Record(
        "operator:rest_client_conflicts:ratio15m",
        f'sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client,code="409",method=~"PUT|PATCH"}}[15m]))\n'
        f'/ (sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client,method=~"PUT|PATCH"}}[15m])) > 0)',
        "Refused share of PUT and PATCH; absent until there is a first conflict. 409 on POST is an existing object.",
    ),
    Record(
        "operator:rest_client_too_many_requests:ratio5m",
        f'sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client,code="429"}}[5m]))\n'
        "/ (operator:rest_client_requests:rate5m > 0)",
        "Share of responses with status 429; absent before the first one.",
    ),
    Record(
        "operator:controller_runtime_reconcile_failures:ratio15m",
        "clamp_min(\n"
        f"  sum by ({OPERATOR}) (rate(controller_runtime_reconcile_errors_total{{$client}}[15m]))\n"
        "  - (\n"
        f'    sum by ({OPERATOR}) (rate(rest_client_requests_total{{$client,code="409",method=~"PUT|PATCH"}}[15m]))\n'
        f"    or 0 * sum by ({OPERATOR}) (rate(controller_runtime_reconcile_errors_total{{$client}}[15m]))\n"
        "  ),\n"
        "  0\n"
        ")\n"
        f"/ (sum by ({OPERATOR}) (rate(controller_runtime_reconcile_total{{$client}}[15m])) > 0)",
        "Share of reconciles that failed, without conflicts; the window is long because back-off grows to 1000 s.",
    ),
    Record(
        "operator:process_cpu_seconds:rate5m",
        f"sum by ({OPERATOR}) (rate(process_cpu_seconds_total{{$client}}[5m]))",
        "Cores used by the process.",
    ),
    Record(
        "operator:external_callers_busy_workers:rate5m",
        _busy(f'$client,controller=~"{_CALLERS}"', OPERATOR),
        "Mean number of busy workers in controllers that call dashboards.",
    ),
    Record(
        "operator:explained_seconds:rate5m",
        "(\n"
        f"  sum by ({OPERATOR}) (rate({_REQUEST}_sum{{$client}}[5m]))\n"
        f"  or {LIMITS.slow_write_seconds:g} * operator:rest_client_writes:rate5m\n"
        ")\n"
        "+ operator:process_cpu_seconds:rate5m",
        "Upper bound of request and CPU time per second; without request times, it assumes slow writes.",
    ),
    Record(
        "operator:write_worker_seconds:mean5m",
        "clamp_min(\n"
        "  operator:workqueue_busy_workers:rate5m - operator:external_callers_busy_workers:rate5m\n"
        "  - operator:process_cpu_seconds:rate5m,\n"
        "  0\n"
        ")\n"
        "/ (operator:rest_client_writes:rate5m > 0)",
        "Busy seconds per write, for API server and limiter together; the only measure before KubeRay 1.7.",
    ),
)


_FORMER: Final = tuple(
    Record(record.name.replace("kuberay_operator_", ""), record.name, f"Former name of `{record.name}`.")
    for record in _PROCESS
)
"""Former rule names, kept for users' queries."""

FORMER_NAMES: Final = "kuberay-advisor.former-names"
"""The group that the essential set omits."""

GROUPS: Final = (
    Group("kuberay-advisor.queue", _QUEUE),
    Group("kuberay-advisor.client", _CLIENT),
    Group("kuberay-advisor.container", _PROCESS),
    Group(FORMER_NAMES, _FORMER),
)
"""Later groups use the results of earlier ones from the previous evaluation."""

RECORDS: Final = {record.name: record for record in (*_QUEUE, *_CLIENT, *_PROCESS, *_FORMER)}
"""All recording rules by name."""
