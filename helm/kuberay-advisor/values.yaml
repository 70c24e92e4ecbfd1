# Replaces the chart's name in names and in the label app.kubernetes.io/name.
nameOverride: ""
# Replaces the base name of all objects, which defaults to RELEASE-CHART.
fullnameOverride: ""
# Namespace of all objects that need not be in the operator's namespace; defaults to the release's.
namespaceOverride: ""
# Labels of every object and Pod. They cannot override selector labels.
commonLabels: {}
# Annotations of every object except Pods.
commonAnnotations: {}

# Values shared by parent charts.
global:
  # Image registry; overrides image.registry.
  imageRegistry: ""
  # Names of image pull Secrets, in addition to imagePullSecrets.
  imagePullSecrets: []

# The image of all components. `make image` builds it.
image:
  # Image registry, such as registry.example.com; none if empty.
  registry: ""
  # Image repository.
  repository: kuberay-advisor
  # Image tag; defaults to the chart's appVersion.
  tag: ""
  # Image digest, such as sha256:...; overrides the tag.
  digest: ""
  # Image pull policy: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent

# Names of image pull Secrets.
imagePullSecrets: []

# The KubeRay operator to watch.
operator:
  # The operator's namespace; defaults to the release's.
  namespace: ""
  # Name of the operator's Deployment and Service.
  name: kuberay-operator
  # The operator's name on the service's pages and in its metrics; defaults to NAMESPACE/NAME.
  title: ""
  # Labels of the operator's Pods. If empty, the watcher tries those of KubeRay's chart, its plain manifests and Bitnami's chart, but monitors,
  # network policies and an injected watcher's Service use only app.kubernetes.io/name: kuberay-operator. `kuberay-advisor check` prints the value.
  selectorLabels: {}
  # Name of the operator's container port with its metrics, for the operator's monitor.
  metricsPortName: http
  # Name of that port in the operator's Service. If set, a ServiceMonitor uses it instead, for a container that does not declare the port.
  metricsServicePortName: ""
  # For an operator whose metrics need HTTPS and a token, as in OpenShift AI 3.5. Its certificate is always verified.
  secureMetrics:
    # The watcher sends the token of its service account, which gets the right to read /metrics.
    enabled: false
    # The name in the operator's certificate; defaults to the host of operator.metricsUrl, or NAME.NAMESPACE.svc.
    serverName: ""
    # The authority that has signed that certificate.
    ca:
      # A ConfigMap in the namespaces of the watcher and of the operator's monitor. OpenShift puts this one into each namespace.
      existingConfigMap: openshift-service-ca.crt
      # Its key.
      key: service-ca.crt
    # The token that Prometheus sends, if this chart monitors the operator. Its account needs the verb get on the URL /metrics.
    monitorToken:
      # A Secret in the namespace of the operator's monitor.
      existingSecret: ""
      # Its key.
      key: token
  # The operator's service account; used only by sidecar.rbac.create.
  serviceAccountName: kuberay-operator
  # URL of the operator's metrics, for an operator with one replica. If empty, the watcher scrapes the operator's Pods and follows the
  # leader; while it knows no Pod, it scrapes http://NAME.NAMESPACE.svc:8080/metrics.
  metricsUrl: ""
  # Namespaces that the operator watches (watchNamespace in KubeRay's chart); empty for all.
  watchNamespaces: []
  # The operator's CPU limit in cores, unless its Pod shows one; the watcher's scrapes use at most 10 % of it.
  cpuLimit: 0.1
  # The operator's version, such as 1.7.0, if the tag of its Pod's image is no release.
  version: ""
  # The operator's arguments, such as "--qps=100 --burst=200", if its Pod does not show them, as with a configuration file.
  args: ""

# The service: web pages, API, metrics and the history of reports.
serve:
  # Whether to install the service.
  enabled: true
  # 1, or 0 to stop the service. More are not supported: the history is one SQLite file, and each replica would send every notification.
  replicas: 1
  # Container port.
  port: 8095
  # Listen address; use "::" if Pods have only IPv6 addresses.
  listenAddress: 0.0.0.0
  # Allowed host names, in addition to those of the Service, the Ingress and the HTTPRoute.
  allowedHosts: []
  # Path below which the Ingress or HTTPRoute serves the pages, such as /advisor; it needs login.proxyTrusted.
  pathPrefix: ""
  # Whether the service reads the operator through the watcher, in its own Pod or injected.
  readFromSidecar: true
  # How often the service stores the watcher's metrics by key and priority; 1s to 10m.
  sidecarInterval: 15s
  # Tables of the service's TOML configuration (objective, schedule, store, whatif, notify, login, defaults), and a list of additional
  # operators; see docs/service.md. The tables thresholds, policy, cut_rules and comparison have the settings of docs/settings.md. The
  # watcher and the alerts get the same objective. The chart sets listen and store.path, and rejects them here.
  config: {}

  # A Prometheus, Thanos, Mimir or VictoriaMetrics to read from, in addition to the watcher or instead of it.
  prometheus:
    # URL of the store, without /api/v1; disabled if empty.
    url: ""
    # fleet analyses every KubeRay operator in the store; operator analyses the one that the values below select.
    mode: fleet
    # Name of this source on the service's pages.
    name: prometheus
    # Tenant in Mimir or Cortex.
    tenant: ""
    # Cluster to select, if the store holds several.
    cluster: ""
    # Namespace label of the operator's series.
    namespace: ""
    # Scrape job of the operator.
    job: ""
    # Additional matchers such as env="prod".
    matchers: []
    # Time range of each analysis; defaults to config.schedule.last.
    last: ""
    # Bearer token, from an existing Secret.
    bearerToken:
      # Name of the Secret; no token if empty.
      existingSecret: ""
      # Key in the Secret.
      key: token
    # Basic authentication, with the password in an existing Secret.
    basicAuth:
      # User name; no basic authentication if empty.
      user: ""
      # Name of the Secret.
      existingSecret: ""
      # Key in the Secret.
      key: password
    # CA certificates to trust, in an existing ConfigMap.
    ca:
      # Name of the ConfigMap; the image's CA certificates are used if empty.
      existingConfigMap: ""
      # Key in the ConfigMap.
      key: ca.crt
    # Client certificate, from an existing Secret of type kubernetes.io/tls.
    clientCertificate:
      # Name of the Secret; no client certificate if empty.
      existingSecret: ""
    # Additional keys of the prometheus table; see docs/formats.md.
    extra: {}

  # Authentication. Without a token or a proxy, anyone who reaches the service can read it.
  login:
    # Name of an existing Secret with the login token.
    existingSecret: ""
    # Key in the Secret.
    key: token
    # Header in which a reverse proxy sends the user's name.
    proxyHeader: ""
    # Addresses or networks of that proxy; the header and a path prefix are ignored from other clients.
    proxyTrusted: []

  # Notifications about findings.
  notify:
    # A Slack-compatible webhook.
    slack:
      # Name of an existing Secret with its URL.
      existingSecret: ""
      # Key in the Secret.
      key: url
    # A webhook that receives JSON.
    webhook:
      # Name of an existing Secret with its URL.
      existingSecret: ""
      # Key in the Secret.
      key: url
    # Whether notifications go through the proxy that HTTPS_PROXY or HTTP_PROXY names; set the variable in extraEnv or extraEnvFrom.
    useProxy: false
    # Severities of findings that cause a notification: critical, warning, info.
    severities: [critical]
    # Minimum time between two notifications about the same finding.
    cooldown: 6h

  # Storage of the history.
  persistence:
    # Whether to use a PersistentVolumeClaim. Without one, trends, changes and sent notifications are lost with the Pod.
    enabled: false
    # Name of an existing claim; one is created if empty.
    existingClaim: ""
    # Storage class of the claim; the cluster's default if empty, none if "-". SQLite needs a local disk or a block device, not a network
    # file system.
    storageClass: ""
    # Access modes of the claim.
    accessModes: [ReadWriteOnce]
    # Size of the claim.
    size: 2Gi
    # Annotations of the claim; helm.sh/resource-policy: keep preserves it when the release is uninstalled.
    annotations: {}
    # Labels of the claim.
    labels: {}
    # Size limit of the history's emptyDir, which is used without a claim.
    emptyDirSizeLimit: 1Gi

  # The Service in front of the pages.
  service:
    # Service type: ClusterIP, NodePort or LoadBalancer.
    type: ClusterIP
    # Service port.
    port: 8095
    # Node port, for type NodePort or LoadBalancer; 0 lets the cluster choose.
    nodePort: 0
    # Source networks that the load balancer accepts.
    loadBalancerSourceRanges: []
    # SingleStack, PreferDualStack or RequireDualStack; the cluster's default if empty.
    ipFamilyPolicy: ""
    # Annotations of the Service.
    annotations: {}
    # Labels of the Service.
    labels: {}

  # An Ingress for the pages, at the root path of each host.
  ingress:
    # Whether to create the Ingress.
    enabled: false
    # Ingress class; the cluster's default if empty.
    className: ""
    # Hosts of the Ingress.
    hosts: []
    # TLS certificates, each with secretName and hosts.
    tls: []
    # Annotations of the Ingress.
    annotations: {}
    # Labels of the Ingress.
    labels: {}

  # A Gateway API HTTPRoute for the pages.
  httpRoute:
    # Whether to create the HTTPRoute.
    enabled: false
    # Gateways that the route attaches to.
    parentRefs: []
    # Hosts of the HTTPRoute.
    hostnames: []
    # Filters of the route's rule.
    filters: []
    # Annotations of the HTTPRoute.
    annotations: {}
    # Labels of the HTTPRoute.
    labels: {}

  # Service account of the service. It has no RBAC rules, because the service does not call the Kubernetes API.
  serviceAccount:
    # Whether to create the service account.
    create: true
    # Name of the service account; if empty, derived from the release's name, or "default" if create is false.
    name: ""
    # Whether to mount its token in the Pod.
    automount: false
    # Annotations of the service account.
    annotations: {}

  # A PodDisruptionBudget, for clusters whose policy requires one. It always allows the eviction of the only Pod, so nodes can be drained.
  podDisruptionBudget:
    # Whether to create the PodDisruptionBudget.
    enabled: false

  # Deployment strategy. Defaults to Recreate with a claim (two Pods cannot share it) or with notifications (they would be sent twice), and
  # otherwise to RollingUpdate.
  strategy: {}
  # CPU and memory. Each analysis runs in its own process, up to four at a time (config.schedule.at_a_time).
  resources:
    requests:
      cpu: 100m
      memory: 192Mi
    limits:
      memory: 768Mi
  # Liveness probe, on /healthz.
  livenessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
    successThreshold: 1
  # Readiness probe. The Pod is ready when its pages respond; it does not wait for the first report.
  readinessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 3
    successThreshold: 1
  # Startup probe. It allows time to open the history, or to migrate it after an upgrade.
  startupProbe:
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 90
    successThreshold: 1
  # Termination grace period.
  terminationGracePeriodSeconds: 30
  # Number of old ReplicaSets to keep.
  revisionHistoryLimit: 3
  # Labels of the Deployment.
  labels: {}
  # Annotations of the Deployment.
  annotations: {}
  # Labels of the Pod.
  podLabels: {}
  # Annotations of the Pod.
  podAnnotations: {}
  # Node selector of the Pod.
  nodeSelector: {}
  # Tolerations of the Pod.
  tolerations: []
  # Affinity of the Pod.
  affinity: {}
  # Topology spread constraints of the Pod.
  topologySpreadConstraints: []
  # Priority class of the Pod.
  priorityClassName: ""
  # Runtime class of the Pod.
  runtimeClassName: ""
  # Scheduler of the Pod.
  schedulerName: ""
  # Additional entries in the Pod's /etc/hosts.
  hostAliases: []
  # DNS policy of the Pod.
  dnsPolicy: ""
  # DNS settings of the Pod.
  dnsConfig: {}
  # Additional arguments of kuberay-advisor serve, each as --name=value.
  extraArgs: []
  # Additional environment variables.
  extraEnv: []
  # ConfigMaps and Secrets whose keys become environment variables.
  extraEnvFrom: []
  # Additional volumes of the Pod.
  extraVolumes: []
  # Additional volume mounts of the container.
  extraVolumeMounts: []
  # Additional containers of the Pod.
  extraContainers: []
  # Init containers of the Pod.
  initContainers: []

# Alias of serve.ingress, which it overrides. hosts may also be maps of host and paths, as in charts from `helm create`.
ingress: {}

# Alias of serve.persistence, which it overrides.
persistence: {}

# The watcher in its own Deployment. It reads the operator's log through the API server.
watcher:
  # Whether to install the watcher. It excludes sidecar.enabled, because both export the same metrics.
  enabled: true
  # 1, or 0 to stop the watcher.
  replicas: 1
  # Container port.
  port: 8090
  # Listen address; use "::" if Pods have only IPv6 addresses.
  listenAddress: 0.0.0.0
  # The login of the watcher, also of an injected one. Without one, every Pod that reaches it can read the names and failure messages of
  # all teams' Ray objects. The service sends the token; probes, checks and /metrics need none.
  login:
    # Name of an existing Secret with the token; no login if empty. An injected watcher also needs `inject --login-secret`, and the Secret
    # in the operator's namespace.
    existingSecret: ""
    # Key in the Secret.
    key: token
  # The operator's log.
  log:
    # Whether to follow the log, which needs get on pods/log in the operator's namespace. Without it, load by key and the operator's errors
    # are unknown. The operator's default log level is enough; at --zap-log-level=5, KubeRay 1.7 and 1.8 can crash (docs/sidecar.md).
    enabled: true
  # Ray objects, their Pods and Events, and Kueue's Workloads.
  watch:
    # Whether to watch them, which needs list and watch, cluster-wide or in operator.watchNamespaces. Without it, waits by priority and the
    # reasons of stuck objects are unknown.
    enabled: true
  # The logs of Ray's failing containers and autoscalers, which are users' data.
  rayLogs:
    # Whether to read their ends, which needs get on pods/log wherever Ray objects are watched. Only the lines that state an error are kept,
    # with secrets masked, and all who read reports see them. Without it, a reason says that a container exits, but not why.
    enabled: false
  # The API server's own metrics, which name the admission webhook or priority level that slows the operator.
  apiServerMetrics:
    # Whether to read them once a minute, and every 20 s while requests wait. It needs a ClusterRole with get on the URL /metrics, which
    # the chart creates unless rbac.clusterWide is false. Without it, a report gives the command that shows them.
    enabled: false
  # The configurations of admission webhooks, so that no recommendation lets Pods skip a webhook with failurePolicy Ignore.
  webhookConfigurations:
    # Whether to list them once a minute; no address or certificate is kept. It needs a ClusterRole with list on them and on namespaces,
    # which the chart creates unless rbac.clusterWide is false. A webhook's speed comes from apiServerMetrics or from Prometheus.
    enabled: false
  # Time between scrapes of the operator.
  scrapeInterval: 5s
  # Requests per second to the API server, for each kind of object.
  qps: 10
  # Burst of those requests.
  burst: 20
  # Number of keys that get their own series.
  keys: 20
  # Maximum number of series on the watcher's /metrics.
  maxSeries: 850
  # Average CPU budget in cores. Above it the log is read later, but no line is lost.
  cpuBudget: 1
  # Memory use in MiB at which the watcher keeps fewer log lines and object changes. If two thirds of resources.limits.memory are less,
  # those are used. docs/sidecar.md has the values for large platforms.
  memoryLimit: 340

  # The watcher's Service, which the service reads from.
  service:
    # Service type: ClusterIP, NodePort or LoadBalancer.
    type: ClusterIP
    # Service port.
    port: 8090
    # Node port, for type NodePort or LoadBalancer; 0 lets the cluster choose.
    nodePort: 0
    # Source networks that the load balancer accepts.
    loadBalancerSourceRanges: []
    # SingleStack, PreferDualStack or RequireDualStack; the cluster's default if empty.
    ipFamilyPolicy: ""
    # Annotations of the Service.
    annotations: {}
    # Labels of the Service.
    labels: {}

  # Service account of the watcher; see rbac for its rules.
  serviceAccount:
    # Whether to create the service account.
    create: true
    # Name of the service account; if empty, derived from the release's name, or "default" if create is false.
    name: ""
    # Whether to mount its token in the Pod; the watcher needs it for the Kubernetes API.
    automount: true
    # Annotations of the service account.
    annotations: {}

  # A PodDisruptionBudget, for clusters whose policy requires one. It always allows the eviction of the only Pod, so nodes can be drained.
  podDisruptionBudget:
    # Whether to create the PodDisruptionBudget.
    enabled: false

  # Deployment strategy; defaults to Recreate, because two Pods would export the same metrics.
  strategy: {}
  # CPU and memory.
  resources:
    requests:
      cpu: 50m
      memory: 96Mi
    limits:
      memory: 512Mi
  # Liveness probe, on /healthz.
  livenessProbe:
    initialDelaySeconds: 0
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
    successThreshold: 1
  # Readiness probe. The Pod is ready even if the operator does not respond.
  readinessProbe:
    initialDelaySeconds: 0
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 3
    successThreshold: 1
  # Startup probe. It allows time to start on a busy node.
  startupProbe:
    initialDelaySeconds: 0
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 30
    successThreshold: 1
  # Termination grace period.
  terminationGracePeriodSeconds: 10
  # Number of old ReplicaSets to keep.
  revisionHistoryLimit: 3
  # Labels of the Deployment.
  labels: {}
  # Annotations of the Deployment.
  annotations: {}
  # Labels of the Pod.
  podLabels: {}
  # Annotations of the Pod.
  podAnnotations: {}
  # Node selector of the Pod.
  nodeSelector: {}
  # Tolerations of the Pod.
  tolerations: []
  # Affinity of the Pod.
  affinity: {}
  # Topology spread constraints of the Pod.
  topologySpreadConstraints: []
  # Priority class of the Pod.
  priorityClassName: ""
  # Runtime class of the Pod.
  runtimeClassName: ""
  # Scheduler of the Pod.
  schedulerName: ""
  # Additional entries in the Pod's /etc/hosts.
  hostAliases: []
  # DNS policy of the Pod.
  dnsPolicy: ""
  # DNS settings of the Pod.
  dnsConfig: {}
  # Additional arguments of kuberay-advisor sidecar, each as --name=value.
  extraArgs: []
  # Additional environment variables.
  extraEnv: []
  # ConfigMaps and Secrets whose keys become environment variables.
  extraEnvFrom: []
  # Additional volumes of the Pod.
  extraVolumes: []
  # Additional volume mounts of the container.
  extraVolumeMounts: []
  # Additional containers of the Pod.
  extraContainers: []
  # Init containers of the Pod.
  initContainers: []

# Supporting objects for the container that `kuberay-advisor inject` adds to the operator's Pod; see docs/install.md.
sidecar:
  # Whether to install them. It excludes watcher.enabled, because both export the same metrics.
  enabled: false
  # The injected container's port, named advisor; it must match --port of `kuberay-advisor inject`.
  port: 8090
  # The injected watcher's headless Service, in the operator's namespace.
  service:
    # Annotations of the Service.
    annotations: {}
    # Labels of the Service.
    labels: {}
  # RBAC rules that let the operator's service account list and watch what an injected watcher needs.
  rbac:
    # Whether to create them. KubeRay's chart does not let the operator read Events or Kueue's Workloads, so image pulls and some reasons
    # are missing without them.
    create: false

# RBAC of the watcher: read verbs only, and no Secrets.
rbac:
  # Whether to create roles and bindings.
  create: true
  # Whether to create a ClusterRole if operator.watchNamespaces is empty. If this is false and that is empty, no Ray objects are watched
  # (--no-watch).
  clusterWide: true
  # Name of an existing ClusterRole to bind instead of the chart's roles.
  useExistingRole: ""
  # Additional rules of the watcher's role, in the namespaces that it watches.
  extraRules: []
  # Annotations of roles and bindings.
  annotations: {}

# Security context of Pods. On OpenShift the namespace assigns user and group IDs.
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

# Whether to omit user and group IDs, as OpenShift requires. This also happens when Helm detects OpenShift's API.
openshift: false

# Size limit of each Pod's temporary files.
tmpSizeLimit: 256Mi

# Whether rules and dashboards query native histograms as well as classic ones: always, never or auto. auto means always, unless the
# VictoriaMetrics operator is installed, whose store rejects histogram_sum.
nativeHistograms: auto

# Shortcut for all Prometheus and Grafana objects; see docs/install.md.
monitoring:
  # Release name of kube-prometheus-stack. It enables serviceMonitor, prometheusRule with the essential alerts, dashboards, and a
  # ServiceMonitor for KubeRay's operator, all with the labels that this release selects. The values below override it.
  kubePrometheusStack: ""
  # The platform's own monitoring, instead of kubePrometheusStack: openshift (monitoring for user-defined projects) or google (Managed
  # Service for Prometheus). It enables monitors and the essential alerts, in that platform's kinds. The chart must be in the operator's
  # namespace.
  platform: ""
  # Whether to create a monitor for KubeRay's operator, whose own chart has none by default: true, false or auto. With kubePrometheusStack
  # or platform, auto creates one unless another covers the operator and has the labels of this chart's monitors. Argo CD cannot look that
  # up, and a user may not be allowed to list monitors: set true or false then. `kuberay-advisor check` says which.
  operatorMonitor: auto

# A ServiceMonitor for each enabled component. It needs Prometheus Operator, and excludes podMonitor.
serviceMonitor:
  # Whether to create them: true, false or auto (true if monitoring.kubePrometheusStack is set).
  enabled: auto
  # Namespace of the ServiceMonitors; defaults to that of each Service.
  namespace: ""
  # Value of the label release, which kube-prometheus-stack selects by: its release name.
  releaseLabel: ""
  # Labels of the ServiceMonitors.
  labels: {}
  # Alias of labels.
  additionalLabels: {}
  # Annotations of the ServiceMonitors.
  annotations: {}
  # Scrape interval; Prometheus' default if empty.
  interval: ""
  # Scrape timeout; Prometheus' default if empty.
  scrapeTimeout: ""
  # http or https.
  scheme: http
  # TLS settings.
  tlsConfig: {}
  # Authorization of each scrape. If empty, scrapes of the service use serve.login.existingSecret, if that is set.
  authorization: {}
  # Path of a bearer token file in Prometheus' container, instead of authorization.
  bearerTokenFile: ""
  # Relabelling of targets.
  relabelings: []
  # Relabelling of series.
  metricRelabelings: []
  # Whether labels of series override those of the target.
  honorLabels: false
  # Service label whose value becomes the job label; defaults to the Service's name. prometheusRule.advisorJob must match it.
  jobLabel: ""
  # Service labels to copy to the series.
  targetLabels: []
  # Maximum number of series per scrape; 0 for no limit.
  sampleLimit: 0
  # Maximum number of labels per series; 0 for no limit.
  labelLimit: 0

# A PodMonitor for each enabled component, as an alternative to serviceMonitor.
podMonitor:
  # Whether to create the PodMonitors.
  enabled: false
  # Namespace of the PodMonitors; defaults to that of the Pods.
  namespace: ""
  # Value of the label release, which kube-prometheus-stack selects by: its release name.
  releaseLabel: ""
  # Labels of the PodMonitors.
  labels: {}
  # Alias of labels.
  additionalLabels: {}
  # Annotations of the PodMonitors.
  annotations: {}
  # Scrape interval; Prometheus' default if empty.
  interval: ""
  # Scrape timeout; Prometheus' default if empty.
  scrapeTimeout: ""
  # http or https.
  scheme: http
  # TLS settings.
  tlsConfig: {}
  # Authorization of each scrape. If empty, scrapes of the service use serve.login.existingSecret, if that is set.
  authorization: {}
  # Relabelling of targets.
  relabelings: []
  # Relabelling of series.
  metricRelabelings: []
  # Whether labels of series override those of the target.
  honorLabels: false
  # Pod label whose value becomes the job label; defaults to NAMESPACE/NAME of the PodMonitor.
  jobLabel: ""
  # Pod labels to copy to the series.
  podTargetLabels: []
  # Maximum number of series per scrape; 0 for no limit.
  sampleLimit: 0
  # Maximum number of labels per series; 0 for no limit.
  labelLimit: 0

# Recording rules and alerts as a PrometheusRule; docs/alerts.md. Needs Prometheus Operator.
prometheusRule:
  # Whether to create it: true, false or auto (true if monitoring.kubePrometheusStack is set).
  enabled: auto
  # Alerts to install: essential (see docs/alerts.md), all or auto. auto means essential if monitoring.kubePrometheusStack is set, otherwise
  # all.
  set: auto
  # Namespace of the PrometheusRule; defaults to the release's.
  namespace: ""
  # Value of the label release, which kube-prometheus-stack selects by: its release name.
  releaseLabel: ""
  # Labels of the PrometheusRule.
  labels: {}
  # Alias of labels.
  additionalLabels: {}
  # Annotations of the PrometheusRule.
  annotations: {}
  # Evaluation interval.
  interval: 1m
  # Whether alerts about causes use keep_firing_for, so that they do not flap. Prometheus before 2.42 rejects it.
  keepFiring: true
  # Regular expression that matches the scrape jobs of operators.
  operatorJob: .*kuberay-operator.*
  # Name of the operator's container.
  operatorContainer: kuberay-operator
  # Regular expression that matches the scrape jobs of the advisor's service and watcher; derived from the release's name if empty.
  advisorJob: ""
  # Base URL of the pages in docs/, for runbook_url. Defaults to the service's pages: at its Ingress or HTTPRoute, otherwise at its
  # address in the cluster.
  runbooks: ""
  # Names of alerts to omit.
  disabledAlerts: []
  # Settings by alert name: enabled (overrides set and disabledAlerts), severity and for. Example: {KubeRayHotKey: {severity: critical, for:
  # 30m}}.
  alerts: {}
  # Additional labels of every alert.
  alertLabels: {}
  # Additional groups of rules.
  extraGroups: []

# Dashboards for Grafana, each in a ConfigMap for the sidecar of Grafana's chart; docs/dashboards.md.
dashboards:
  # Whether to create them: true, false or auto (true if monitoring.kubePrometheusStack is set).
  enabled: auto
  # Namespace of the ConfigMaps; defaults to the release's.
  namespace: ""
  # Name of the label that Grafana's sidecar looks for.
  label: grafana_dashboard
  # Value of that label.
  labelValue: "1"
  # Annotation that names the folder.
  folderAnnotation: grafana_folder
  # Grafana folder; none if empty. Grafana's chart needs sidecar.dashboards.folderAnnotation=grafana_folder and
  # sidecar.dashboards.provider.foldersFromFilesStructure=true, which are not its defaults.
  folder: KubeRay
  # Labels of the ConfigMaps.
  labels: {}
  # Annotations of the ConfigMaps.
  annotations: {}

# NetworkPolicies for the ingress and egress of each component.
networkPolicy:
  # Whether to create the NetworkPolicies.
  enabled: false
  # Peers that may reach the service's port, as in a policy's from list; empty for all. The kubelet always can.
  serveFrom: []
  # Peers that may reach the watcher's port in addition to the service, as in a policy's from list; empty for all.
  watcherFrom: []
  # Egress rules.
  egress:
    # Whether to limit egress to DNS, the API server, the operator, the watcher, and the targets below.
    enabled: true
    # DNS servers, as in a policy's to list; empty for any address.
    dnsTo: []
    # Ports of the API server.
    apiServerPorts: [443, 6443]
    # The API server, as in a policy's to list; empty for any address.
    apiServerTo: []
    # The store at serve.prometheus.url, as in a policy's to list; empty for any address.
    prometheusTo: []
    # Ports of that store; defaults to the port of its URL.
    prometheusPorts: []
    # Additional egress rules of the service, such as to the webhook for notifications.
    serveExtra: []
    # Additional egress rules of the watcher.
    watcherExtra: []

# The Pod of `helm test`, which fails unless the watcher can read the operator's metrics, log and objects.
tests:
  # Whether to create the test Pod.
  enabled: true

# Additional manifests, as maps or strings; both are rendered as templates.
extraManifests: []
