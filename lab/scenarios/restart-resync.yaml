description: the operator restarts with 300 existing clusters; 12 new ones arrive meanwhile
injected: restart; 25 ms writes; 0.3 core
operator: {release: 1.7.0, concurrency: 1, cpu_limit_cores: 0.3}
more_releases: [1.8.0]
existing: {clusters: 300, workers: 3}
faults:
  rules:
  - {methods: [PUT, PATCH, POST], delay_ms: 25}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 0.2
load:
- create: {count: 12, workers: 2, namespaces: [team-c], prefix: new, every_seconds: 0.3}
- wait_ready_seconds: 200.0
- sleep_seconds: 10.0
expected:
  primary: resync-load
  also_accept: [priority-starvation, cpu-limited, workers-saturated, healthy]
  must_not: [client-throttled, error-retries]
  advice: {qps: keep, burst: keep}
