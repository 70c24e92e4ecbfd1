description: 20 RayClusters with 5 workers at QPS 10
injected: 30 ms API write latency
operator: {release: 1.8.0, cpu_limit_cores: 0.1, qps: 10, burst: 20}
faults:
  rules:
  - {methods: [GET], delay_ms: 8, jitter_ms: 3}
  - {delay_ms: 30, jitter_ms: 6}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {count: 20, workers: 5}
- wait_ready_seconds: 200.0
