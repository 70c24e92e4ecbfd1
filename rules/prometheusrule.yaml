# Written by `make rules` from scripts/rules; change those.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kuberay-advisor
  labels:
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
spec:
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
            sum by (cluster, namespace, pod, container) (rate(container_cpu_usage_seconds_total{container="kuberay-operator"}[5m]))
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
    - name: kuberay-advisor.alerts.queue
      interval: 1m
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
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~".*kuberay-operator.*",code="429"}[10m])) >= 5
            )
            unless on (cluster, namespace, job) (
            operator:controller_runtime_reconcile_failures:ratio15m >= 0.2
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
            )
            unless on (cluster, namespace) (
            container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
            and container:kuberay_operator_cpu_used:ratio5m >= 0.8
            )
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: All workers are busy and keys wait.
            description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: at least {{ $value | humanize }} keys wait for a worker, and no other bottleneck was found. Raise --reconcile-concurrency, with the QPS and CPU that it needs.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayBacklogGrowing
          expr: |-
            controller:workqueue_backlog:sum / (controller:workqueue_handed_out:rate5m > 0)
            >= 5
            and controller:workqueue_growth:rate10m >= 0.05 * controller:workqueue_handed_out:rate5m
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Keys arrive faster than they are reconciled.
            description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: a new key waits about {{ $value | humanizeDuration }}, and the queue grows. See the other alerts, or the operator''s page in the advisor, for what keeps the workers busy.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayQueueStuck
          expr: controller:workqueue_depth:sum >= 1 and controller:workqueue_handed_out:rate5m == 0
          for: 15m
          labels:
            severity: critical
          annotations:
            summary: Keys are ready, but no worker takes them.
            description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} keys are ready and no worker has taken one for 15 minutes. Workers hang in calls without a timeout, or one key occupies all of them. First save the operator''s log, which names the last objects; then delete its Pod, so that it starts again.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOneReconcileTakesLong
          expr: |-
            max by (cluster, namespace, job, controller) (max_over_time(workqueue_longest_running_processor_seconds{job=~".*kuberay-operator.*"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            >= 5
            and controller:workqueue_busy_workers:rate5m >= 0.5
            and controller:workqueue_busy_workers:rate5m <= 1.5
            and sum by (cluster, namespace, job, controller) (max_over_time(workqueue_depth{job=~".*kuberay-operator.*"}[5m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Single reconciles are slow, and only one worker is busy.
            description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: a reconcile took {{ $value | humanizeDuration }} while one worker was busy. More workers do not help, since one key takes the time. The advisor''s sidecar names the key.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayLowPriorityStarved
          expr: |-
            sum by (cluster, namespace, job, controller) (min_over_time(workqueue_depth{job=~".*kuberay-operator.*",priority=~"-.+"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            >= 1
            and sum by (cluster, namespace, job, controller) (avg_over_time(workqueue_depth{job=~".*kuberay-operator.*",priority="0"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info)
            >= 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Keys of low priority are never reconciled.
            description: '{{ $labels.controller }} of {{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} keys of low priority stay ready, because keys of priority 0 keep arriving. The wait histogram counts them only after they leave the queue.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.client
      interval: 1m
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
          labels:
            severity: warning
          annotations:
            summary: Workers wait for the operator's own rate limiter.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of busy worker time is spent waiting for --qps and --burst. Raise these, not the number of workers.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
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
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
            )
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Writes are slow, because of the client's rate limiter or the API server.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: a write takes {{ $value | humanizeDuration }} of worker time. This KubeRay release exposes neither request times nor limiter waits. Compare the rate of created Pods with --qps, or look for throttling lines in the log, before you change a setting.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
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
          labels:
            severity: warning
          annotations:
            summary: The API server is slow, and workers wait for it.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: a write takes {{ $value | humanizeDuration }} at the API server, without limiter wait. Check the API server, its webhooks and etcd. Do not raise workers or QPS.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayAPIServerOverloaded
          expr: |-
            operator:rest_client_too_many_requests:ratio5m >= 0.05
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~".*kuberay-operator.*",code="429"}[10m])) >= 5
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The API server rejects the operator's requests with status 429.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of the responses have status 429, and workers wait before they retry. Check API Priority and Fairness. Do not raise workers or QPS.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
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
          labels:
            severity: warning
          annotations:
            summary: Workers wait for slow Ray dashboards.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanize }} workers are busy with neither requests nor CPU work. They wait for Ray dashboards, which no metric shows. Find the Ray heads that respond slowly.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayReconcilesFail
          expr: |-
            operator:controller_runtime_reconcile_failures:ratio15m >= 0.2
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Reconciles fail and are retried.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of the reconciles fail, not counting conflicts. No gauge counts keys that wait for a retry. Look for the most frequent error in the log: a quota, a webhook, a missing permission.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayErrorStorm
          expr: |-
            operator:controller_runtime_reconcile_failures:ratio15m >= 0.5
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
            unless on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(controller_runtime_reconcile_total{job=~".*kuberay-operator.*",result!="error"}[10m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) > 0
          for: 10m
          labels:
            severity: critical
          annotations:
            summary: Every reconcile fails.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: for ten minutes no reconcile has succeeded. First find the most frequent error in the log, and fix its cause: a permission, a webhook, the API server.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayWriteConflicts
          expr: |-
            operator:rest_client_conflicts:ratio15m >= 0.1
            and on (cluster, namespace, job) sum by (cluster, namespace, job) (increase(rest_client_requests_total{job=~".*kuberay-operator.*",code="409",method=~"PUT|PATCH"}[15m])) >= 5
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Updates fail because the object has changed.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value | humanizePercentage }} of its updates conflict, and their reconciles run again. Either the operator reads its own stale cache, or another client writes; the advisor''s sidecar names it.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayClustersNotProvisioned
          expr: |-
            count by (cluster, job) (
              kuberay_cluster_condition_provisioned{job=~".*kuberay-operator.*",condition="false",name!=""}
              and kuberay_cluster_condition_provisioned{job=~".*kuberay-operator.*",condition="false",name!=""} offset 15m
            )
            and on (cluster, job) max by (cluster, job) (operator:workqueue_busy_workers:rate5m) < 0.5
            unless on (cluster, job) sum by (cluster, job) (increase(controller_runtime_reconcile_errors_total{job=~".*kuberay-operator.*"}[15m]) unless on (cluster, controller) instance:kuberay_advisor_embedded_controller:info) >= 5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: RayClusters are not ready although the operator is idle.
            description: '{{ $labels.job }}: {{ $value }} RayClusters have not become ready within 15 minutes, and the operator is idle without errors. Their Pods wait for nodes, images or quota, or do not exist.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.process
      interval: 1m
      rules:
        - alert: KubeRayOperatorCPUThrottled
          expr: |-
            container:kuberay_operator_cpu_throttled:ratio5m >= 0.25
            and container:kuberay_operator_cpu_used:ratio5m >= 0.8
            and on (cluster, namespace) operator:workqueue_busy_workers:rate5m >= 0.5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The CPU limit throttles the operator.
            description: '{{ $labels.pod }} in {{ $labels.namespace }}: throttled in {{ $value | humanizePercentage }} of the CPU periods while it uses its whole limit. This makes all reconciles and requests slow. Raise or remove the CPU limit first.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorMemoryNearLimit
          expr: container:kuberay_operator_memory_used:ratio >= 0.9
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The operator is close to its memory limit.
            description: '{{ $labels.pod }} in {{ $labels.namespace }}: its working set is {{ $value | humanizePercentage }} of the memory limit. If it is killed, it lists and reconciles all objects again. Raise the limit.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorOOMKilled
          expr: |-
            sum by (cluster, namespace, pod, container) (increase(kube_pod_container_status_restarts_total{container="kuberay-operator"}[1h])) > 0
            and on (cluster, namespace, pod, container) max by (cluster, namespace, pod, container) (kube_pod_container_status_last_terminated_reason{container="kuberay-operator",reason="OOMKilled"}) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The operator was killed because of its memory limit.
            description: '{{ $labels.pod }} in {{ $labels.namespace }}: restarted {{ $value | humanize }} times within an hour, the last time because it exceeded its memory limit. First raise the limit: the next start needs as much.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorRestarted
          expr: sum by (cluster, namespace, job) (changes(process_start_time_seconds{job=~".*kuberay-operator.*"}[15m])) > 0
          for: 1m
          labels:
            severity: info
          annotations:
            summary: The operator restarted.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: its process started within the last 15 minutes. It then reconciles each object once, from KubeRay 1.7 on at low priority, so a long but shrinking queue is normal.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorRestartsOften
          expr: sum by (cluster, namespace, job) (changes(process_start_time_seconds{job=~".*kuberay-operator.*"}[1h])) >= 3
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: The operator restarts repeatedly.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: started {{ $value }} times within an hour. Possible causes are a slow /metrics (its probes have a timeout of 1 s), a lost lease, and the memory limit.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.leader
      interval: 1m
      rules:
        - alert: KubeRayOperatorDown
          expr: |-
            max by (cluster, namespace, job) (up{job=~".*kuberay-operator.*"}) == 0
            or (
            group by (cluster, namespace, job) (present_over_time(up{job=~".*kuberay-operator.*"}[6h]))
            unless group by (cluster, namespace, job) (up{job=~".*kuberay-operator.*"})
            unless on (cluster, namespace) group by (cluster, namespace) (up{job=~".*kuberay-operator.*"})
            )
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The operator is down or not responding.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: for five minutes no replica has answered a scrape, or there is none. RayClusters keep running, but nothing is created, scaled or repaired. First look at its Pods: `kubectl --namespace {{ $labels.namespace }} get deployments,pods`, then at the events and the log of the one that should run.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorAbsent
          expr: |-
            group by (cluster, namespace, job) (present_over_time(up{job=~".*kuberay-operator.*"}[6h]))
            unless group by (cluster, namespace, job) (up{job=~".*kuberay-operator.*"})
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: An operator is no longer scraped.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: it was a target within the last six hours but has disappeared. It was removed, or no ServiceMonitor selects it. Without its metrics no other alert can fire.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayNoOperatorScraped
          expr: absent(present_over_time(up{job=~".*kuberay-operator.*"}[6h]))
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: No KubeRay operator is scraped.
            description: No target has a job that matches KubeRay operators. Install a ServiceMonitor, or set the job in the rules. Until then no other alert can fire.
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayOperatorMetricsMissing
          expr: |-
            max by (cluster, namespace, job) (leader_election_master_status{job=~".*kuberay-operator.*"}) == 1
            unless on (cluster, namespace, job) controller:controller_runtime_workers:max
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The leading operator has no controller metrics.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: it leads, but controller_runtime_max_concurrent_reconciles is missing. Relabelling drops it, or its controllers have not started. Alerts on its queue cannot fire.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayNoLeader
          expr: max by (cluster, namespace, job) (leader_election_master_status{job=~".*kuberay-operator.*"}) == 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: No scraped replica of the operator is the leader.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: all scraped replicas are standbys. Nothing is reconciled, or the leader is not scraped. First see who holds the lease: `kubectl --namespace {{ $labels.namespace }} get leases`. If that Pod is gone or hangs, delete it.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayLeaderFlapping
          expr: sum by (cluster, namespace, job) (changes(leader_election_master_status{job=~".*kuberay-operator.*"}[1h])) >= 4
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: The leader changes repeatedly.
            description: '{{ $labels.job }} in {{ $labels.namespace }}: {{ $value }} changes within an hour. Each lost lease restarts the process, which lists all objects again. The API server is slow or not reachable, or the operator lacks CPU to renew its lease.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.keys
      interval: 1m
      rules:
        - alert: KubeRayHotKey
          expr: max by (cluster, namespace, job, controller, object_namespace, object_name, writer) (kuberay_advisor_hot_key) == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: One object keeps a worker of the operator busy.
            description: '{{ $labels.controller }}: {{ $labels.object_namespace }}/{{ $labels.object_name }} keeps a worker busy{{ if $labels.writer }}; most writes to it come from {{ $labels.writer }}{{ end }}. More workers do not help. Find out why it is reconciled so often or takes so long.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayLowPriorityWaits
          expr: max by (cluster, namespace, job, controller, priority) (kuberay_advisor_oldest_ready_age_seconds{priority=~"-.+"}) >= 300
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A key of low priority has waited for more than a resync period.
            description: '{{ $labels.controller }}: the oldest key of priority {{ $labels.priority }} has been ready for {{ $value | humanizeDuration }}. The operator''s own metrics show its wait only after it leaves the queue.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayExpectationBlocked
          expr: sum by (cluster, namespace, job, controller, reason) (kuberay_advisor_expectation_blocked_keys) >= 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: RayClusters are not scaled, because the operator waits for Pods.
            description: '{{ $labels.controller }}: {{ $value }} RayClusters are skipped ({{ $labels.reason }}) while the operator looks idle and healthy. Find Pods that stay Terminating or were never created.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayObjectsBlocked
          expr: max by (cluster, namespace, job, kind, reason) (kuberay_advisor_blocked_objects{reason!="queued"}) >= 1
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
              {{- else if eq $labels.reason "webhook-unreachable" }}The API server's call to an admission webhook fails. Bring the webhook's server back, or delete its configuration if it was uninstalled.
              {{- else if eq $labels.reason "invalid-spec" }}The spec is invalid. Correct the field that the message names.
              {{- else if eq $labels.reason "dashboard-unreachable" }}The operator cannot reach Ray's dashboard. Check that the dashboard runs, and that network policies let the operator reach its port (usually 8265).
              {{- else if eq $labels.reason "dashboard-rejects" }}Ray's dashboard answers with an error. Correct what the answer names. A 404 for Serve means that the image lacks ray[serve], or that its Ray does not fit this KubeRay.
              {{- else if eq $labels.reason "serve-deploy-failed" }}A Serve application fails to deploy. Correct the application's code, import path or runtime environment as the message says.
              {{- else if eq $labels.reason "unschedulable" }}No node fits a Pod. Add nodes that fit, or wait if their pool is only full; otherwise change the requests, node selector or tolerations in the Pod template.
              {{- else if eq $labels.reason "finalizer-stays" }}A finalizer delays the deletion. Find out why the finalizer's controller does not finish; remove the finalizer by hand only if its clean-up is not needed.
              {{- else if eq $labels.reason "cluster-not-ready" }}Not ready, and what was read does not say why. Look at the Pods of its RayCluster and at their Events.
              {{- else if eq $labels.reason "image-pull-failed" }}An image cannot be pulled. Correct the image; if it is right, add an imagePullSecret or let the node reach the registry.
              {{- else if eq $labels.reason "container-config" }}A container cannot be started as it is configured. Create the Secret, ConfigMap or service account that the message names, or correct the Pod template.
              {{- else if eq $labels.reason "volume-failed" }}A volume is missing or cannot be mounted. Create the claim, Secret or ConfigMap that the message names, or check the volume's storage driver.
              {{- else if eq $labels.reason "sandbox-failed" }}The node cannot set up a Pod's network or sandbox. Check the node's network plugin, its free addresses and its container runtime.
              {{- else if eq $labels.reason "container-crashes" }}A container exits. Read the end of the container's log: it usually says why.
              {{- else if eq $labels.reason "container-oom-killed" }}A container is killed for exceeding its memory limit. Raise the container's memory limit.
              {{- else if eq $labels.reason "probe-fails" }}A container runs, but its probe fails. Read the container's log: it shows whether the program is still starting, or hangs.
              {{- else if eq $labels.reason "waits-for-head" }}Worker Pods cannot reach the head. Check DNS, and that network policies let the workers reach the head's port 6379.
              {{- else if eq $labels.reason "evicted" }}A Pod was evicted from its node. Find out from the Pod's and the node's Events who evicted it, and why.
              {{- else if eq $labels.reason "ray-error" }}Ray or its job logs an error. Correct what this error names; the lines before it in the log show where it arose.
              {{- else if eq $labels.reason "demand-unmet" }}Ray's tasks, actors or placement groups wait for resources. One Pod must offer all that a task or bundle asks for. Add such a worker group or raise its maxReplicas, check that enableInTreeAutoscaling is true, or ask for less.
              {{- else if eq $labels.reason "autoscaler-waits" }}Ray's autoscaler waits for a change of its workers. The RayCluster's Events and the operator's log say whether the operator was refused, or is behind or down.
              {{- else if eq $labels.reason "autoscaler-fails" }}Ray's autoscaler fails, so it neither adds nor removes workers. Correct what the error names, or restart the autoscaler's container.
              {{- else if eq $labels.reason "other" }}An error of no known kind is reported. The message was not understood, so no fix is known; the command shows what else is stated.
              {{- end }}
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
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
            description: 'Ray objects held up in {{ $labels.namespace }}: {{ $value }}; reason: {{ $labels.reason }}; owner: {{ $labels.owner }}. `kubectl kuberay-advisor why --namespace {{ $labels.namespace }}` shows each with its message and its fix.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRaySpecNotHandled
          expr: max by (cluster, namespace, job, controller) (kuberay_advisor_generation_lag_seconds) >= 600
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A changed spec has not been reconciled.
            description: '{{ $labels.controller }}: the oldest changed spec has waited for {{ $value | humanizeDuration }}, twice the operator''s longest interval between reconciles.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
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
            description: 'New RayClusters waited {{ $value | humanizeDuration }} for the operator in {{ $labels.namespace }}: its queue, the creation of Pods and the last status write. The advisor''s report names the cause.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.advisor
      interval: 1m
      rules:
        - alert: KubeRayAdvisorDown
          expr: max by (cluster, namespace, job) (up{job=~".*kuberay-advisor.*"}) == 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: All scrapes of the advisor fail.
            description: '{{ $labels.job }} in {{ $labels.namespace }} is down. The operator is not affected.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayAdvisorAnalysisFails
          expr: max by (cluster, namespace, job, operator, source) (kuberay_advisor_analysis_failures_in_a_row) >= 3
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The advisor cannot analyse an operator.
            description: '{{ $labels.operator }}: the last {{ $value }} analyses from {{ $labels.source }} failed. The operator''s page and the service''s log have the error. The last report stays available.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayAdvisorScrapeFails
          expr: max by (cluster, namespace, job, operator, url) (kuberay_advisor_scrape_failures_in_a_row) >= 3
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The advisor gets no data from an operator.
            description: '{{ $labels.operator }}: the last {{ $value }} scrapes of {{ $labels.url }} failed. The operator''s current state is unknown. Its page and the service''s log have the error.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayAdvisorReportOld
          expr: time() - max by (cluster, namespace, job, operator) (kuberay_advisor_analysis_last_success_timestamp_seconds) >= 7200
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: The advisor's last report on an operator is old.
            description: '{{ $labels.operator }}: the last analysis was {{ $value | humanizeDuration }} ago. Its page and metrics show the state at that time.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRaySidecarBehind
          expr: max by (cluster, namespace, job) (kuberay_advisor_sidecar_log_lag_seconds) >= 60
          for: 15m
          labels:
            severity: info
          annotations:
            summary: The sidecar is falling behind the operator's log.
            description: '{{ $labels.job }} in {{ $labels.namespace }} is {{ $value | humanizeDuration }} behind, because its CPU budget is too small for this log. Its metrics about keys are delayed but complete.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRaySidecarPartFails
          expr: sum by (cluster, namespace, job, component) (increase(kuberay_advisor_sidecar_component_failures_total[1h])) >= 3
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A component of the sidecar fails repeatedly.
            description: '{{ $labels.component }} of {{ $labels.job }} in {{ $labels.namespace }} failed {{ $value | humanize }} times within an hour. The sidecar''s log has the error; usually a permission is missing.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
    - name: kuberay-advisor.alerts.advice
      interval: 1m
      rules:
        - alert: KubeRayAdviceOpen
          expr: abs(max by (cluster, namespace, job, operator, setting) (kuberay_advisor_recommended_direction)) == 1
          for: 3d
          labels:
            severity: info
          annotations:
            summary: Advice has been open for three days.
            description: '{{ $labels.operator }}: the advisor has recommended changing {{ $labels.setting }} for three days. The operator''s page has the patch and its expected effect. Silence this alert if you decided against it.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
        - alert: KubeRayAdvisorFinding
          expr: max by (cluster, namespace, job, operator, code) (kuberay_advisor_finding{code=~"contention|metrics-misread|queue-limiter-bound|queue-not-served|setting-not-applied",severity=~"critical|warning"}) == 1
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: The advisor has an ongoing finding that no single metric shows.
            description: '{{ $labels.operator }}: {{ $labels.code }}. `kuberay-advisor explain {{ $labels.code }}` and the operator''s page say what it means and what to do.'
            runbook_url: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html
