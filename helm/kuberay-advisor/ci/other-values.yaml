# Every value of the service and the sidecar that no other set changes.
fullnameOverride: tuning
namespaceOverride: tools
image: {registry: registry.example.com, tag: "1.2"}
nativeHistograms: never
operator:
  name: ray-operator
  namespace: ray-system
  serviceAccountName: ray-operator
serve:
  replicas: 0
  port: 9095
  listenAddress: "::"
  sidecarInterval: 30s
  prometheus:
    url: https://thanos.example.com
    cluster: prod-eu
    bearerToken: {existingSecret: thanos, key: bearer}
    ca: {existingConfigMap: our-ca, key: bundle.pem}
  login: {existingSecret: advisor-login, key: readers}
  notify:
    slack: {existingSecret: advisor-slack, key: address}
  persistence:
    enabled: true
    storageClass: "-"
    accessModes: [ReadWriteOncePod]
    size: 10Gi
    annotations: {helm.sh/resource-policy: keep}
    labels: {tier: tools}
  service: {port: 80}
  serviceAccount: {create: false, automount: true}
  strategy: {type: Recreate}
  livenessProbe: {periodSeconds: 20}
  readinessProbe: {periodSeconds: 20}
  startupProbe: {failureThreshold: 300}
  terminationGracePeriodSeconds: 60
  revisionHistoryLimit: 1
watcher: {enabled: false}
sidecar:
  enabled: true
  port: 9090
  service:
    annotations: {example.com/owner: ray}
    labels: {tier: tools}
podSecurityContext: {runAsUser: 1000}
securityContext: {privileged: false}
tmpSizeLimit: 64Mi
podMonitor:
  enabled: true
  namespace: monitoring
  releaseLabel: monitoring
  annotations: {example.com/owner: ray}
  interval: 30s
  scrapeTimeout: 10s
  scheme: https
  tlsConfig: {insecureSkipVerify: true}
  authorization: {credentials: {name: all, key: token}}
  relabelings: [{targetLabel: cluster, replacement: prod-eu}]
  metricRelabelings: [{action: labeldrop, regex: quality}]
  honorLabels: true
  jobLabel: app.kubernetes.io/component
  podTargetLabels: [team]
  sampleLimit: 2000
  labelLimit: 30
prometheusRule: {enabled: true, advisorJob: tuning|ray, keepFiring: false}
networkPolicy:
  enabled: true
  egress: {enabled: false}
