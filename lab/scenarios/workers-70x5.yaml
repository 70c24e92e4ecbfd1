description: 70 RayClusters with 5 workers each on KubeRay 1.8.0, for forecasts of more workers
injected: 25 ms API write latency
operator: {release: 1.8.0}
more_settings: [[2, 100, 200], [4, 100, 200], [10, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 25, jitter_ms: 10}
before_seconds: 2.0
load:
- create: {count: 70, workers: 5}
- wait_ready_seconds: 400.0
