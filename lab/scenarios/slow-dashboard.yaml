description: 40 RayJobs whose dashboards answer in 1500 ms
injected: slow Ray dashboards behind the API server proxy
operator: {release: 1.7.0, concurrency: 2, args: [--use-kubernetes-proxy=true]}
more_releases: [1.8.0]
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
  dashboard: {delay_ms: 1500}
load:
- create: {kind: RayJob, count: 40, workers: 1, namespaces: [team-a, team-b], prefix: job}
- sleep_seconds: 110.0
expected:
  primary: external-call-slow
  also_accept: [workers-saturated]
  must_not: [api-server-slow, client-throttled, healthy, cpu-limited]
  advice: {concurrency: raise}
