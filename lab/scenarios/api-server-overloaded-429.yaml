description: API server answers a third of the writes with 429
injected: 429 with Retry-After 1 s on 35 % of Pod and RayCluster writes
operator: {release: 1.7.0, concurrency: 12}
faults:
  rules:
  - {methods: [POST, PUT, PATCH], path: /(pods|rayclusters), status: 429, probability: 0.35, retry_after_seconds: 1, delay_ms: 30}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 50, workers: 5}
- wait_ready_seconds: 400.0
expected:
  primary: api-server-slow
  must_not: [workers-saturated, client-throttled, hot-key, healthy]
  advice: {concurrency: keep, qps: keep, burst: keep}
