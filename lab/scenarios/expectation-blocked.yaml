description: workers stuck Terminating block the delete expectation of five groups; they are then scaled up and nothing
  happens
injected: finalizers on worker Pods
operator: {release: 1.7.0, concurrency: 2}
existing: {clusters: 10, workers: 4}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 15.0
load:
- hold: {namespace: team-a}
- scale: {clusters: [team-a/rc-000, team-a/rc-002, team-a/rc-004, team-a/rc-006, team-a/rc-008], workers: 1}
- sleep_seconds: 20.0
- scale: {clusters: [team-a/rc-000, team-a/rc-002, team-a/rc-004, team-a/rc-006, team-a/rc-008], workers: 6}
- sleep_seconds: 60.0
- hold: {namespace: team-a, release: true}
expected:
  primary: cache-lag
  also_accept: [bottleneck-elsewhere, healthy]
  must_not: [workers-saturated, client-throttled, api-server-slow]
  advice: {concurrency: keep, qps: keep, burst: keep}
