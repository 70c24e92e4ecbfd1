description: the load of saturated-one-worker after concurrency was raised to 10
injected: 10 ms API write latency
operator: {release: 1.7.0, concurrency: 10}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 100, workers: 5}
- wait_ready_seconds: 400.0
expected:
  primary: api-server-slow
  also_accept: [contention, workers-saturated]
  must_not: [healthy, hot-key, client-throttled, error-retries]
  advice: {concurrency: keep, qps: keep, burst: keep}
