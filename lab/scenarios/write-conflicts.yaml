description: another client labels 24 RayClusters 120 times a second while they start
injected: label writer on the same objects; 120 ms before each status write
operator: {release: 1.7.0, concurrency: 6}
faults:
  rules:
  - {methods: [PUT, PATCH], path: /rayclusters/.*/status, delay_ms: 120, jitter_ms: 60}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 24, workers: 4}
- write: {field: labels, per_second: 30.0, writers: 4, seconds: 70.0}
expected:
  primary: write-conflicts
  also_accept: [error-retries, healthy]
  must_not: [workers-saturated, client-throttled, cpu-limited]
  advice: {concurrency: keep, qps: keep, burst: keep}
