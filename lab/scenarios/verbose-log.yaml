description: as saturated, with the operator's verbose log
injected: 10 ms API write latency
operator: {release: 1.7.0, concurrency: 3, log_level: 5}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 60, workers: 3}
- wait_ready_seconds: 400.0
expected:
  primary: workers-saturated
  also_accept: [healthy]
  must_not: [client-throttled, hot-key]
  advice: {concurrency: raise}
