description: 64 workers for a trickle of work
injected: none
operator: {release: 1.7.0, concurrency: 64}
existing: {clusters: 30, workers: 2}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 20.0
load:
- nudge: {seconds: 80.0, every_seconds: 4.0}
expected:
  primary: over-provisioned
  also_accept: [healthy]
  must_not: [workers-saturated, client-throttled, api-server-slow, hot-key]
  advice: {concurrency: keep, qps: keep, burst: keep}
