- name: keys
  dashboard:
    title: KubeRay / Objects
    time: {from: now-1h, to: now}
    refresh: 1m
    templates: [variables, sidecar-variable, operator-variable, address-variable]
    rows:
      - row:
          title: Objects that occupy the workers
          panels:
            - note:
                title: How to read this
                description: Where the figures by object come from.
                height: 3
                content: >-
                  Only one worker of a controller can reconcile an object at a time. The operator has
                  no metrics by object, so the watcher derives these from its log. It tracks the top objects and sums the rest
                  as other. At info level times are lower bounds.
            - table-panel:
                title: Objects that are hot now
                span: 8
                height: 7
                description: >-
                  Objects that keep a worker busy, and the field manager that writes to them most. The writer is known
                  only if the watcher watches objects.
                worry: The table has any row. If the object is under Loops, look there. If the row names a writer, find out why that writes so often.
                finding: hot-key
                unit: none
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                sort: Object
                columns: {namespace: Operator in, controller: Controller, object_namespace: Namespace, object_name: Object, writer: Written by, Value: Hot}
                targets:
                  - prometheus-target:
                      expr: max by (namespace, controller, object_namespace, object_name, writer) (kuberay_advisor_hot_key{{{side}}} == 1)
                      format: table
                      instant: true
            - stat-panel:
                title: Hot objects
                span: 4
                height: 7
                description: Number of objects that each keep a worker busy now, up to ten.
                worry: It is above 0 for minutes.
                finding: hot-key
                unit: none
                warn: 1
                no_data: '{needs_sidecar}'
                no_data_short: '{needs_sidecar_short}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum(kuberay_advisor_hot_key{{{side}}})
                        or 0 * max(kuberay_advisor_active_workers{{{side}}})
                      legendFormat: hot
            - table-panel:
                title: Loops
                span: 12
                height: 5
                description: >-
                  Objects for which the operator repeats one step without progress, what drives that, and the share of the
                  operator's busy time and API requests that it takes.
                worry: The table has any row. `kuberay-advisor why` has the fix for the object's team; more workers do not help.
                finding: hot-key
                unit: percentunit
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                sort: Rate
                columns:
                  cluster: null
                  namespace: Operator in
                  controller: Controller
                  object_namespace: Namespace
                  object_name: Object
                  step: Step
                  driver: Driven by
                  'Value #A': Rate
                  'Value #B': Busy time
                  'Value #C': API requests
                overrides:
                  Rate: {unit: ops}
                targets:
                  - prometheus-target:
                      expr: max by (cluster, namespace, controller, object_namespace, object_name, step, driver) (kuberay_advisor_loop_steps_per_second{{{side}}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: >-
                        group by (cluster, namespace, controller, object_namespace, object_name, step, driver) (kuberay_advisor_loop_steps_per_second{{{side}}})
                        * on (cluster, namespace, controller, object_namespace, object_name) group_left ()
                        sum by (cluster, namespace, controller, object_namespace, object_name) (rate(kuberay_advisor_key_busy_seconds_total{{{side}}}[$__rate_interval]))
                        / on (cluster, namespace) group_left ()
                        (sum by (cluster, namespace) (rate(kuberay_advisor_key_busy_seconds_total{{{watch}}}[$__rate_interval])) > 0)
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: >-
                        clamp_max(max by (cluster, namespace, controller, object_namespace, object_name, step, driver) (kuberay_advisor_loop_api_requests_per_second{{{side}}})
                        / on (cluster, namespace) group_left ()
                        (sum by (cluster, namespace) (rate(rest_client_requests_total{{{op}}}[$__rate_interval])) > 0), 1)
                      format: table
                      instant: true
            - timeseries:
                title: Workers occupied by each object
                description: >-
                  Workers occupied by each top object, and by all other objects together. One object can occupy at most one
                  worker.
                worry: One object is near 1 for minutes, or takes more than {hot_key_share:.0%} of the busy time.
                finding: hot-key
                unit: none
                min: 0
                warn: 1
                stack: true
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                targets:
                  - prometheus-target:
                      expr: >-
                        topk(10, sum by ({byc}, object_namespace, object_name)
                        (rate(kuberay_advisor_key_busy_seconds_total{{{side}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{controller}}}} {{{{object_namespace}}}}/{{{{object_name}}}}'
            - timeseries:
                title: Share of the workers by namespace
                description: >-
                  Share of the controller's workers used by each namespace. It shows which team uses a shared operator
                  most.
                worry: One namespace has most of the workers while others wait.
                finding: workers-saturated
                unit: percentunit
                min: 0
                stack: true
                warn: '{target_utilisation}'
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_namespace}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (cluster, namespace, controller, object_namespace) (rate(kuberay_advisor_key_busy_seconds_total{{{side}}}[$__rate_interval]))
                        / on (cluster, namespace, controller) group_left ()
                        (max by (cluster, namespace, controller) (controller_runtime_max_concurrent_reconciles{{{ctl}}}) > 0)
                      legendFormat: '{{{{controller}}}} {{{{object_namespace}}}}'
            - timeseries:
                title: Reconciles of each object
                description: Reconciles per second of the objects that are reconciled most often.
                worry: >-
                  One object is above {hot_key_per_second:g} per second, which no timer of KubeRay explains; above
                  {hot_key_loop_per_second:g} it is a loop or a busy writer.
                finding: hot-key
                unit: ops
                min: 0
                warn: '{hot_key_per_second}'
                critical: '{hot_key_loop_per_second}'
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                targets:
                  - prometheus-target:
                      expr: >-
                        topk(10, sum by ({byc}, object_namespace, object_name)
                        (rate(kuberay_advisor_key_reconciles_total{{{side}, object_name!="other"}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{controller}}}} {{{{object_namespace}}}}/{{{{object_name}}}}'
            - timeseries:
                title: Errors and conflicts of each object
                description: >-
                  Failed reconciles per second of the objects that fail most, and those of them that failed with a write
                  conflict.
                worry: One object fails repeatedly. Its retry delay doubles, so the rate is low but never zero.
                finding: error-retries
                unit: ops
                min: 0
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                targets:
                  - prometheus-target:
                      expr: >-
                        topk(10, sum by ({byc}, object_namespace, object_name)
                        (rate(kuberay_advisor_key_errors_total{{{side}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{controller}}}} {{{{object_namespace}}}}/{{{{object_name}}}} errors'
                  - prometheus-target:
                      expr: >-
                        topk(10, sum by ({byc}, object_namespace, object_name)
                        (rate(kuberay_advisor_key_conflicts_total{{{side}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{controller}}}} {{{{object_namespace}}}}/{{{{object_name}}}} conflicts'
            - table-panel:
                title: Busiest objects in the time shown
                span: 8
                description: The heaviest objects over the time range of the dashboard, with busy time, reconciles, errors and conflicts.
                worry: The first object uses many times as much as the second.
                finding: hot-key
                unit: none
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: object_name}
                sort: Busy time
                columns:
                  controller: Controller
                  object_namespace: Namespace
                  object_name: Object
                  'Value #A': Busy time
                  'Value #B': Reconciles
                  'Value #C': Errors
                  'Value #D': Conflicts
                overrides:
                  Busy time: {unit: s}
                  Reconciles: {decimals: 0}
                  Errors: {decimals: 0}
                  Conflicts: {decimals: 0}
                targets:
                  - prometheus-target:
                      expr: topk(20, sum by (controller, object_namespace, object_name) (increase(kuberay_advisor_key_busy_seconds_total{{{side}}}[$__range])))
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: topk(20, sum by (controller, object_namespace, object_name) (increase(kuberay_advisor_key_reconciles_total{{{side}}}[$__range])))
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: topk(20, sum by (controller, object_namespace, object_name) (increase(kuberay_advisor_key_errors_total{{{side}}}[$__range])))
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: topk(20, sum by (controller, object_namespace, object_name) (increase(kuberay_advisor_key_conflicts_total{{{side}}}[$__range])))
                      format: table
                      instant: true
            - stat-panel:
                title: Reconcile time of unknown objects
                span: 4
                description: >-
                  Reconcile time since the watcher started that the operator's metrics show but its log does not; it can
                  belong to any object. Also an upper bound of one object's part of the series other.
                worry: >-
                  It is as large as the busy time of the top object. Log level 5 gives exact times, but can crash KubeRay
                  1.7 and 1.8.
                finding: insufficient-data
                unit: s
                no_data: '{needs_sidecar}'
                no_data_short: '{needs_sidecar_short}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}) (kuberay_advisor_unattributed_reconcile_seconds{{{side}}})
                      legendFormat: '{{{{controller}}}} not in the log'
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_key_busy_error_seconds{{{side}}})
                      legendFormat: '{{{{controller}}}} one object of other'
      - row:
          title: Time until ready, and objects that are stuck
          panels:
            - timeseries:
                title: Time until ready, for each Pod
                description: >-
                  Mean time from creation or scale-up to ready, for objects that became ready in the last ten minutes. It
                  is divided by the number of Pods, so that small and large clusters are comparable.
                worry: It rises while Pods start as fast as before. It includes scheduling and image pulls.
                finding: bottleneck-elsewhere
                unit: s
                min: 0
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_waiting_requests{{{watch}}}', as: controller}
                targets:
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_ready_seconds_per_pod{{{side}}})
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}}'
            - timeseries:
                title: Time until RayClusters were provisioned
                description: >-
                  Mean, 0.9 quantile and maximum of the time from creation until all Pods were first ready. It covers
                  every existing RayCluster that has been ready, however old.
                worry: The longest grows with each new cluster.
                finding: bottleneck-elsewhere
                unit: s
                min: 0
                no_data: No RayCluster was provisioned, or KubeRay is older than 1.4 or runs without --enable-metrics.
                targets:
                  - prometheus-target:
                      expr: avg by (cluster, job) (kuberay_cluster_provisioned_duration_seconds{{{objects}}})
                      legendFormat: mean
                  - prometheus-target:
                      expr: quantile by (cluster, job) (0.9, kuberay_cluster_provisioned_duration_seconds{{{objects}}})
                      legendFormat: 0.9 quantile
                  - prometheus-target:
                      expr: max by (cluster, job) (kuberay_cluster_provisioned_duration_seconds{{{objects}}})
                      legendFormat: longest
            - timeseries:
                title: Start of RayClusters by phase
                description: >-
                  What new RayClusters waited for until they were ready, as a mean over those that became ready. The
                  operator's own part: operator_queue, pod_creation and status_write.
                worry: The operator's own part is above a few seconds; otherwise the largest phase says where to look.
                finding: bottleneck-elsewhere
                unit: s
                min: 0
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_waiting_requests{{{watch}}}', as: phase}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}, phase) (rate(kuberay_advisor_cluster_start_seconds_sum{{{watch}}}[$__rate_interval]))
                        / on ({by}) group_left () (max by ({by}) (sum by ({by}, phase)
                        (rate(kuberay_advisor_cluster_start_seconds_count{{{watch}}}[$__rate_interval]))) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{phase}}}}'
            - timeseries:
                title: Blocked objects by reason
                description: >-
                  RayClusters, RayJobs and RayServices that are held up, by the reason that Kubernetes or the operator's
                  log states. The kind Operator is the operator itself.
                worry: A reason other than queued lasts. The advisor's report has the objects, the message and the fix.
                page: objects
                unit: none
                min: 0
                warn: 1
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_waiting_requests{{{watch}}}', as: reason}
                targets:
                  - prometheus-target:
                      expr: max by ({by}, kind, reason) (kuberay_advisor_blocked_objects{{{watch}}})
                      legendFormat: '{{{{namespace}}}} {{{{kind}}}} {{{{reason}}}}'
            - timeseries:
                title: RayClusters waiting for a Pod to appear or go
                description: >-
                  RayClusters that KubeRay does not scale, because a created Pod has not appeared or a deleted one is
                  still there. KubeRay checks again within five minutes, and its own metrics do not show this.
                worry: It is above 0. stuck_terminating never ends by itself; check the Pod's finalizers and node.
                finding: cache-lag
                unit: none
                min: 0
                warn: 1
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}, reason) (kuberay_advisor_expectation_blocked_keys{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} {{{{reason}}}}'
            - timeseries:
                title: Age of the oldest change not yet handled
                description: >-
                  Age of the oldest unhandled spec change. On a saturated operator it is about the queue wait. A
                  RayCluster that another controller manages lags forever.
                worry: It is above {wait_target_seconds:g} s while the queue is short.
                finding: cache-lag
                unit: s
                min: 0
                warn: '{wait_target_seconds}'
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_generation_lag_seconds{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}}'
