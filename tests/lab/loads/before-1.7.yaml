description: 50 RayClusters with 3 workers on KubeRay 1.6.1
injected: 30 ms API write latency
operator: {release: 1.6.1, cpu_limit_cores: 0.1}
faults:
  rules:
  - {methods: [GET], delay_ms: 8, jitter_ms: 3}
  - {delay_ms: 30, jitter_ms: 6}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {count: 50, workers: 3}
- wait_ready_seconds: 200.0
