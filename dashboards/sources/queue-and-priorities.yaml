# A watcher of an older release shows queues beside a standby too, which never drain; the queries leave those out.
- name: queue-and-priorities
  dashboard:
    title: KubeRay / Queue and priorities
    time: {from: now-1h, to: now}
    refresh: 1m
    templates: [variables, sidecar-variable, operator-variable, address-variable]
    rows:
      - row:
          title: The operator's own figures
          panels:
            - note:
                title: How to read this
                description: Which KubeRay has which priorities.
                height: 3
                content: >-
                  KubeRay up to 1.6 has the classic queue: first in, first out, with an empty priority label. From 1.7
                  on, a restart leaves all objects and their polls at priority -100. Changes have 0, which always goes first.
                  An object that changes during its reconcile waits for that reconcile, but counts as queued, so a queue with idle workers
                  means hot objects, not missing workers.
            - timeseries:
                title: Objects in the queue, by priority
                description: >-
                  Queue depth by controller and priority. Older releases show only the sum. A priority appears with its
                  first queued object.
                worry: Priority 0 does not empty, or -100 does not shrink while 0 is processed.
                finding: priority-starvation
                unit: none
                min: 0
                stack: true
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}, priority) (workqueue_depth{{{ctl}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
            - timeseries:
                title: Objects queued and finished
                description: >-
                  Objects added and objects finished per second. A delayed object counts when its delay ends. Events that were
                  merged into a queued object do not count.
                worry: More objects are added than finished for minutes; the difference is the growth of the backlog.
                page: overview
                unit: ops
                min: 0
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}) (rate(workqueue_adds_total{{{ctl}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} in'
                  - prometheus-target:
                      expr: sum by ({byc}) (rate(workqueue_work_duration_seconds_count{{{ctl}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} out'
            - timeseries:
                title: Objects that wait for their own reconcile
                description: >-
                  Queued objects while a worker is idle. These are hot objects, which wait for their own reconcile and not for
                  a worker. Other objects may still need more workers: see Recommendation in the overview. The panel is empty
                  while all workers are busy, when only the watcher can identify hot objects, and while queued objects outnumber busy workers, as during start-up.
                worry: It is above 0 most of the time. The dashboard Objects names them.
                finding: hot-key
                unit: none
                min: 0
                warn: 1
                no_data: All workers were busy at every scrape, or there is no series of the operator.
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}) (workqueue_depth{{{ctl}}})
                        <= sum by ({byc}) (controller_runtime_active_workers{{{ctl}}})
                        and sum by ({byc}) (controller_runtime_active_workers{{{ctl}}})
                        < max by ({byc}) (controller_runtime_max_concurrent_reconciles{{{ctl}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}}'
            - timeseries:
                title: Longest running reconcile
                description: >-
                  Age of the oldest running reconcile. The operator's gauge misses reconciles that end between scrapes,
                  so the watcher's peak of the last minute is shown too.
                worry: >-
                  A steady rise means a stuck worker, not load. Above {wait_target_seconds:g} s one object holds up others.
                finding: external-call-slow
                unit: s
                min: 0
                warn: '{wait_target_seconds}'
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: max by ({byc}) (workqueue_longest_running_processor_seconds{{{ctl}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} now'
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_peak_longest_running_seconds{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} peak'
            - heat-map:
                title: Distribution of queue waits
                description: >-
                  Distribution of queue waits in the operator's buckets. Each is a factor of ten wide, so it cannot
                  distinguish 2 s from 9 s.
                worry: The bands above 1 s darken; bands at 0.1 s and below are healthy.
                finding: metrics-misread
                unit: s
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (le) (increase(workqueue_queue_duration_seconds_bucket{{{ctl}}}[$__rate_interval]))
                        or on () sum by (le) (increase(workqueue_queue_duration_seconds{{{ctl}}}[$__rate_interval]))
                      format: heatmap
                      legendFormat: '{{{{le}}}}'
            - timeseries:
                title: Peaks between scrapes
                description: >-
                  The largest depth and the most busy workers of the last minute, from the watcher's scrapes every few
                  seconds.
                worry: >-
                  They are far above the depth in the first panel, which then misses bursts; or busy workers stay far
                  below the concurrency.
                finding: over-provisioned
                unit: none
                min: 0
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_peak_depth{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} depth'
                  - prometheus-target:
                      expr: max by ({byc}) (kuberay_advisor_peak_active_workers{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} workers'
      - row:
          title: By priority, from the watcher
          panels:
            - timeseries:
                title: Wait by priority
                description: >-
                  Mean queue wait by priority, of the objects that reached a worker. A starved priority shows up only in
                  the next panel. It covers only the reconciles in the operator's log, which lacks those of deleted
                  RayClusters.
                worry: Priority 0 is above {wait_warning_seconds:g} s; -100 may wait long after a restart.
                page: overview
                unit: s
                min: 0
                warn: '{wait_warning_seconds}'
                critical: '{wait_target_seconds}'
                no_data: '{needs_sidecar}'
                none: {if: 'kuberay_advisor_active_workers{{{side}}}', as: priority}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}, priority) (rate(kuberay_advisor_workqueue_queue_duration_seconds_sum{{{side}}}[$__rate_interval]))
                        / (sum by ({byc}, priority) (rate(kuberay_advisor_workqueue_queue_duration_seconds_count{{{side}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{controller}}}} priority {{{{priority}}}}'
            - timeseries:
                title: Longest wait in the queue
                description: >-
                  How long the oldest object of each priority has waited, or 0 if there is none. Unlike a histogram, this
                  includes objects that never reach a worker.
                worry: It rises in a straight line. Half a minute at a lower priority, while others are served, is starvation.
                finding: priority-starvation
                unit: s
                min: 0
                warn: '{wait_target_seconds}'
                critical: 30
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: max by ({byc}, priority) (kuberay_advisor_oldest_ready_age_seconds{{{side}}} unless on (cluster, namespace, pod) leader_election_master_status{{{op}, pod!=""}} == 0)
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
            - state-timeline:
                title: Starving priorities
                height: 5
                description: >-
                  A priority is starved when its oldest object has waited 30 s and it gets at most 5% of the reconciles.
                worry: It lasts over a minute for rayjob or rayservice, whose running objects then get no polls.
                finding: priority-starvation
                unit: none
                states:
                  - {value: 0, text: gets workers, colour: green}
                  - {value: 1, text: starves, colour: red}
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: >-
                        (max by ({byc}, priority) (kuberay_advisor_oldest_ready_age_seconds{{{side}}} unless on (cluster, namespace, pod) leader_election_master_status{{{op}, pod!=""}} == 0) >= bool 30)
                        * (sum by ({byc}, priority) (rate(kuberay_advisor_workqueue_queue_duration_seconds_count{{{side}}}[$__rate_interval]))
                        <= bool on ({byc}) group_left ()
                        (0.05 * (sum by ({byc}) (rate(kuberay_advisor_workqueue_queue_duration_seconds_count{{{side}}}[$__rate_interval])) > 0)))
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
            - timeseries:
                title: Reconciles started, by priority
                height: 5
                description: Objects given to a worker per second, by priority. 0 always goes first.
                worry: A priority with queued objects gets none.
                finding: priority-starvation
                unit: ops
                min: 0
                stack: true
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}, priority) (rate(kuberay_advisor_workqueue_queue_duration_seconds_count{{{side}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
            - timeseries:
                title: Waiting for their own reconcile, by priority
                description: >-
                  Queued objects that wait for the end of their own reconcile, by priority, beside all queued objects.
                  The others wait for a worker.
                worry: Most queued objects wait for their own reconcile, for minutes.
                finding: hot-key
                unit: none
                min: 0
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}, priority) (kuberay_advisor_blocked_keys{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}} own reconcile'
                  - prometheus-target:
                      expr: sum by ({byc}, priority) (kuberay_advisor_workqueue_depth{{{side}}} unless on (cluster, namespace, pod) leader_election_master_status{{{op}, pod!=""}} == 0)
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}} queued'
            - timeseries:
                title: Error of the watcher's depth
                description: >-
                  The watcher's queue depth minus the operator's, at each scrape. Waits and ages by priority are
                  reliable while this is small relative to the depth.
                worry: It is as large as the depth; then use the operator's own means.
                finding: metrics-misread
                unit: none
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: sum by ({byc}, priority) (kuberay_advisor_shadow_depth_error{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
            - heat-map:
                title: Queue wait of priority 0
                description: >-
                  Distribution of queue waits in the watcher's buckets, from 1 ms to 600 s. With the classic queue it
                  covers all objects.
                worry: The bands above {wait_warning_seconds:g} s darken.
                page: overview
                unit: s
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (le) (increase(kuberay_advisor_workqueue_queue_duration_seconds_bucket{{{side}, priority!="-100"}}[$__rate_interval]))
                        or on () sum by (le) (increase(kuberay_advisor_workqueue_queue_duration_seconds{{{side}, priority!="-100"}}[$__rate_interval]))
                      format: heatmap
                      legendFormat: '{{{{le}}}}'
            - timeseries:
                title: Busy workers by priority
                description: >-
                  Mean workers in a reconcile, by the priority of its object. They add up to the operator's own busy
                  time. Work that its log lacks has the priority "unknown".
                worry: >-
                  Priority -100 keeps workers busy while priority 0 waits; only reconciles that are already running
                  should do that.
                finding: resync-load
                unit: none
                min: 0
                stack: true
                no_data: '{needs_sidecar}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({byc}, priority) (rate(kuberay_advisor_busy_seconds_total{{{side}}}[$__rate_interval]))
                        or sum by ({byc}, priority) (kuberay_advisor_active_workers{{{side}}})
                      legendFormat: '{{{{namespace}}}}/{{{{controller}}}} priority {{{{priority}}}}'
