description: 250 clusters fail together on the classic queue
injected: 500 on every Pod POST
operator: {release: 1.6.1, concurrency: 8}
faults:
  rules:
  - {methods: [POST], path: /pods, status: 500}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 250, workers: 1}
- sleep_seconds: 100.0
expected:
  primary: error-retries
  also_accept: [queue-limiter-bound]
  must_not: [workers-saturated, client-throttled, healthy]
  advice: {concurrency: keep, qps: keep, burst: keep}
