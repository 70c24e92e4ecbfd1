description: 60 ready clusters, one small scaling every 10 s
injected: 10 ms API write latency
operator: {release: 1.7.0, concurrency: 1}
more_releases: [1.8.0]
existing: {clusters: 60, workers: 2}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 25.0
load:
- nudge: {seconds: 80.0, every_seconds: 10.0}
expected:
  primary: healthy
  must_not: [workers-saturated, client-throttled, hot-key, api-server-slow]
  advice: {concurrency: keep, qps: keep, burst: keep}
