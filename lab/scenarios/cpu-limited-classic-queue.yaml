description: 60 RayClusters with 5 workers, operator CPU limit 0.08 cores
injected: CFS quota; 10 ms API write latency
operator: {release: 1.6.1, concurrency: 8, cpu_limit_cores: 0.08}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 60, workers: 5}
- wait_ready_seconds: 500.0
expected:
  primary: cpu-limited
  must_not: [workers-saturated, client-throttled, hot-key, healthy]
  advice: {cpu_cores: raise}
