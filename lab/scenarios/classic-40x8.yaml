description: 40 RayClusters with 8 workers each on KubeRay 1.6.1, for forecasts of another QPS
injected: 40 ms API write latency
operator: {release: 1.6.1, concurrency: 16, qps: 20.0, burst: 50}
more_settings: [[16, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 40, jitter_ms: 16}
before_seconds: 2.0
load:
- create: {count: 40, workers: 8}
- wait_ready_seconds: 400.0
