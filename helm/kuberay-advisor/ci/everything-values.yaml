# Everything on that goes together.
nameOverride: advisor
commonLabels: {team: ray}
commonAnnotations: {example.com/owner: ray}
global:
  imageRegistry: registry.example.com
  imagePullSecrets: [shared]
image:
  repository: ray/kuberay-advisor
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
imagePullSecrets: [own, shared]
operator:
  namespace: ray-system
  title: prod/eu
  metricsPortName: http-metrics
  selectorLabels:
    app.kubernetes.io/name: kuberay-operator
    app.kubernetes.io/instance: kuberay
serve:
  allowedHosts: ["*.internal.example.com"]
  prometheus:
    url: http://prometheus.monitoring:9090
    mode: operator
    name: prod/eu by Prometheus
    namespace: ray-system
    job: kuberay-operator
    last: 2h
    basicAuth:
      user: reader
      existingSecret: prometheus-reader
    clientCertificate:
      existingSecret: prometheus-client
  login:
    existingSecret: advisor-login
    proxyHeader: X-Forwarded-User
    proxyTrusted: [10.0.0.0/8]
  notify:
    slack: {existingSecret: advisor-slack}
    webhook: {existingSecret: advisor-webhook, key: address}
    severities: [critical, warning, info]
    cooldown: 1d
    useProxy: true
  persistence:
    enabled: true
    existingClaim: advisor-history
  service:
    type: LoadBalancer
    nodePort: 30095
    loadBalancerSourceRanges: [10.0.0.0/8]
    ipFamilyPolicy: PreferDualStack
    annotations: {example.com/internal: "true"}
    labels: {tier: tools}
  pathPrefix: /advisor
  ingress:
    enabled: true
    className: nginx
    hosts: [advisor.example.com]
    tls:
      - {secretName: advisor-tls, hosts: [advisor.example.com]}
    annotations: {example.com/timeout: 1m}
    labels: {tier: tools}
  httpRoute:
    enabled: true
    parentRefs: [{name: public, namespace: gateways}]
    hostnames: [advisor.gateway.example.com]
    filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: X-Robots-Tag, value: noindex}]}}]
    annotations: {example.com/owner: tools}
    labels: {tier: tools}
  serviceAccount:
    name: advisor
    annotations: {example.com/role: reader}
  podDisruptionBudget: {enabled: true}
  resources:
    limits: {cpu: 1, memory: 1Gi}
    requests: {cpu: 200m, memory: 256Mi}
  labels: {tier: tools}
  annotations: {example.com/owner: tools}
  podLabels: {tier: tools}
  podAnnotations: {example.com/owner: tools}
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{key: tools, operator: Exists}]
  affinity: {nodeAffinity: {}}
  topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}
  priorityClassName: tools
  runtimeClassName: gvisor
  schedulerName: ours
  hostAliases: [{ip: 10.0.0.9, hostnames: [mimir.example.com]}]
  dnsPolicy: ClusterFirst
  dnsConfig: {options: [{name: ndots, value: "1"}]}
  extraArgs: [--schedule-interval=3m]
  extraEnv: [{name: HTTPS_PROXY, value: "http://proxy.example.com:3128"}]
  extraEnvFrom: [{configMapRef: {name: proxies}}]
  extraVolumes: [{name: extra, emptyDir: {}}]
  extraVolumeMounts: [{name: extra, mountPath: /extra}]
  extraContainers: [{name: beside, image: "registry.example.com/beside:1"}]
  initContainers: [{name: before, image: "registry.example.com/before:1"}]
watcher:
  login: {existingSecret: advisor-watcher, key: bearer}
  apiServerMetrics: {enabled: true}
  webhookConfigurations: {enabled: true}
  rayLogs: {enabled: true}
  scrapeInterval: 10s
  qps: 2.5
  burst: 5
  keys: 50
  maxSeries: 1000
  cpuBudget: 0.1
  memoryLimit: 160
  service: {type: NodePort, nodePort: 30090}
  serviceAccount: {create: false, name: watcher}
  podDisruptionBudget: {enabled: true}
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1}}
  extraArgs: [--reconcile-concurrency=2]
  extraEnv: [{name: TZ, value: UTC}]
  extraEnvFrom: [{secretRef: {name: proxies, optional: true}}]
  extraVolumes: [{name: extra, emptyDir: {}}]
  extraVolumeMounts: [{name: extra, mountPath: /extra}]
  extraContainers: [{name: beside, image: "registry.example.com/beside:1"}]
rbac:
  extraRules:
    - {apiGroups: [""], resources: [events], verbs: [list, watch]}
  annotations: {example.com/owner: ray}
serviceMonitor:
  enabled: true
  namespace: monitoring
  releaseLabel: monitoring
  labels: {tier: tools}
  annotations: {example.com/owner: ray}
  interval: 30s
  scrapeTimeout: 10s
  scheme: https
  tlsConfig: {insecureSkipVerify: true}
  bearerTokenFile: /var/run/token
  relabelings: [{targetLabel: cluster, replacement: prod-eu}]
  metricRelabelings: [{action: labeldrop, regex: quality}]
  honorLabels: true
  jobLabel: app.kubernetes.io/name
  targetLabels: [team]
  sampleLimit: 2000
  labelLimit: 30
prometheusRule:
  enabled: true
  namespace: monitoring
  releaseLabel: monitoring
  labels: {tier: tools}
  annotations: {example.com/owner: ray}
  interval: 30s
  operatorJob: kuberay/.*
  operatorContainer: manager
  runbooks: https://runbooks.example.com/ray/
  disabledAlerts: [KubeRayAdviceOpen]
  alertLabels: {team: ray}
  extraGroups: [{name: ours, rules: [{record: "ours:one", expr: vector(1)}]}]
dashboards:
  enabled: true
  namespace: monitoring
  label: dashboards
  labelValue: "yes"
  folderAnnotation: folder
  folder: Ray
  labels: {tier: tools}
  annotations: {example.com/owner: ray}
networkPolicy:
  enabled: true
  serveFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: gateways}}}]
  watcherFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  egress:
    dnsTo: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
    apiServerPorts: [6443]
    apiServerTo: [{ipBlock: {cidr: 10.1.0.0/24}}]
    prometheusTo: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
    prometheusPorts: [9090]
    serveExtra: [{ports: [{protocol: TCP, port: 443}]}]
    watcherExtra: [{ports: [{protocol: TCP, port: 4317}]}]
extraManifests:
  - apiVersion: v1
    kind: ConfigMap
    metadata:
      name: '{{ include "kuberay-advisor.name" . }}-extra'
    data: {said: as a map}
  - |
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: {{ include "kuberay-advisor.name" . }}-text
    data: {said: as text}
