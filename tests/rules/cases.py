"""Input series for each alert: an hour each of quiet, fault and quiet.

A counter's figures are its increase per minute, a gauge's its value; None is an absent series. Each case has its own
namespace, so that all are evaluated together.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

Level = float | None
BAD: Final = 60
"""Minute at which the fault starts, and also its length in minutes."""
END: Final = 190

_COUNTER: Final = re.compile(r"_(total|sum|count|bucket)$")


@dataclass(frozen=True, slots=True)
class Case:
    """Input series of one alert, and when it must fire and resolve.

    Attributes:
        series: by short name, the levels while quiet and during the fault, or values in promtool's notation.
        fires: the alert fires at most this many minutes after the fault starts.
        optional: series that the alert does not need in order to fire.
        resolves: minute by which the alert must have resolved.
        unset: labels that the alert has only in other cases.
    """

    series: Mapping[str, tuple[Level, Level] | str]
    fires: int
    optional: frozenset[str] = field(default=frozenset())
    resolves: int = END - 1
    unset: tuple[str, ...] = ()


def values(name: str, levels: tuple[Level, Level] | str) -> str:
    """A series in promtool's notation."""
    if isinstance(levels, str):
        return levels
    quiet, bad = levels
    if not _COUNTER.search(name.partition("{")[0]):
        return " ".join(
            f"_x{count}" if level is None else f"{level:g}+0x{count - 1}"
            for level, count in ((quiet, BAD), (bad, BAD), (quiet, END - 2 * BAD))
        )
    assert quiet is not None
    assert bad is not None
    parts, value = [], -quiet
    for level, count in ((quiet, BAD), (bad, BAD), (quiet, END - 2 * BAD)):
        parts.append(f"{value + level:g}+{level:g}x{count - 1}")
        value += level * count
    return " ".join(parts)


def labelled(name: str, namespace: str) -> str:
    """Add target labels to a series; the cluster gets the namespace's name."""
    metric, _, own = name.partition("{")
    labels = dict(re.findall(r'(\w+)="([^"]*)"', own))
    common = {"cluster": namespace, "namespace": namespace}
    if metric.startswith(("container_", "kube_pod_")):
        common |= {"pod": "operator-0", "container": "kuberay-operator"}
    elif metric.startswith("kuberay_advisor_"):
        common |= {"job": "kuberay-advisor", "instance": "a:8090"}
    else:
        common |= {"job": "kuberay-operator", "instance": "o:8080", "pod": "operator-0"}
    if metric.startswith(("workqueue_", "controller_runtime_")):
        common |= {"controller": "raycluster"}
    together = ",".join(f'{key}="{value}"' for key, value in {**common, **labels}.items())
    return f"{metric}{{{together}}}"


def _busy(quiet: float, bad: float, controller: str = "raycluster") -> dict[str, tuple[Level, Level] | str]:
    """Return the series for the given busy worker seconds per minute."""
    return {
        f'workqueue_work_duration_seconds_sum{{controller="{controller}"}}': (quiet, bad),
        f'workqueue_unfinished_work_seconds{{controller="{controller}"}}': (0, 0),
    }


_DURATION: Final = "rest_client_request_duration_seconds"
_LIMITER: Final = "rest_client_rate_limiter_duration_seconds"
_LEADER: Final = "leader_election_master_status"
_MAX: Final = "controller_runtime_max_concurrent_reconciles"

CASES: Final[Mapping[str, Case]] = {
    "KubeRayWorkersSaturated": Case(
        {
            "controller_runtime_active_workers": (0, 1),
            'workqueue_depth{priority="0"}': (0, 20),
            "workqueue_queue_duration_seconds_sum": (0.6, 600),
            "workqueue_queue_duration_seconds_count": (60, 60),
        },
        fires=15,
    ),
    "KubeRayBacklogGrowing": Case(
        {
            "controller_runtime_active_workers": (0, 1),
            'workqueue_depth{priority="0"}': (0, 600),
            "workqueue_queue_duration_seconds_count": (60, 60),
            "workqueue_adds_total": (60, 70),
        },
        fires=25,
    ),
    "KubeRayQueueStuck": Case(
        {'workqueue_depth{priority="0"}': (0, 3), "workqueue_queue_duration_seconds_count": (60, 0)}, fires=21
    ),
    "KubeRayOneReconcileTakesLong": Case(
        {
            **_busy(6, 50),
            "workqueue_longest_running_processor_seconds": (0.2, 20),
            'workqueue_depth{priority=""}': (0, 1),
        },
        fires=15,
    ),
    "KubeRayLowPriorityStarved": Case(
        {'workqueue_depth{priority="-100"}': (0, 50), 'workqueue_depth{priority="0"}': (0, 8)}, fires=6
    ),
    "KubeRayClientThrottled": Case({**_busy(6, 58), f'{_LIMITER}_sum{{verb="POST"}}': (0.1, 50)}, fires=15),
    "KubeRaySlowWritesOfUnknownCause": Case(
        {
            **_busy(6, 50),
            **_busy(0, 0, "rayjob"),
            'rest_client_requests_total{code="201",method="POST"}': (60, 60),
            "process_cpu_seconds_total": (1, 1),
        },
        fires=15,
    ),
    "KubeRayAPIServerSlow": Case(
        {
            **_busy(6, 58),
            f'{_DURATION}_sum{{verb="PUT"}}': (1, 50),
            f'{_DURATION}_count{{verb="PUT"}}': (60, 60),
            f'{_LIMITER}_sum{{verb="PUT"}}': (0, 0),
        },
        fires=15,
        # With QPS below 0 there is no limiter.
        optional=frozenset({f'{_LIMITER}_sum{{verb="PUT"}}'}),
    ),
    "KubeRayAPIServerOverloaded": Case(
        {
            'rest_client_requests_total{code="429",method="PUT"}': (0, 10),
            'rest_client_requests_total{code="200",method="PUT"}': (60, 60),
        },
        fires=16,
        optional=frozenset({'rest_client_requests_total{code="200",method="PUT"}'}),
    ),
    "KubeRayExternalCallsSlow": Case(
        {
            **_busy(1, 55, "rayjob"),
            f'{_DURATION}_sum{{verb="PUT"}}': (1, 1),
            "process_cpu_seconds_total": (1, 1),
            'workqueue_queue_duration_seconds_sum{controller="rayjob"}': (0.6, 600),
            'workqueue_queue_duration_seconds_count{controller="rayjob"}': (60, 60),
        },
        fires=15,
    ),
    "KubeRayReconcilesFail": Case(
        {
            "controller_runtime_reconcile_errors_total": (0, 20),
            'controller_runtime_reconcile_total{result="success"}': (60, 60),
        },
        fires=20,
    ),
    "KubeRayErrorStorm": Case(
        {
            "controller_runtime_reconcile_errors_total": (0, 50),
            'controller_runtime_reconcile_total{result="error"}': (0, 50),
            'controller_runtime_reconcile_total{result="success"}': (60, 0),
        },
        fires=22,
        optional=frozenset({'controller_runtime_reconcile_total{result="success"}'}),
    ),
    "KubeRayWriteConflicts": Case(
        {
            'rest_client_requests_total{code="409",method="PUT"}': (0, 20),
            'rest_client_requests_total{code="200",method="PUT"}': (60, 60),
        },
        fires=20,
        optional=frozenset({'rest_client_requests_total{code="200",method="PUT"}'}),
    ),
    "KubeRayClustersNotProvisioned": Case(
        {**_busy(1, 1), 'kuberay_cluster_condition_provisioned{condition="false",name="a",namespace="t"}': (None, 1)},
        fires=21,
    ),
    "KubeRayOperatorCPUThrottled": Case(
        {
            **_busy(6, 58),
            "container_cpu_cfs_throttled_periods_total": (0, 500),
            "container_cpu_cfs_periods_total": (600, 600),
            "container_cpu_usage_seconds_total": (1, 58),
            'kube_pod_container_resource_limits{resource="cpu",unit="core"}': (1, 1),
        },
        fires=10,
    ),
    "KubeRayOperatorMemoryNearLimit": Case(
        {
            "container_memory_working_set_bytes": (440, 460),
            'kube_pod_container_resource_limits{resource="memory",unit="byte"}': (500, 500),
        },
        fires=16,
    ),
    "KubeRayOperatorOOMKilled": Case(
        {
            "kube_pod_container_status_restarts_total": (0, 0.1),
            'kube_pod_container_status_last_terminated_reason{reason="OOMKilled"}': (0, 1),
        },
        fires=4,
    ),
    "KubeRayOperatorRestarted": Case({"process_start_time_seconds": "100+0x59 200+0x59 200+0x69"}, fires=3),
    "KubeRayOperatorRestartsOften": Case(
        {"process_start_time_seconds": "100+0x59 200+0x9 300+0x9 400+0x39 400+0x69"}, fires=23
    ),
    "KubeRayOperatorDown": Case({"up": (1, 0)}, fires=3),
    "KubeRayOperatorAbsent": Case({"up": (1, None)}, fires=16),
    "KubeRayOperatorMetricsMissing": Case({_LEADER: (1, 1), _MAX: (1, None)}, fires=16, optional=frozenset({_MAX})),
    "KubeRayNoLeader": Case({_LEADER: (1, 0)}, fires=6),
    "KubeRayLeaderFlapping": Case({_LEADER: "1+0x59 0 1+0x8 0 1+0x8 0 1+0x38 1+0x69"}, fires=23),
    "KubeRayJobsFailedByDelay": Case({"kuberay_advisor_jobs_failed_by_delay_total": (0, 1)}, fires=2),
    "KubeRayHotKey": Case(
        {
            'kuberay_advisor_hot_key{controller="raycluster",object_namespace="t",object_name="a",writer="w"}': (
                None,
                1,
            )
        },
        fires=11,
        unset=("step", "driver"),
    ),
    "KubeRayLowPriorityWaits": Case(
        {'kuberay_advisor_oldest_ready_age_seconds{controller="raycluster",priority="-100"}': (290, 310)}, fires=11
    ),
    "KubeRayExpectationBlocked": Case(
        {'kuberay_advisor_expectation_blocked_keys{controller="raycluster",reason="stuck_terminating"}': (0, 3)},
        fires=11,
    ),
    "KubeRayObjectsBlocked": Case(
        {'kuberay_advisor_blocked_objects{kind="RayJob",reason="quota-exceeded"}': (None, 20)}, fires=11
    ),
    "KubeRayNamespaceObjectsBlocked": Case(
        {
            "kuberay_advisor_namespace_blocked_objects"
            '{operator="one",object_namespace="team-a",reason="image-pull-failed",owner="workload"}': (None, 2)
        },
        fires=11,
    ),
    "KubeRaySpecNotHandled": Case(
        {'kuberay_advisor_generation_lag_seconds{controller="raycluster"}': (590, 610)}, fires=6
    ),
    "KubeRayOperatorDelaysStarts": Case(
        {
            'kuberay_advisor_cluster_start_seconds_sum{phase="operator_queue"}': (5, 40),
            'kuberay_advisor_cluster_start_seconds_count{phase="operator_queue"}': (2, 2),
        },
        fires=30,
    ),
    "KubeRayAdvisorDown": Case({'up{job="kuberay-advisor"}': (1, 0)}, fires=11),
    "KubeRayAdvisorAnalysisFails": Case(
        {'kuberay_advisor_analysis_failures_in_a_row{operator="one",source="prometheus"}': (2, 3)}, fires=6
    ),
    "KubeRayAdvisorScrapeFails": Case(
        {'kuberay_advisor_scrape_failures_in_a_row{operator="one",url="http://one:8080/metrics"}': (2, 3)}, fires=6
    ),
    "KubeRayAdvisorBlind": Case({'kuberay_advisor_operator_state{operator="one",state="unknown"}': (0, 1)}, fires=16),
    "KubeRayAdvisorReportOld": Case(
        {'kuberay_advisor_analysis_last_success_timestamp_seconds{operator="one"}': ("0+60x59 -4000+0x59 7200+60x69")},
        fires=16,
    ),
    "KubeRayAdvisorNoticesWait": Case(
        {'kuberay_advisor_oldest_pending_notice_seconds{receiver="a"}': (45, 700)}, fires=6
    ),
    "KubeRayAdvisorNoticesDropped": Case(
        {'kuberay_advisor_notices_dropped_total{receiver="a",reason="refused"}': (0, 1)}, fires=2
    ),
    "KubeRayAdvisorStorageFails": Case({"kuberay_advisor_history_writable": (1, 0)}, fires=6),
    "KubeRaySidecarBehind": Case({"kuberay_advisor_sidecar_log_lag_seconds": (50, 70)}, fires=16),
    "KubeRaySidecarShortOfCpu": Case({"kuberay_advisor_sidecar_behind_seconds_total": (1, 60)}, fires=7),
    "KubeRaySidecarShortOfMemory": Case({"kuberay_advisor_sidecar_memory_share": (1, 0.5)}, fires=16),
    "KubeRaySidecarPartFails": Case(
        {'kuberay_advisor_sidecar_component_failures_total{component="watches"}': (0, 0.2)}, fires=25
    ),
    "KubeRayAdvisorFinding": Case(
        {'kuberay_advisor_finding{operator="one",code="contention",severity="warning"}': (None, 1)}, fires=31
    ),
}
"""Cases by alert name; alerts that need other timing are in the tests."""


def without(case: Case) -> Iterator[tuple[str, Case]]:
    """Yield each required series' name, and the case without that series."""
    for missing in case.series:
        if missing not in case.optional:
            left = {name: levels for name, levels in case.series.items() if name != missing}
            yield missing, Case(left, case.fires)
