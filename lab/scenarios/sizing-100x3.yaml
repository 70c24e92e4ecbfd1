description: KubeRay's benchmark of 100 RayClusters with 3 workers each
injected: 10 ms API write latency
operator: {release: 1.8.0}
more_settings: [[4, 100, 200], [10, 100, 200]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 2.0
load:
- create: {count: 100, workers: 3}
- wait_ready_seconds: 400.0
