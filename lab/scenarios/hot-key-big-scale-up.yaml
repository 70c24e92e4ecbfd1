description: 20 small clusters; one is scaled to 500 workers
injected: 25 ms API write latency
operator: {release: 1.7.0, concurrency: 8}
existing: {clusters: 20, workers: 2}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 25, jitter_ms: 4}
before_seconds: 15.0
load:
- scale: {clusters: [team-a/rc-000], workers: 500}
- wait_ready_seconds: 300.0
expected:
  primary: hot-key
  also_accept: [api-server-slow]
  must_not: [workers-saturated, error-retries]
  advice: {concurrency: keep}
