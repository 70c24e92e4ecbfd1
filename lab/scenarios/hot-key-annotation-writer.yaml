description: 12 clusters; another client writes an annotation of one of them 40 times a second
injected: annotation writer; 10 ms API write latency
operator: {release: 1.7.0, concurrency: 4}
more_releases: [1.8.0]
existing: {clusters: 12, workers: 40}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 15.0
load:
- write: {field: annotations, clusters: [team-b/rc-001], per_second: 40.0, seconds: 60.0}
expected:
  primary: hot-key
  also_accept: [healthy]
  must_not: [workers-saturated, client-throttled, error-retries]
  advice: {concurrency: keep, qps: keep, burst: keep}
