# The service, and what the sidecar in the operator's Pod needs.
operator:
  namespace: ray-system
  version: 1.7.0
  args: --qps=100 --burst=200
watcher:
  enabled: false
  login: {existingSecret: advisor-watcher}
sidecar:
  enabled: true
  rbac:
    create: true
podMonitor:
  enabled: true
  labels:
    release: monitoring
  additionalLabels: {tier: tools}
