- name: operator-overview
  dashboard:
    title: KubeRay / Operator overview
    time: {from: now-3h, to: now}
    refresh: 1m
    templates: [variables, sidecar-variable, operator-variable, address-variable]
    rows:
      - row:
          title: Objective and recommendation
          panels:
            - stat-panel:
                title: State
                height: 4
                description: The platform's state now, as in the service. What the workloads' teams must fix does not count.
                worry: It is warning or critical. Unknown means that the service has no current data.
                page: overview
                unit: none
                mappings:
                  - type: value
                    options:
                      '0': {text: OK, color: green}
                      '1': {text: unknown, color: blue}
                      '2': {text: warning, color: orange}
                      '3': {text: critical, color: red}
                no_data: '{needs_service}'
                no_data_short: '{needs_service_short}'
                targets:
                  - prometheus-target:
                      expr: >-
                        max by (operator) (3 * kuberay_advisor_platform_state{{{adv}, state="critical"}}
                        or 2 * kuberay_advisor_platform_state{{{adv}, state="warning"}}
                        or kuberay_advisor_platform_state{{{adv}, state="unknown"}})
                      legendFormat: '{{{{operator}}}}'
            - stat-panel:
                title: Incident
                height: 4
                description: >-
                  For how long requests have been missing the objective, and the finding that causes it. The service's
                  page Incidents has the objects that wait, and the next step.
                worry: It shows a time. Unknown means that the service has no current data.
                page: incidents
                unit: s
                steps: [{from: null, colour: red}]
                text_mode: value_and_name
                mappings: [{type: value, options: {'0': {text: none, color: green}, '-1': {text: unknown, color: blue}}}]
                no_data: '{needs_service}'
                no_data_short: '{needs_service_short}'
                targets:
                  - prometheus-target:
                      expr: >-
                        time() - min by (operator, cause) (kuberay_advisor_incident_start_timestamp_seconds{{{adv}}})
                        or on (operator) 0 - max by (operator) (kuberay_advisor_operator_state{{{adv}, state="unknown"}})
                      legendFormat: '{{{{operator}}}} {{{{cause}}}}'
            - stat-panel:
                title: Requests in time
                height: 4
                description: >-
                  Share of the requests in the time shown that were within the objective's delay: of starts, repairs or
                  clean-ups, whichever is lowest. Without a watcher it is the service's figure, or else the share of the time
                  in which the rules saw neither late requests nor an operator that was down.
                worry: It is below the objective's ratio, by default {objective_ratio:.0%}.
                page: incidents
                unit: percentunit
                steps: [{from: null, colour: red}, {from: '{objective_ratio}', colour: green}]
                no_data: '{needs_delay}'
                no_data_short: '{needs_delay_short}'
                mappings: [{type: value, options: {'-1': {text: not measured, color: blue}}}]
                targets:
                  - prometheus-target:
                      expr: >-
                        min by (cluster, namespace) (clamp_min(
                        1 - sum by (cluster, namespace, category) (increase(kuberay_advisor_overdue_requests_total{{{watch}}}[$__range]))
                        / (sum by (cluster, namespace, category) (increase(kuberay_advisor_request_delay_seconds_count{{{watch}}}[$__range]))
                        + sum by (cluster, namespace, category) (kuberay_advisor_overdue_open_requests{{{watch}}}) > 0), 0))
                        or on () min by (operator) (kuberay_advisor_worst_met_ratio{{{adv}}})
                        or on () 1 - avg_over_time(operator:kuberay_requests_late:bool{{{rule}}}[$__range])
                        - avg_over_time(operator:kuberay_down:bool{{{rule}}}[$__range])
                        or on () 0 * max by (operator) (kuberay_advisor_operator_state{{{adv}}}) - 1
                      legendFormat: '{{{{namespace}}}}{{{{operator}}}}'
            - stat-panel:
                title: Usual delay
                height: 4
                description: >-
                  Median and 95th percentile of the operator delay of the starts and repairs that were served in the time shown.
                  Without a watcher it is the mean of the estimate.
                worry: The 95th percentile is above the objective's delay, by default 10 s.
                page: incidents
                unit: s
                steps: [{from: null, colour: text}]
                text_mode: value_and_name
                no_data: '{needs_delay}'
                no_data_short: '{needs_delay_short}'
                none: {if: 'kuberay_advisor_oldest_open_request_seconds{{{watch}}}'}
                targets:
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.5, sum by (cluster, namespace, le) (increase(kuberay_advisor_request_delay_seconds_bucket{{{watch}, category!="clean-up"}}[$__range]))) >= 0
                        or histogram_quantile(0.5, sum by (cluster, namespace) (increase(kuberay_advisor_request_delay_seconds{{{watch}, category!="clean-up"}}[$__range]))) >= 0
                      legendFormat: '{{{{namespace}}}} median'
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.95, sum by (cluster, namespace, le) (increase(kuberay_advisor_request_delay_seconds_bucket{{{watch}, category!="clean-up"}}[$__range]))) >= 0
                        or histogram_quantile(0.95, sum by (cluster, namespace) (increase(kuberay_advisor_request_delay_seconds{{{watch}, category!="clean-up"}}[$__range]))) >= 0
                      legendFormat: '{{{{namespace}}}} 95th percentile'
                  - prometheus-target:
                      expr: >-
                        avg_over_time(operator:kuberay_delay_seconds:estimate{{{rule}}}[$__range])
                        unless on (cluster, namespace) kuberay_advisor_oldest_open_request_seconds{{{watch}}}
                      legendFormat: '{{{{namespace}}}} estimate'
            - timeseries:
                title: Operator delay
                span: 8
                height: 9
                description: >-
                  How long the starts and repairs that were just served had waited for the operator, and the oldest request that
                  still waits. While no watcher measures them, the rules estimate the wait in the queues. The dashed line is the
                  objective, from the rules; clean-ups may take two minutes. Red marks are incidents, purple ones changes of
                  settings, and a time without any curve was not observed.
                worry: The 95th percentile, a waiting request or the estimate stays above the objective.
                page: incidents
                unit: s
                min: 0
                wide_range: true
                dashed: [objective]
                no_data: '{needs_delay}'
                targets:
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.5, sum by (cluster, namespace, le) (rate(kuberay_advisor_request_delay_seconds_bucket{{{watch}, category!="clean-up"}}[$__rate_interval]))) >= 0
                        or histogram_quantile(0.5, sum by (cluster, namespace) (rate(kuberay_advisor_request_delay_seconds{{{watch}, category!="clean-up"}}[$__rate_interval]))) >= 0
                      legendFormat: '{{{{namespace}}}} median'
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.95, sum by (cluster, namespace, le) (rate(kuberay_advisor_request_delay_seconds_bucket{{{watch}, category!="clean-up"}}[$__rate_interval]))) >= 0
                        or histogram_quantile(0.95, sum by (cluster, namespace) (rate(kuberay_advisor_request_delay_seconds{{{watch}, category!="clean-up"}}[$__rate_interval]))) >= 0
                      legendFormat: '{{{{namespace}}}} 95th percentile'
                  - prometheus-target:
                      expr: max by (cluster, namespace, category) (kuberay_advisor_oldest_open_request_seconds{{{watch}}})
                      legendFormat: '{{{{namespace}}}} oldest waiting {{{{category}}}}'
                  - prometheus-target:
                      expr: >-
                        operator:kuberay_delay_seconds:estimate{{{rule}}}
                        unless on (cluster, namespace) kuberay_advisor_oldest_open_request_seconds{{{watch}}}
                      legendFormat: '{{{{namespace}}}} estimate'
                  - prometheus-target:
                      expr: max by () (operator:kuberay_delay_seconds:objective{{{rule}}})
                      legendFormat: objective
            - stat-panel:
                title: Recommendation
                span: 4
                height: 9
                description: >-
                  The settings that the service recommends to change, with their new values. The panel Recommended settings
                  has all of them. Values "to prepare" are optional: they are for a burst that has not come yet.
                worry: It shows a setting. The service's page Advisory has the reason and the patch.
                page: overview
                unit: none
                steps: [{from: null, colour: orange}]
                text_mode: value_and_name
                mappings: [{type: value, options: {'-2': {text: no change, color: green}}}]
                no_data: '{needs_service}'
                no_data_short: '{needs_service_short}'
                targets:
                  - prometheus-target:
                      expr: >-
                        label_replace(2 ^ (-20) * max by (operator, setting) (kuberay_advisor_recommended{{{adv}, setting="memory_bytes"}}
                        and kuberay_advisor_recommended_direction{{{adv}}} != 0), "setting", "memory in MiB", "", "")
                        or max by (operator, setting) (kuberay_advisor_recommended{{{adv}, setting!="memory_bytes"}}
                        and kuberay_advisor_recommended_direction{{{adv}}} != 0)
                        or on (operator) label_replace(max by (operator, setting) (kuberay_advisor_prepared{{{adv}}}), "setting", "$1, to prepare", "setting", "(.*)")
                        or on (operator) 0 * max by (operator) (kuberay_advisor_operator_state{{{adv}}}) - 2
                      legendFormat: '{{{{operator}}}} {{{{setting}}}}'
            - stat-panel:
                title: Jobs failed by delay
                span: 2
                height: 6
                description: >-
                  RayJobs that KubeRay has failed in the time shown without asking Ray, because the operator looked at them
                  too late. They may have succeeded. The service's page Incidents lists them by team, also those that a new
                  watcher had counted before its first scrape, which are missing here.
                worry: It is above 0. Read each job's true result before it runs again.
                page: incidents
                unit: none
                steps: [{from: null, colour: green}, {from: 1, colour: red}]
                no_data: '{needs_sidecar}'
                no_data_short: '{needs_sidecar_short}'
                targets:
                  - prometheus-target:
                      expr: round(sum by (cluster, namespace) (increase(kuberay_advisor_jobs_failed_by_delay_total{{{watch}}}[$__range])))
                      legendFormat: '{{{{namespace}}}}'
            - table-panel:
                title: Latest incidents
                span: 5
                height: 6
                description: >-
                  One row for each incident in the time shown, with the cause of its last phase. The service's page Incidents
                  has all phases, the length and who waited.
                worry: The same cause comes back; Recommendation says whether a setting helps.
                page: incidents
                unit: dateTimeAsIso
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: cause}
                sort: Begin
                columns: {operator: Operator, cause: Last cause, begin: null, Value: Begin}
                overrides:
                  Last cause:
                    mappings: [{type: value, options: {open: {text: not known, color: text}}}]
                  Begin:
                    mappings: [{type: value, options: {'0': {text: '-', color: green}}}]
                steps: [{from: null, colour: text}]
                # An incident has a series for each phase's cause, and all of them have its begin as their value. count_values
                # turns that value into a label, which identifies the incident. The first half of the query gives each series
                # its begin again, and the second half keeps the series of each incident that was seen last.
                targets:
                  - prometheus-target:
                      expr: >-
                        1000 * max_over_time((
                        count_values by (operator, cause) ("begin", max by (operator, cause) (kuberay_advisor_incident_start_timestamp_seconds{{{adv}}}))
                        * on (operator, cause) group_left () max by (operator, cause) (kuberay_advisor_incident_start_timestamp_seconds{{{adv}}})
                        )[$__range:15s])
                        and topk by (operator, begin) (1, max_over_time((
                        time() * count_values by (operator, cause) ("begin", max by (operator, cause) (kuberay_advisor_incident_start_timestamp_seconds{{{adv}}}))
                        )[$__range:15s]))
                      format: table
                      instant: true
            - table-panel:
                title: Blocked objects
                span: 5
                height: 6
                description: >-
                  Ray objects that are blocked now, by their namespace and reason, and who must fix it. Click a
                  namespace to see its objects. The service needs a watcher to know them.
                worry: The owner is the platform, or one reason appears in many namespaces.
                page: objects
                unit: none
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: reason}
                sort: Objects
                columns: {operator: Operator, object_namespace: Namespace, reason: Reason, owner: Owner, Value: Objects}
                overrides:
                  Namespace:
                    links: [{title: Its objects, url: '${{advisor}}/objects?namespace=${{__value.raw}}', targetBlank: true}]
                targets:
                  - prometheus-target:
                      expr: max by (operator, object_namespace, reason, owner) (kuberay_advisor_namespace_blocked_objects{{{adv}}})
                      format: table
                      instant: true
      - row:
          title: Now
          panels:
            - stat-panel:
                title: Operator
                span: 2
                height: 4
                description: >-
                  Whether any replica of the operator answers scrapes. An operator scaled to zero has no target and is
                  missing here.
                worry: It is down or missing for longer than a restart takes.
                finding: metrics-missing
                unit: none
                mappings: [{type: value, options: {'0': {text: down, color: red}, '1': {text: up, color: green}}}]
                no_data: No target. Does it run, and is it scraped?
                no_data_short: No target
                targets:
                  - prometheus-target:
                      expr: max by ({by}) (up{{{op}}})
                      legendFormat: '{{{{namespace}}}}'
            - stat-panel:
                title: Has a leader
                span: 2
                height: 4
                description: Whether a scraped replica holds the lease. Without a leader nothing is reconciled.
                worry: There is no leader for longer than a minute.
                finding: not-leader
                unit: none
                mappings: [{type: value, options: {'0': {text: 'no', color: red}, '1': {text: 'yes', color: green}}}]
                no_data: No replica reports leader status; leader election may be off.
                no_data_short: No leader status
                targets:
                  - prometheus-target:
                      expr: max by ({by}) (leader_election_master_status{{{op}}})
                      legendFormat: '{{{{namespace}}}}'
            - stat-panel:
                title: Mean queue wait
                span: 2
                height: 4
                description: Mean wait of the objects that reached a worker, over all controllers.
                worry: It is above {wait_target_seconds:g} s. The row Workers and queue shows when it began.
                page: overview
                unit: s
                warn: '{wait_warning_seconds}'
                critical: '{wait_target_seconds}'
                no_data: '{needs_operator}'
                no_data_short: '{needs_operator_short}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}'}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}) (rate(workqueue_queue_duration_seconds_sum{{{ctl}}}[$__rate_interval]))
                        / (sum by ({by}) (rate(workqueue_queue_duration_seconds_count{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}}'
            - stat-panel:
                title: Failing reconciles
                description: Share of the reconciles that returned an error, over all controllers, including conflicts.
                height: 4
                worry: It is above {error_ratio:.0%} for minutes. The most frequent error in the log says why.
                finding: error-retries
                unit: percentunit
                warn: '{error_ratio}'
                no_data: '{needs_operator}'
                no_data_short: '{needs_operator_short}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}'}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}) (rate(controller_runtime_reconcile_total{{{ctl}, result="error"}}[$__rate_interval]))
                        / (sum by ({by}) (rate(controller_runtime_reconcile_total{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}}'
            - stat-panel:
                title: Ready RayClusters
                height: 4
                description: Share of the RayClusters whose Pods have all been ready at least once.
                worry: It stays below 100% while the queue wait is short; then look outside the operator.
                finding: bottleneck-elsewhere
                unit: percentunit
                steps:
                  - {from: null, colour: orange}
                  - {from: 1, colour: green}
                no_data: No RayCluster, or KubeRay before 1.4, which does not expose them.
                no_data_short: No RayCluster metrics
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (cluster, job) (kuberay_cluster_condition_provisioned{{{objects}, condition="true"}}
                        or 0 * kuberay_cluster_condition_provisioned{{{objects}, condition="false"}})
                        / (count by (cluster, job) (kuberay_cluster_condition_provisioned{{{objects}}}) > 0)
                      legendFormat: '{{{{job}}}}'
      - row:
          title: Workers and queue
          collapse: true
          panels:
            - timeseries:
                title: Utilisation of the workers
                description: >-
                  Busy time divided by the number of workers, including reconciles that are still running. This is more
                  accurate than controller_runtime_active_workers, which misses short reconciles between scrapes.
                worry: >-
                  It stays above {target_utilisation:.0%}, where any burst makes the wait grow steeply. High utilisation
                  with an empty queue is fine. Low utilisation with a queue means that objects wait for something else.
                finding: workers-saturated
                unit: percentunit
                min: 0
                warn: '{target_utilisation}'
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: >-
                        clamp_min(sum by ({byc}) (
                        rate(workqueue_work_duration_seconds_sum{{{ctl}}}[$__rate_interval])
                        + deriv(workqueue_unfinished_work_seconds{{{ctl}}}[$__rate_interval])), 0)
                        / (max by ({byc}) (controller_runtime_max_concurrent_reconciles{{{ctl}}}) > 0)
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}}'
            - timeseries:
                title: Backlog
                description: >-
                  Objects in the queue, over all priorities, and a lower bound of those that wait for a worker: depth
                  minus busy workers, since at most one object waits for each running reconcile. The dashed line is the number of workers.
                worry: Objects wait for a worker for minutes, or the backlog grows and never empties.
                page: overview
                unit: none
                min: 0
                no_data: '{needs_operator}'
                dashed: [workers]
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}) (workqueue_depth{{{ctl}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} queued'
                  - prometheus-target:
                      expr: >-
                        clamp_min(sum by ({byc}) (workqueue_depth{{{ctl}}})
                        - sum by ({byc}) (controller_runtime_active_workers{{{ctl}}}), 0)
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} for a worker'
                  - prometheus-target:
                      expr: max by ({by}) (controller_runtime_max_concurrent_reconciles{{{ctl}}})
                      legendFormat: workers
            - timeseries:
                title: Queue wait
                description: >-
                  Mean wait of the objects that reached a worker, over all priorities. It lags while a backlog grows, so
                  the expected wait of a new object (queued objects / throughput) is shown too. The 0.99 quantile needs native
                  histograms, because the classic buckets are a factor of ten wide.
                worry: >-
                  The mean is above {wait_warning_seconds:g} s, and seriously above {wait_target_seconds:g} s. This
                  includes objects that wait for their own reconcile, which Queue and priorities shows. Recommendation says what to set.
                page: overview
                unit: s
                min: 0
                warn: '{wait_warning_seconds}'
                critical: '{wait_target_seconds}'
                no_data: '{needs_operator}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}', as: controller}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}) (rate(workqueue_queue_duration_seconds_sum{{{ctl}}}[$__rate_interval]))
                        / (sum by ({byc}) (rate(workqueue_queue_duration_seconds_count{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} mean'
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}) (workqueue_depth{{{ctl}}})
                        / (sum by ({byc}) (rate(workqueue_work_duration_seconds_count{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} expected'
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.99, sum by ({byc}) (rate(workqueue_queue_duration_seconds{{{ctl}}}[$__rate_interval]))) >= 0
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} 0.99 (native)'
            - timeseries:
                title: Time of a reconcile
                description: >-
                  Mean and 0.99 quantile of the reconcile time, from 40 buckets up to 60 s or from the native histogram.
                  It includes API calls, limiter waits, dashboard calls and waiting for CPU.
                worry: It rises while the number of reconciles does not, or the quantile stays at 60 s, the largest bucket.
                finding: external-call-slow
                unit: s
                min: 0
                critical: 60
                no_data: '{needs_operator}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}', as: controller}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}) (rate(controller_runtime_reconcile_time_seconds_sum{{{ctl}}}[$__rate_interval]))
                        / (sum by ({byc}) (rate(controller_runtime_reconcile_time_seconds_count{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} mean'
                  - prometheus-target:
                      expr: >-
                        histogram_quantile(0.99, sum by ({byc}) (rate(controller_runtime_reconcile_time_seconds{{{ctl}}}[$__rate_interval]))) >= 0
                        or histogram_quantile(0.99, sum by ({byc}, le) (rate(controller_runtime_reconcile_time_seconds_bucket{{{ctl}}}[$__rate_interval]))) >= 0
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} 0.99'
            - timeseries:
                title: Reconciles by result
                description: >-
                  Finished reconciles per second. requeue_after is KubeRay's normal outcome: it sets a timer for the
                  next reconcile.
                worry: Errors are frequent for minutes; the next panel shows the ratio.
                finding: error-retries
                unit: ops
                min: 0
                stack: true
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: sum by ({by}, result) (rate(controller_runtime_reconcile_total{{{ctl}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}} {{{{result}}}}'
            - timeseries:
                title: Failed share of reconciles
                description: >-
                  Share of reconciles that returned an error. KubeRay also uses errors as control flow, and every write
                  conflict is one; each is retried after a pause that doubles.
                worry: It is above {error_ratio:.0%} for minutes; the retries then add load.
                finding: error-retries
                unit: percentunit
                min: 0
                max: 1
                warn: '{error_ratio}'
                no_data: '{needs_operator}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}', as: controller}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}) (rate(controller_runtime_reconcile_total{{{ctl}, result="error"}}[$__rate_interval]))
                        / (sum by ({byc}) (rate(controller_runtime_reconcile_total{{{ctl}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}}'
            - timeseries:
                title: Busy time by cause
                description: >-
                  Busy time of all controllers, split into API server (request time minus limiter wait), client limiter,
                  and the rest: dashboard calls, CPU and waiting for CPU. Lease and Event requests count too, which
                  overstates the API server's share on an idle operator.
                worry: >-
                  The limiter takes more than {limiter_share:.0%}, or the API server more than {api_share:.0%} while
                  objects wait. The panel Recommended settings says which settings to change.
                finding: client-throttled
                unit: percentunit
                min: 0
                max: 1
                stack: true
                warn: '{limiter_share}'
                critical: '{api_share}'
                no_data: '{since17}'
                targets:
                  - prometheus-target:
                      expr: >-
                        clamp_max(sum by ({by}) (rate(rest_client_rate_limiter_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        / (sum by ({by}) (rate(workqueue_work_duration_seconds_sum{{{op}}}[$__rate_interval])
                        + deriv(workqueue_unfinished_work_seconds{{{op}}}[$__rate_interval])) > 0), 1)
                      legendFormat: '{{{{namespace}}}} client limiter'
                  - prometheus-target:
                      expr: >-
                        clamp((sum by ({by}) (rate(rest_client_request_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        - (sum by ({by}) (rate(rest_client_rate_limiter_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        or 0 * sum by ({by}) (rate(rest_client_request_duration_seconds_sum{{{op}}}[$__rate_interval]))))
                        / (sum by ({by}) (rate(workqueue_work_duration_seconds_sum{{{op}}}[$__rate_interval])
                        + deriv(workqueue_unfinished_work_seconds{{{op}}}[$__rate_interval])) > 0), 0, 1)
                      legendFormat: '{{{{namespace}}}} API server'
                  - prometheus-target:
                      expr: >-
                        clamp(1 - sum by ({by}) (rate(rest_client_request_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        / (sum by ({by}) (rate(workqueue_work_duration_seconds_sum{{{op}}}[$__rate_interval])
                        + deriv(workqueue_unfinished_work_seconds{{{op}}}[$__rate_interval])) > 0), 0, 1)
                      legendFormat: '{{{{namespace}}}} rest'
            - timeseries:
                title: RayClusters
                description: >-
                  All RayClusters, those that have been ready (true), and those that are still starting (false). They
                  may be waiting for the operator, the scheduler or images.
                worry: >-
                  The number of starting clusters grows while the operator's queue is empty; then look outside the
                  operator.
                finding: bottleneck-elsewhere
                unit: none
                min: 0
                no_data: KubeRay exposes its objects from 1.4 on, with --enable-metrics, which the chart sets.
                targets:
                  - prometheus-target:
                      expr: >-
                        count by (cluster, job, condition) (kuberay_cluster_condition_provisioned{{{objects}}}
                        unless on (cluster, job, instance) (leader_election_master_status{{{op}}} == 0))
                      legendFormat: 'provisioned {{{{condition}}}}'
                  - prometheus-target:
                      expr: >-
                        count by (cluster, job) (kuberay_cluster_info{{{objects}}}
                        unless on (cluster, job, instance) (leader_election_master_status{{{op}}} == 0))
                      legendFormat: all
      - row:
          title: Process
          collapse: true
          panels:
            - timeseries:
                title: CPU
                span: 4
                description: >-
                  Cores used by the leader's process, and by its container if the kubelet is scraped. The dashed line is
                  the limit. The quota applies to each 100 ms, so throttling starts well before the average reaches it.
                worry: It is above {cpu_used_ratio:.0%} of the limit, or the next panel shows throttling.
                finding: cpu-limited
                unit: none
                min: 0
                dashed: [limit]
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}, instance) (rate(process_cpu_seconds_total{{{op}}}[$__rate_interval])
                        unless on ({by}, instance) (leader_election_master_status{{{op}}} == 0))
                      legendFormat: '{{{{instance}}}} cores'
                  - prometheus-target:
                      expr: max by (cluster, namespace, pod) (rate(container_cpu_usage_seconds_total{{{box}}}[$__rate_interval]))
                      legendFormat: '{{{{pod}}}} container'
                  - prometheus-target:
                      expr: min(kube_pod_container_resource_limits{{{box}, resource="cpu"}})
                      legendFormat: limit
            - timeseries:
                title: Throttled periods
                span: 4
                description: >-
                  Share of the 100 ms periods in which the operator used up its CPU quota and was stopped. Without a
                  limit nothing is throttled.
                worry: It is above {cpu_throttled_ratio:.0%} while objects wait. The panel Recommended settings has the limit that it needs.
                finding: cpu-limited
                unit: percentunit
                min: 0
                max: 1
                warn: '{cpu_throttled_ratio}'
                no_data: This needs the kubelet's cAdvisor, scraped by this data source.
                none: {if: 'container_memory_working_set_bytes{{{box}}}', as: pod}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (cluster, namespace, pod) (rate(container_cpu_cfs_throttled_periods_total{{{box}}}[$__rate_interval]))
                        / (sum by (cluster, namespace, pod) (rate(container_cpu_cfs_periods_total{{{box}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{pod}}}}'
            - timeseries:
                title: Memory
                span: 4
                description: >-
                  Working set of the operator's container, which is what its limit (dashed) is compared with, and
                  resident memory of the process. It rises after a start, while caches fill with every watched object.
                worry: >-
                  The working set is above {memory_used_ratio:.0%} of the limit: the next burst may kill the process, and
                  a restart brings all objects back into the queue.
                finding: memory-limited
                unit: bytes
                min: 0
                dashed: [limit]
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: max by (cluster, namespace, pod) (container_memory_working_set_bytes{{{box}}})
                      legendFormat: '{{{{pod}}}} working set'
                  - prometheus-target:
                      expr: sum by ({by}, instance) (process_resident_memory_bytes{{{op}}})
                      legendFormat: '{{{{instance}}}} resident'
                  - prometheus-target:
                      expr: min(kube_pod_container_resource_limits{{{box}, resource="memory"}})
                      legendFormat: limit
            - state-timeline:
                title: Leader
                height: 5
                span: 4
                description: >-
                  Which replica holds the lease. The others stand by: no queue, no workers, no controller series. A
                  replica that loses the lease exits.
                worry: There is no leader for longer than a minute, or the leader changes repeatedly.
                finding: not-leader
                unit: none
                states:
                  - {value: 1, text: leads, colour: green}
                  - {value: 0, text: stands by, colour: blue}
                no_data: No replica reports leader status. Leader election may be off (--enable-leader-election=false).
                targets:
                  - prometheus-target:
                      expr: max by ({by}, instance) (leader_election_master_status{{{op}}})
                      legendFormat: '{{{{instance}}}}'
            - state-timeline:
                title: Scrapes
                height: 5
                span: 4
                description: Whether the last scrape of each replica succeeded. up does not mean that it leads or works.
                worry: >-
                  A replica is down for longer than a restart takes. KubeRay lists all its objects at each scrape, and
                  the chart's probes have a timeout of one second: slow scrapes restart the operator.
                finding: metrics-missing
                unit: none
                states:
                  - {value: 1, text: up, colour: green}
                  - {value: 0, text: down, colour: red}
                no_data: The operator is not scraped by this data source, or the filters above exclude it.
                targets:
                  - prometheus-target:
                      expr: max by ({by}, instance) (up{{{op}}})
                      legendFormat: '{{{{instance}}}}'
            - stat-panel:
                title: Running since
                height: 5
                span: 4
                description: >-
                  Time since each process started. After a start every object goes through the queue once, at priority
                  -100 from 1.7 on, and counters restart at zero.
                worry: It shows an unexpected restart. Check memory, probes and the lease.
                finding: resync-load
                unit: s
                steps:
                  - {from: null, colour: orange}
                  - {from: 600, colour: green}
                no_data: '{needs_operator}'
                no_data_short: '{needs_operator_short}'
                targets:
                  - prometheus-target:
                      expr: time() - max by ({by}, instance) (process_start_time_seconds{{{op}}})
                      legendFormat: '{{{{instance}}}}'
      - row:
          title: What the advisor says
          collapse: true
          panels:
            - state-timeline:
                title: Platform state
                height: 5
                description: >-
                  The state without what the workloads' teams must fix. Unknown means that there are no current data.
                worry: It is warning or critical; Findings says why. If it is unknown, see the service's page /data.
                page: overview
                unit: none
                states:
                  - {value: 0, text: OK, colour: green}
                  - {value: 1, text: unknown, colour: blue}
                  - {value: 2, text: warning, colour: orange}
                  - {value: 3, text: critical, colour: red}
                no_data: '{needs_service}'
                targets:
                  - prometheus-target:
                      expr: >-
                        max by (operator) (3 * kuberay_advisor_platform_state{{{adv}, state="critical"}}
                        or 2 * kuberay_advisor_platform_state{{{adv}, state="warning"}}
                        or kuberay_advisor_platform_state{{{adv}, state="unknown"}})
                      legendFormat: '{{{{operator}}}}'
            - state-timeline:
                title: State with workloads
                height: 5
                description: >-
                  The state with the problems of every owner, such as one team's wrong image or quota.
                worry: It is worse than the platform's state; Blocked objects names the namespace.
                page: overview
                unit: none
                states:
                  - {value: 0, text: OK, colour: green}
                  - {value: 1, text: unknown, colour: blue}
                  - {value: 2, text: warning, colour: orange}
                  - {value: 3, text: critical, colour: red}
                no_data: '{needs_service}'
                targets:
                  - prometheus-target:
                      expr: >-
                        max by (operator) (3 * kuberay_advisor_operator_state{{{adv}, state="critical"}}
                        or 2 * kuberay_advisor_operator_state{{{adv}, state="warning"}}
                        or kuberay_advisor_operator_state{{{adv}, state="unknown"}})
                      legendFormat: '{{{{operator}}}}'
            - table-panel:
                title: Recommended settings
                span: 6
                height: 7
                description: >-
                  The service's recommendation, which stays while the operator is idle: current and recommended value
                  of each setting, and the direction. Unknown settings have no row, and settings without a recommendation
                  have no direction. CPU is in cores, memory in MiB, and QPS in requests per second for each kind of object.
                worry: A setting is to be raised. The service's page Advisory has the reason and the patch.
                page: overview
                unit: none
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: setting}
                sort: Operator
                columns: {operator: Operator, setting: Setting, 'Value #A': Now, 'Value #B': Recommended, 'Value #C': Direction}
                overrides:
                  Direction:
                    mappings:
                      - type: value
                        options: {'-1': {text: lower, color: blue}, '0': {text: keep, color: green}, '1': {text: raise, color: orange}, '2': {text: prepare, color: blue}}
                targets:
                  - prometheus-target:
                      expr: >-
                        label_replace(2 ^ (-20) * max by (operator, setting) (kuberay_advisor_current{{{adv}, setting="memory_bytes"}}), "setting", "memory in MiB", "", "")
                        or max by (operator, setting) (kuberay_advisor_current{{{adv}, setting!="memory_bytes"}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: >-
                        label_replace(2 ^ (-20) * max by (operator, setting) (kuberay_advisor_recommended{{{adv}, setting="memory_bytes"}}), "setting", "memory in MiB", "", "")
                        or max by (operator, setting) (kuberay_advisor_prepared{{{adv}}})
                        or max by (operator, setting) (kuberay_advisor_recommended{{{adv}, setting!="memory_bytes"}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: >-
                        label_replace(max by (operator, setting) (kuberay_advisor_recommended_direction{{{adv}, setting="memory_bytes"}}), "setting", "memory in MiB", "", "")
                        or 0 * max by (operator, setting) (kuberay_advisor_prepared{{{adv}}}) + 2
                        or max by (operator, setting) (kuberay_advisor_recommended_direction{{{adv}, setting!="memory_bytes"}})
                      format: table
                      instant: true
            - table-panel:
                title: What the operator can take
                height: 7
                description: >-
                  How many of your usual RayJobs or RayClusters the present settings serve in time, and how many running jobs
                  or services they can poll. Each figure holds on its own. The costs are assumed until a start was measured.
                worry: You expect more than that. The service's page Advisory has the settings that prepare for a burst.
                page: overview
                unit: none
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: costs}
                sort: Operator
                columns: {operator: Operator, costs: Costs, 'Value #A': At the same time, 'Value #B': Each minute, 'Value #C': Running}
                targets:
                  - prometheus-target:
                      expr: max by (operator, costs) (kuberay_advisor_capability_objects{{{adv}, load="burst"}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: max by (operator, costs) (kuberay_advisor_capability_objects{{{adv}, load="per_minute"}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: max by (operator, costs) (kuberay_advisor_capability_objects{{{adv}, load="running"}})
                      format: table
                      instant: true
            - timeseries:
                title: Blocked objects over time
                height: 7
                description: The ten namespaces and reasons with most blocked Ray objects. The service needs a watcher to know them.
                worry: Many curves begin together, which points to the platform rather than to a team.
                page: objects
                unit: none
                min: 0
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: reason}
                targets:
                  - prometheus-target:
                      expr: topk(10, max by (operator, object_namespace, reason) (kuberay_advisor_namespace_blocked_objects{{{adv}}}))
                      legendFormat: '{{{{operator}}}} {{{{object_namespace}}}} {{{{reason}}}}'
            - table-panel:
                title: Findings
                height: 7
                description: >-
                  Findings of the last analysis, whether each is ongoing or over, and the share of the lost time that it
                  explains. Click a code to see what it means and what to do. An operator without current data has none.
                worry: A critical finding is ongoing.
                page: overview
                unit: none
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: code}
                sort: Lost time
                columns: {operator: Operator, code: Finding, severity: Severity, 'Value #A': State, 'Value #B': Lost time}
                overrides:
                  State:
                    mappings:
                      - type: value
                        options: {'0': {text: over, color: green}, '1': {text: ongoing, color: orange}}
                  Lost time: {unit: percentunit}
                  Finding:
                    links: [{title: What it means, url: '${{advisor}}/findings/${{__value.raw}}', targetBlank: true}]
                targets:
                  - prometheus-target:
                      expr: max by (operator, code, severity) (kuberay_advisor_finding{{{adv}}})
                      format: table
                      instant: true
                  - prometheus-target:
                      expr: max by (operator, code, severity) (kuberay_advisor_finding_lost_time_ratio{{{adv}}})
                      format: table
                      instant: true
            - timeseries:
                title: Predicted queue wait
                span: 6
                height: 6
                description: >-
                  Expected mean queue wait with the recommended settings. The quantiles 0.1 and 0.9 form an 80% interval; 0
                  and 1 are bounds from a formula. Compare it with the panel Queue wait.
                worry: It is above {wait_target_seconds:g} s even with the recommended settings, so settings alone do not help.
                finding: bottleneck-elsewhere
                unit: s
                min: 0
                warn: '{wait_warning_seconds}'
                critical: '{wait_target_seconds}'
                no_data: '{needs_service}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}', as: quantile}
                targets:
                  - prometheus-target:
                      expr: max by (operator, quantile) (kuberay_advisor_predicted_queue_wait_seconds{{{adv}}})
                      legendFormat: '{{{{operator}}}} quantile {{{{quantile}}}}'
            - stat-panel:
                title: Age of the last analysis
                height: 6
                description: Time since the operator was last analysed; the service does so every five minutes by default.
                worry: It is above 15 minutes, so findings and recommendation are out of date.
                finding: metrics-missing
                unit: s
                warn: 900
                critical: 3600
                no_data: '{needs_service}'
                no_data_short: '{needs_service_short}'
                none: {if: 'kuberay_advisor_operator_state{{{adv}}}'}
                targets:
                  - prometheus-target:
                      expr: time() - max by (operator) (kuberay_advisor_analysis_last_success_timestamp_seconds{{{adv}}})
                      legendFormat: '{{{{operator}}}}'
            - stat-panel:
                title: Analyses that failed in a row
                height: 6
                description: Number of consecutive failed analyses. The service's page /data shows the error.
                worry: It is above 0 without a known outage of the store or operator.
                finding: metrics-missing
                unit: none
                warn: 1
                critical: 3
                no_data: '{needs_service}'
                no_data_short: '{needs_service_short}'
                targets:
                  - prometheus-target:
                      expr: max by (operator, source) (kuberay_advisor_analysis_failures_in_a_row{{{adv}}})
                      legendFormat: '{{{{operator}}}}'
