"""Alerts on the operator's process, container and leader election."""

from typing import Final

from advisor.model.finding import FindingCode, Severity
from scripts.rules.model import WHO, Alert, Group
from scripts.rules.recording import CONTAINER, CPU_BOUND, LIMITS, OPERATOR, OPERATOR_LABELS, WORKING

_CONTAINER: Final = tuple(CONTAINER.split(", "))
_DOWN: Final = "KubeRayOperatorDown"
_GONE: Final = (
    f"group by ({OPERATOR}) (present_over_time(up{{$client}}[6h]))\nunless group by ({OPERATOR}) (up{{$client}})"
)
"""An operator that was a scrape target within the last hours, but is not now."""

_PROCESS: Final = (
    Alert(
        name="KubeRayOperatorCPUThrottled",
        expr=f"{CPU_BOUND}\nand on (cluster, namespace) {WORKING}",
        hold="5m",
        severity=Severity.WARNING,
        summary="The CPU limit throttles the operator.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: throttled in {{ $value | humanizePercentage }} of the "
            "CPU periods while it uses its whole limit. This makes all reconciles and requests slow. Raise or "
            "remove the CPU limit first."
        ),
        labels=_CONTAINER,
        findings=(FindingCode.CPU_LIMITED,),
        need="cadvisor",
        inhibited_by=(_DOWN,),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayOperatorMemoryNearLimit",
        expr=f"container:kuberay_operator_memory_used:ratio >= {LIMITS.memory_used_ratio:g}",
        hold="15m",
        severity=Severity.WARNING,
        summary="The operator is close to its memory limit.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: its working set is {{ $value | humanizePercentage }} of "
            "the memory limit. If it is killed, it lists and reconciles all objects again. Raise the limit."
        ),
        labels=_CONTAINER,
        findings=(FindingCode.MEMORY_LIMITED,),
        need="cadvisor",
        inhibited_by=("KubeRayOperatorOOMKilled",),
    ),
    Alert(
        name="KubeRayOperatorOOMKilled",
        expr=(
            f"sum by ({CONTAINER}) (increase(kube_pod_container_status_restarts_total{{$container}}[1h])) > 0\n"
            f"and on ({CONTAINER}) max by ({CONTAINER}) "
            '(kube_pod_container_status_last_terminated_reason{$container,reason="OOMKilled"}) == 1'
        ),
        hold="1m",
        severity=Severity.CRITICAL,
        summary="The operator was killed because of its memory limit.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: restarted {{ $value | humanize }} times within an hour, "
            "the last time because it exceeded its memory limit. First raise the limit: the next start needs as much."
        ),
        labels=_CONTAINER,
        findings=(FindingCode.MEMORY_LIMITED,),
        need="kube-state-metrics",
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayOperatorRestarted",
        expr=f"sum by ({OPERATOR}) (changes(process_start_time_seconds{{$client}}[15m])) > 0",
        hold="1m",
        severity=Severity.INFO,
        summary="The operator restarted.",
        description=(
            f"{WHO}: its process started within the last 15 minutes. It then reconciles each object once, from "
            "KubeRay 1.7 on at low priority, so a long but shrinking queue is normal."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.RESYNC_LOAD,),
        inhibited_by=("KubeRayOperatorRestartsOften", "KubeRayOperatorOOMKilled"),
    ),
    Alert(
        name="KubeRayOperatorRestartsOften",
        expr=f"sum by ({OPERATOR}) (changes(process_start_time_seconds{{$client}}[1h])) >= 3",
        hold="1m",
        severity=Severity.WARNING,
        summary="The operator restarts repeatedly.",
        description=(
            f"{WHO}: started {{{{ $value }}}} times within an hour. Possible causes are a slow /metrics (its probes"
            " have a timeout of 1 s), a lost lease, and the memory limit."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.RESYNC_LOAD, FindingCode.OPERATOR_FAILS),
        inhibited_by=("KubeRayOperatorOOMKilled",),
    ),
)

_LEADER: Final = (
    Alert(
        name="KubeRayOperatorDown",
        # An operator that is scaled to zero or Pending has no scrape target. Another job in its namespace is the
        # same operator under another name.
        expr=(
            f"max by ({OPERATOR}) (up{{$client}}) == 0\n"
            f"or (\n{_GONE}\nunless on (cluster, namespace) group by (cluster, namespace) (up{{$client}})\n)"
        ),
        hold="5m",
        severity=Severity.CRITICAL,
        summary="The operator is down or not responding.",
        description=(
            f"{WHO}: for five minutes no replica has answered a scrape, or there is none. RayClusters keep running, "
            "but nothing is created, scaled or repaired. First look at its Pods: `kubectl --namespace "
            "{{ $labels.namespace }} get deployments,pods`, then at the events and the log of the one that "
            "should run."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.METRICS_MISSING,),
        essential=Severity.CRITICAL,
    ),
    Alert(
        name="KubeRayOperatorAbsent",
        expr=_GONE,
        hold="10m",
        severity=Severity.WARNING,
        summary="An operator is no longer scraped.",
        description=(
            f"{WHO}: it was a target within the last six hours but has disappeared. It was removed, or no "
            "ServiceMonitor selects it. Without its metrics no other alert can fire."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.METRICS_MISSING,),
        inhibited_by=(_DOWN,),
    ),
    Alert(
        name="KubeRayNoOperatorScraped",
        # An operator that was scraped within these hours is down, and has its own alert.
        expr="absent(present_over_time(up{$client}[6h]))",
        hold="10m",
        severity=Severity.WARNING,
        summary="No KubeRay operator is scraped.",
        description=(
            "No target has a job that matches KubeRay operators. Install a ServiceMonitor, or set the job in the "
            "rules. Until then no other alert can fire."
        ),
        labels=(),
        findings=(FindingCode.METRICS_MISSING,),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayOperatorMetricsMissing",
        expr=(
            f"max by ({OPERATOR}) (leader_election_master_status{{$client}}) == 1\n"
            f"unless on ({OPERATOR}) controller:controller_runtime_workers:max"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="The leading operator has no controller metrics.",
        description=(
            f"{WHO}: it leads, but controller_runtime_max_concurrent_reconciles is missing. Relabelling drops it, "
            "or its controllers have not started. Alerts on its queue cannot fire."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.METRICS_MISSING,),
        inhibited_by=(_DOWN,),
    ),
    Alert(
        name="KubeRayNoLeader",
        expr=f"max by ({OPERATOR}) (leader_election_master_status{{$client}}) == 0",
        hold="5m",
        severity=Severity.CRITICAL,
        summary="No scraped replica of the operator is the leader.",
        description=(
            f"{WHO}: all scraped replicas are standbys. Nothing is reconciled, or the leader is not scraped. First "
            "see who holds the lease: `kubectl --namespace {{ $labels.namespace }} get leases`. If that Pod is gone or "
            "hangs, delete it."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.NOT_LEADER,),
        inhibited_by=(_DOWN,),
        essential=Severity.CRITICAL,
    ),
    Alert(
        name="KubeRayLeaderFlapping",
        # Taking and losing the lease are one change each, so this is two changes of the leader.
        expr=f"sum by ({OPERATOR}) (changes(leader_election_master_status{{$client}}[1h])) >= 4",
        hold="1m",
        severity=Severity.WARNING,
        summary="The leader changes repeatedly.",
        description=(
            f"{WHO}: {{{{ $value }}}} changes within an hour. Each lost lease restarts the process, which lists all"
            " objects again. The API server is slow or not reachable, or the operator lacks CPU to renew its lease."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.NOT_LEADER,),
        inhibited_by=("KubeRayOperatorRestartsOften",),
    ),
)

GROUPS: Final = (
    Group("kuberay-advisor.alerts.process", _PROCESS),
    Group("kuberay-advisor.alerts.leader", _LEADER),
)
"""Alerts about container, process, leader election and scrapes."""
