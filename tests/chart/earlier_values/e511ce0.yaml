# The chart's values.yaml at commit e511ce0, without its comments.
nameOverride: ''
fullnameOverride: ''
namespaceOverride: ''
commonLabels: {}
commonAnnotations: {}
global:
  imageRegistry: ''
  imagePullSecrets: []
image: {registry: '', repository: kuberay-advisor, tag: '', digest: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
operator:
  namespace: ''
  name: kuberay-operator
  title: ''
  selectorLabels: {}
  serviceAccountName: kuberay-operator
  metricsUrl: ''
  watchNamespaces: []
  cpuLimit: 0.1
  version: ''
  args: ''
serve:
  enabled: true
  replicas: 1
  port: 8095
  listenAddress: 0.0.0.0
  allowedHosts: []
  readFromSidecar: true
  sidecarInterval: 15s
  config: {}
  prometheus:
    url: ''
    mode: fleet
    name: prometheus
    tenant: ''
    cluster: ''
    namespace: ''
    job: ''
    matchers: []
    last: ''
    bearerToken: {existingSecret: '', key: token}
    basicAuth: {user: '', existingSecret: '', key: password}
    ca: {existingConfigMap: '', key: ca.crt}
    clientCertificate: {existingSecret: ''}
    extra: {}
  login:
    existingSecret: ''
    key: token
    proxyHeader: ''
    proxyTrusted: []
  notify:
    slack: {existingSecret: '', key: url}
    webhook: {existingSecret: '', key: url}
    severities: [critical]
    cooldown: 6h
  persistence:
    enabled: false
    existingClaim: ''
    storageClass: ''
    accessModes: [ReadWriteOnce]
    size: 2Gi
    annotations: {}
    labels: {}
    emptyDirSizeLimit: 1Gi
  service:
    type: ClusterIP
    port: 8095
    nodePort: 0
    loadBalancerSourceRanges: []
    ipFamilyPolicy: ''
    annotations: {}
    labels: {}
  ingress:
    enabled: false
    className: ''
    hosts: []
    tls: []
    annotations: {}
    labels: {}
  httpRoute:
    enabled: false
    parentRefs: []
    hostnames: []
    filters: []
    annotations: {}
    labels: {}
  serviceAccount:
    create: true
    name: ''
    automount: false
    annotations: {}
  podDisruptionBudget: {enabled: false}
  strategy: {}
  resources:
    requests: {cpu: 100m, memory: 192Mi}
    limits: {memory: 768Mi}
  livenessProbe: {initialDelaySeconds: 0, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6, successThreshold: 1}
  readinessProbe: {initialDelaySeconds: 0, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3, successThreshold: 1}
  startupProbe: {initialDelaySeconds: 0, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 90, successThreshold: 1}
  terminationGracePeriodSeconds: 30
  revisionHistoryLimit: 3
  labels: {}
  annotations: {}
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  runtimeClassName: ''
  schedulerName: ''
  hostAliases: []
  dnsPolicy: ''
  dnsConfig: {}
  extraArgs: []
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  initContainers: []
watcher:
  enabled: true
  replicas: 1
  port: 8090
  listenAddress: 0.0.0.0
  log: {enabled: true}
  watch: {enabled: true}
  scrapeInterval: 5s
  qps: 10
  burst: 20
  keys: 20
  maxSeries: 500
  cpuBudget: 0.05
  memoryLimit: 128
  service:
    type: ClusterIP
    port: 8090
    nodePort: 0
    loadBalancerSourceRanges: []
    ipFamilyPolicy: ''
    annotations: {}
    labels: {}
  serviceAccount:
    create: true
    name: ''
    automount: true
    annotations: {}
  podDisruptionBudget: {enabled: false}
  strategy: {}
  resources:
    requests: {cpu: 50m, memory: 96Mi}
    limits: {memory: 256Mi}
  livenessProbe: {initialDelaySeconds: 0, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6, successThreshold: 1}
  readinessProbe: {initialDelaySeconds: 0, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3, successThreshold: 1}
  startupProbe: {initialDelaySeconds: 0, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 30, successThreshold: 1}
  terminationGracePeriodSeconds: 10
  revisionHistoryLimit: 3
  labels: {}
  annotations: {}
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  runtimeClassName: ''
  schedulerName: ''
  hostAliases: []
  dnsPolicy: ''
  dnsConfig: {}
  extraArgs: []
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  initContainers: []
sidecar:
  enabled: false
  port: 8090
  service:
    annotations: {}
    labels: {}
  rbac: {create: false}
rbac:
  create: true
  clusterWide: true
  useExistingRole: ''
  extraRules: []
  annotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
openshift: false
tmpSizeLimit: 256Mi
serviceMonitor:
  enabled: false
  namespace: ''
  releaseLabel: ''
  labels: {}
  annotations: {}
  interval: ''
  scrapeTimeout: ''
  scheme: http
  tlsConfig: {}
  authorization: {}
  bearerTokenFile: ''
  relabelings: []
  metricRelabelings: []
  honorLabels: false
  jobLabel: ''
  targetLabels: []
  sampleLimit: 0
  labelLimit: 0
podMonitor:
  enabled: false
  namespace: ''
  releaseLabel: ''
  labels: {}
  annotations: {}
  interval: ''
  scrapeTimeout: ''
  scheme: http
  tlsConfig: {}
  authorization: {}
  relabelings: []
  metricRelabelings: []
  honorLabels: false
  jobLabel: ''
  podTargetLabels: []
  sampleLimit: 0
  labelLimit: 0
prometheusRule:
  enabled: false
  namespace: ''
  releaseLabel: ''
  labels: {}
  annotations: {}
  interval: 1m
  operatorJob: .*kuberay-operator.*
  operatorContainer: kuberay-operator
  advisorJob: ''
  runbooks: https://kuberay-advisor.example/docs
  disabledAlerts: []
  alertLabels: {}
  extraGroups: []
dashboards:
  enabled: false
  namespace: ''
  label: grafana_dashboard
  labelValue: '1'
  folderAnnotation: grafana_folder
  folder: KubeRay
  labels: {}
  annotations: {}
networkPolicy:
  enabled: false
  serveFrom: []
  watcherFrom: []
  egress:
    enabled: true
    dnsTo: []
    apiServerPorts: [443, 6443]
    apiServerTo: []
    prometheusTo: []
    prometheusPorts: []
    serveExtra: []
    watcherExtra: []
tests: {enabled: true}
extraManifests: []
