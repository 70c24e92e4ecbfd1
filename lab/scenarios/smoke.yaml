description: 5 RayClusters with 2 workers each created at once
injected: 10 ms API write latency
operator: {release: 1.8.0, concurrency: 1}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 3.0
after_seconds: 3.0
load:
- create: {count: 5, workers: 2}
- wait_ready_seconds: 60.0
