"""Alerts on the operator's process, container and leader election."""

from typing import Final

from advisor.diagnosis.case import MANY_RESTARTS
from advisor.model.finding import FindingCode, Severity
from scripts.rules.model import OPERATOR_DOWN, WHO, Alert, Group
from scripts.rules.recording import CONTAINER, CPU_BOUND, LIMITS, OPERATOR, OPERATOR_LABELS, WORKING, select_gone

_CONTAINER: Final = tuple(CONTAINER.split(", "))


def _count_without_rollouts(events: str) -> str:
    """Return the events of an hour. A new Pod has new series; behind one address, changed workers show a rollout."""
    total = f"sum by ({OPERATOR}) ({events})"
    rollouts = f"max by ({OPERATOR}) (changes(controller_runtime_max_concurrent_reconciles{{$client}}[1h]))"
    return f"(\n  {total}\n  - {rollouts}\n  or {total}\n)"


_PROCESS: Final = (
    Alert(
        name="KubeRayOperatorCPUThrottled",
        expr=f"{CPU_BOUND}\nand on (cluster, namespace) {WORKING}",
        hold="5m",
        severity=Severity.WARNING,
        summary="The CPU limit throttles the operator.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: throttled in {{ $value | humanizePercentage }} of the "
            "CPU periods while it uses its whole limit."
        ),
        runbook=(
            "Look at this cause before others, since it also makes requests and reconciles look slow. `kubectl "
            "--namespace {{ $labels.namespace }} describe pod {{ $labels.pod }}` shows the limit."
        ),
        labels=_CONTAINER,
        findings=(FindingCode.CPU_LIMITED,),
        need="cadvisor",
        inhibited_by=(OPERATOR_DOWN,),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayOperatorMemoryNearLimit",
        expr=f"container:kuberay_operator_memory_used:ratio >= {LIMITS.memory_used_ratio:g}",
        hold="15m",
        severity=Severity.WARNING,
        summary="The operator is close to its memory limit.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: its working set is {{ $value | humanizePercentage }} "
            "of the memory limit."
        ),
        runbook=(
            "Check whether it grows with the number of Pods and Ray objects, finished RayJobs included, or grows "
            "by itself."
        ),
        labels=_CONTAINER,
        findings=(FindingCode.MEMORY_LIMITED,),
        need="cadvisor",
        inhibited_by=("KubeRayOperatorOOMKilled",),
    ),
    Alert(
        name="KubeRayOperatorOOMKilled",
        expr=(
            f"max by ({CONTAINER}) (increase(kube_pod_container_status_restarts_total{{$container}}[1h])) > 0\n"
            f"and on ({CONTAINER}) max by ({CONTAINER}) "
            '(kube_pod_container_status_last_terminated_reason{$container,reason="OOMKilled"}) == 1'
        ),
        hold="1m",
        severity=Severity.CRITICAL,
        summary="The operator was killed because of its memory limit.",
        description=(
            "{{ $labels.pod }} in {{ $labels.namespace }}: restarted {{ $value | humanize }} times within an "
            "hour, the last time because it exceeded its memory limit."
        ),
        runbook=(
            "First check whether it runs now: `kubectl --namespace {{ $labels.namespace }} get pod {{ $labels.pod"
            " }}`. The next start needs as much memory, since it lists all objects again."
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
        description=f"{WHO}: its process started within the last 15 minutes.",
        runbook=(
            "A long but shrinking queue is normal now. If this was no rollout, `kubectl --namespace {{ "
            "$labels.namespace }} describe pods` shows why the container exited."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.RESYNC_LOAD,),
        inhibited_by=("KubeRayOperatorRestartsOften", "KubeRayOperatorOOMKilled"),
    ),
    Alert(
        name="KubeRayOperatorRestartsOften",
        expr=f"{_count_without_rollouts('changes(process_start_time_seconds{$client}[1h])')} >= {MANY_RESTARTS:g}",
        hold="1m",
        severity=Severity.WARNING,
        summary="The operator restarts repeatedly.",
        description=f"{WHO}: started {{{{ $value }}}} times within an hour.",
        runbook=(
            "`kubectl --namespace {{ $labels.namespace }} describe pods` shows the last exit. Usual reasons are "
            "the memory limit, a lost lease, and a slow /metrics, whose probes have a timeout of 1 s."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.RESYNC_LOAD, FindingCode.OPERATOR_FAILS),
        inhibited_by=("KubeRayOperatorOOMKilled",),
        essential=Severity.WARNING,
    ),
)

_LEADER: Final = (
    Alert(
        name="KubeRayOperatorAbsent",
        expr=select_gone("$client"),
        hold="10m",
        severity=Severity.WARNING,
        summary="An operator is no longer scraped.",
        description=f"{WHO}: it was a target within the last six hours but has disappeared.",
        runbook=(
            "Check whether it was removed or renamed, or whether a ServiceMonitor no longer selects it. The alert"
            " ends six hours after the last scrape."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.METRICS_MISSING,),
        inhibited_by=(OPERATOR_DOWN,),
    ),
    Alert(
        name="KubeRayNoOperatorScraped",
        # An operator that was scraped within these hours is down, and has its own alert.
        expr="absent(present_over_time(up{$client}[6h]))",
        hold="10m",
        severity=Severity.WARNING,
        summary="No KubeRay operator is scraped.",
        description="No target has a job that matches KubeRay operators, so no alert about one can fire.",
        runbook=(
            "Look for the operator on Prometheus' page of targets. If it is missing, no ServiceMonitor selects "
            "it. If its job has another name, set the chart's prometheusRule.operatorJob."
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
            f"{WHO}: it leads, but controller_runtime_max_concurrent_reconciles is missing, so alerts on its queue"
            " cannot fire."
        ),
        runbook=(
            "Read the operator's /metrics. If the series is there, metric relabelling drops it. If not, the log "
            "says why its controllers have not started."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.METRICS_MISSING,),
        inhibited_by=(OPERATOR_DOWN,),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayNoLeader",
        expr=f"max by ({OPERATOR}) (leader_election_master_status{{$client}}) == 0",
        hold="5m",
        severity=Severity.CRITICAL,
        summary="No scraped replica of the operator is the leader.",
        description=(f"{WHO}: all scraped replicas are standbys. Nothing is reconciled, or the leader is not scraped."),
        runbook=(
            "First see who holds the lease: `kubectl --namespace {{ $labels.namespace }} get leases`. If that Pod"
            " hangs, delete it; if it works, Prometheus does not scrape it."
        ),
        labels=OPERATOR_LABELS,
        findings=(FindingCode.NOT_LEADER,),
        inhibited_by=(OPERATOR_DOWN,),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayLeaderFlapping",
        # Only losses count: in a rollout, each new Pod takes the lease once.
        expr=f"{_count_without_rollouts('resets(leader_election_master_status{$client}[1h])')} >= {MANY_RESTARTS:g}",
        hold="1m",
        severity=Severity.WARNING,
        summary="The leader changes repeatedly.",
        description=f"{WHO}: a replica lost the lease {{{{ $value }}}} times within an hour.",
        runbook=(
            "The last lines of the former leader's log say why it could not renew its lease: a slow or "
            "unreachable API server, or too little CPU."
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
