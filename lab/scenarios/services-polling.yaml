description: 20 RayServices polled every 2 s whose Serve dashboards answer in 300 ms
injected: slow Serve dashboards behind the API server proxy
operator: {release: 1.7.0, concurrency: 1, args: [--use-kubernetes-proxy=true]}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
  dashboard: {delay_ms: 300}
load:
- create: {kind: RayService, count: 20, workers: 1, namespaces: [team-a, team-b], prefix: svc}
- sleep_seconds: 90.0
expected:
  primary: external-call-slow
  also_accept: [workers-saturated]
  must_not: [api-server-slow, client-throttled, healthy, cpu-limited]
  advice: {concurrency: raise}
