description: Ray runs, but the head's readiness probe asks a port on which nothing listens.
before:
  - ray:
      head_container: {readinessProbe: {httpGet: {path: /healthz, port: 8266}, periodSeconds: 5}}
  # Healthy Ray also fails its first probes.
  - run: kubectl get events --namespace=team-a --field-selector=reason=Unhealthy --output=jsonpath={.items[*].count}
    until: '\b(2[5-9]|[3-9]\d)\b'
expected: {kind: probe-fails, object: RayCluster team-a/demo, message: 'Readiness probe failed.*8266'}
