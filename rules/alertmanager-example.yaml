# Written by `make rules` from scripts/rules; change those. An example: copy route and inhibit_rules to your own file.
# The first route sends a team the blocked objects of its namespace that are its own to fix; repeat it for each team.
# A source that fires mutes its targets for the same operator, by cluster and namespace. Operator and watcher have
# different jobs, so job is not compared.
# Alertmanager forgets sent notifications after --data.retention, 5 days by default, and sends them again, so a longer
# repeat_interval has no effect.
# Pages repeat every 5 minutes. Alertmanager does not note that a silenced alert has cleared, so if the alert returns,
# only the next repetition pages (github.com/prometheus/alertmanager/issues/226). A pager adds repetitions to its open
# incident; give a receiver that does not, such as a chat, a route of its own.
route:
  receiver: default
  group_by:
    - cluster
    - namespace
  routes:
    - receiver: team-a
      matchers:
        - alertname=~"KubeRay.+"
        - owner="workload"
        - namespace="team-a"
      repeat_interval: 24h
    - receiver: page
      matchers:
        - alertname=~"KubeRay.+"
        - severity="critical"
      group_interval: 30s
      repeat_interval: 5m
    - receiver: ticket
      matchers:
        - alertname=~"KubeRay.+"
        - severity="warning"
      repeat_interval: 24h
    - receiver: digest
      matchers:
        - alertname=~"KubeRay.+"
        - severity="info"
      group_wait: 1h
      repeat_interval: 4d
inhibit_rules:
  - source_matchers:
      - alertname="KubeRayRequestsLate"
    target_matchers:
      - alertname=~"KubeRayQueueStuck|KubeRayErrorStorm"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayOperatorDown"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayQueueStuck|KubeRayOneReconcileTakesLong|KubeRayLowPriorityStarved|KubeRayClientThrottled|KubeRaySlowWritesOfUnknownCause|KubeRayAPIServerSlow|KubeRayAPIServerOverloaded|KubeRayExternalCallsSlow|KubeRayReconcilesFail|KubeRayErrorStorm|KubeRayWriteConflicts|KubeRayOperatorCPUThrottled|KubeRayOperatorAbsent|KubeRayOperatorMetricsMissing|KubeRayNoLeader"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayWorkersSaturated"
    target_matchers:
      - alertname=~"KubeRayBacklogGrowing|KubeRaySpecNotHandled|KubeRayOperatorDelaysStarts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayBacklogGrowing"
    target_matchers:
      - alertname=~"KubeRaySpecNotHandled"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayQueueStuck"
    target_matchers:
      - alertname=~"KubeRaySpecNotHandled"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayLowPriorityStarved"
    target_matchers:
      - alertname=~"KubeRayLowPriorityWaits"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayClientThrottled"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayOneReconcileTakesLong|KubeRayOperatorDelaysStarts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRaySlowWritesOfUnknownCause"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayAPIServerSlow"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayWriteConflicts|KubeRayOperatorDelaysStarts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayAPIServerOverloaded"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRaySlowWritesOfUnknownCause|KubeRayAPIServerSlow|KubeRayReconcilesFail|KubeRayWriteConflicts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayExternalCallsSlow"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayOneReconcileTakesLong"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayErrorStorm"
    target_matchers:
      - alertname=~"KubeRayReconcilesFail|KubeRayWriteConflicts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayOperatorCPUThrottled"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayOneReconcileTakesLong|KubeRaySlowWritesOfUnknownCause|KubeRayAPIServerSlow|KubeRayExternalCallsSlow"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayOperatorOOMKilled"
    target_matchers:
      - alertname=~"KubeRayOperatorMemoryNearLimit|KubeRayOperatorRestarted|KubeRayOperatorRestartsOften"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayOperatorRestartsOften"
    target_matchers:
      - alertname=~"KubeRayOperatorRestarted|KubeRayLeaderFlapping"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayNoLeader"
    target_matchers:
      - alertname=~"KubeRayWorkersSaturated|KubeRayBacklogGrowing|KubeRayQueueStuck|KubeRayOneReconcileTakesLong|KubeRayLowPriorityStarved|KubeRayClientThrottled|KubeRaySlowWritesOfUnknownCause|KubeRayAPIServerSlow|KubeRayAPIServerOverloaded|KubeRayExternalCallsSlow|KubeRayReconcilesFail|KubeRayErrorStorm|KubeRayWriteConflicts|KubeRayLowPriorityWaits|KubeRaySpecNotHandled|KubeRayOperatorDelaysStarts"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayHotKey"
    target_matchers:
      - alertname=~"KubeRayOneReconcileTakesLong|KubeRaySpecNotHandled"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayExpectationBlocked"
    target_matchers:
      - alertname=~"KubeRayClustersNotProvisioned"
    equal:
      - cluster
  - source_matchers:
      - alertname="KubeRayAdvisorDown"
    target_matchers:
      - alertname=~"KubeRayAdvisorAnalysisFails|KubeRayAdvisorScrapeFails|KubeRayAdvisorBlind|KubeRayAdvisorReportOld|KubeRaySidecarBehind|KubeRaySidecarShortOfCpu|KubeRaySidecarShortOfMemory|KubeRaySidecarPartFails|KubeRayAdvisorNoticesWait|KubeRayAdvisorNoticesDropped|KubeRayAdvisorStorageFails"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayAdvisorAnalysisFails"
    target_matchers:
      - alertname=~"KubeRayAdvisorReportOld"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayAdvisorBlind"
    target_matchers:
      - alertname=~"KubeRayAdvisorReportOld"
    equal:
      - cluster
      - namespace
  - source_matchers:
      - alertname="KubeRayAdvisorNoticesWait"
    target_matchers:
      - alertname=~"KubeRayAdvisorNoticesDropped"
    equal:
      - cluster
      - namespace
receivers:
  - name: default
  - name: team-a
  - name: page
  - name: ticket
  - name: digest
