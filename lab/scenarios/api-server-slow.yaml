description: 60 RayClusters with 5 workers while API writes take 400 ms and more
injected: API write latency 400 ms + exponential 200 ms
operator: {release: 1.7.0, concurrency: 10}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [GET], delay_ms: 30, jitter_ms: 2}
  - {delay_ms: 400, jitter_ms: 200}
load:
- create: {count: 60, workers: 5}
- wait_ready_seconds: 500.0
expected:
  primary: api-server-slow
  also_accept: [workers-saturated]
  must_not: [client-throttled, hot-key, healthy, cpu-limited]
  advice: {concurrency: raise, qps: keep, burst: keep}
