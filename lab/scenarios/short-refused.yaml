description: every Pod of one namespace is refused, which each release logs in its own words
injected: 403 on POST of Pods in one of three namespaces
operator: {concurrency: 4}
more_releases: [1.2.2, 1.4.2, 1.5.1]
faults:
  rules:
  - {methods: [POST], path: /namespaces/team-b/pods, status: 403}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {count: 12, workers: 1}
- sleep_seconds: 20.0
expected:
  primary: error-retries
  must_not: [workers-saturated, client-throttled, healthy, write-conflicts]
  advice: {concurrency: keep, qps: keep, burst: keep}
