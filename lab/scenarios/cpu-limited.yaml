description: 100 RayClusters with 5 workers, operator CPU limit 0.1 cores
injected: CFS quota; 10 ms API write latency
operator: {release: 1.7.0, concurrency: 10, cpu_limit_cores: 0.1}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 100, workers: 5}
- wait_ready_seconds: 500.0
expected:
  primary: cpu-limited
  must_not: [workers-saturated, client-throttled, hot-key, healthy]
  advice: {cpu_cores: raise}
