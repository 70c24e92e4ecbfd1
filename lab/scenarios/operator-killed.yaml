description: the operator is killed while 60 RayClusters start, and comes back 2 s later
injected: kill of the operator; 10 ms API write latency
operator: {release: 1.7.0, concurrency: 2}
faults:
  rules:
  - {methods: [GET], delay_ms: 4, jitter_ms: 2}
  - {delay_ms: 10, jitter_ms: 4}
load:
- create: {count: 60, workers: 4}
- sleep_seconds: 4.0
- part: {name: operator, do: kill}
- sleep_seconds: 2.0
- part: {name: operator, do: restart}
- wait_ready_seconds: 200.0
- sleep_seconds: 10.0
expected:
  primary: resync-load
  also_accept: [workers-saturated]
  must_not: [client-throttled, hot-key, api-server-slow, error-retries]
  advice: {qps: keep, burst: keep}
