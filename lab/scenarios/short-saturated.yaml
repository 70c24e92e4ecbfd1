description: 50 RayClusters with 2 workers each for one reconcile worker, which stays below 20 Pods a second
injected: 50 ms API write latency
operator: {concurrency: 1}
more_releases: [1.2.2, 1.4.2, 1.5.1]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 50, jitter_ms: 4}
before_seconds: 4.0
load:
- create: {count: 50, workers: 2}
- wait_ready_seconds: 120.0
expected:
  primary: workers-saturated
  must_not: [client-throttled, hot-key, healthy, error-retries]
  advice: {concurrency: raise}
