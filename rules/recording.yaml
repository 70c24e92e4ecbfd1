# Written by `make rules` from scripts/rules; change those.
groups:
  - name: kuberay-advisor.queue
    interval: 1m
    rules:
      - record: instance:kuberay_advisor_embedded_controller:info
        expr: group by (cluster, namespace, job, controller, instance) (max_over_time(controller_runtime_max_concurrent_reconciles{controller=~"advisor-.*"}[15m]))
      - record: controller:workqueue_depth:sum
        expr: sum by (cluster, namespace, job, controller) (workqueue_depth{job=~".*kuberay-operator.*"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:controller_runtime_workers:max
        expr: max by (cluster, namespace, job, controller) (controller_runtime_max_concurrent_reconciles{job=~".*kuberay-operator.*"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_backlog:sum
        expr: |-
          clamp_min(
            controller:workqueue_depth:sum
            - sum by (cluster, namespace, job, controller) (controller_runtime_active_workers{job=~".*kuberay-operator.*"} unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info),
            0
          )
      - record: controller:workqueue_busy_workers:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            + sum by (cluster, namespace, job, controller) (delta(workqueue_unfinished_work_seconds{job=~".*kuberay-operator.*"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) / 300,
            0
          )
      - record: controller:workqueue_utilisation:ratio5m
        expr: controller:workqueue_busy_workers:rate5m / (controller:controller_runtime_workers:max > 0)
      - record: controller:workqueue_headroom_workers:rate5m
        expr: clamp_min(controller:controller_runtime_workers:max - controller:workqueue_busy_workers:rate5m, 0)
      - record: controller:workqueue_handed_out:rate5m
        expr: sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~".*kuberay-operator.*"}[5m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_growth:rate10m
        expr: |-
          sum by (cluster, namespace, job, controller) (rate(workqueue_adds_total{job=~".*kuberay-operator.*"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          - sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~".*kuberay-operator.*"}[10m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~".*kuberay-operator.*"}[10m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
      - record: controller:workqueue_queue_duration_seconds:mean5m
        expr: |-
          sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(workqueue_queue_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((rate(workqueue_queue_duration_seconds_count{job=~".*kuberay-operator.*"}[5m]) or histogram_count(rate(workqueue_queue_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: controller:workqueue_work_duration_seconds:mean5m
        expr: |-
          sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) ((rate(workqueue_work_duration_seconds_count{job=~".*kuberay-operator.*"}[5m]) or histogram_count(rate(workqueue_work_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: controller:controller_runtime_reconcile_errors:ratio5m
        expr: |-
          sum by (cluster, namespace, job, controller) (rate(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
          / (sum by (cluster, namespace, job, controller) (rate(controller_runtime_reconcile_total{job=~".*kuberay-operator.*"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
  - name: kuberay-advisor.client
    interval: 1m
    rules:
      - record: operator:workqueue_busy_workers:rate5m
        expr: sum by (cluster, namespace, job) (controller:workqueue_busy_workers:rate5m)
      - record: operator:rest_client_requests:rate5m
        expr: sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*"}[5m]))
      - record: operator:rest_client_writes:rate5m
        expr: sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*",method=~"POST|PUT|PATCH|DELETE"}[5m]))
      - record: operator:rest_client_limiter_share:ratio5m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*"}[5m])))
          / (operator:workqueue_busy_workers:rate5m > 0)
      - record: operator:rest_client_limited:ratio5m
        expr: |-
          clamp_min(
            1 - sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_bucket{job=~".*kuberay-operator.*",le="0.005"}[5m]) or ignoring (le) histogram_fraction(-Inf, 0.005, rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*"}[5m])) * (histogram_count(rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*"}[5m])) > 0))
            / (sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_count{job=~".*kuberay-operator.*"}[5m]) or histogram_count(rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*"}[5m]))) > 0),
            0
          )
      - record: operator:rest_client_api_seconds:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*"}[5m])))
            - (
              sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*"}[5m])))
              or 0 * sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*"}[5m])))
            ),
            0
          )
      - record: operator:rest_client_api_share:ratio5m
        expr: operator:rest_client_api_seconds:rate5m / (operator:workqueue_busy_workers:rate5m > 0)
      - record: operator:rest_client_write_seconds:mean5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
            - (
              sum by (cluster, namespace, job) (rate(rest_client_rate_limiter_duration_seconds_sum{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_rate_limiter_duration_seconds{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
              or 0 * sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m])))
            ),
            0
          )
          / (sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_count{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m]) or histogram_count(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*",verb=~"POST|PUT|PATCH|DELETE"}[5m]))) > 0)
      - record: operator:rest_client_conflicts:ratio15m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*",code="409",method=~"PUT|PATCH"}[15m]))
          / (sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*",method=~"PUT|PATCH"}[15m])) > 0)
      - record: operator:rest_client_too_many_requests:ratio5m
        expr: |-
          sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*",code="429"}[5m]))
          / (operator:rest_client_requests:rate5m > 0)
      - record: operator:controller_runtime_reconcile_failures:ratio15m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            - (
              sum by (cluster, namespace, job) (rate(rest_client_requests_total{job=~".*kuberay-operator.*",code="409",method=~"PUT|PATCH"}[15m]))
              or 0 * sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            ),
            0
          )
          / (sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0)
      - record: operator:process_cpu_seconds:rate5m
        expr: sum by (cluster, namespace, job) (rate(process_cpu_seconds_total{job=~".*kuberay-operator.*"}[5m]))
      - record: operator:external_callers_busy_workers:rate5m
        expr: |-
          clamp_min(
            sum by (cluster, namespace, job) ((rate(workqueue_work_duration_seconds_sum{job=~".*kuberay-operator.*",controller=~"rayjob|rayservice"}[5m]) or histogram_sum(rate(workqueue_work_duration_seconds{job=~".*kuberay-operator.*",controller=~"rayjob|rayservice"}[5m]))) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            + sum by (cluster, namespace, job) (delta(workqueue_unfinished_work_seconds{job=~".*kuberay-operator.*",controller=~"rayjob|rayservice"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) / 300,
            0
          )
      - record: operator:explained_seconds:rate5m
        expr: |-
          (
            sum by (cluster, namespace, job) (rate(rest_client_request_duration_seconds_sum{job=~".*kuberay-operator.*"}[5m]) or histogram_sum(rate(rest_client_request_duration_seconds{job=~".*kuberay-operator.*"}[5m])))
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
    interval: 1m
    rules:
      - record: container:kuberay_operator_cpu_throttled:ratio5m
        expr: |-
          sum by (cluster, namespace, pod, container) (rate(container_cpu_cfs_throttled_periods_total{container="kuberay-operator"}[5m]))
          / (sum by (cluster, namespace, pod, container) (rate(container_cpu_cfs_periods_total{container="kuberay-operator"}[5m])) > 0)
      - record: container:kuberay_operator_cpu_used:ratio5m
        expr: |-
          max by (cluster, namespace, pod, container) (rate(container_cpu_usage_seconds_total{container="kuberay-operator"}[5m]))
          / (max by (cluster, namespace, pod, container) (kube_pod_container_resource_limits{container="kuberay-operator",resource="cpu"}) > 0)
      - record: container:kuberay_operator_memory_used:ratio
        expr: |-
          max by (cluster, namespace, pod, container) (container_memory_working_set_bytes{container="kuberay-operator"})
          / (max by (cluster, namespace, pod, container) (kube_pod_container_resource_limits{container="kuberay-operator",resource="memory"}) > 0)
  - name: kuberay-advisor.former-names
    interval: 1m
    rules:
      - record: container:cpu_throttled:ratio5m
        expr: container:kuberay_operator_cpu_throttled:ratio5m
      - record: container:cpu_used:ratio5m
        expr: container:kuberay_operator_cpu_used:ratio5m
      - record: container:memory_used:ratio
        expr: container:kuberay_operator_memory_used:ratio
