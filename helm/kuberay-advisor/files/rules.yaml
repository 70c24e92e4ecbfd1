# Written by `make chart` from scripts/rules; change those. The template replaces each @NAME@.
guide: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
essential:
  KubeRayRequestsLate: critical
  KubeRayOperatorDown: critical
  KubeRayWorkersSaturated: warning
  KubeRayQueueStuck: warning
  KubeRayClientThrottled: warning
  KubeRayAPIServerSlow: warning
  KubeRayAPIServerOverloaded: warning
  KubeRayReconcilesFail: warning
  KubeRayOperatorCPUThrottled: warning
  KubeRayOperatorOOMKilled: warning
  KubeRayOperatorRestartsOften: warning
  KubeRayNoOperatorScraped: warning
  KubeRayOperatorMetricsMissing: warning
  KubeRayNoLeader: warning
  KubeRayJobsFailedByDelay: warning
  KubeRayHotKey: warning
  KubeRayObjectsBlocked: warning
  KubeRayNamespaceObjectsBlocked: warning
  KubeRayAdvisorDown: warning
  KubeRayAdvisorAnalysisFails: warning
  KubeRayAdvisorScrapeFails: warning
  KubeRayAdvisorBlind: warning
  KubeRaySidecarShortOfCpu: warning
  KubeRaySidecarShortOfMemory: warning
  KubeRaySidecarPartFails: warning
  KubeRayAdvisorNoticesWait: warning
  KubeRayAdvisorNoticesDropped: warning
  KubeRayAdvisorStorageFails: warning
onlyInAll:
  - kuberay-advisor.former-names
ofNamespace:
  - namespace:kuberay_advisor_requests_late:bool
  - namespace:kuberay_advisor_late_waiting_requests:max
  - namespace:kuberay_advisor_oldest_late_request_seconds:max
objective:
  delay: 10s
  seconds_per_pod: '0.1'
  ratio: '0.95'
groups:
  - name: kuberay-advisor.queue
    rules:
      - record: instance:kuberay_advisor_embedded_controller:info
        expr: group by (cluster, namespace, job, controller, instance) (max_over_time(controller_runtime_max_concurrent_reconciles{controller=~"advisor-.*"}[15m]))
      - record: controller:workqueue_depth:sum
        expr: sum by (cluster, namespace, job, controller) (workqueue_depth{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:controller_runtime_workers:max
        expr: max by (cluster, namespace, job, controller) (controller_runtime_max_concurrent_reconciles{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_backlog:sum
        expr: |-
          clamp_min(
            controller:workqueue_depth:sum
            - sum by (cluster, namespace, job, controller) (controller_runtime_active_workers{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info),
            0
          )
      - record: controller:workqueue_busy_workers:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            + sum by (cluster, namespace, job, controller) (delta(workqueue_unfinished_work_seconds{job=~"@OPERATOR_JOB@"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) / 300,
            0
          )
      - record: controller:workqueue_utilisation:ratio5m
        expr: controller:workqueue_busy_workers:rate5m / (controller:controller_runtime_workers:max > 0)
      - record: controller:workqueue_headroom_workers:rate5m
        expr: clamp_min(controller:controller_runtime_workers:max - controller:workqueue_busy_workers:rate5m, 0)
      - record: controller:workqueue_handed_out:rate5m
        expr: sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~"@OPERATOR_JOB@"}[5m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_growth:rate10m
        expr: |-
          sum by (cluster, namespace, job, controller) (rate(workqueue_adds_total{job=~"@OPERATOR_JOB@"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          - sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~"@OPERATOR_JOB@"}[10m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[10m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_queue_duration_seconds:mean5m
        expr: |-
          sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~"@OPERATOR_JOB@"}[5m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: controller:workqueue_work_duration_seconds:mean5m
        expr: |-
          sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_count{job=~"@OPERATOR_JOB@"}[5m]) or histogram_count(rate(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: controller:controller_runtime_reconcile_errors:ratio5m
        expr: |-
          sum by (cluster, namespace, job, controller) (rate(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) (rate(controller_runtime_reconcile_total{job=~"@OPERATOR_JOB@"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
  - name: kuberay-advisor.client
    rules:
      - record: operator:workqueue_busy_workers:rate5m
        expr: sum by (cluster, namespace, job) (controller:workqueue_busy_workers:rate5m)
      - record: operator:rest_client_requests:rate5m
        expr: sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@"}[5m]))
      - record: operator:rest_client_writes:rate5m
        expr: sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"}[5m]))
      - record: operator:rest_client_limiter_share:ratio5m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])))
          / (operator:workqueue_busy_workers:rate5m > 0)
      - record: operator:rest_client_limited:ratio5m
        expr: |-
          clamp_min(
            1 - sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_bucket{job=~"@OPERATOR_JOB@",le="0.005"}[5m]) or ignoring (le) histogram_fraction(-Inf, 0.005, rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])) * (histogram_count(rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])) > 0))
            / (sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_count{job=~"@OPERATOR_JOB@"}[5m]) or histogram_count(rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@"}[5m]))) > 0),
            0
          )
      - record: operator:rest_client_api_seconds:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])))
            - (
              sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])))
              or 0 * sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])))
            ),
            0
          )
      - record: operator:rest_client_api_share:ratio5m
        expr: operator:rest_client_api_seconds:rate5m / (operator:workqueue_busy_workers:rate5m > 0)
      - record: operator:rest_client_write_seconds:mean5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
            - (
              sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
              or 0 * sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
            ),
            0
          )
          / (sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_count{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_count(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@",verb=~"POST|PUT|PATCH|DELETE"}[5m]))) > 0)
      - record: operator:rest_client_conflicts:ratio15m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="409",method=~"PUT|PATCH"}[15m]))
          / (sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"PUT|PATCH"}[15m])) > 0)
      - record: operator:rest_client_too_many_requests:ratio5m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="429"}[5m]))
          / (operator:rest_client_requests:rate5m > 0)
      - record: operator:controller_runtime_reconcile_failures:ratio15m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            - (
              sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="409",method=~"PUT|PATCH"}[15m]))
              or 0 * sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            ),
            0
          )
          / (sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: operator:process_cpu_seconds:rate5m
        expr: sum by (cluster, namespace, job) (rate(process_cpu_seconds_total{job=~"@OPERATOR_JOB@"}[5m]))
      - record: operator:external_callers_busy_workers:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) ((rate(workqueue_work_duration_seconds_sum{job=~"@OPERATOR_JOB@",controller=~"rayjob|rayservice"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@",controller=~"rayjob|rayservice"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            + sum by (cluster, namespace, job) (delta(workqueue_unfinished_work_seconds{job=~"@OPERATOR_JOB@",controller=~"rayjob|rayservice"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) / 300,
            0
          )
      - record: operator:explained_seconds:rate5m
        expr: |-
          (
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~"@OPERATOR_JOB@"}[5m])))
            or 0.1 * operator:rest_client_writes:rate5m
          )
          + operator:process_cpu_seconds:rate5m
      - record: operator:write_worker_seconds:mean5m
        expr: |-
          clamp_min(
            operator:workqueue_busy_workers:rate5m - operator:external_callers_busy_workers:rate5m
            - operator:process_cpu_seconds:rate5m,
            0
          )
          / (operator:rest_client_writes:rate5m > 0)
  - name: kuberay-advisor.container
    rules:
      - record: container:kuberay_operator_cpu_throttled:ratio5m
        expr: |-
          sum by (cluster, namespace, pod, container) (rate(container_cpu_cfs_throttled_periods_total{container="@OPERATOR_CONTAINER@"}[5m]))
          / (sum by (cluster, namespace, pod, container) (rate(container_cpu_cfs_periods_total{container="@OPERATOR_CONTAINER@"}[5m])) > 0)
      - record: container:kuberay_operator_cpu_used:ratio5m
        expr: |-
          max by (cluster, namespace, pod, container) (rate(container_cpu_usage_seconds_total{container="@OPERATOR_CONTAINER@"}[5m]))
          / (max by (cluster, namespace, pod, container) (kube_pod_container_resource_limits{container="@OPERATOR_CONTAINER@",resource="cpu"}) > 0)
      - record: container:kuberay_operator_memory_used:ratio
        expr: |-
          max by (cluster, namespace, pod, container) (container_memory_working_set_bytes{container="@OPERATOR_CONTAINER@"})
          / (max by (cluster, namespace, pod, container) (kube_pod_container_resource_limits{container="@OPERATOR_CONTAINER@",resource="memory"}) > 0)
  - name: kuberay-advisor.former-names
    rules:
      - record: container:cpu_throttled:ratio5m
        expr: container:kuberay_operator_cpu_throttled:ratio5m
      - record: container:cpu_used:ratio5m
        expr: container:kuberay_operator_cpu_used:ratio5m
      - record: container:memory_used:ratio
        expr: container:kuberay_operator_memory_used:ratio
  - name: kuberay-advisor.alerts.symptoms
    rules:
      - record: controller:workqueue_backlog_before_requests:sum
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job, controller) (workqueue_depth{job=~"@OPERATOR_JOB@",priority!="-100"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            - sum by (cluster, namespace, job, controller) (controller_runtime_active_workers{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info),
            0
          )
      - record: controller:workqueue_drain_seconds:mean2m
        expr: |-
          (
          (controller:workqueue_backlog_before_requests:sum > 0) * (
          sum by (cluster, namespace, job, controller) ((increase(workqueue_work_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[2m]) or histogram_sum(increase(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((increase(workqueue_work_duration_seconds_count{job=~"@OPERATOR_JOB@"}[2m]) or histogram_count(increase(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
          or 0 * controller:workqueue_backlog_before_requests:sum + 120
          )
          + sum by (cluster, namespace, job, controller) (workqueue_unfinished_work_seconds{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          ) / (max by (cluster, namespace, job, controller) (controller_runtime_max_concurrent_reconciles{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: controller:workqueue_queue_duration_seconds:mean2m
        expr: |-
          sum by (cluster, namespace, job, controller) ((increase(workqueue_queue_duration_seconds_sum{job=~"@OPERATOR_JOB@"}[2m]) or histogram_sum(increase(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((increase(workqueue_queue_duration_seconds_count{job=~"@OPERATOR_JOB@"}[2m]) or histogram_count(increase(workqueue_queue_duration_seconds{job=~"@OPERATOR_JOB@"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
          and controller:workqueue_backlog_before_requests:sum > 0
          unless sum by (cluster, namespace, job, controller) (max_over_time(workqueue_depth{job=~"@OPERATOR_JOB@",priority="-100"}[2m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0
      - record: controller:workqueue_request_wait_seconds:max
        expr: |-
          controller:workqueue_queue_duration_seconds:mean2m > controller:workqueue_drain_seconds:mean2m
          or controller:workqueue_drain_seconds:mean2m
          or 0 * max by (cluster, namespace, job, controller) (controller_runtime_max_concurrent_reconciles{job=~"@OPERATOR_JOB@"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: operator:raycluster_excess_work_seconds:mean2m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) ((increase(workqueue_work_duration_seconds_sum{job=~"@OPERATOR_JOB@",controller="raycluster"}[2m]) or histogram_sum(increase(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@",controller="raycluster"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            - @PER_POD@ * (sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method="POST",code="201"}[2m])) or 0 * max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max)),
            0
          ) / (sum by (cluster, namespace, job) ((increase(workqueue_work_duration_seconds_count{job=~"@OPERATOR_JOB@",controller="raycluster"}[2m]) or histogram_count(increase(workqueue_work_duration_seconds{job=~"@OPERATOR_JOB@",controller="raycluster"}[2m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: operator:kuberay_delay_seconds:estimate
        expr: |-
          (max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max{controller="raycluster"}) or 0 * max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max))
          + 2 * (max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max{controller=~"rayjob|rayservice"}) or 0 * max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max))
          + (operator:raycluster_excess_work_seconds:mean2m or 0 * max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max))
      - record: operator:kuberay_delay_seconds:objective
        expr: 0 * max by (cluster, namespace, job) (up{job=~"@OPERATOR_JOB@"}) + @DELAY@
      - record: operator:rest_client_failed_creations:ratio2m
        expr: |-
          (sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method="POST",code=~"5..|<error>"}[2m])) or 0 * max by (cluster, namespace, job) (controller:workqueue_request_wait_seconds:max))
          / (sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method="POST"}[2m])) > 0)
      - record: method:rest_client_failed_writes:increase20m
        expr: |-
          sum by (cluster, namespace, job, method) (
            (rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"} unless rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"} offset 20m)
            or increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"}[20m])
          )
      - record: method:rest_client_failed_writes:ratio2m
        expr: |-
          (sum by (cluster, namespace, job, method) (
            (rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"} unless rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"} offset 2m)
            or increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE",code=~"5..|<error>"}[2m])
          ) or 0 * sum by (cluster, namespace, job, method) (
            (rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"} unless rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"} offset 2m)
            or increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"}[2m])
          ))
          / (sum by (cluster, namespace, job, method) (
            (rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"} unless rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"} offset 2m)
            or increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",method=~"POST|PUT|PATCH|DELETE"}[2m])
          ) > 0)
          and on (cluster, namespace, job) up{job=~"@OPERATOR_JOB@"} offset 2m == 1
      - record: method:rest_client_writes_fail:bool
        expr: |-
          (method:rest_client_failed_writes:ratio2m >= bool 0.2) == 1 and method:rest_client_failed_writes:increase20m >= 20
          or 0 * (method:rest_client_failed_writes:ratio2m < 1)
      - record: operator:rest_client_writes_often_fail:bool
        expr: group by (cluster, namespace, job) (method:rest_client_failed_writes:ratio2m >= 0.2)
      - record: operator:rest_client_creations_fail:bool
        expr: group by (cluster, namespace, job) (method:rest_client_failed_writes:ratio2m{method="POST"} >= 0.2)
      - record: category:kuberay_advisor_late_waiting_requests:sum
        expr: |-
          sum by (cluster, namespace, instance, category) (
            kuberay_advisor_overdue_open_requests
            or kuberay_advisor_late_waiting_requests unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          )
      - record: category:kuberay_advisor_late_requests:increase5m
        expr: |-
          category:kuberay_advisor_late_waiting_requests:sum > sum by (cluster, namespace, instance, category) (
            increase(kuberay_advisor_overdue_requests_total[5m])
            or increase(kuberay_advisor_late_requests_total[5m]) unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          )
          unless (
            sum by (cluster, namespace, instance, category) (increase(kuberay_advisor_late_requests_total[20m])) == 0
            and sum by (cluster, namespace, instance, category) (increase(kuberay_advisor_operator_delay_seconds_count{kind!=""}[20m]) or histogram_count(increase(kuberay_advisor_operator_delay_seconds{kind!=""}[20m]))) > 0
          )
          or floor(sum by (cluster, namespace, instance, category) (
            increase(kuberay_advisor_overdue_requests_total[5m])
            or increase(kuberay_advisor_late_requests_total[5m]) unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          ))
      - record: sidecar:kuberay_advisor_late_requests:increase5m
        expr: sum by (cluster, namespace, instance) (category:kuberay_advisor_late_requests:increase5m)
      - record: category:kuberay_advisor_requests:increase5m
        expr: |-
          sum by (cluster, namespace, instance, category) (
            (increase(kuberay_advisor_request_delay_seconds_count{category!=""}[5m]) or histogram_count(increase(kuberay_advisor_request_delay_seconds{category!=""}[5m])))
            or (increase(kuberay_advisor_operator_delay_seconds_count{kind!=""}[5m]) or histogram_count(increase(kuberay_advisor_operator_delay_seconds{kind!=""}[5m]))) unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          )
          + (sum by (cluster, namespace, instance, category) (
            kuberay_advisor_open_requests{blame=~"operator|platform"}
            or kuberay_advisor_waiting_requests unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          ) or category:kuberay_advisor_late_waiting_requests:sum)
      - record: namespace:kuberay_advisor_requests_late:bool
        expr: |-
          max by (cluster, namespace) (
            (category:kuberay_advisor_late_requests:increase5m >= bool 2)
            * (category:kuberay_advisor_late_requests:increase5m > bool (1 - @RATIO@) * category:kuberay_advisor_requests:increase5m)
            * (category:kuberay_advisor_late_waiting_requests:sum + (sum by (cluster, namespace, instance, category) (
            (kuberay_advisor_overdue_requests_total > bool kuberay_advisor_overdue_requests_total offset 1m)
            or (kuberay_advisor_late_requests_total > bool kuberay_advisor_late_requests_total offset 1m) unless on (cluster, namespace, instance) kuberay_advisor_overdue_open_requests
          ) or 0 * category:kuberay_advisor_late_requests:increase5m) > bool 0)
          )
      - record: namespace:kuberay_advisor_late_waiting_requests:max
        expr: max by (cluster, namespace) (sum by (cluster, namespace, instance) (category:kuberay_advisor_late_waiting_requests:sum))
      - record: namespace:kuberay_advisor_oldest_late_request_seconds:max
        expr: max by (cluster, namespace) (kuberay_advisor_oldest_open_request_seconds and kuberay_advisor_overdue_open_requests >= 2)
      - record: operator:kuberay_down:bool
        expr: |-
          1 - (max by (cluster, namespace, job) (up{job=~"@OPERATOR_JOB@"}) == 0)
          or 1 - max by (cluster, namespace, job) (leader_election_master_status{job=~"@OPERATOR_JOB@"})
          or 1 - max by (cluster, namespace, job) (up{job=~"@OPERATOR_JOB@"})
          or (
          group by (cluster, namespace, job) (present_over_time(up{job=~"@OPERATOR_JOB@"}[6h]))
          unless group by (cluster, namespace, job) (up{job=~"@OPERATOR_JOB@"})
          unless on (cluster, namespace) group by (cluster, namespace) (up{job=~"@OPERATOR_JOB@"})
          )
      - record: operator:kuberay_requests_fail:bool
        expr: |-
          max by (cluster, namespace, job) (method:rest_client_writes_fail:bool) == 1
          or group by (cluster, namespace, job) (
            last_over_time(method:rest_client_writes_fail:bool{method!="PATCH"}[6h]) == 1 and method:rest_client_failed_writes:increase20m > 0
          )
          or (sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= bool 20) == 1 unless sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_total{job=~"@OPERATOR_JOB@",result!="error"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0
          or 0 * operator:kuberay_down:bool
      - record: operator:kuberay_requests_late:bool
        expr: |-
          (1 - operator:kuberay_down:bool) * (
            (max_over_time(operator:kuberay_down:bool[3m]) == 0) + on (cluster, namespace) group_left () (namespace:kuberay_advisor_requests_late:bool == 1)
            or max by (cluster, namespace, job) (method:rest_client_writes_fail:bool) == 1
            or ((operator:kuberay_requests_fail:bool == 1 or (operator:kuberay_delay_seconds:estimate > bool @DELAY@) == 1)
              unless on (cluster, namespace) namespace:kuberay_advisor_late_waiting_requests:max < 2)
            or 0 * operator:kuberay_down:bool
          )
      - record: operator:kuberay_objective_missed_seconds:sum
        expr: |-
          (
            @INTERVAL@ * sum_over_time(operator:kuberay_requests_late:bool[5m]) >= 240
            or ((operator:kuberay_down:bool == 0) + on (cluster, namespace) group_left () namespace:kuberay_advisor_oldest_late_request_seconds:max) >= 240 and @INTERVAL@ * sum_over_time(operator:kuberay_requests_late:bool[5m]) >= 120
            or @INTERVAL@ * sum_over_time(operator:rest_client_writes_often_fail:bool[5m]) >= 240 and operator:kuberay_requests_fail:bool == 1
            or (@INTERVAL@ * sum_over_time(operator:rest_client_creations_fail:bool[5m]) >= 180 and operator:kuberay_requests_fail:bool == 1
              unless on (cluster, namespace) namespace:kuberay_advisor_late_waiting_requests:max < 2)
            or @INTERVAL@ * sum_over_time(operator:kuberay_requests_late:bool[1h]) >= 600
              and @INTERVAL@ * sum_over_time(operator:kuberay_requests_late:bool[1h]) >= 6 * (1 - @RATIO@) * 3600
          )
          and operator:kuberay_requests_late:bool == 1
      - record: operator:kuberay_objective_missed_timestamp_seconds:last
        expr: 0 * operator:kuberay_objective_missed_seconds:sum + time()
      - record: operator:kuberay_requests_late_seconds:paging
        expr: |-
          operator:kuberay_objective_missed_seconds:sum
          or max_over_time(operator:kuberay_objective_missed_seconds:sum[5m]) and operator:kuberay_requests_late:bool == 1
          or max_over_time(operator:kuberay_objective_missed_seconds:sum[20m]) and min_over_time(operator:kuberay_requests_fail:bool[5m]) == 1 and operator:kuberay_down:bool == 0
          or ((operator:kuberay_down:bool == 0) + on (cluster, namespace) group_left () namespace:kuberay_advisor_oldest_late_request_seconds:max) >= time() - max_over_time(operator:kuberay_objective_missed_timestamp_seconds:last[6h])
      - alert: KubeRayRequestsLate
        expr: max_over_time(operator:kuberay_requests_late_seconds:paging[150s]) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: Requests wait for the operator longer than the objective allows, or fail.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: starts, repairs or clean-ups of Ray objects have recently been late for {{ $value | humanizeDuration }}. Running clusters keep running, but from KubeRay 1.5 on, a RayJob whose end waits over 30 s can be marked Failed. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: 'First open the advisor''s web page Incidents, or run `kubectl kuberay-advisor analyze`: it names the cause of the incident, the objects that wait, and the next step. If writes failed, the message of the API server or webhook is quoted there. After such an outage, objects can wait up to 1000 s for their next retry; the report says how to end that sooner.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayrequestslate'
      - alert: KubeRayOperatorDown
        expr: |-
          @INTERVAL@ * sum_over_time(operator:kuberay_down:bool[30m]) >= 180
          and @INTERVAL@ * sum_over_time(operator:kuberay_down:bool[330s]) >= 120
          and max_over_time(operator:kuberay_down:bool[210s]) == 1
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: The operator is down, crashes repeatedly, or has no leader.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: for {{ $value | humanizeDuration }} of the last half hour, no replica answered scrapes and held the lease. RayClusters keep running, but nothing is created, scaled or repaired. From KubeRay 1.5 on, RayJobs that end meanwhile can be marked Failed.'
          runbook: 'First look at its Pods and its lease: `kubectl --namespace {{ $labels.namespace }} get deployments,pods,leases`. `kubectl kuberay-advisor analyze` quotes why its container exits or its Pod does not start. If a Pod runs and holds the lease, Prometheus cannot reach it: see the error on its page of targets.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatordown'
  - name: kuberay-advisor.alerts.queue
    rules:
      - alert: KubeRayWorkersSaturated
        expr: |-
          controller:workqueue_backlog:sum >= 1
          and controller:workqueue_queue_duration_seconds:mean5m >= 1
          unless on (cluster, namespace, job) (
          operator:rest_client_limiter_share:ratio5m >= 0.3
          or (
            operator:rest_client_limiter_share:ratio5m >= 0.1
            and operator:rest_client_limited:ratio5m >= 0.25
          )
          )
          unless on (cluster, namespace, job) (
          operator:rest_client_too_many_requests:ratio5m >= 0.05
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="429"}[10m])) >= 5
          )
          unless on (cluster, namespace, job) (
          operator:controller_runtime_reconcile_failures:ratio15m >= 0.2
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
          )
          unless on (cluster, namespace) (
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          )
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: All workers are busy and keys wait.
          description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: at least {{ $value | humanize }} keys wait for a worker. Finding workers-saturated: All reconcile workers are busy. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page of the operator shows where the workers' time goes. If another cause fires too, such as a slow API server, the recommendation already weighs both.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayworkerssaturated'
      - alert: KubeRayBacklogGrowing
        expr: |-
          controller:workqueue_backlog:sum / (controller:workqueue_handed_out:rate5m > 0)
          >= 5
          and controller:workqueue_growth:rate10m >= 0.05 * controller:workqueue_handed_out:rate5m
        for: 15m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Keys arrive faster than they are reconciled.
          description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: a new key waits about {{ $value | humanizeDuration }}, and the queue grows. Finding workers-saturated: All reconcile workers are busy. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page Queues shows which namespaces and objects bring the load, and whether it is a burst or lasts.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaybackloggrowing'
      - alert: KubeRayQueueStuck
        expr: controller:workqueue_depth:sum >= 1 and controller:workqueue_handed_out:rate5m == 0
        for: 15m
        keep_firing_for: 15m
        labels:
          severity: critical
        annotations:
          summary: Keys are ready, but no worker takes them.
          description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} keys are ready, and no worker has taken one for 15 minutes. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: First save the operator's log, whose last lines name the objects that hold the workers. If they are creating Pods, they are not stuck, and the advisor's report says how to let the others pass. Otherwise a restart frees the workers, but only until they reach those objects again.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayqueuestuck'
      - alert: KubeRayOneReconcileTakesLong
        expr: |-
          max by (cluster, namespace, job, controller) (max_over_time(workqueue_longest_running_processor_seconds{job=~"@OPERATOR_JOB@"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          >= 5
          and controller:workqueue_busy_workers:rate5m >= 0.5
          and controller:workqueue_busy_workers:rate5m <= 1.5
          and sum by (cluster, namespace, job, controller) (max_over_time(workqueue_depth{job=~"@OPERATOR_JOB@"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 1
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Single reconciles are slow, and only one worker is busy.
          description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: a reconcile took {{ $value | humanizeDuration }} while one worker was busy. Finding hot-key: One object causes most of its controller''s work. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page Queues names the object. Without a watcher, look for a RayCluster that is being scaled by hundreds of Pods.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayonereconciletakeslong'
      - alert: KubeRayLowPriorityStarved
        expr: |-
          sum by (cluster, namespace, job, controller) (workqueue_depth{job=~"@OPERATOR_JOB@",priority=~"-.+"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          >= 1
          and sum by (cluster, namespace, job, controller) (workqueue_depth{job=~"@OPERATOR_JOB@",priority="0"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          >= 1
        for: 5m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Objects of low priority get no reconcile worker.
          description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} objects wait at low priority, because objects of priority 0 keep all workers busy. Finding priority-starvation: Objects at low priority get no reconcile worker. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: A restart puts all running RayJobs and RayServices at this priority. While they wait, a job's end or a service's failure can go unnoticed. With a watcher, the advisor's incident names them. Do not trust the wait histogram, which counts an object only after it leaves the queue.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaylowprioritystarved'
  - name: kuberay-advisor.alerts.client
    rules:
      - alert: KubeRayClientThrottled
        expr: |-
          (
          operator:rest_client_limiter_share:ratio5m >= 0.3
          or (
            operator:rest_client_limiter_share:ratio5m >= 0.1
            and operator:rest_client_limited:ratio5m >= 0.25
          )
          )
          and on (cluster, namespace, job) operator:workqueue_busy_workers:rate5m >= 0.5
          unless on (cluster, namespace) (
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          )
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Workers wait for the operator's own rate limiter.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of busy worker time is spent waiting for --qps and --burst. Finding client-throttled: The operator''s own rate limit (QPS) delays its API requests. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: Check whether a rollout has changed these flags; the advisor's web page Changes lists them. The dashboard Client and API shows which requests wait.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayclientthrottled'
      - alert: KubeRaySlowWritesOfUnknownCause
        expr: |-
          operator:write_worker_seconds:mean5m >= 0.1
          and on (cluster, namespace, job) operator:workqueue_busy_workers:rate5m >= 0.5
          unless on (cluster, namespace, job) operator:rest_client_api_seconds:rate5m
          unless on (cluster, namespace) (
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          )
          unless on (cluster, namespace, job) (
          operator:controller_runtime_reconcile_failures:ratio15m >= 0.2
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
          )
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Writes are slow, because of the client's rate limiter or the API server.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: a write takes {{ $value | humanizeDuration }} of worker time. This KubeRay release exposes neither request times nor limiter waits. Finding insufficient-data: Too little was observed.'
          runbook: Compare the rate of created Pods with --qps, and look for throttling lines in the operator's log. Either points to the limiter, and otherwise it is the API server.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayslowwritesofunknowncause'
      - alert: KubeRayAPIServerSlow
        expr: |-
          operator:rest_client_write_seconds:mean5m >= 0.1
          and on (cluster, namespace, job) operator:rest_client_api_share:ratio5m >= 0.5
          and on (cluster, namespace, job) operator:workqueue_busy_workers:rate5m >= 0.5
          unless on (cluster, namespace) (
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          )
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The API server is slow, and workers wait for it.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: a write takes {{ $value | humanizeDuration }} at the API server, without limiter wait. Finding api-server-slow: The API server is slow or sheds load. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: Look at the API server's `apiserver_admission_webhook_admission_duration_seconds` and `etcd_request_duration_seconds`, to see whether a webhook or etcd takes the time.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayapiserverslow'
      - alert: KubeRayAPIServerOverloaded
        expr: |-
          operator:rest_client_too_many_requests:ratio5m >= 0.05
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="429"}[10m])) >= 5
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The API server rejects the operator's requests with status 429.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of the responses have status 429, and workers wait before they retry. Finding api-server-slow: The API server is slow or sheds load. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The API server's `apiserver_flowcontrol_rejected_requests_total` names the flow schema and priority level that reject them.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayapiserveroverloaded'
      - alert: KubeRayExternalCallsSlow
        expr: |-
          operator:workqueue_busy_workers:rate5m - operator:explained_seconds:rate5m
          >= 0.5 * operator:external_callers_busy_workers:rate5m
          and on (cluster, namespace, job) operator:external_callers_busy_workers:rate5m >= 0.5
          and on (cluster, namespace, job) max by (cluster, namespace, job) (controller:workqueue_queue_duration_seconds:mean5m) >= 1
          unless on (cluster, namespace) (
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          )
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Workers wait for slow Ray dashboards.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} workers are busy with neither requests nor CPU work. Finding external-call-slow: Reconciles wait for slow external calls. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page Queues names the RayJobs and RayServices that occupy the workers. Check whether their head Pods respond.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayexternalcallsslow'
      - alert: KubeRayReconcilesFail
        expr: |-
          operator:controller_runtime_reconcile_failures:ratio15m >= 0.2
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Reconciles fail and are retried.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of the reconciles fail, not counting conflicts. Finding error-retries: Reconciles fail and are retried. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: '`kubectl kuberay-advisor analyze` groups the errors by reason, such as a quota, a webhook or a missing permission, and says whose each one is.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayreconcilesfail'
      - alert: KubeRayErrorStorm
        expr: |-
          operator:controller_runtime_reconcile_failures:ratio15m >= 0.5
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
          unless on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_total{job=~"@OPERATOR_JOB@",result!="error"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: critical
        annotations:
          summary: Every reconcile fails.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: for ten minutes no reconcile has succeeded. Finding error-retries: Reconciles fail and are retried. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: First find the most frequent error in the operator's log. What fails every object is usually a permission, a webhook or the API server.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayerrorstorm'
      - alert: KubeRayWriteConflicts
        expr: |-
          operator:rest_client_conflicts:ratio15m >= 0.1
          and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~"@OPERATOR_JOB@",code="409",method=~"PUT|PATCH"}[15m])) >= 5
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: Updates fail because the object has changed.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of its updates conflict, and their reconciles run again. Finding write-conflicts: Updates are refused because the object changed. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page Queues names the other client that writes to these objects. If there is none, the operator reads its own stale cache.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaywriteconflicts'
      - alert: KubeRayClustersNotProvisioned
        expr: |-
          count by (cluster, job) (
            kuberay_cluster_condition_provisioned{job=~"@OPERATOR_JOB@",condition="false",name!=""}
            and kuberay_cluster_condition_provisioned{job=~"@OPERATOR_JOB@",condition="false",name!=""} offset 15m
          )
          and on (cluster, job) max by (cluster, job) (operator:workqueue_busy_workers:rate5m) < 0.5
          unless on (cluster, job) sum by (cluster, job) (increase(controller_runtime_reconcile_errors_total{job=~"@OPERATOR_JOB@"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
        for: 5m
        labels:
          severity: info
        annotations:
          summary: RayClusters are not ready although the operator is idle.
          description: '{{ $labels.job }}: {{ $value }} RayClusters have not become ready within 15 minutes, and the operator is idle without errors. They may only be suspended. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: '`kubectl kuberay-advisor why --namespace NAMESPACE` says of each object whether it is suspended, queued or held up.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayclustersnotprovisioned'
  - name: kuberay-advisor.alerts.process
    rules:
      - alert: KubeRayOperatorCPUThrottled
        expr: |-
          container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
          and container:kuberay_operator_cpu_used:ratio5m >= 0.8
          and on (cluster, namespace) operator:workqueue_busy_workers:rate5m >= 0.5
        for: 5m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The CPU limit throttles the operator.
          description: '{{ $labels.pod }} in {{ $labels.namespace }}: throttled in {{ $value | humanizePercentage }} of the CPU periods while it uses its whole limit. Finding cpu-limited: The CPU limit throttles the operator. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: Look at this cause before others, since it also makes requests and reconciles look slow. `kubectl --namespace {{ $labels.namespace }} describe pod {{ $labels.pod }}` shows the limit.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatorcputhrottled'
      - alert: KubeRayOperatorMemoryNearLimit
        expr: container:kuberay_operator_memory_used:ratio >= 0.9
        for: 15m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The operator is close to its memory limit.
          description: '{{ $labels.pod }} in {{ $labels.namespace }}: its working set is {{ $value | humanizePercentage }} of the memory limit. Finding memory-limited: The operator runs into its memory limit. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: Check whether it grows with the number of Pods and Ray objects, finished RayJobs included, or grows by itself.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatormemorynearlimit'
      - alert: KubeRayOperatorOOMKilled
        expr: |-
          max by (cluster, namespace, pod, container) (increase(kube_pod_container_status_restarts_total{container="@OPERATOR_CONTAINER@"}[1h])) > 0
          and on (cluster, namespace, pod, container) max by (cluster, namespace, pod, container) (kube_pod_container_status_last_terminated_reason{container="@OPERATOR_CONTAINER@",reason="OOMKilled"}) == 1
        for: 1m
        keep_firing_for: 15m
        labels:
          severity: critical
        annotations:
          summary: The operator was killed because of its memory limit.
          description: '{{ $labels.pod }} in {{ $labels.namespace }}: restarted {{ $value | humanize }} times within an hour, the last time because it exceeded its memory limit. Finding memory-limited: The operator runs into its memory limit. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: 'First check whether it runs now: `kubectl --namespace {{ $labels.namespace }} get pod {{ $labels.pod }}`. The next start needs as much memory, since it lists all objects again.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatoroomkilled'
      - alert: KubeRayOperatorRestarted
        expr: sum by (cluster, namespace, job) (changes(process_start_time_seconds{job=~"@OPERATOR_JOB@"}[15m])) > 0
        for: 1m
        labels:
          severity: info
        annotations:
          summary: The operator restarted.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: its process started within the last 15 minutes. Finding resync-load: A restart or resync has queued every object. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: A long but shrinking queue is normal now. If this was no rollout, `kubectl --namespace {{ $labels.namespace }} describe pods` shows why the container exited.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatorrestarted'
      - alert: KubeRayOperatorRestartsOften
        expr: |-
          (
            sum by (cluster, namespace, job) (changes(process_start_time_seconds{job=~"@OPERATOR_JOB@"}[1h]))
            - max by (cluster, namespace, job) (changes(controller_runtime_max_concurrent_reconciles{job=~"@OPERATOR_JOB@"}[1h]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            or sum by (cluster, namespace, job) (changes(process_start_time_seconds{job=~"@OPERATOR_JOB@"}[1h]))
          ) >= 3
        for: 1m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The operator restarts repeatedly.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: started {{ $value }} times within an hour. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: '`kubectl --namespace {{ $labels.namespace }} describe pods` shows the last exit. Usual reasons are the memory limit, a lost lease, and a slow /metrics, whose probes have a timeout of 1 s.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatorrestartsoften'
  - name: kuberay-advisor.alerts.leader
    rules:
      - alert: KubeRayOperatorAbsent
        expr: |-
          group by (cluster, namespace, job) (present_over_time(up{job=~"@OPERATOR_JOB@"}[6h]))
          unless group by (cluster, namespace, job) (up{job=~"@OPERATOR_JOB@"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: An operator is no longer scraped.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: it was a target within the last six hours but has disappeared. Finding metrics-missing: Series are missing.'
          runbook: Check whether it was removed or renamed, or whether a ServiceMonitor no longer selects it. The alert ends six hours after the last scrape.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatorabsent'
      - alert: KubeRayNoOperatorScraped
        expr: absent(present_over_time(up{job=~"@OPERATOR_JOB@"}[6h]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No KubeRay operator is scraped.
          description: 'No target has a job that matches KubeRay operators, so no alert about one can fire. Finding metrics-missing: Series are missing.'
          runbook: Look for the operator on Prometheus' page of targets. If it is missing, no ServiceMonitor selects it. If its job has another name, set the chart's prometheusRule.operatorJob.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaynooperatorscraped'
      - alert: KubeRayOperatorMetricsMissing
        expr: |-
          max by (cluster, namespace, job) (leader_election_master_status{job=~"@OPERATOR_JOB@"}) == 1
          unless on (cluster, namespace, job) controller:controller_runtime_workers:max
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The leading operator has no controller metrics.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: it leads, but controller_runtime_max_concurrent_reconciles is missing, so alerts on its queue cannot fire. Finding metrics-missing: Series are missing.'
          runbook: Read the operator's /metrics. If the series is there, metric relabelling drops it. If not, the log says why its controllers have not started.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatormetricsmissing'
      - alert: KubeRayNoLeader
        expr: max by (cluster, namespace, job) (leader_election_master_status{job=~"@OPERATOR_JOB@"}) == 0
        for: 5m
        keep_firing_for: 15m
        labels:
          severity: critical
        annotations:
          summary: No scraped replica of the operator is the leader.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: all scraped replicas are standbys. Nothing is reconciled, or the leader is not scraped. Finding not-leader: The scraped replica is a standby. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: 'First see who holds the lease: `kubectl --namespace {{ $labels.namespace }} get leases`. If that Pod hangs, delete it; if it works, Prometheus does not scrape it.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaynoleader'
      - alert: KubeRayLeaderFlapping
        expr: |-
          (
            sum by (cluster, namespace, job) (resets(leader_election_master_status{job=~"@OPERATOR_JOB@"}[1h]))
            - max by (cluster, namespace, job) (changes(controller_runtime_max_concurrent_reconciles{job=~"@OPERATOR_JOB@"}[1h]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            or sum by (cluster, namespace, job) (resets(leader_election_master_status{job=~"@OPERATOR_JOB@"}[1h]))
          ) >= 3
        for: 1m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The leader changes repeatedly.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: a replica lost the lease {{ $value }} times within an hour. Finding not-leader: The scraped replica is a standby. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: 'The last lines of the former leader''s log say why it could not renew its lease: a slow or unreachable API server, or too little CPU.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayleaderflapping'
  - name: kuberay-advisor.alerts.keys
    rules:
      - alert: KubeRayJobsFailedByDelay
        expr: |-
          time() - max by (cluster, namespace, job) (max_over_time(kuberay_advisor_last_job_failed_by_delay_timestamp_seconds[30m]) > 0) < 1800
          or sum by (cluster, namespace, job) (increase(kuberay_advisor_jobs_failed_by_delay_total[30m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: KubeRay has failed RayJobs that may have succeeded, because the operator was late.
          description: '{{ $labels.job }} in {{ $labels.namespace }}: RayJobs were failed in the last half hour. The operator looked at them too late after their submitters had ended, and did not ask Ray for their results.'
          runbook: The advisor's web page Incidents lists the jobs by team, and says why the operator was late. Before a job runs again, `kubectl kuberay-advisor why rayjob/NAME` looks for its true result.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayjobsfailedbydelay'
      - alert: KubeRayHotKey
        expr: |-
          max by (cluster, namespace, job, controller, object_namespace, object_name, step, driver) (kuberay_advisor_loop_steps_per_second) > 0
          or on (cluster, namespace, job, controller, object_namespace, object_name) max by (cluster, namespace, job, controller, object_namespace, object_name, writer) (kuberay_advisor_hot_key) == 1
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: One object causes most of its controller's work, or is in a loop.
          description: '{{ $labels.controller }}: {{ $labels.object_namespace }}/{{ $labels.object_name }} {{ if $labels.step }}is in a loop: the step {{ $labels.step }} repeats {{ printf "%.2f" $value }} times a second{{ if $labels.driver }}, driven by {{ $labels.driver }}{{ end }}{{ else }}causes most of its controller''s work{{ if $labels.writer }}; most writes to it come from {{ $labels.writer }}{{ end }}{{ end }}. Finding hot-key: One object causes most of its controller''s work. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: For a loop, `kubectl kuberay-advisor why {{ $labels.controller }}/{{ $labels.object_name }} --namespace {{ $labels.object_namespace }}` quotes what drives it, and has the fix for its team. The advisor's web page Queues shows the object's share of the operator's work, and who writes to it.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayhotkey'
      - alert: KubeRayLowPriorityWaits
        expr: |-
          max by (cluster, namespace, job, controller, priority) (kuberay_advisor_oldest_ready_age_seconds{priority=~"-.+"}
            unless on (cluster, namespace, pod) leader_election_master_status{job=~"@OPERATOR_JOB@",pod!=""} == 0
          ) >= 300
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: A key of low priority has waited for more than a resync period.
          description: '{{ $labels.controller }}: the oldest key of priority {{ $labels.priority }} has been ready for {{ $value | humanizeDuration }}. Finding priority-starvation: Objects at low priority get no reconcile worker. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: The advisor's web page Queues shows how many keys wait, and what overtakes them.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaylowprioritywaits'
      - alert: KubeRayExpectationBlocked
        expr: sum by (cluster, namespace, job, controller, reason) (kuberay_advisor_expectation_blocked_keys) >= 1
        for: 10m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: RayClusters are not scaled, because the operator waits for Pods.
          description: '{{ $labels.controller }}: {{ $value }} RayClusters are skipped ({{ $labels.reason }}) while the operator looks idle and healthy. Finding cache-lag: Worker groups are skipped until the operator''s cache catches up. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: Look for Pods that stay Terminating or were never created. `kubectl kuberay-advisor analyze` names the RayClusters.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayexpectationblocked'
      - alert: KubeRayObjectsBlocked
        expr: |-
          max by (cluster, namespace, job, kind, reason) (
            kuberay_advisor_blocked_objects{kind="Operator"}
            or kuberay_advisor_blocked_objects{reason!="queued"}
              unless on (cluster, reason) kuberay_advisor_namespace_blocked_objects >= 1
          ) >= 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Ray objects or the operator are held up for a reason that Kubernetes states.
          description: '{{ if eq $labels.kind "Operator" }}The operator is held up{{ else }}{{ $labels.kind }}s held up: {{ $value }}{{ end }}; reason: {{ $labels.reason }}. `kubectl kuberay-advisor analyze` and the operator''s page in the service show the objects, the message and the command to run next.'
          next_step: |-
            {{ if eq $labels.reason "rbac-denied" }}The operator's service account lacks an RBAC rule. Add the rule that the message names to the operator's role. If its chart is older than its image, upgrade the chart first.
            {{- else if eq $labels.reason "crd-missing" }}A CustomResourceDefinition is missing or too old. Apply the CRDs of the operator's version; `helm upgrade` does not update them.
            {{- else if eq $labels.reason "operator-panic" }}The operator's code panics. Look for the panic in the operator's issues, and upgrade to a release with the fix; until then change or delete the object that causes it.
            {{- else if eq $labels.reason "operator-oom-killed" }}It is killed for exceeding its memory limit. Raise the operator's memory limit.
            {{- else if eq $labels.reason "operator-crashes" }}Its container exits. Read the end of the last container's log: it usually says why.
            {{- else if eq $labels.reason "lease-lost" }}It loses its leader lease and exits. Find out why it could not renew the lease in time: a slow or unreachable API server, or its CPU limit.
            {{- else if eq $labels.reason "api-unreachable" }}Requests to the API server fail. Check the API server's health, and the network policies and token of the operator's Pod.
            {{- else if eq $labels.reason "client-limited" }}The operator's own rate limit (QPS) refuses a request, which would wait beyond its deadline. Raise QPS and burst. If it is the renewal of the lease, the operator exits when that fails for long.
            {{- else if eq $labels.reason "quota-exceeded" }}A ResourceQuota refuses what the operator creates. Raise the quota, free some of it, or change the resources in the Pod template as the message says.
            {{- else if eq $labels.reason "admission-denied" }}An admission check refuses what the operator writes. Change the object as the message demands, or exempt it from the check.
            {{- else if eq $labels.reason "webhook-unreachable" }}The API server's call to an admission webhook fails. Check that the webhook's Pods are ready and keep up, and look for the error in their log.
            {{- else if eq $labels.reason "invalid-spec" }}The spec is invalid. Correct the field that the message names.
            {{- else if eq $labels.reason "dashboard-unreachable" }}The operator cannot reach Ray's dashboard. Check that the dashboard runs, and that network policies let the operator reach its port (usually 8265).
            {{- else if eq $labels.reason "dashboard-rejects" }}Ray's dashboard answers with an error. Correct what the answer names. A 404 for Serve means that the image lacks ray[serve], or that its Ray does not fit this KubeRay.
            {{- else if eq $labels.reason "serve-deploy-failed" }}A Serve application fails to deploy. Correct the application's code, import path or runtime environment as the message says.
            {{- else if eq $labels.reason "unschedulable" }}No node fits a Pod. Add nodes that fit, or wait if their pool is only full; otherwise change the requests, node selector or tolerations in the Pod template.
            {{- else if eq $labels.reason "finalizer-stays" }}A finalizer delays the deletion. Find out why the finalizer's controller does not finish; remove the finalizer by hand only if its clean-up is not needed.
            {{- else if eq $labels.reason "cluster-not-ready" }}Not ready, and no status, Event or log line that was read says why. Look at the Pods of its RayCluster and at their Events.
            {{- else if eq $labels.reason "image-pull-failed" }}An image cannot be pulled. Correct the image; if it is right, add an imagePullSecret or let the node reach the registry.
            {{- else if eq $labels.reason "container-config" }}A container cannot be started as it is configured. Check what the message names against the Pod template and the image.
            {{- else if eq $labels.reason "volume-failed" }}A volume is missing or cannot be mounted. Check the volume that the message names, and its storage driver if it has one.
            {{- else if eq $labels.reason "sandbox-failed" }}The node cannot set up a Pod's network or sandbox. Check the node's network plugin, its free addresses and its container runtime.
            {{- else if eq $labels.reason "container-crashes" }}A container exits. Read the end of the container's log: it usually says why.
            {{- else if eq $labels.reason "container-oom-killed" }}A container is killed for exceeding its memory limit. Raise the container's memory limit.
            {{- else if eq $labels.reason "probe-fails" }}A container runs, but its probe fails. Read the container's log: it shows whether the program is still starting, or hangs.
            {{- else if eq $labels.reason "waits-for-head" }}Worker Pods cannot reach the head. Check DNS, and that network policies let the workers reach the head's port 6379.
            {{- else if eq $labels.reason "evicted" }}A Pod was evicted from its node. Find out from the Pod's and the node's Events who evicted it, and why.
            {{- else if eq $labels.reason "ray-error" }}Ray or its job logs an error. Correct what this error names; the lines before it in the log show where it arose.
            {{- else if eq $labels.reason "demand-unmet" }}Ray's tasks, actors or placement groups wait for resources. One Pod must offer all that a task or bundle asks for. If `ray status` shows too little of that free, add a worker group that offers it or raise maxReplicas, and check enableInTreeAutoscaling. Otherwise compare it with each node in `ray status -v`.
            {{- else if eq $labels.reason "autoscaler-waits" }}Ray's autoscaler waits for a change of its workers. The RayCluster's Events and the operator's log say whether the operator was refused, or is behind or down.
            {{- else if eq $labels.reason "autoscaler-fails" }}Ray's autoscaler fails, so it neither adds nor removes workers. Correct what the error names, or restart the autoscaler's container.
            {{- else if eq $labels.reason "other" }}An error of no known kind is reported. The message was not understood, so no fix is known; the command shows what else is stated.
            {{- end }}
          runbook: The annotation next_step has the usual fix for this reason. While the advisor's service reports a reason of Ray objects, KubeRayNamespaceObjectsBlocked fires instead.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayobjectsblocked'
      - alert: KubeRayNamespaceObjectsBlocked
        expr: |-
          max by (cluster, namespace, job, operator, reason, owner) (label_replace(
            kuberay_advisor_namespace_blocked_objects{reason!="queued"},
            "namespace", "$1", "object_namespace", "(.+)")) >= 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Ray objects of a namespace are held up for a reason that Kubernetes states.
          description: 'Ray objects held up in {{ $labels.namespace }}: {{ $value }}; reason: {{ $labels.reason }}; owner: {{ $labels.owner }}.'
          runbook: '`kubectl kuberay-advisor why --namespace {{ $labels.namespace }}` shows each object with its message and its fix. With the owner workload, the fix is that of the namespace''s team.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaynamespaceobjectsblocked'
      - alert: KubeRaySpecNotHandled
        expr: max by (cluster, namespace, job, controller) (kuberay_advisor_generation_lag_seconds) >= 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A changed spec has not been reconciled.
          description: '{{ $labels.controller }}: the oldest changed spec has waited for {{ $value | humanizeDuration }}, twice the operator''s longest interval between reconciles.'
          runbook: Compare metadata.generation and status.observedGeneration of the Ray objects to find it. `kubectl kuberay-advisor why` says what it waits for.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayspecnothandled'
      - alert: KubeRayOperatorDelaysStarts
        expr: |-
          sum by (cluster, namespace, job) (rate(kuberay_advisor_cluster_start_seconds_sum{phase=~"operator_queue|pod_creation|status_write"}[15m]) or histogram_sum(rate(kuberay_advisor_cluster_start_seconds{phase=~"operator_queue|pod_creation|status_write"}[15m])))
          / (max by (cluster, namespace, job) (sum by (cluster, namespace, job, phase) (rate(kuberay_advisor_cluster_start_seconds_count{phase!=""}[15m]) or histogram_count(rate(kuberay_advisor_cluster_start_seconds{phase!=""}[15m])))) > 0)
          >= 15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator itself delays the start of RayClusters.
          description: 'New RayClusters waited {{ $value | humanizeDuration }} for the operator in {{ $labels.namespace }}: its queue, the creation of Pods and the last status write.'
          runbook: The advisor's web page Report shows the phases of a start, and names the cause.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayoperatordelaysstarts'
  - name: kuberay-advisor.alerts.advisor
    rules:
      - alert: KubeRayAdvisorDown
        expr: |-
          max by (cluster, namespace, job) (up{job=~"@ADVISOR_JOB@"}) == 0
          or (
          group by (cluster, namespace, job) (present_over_time(up{job=~"@ADVISOR_JOB@"}[6h]))
          unless group by (cluster, namespace, job) (up{job=~"@ADVISOR_JOB@"})
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: All scrapes of the advisor fail.
          description: '{{ $labels.job }} in {{ $labels.namespace }} does not answer, or is no longer a target. The operator is not affected.'
          runbook: 'Look at its Pods: `kubectl --namespace {{ $labels.namespace }} get pods`. If you have removed it, the alert ends six hours after the last scrape.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisordown'
      - alert: KubeRayAdvisorAnalysisFails
        expr: max by (cluster, namespace, job, operator, source) (kuberay_advisor_analysis_failures_in_a_row) >= 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The advisor cannot analyse an operator.
          description: '{{ $labels.operator }}: the last {{ $value }} analyses from {{ $labels.source }} failed. The last report stays available.'
          runbook: The advisor's web page Data and the service's log have the error of the analysis.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisoranalysisfails'
      - alert: KubeRayAdvisorScrapeFails
        expr: max by (cluster, namespace, job, operator, url) (kuberay_advisor_scrape_failures_in_a_row) >= 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The advisor gets no data from an operator.
          description: '{{ $labels.operator }}: the last {{ $value }} scrapes of {{ $labels.url }} failed. The operator''s current state is unknown.'
          runbook: The advisor's web page Data has the error of the scrape. Check that the target runs, and that no NetworkPolicy keeps the service from it.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisorscrapefails'
      - alert: KubeRayAdvisorBlind
        expr: |-
          max by (cluster, namespace, job, operator) (kuberay_advisor_operator_state{state="unknown"}) == 1
          unless on (cluster, namespace, job, operator) (
            kuberay_advisor_analysis_failures_in_a_row >= 3 or kuberay_advisor_scrape_failures_in_a_row >= 3
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The advisor does not know an operator's state.
          description: '{{ $labels.operator }}: the advisor has no report or only old data, so it notices no incident.'
          runbook: The advisor's web page Data shows how old the data of each source are. Check that the source still receives the operator's metrics.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisorblind'
      - alert: KubeRayAdvisorReportOld
        expr: time() - max by (cluster, namespace, job, operator) (kuberay_advisor_analysis_last_success_timestamp_seconds) >= 7200
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The advisor's last report on an operator is old.
          description: '{{ $labels.operator }}: the last analysis was {{ $value | humanizeDuration }} ago. Its page and metrics show the state at that time.'
          runbook: The advisor's web page Data shows when the next analysis is due, and why the last ones gave no report.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisorreportold'
      - alert: KubeRaySidecarBehind
        expr: max by (cluster, namespace, job) (kuberay_advisor_sidecar_log_lag_seconds) >= 60
        for: 15m
        labels:
          severity: info
        annotations:
          summary: The watcher is falling behind the operator's log.
          description: '{{ $labels.job }} in {{ $labels.namespace }} is {{ $value | humanizeDuration }} behind. Its metrics about keys are delayed but complete.'
          runbook: Its CPU budget is too small for this log. Check the operator's log level, and the chart's `watcher.cpuBudget`, or an injected watcher's --cpu-budget.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaysidecarbehind'
      - alert: KubeRaySidecarShortOfCpu
        expr: max by (cluster, namespace, job) (increase(kuberay_advisor_sidecar_behind_seconds_total[30m])) >= 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The watcher cannot keep up with the changes of objects.
          description: '{{ $labels.job }} in {{ $labels.namespace }} was behind for {{ $value | humanizeDuration }} within half an hour. The operator delay of that time is only estimated from metrics.'
          runbook: Set the chart's `watcher.resources.requests.cpu=1`, and no CPU limit below that. For an injected watcher, use `inject --cpu=1`.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaysidecarshortofcpu'
      - alert: KubeRaySidecarShortOfMemory
        expr: min by (cluster, namespace, job) (kuberay_advisor_sidecar_memory_share) < 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The watcher has reached its memory limit, and drops detail.
          description: '{{ $labels.job }} in {{ $labels.namespace }} keeps only {{ $value | humanizePercentage }} of the usual log lines and object changes. It still measures every request, but may be killed if the platform grows.'
          runbook: '`kuberay-advisor check` prints the values for the chart''s `watcher.memoryLimit` and `watcher.resources.limits.memory`, or for `inject --memory`.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaysidecarshortofmemory'
      - alert: KubeRaySidecarPartFails
        expr: sum by (cluster, namespace, job, component) (increase(kuberay_advisor_sidecar_component_failures_total[1h])) >= 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A component of the watcher fails repeatedly.
          description: '{{ $labels.component }} of {{ $labels.job }} in {{ $labels.namespace }} failed {{ $value | humanize }} times within an hour.'
          runbook: The watcher's log has the error; usually a permission is missing.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberaysidecarpartfails'
      - alert: KubeRayAdvisorNoticesWait
        expr: max by (cluster, namespace, job, receiver) (kuberay_advisor_oldest_pending_notice_seconds) >= 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The advisor cannot deliver its notices.
          description: A notice for {{ $labels.receiver }} has waited for {{ $value | humanizeDuration }}.
          runbook: The service's log has the receiver's answer. Notices are retried for a day, and then dropped.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisornoticeswait'
      - alert: KubeRayAdvisorNoticesDropped
        expr: sum by (cluster, namespace, job, receiver, reason) (increase(kuberay_advisor_notices_dropped_total[1h])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The advisor has dropped a notice.
          description: Within the last hour, a notice for {{ $labels.receiver }} was dropped as {{ $labels.reason }}.
          runbook: Check the receiver's URL and credentials; the service's log has its answer. The advisor's web page Incidents shows what happened meanwhile.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisornoticesdropped'
      - alert: KubeRayAdvisorStorageFails
        expr: min by (cluster, namespace, job) (kuberay_advisor_history_writable) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The advisor cannot write its history.
          description: '{{ $labels.job }} in {{ $labels.namespace }} stores nothing. State and notices go on from memory, and are lost with a restart.'
          runbook: Check whether its volume is full or read-only; the service's log has the error.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisorstoragefails'
  - name: kuberay-advisor.alerts.advice
    rules:
      - alert: KubeRayAdviceOpen
        expr: abs(max by (cluster, namespace, job, operator, setting) (kuberay_advisor_recommended_direction)) == 1
        for: 3d
        labels:
          severity: info
        annotations:
          summary: Advice has been open for three days.
          description: '{{ $labels.operator }}: the advisor has recommended changing {{ $labels.setting }} for three days.'
          runbook: The advisor's web page Advisory has the patch and its expected effect. Silence this alert if you decided against it.
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadviceopen'
      - alert: KubeRayAdvisorFinding
        expr: max by (cluster, namespace, job, operator, code) (kuberay_advisor_finding{code=~"contention|metrics-misread|queue-limiter-bound|queue-not-served|setting-not-applied",severity=~"critical|warning"}) == 1
        for: 30m
        keep_firing_for: 15m
        labels:
          severity: warning
        annotations:
          summary: The advisor has an ongoing finding that no single metric shows.
          description: '{{ $labels.operator }}: {{ $labels.code }}. The advisor''s standing recommendation says whether a setting should change, and to what: see the operator''s page, or the metric kuberay_advisor_recommended.'
          runbook: '`kuberay-advisor explain {{ $labels.code }}` says what it means, and the advisor''s web page Report has the evidence.'
          runbook_url: '@RUNBOOKS@/alerts.md#kuberayadvisorfinding'
