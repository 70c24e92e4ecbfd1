description: only the standby replica is scraped while the leader works
injected: two replicas
operator: {release: 1.7.0, concurrency: 2, standby: true}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
after_seconds: 9.0
load:
- create: {count: 20, workers: 3, namespaces: [team-a]}
- sleep_seconds: 50.0
expected:
  primary: not-leader
  also_accept: [metrics-missing]
  must_not: [healthy, workers-saturated, over-provisioned]
  advice: {concurrency: no-number, qps: no-number, burst: no-number}
