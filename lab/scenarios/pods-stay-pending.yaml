description: Pods are created at once but never scheduled
injected: scheduler paused
operator: {release: 1.7.0, concurrency: 4}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
paused: [kube-scheduler]
load:
- create: {count: 40, workers: 3, namespaces: [team-a, team-b]}
- sleep_seconds: 75.0
expected:
  primary: bottleneck-elsewhere
  also_accept: [healthy]
  must_not: [workers-saturated, client-throttled, hot-key, api-server-slow]
  advice: {concurrency: keep, qps: keep, burst: keep}
