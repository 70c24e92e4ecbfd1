description: 90 RayClusters with 4 workers each on KubeRay 1.8.0, for forecasts of more workers
injected: 35 ms API write latency
operator: {release: 1.8.0}
more_settings: [[2, 100, 200], [4, 100, 200], [8, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 35, jitter_ms: 12}
before_seconds: 2.0
load:
- create: {count: 90, workers: 4}
- wait_ready_seconds: 400.0
