description: 40 RayClusters with 3 workers; the API server works on two writes at a time
injected: writes take 40 ms and wait for one of 2 seats
operator: {release: 1.8.0, cpu_limit_cores: 0.1}
faults:
  rules:
  - {methods: [POST, PUT, PATCH, DELETE], path: /(pods|services|rayclusters), delay_ms: 40, jitter_ms: 6, seats: 2}
  - {methods: [GET], delay_ms: 8, jitter_ms: 3}
  - {delay_ms: 30, jitter_ms: 6}
before_seconds: 4.0
after_seconds: 2.0
load:
- create: {count: 40, workers: 3}
- wait_ready_seconds: 200.0
