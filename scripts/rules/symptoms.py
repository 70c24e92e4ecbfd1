"""The alerts that page: requests miss the objective, or the operator is down.

Each evaluation records whether a symptom is present now, as 0 or 1, and the alerts add up that time over a long and a
short window (sre.google/workbook/alerting-on-slos). The delay is estimated as in `advisor.signals.requests.estimate`.
Records and alerts share a group, since an alert in another one would see each result up to an interval later.
"""

from typing import Final

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.finding import Severity
from scripts.rules.model import OPERATOR_DOWN, REQUESTS_LATE, WHO, Alert, Group, Record
from scripts.rules.recording import CONTROLLER, LIMITS, OPERATOR, OPERATOR_LABELS, select_gone

_NAMESPACE: Final = "cluster, namespace"
_SIDECAR: Final = "cluster, namespace, instance"
_OWNER_PASSES: Final = 2
"""A RayJob is initialised in one reconcile, and gets its RayCluster in the next."""
_MIN_LATE_REQUESTS: Final = 2
"""One late request is no incident (docs/incidents.md)."""
_MIN_FAILURES: Final = 20
"""More than one key can have in 15 minutes, since its back-off doubles from 5 ms."""
_MIN_REFUSALS: Final = 11
"""Failures in a row that make one key wait 10 s. Fewer are retried before anybody notices."""
_BACKOFF: Final = "20m"
"""Covers the longest pause before a retry, 1000 s (kubernetes-sigs/controller-runtime,
pkg/controller/controller.go)."""
_SLOW_BURN_RATE: Final = 6
"""The SRE workbook's second page: the error budget is spent six times as fast as the objective allows."""


def _count(series: str, window: str, by: str = OPERATOR) -> str:
    return f"sum by ({by}) (increase({series}[{window}]))"


def _count_creations(codes: str, window: str = "2m") -> str:
    return _count(f'rest_client_requests_total{{$client,method="POST"{codes}}}', window)


def _average(histogram: str) -> str:
    """Return a controller's mean of the last two minutes, the shortest time with two scrapes at one a minute."""
    total, count = (_count(f"{histogram}_{part}{{$client}}", "2m", CONTROLLER) for part in ("sum", "count"))
    return f"{total}\n/ ({count} > 0)"


_BACKLOG: Final = "controller:workqueue_backlog_before_requests:sum"
_DRAIN: Final = "controller:workqueue_drain_seconds:mean2m"
_RECENT_WAIT: Final = "controller:workqueue_queue_duration_seconds:mean2m"
_WAIT: Final = "controller:workqueue_request_wait_seconds:max"
_WORK: Final = "operator:raycluster_excess_work_seconds:mean2m"
_DELAY: Final = "operator:kuberay_delay_seconds:estimate"
_CREATIONS: Final = "operator:rest_client_failed_creations:ratio2m"
_CLUSTER_WORK: Final = 'workqueue_work_duration_seconds_%s{$client,controller="raycluster"}'
_OWNER_WAIT: Final = f'{_WAIT}{{controller=~"rayjob|rayservice"}}'
_ZERO: Final = f"0 * max by ({OPERATOR}) ({_WAIT})"
_CREATED: Final = _count_creations(',code="201"')
_REFUSALS: Final = ',code=~"5..|<error>"'

_ESTIMATE: Final = (
    Record(
        _BACKLOG,
        "clamp_min(\n"
        f'  sum by ({CONTROLLER}) (workqueue_depth{{$client,priority!="{PRIORITY_INITIAL_LIST}"}})\n'
        f"  - sum by ({CONTROLLER}) (controller_runtime_active_workers{{$client}}),\n"
        "  0\n"
        ")",
        "Keys that get a worker before a new request does; it overtakes those of the initial list.",
    ),
    Record(
        _DRAIN,
        "(\n"
        f"({_BACKLOG} > 0) * (\n"
        f"{_average('workqueue_work_duration_seconds')}\n"
        # No reconcile has ended in the whole window, so one takes at least that long.
        f"or 0 * {_BACKLOG} + $seconds(2m)\n"
        ")\n"
        f"+ sum by ({CONTROLLER}) (workqueue_unfinished_work_seconds{{$client}})\n"
        f") / (max by ({CONTROLLER}) (controller_runtime_max_concurrent_reconciles{{$client}}) > 0)",
        "Seconds that the workers need for these keys; a running reconcile is taken to last as long again.",
    ),
    Record(
        _RECENT_WAIT,
        f"{_average('workqueue_queue_duration_seconds')}\n"
        f"and {_BACKLOG} > 0\n"
        f"unless sum by ({CONTROLLER}) "
        f'(max_over_time(workqueue_depth{{$client,priority="{PRIORITY_INITIAL_LIST}"}}[2m])) > 0',
        "Mean queue wait in seconds; absent once the backlog is gone, and while the initial list distorts it.",
    ),
    Record(
        _WAIT,
        f"{_RECENT_WAIT} > {_DRAIN}\nor {_DRAIN}\n"
        f"or 0 * max by ({CONTROLLER}) (controller_runtime_max_concurrent_reconciles{{$client}})",
        "Seconds that a new key waits for a worker: the larger of these two.",
    ),
    Record(
        _WORK,
        "clamp_min(\n"
        f"  {_count(_CLUSTER_WORK % 'sum', '2m')}\n"
        f"  - $per_pod * ({_CREATED} or {_ZERO}),\n"
        "  0\n"
        f") / ({_count(_CLUSTER_WORK % 'count', '2m')} > 0)",
        "Mean seconds of a RayCluster's reconcile, less the objective's allowance for what it has created.",
    ),
    Record(
        _DELAY,
        f'(max by ({OPERATOR}) ({_WAIT}{{controller="raycluster"}}) or {_ZERO})\n'
        f"+ {_OWNER_PASSES} * (max by ({OPERATOR}) ({_OWNER_WAIT}) or {_ZERO})\n"
        f"+ ({_WORK} or {_ZERO})",
        "Seconds that a new RayJob would wait for its Pods, by the operator's own metrics.",
    ),
    Record(
        _CREATIONS,
        f"({_count_creations(_REFUSALS)} or {_ZERO})\n/ ({_count_creations('')} > 0)",
        "Share of the creations that got status 5xx or no answer; absent while none is tried.",
    ),
)

_NEWLY_LATE: Final = "kuberay_advisor_late_requests_total"
_FINISHED: Final = 'kuberay_advisor_operator_delay_seconds_count{kind!=""}'
_LATE_WAITING: Final = f"sum by ({_SIDECAR}) (kuberay_advisor_late_waiting_requests)"
_LATE_COUNT: Final = "sidecar:kuberay_advisor_late_requests:increase5m"
_JUST_LATE: Final = f"count by ({_SIDECAR}) ({_NEWLY_LATE} > {_NEWLY_LATE} offset 1m)"
_OBSERVED: Final = "namespace:kuberay_advisor_requests_late:bool"
_LATE_NOW: Final = "namespace:kuberay_advisor_late_waiting_requests:max"
_DOWN: Final = "operator:kuberay_down:bool"
_REFUSAL_SERIES: Final = f'rest_client_requests_total{{$client,method="POST"{_REFUSALS}}}'
_REFUSED: Final = "operator:rest_client_creations_fail:bool"
_FAILING: Final = "operator:kuberay_requests_fail:bool"
_LATE: Final = "operator:kuberay_requests_late:bool"

OF_NAMESPACE: Final = (_OBSERVED, _LATE_NOW)
"""Records that are matched with an operator by namespace; the chart gives them the operator's."""

_REQUESTS: Final = (
    Record(
        _LATE_COUNT,
        # A request that has been late for a whole back-off is stuck for a reason of its own.
        f"{_LATE_WAITING} > {_count(_NEWLY_LATE, '5m', _SIDECAR)}\n"
        f"and {_count(_NEWLY_LATE, _BACKOFF, _SIDECAR)} > 0\n"
        # Rounded down, since increase extrapolates.
        f"or floor({_count(_NEWLY_LATE, '5m', _SIDECAR)})",
        "Requests that became late in the last five minutes, or those that are late now if they are more.",
    ),
    Record(
        _OBSERVED,
        f"max by ({_NAMESPACE}) (\n"
        f"  ({_LATE_COUNT} >= bool {_MIN_LATE_REQUESTS})\n"
        f"  * ({_LATE_COUNT} > bool (1 - $ratio) * (\n"
        f"    {_count(_FINISHED, '5m', _SIDECAR)}\n"
        f"    + sum by ({_SIDECAR}) (kuberay_advisor_waiting_requests)\n"
        "  ))\n"
        # Requests that are only a little late are served before a scrape sees them wait.
        f"  * ({_LATE_WAITING} + ({_JUST_LATE} or 0 * {_LATE_COUNT}) > bool 0)\n"
        ")",
        "1 if a request was late in the last minute, and more in the last five than the objective allows.",
    ),
    Record(_LATE_NOW, f"max by ({_NAMESPACE}) ({_LATE_WAITING})", "Late requests that still wait."),
)

_UP: Final = f"max by ({OPERATOR}) (up{{$client}})"
_SUCCEEDED: Final = _count('controller_runtime_reconcile_total{$client,result!="error"}', "5m")
_FAILED: Final = _count("controller_runtime_reconcile_errors_total{$client}", "15m")

_STATES: Final = (
    Record(
        _DOWN,
        f"1 - ({_UP} == 0)\n"
        f"or 1 - max by ({OPERATOR}) (leader_election_master_status{{$client}})\n"
        f"or 1 - {_UP}\n"
        # An operator that is scaled to zero or Pending has no scrape target. Another job in its namespace is the
        # same operator under another name.
        f"or (\n{select_gone('$client')}\nunless on ({_NAMESPACE}) group by ({_NAMESPACE}) (up{{$client}})\n)",
        "1 if no replica of the operator answers and leads.",
    ),
    Record(
        _REFUSED,
        # While no Pod can be created, Services, RayClusters and Events still can, so failures need not be the majority.
        f"({_CREATIONS} >= bool {LIMITS.error_ratio:g}) == 1\n"
        # The first failures of a process create their series, so no increase shows them.
        f"or group by ({OPERATOR}) ({_REFUSAL_SERIES} unless {_REFUSAL_SERIES} offset 1m)",
        "1 if many of the creations of the last two minutes have failed; otherwise absent.",
    ),
    Record(
        _FAILING,
        f"{_REFUSED} == 1\n"
        f"and {_count_creations(_REFUSALS, '5m')} >= {_MIN_REFUSALS}\n"
        # Back-off spreads the retries ever wider, so attempts that all failed count until there are new ones.
        f"or last_over_time({_CREATIONS}[{_BACKOFF}]) == 1\n"
        # Every RayCluster is reconciled within five minutes, so one team's quota leaves successes.
        f"or ({_FAILED} >= bool {_MIN_FAILURES}) == 1 unless {_SUCCEEDED} > 0\n"
        f"or 0 * {_DOWN}",
        "1 if these failures are enough to delay requests, or no reconcile has succeeded for five minutes.",
    ),
    Record(
        _LATE,
        # Time in which the operator is down or has just returned is that of the other alert.
        f"(1 - {_DOWN}) * (\n"
        f"  (max_over_time({_DOWN}[3m]) == 0) + on ({_NAMESPACE}) group_left () ({_OBSERVED} == 1)\n"
        f"  or (({_FAILING} == 1 or ({_DELAY} > bool $delay) == 1)\n"
        f"    unless on ({_NAMESPACE}) {_LATE_NOW} < {_MIN_LATE_REQUESTS})\n"
        f"  or 0 * {_DOWN}\n"
        ")",
        "1 if the operator runs, and requests miss the objective now. A sidecar's count decides if there is one.",
    ),
)


def _sum_seconds(state: str, window: str) -> str:
    """Return how long a state held; a mean would make a whole window of the first sample after an installation."""
    return f"$interval * sum_over_time({state}[{window}])"


_MISSED: Final = "operator:kuberay_objective_missed_seconds:sum"
_MISSED_RECORD: Final = Record(
    _MISSED,
    "(\n"
    # The workbook's fastest burn rate, 14.4, is 72 % of the time with the default objective.
    f"  {_sum_seconds(_LATE, '5m')} >= $seconds(4m)\n"
    # Failures do not drain as a burst does, so they need less time, which counts from the first one.
    f"  or {_sum_seconds(_REFUSED, '5m')} >= $seconds(3m) and {_FAILING} == 1\n"
    f"  or {_sum_seconds(_LATE, '1h')} >= $seconds(10m)\n"
    f"    and {_sum_seconds(_LATE, '1h')} >= {_SLOW_BURN_RATE} * (1 - $ratio) * $seconds(1h)\n"
    ")\n"
    f"and {_LATE} == 1",
    "Seconds for which requests have been late; present only while that is enough for a page.",
)

# The range of each alert keeps it firing through a pause; not every evaluator of rules has keep_firing_for.
_ALERTS: Final = (
    Alert(
        name=REQUESTS_LATE,
        expr=f"max_over_time({_MISSED}[5m]) > 0",
        hold="0s",
        severity=Severity.CRITICAL,
        summary="Requests wait for the operator longer than the objective allows, or fail.",
        description=(
            f"{WHO}: new RayJobs, RayServices, RayClusters, scale-ups and deletions have recently been late for "
            "{{ $value | humanizeDuration }}. Running clusters keep running."
        ),
        runbook=(
            "First open the advisor's web page of the operator, or run `kubectl kuberay-advisor analyze`: it names the "
            "cause of the incident, the objects that wait, and the next step. If writes failed, the message of the "
            "API server or webhook is quoted there. After such an outage, objects can wait up to 1000 s for their "
            "next retry; the report says how to end that sooner."
        ),
        labels=OPERATOR_LABELS,
        essential=Severity.CRITICAL,
    ),
    Alert(
        name=OPERATOR_DOWN,
        # The long window adds up the short outages of a crash loop; a restart or rollout takes less than a minute.
        # The kubelet, too, takes a container for stable after ten minutes without a failure.
        expr=f"{_sum_seconds(_DOWN, '30m')} >= $seconds(3m)\nand max_over_time({_DOWN}[10m]) == 1",
        hold="0s",
        severity=Severity.CRITICAL,
        summary="The operator is down, crashes repeatedly, or has no leader.",
        description=(
            f"{WHO}: for {{{{ $value | humanizeDuration }}}} of the last half hour, no replica answered scrapes and "
            "held the lease. RayClusters keep running, but nothing is created, scaled or repaired."
        ),
        runbook=(
            "First look at its Pods and its lease: `kubectl --namespace {{ $labels.namespace }} get "
            "deployments,pods,leases`. `kubectl kuberay-advisor analyze` quotes why its container exits or its Pod "
            "does not start. If a Pod runs and holds the lease, Prometheus cannot reach it: see the error on its "
            "page of targets."
        ),
        labels=OPERATOR_LABELS,
        essential=Severity.CRITICAL,
    ),
)

GROUP: Final = Group("kuberay-advisor.alerts.symptoms", (*_ESTIMATE, *_REQUESTS, *_STATES, _MISSED_RECORD, *_ALERTS))
"""Each rule uses the results of the earlier ones from the same evaluation."""
