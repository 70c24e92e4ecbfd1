description: 200 RayClusters with 3 workers each on KubeRay 1.6.1, for forecasts of another QPS
injected: 15 ms API write latency
operator: {release: 1.6.1, concurrency: 2, qps: 20.0, burst: 30}
more_settings: [[2, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 15, jitter_ms: 6}
before_seconds: 2.0
load:
- create: {count: 200, workers: 3}
- wait_ready_seconds: 400.0
