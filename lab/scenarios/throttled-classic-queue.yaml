description: 40 RayClusters with 8 workers each, client QPS 12 burst 20
injected: none beyond 10 ms API write latency
operator: {release: 1.6.1, concurrency: 12, qps: 12.0, burst: 20}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 40, workers: 8}
- wait_ready_seconds: 500.0
expected:
  primary: client-throttled
  also_accept: [insufficient-data]
  must_not: [api-server-slow, hot-key, healthy]
  advice: {qps: raise, burst: raise}
