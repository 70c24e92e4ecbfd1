description: 60 RayClusters with 5 workers each on KubeRay 1.6.1, for forecasts of another QPS
injected: 20 ms API write latency
operator: {release: 1.6.1, concurrency: 6, qps: 20.0, burst: 30}
more_settings: [[6, 40, 80], [6, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 20, jitter_ms: 8}
before_seconds: 2.0
load:
- create: {count: 60, workers: 5}
- wait_ready_seconds: 400.0
