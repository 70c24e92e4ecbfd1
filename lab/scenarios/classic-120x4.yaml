description: 120 RayClusters with 4 workers each on KubeRay 1.6.1 with one worker, for forecasts of another QPS
injected: 8 ms API write latency
operator: {release: 1.6.1, qps: 20.0, burst: 30}
more_settings: [[1, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 8, jitter_ms: 4}
before_seconds: 2.0
load:
- create: {count: 120, workers: 4}
- wait_ready_seconds: 400.0
