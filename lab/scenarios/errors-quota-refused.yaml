description: every Pod of one namespace is refused (quota)
injected: 403 on POST of Pods in one of three namespaces
operator: {release: 1.7.0, concurrency: 4}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [POST], path: /namespaces/team-b/pods, status: 403}
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 45, workers: 3}
- sleep_seconds: 90.0
expected:
  primary: error-retries
  must_not: [workers-saturated, client-throttled, healthy, write-conflicts]
  advice: {concurrency: keep, qps: keep, burst: keep}
