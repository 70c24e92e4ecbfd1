description: 100 RayClusters with 5 workers each created at once
injected: 10 ms API write latency
operator: {release: 1.7.0, concurrency: 1}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 100, workers: 5}
- wait_ready_seconds: 400.0
expected:
  primary: workers-saturated
  must_not: [client-throttled, hot-key, healthy, error-retries]
  advice: {concurrency: raise}
