- name: client-and-api
  dashboard:
    title: KubeRay / Client and API
    time: {from: now-1h, to: now}
    refresh: 1m
    templates: [variables, operator-variable, address-variable]
    rows:
      - row:
          title: Every release
          panels:
            - note:
                title: How to read this
                description: What QPS limits, and what older releases do not tell.
                height: 3
                content: >-
                  QPS and burst apply to each kind of object separately, so the total request rate neither proves nor
                  excludes throttling. KubeRay up to 1.6 only counts requests; the limiter's wait and the API server's
                  time are exposed from 1.7 on. Calls to Ray dashboards are not included.
            - timeseries:
                title: Requests by method
                description: >-
                  Requests of the operator to the API server per second; watches count as GET, lease renewals as PUT.
                  The dashed line is QPS, if the advisor knows it.
                worry: On KubeRay up to 1.6 a plateau near a multiple of QPS, while objects wait, indicates client throttling.
                finding: client-throttled
                unit: reqps
                min: 0
                dashed: ['QPS, for each kind']
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: sum by ({by}, method) (rate(rest_client_requests_total{{{op}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}} {{{{method}}}}'
                  - prometheus-target:
                      expr: min(kuberay_advisor_current{{{adv}, setting="qps"}})
                      legendFormat: QPS, for each kind
            - timeseries:
                title: Answers by code
                description: API server responses per second, by HTTP code. <error> means that there was no response.
                worry: 429, 5xx or <error> appear. 404 on a delete and 409 on a POST are normal.
                finding: api-server-slow
                unit: reqps
                min: 0
                stack: true
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: sum by ({by}, code) (rate(rest_client_requests_total{{{op}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}} {{{{code}}}}'
            - timeseries:
                title: Conflicts of writes
                description: >-
                  Share of PUT and PATCH requests refused with 409 because the object had changed. POST is excluded,
                  because there 409 only means that the object exists.
                worry: >-
                  It is above {conflict_ratio:.0%}: the operator's cache lags, or another client writes to the same
                  objects.
                finding: write-conflicts
                unit: percentunit
                min: 0
                max: 1
                warn: '{conflict_ratio}'
                no_data: '{needs_operator}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}', as: job}
                targets:
                  - prometheus-target:
                      expr: >-
                        (sum by ({by}) (rate(rest_client_requests_total{{{op}, method=~"PUT|PATCH", code="409"}}[$__rate_interval]))
                        or 0 * sum by ({by}) (rate(rest_client_requests_total{{{op}, method=~"PUT|PATCH"}}[$__rate_interval])))
                        / (sum by ({by}) (rate(rest_client_requests_total{{{op}, method=~"PUT|PATCH"}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{job}}}}'
            - timeseries:
                title: Answers 429
                description: >-
                  Share of responses with status 429, which the API server uses to shed load. The client waits for
                  Retry-After and retries, so few become errors.
                worry: It is above {too_many_requests_ratio:.0%}. Check API Priority and Fairness at the API server.
                finding: api-server-slow
                unit: percentunit
                min: 0
                max: 1
                warn: '{too_many_requests_ratio}'
                no_data: '{needs_operator}'
                targets:
                  - prometheus-target:
                      expr: >-
                        (sum by ({by}) (rate(rest_client_requests_total{{{op}, code="429"}}[$__rate_interval]))
                        or 0 * sum by ({by}) (rate(rest_client_requests_total{{{op}}}[$__rate_interval])))
                        / (sum by ({by}) (rate(rest_client_requests_total{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}}/{{{{job}}}}'
            - timeseries:
                title: Writes and reads for each reconcile
                description: >-
                  API requests per reconcile. Cached reads do not count. An idle, healthy operator makes less than one
                  write per reconcile.
                worry: It rises without more objects, or another client triggers many reconciles that write nothing.
                finding: hot-key
                unit: none
                min: 0
                no_data: '{needs_operator}'
                none: {if: 'controller_runtime_max_concurrent_reconciles{{{ctl}}}', as: namespace}
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}) (rate(rest_client_requests_total{{{op}, method!="GET"}}[$__rate_interval]))
                        / (sum by ({by}) (rate(controller_runtime_reconcile_total{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} writes'
                  - prometheus-target:
                      expr: >-
                        sum by ({by}) (rate(rest_client_requests_total{{{op}, method="GET"}}[$__rate_interval]))
                        / (sum by ({by}) (rate(controller_runtime_reconcile_total{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} reads'
            - timeseries:
                title: Bytes to and from the network
                description: >-
                  Network traffic of the operator's Pod, mostly from watches. It includes scrapes and the Pod's other
                  containers.
                worry: Received bytes rise without more requests. Another client then changes watched objects often.
                finding: hot-key
                unit: Bps
                min: 0
                no_data: The operator exposes its network traffic only on Linux.
                targets:
                  - prometheus-target:
                      expr: sum by ({by}, instance) (rate(process_network_receive_bytes_total{{{op}}}[$__rate_interval]))
                      legendFormat: '{{{{instance}}}} in'
                  - prometheus-target:
                      expr: sum by ({by}, instance) (rate(process_network_transmit_bytes_total{{{op}}}[$__rate_interval]))
                      legendFormat: '{{{{instance}}}} out'
      - row:
          title: From KubeRay 1.7 on
          panels:
            - timeseries:
                title: Share of worker time in the limiter
                description: >-
                  Limiter wait divided by busy worker time: the most that raising QPS can save. A wait counts when it
                  ends, so the share is rough in short windows. It is capped at 100%.
                worry: >-
                  It is above {limiter_share:.0%}; the overview's panel Recommended settings says which settings to change. Above
                  {limiter_noticed_share:.0%}, the bucket is sometimes empty.
                finding: client-throttled
                unit: percentunit
                min: 0
                max: 1
                warn: '{limiter_noticed_share}'
                critical: '{limiter_share}'
                no_data: '{since17} With the limiter off (QPS below 0) there is none.'
                targets:
                  - prometheus-target:
                      expr: >-
                        clamp_max(sum by ({by}) (rate(rest_client_rate_limiter_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        / (sum by ({by}) (rate(workqueue_work_duration_seconds_sum{{{op}}}[$__rate_interval])
                        + deriv(workqueue_unfinished_work_seconds{{{op}}}[$__rate_interval])) > 0), 1)
                      legendFormat: '{{{{namespace}}}}/{{{{job}}}}'
            - timeseries:
                title: Requests that waited in the limiter
                description: >-
                  Share of requests that waited more than 5 ms, the first bound of the histogram. Requests that did
                  not wait are part of the total, so the share is exact.
                worry: It is above {limited_requests_share:.0%}. A bucket that runs empty this often is at its ceiling.
                finding: client-throttled
                unit: percentunit
                min: 0
                max: 1
                warn: '{limited_requests_share}'
                no_data: '{since17} With the limiter off (QPS below 0) there is none.'
                targets:
                  - prometheus-target:
                      expr: >-
                        1 - sum by ({by}, verb) (rate(rest_client_rate_limiter_duration_seconds_bucket{{{op}, le="0.005"}}[$__rate_interval]))
                        / (sum by ({by}, verb) (rate(rest_client_rate_limiter_duration_seconds_count{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{verb}}}}'
            - timeseries:
                title: Wait in the limiter by verb
                description: >-
                  Mean wait for a token, by verb. No wait exceeds workers / QPS, so with few workers it stays short even
                  under heavy throttling. Judge by the share of worker time instead.
                worry: It grows with the number of workers while the work done does not.
                finding: client-throttled
                unit: s
                min: 0
                no_data: '{since17} With the limiter off (QPS below 0) there is none.'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}, verb) (rate(rest_client_rate_limiter_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        / (sum by ({by}, verb) (rate(rest_client_rate_limiter_duration_seconds_count{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{verb}}}}'
            - timeseries:
                title: API time by verb, without the limiter
                description: >-
                  Mean request time minus limiter wait. This covers the network, the API server and pauses after a 429.
                  Watches are excluded.
                worry: POST, PUT or PATCH are above {slow_write_seconds:g} s; usually they take {usual_write_seconds:g} s or less.
                finding: api-server-slow
                unit: s
                min: 0
                warn: '{slow_write_seconds}'
                no_data: '{since17}'
                targets:
                  - prometheus-target:
                      expr: >-
                        clamp_min(sum by ({by}, verb) (rate(rest_client_request_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        - (sum by ({by}, verb) (rate(rest_client_rate_limiter_duration_seconds_sum{{{op}}}[$__rate_interval]))
                        or 0 * sum by ({by}, verb) (rate(rest_client_request_duration_seconds_sum{{{op}}}[$__rate_interval]))), 0)
                        / (sum by ({by}, verb) (rate(rest_client_request_duration_seconds_count{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{verb}}}}'
            - heat-map:
                title: Waits in the limiter
                description: Distribution of limiter waits. Requests in the lowest band, up to 5 ms, hardly waited.
                worry: Bands above 5 ms hold a large share of the requests.
                finding: client-throttled
                unit: s
                no_data: '{since17} With the limiter off (QPS below 0) there is none.'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (le) (increase(rest_client_rate_limiter_duration_seconds_bucket{{{op}}}[$__rate_interval]))
                        or on () sum by (le) (increase(rest_client_rate_limiter_duration_seconds{{{op}}}[$__rate_interval]))
                      format: heatmap
                      legendFormat: '{{{{le}}}}'
            - heat-map:
                title: Requests by their time, limiter included
                description: >-
                  Distribution of request times, including the limiter wait. Bands that are also dark in the previous
                  panel are caused by the limiter.
                worry: Bands above 1 s darken, and those of the limiter do not.
                finding: api-server-slow
                unit: s
                no_data: '{since17}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by (le) (increase(rest_client_request_duration_seconds_bucket{{{op}}}[$__rate_interval]))
                        or on () sum by (le) (increase(rest_client_request_duration_seconds{{{op}}}[$__rate_interval]))
                      format: heatmap
                      legendFormat: '{{{{le}}}}'
            - timeseries:
                title: Retries inside the client
                description: >-
                  Retries per second after 429, some 5xx responses and lost connections. Most of them slow a reconcile
                  down without failing it.
                worry: They last for minutes. The API server sheds load or is unreachable.
                finding: api-server-slow
                unit: reqps
                min: 0
                no_data: '{since17}'
                none: {if: 'rate(rest_client_request_duration_seconds_count{{{op}}}[$__rate_interval])', as: code}
                targets:
                  - prometheus-target:
                      expr: sum by ({by}, code) (rate(rest_client_request_retries_total{{{op}}}[$__rate_interval]))
                      legendFormat: '{{{{namespace}}}} {{{{code}}}}'
            - timeseries:
                title: Size of what is sent
                description: Mean size of request bodies by verb, in bytes. Large specs and many status fields cost the API server time.
                worry: It grows over weeks, or is above 100 kB. Such writes are slow everywhere.
                finding: api-server-slow
                unit: bytes
                min: 0
                no_data: '{since17}'
                targets:
                  - prometheus-target:
                      expr: >-
                        sum by ({by}, verb) (rate(rest_client_request_size_bytes_sum{{{op}}}[$__rate_interval]))
                        / (sum by ({by}, verb) (rate(rest_client_request_size_bytes_count{{{op}}}[$__rate_interval])) > 0)
                      legendFormat: '{{{{namespace}}}} {{{{verb}}}}'
