description: 100 RayClusters with 3 workers each on KubeRay 1.6.1, for forecasts of another QPS
injected: 10 ms API write latency
operator: {release: 1.6.1, concurrency: 2, qps: 20.0, burst: 30}
more_settings: [[2, 100, 200], [8, 20, 30], [8, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 2.0
load:
- create: {count: 100, workers: 3}
- wait_ready_seconds: 400.0
