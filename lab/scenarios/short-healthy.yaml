description: 6 ready clusters, one small scaling every 4 s
injected: 10 ms API write latency
operator: {concurrency: 1}
more_releases: [1.2.2, 1.4.2, 1.5.1]
existing: {clusters: 6, workers: 2}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 4.0
after_seconds: 2.0
load:
- nudge: {seconds: 16.0, every_seconds: 4.0}
expected:
  primary: healthy
  must_not: [workers-saturated, client-throttled, hot-key, api-server-slow]
  advice: {concurrency: keep, qps: keep, burst: keep}
