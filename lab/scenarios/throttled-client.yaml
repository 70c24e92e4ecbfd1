description: 60 RayClusters with 10 workers each, client QPS 20 burst 30
injected: none beyond 10 ms API write latency
operator: {release: 1.7.0, concurrency: 16, qps: 20.0, burst: 30}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 60, workers: 10}
- wait_ready_seconds: 500.0
expected:
  primary: client-throttled
  must_not: [api-server-slow, hot-key, healthy]
  advice: {qps: raise, burst: raise}
