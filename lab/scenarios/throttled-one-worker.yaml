description: 20 RayClusters with 10 workers each, client QPS 5 burst 5
injected: none beyond 10 ms API write latency
operator: {release: 1.7.0, concurrency: 1, qps: 5.0, burst: 5}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 20, workers: 10}
- wait_ready_seconds: 500.0
expected:
  primary: client-throttled
  must_not: [api-server-slow, hot-key, healthy]
  advice: {concurrency: raise, qps: raise, burst: raise}
