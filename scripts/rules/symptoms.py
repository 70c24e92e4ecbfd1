"""The alerts that page: requests miss the objective, or the operator is down.

Each evaluation records whether a symptom is present now, as 0 or 1, and the alerts add up that time over a long and a
short window (sre.google/workbook/alerting-on-slos). The delay is estimated as in `advisor.signals.requests.estimate`.
Records and alerts share a group, since an alert in another one would see each result up to an interval later.
"""

from typing import Final

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.finding import Severity
from advisor.signals.requests.stops import EVENT_METHOD, FAILING_SHARE, MIN_FAILURES, WRITE_METHODS
from scripts.rules.model import OPERATOR_DOWN, REQUESTS_LATE, WHO, Alert, Group, Record
from scripts.rules.recording import CONTROLLER, OPERATOR, OPERATOR_LABELS, select_gone

_NAMESPACE: Final = "cluster, namespace"
_SIDECAR: Final = "cluster, namespace, instance"
_CATEGORY: Final = f"{_SIDECAR}, category"
_METHOD: Final = f"{OPERATOR}, method"
_OWNER_PASSES: Final = 2
"""A RayJob is initialised in one reconcile, and gets its RayCluster in the next."""
_MIN_LATE_REQUESTS: Final = 2
"""One late request is no incident (docs/incidents.md)."""
_BACKOFF: Final = "20m"
"""Covers the longest pause before a retry, 1000 s (kubernetes-sigs/controller-runtime,
pkg/controller/controller.go)."""
_SLOW_BURN_RATE: Final = 6
"""The SRE workbook's second page: the error budget is spent six times as fast as the objective allows."""


def _count(series: str, window: str, by: str = OPERATOR) -> str:
    return f"sum by ({by}) (increase({series}[{window}]))"


def _count_creations(codes: str) -> str:
    return _count(f'rest_client_requests_total{{$client,method="POST"{codes}}}', "2m")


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
        "operator:kuberay_delay_seconds:objective",
        f"0 * max by ({OPERATOR}) (up{{$client}}) + $delay",
        "The objective's delay in seconds, for dashboards.",
    ),
    Record(
        _CREATIONS,
        f"({_count_creations(_REFUSALS)} or {_ZERO})\n/ ({_count_creations('')} > 0)",
        "Share of the creations that got status 5xx or no answer; absent while none is tried.",
    ),
)

_FAILED_WRITES: Final = "method:rest_client_failed_writes:increase20m"
_FAILED_SHARE: Final = "method:rest_client_failed_writes:ratio2m"
_METHOD_FAILS: Final = "method:rest_client_writes_fail:bool"
_OFTEN_FAIL: Final = "operator:rest_client_writes_often_fail:bool"
_REFUSED: Final = "operator:rest_client_creations_fail:bool"
_KEEP_FAILING: Final = f"max by ({OPERATOR}) ({_METHOD_FAILS}) == 1"


def _count_writes(codes: str, window: str) -> str:
    """Return the writes by method. The first answers with a code create their series, so no increase shows them."""
    series = f'rest_client_requests_total{{$client,method=~"{"|".join(WRITE_METHODS)}"{codes}}}'
    return f"sum by ({_METHOD}) (\n  ({series} unless {series} offset {window})\n  or increase({series}[{window}])\n)"


_WRITES: Final = (
    Record(
        _FAILED_WRITES,
        _count_writes(_REFUSALS, _BACKOFF),
        "Writes of one method that got status 5xx or no answer, within the longest back-off.",
    ),
    Record(
        _FAILED_SHARE,
        f"({_count_writes(_REFUSALS, '2m')} or 0 * {_count_writes('', '2m')})\n/ ({_count_writes('', '2m')} > 0)\n"
        # After a gap in the scrapes, every series looks new.
        f"and on ({OPERATOR}) up{{$client}} offset 2m == 1",
        "Their share in the last two minutes; absent while none is tried.",
    ),
    Record(
        _METHOD_FAILS,
        f"({_FAILED_SHARE} >= bool {FAILING_SHARE:g}) == 1 and {_FAILED_WRITES} >= {MIN_FAILURES}\n"
        f"or 0 * ({_FAILED_SHARE} < 1)",
        "1 if they keep failing for more than one object, else 0 if one has succeeded; otherwise absent.",
    ),
    Record(
        _OFTEN_FAIL,
        f"group by ({OPERATOR}) ({_FAILED_SHARE} >= {FAILING_SHARE:g})",
        "1 if many writes of any method have failed in the last two minutes; otherwise absent.",
    ),
    Record(
        _REFUSED,
        f'group by ({OPERATOR}) ({_FAILED_SHARE}{{method="POST"}} >= {FAILING_SHARE:g})',
        "The same for creations alone.",
    ),
)

_OVERDUE: Final = "kuberay_advisor_overdue_open_requests"
_NEWLY_LATE: Final = ("kuberay_advisor_overdue_requests_total", "kuberay_advisor_late_requests_total")
_FINISHED: Final = (
    'kuberay_advisor_request_delay_seconds_count{category!=""}',
    'kuberay_advisor_operator_delay_seconds_count{kind!=""}',
)
_OPEN: Final = ('kuberay_advisor_open_requests{blame=~"operator|platform"}', "kuberay_advisor_waiting_requests")
"""Each pair has the series by category, and that of a sidecar from before there were categories."""


def _sum_by_category(template: str, pair: tuple[str, str]) -> str:
    """Return the sum of an expression, in which ``%s`` is the series. An older sidecar has one unnamed category."""
    present, former = (template.replace("%s", series) for series in pair)
    return f"sum by ({_CATEGORY}) (\n  {present}\n  or {former} unless on ({_SIDECAR}) {_OVERDUE}\n)"


_LATE_WAITING: Final = "category:kuberay_advisor_late_waiting_requests:sum"
_LATE_COUNT: Final = "category:kuberay_advisor_late_requests:increase5m"
_ALL_COUNT: Final = "category:kuberay_advisor_requests:increase5m"
_BECAME_LATE: Final = _sum_by_category("increase(%s[5m])", _NEWLY_LATE)
_JUST_LATE: Final = _sum_by_category("(%s > bool %s offset 1m)", _NEWLY_LATE)
_OBSERVED: Final = "namespace:kuberay_advisor_requests_late:bool"
_LATE_NOW: Final = "namespace:kuberay_advisor_late_waiting_requests:max"
_OLDEST: Final = "namespace:kuberay_advisor_oldest_late_request_seconds:max"
_DOWN: Final = "operator:kuberay_down:bool"
_FAILING: Final = "operator:kuberay_requests_fail:bool"
_LATE: Final = "operator:kuberay_requests_late:bool"
_UNLESS_SERVED: Final = f"unless on ({_NAMESPACE}) {_LATE_NOW} < {_MIN_LATE_REQUESTS}"
"""A sidecar overrules an estimate. It has no series of requests while its watches are stale, or beside a standby."""

OF_NAMESPACE: Final = (_OBSERVED, _LATE_NOW, _OLDEST)
"""Records that are matched with an operator by namespace; the chart gives them the operator's."""

_REQUESTS: Final = (
    Record(
        _LATE_WAITING,
        _sum_by_category("%s", (_OVERDUE, "kuberay_advisor_late_waiting_requests")),
        "Late requests of one category that still wait for the operator or the platform.",
    ),
    Record(
        _LATE_COUNT,
        f"{_LATE_WAITING} > {_BECAME_LATE}\n"
        # An older sidecar also counts requests that are stuck for a reason of their own, while others are served.
        f"unless (\n  {_count(_NEWLY_LATE[1], _BACKOFF, _CATEGORY)} == 0\n"
        f"  and {_count(_FINISHED[1], _BACKOFF, _CATEGORY)} > 0\n)\n"
        # Rounded down, since increase extrapolates.
        f"or floor({_BECAME_LATE})",
        "Those that became late in the last five minutes, or those that are late now if they are more.",
    ),
    Record(
        "sidecar:kuberay_advisor_late_requests:increase5m",
        f"sum by ({_SIDECAR}) ({_LATE_COUNT})",
        "The same over all categories.",
    ),
    Record(
        _ALL_COUNT,
        f"{_sum_by_category('increase(%s[5m])', _FINISHED)}\n+ ({_sum_by_category('%s', _OPEN)} or {_LATE_WAITING})",
        "Requests of one category that have finished in the last five minutes, or wait now.",
    ),
    Record(
        _OBSERVED,
        f"max by ({_NAMESPACE}) (\n"
        f"  ({_LATE_COUNT} >= bool {_MIN_LATE_REQUESTS})\n"
        f"  * ({_LATE_COUNT} > bool (1 - $ratio) * {_ALL_COUNT})\n"
        # Requests that are only a little late are served before a scrape sees them wait.
        f"  * ({_LATE_WAITING} + ({_JUST_LATE} or 0 * {_LATE_COUNT}) > bool 0)\n"
        ")",
        "1 if a category had a late request in the last minute, and more in the last five than the objective allows.",
    ),
    Record(
        _LATE_NOW,
        f"max by ({_NAMESPACE}) (sum by ({_SIDECAR}) ({_LATE_WAITING}))",
        "Late requests that still wait.",
    ),
    Record(
        _OLDEST,
        f"max by ({_NAMESPACE}) (kuberay_advisor_oldest_open_request_seconds and {_OVERDUE} >= {_MIN_LATE_REQUESTS})",
        "Seconds that the oldest of them has waited; absent unless a category has more than one.",
    ),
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
        _FAILING,
        f"{_KEEP_FAILING}\n"
        # Back-off spreads the retries ever wider, so failures count until a write succeeds or none is retried.
        f"or group by ({OPERATOR}) (\n"
        f'  last_over_time({_METHOD_FAILS}{{method!="{EVENT_METHOD}"}}[6h]) == 1 and {_FAILED_WRITES} > 0\n'
        ")\n"
        # Every RayCluster is reconciled within five minutes, so one team's quota leaves successes.
        f"or ({_FAILED} >= bool {MIN_FAILURES}) == 1 unless {_SUCCEEDED} > 0\n"
        f"or 0 * {_DOWN}",
        "1 if writes keep failing or wait for their retry, or if no reconcile has succeeded for five minutes.",
    ),
    Record(
        _LATE,
        # Time in which the operator is down or has just returned is that of the other alert.
        f"(1 - {_DOWN}) * (\n"
        f"  (max_over_time({_DOWN}[3m]) == 0) + on ({_NAMESPACE}) group_left () ({_OBSERVED} == 1)\n"
        f"  or {_KEEP_FAILING}\n"
        f"  or (({_FAILING} == 1 or ({_DELAY} > bool $delay) == 1)\n    {_UNLESS_SERVED})\n"
        f"  or 0 * {_DOWN}\n"
        ")",
        "1 if the operator runs, and requests miss the objective now. A watcher decides, unless writes keep failing.",
    ),
)


def _sum_seconds(state: str, window: str) -> str:
    """Return how long a state held; a mean would make a whole window of the first sample after an installation."""
    return f"$interval * sum_over_time({state}[{window}])"


_MISSED: Final = "operator:kuberay_objective_missed_seconds:sum"
_MISSED_AT: Final = "operator:kuberay_objective_missed_timestamp_seconds:last"
_PAGING: Final = "operator:kuberay_requests_late_seconds:paging"
_OLDEST_OF_OPERATOR: Final = f"(({_DOWN} == 0) + on ({_NAMESPACE}) group_left () {_OLDEST})"

_DURATIONS: Final = (
    Record(
        _MISSED,
        "(\n"
        # The workbook's fastest burn rate, 14.4, is 72 % of the time with the default objective.
        f"  {_sum_seconds(_LATE, '5m')} >= $seconds(4m)\n"
        # A clean-up is late only after two minutes, and failures add up slowly: both count from their begin.
        f"  or {_OLDEST_OF_OPERATOR} >= $seconds(4m) and {_sum_seconds(_LATE, '5m')} >= $seconds(2m)\n"
        f"  or {_sum_seconds(_OFTEN_FAIL, '5m')} >= $seconds(4m) and {_FAILING} == 1\n"
        # Failed creations do not drain as a burst does, so they need less time.
        f"  or ({_sum_seconds(_REFUSED, '5m')} >= $seconds(3m) and {_FAILING} == 1\n    {_UNLESS_SERVED})\n"
        f"  or {_sum_seconds(_LATE, '1h')} >= $seconds(10m)\n"
        f"    and {_sum_seconds(_LATE, '1h')} >= {_SLOW_BURN_RATE} * (1 - $ratio) * $seconds(1h)\n"
        ")\n"
        f"and {_LATE} == 1",
        "Seconds for which requests have been late; present only while that is enough to begin a page.",
    ),
    Record(_MISSED_AT, f"0 * {_MISSED} + time()", "The Unix time, while that is so."),
    Record(
        _PAGING,
        f"{_MISSED}\n"
        f"or max_over_time({_MISSED}[5m]) and {_LATE} == 1\n"
        # Users who delete their waiting objects end the failures, but only a success shows a recovery.
        f"or max_over_time({_MISSED}[{_BACKOFF}]) and min_over_time({_FAILING}[5m]) == 1 and {_DOWN} == 0\n"
        f"or {_OLDEST_OF_OPERATOR} >= time() - max_over_time({_MISSED_AT}[6h])",
        "These seconds while a page lasts: also after a short pause, and while requests of its time still wait.",
    ),
)

# The range of each alert keeps it firing through a pause; not every evaluator of rules has keep_firing_for. It ends
# between two evaluations, since Prometheus 2 includes a sample at its start and Prometheus 3 does not.
_ALERTS: Final = (
    Alert(
        name=REQUESTS_LATE,
        expr=f"max_over_time({_PAGING}[150s]) > 0",
        hold="0s",
        severity=Severity.CRITICAL,
        summary="Requests wait for the operator longer than the objective allows, or fail.",
        description=(
            f"{WHO}: starts, repairs or clean-ups of Ray objects have recently been late for "
            "{{ $value | humanizeDuration }}. Running clusters keep running, but from KubeRay 1.5 on, a RayJob whose "
            "end waits over 30 s can be marked Failed."
        ),
        runbook=(
            "First open the advisor's web page Incidents, or run `kubectl kuberay-advisor analyze`: it names the "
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
        # The second one keeps a rollout after an outage from paging again.
        expr=(
            f"{_sum_seconds(_DOWN, '30m')} >= $seconds(3m)\n"
            f"and {_sum_seconds(_DOWN, '330s')} >= $seconds(2m)\n"
            f"and max_over_time({_DOWN}[210s]) == 1"
        ),
        hold="0s",
        severity=Severity.CRITICAL,
        summary="The operator is down, crashes repeatedly, or has no leader.",
        description=(
            f"{WHO}: for {{{{ $value | humanizeDuration }}}} of the last half hour, no replica answered scrapes and "
            "held the lease. RayClusters keep running, but nothing is created, scaled or repaired. From KubeRay 1.5 "
            "on, RayJobs that end meanwhile can be marked Failed."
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

GROUP: Final = Group(
    "kuberay-advisor.alerts.symptoms", (*_ESTIMATE, *_WRITES, *_REQUESTS, *_STATES, *_DURATIONS, *_ALERTS)
)
"""Each rule uses the results of the earlier ones from the same evaluation."""
