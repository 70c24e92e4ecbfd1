# Replaces the chart's name in names and in the label app.kubernetes.io/name.
nameOverride: ""
# Replaces the whole name of what the chart makes, which is otherwise made of the release's and the chart's name.
fullnameOverride: ""
# Namespace of everything that does not have to be with the operator; the release's if empty.
namespaceOverride: ""
# Labels of every object and Pod. They cannot override selector labels.
commonLabels: {}
# Annotations of every object; Pods have their own.
commonAnnotations: {}

# Values shared by parent charts.
global:
  # Registry of the image; wins over image.registry.
  imageRegistry: ""
  # Names of Secrets to pull images with, beside imagePullSecrets.
  imagePullSecrets: []

# The image, one for all parts. `make image` builds it.
image:
  # Registry, such as registry.example.com; none is added if empty.
  registry: ""
  # Repository.
  repository: kuberay-advisor
  # Tag; the chart's appVersion if empty.
  tag: ""
  # Digest such as sha256:...; wins over the tag.
  digest: ""
  # When it is pulled: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent

# Names of Secrets to pull the image with.
imagePullSecrets: []

# The KubeRay operator that is watched.
operator:
  # Its namespace; the release's if empty.
  namespace: ""
  # Name of its Deployment and Service.
  name: kuberay-operator
  # Its name on pages and in metrics of the service; NAMESPACE/NAME if empty.
  title: ""
  # Labels of its Pods, to find them; app.kubernetes.io/name: kuberay-operator if empty, as KubeRay's chart has it. KubeRay's plain manifests have
  # app.kubernetes.io/component: kuberay-operator.
  selectorLabels: {}
  # Its service account; only with sidecar.rbac.create.
  serviceAccountName: kuberay-operator
  # Its /metrics; http://NAME.NAMESPACE.svc:8080/metrics if empty.
  metricsUrl: ""
  # Namespaces in which it watches Ray objects (watchNamespace of KubeRay's chart); empty for all.
  watchNamespaces: []
  # Its CPU limit in cores; the watcher's scrapes take at most 10 % of it.
  cpuLimit: 0.1
  # Its release, such as 1.7.0, if neither metrics nor log show it.
  version: ""
  # Its command line, if no source shows it, such as "--qps=100 --burst=200".
  args: ""

# The service: pages, API and metrics, with the history of what was found.
serve:
  # Whether it is installed.
  enabled: true
  # 1, or 0 to stop it. Never more: the history is one SQLite file, and two would send every notice twice.
  replicas: 1
  # Port of the container.
  port: 8095
  # Address that it listens at; "::" where Pods have IPv6 addresses only.
  listenAddress: 0.0.0.0
  # Allowed host names, in addition to those of the Service, of ingress and of httpRoute.
  allowedHosts: []
  # Whether the service reads the operator through the watcher or the sidecar, whichever is enabled.
  readFromSidecar: true
  # How often it stores their metrics by key and priority, 1s to 10m.
  sidecarInterval: 15s
  # Tables of the service's TOML file by name (schedule, store, whatif, notify, login, defaults), and operators, a list beside what
  # this chart adds. See docs/service.md. The chart sets listen and store.path, and refuses them here.
  config: {}

  # A Prometheus, Thanos, Mimir or VictoriaMetrics to read from, beside or instead of the watcher.
  prometheus:
    # Its address, up to the path before /api/v1; none is read if empty.
    url: ""
    # fleet: every KubeRay operator that it has. operator: the one that the keys below select.
    mode: fleet
    # Its name on pages.
    name: prometheus
    # Tenant of a Mimir or Cortex.
    tenant: ""
    # The cluster, if it has several.
    cluster: ""
    # Namespace of the operator, as its series have it.
    namespace: ""
    # Scrape job of the operator.
    job: ""
    # Additional matchers such as env="prod".
    matchers: []
    # How far back an analysis looks; as far as config.schedule.last says if empty.
    last: ""
    # The bearer token, in an existing Secret.
    bearerToken:
      # Name of the Secret; no token if empty.
      existingSecret: ""
      # Its key.
      key: token
    # The password of basic authentication, in an existing Secret.
    basicAuth:
      # Name of the user; no basic authentication if empty.
      user: ""
      # Name of the Secret.
      existingSecret: ""
      # Its key.
      key: password
    # CA certificates to trust, in an existing ConfigMap.
    ca:
      # Name of the ConfigMap; those of the image if empty.
      existingConfigMap: ""
      # Its key.
      key: ca.crt
    # A client certificate, in a Secret of the type kubernetes.io/tls that exists.
    clientCertificate:
      # Name of the Secret; no client certificate if empty.
      existingSecret: ""
    # Additional keys of the table, as docs/formats.md lists them for prometheus.
    extra: {}

  # Authentication. Without a token or a proxy, anyone who reaches the service can read it.
  login:
    # Name of an existing Secret with the token that readers need.
    existingSecret: ""
    # Its key.
    key: token
    # Header in which a reverse proxy names the reader.
    proxyHeader: ""
    # Addresses or networks of that proxy; the header is ignored from others.
    proxyTrusted: []

  # Notifications about findings.
  notify:
    # A Slack-compatible webhook.
    slack:
      # Name of an existing Secret with its URL.
      existingSecret: ""
      # Its key.
      key: url
    # A webhook that gets JSON.
    webhook:
      # Name of an existing Secret with its URL.
      existingSecret: ""
      # Its key.
      key: url
    # Findings that are worth a notice: critical, warning, info.
    severities: [critical]
    # Minimum time between two notices of the same new finding.
    cooldown: 6h

  # Where the history is.
  persistence:
    # Whether it is on a volume claim. Otherwise it is lost with the Pod, including trends, changes and sent notices.
    enabled: false
    # Name of an existing claim; one is created if empty.
    existingClaim: ""
    # Storage class of the claim; the cluster's own if empty, none if "-". No network file system: SQLite needs a local one or a block device.
    storageClass: ""
    # Access modes of the claim.
    accessModes: [ReadWriteOnce]
    # Size of the claim.
    size: 2Gi
    # Annotations of the claim; helm.sh/resource-policy: keep leaves it when the release is uninstalled.
    annotations: {}
    # Labels of the claim.
    labels: {}
    # Without a claim: the most that the history may take of the node's disk.
    emptyDirSizeLimit: 1Gi

  # Its Service.
  service:
    # ClusterIP, NodePort or LoadBalancer.
    type: ClusterIP
    # Its port.
    port: 8095
    # Its port on each node; with type NodePort or LoadBalancer. 0 leaves it to the cluster.
    nodePort: 0
    # Networks that a load balancer lets in.
    loadBalancerSourceRanges: []
    # SingleStack, PreferDualStack or RequireDualStack; the cluster's own if empty.
    ipFamilyPolicy: ""
    # Its annotations.
    annotations: {}
    # Its labels.
    labels: {}

  # An Ingress to the pages. It serves them at the root of each host.
  ingress:
    # Whether to create it.
    enabled: false
    # Its class; the cluster's own if empty.
    className: ""
    # Its hosts.
    hosts: []
    # Certificates: secretName and hosts of each.
    tls: []
    # Its annotations.
    annotations: {}
    # Its labels.
    labels: {}

  # An HTTPRoute of the Gateway API to the pages.
  httpRoute:
    # Whether to create it.
    enabled: false
    # Gateways that it belongs to.
    parentRefs: []
    # Its hosts.
    hostnames: []
    # Filters of its rule.
    filters: []
    # Its annotations.
    annotations: {}
    # Its labels.
    labels: {}

  # The service account of the service. It has no rights: the service does not read Kubernetes.
  serviceAccount:
    # Whether to create it.
    create: true
    # Its name; made from the release's if empty, and "default" if it is not made.
    name: ""
    # Whether its token is put into the Pod.
    automount: false
    # Its annotations.
    annotations: {}

  # A PodDisruptionBudget, for clusters whose policy asks for one. It always allows that the one Pod is evicted: else no node could be
  # drained.
  podDisruptionBudget:
    # Whether to create it.
    enabled: false

  # How the Deployment replaces its Pod. If empty: Recreate with a claim, which two Pods cannot share, and with notices, which would be
  # sent twice; else RollingUpdate, since each Pod then has a history of its own.
  strategy: {}
  # CPU and memory. An analysis runs in a process of its own, four of them at a time (config.schedule.at_a_time).
  resources:
    requests:
      cpu: 100m
      memory: 192Mi
    limits:
      memory: 768Mi
  # The kubelet restarts the container when /healthz does not answer.
  livenessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
    successThreshold: 1
  # Ready as soon as its pages answer; a first report needs other services and comes later.
  readinessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 3
    successThreshold: 1
  # Time for the history to be opened, or migrated after an upgrade.
  startupProbe:
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 90
    successThreshold: 1
  # Termination grace period.
  terminationGracePeriodSeconds: 30
  # How many old ReplicaSets are kept.
  revisionHistoryLimit: 3
  # Labels of the Deployment.
  labels: {}
  # Annotations of the Deployment.
  annotations: {}
  # Labels of the Pod.
  podLabels: {}
  # Annotations of the Pod.
  podAnnotations: {}
  # Nodes that the Pod may run on.
  nodeSelector: {}
  # Taints that it tolerates.
  tolerations: []
  # Its affinity.
  affinity: {}
  # Its topology spread constraints.
  topologySpreadConstraints: []
  # Its priority class.
  priorityClassName: ""
  # Its runtime class.
  runtimeClassName: ""
  # Its scheduler.
  schedulerName: ""
  # Lines of its /etc/hosts.
  hostAliases: []
  # Its DNS policy.
  dnsPolicy: ""
  # Its DNS settings.
  dnsConfig: {}
  # Additional arguments of kuberay-advisor serve, each as --name=value.
  extraArgs: []
  # Additional environment variables.
  extraEnv: []
  # ConfigMaps and Secrets whose keys become environment variables.
  extraEnvFrom: []
  # Additional volumes of the Pod.
  extraVolumes: []
  # Their mounts in the container.
  extraVolumeMounts: []
  # Additional containers of the Pod.
  extraContainers: []
  # Containers that run before it.
  initContainers: []

# The same as serve.ingress, where most charts have it; what is set here wins. hosts may also be maps of host and paths, as `helm create` makes them.
ingress: {}

# The same as serve.persistence, where most charts have it; what is set here wins.
persistence: {}

# The watcher: the sidecar's program as a Deployment of its own. It reads the operator's log through the API server.
watcher:
  # Whether it is installed. Not together with sidecar.enabled: both would export the same metrics.
  enabled: true
  # 1, or 0 to stop it.
  replicas: 1
  # Port of the container.
  port: 8090
  # Address that it listens at; "::" where Pods have IPv6 addresses only.
  listenAddress: 0.0.0.0
  # The operator's log.
  log:
    # Whether it is followed: list of Pods and get of pods/log in the operator's namespace. Without, nothing is known of keys.
    enabled: true
  # Objects of Ray.
  watch:
    # Whether they are watched: list and watch, cluster-wide or in operator.watchNamespaces. Without, nothing is known of priorities.
    enabled: true
  # Time between scrapes of the operator.
  scrapeInterval: 5s
  # Requests a second to the API server, for each kind of object.
  qps: 10
  # Burst of those requests.
  burst: 20
  # Keys that have series of their own.
  keys: 20
  # Maximum number of series of its /metrics.
  maxSeries: 500
  # Average CPU limit in cores; when it is reached, reading the log is delayed, and no line is lost.
  cpuBudget: 0.05
  # MiB at which it keeps less history; keep it at two thirds of resources.limits.memory at most.
  memoryLimit: 128

  # Its Service, from which the service reads.
  service:
    # ClusterIP, NodePort or LoadBalancer.
    type: ClusterIP
    # Its port.
    port: 8090
    # Its port on each node; with type NodePort or LoadBalancer. 0 leaves it to the cluster.
    nodePort: 0
    # Networks that a load balancer lets in.
    loadBalancerSourceRanges: []
    # SingleStack, PreferDualStack or RequireDualStack; the cluster's own if empty.
    ipFamilyPolicy: ""
    # Its annotations.
    annotations: {}
    # Its labels.
    labels: {}

  # The service account of the watcher; rbac says what it may read.
  serviceAccount:
    # Whether to create it.
    create: true
    # Its name; made from the release's if empty, and "default" if it is not made.
    name: ""
    # Whether its token is put into the Pod. The watcher reads Kubernetes with it.
    automount: true
    # Its annotations.
    annotations: {}

  # A PodDisruptionBudget, for clusters whose policy asks for one. It always allows that the one Pod is evicted.
  podDisruptionBudget:
    # Whether to create it.
    enabled: false

  # How the Deployment replaces its Pod; Recreate if empty, since two would export the same metrics.
  strategy: {}
  # CPU and memory.
  resources:
    requests:
      cpu: 50m
      memory: 96Mi
    limits:
      memory: 256Mi
  # The kubelet restarts the container when /healthz does not answer.
  livenessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
    successThreshold: 1
  # Ready as soon as it runs, whether the operator answers or not.
  readinessProbe:
    initialDelaySeconds: 0
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 3
    successThreshold: 1
  # Time to start on a busy node.
  startupProbe:
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 30
    successThreshold: 1
  # Termination grace period.
  terminationGracePeriodSeconds: 10
  # How many old ReplicaSets are kept.
  revisionHistoryLimit: 3
  # Labels of the Deployment.
  labels: {}
  # Annotations of the Deployment.
  annotations: {}
  # Labels of the Pod.
  podLabels: {}
  # Annotations of the Pod.
  podAnnotations: {}
  # Nodes that the Pod may run on.
  nodeSelector: {}
  # Taints that it tolerates.
  tolerations: []
  # Its affinity.
  affinity: {}
  # Its topology spread constraints.
  topologySpreadConstraints: []
  # Its priority class.
  priorityClassName: ""
  # Its runtime class.
  runtimeClassName: ""
  # Its scheduler.
  schedulerName: ""
  # Lines of its /etc/hosts.
  hostAliases: []
  # Its DNS policy.
  dnsPolicy: ""
  # Its DNS settings.
  dnsConfig: {}
  # Additional arguments of kuberay-advisor sidecar, each as --name=value.
  extraArgs: []
  # Additional environment variables.
  extraEnv: []
  # ConfigMaps and Secrets whose keys become environment variables.
  extraEnvFrom: []
  # Additional volumes of the Pod.
  extraVolumes: []
  # Their mounts in the container.
  extraVolumeMounts: []
  # Additional containers of the Pod.
  extraContainers: []
  # Containers that run before it.
  initContainers: []

# What is needed beside the container that `kuberay-advisor inject` puts into the operator's Pod; docs/install.md.
sidecar:
  # Whether it is installed. Not together with watcher.enabled: both would export the same metrics.
  enabled: false
  # Port of that container, which is named advisor; `kuberay-advisor inject` has --port for another one.
  port: 8090
  # Its headless Service, in the operator's namespace.
  service:
    # Its annotations.
    annotations: {}
    # Its labels.
    labels: {}
  # Rights of the operator's service account to list and watch what the sidecar watches.
  rbac:
    # Whether to grant them. KubeRay's own chart does not let the operator read Events, so reasons and image pulls are missing without this.
    create: false

# RBAC of the watcher: read verbs only, and no Secrets.
rbac:
  # Whether roles and bindings are made.
  create: true
  # Whether a ClusterRole may be made where operator.watchNamespaces is empty. An operator that watches all namespaces can only be followed
  # by reading those of all. With false and no watchNamespaces nothing is watched (--no-watch).
  clusterWide: true
  # Name of an existing ClusterRole, bound in place of those of this chart.
  useExistingRole: ""
  # Additional rules of the watcher's role, in the namespaces that it watches.
  extraRules: []
  # Annotations of roles and bindings.
  annotations: {}

# Security context of Pods. On OpenShift user and group are left to the namespace.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# Security context of containers.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Whether user and group IDs are left out as OpenShift needs it. Also done where its API is seen.
openshift: false

# Size limit of each Pod's temporary files.
tmpSizeLimit: 256Mi

# Whether prometheusRule and dashboards read native histograms beside classic ones: always, never, or auto, which is always unless
# VictoriaMetrics' operator is in the cluster. Its store refuses queries with histogram_sum.
nativeHistograms: auto

# Everything for Prometheus and Grafana in one go; docs/install.md.
monitoring:
  # Name of the release of kube-prometheus-stack. It switches on serviceMonitor, prometheusRule with the essential set, dashboards, and a monitor of
  # KubeRay's operator, all with the labels by which that release finds them. What is set below wins over it.
  kubePrometheusStack: ""
  # Whether KubeRay's operator gets a ServiceMonitor, which its own chart leaves off by default: true, false, or auto, which is with
  # kubePrometheusStack and unless there is one. Only Helm sees whether there is: with Argo CD and metrics.serviceMonitor of KubeRay's chart take false.
  operatorMonitor: auto

# A ServiceMonitor for each part that is enabled. Needs Prometheus Operator. Not together with podMonitor.
serviceMonitor:
  # Whether to create them: true, false, or auto, which is with monitoring.kubePrometheusStack.
  enabled: auto
  # Their namespace; that of the Service if empty.
  namespace: ""
  # Value of the label release, by which kube-prometheus-stack selects them: the name of its release.
  releaseLabel: ""
  # Their labels.
  labels: {}
  # The same, under the name that other charts have for it.
  additionalLabels: {}
  # Their annotations.
  annotations: {}
  # Scrape interval; Prometheus' own if empty.
  interval: ""
  # How long a scrape may take; Prometheus' own if empty.
  scrapeTimeout: ""
  # http or https.
  scheme: http
  # TLS settings.
  tlsConfig: {}
  # Authorization of each scrape. If empty, and the service has serve.login.existingSecret, that one for the service.
  authorization: {}
  # A file of Prometheus' own with a bearer token, in place of authorization.
  bearerTokenFile: ""
  # Relabelling of targets.
  relabelings: []
  # Relabelling of series.
  metricRelabelings: []
  # Whether labels of series win over those of the target.
  honorLabels: false
  # Label of the Service whose value becomes the label job; the Service's name if empty. prometheusRule.advisorJob has to match it.
  jobLabel: ""
  # Labels of the Service that series get.
  targetLabels: []
  # Maximum number of series of a scrape; 0 for any number.
  sampleLimit: 0
  # Maximum number of labels of a series; 0 for any number.
  labelLimit: 0

# A PodMonitor for each part that is enabled, for those who select Pods. Not together with serviceMonitor.
podMonitor:
  # Whether to create them.
  enabled: false
  # Their namespace; that of the Pods if empty.
  namespace: ""
  # Value of the label release, by which kube-prometheus-stack selects them: the name of its release.
  releaseLabel: ""
  # Their labels.
  labels: {}
  # The same, under the name that other charts have for it.
  additionalLabels: {}
  # Their annotations.
  annotations: {}
  # Scrape interval; Prometheus' own if empty.
  interval: ""
  # How long a scrape may take; Prometheus' own if empty.
  scrapeTimeout: ""
  # http or https.
  scheme: http
  # TLS settings.
  tlsConfig: {}
  # Authorization of each scrape. If empty, and the service has serve.login.existingSecret, that one for the service.
  authorization: {}
  # Relabelling of targets.
  relabelings: []
  # Relabelling of series.
  metricRelabelings: []
  # Whether labels of series win over those of the target.
  honorLabels: false
  # Label of the Pod whose value becomes the label job; NAMESPACE/NAME of the PodMonitor if empty.
  jobLabel: ""
  # Labels of the Pod that series get.
  podTargetLabels: []
  # Maximum number of series of a scrape; 0 for any number.
  sampleLimit: 0
  # Maximum number of labels of a series; 0 for any number.
  labelLimit: 0

# Recording rules and alerts as a PrometheusRule; docs/alerts.md. Needs Prometheus Operator.
prometheusRule:
  # Whether to create it: true, false, or auto, which is with monitoring.kubePrometheusStack.
  enabled: auto
  # Which alerts: essential for the 12 that are worth waking up for, all, or auto, which is essential with monitoring.kubePrometheusStack and else all.
  set: auto
  # Its namespace; that of the release if empty.
  namespace: ""
  # Value of the label release, by which kube-prometheus-stack selects it: the name of its release.
  releaseLabel: ""
  # Its labels.
  labels: {}
  # The same, under the name that other charts have for it.
  additionalLabels: {}
  # Its annotations.
  annotations: {}
  # Evaluation interval.
  interval: 1m
  # A regular expression of the scrape jobs of operators.
  operatorJob: .*kuberay-operator.*
  # Name of the operator's container.
  operatorContainer: kuberay-operator
  # A regular expression of the scrape jobs of the advisor's service and sidecar; made from the release's name if empty.
  advisorJob: ""
  # Where the pages of docs/ are served, for runbook_url. If empty: the service's own pages where an Ingress or HTTPRoute leads to them, else KubeRay's
  # guide.
  runbooks: ""
  # Names of alerts that are left out.
  disabledAlerts: []
  # Settings by name of an alert: enabled, which wins over set and disabledAlerts, severity, and for. A map, which overlays can add to, such as
  # {KubeRayHotKey: {severity: critical, for: 30m}}.
  alerts: {}
  # Additional labels of every alert.
  alertLabels: {}
  # Additional groups of rules.
  extraGroups: []

# Dashboards for Grafana, each in a ConfigMap for the sidecar of Grafana's chart; docs/dashboards.md.
dashboards:
  # Whether to create them: true, false, or auto, which is with monitoring.kubePrometheusStack.
  enabled: auto
  # Their namespace; that of the release if empty.
  namespace: ""
  # Name of the label that Grafana's sidecar looks for.
  label: grafana_dashboard
  # Its value.
  labelValue: "1"
  # Annotation that names the folder.
  folderAnnotation: grafana_folder
  # The folder; none is named if empty. Grafana's chart heeds it with sidecar.dashboards.folderAnnotation=grafana_folder and
  # sidecar.dashboards.provider.foldersFromFilesStructure=true, which are not its defaults.
  folder: KubeRay
  # Their labels.
  labels: {}
  # Their annotations.
  annotations: {}

# NetworkPolicies: who may reach the parts, and what they may reach.
networkPolicy:
  # Whether to create them.
  enabled: false
  # Who may reach the service's port, as a list of from; empty for everybody. The kubelet always can.
  serveFrom: []
  # Who may reach the watcher's port, as a list of from, beside the service; empty for everybody.
  watcherFrom: []
  # What may be reached.
  egress:
    # Whether that is limited too: to DNS, the API server, the operator, the watcher or sidecar, and what is below.
    enabled: true
    # Where DNS is, as a list of to; empty for anywhere.
    dnsTo: []
    # Ports of the API server.
    apiServerPorts: [443, 6443]
    # Where it is, as a list of to; empty for anywhere.
    apiServerTo: []
    # Where serve.prometheus.url is, as a list of to; empty for anywhere.
    prometheusTo: []
    # Ports of it; the one of its address if empty.
    prometheusPorts: []
    # Additional egress rules of the service, such as to the webhook for notifications.
    serveExtra: []
    # Additional egress rules of the watcher.
    watcherExtra: []

# The Pod of `helm test`, which fails unless the watcher or sidecar can read the operator's metrics, log and objects.
tests:
  # Whether to create it.
  enabled: true

# Additional manifests, as maps or as text; both are templates.
extraManifests: []
