description: 16 RayServices, polled through their dashboards
injected: 30 ms API write latency, dashboards answer in 200 ms
operator: {release: 1.8.0, cpu_limit_cores: 0.1, args: [--use-kubernetes-proxy=true]}
faults:
  rules:
  - {methods: [GET], delay_ms: 8, jitter_ms: 3}
  - {delay_ms: 30, jitter_ms: 6}
  dashboard: {delay_ms: 200}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {kind: RayService, count: 16, workers: 1, prefix: svc}
- sleep_seconds: 30.0
