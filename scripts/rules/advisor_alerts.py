"""Alerts on metrics of the advisor's sidecar and service."""

from typing import Final

from advisor.diagnosis.findings import RULES
from advisor.model.finding import FindingCode, Severity
from advisor.model.reason import OPERATOR_KIND, ReasonKind
from advisor.model.start import OPERATOR_PHASES
from advisor.reasons.kinds import PAGES
from scripts.rules import operator_alerts, process_alerts
from scripts.rules.model import WHO, Alert, Group
from scripts.rules.recording import CONTROLLER, LIMITS, OPERATOR, select_gone

_SERVICE: Final = "cluster, namespace, job, operator"
_KEY: Final = f"{CONTROLLER}, object_namespace, object_name"
_FAILED_JOBS: Final = "kuberay_advisor_jobs_failed_by_delay_total"
_LAST_FAILURE: Final = "kuberay_advisor_last_job_failed_by_delay_timestamp_seconds"

_KEYS: Final = (
    Alert(
        name="KubeRayJobsFailedByDelay",
        # A count that is new to Prometheus may be of old failures or of new ones, so the time decides.
        expr=(
            f"time() - max by ({OPERATOR}) (max_over_time({_LAST_FAILURE}[30m]) > 0) < $seconds(30m)\n"
            # An older watcher has only the count.
            f"or sum by ({OPERATOR}) (increase({_FAILED_JOBS}[30m])) > 0"
        ),
        hold="1m",
        severity=Severity.WARNING,
        summary="KubeRay has failed RayJobs that may have succeeded, because the operator was late.",
        description=(
            f"{WHO}: RayJobs were failed in the last half hour. The operator looked at them too late after their "
            "submitters had ended, and did not ask Ray for their results."
        ),
        runbook=(
            "The advisor's web page Incidents lists the jobs by team, and says why the operator was late. Before a "
            "job runs again, `kubectl kuberay-advisor why rayjob/NAME` looks for its true result."
        ),
        labels=("cluster", "namespace", "job"),
        need="sidecar",
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayHotKey",
        expr=(
            f"max by ({_KEY}, step, driver) (kuberay_advisor_loop_steps_per_second) > 0\n"
            f"or on ({_KEY}) max by ({_KEY}, writer) (kuberay_advisor_hot_key) == 1"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="One object causes most of its controller's work, or is in a loop.",
        description=(
            "{{ $labels.controller }}: {{ $labels.object_namespace }}/{{ $labels.object_name }} {{ if $labels.step }}"
            'is in a loop: the step {{ $labels.step }} repeats {{ printf "%.2f" $value }} times a second'
            "{{ if $labels.driver }}, driven by {{ $labels.driver }}{{ end }}{{ else }}causes most of its "
            "controller's work{{ if $labels.writer }}; most writes to it come from {{ $labels.writer }}"
            "{{ end }}{{ end }}."
        ),
        runbook=(
            "For a loop, `kubectl kuberay-advisor why {{ $labels.controller }}/{{ $labels.object_name }} --namespace "
            "{{ $labels.object_namespace }}` quotes what drives it, and has the fix for its team. The advisor's web "
            "page Queues shows the object's share of the operator's work, and who writes to it."
        ),
        labels=(*_KEY.split(", "), "writer", "step", "driver"),
        findings=(FindingCode.HOT_KEY,),
        need="sidecar",
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayLowPriorityWaits",
        # KubeRay requeues each object after five minutes, so these keys have missed a resync.
        expr=(
            f"max by ({CONTROLLER}, priority) "
            '(kuberay_advisor_oldest_ready_age_seconds{priority=~"-.+"}\n'
            # An older sidecar shows a queue beside a standby too.
            '  unless on (cluster, namespace, pod) leader_election_master_status{$client,pod!=""} == 0\n'
            ") >= $seconds(5m)"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="A key of low priority has waited for more than a resync period.",
        description=(
            "{{ $labels.controller }}: the oldest key of priority {{ $labels.priority }} has been ready for {{ "
            "$value | humanizeDuration }}."
        ),
        runbook="The advisor's web page Queues shows how many keys wait, and what overtakes them.",
        labels=("cluster", "namespace", "job", "controller", "priority"),
        findings=(FindingCode.PRIORITY_STARVATION,),
        need="sidecar",
        inhibited_by=("KubeRayLowPriorityStarved", "KubeRayNoLeader"),
    ),
    Alert(
        name="KubeRayExpectationBlocked",
        expr=f"sum by ({CONTROLLER}, reason) (kuberay_advisor_expectation_blocked_keys) >= 1",
        hold="10m",
        severity=Severity.WARNING,
        summary="RayClusters are not scaled, because the operator waits for Pods.",
        description=(
            "{{ $labels.controller }}: {{ $value }} RayClusters are skipped ({{ $labels.reason }}) while the "
            "operator looks idle and healthy."
        ),
        runbook=(
            "Look for Pods that stay Terminating or were never created. `kubectl kuberay-advisor analyze` names "
            "the RayClusters."
        ),
        labels=("cluster", "namespace", "job", "controller", "reason"),
        findings=(FindingCode.CACHE_LAG,),
        need="sidecar",
    ),
    Alert(
        name="KubeRayObjectsBlocked",
        # Waiting in Kueue's queue is intended. Each replica of the operator has a sidecar, and all see every object.
        expr=(
            f"max by ({OPERATOR}, kind, reason) (\n"
            f'  kuberay_advisor_blocked_objects{{kind="{OPERATOR_KIND}"}}\n'
            f'  or kuberay_advisor_blocked_objects{{reason!="{ReasonKind.QUEUED}"}}\n'
            # The service knows namespace and owner, so its alert reaches those who can fix the reason.
            "    unless on (cluster, reason) kuberay_advisor_namespace_blocked_objects >= 1\n"
            ") >= 1"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="Ray objects or the operator are held up for a reason that Kubernetes states.",
        description=(
            f'{{{{ if eq $labels.kind "{OPERATOR_KIND}" }}}}The operator is held up{{{{ else }}}}'
            "{{ $labels.kind }}s held up: {{ $value }}{{ end }}; reason: {{ $labels.reason }}. "
            "`kubectl kuberay-advisor analyze` and the operator's page in the service show the objects, the message "
            "and the command to run next."
        ),
        runbook=(
            "The annotation next_step has the usual fix for this reason. While the advisor's service reports a "
            "reason of Ray objects, KubeRayNamespaceObjectsBlocked fires instead."
        ),
        labels=("cluster", "namespace", "job", "kind", "reason"),
        need="sidecar",
        essential=Severity.WARNING,
        next_steps=tuple(
            (kind.value, f"{page.meaning[0].upper()}{page.meaning[1:]}. {page.fix}")
            for kind, page in PAGES.items()
            if kind is not ReasonKind.QUEUED
        ),
    ),
    Alert(
        name="KubeRayNamespaceObjectsBlocked",
        # `namespace` becomes that of the objects, which is what an AlertmanagerConfig of a team matches.
        expr=(
            "max by (cluster, namespace, job, operator, reason, owner) (label_replace(\n"
            f'  kuberay_advisor_namespace_blocked_objects{{reason!="{ReasonKind.QUEUED}"}},\n'
            '  "namespace", "$1", "object_namespace", "(.+)")) >= 1'
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="Ray objects of a namespace are held up for a reason that Kubernetes states.",
        description=(
            "Ray objects held up in {{ $labels.namespace }}: {{ $value }}; reason: {{ $labels.reason }}; owner: "
            "{{ $labels.owner }}."
        ),
        runbook=(
            "`kubectl kuberay-advisor why --namespace {{ $labels.namespace }}` shows each object with its message"
            " and its fix. With the owner workload, the fix is that of the namespace's team."
        ),
        labels=("cluster", "namespace", "job", "operator", "reason", "owner"),
        need="service",
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRaySpecNotHandled",
        expr=f"max by ({CONTROLLER}) (kuberay_advisor_generation_lag_seconds) >= $seconds(10m)",
        hold="5m",
        severity=Severity.WARNING,
        summary="A changed spec has not been reconciled.",
        description=(
            "{{ $labels.controller }}: the oldest changed spec has waited for {{ $value | humanizeDuration }}, "
            "twice the operator's longest interval between reconciles."
        ),
        runbook=(
            "Compare metadata.generation and status.observedGeneration of the Ray objects to find it. `kubectl "
            "kuberay-advisor why` says what it waits for."
        ),
        labels=("cluster", "namespace", "job", "controller"),
        need="sidecar",
        inhibited_by=(
            "KubeRayWorkersSaturated",
            "KubeRayBacklogGrowing",
            "KubeRayQueueStuck",
            "KubeRayHotKey",
            "KubeRayNoLeader",
        ),
    ),
    Alert(
        name="KubeRayOperatorDelaysStarts",
        # Each start has a last status write, so the phase with most starts has all of them.
        expr=(
            f"sum by ({OPERATOR}) (rate(kuberay_advisor_cluster_start_seconds_sum"
            f'{{phase=~"{"|".join(sorted(OPERATOR_PHASES))}"}}[15m]))\n'
            f"/ (max by ({OPERATOR}) (sum by ({OPERATOR}, phase) "
            '(rate(kuberay_advisor_cluster_start_seconds_count{phase!=""}[15m]))) > 0)\n'
            f">= {len(OPERATOR_PHASES) * LIMITS.wait_target_seconds:g}"
        ),
        hold="10m",
        severity=Severity.WARNING,
        summary="The operator itself delays the start of RayClusters.",
        description=(
            "New RayClusters waited {{ $value | humanizeDuration }} for the operator in {{ $labels.namespace }}: "
            "its queue, the creation of Pods and the last status write."
        ),
        runbook="The advisor's web page Report shows the phases of a start, and names the cause.",
        labels=("cluster", "namespace", "job"),
        need="sidecar",
        inhibited_by=(
            "KubeRayWorkersSaturated",
            "KubeRayClientThrottled",
            "KubeRayAPIServerSlow",
            "KubeRayNoLeader",
        ),
    ),
)

_HEALTH: Final = (
    Alert(
        name="KubeRayAdvisorDown",
        expr=f"max by ({OPERATOR}) (up{{$advisor}}) == 0\nor (\n{select_gone('$advisor')}\n)",
        hold="10m",
        severity=Severity.WARNING,
        summary="All scrapes of the advisor fail.",
        description=f"{WHO} does not answer, or is no longer a target. The operator is not affected.",
        runbook=(
            "Look at its Pods: `kubectl --namespace {{ $labels.namespace }} get pods`. If you have removed it, "
            "the alert ends six hours after the last scrape."
        ),
        labels=("cluster", "namespace", "job"),
        need="service",
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorAnalysisFails",
        expr=f"max by ({_SERVICE}, source) (kuberay_advisor_analysis_failures_in_a_row) >= 3",
        hold="5m",
        severity=Severity.WARNING,
        summary="The advisor cannot analyse an operator.",
        description=(
            "{{ $labels.operator }}: the last {{ $value }} analyses from {{ $labels.source }} failed. The last "
            "report stays available."
        ),
        runbook="The advisor's web page Data and the service's log have the error of the analysis.",
        labels=("cluster", "namespace", "job", "operator", "source"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorScrapeFails",
        expr=f"max by ({_SERVICE}, url) (kuberay_advisor_scrape_failures_in_a_row) >= 3",
        hold="5m",
        severity=Severity.WARNING,
        summary="The advisor gets no data from an operator.",
        description=(
            "{{ $labels.operator }}: the last {{ $value }} scrapes of {{ $labels.url }} failed. The operator's "
            "current state is unknown."
        ),
        runbook=(
            "The advisor's web page Data has the error of the scrape. Check that the target runs, and that no "
            "NetworkPolicy keeps the service from it."
        ),
        labels=("cluster", "namespace", "job", "operator", "url"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorBlind",
        expr=(
            f'max by ({_SERVICE}) (kuberay_advisor_operator_state{{state="unknown"}}) == 1\n'
            # The two alerts above say the same, and why.
            f"unless on ({_SERVICE}) (\n"
            "  kuberay_advisor_analysis_failures_in_a_row >= 3 or kuberay_advisor_scrape_failures_in_a_row >= 3\n"
            ")"
        ),
        hold="15m",
        severity=Severity.WARNING,
        summary="The advisor does not know an operator's state.",
        description="{{ $labels.operator }}: the advisor has no report or only old data, so it notices no incident.",
        runbook=(
            "The advisor's web page Data shows how old the data of each source are. Check that the source still "
            "receives the operator's metrics."
        ),
        labels=("cluster", "namespace", "job", "operator"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorReportOld",
        # After failures the service pauses for up to an hour, so this is two of the longest pauses.
        expr=(
            f"time() - max by ({_SERVICE}) (kuberay_advisor_analysis_last_success_timestamp_seconds) >= $seconds(2h)"
        ),
        hold="15m",
        severity=Severity.WARNING,
        summary="The advisor's last report on an operator is old.",
        description=(
            "{{ $labels.operator }}: the last analysis was {{ $value | humanizeDuration }} ago. Its page and "
            "metrics show the state at that time."
        ),
        runbook=(
            "The advisor's web page Data shows when the next analysis is due, and why the last ones gave no report."
        ),
        labels=("cluster", "namespace", "job", "operator"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown", "KubeRayAdvisorAnalysisFails", "KubeRayAdvisorBlind"),
    ),
    Alert(
        name="KubeRaySidecarBehind",
        expr="max by (cluster, namespace, job) (kuberay_advisor_sidecar_log_lag_seconds) >= $seconds(1m)",
        hold="15m",
        severity=Severity.INFO,
        summary="The watcher is falling behind the operator's log.",
        description=(
            f"{WHO} is {{{{ $value | humanizeDuration }}}} behind. Its metrics about keys are delayed but complete."
        ),
        runbook=(
            "Its CPU budget is too small for this log. Check the operator's log level, and the chart's "
            "`watcher.cpuBudget`, or an injected watcher's --cpu-budget."
        ),
        labels=("cluster", "namespace", "job"),
        need="sidecar",
        inhibited_by=("KubeRayAdvisorDown",),
    ),
    Alert(
        name="KubeRaySidecarShortOfCpu",
        expr=(
            "max by (cluster, namespace, job) (increase(kuberay_advisor_sidecar_behind_seconds_total[30m])) "
            ">= $seconds(1m)"
        ),
        hold="5m",
        severity=Severity.WARNING,
        summary="The watcher cannot keep up with the changes of objects.",
        description=(
            f"{WHO} was behind for {{{{ $value | humanizeDuration }}}} within half an hour. The operator delay of that "
            "time is only estimated from metrics."
        ),
        runbook=(
            "Set the chart's `watcher.resources.requests.cpu=1`, and no CPU limit below that. For an injected watcher, "
            "use `inject --cpu=1`."
        ),
        labels=("cluster", "namespace", "job"),
        need="sidecar",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRaySidecarShortOfMemory",
        expr="min by (cluster, namespace, job) (kuberay_advisor_sidecar_memory_share) < 1",
        hold="15m",
        severity=Severity.WARNING,
        summary="The watcher has reached its memory limit, and drops detail.",
        description=(
            f"{WHO} keeps only {{{{ $value | humanizePercentage }}}} of the usual log lines and object changes. It "
            "still measures every request, but may be killed if the platform grows."
        ),
        runbook=(
            "`kuberay-advisor check` prints the values for the chart's `watcher.memoryLimit` and "
            "`watcher.resources.limits.memory`, or for `inject --memory`."
        ),
        labels=("cluster", "namespace", "job"),
        need="sidecar",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRaySidecarPartFails",
        expr=(
            "sum by (cluster, namespace, job, component) "
            "(increase(kuberay_advisor_sidecar_component_failures_total[1h])) >= 3"
        ),
        hold="5m",
        severity=Severity.WARNING,
        summary="A component of the watcher fails repeatedly.",
        description=f"{{{{ $labels.component }}}} of {WHO} failed {{{{ $value | humanize }}}} times within an hour.",
        runbook="The watcher's log has the error; usually a permission is missing.",
        labels=("cluster", "namespace", "job", "component"),
        need="sidecar",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
)

_RECORD: Final = (
    Alert(
        name="KubeRayAdvisorNoticesWait",
        expr=f"max by ({OPERATOR}, receiver) (kuberay_advisor_oldest_pending_notice_seconds) >= $seconds(10m)",
        hold="5m",
        severity=Severity.WARNING,
        summary="The advisor cannot deliver its notices.",
        description="A notice for {{ $labels.receiver }} has waited for {{ $value | humanizeDuration }}.",
        runbook="The service's log has the receiver's answer. Notices are retried for a day, and then dropped.",
        labels=("cluster", "namespace", "job", "receiver"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorNoticesDropped",
        expr=f"sum by ({OPERATOR}, receiver, reason) (increase(kuberay_advisor_notices_dropped_total[1h])) > 0",
        hold="1m",
        severity=Severity.WARNING,
        summary="The advisor has dropped a notice.",
        description="Within the last hour, a notice for {{ $labels.receiver }} was dropped as {{ $labels.reason }}.",
        runbook=(
            "Check the receiver's URL and credentials; the service's log has its answer. The advisor's web page "
            "Incidents shows what happened meanwhile."
        ),
        labels=("cluster", "namespace", "job", "receiver", "reason"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown", "KubeRayAdvisorNoticesWait"),
        essential=Severity.WARNING,
    ),
    Alert(
        name="KubeRayAdvisorStorageFails",
        expr=f"min by ({OPERATOR}) (kuberay_advisor_history_writable) == 0",
        hold="5m",
        severity=Severity.WARNING,
        summary="The advisor cannot write its history.",
        description=f"{WHO} stores nothing. State and notices go on from memory, and are lost with a restart.",
        runbook="Check whether its volume is full or read-only; the service's log has the error.",
        labels=("cluster", "namespace", "job"),
        need="service",
        inhibited_by=("KubeRayAdvisorDown",),
        essential=Severity.WARNING,
    ),
)

_ADVICE: Final = (
    Alert(
        name="KubeRayAdviceOpen",
        expr=f"abs(max by ({_SERVICE}, setting) (kuberay_advisor_recommended_direction)) == 1",
        hold="3d",
        severity=Severity.INFO,
        summary="Advice has been open for three days.",
        description=(
            "{{ $labels.operator }}: the advisor has recommended changing {{ $labels.setting }} for three days."
        ),
        runbook=(
            "The advisor's web page Advisory has the patch and its expected effect. Silence this alert if you "
            "decided against it."
        ),
        labels=("cluster", "namespace", "job", "operator", "setting"),
        need="service",
    ),
)

_OTHERS: Final = (
    *(rule for group in (*operator_alerts.GROUPS, *process_alerts.GROUPS) for rule in group.rules),
    *_KEYS,
    *_HEALTH,
    *_ADVICE,
)
_COVERED: Final = {code for alert in _OTHERS if isinstance(alert, Alert) for code in alert.findings}
_UNCOVERED: Final = tuple(sorted(rule.code for rule in RULES if not rule.no_alert and rule.code not in _COVERED))
"""Findings that only an analysis can make and that deserve a ticket."""
_FINDING: Final = Alert(
    name="KubeRayAdvisorFinding",
    expr=(
        f"max by ({_SERVICE}, code) (kuberay_advisor_finding{{"
        f'code=~"{"|".join(code.value for code in _UNCOVERED)}",severity=~"critical|warning"}}) == 1'
    ),
    hold="30m",
    severity=Severity.WARNING,
    summary="The advisor has an ongoing finding that no single metric shows.",
    description="{{ $labels.operator }}: {{ $labels.code }}.",
    runbook=(
        "`kuberay-advisor explain {{ $labels.code }}` says what it means, and the advisor's web page Report "
        "has the evidence."
    ),
    labels=("cluster", "namespace", "job", "operator", "code"),
    findings=_UNCOVERED,
    need="service",
)

GROUPS: Final = (
    Group("kuberay-advisor.alerts.keys", _KEYS),
    Group("kuberay-advisor.alerts.advisor", (*_HEALTH, *_RECORD)),
    Group("kuberay-advisor.alerts.advice", (*_ADVICE, _FINDING)),
)
"""Alerts about keys, the advisor itself and its advice."""
