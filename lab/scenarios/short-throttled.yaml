description: 50 RayClusters with 8 workers each at QPS 20, which 1.2 has fixed; 1.4 has no limiter
injected: none beyond 10 ms API write latency
operator: {concurrency: 4, qps: 20.0, burst: 30}
more_releases: [1.2.2, 1.4.2, 1.5.1]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 4.0
load:
- create: {count: 50, workers: 8}
- wait_ready_seconds: 120.0
expected:
  primary: client-throttled
  must_not: [api-server-slow, hot-key, healthy]
  advice: {qps: raise, burst: raise}
expected_on:
  1.4.2:
    primary: workers-saturated
    also_accept: [healthy]
    must_not: [client-throttled, hot-key]
    advice: {qps: keep, burst: keep}
