description: KubeRay's benchmark of 1,000 RayClusters with 3 workers each
injected: 10 ms API write latency
operator: {release: 1.8.0}
more_settings: [[8, 400, 800]]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 2.0
load:
- create: {count: 1000, workers: 3}
- wait_ready_seconds: 400.0
