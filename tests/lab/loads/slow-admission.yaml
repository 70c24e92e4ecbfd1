description: 30 RayClusters with 3 workers; Pods take 200 ms to admit
injected: 30 ms API write latency, 200 ms for a new Pod
operator: {release: 1.8.0, cpu_limit_cores: 0.1}
faults:
  rules:
  - {methods: [POST], path: /pods$, delay_ms: 200, jitter_ms: 20}
  - {methods: [GET], delay_ms: 8, jitter_ms: 3}
  - {delay_ms: 30, jitter_ms: 6}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {count: 30, workers: 3}
- wait_ready_seconds: 200.0
