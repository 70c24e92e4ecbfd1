---
# Source: kuberay-advisor/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - ports:
        - protocol: TCP
          port: http
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: gateways
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: advisor
              app.kubernetes.io/instance: advisor
              app.kubernetes.io/component: test
  egress:
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
    - ports:
        - protocol: TCP
          port: 8090
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/component: watcher
              app.kubernetes.io/instance: advisor
              app.kubernetes.io/name: advisor
    - ports:
        - protocol: TCP
          port: 9090
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
    - ports:
      - port: 443
        protocol: TCP
---
# Source: kuberay-advisor/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - ports:
        - protocol: TCP
          port: metrics
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: advisor
              app.kubernetes.io/instance: advisor
              app.kubernetes.io/component: service
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: advisor
              app.kubernetes.io/instance: advisor
              app.kubernetes.io/component: test
  egress:
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
    - ports:
        - protocol: TCP
          port: 6443
      to:
        - ipBlock:
            cidr: 10.1.0.0/24
    - ports:
        - protocol: TCP
          port: 8080
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: ray-system
          podSelector:
            matchLabels:
              app.kubernetes.io/instance: kuberay
              app.kubernetes.io/name: kuberay-operator
    - ports:
      - port: 4317
        protocol: TCP
---
# Source: kuberay-advisor/templates/serve-poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
---
# Source: kuberay-advisor/templates/watcher-poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
---
# Source: kuberay-advisor/templates/serve-serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
    example.com/role: reader
automountServiceAccountToken: false
---
# Source: kuberay-advisor/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-dashboard-client-and-api
  namespace: monitoring
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    dashboards: "yes"
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
    folder: Ray
data:
  kuberay-advisor-client-and-api.json: |
    # as in files/dashboards
---
# Source: kuberay-advisor/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-dashboard-keys
  namespace: monitoring
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    dashboards: "yes"
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
    folder: Ray
data:
  kuberay-advisor-keys.json: |
    # as in files/dashboards
---
# Source: kuberay-advisor/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-dashboard-operator-overview
  namespace: monitoring
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    dashboards: "yes"
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
    folder: Ray
data:
  kuberay-advisor-operator-overview.json: |
    # as in files/dashboards
---
# Source: kuberay-advisor/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-dashboard-queue-and-priorities
  namespace: monitoring
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    dashboards: "yes"
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
    folder: Ray
data:
  kuberay-advisor-queue-and-priorities.json: |
    # as in files/dashboards
---
# Source: kuberay-advisor/templates/extra-manifests.yaml
apiVersion: v1
data:
  said: as a map
kind: ConfigMap
metadata:
  name: 'advisor-extra'
---
# Source: kuberay-advisor/templates/extra-manifests.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-text
data: {said: as text}
---
# Source: kuberay-advisor/templates/serve-configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
data:
  config.toml: |
    [listen]
    host = "0.0.0.0"
    port = 8095

    [login]
    proxy_header = "X-Forwarded-User"
    proxy_trusted = ["10.0.0.0/8"]
    token_file = "/var/run/secrets/kuberay-advisor/login/token"

    [notify]
    cooldown = "1d"
    service_url = "https://advisor.example.com/advisor"
    severities = ["critical", "warning", "info"]
    slack_url_file = "/var/run/secrets/kuberay-advisor/slack/url"
    use_proxy = true
    webhook_url_file = "/var/run/secrets/kuberay-advisor/webhook/url"

    [store]
    path = "/var/lib/kuberay-advisor/history.db"

    [[operators]]
    name = "prod/eu"
    sidecar = { bearer_token_file = "/var/run/secrets/kuberay-advisor/watcher-login/token", interval = "15s", url = "http://advisor-watcher.ray.svc:8090" }

    [[operators]]
    name = "prod/eu by Prometheus"
    prometheus = { client_cert = "/var/run/secrets/kuberay-advisor/prometheus-client/tls.crt", client_key = "/var/run/secrets/kuberay-advisor/prometheus-client/tls.key", job = "kuberay-operator", last = "2h", namespace = "ray-system", password_file = "/var/run/secrets/kuberay-advisor/prometheus-password/password", url = "http://prometheus.monitoring:9090", user = "reader" }
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ray-advisor-metrics
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ray-advisor-webhooks
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    verbs: [list]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list]
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ray-advisor-watch
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
rules:
  - apiGroups: [ray.io]
    resources: [rayclusters, rayjobs, rayservices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods, services, events]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [list, watch]
  - apiGroups: [kueue.x-k8s.io]
    resources: [workloads]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups:
    - ""
    resources:
    - events
    verbs:
    - list
    - watch
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ray-advisor-metrics
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ray-advisor-metrics
subjects:
  - kind: ServiceAccount
    name: watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ray-advisor-webhooks
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ray-advisor-webhooks
subjects:
  - kind: ServiceAccount
    name: watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ray-advisor-watch
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ray-advisor-watch
subjects:
  - kind: ServiceAccount
    name: watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ray-advisor-log
  namespace: ray-system
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
rules:
  - apiGroups: [""]
    resources: [pods, events]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ray-advisor-log
  namespace: ray-system
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ray-advisor-log
subjects:
  - kind: ServiceAccount
    name: watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/serve-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/internal: "true"
    example.com/owner: ray
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  loadBalancerSourceRanges:
    - 10.0.0.0/8
  selector:
    app.kubernetes.io/name: advisor
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/component: service
  publishNotReadyAddresses: true
  ports:
    - name: http
      port: 8095
      targetPort: http
      protocol: TCP
      appProtocol: http
      nodePort: 30095
---
# Source: kuberay-advisor/templates/watcher-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  type: NodePort
  selector:
    app.kubernetes.io/name: advisor
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/component: watcher
  publishNotReadyAddresses: true
  ports:
    - name: metrics
      port: 8090
      targetPort: metrics
      protocol: TCP
      appProtocol: http
      nodePort: 30090
---
# Source: kuberay-advisor/templates/serve-deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: tools
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  template:
    metadata:
      labels:
        app.kubernetes.io/component: service
        app.kubernetes.io/instance: advisor
        app.kubernetes.io/name: advisor
        app.kubernetes.io/part-of: kuberay-advisor
        app.kubernetes.io/version: 0.1.0
        team: ray
        tier: tools
      annotations:
        checksum/config: e6c03b4c7bd8db0e92f0c948673c81848afb2b50ab1dbe9ac401cf30586a7cf2
        example.com/owner: tools
    spec:
      serviceAccountName: advisor
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: shared
        - name: own
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      priorityClassName: tools
      runtimeClassName: gvisor
      schedulerName: ours
      dnsPolicy: ClusterFirst
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: tools
          operator: Exists
      affinity:
        nodeAffinity: {}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      hostAliases:
        - hostnames:
          - mimir.example.com
          ip: 10.0.0.9
      dnsConfig:
        options:
        - name: ndots
          value: "1"
      initContainers:
        - image: registry.example.com/before:1
          name: before
      containers:
        - name: service
          args:
            - serve
            - --config=/etc/kuberay-advisor/config.toml
            - --schedule-interval=3m
          image: registry.example.com/ray/kuberay-advisor@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          imagePullPolicy: Always
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - name: POD_IPS
              valueFrom:
                fieldRef:
                  fieldPath: status.podIPs
            - name: KUBERAY_ADVISOR_LISTEN_ALLOWED_HOSTS
              value: advisor,advisor.ray,advisor.ray.svc,advisor.ray.svc.cluster.local,advisor.example.com,advisor.gateway.example.com,*.internal.example.com,$(POD_IPS)
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: proxies
          ports:
            - name: http
              containerPort: 8095
              protocol: TCP
          startupProbe:
            httpGet:
              path: /healthz
              port: http
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 90
            initialDelaySeconds: 0
            periodSeconds: 2
            successThreshold: 1
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 6
            initialDelaySeconds: 0
            periodSeconds: 10
            successThreshold: 1
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 3
            initialDelaySeconds: 0
            periodSeconds: 10
            successThreshold: 1
            timeoutSeconds: 5
          resources:
            limits:
              cpu: 1
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/kuberay-advisor
              readOnly: true
            - name: history
              mountPath: /var/lib/kuberay-advisor
            - name: tmp
              mountPath: /tmp
            - name: login
              mountPath: /var/run/secrets/kuberay-advisor/login
              readOnly: true
            - name: watcher-login
              mountPath: /var/run/secrets/kuberay-advisor/watcher-login
              readOnly: true
            - name: slack
              mountPath: /var/run/secrets/kuberay-advisor/slack
              readOnly: true
            - name: webhook
              mountPath: /var/run/secrets/kuberay-advisor/webhook
              readOnly: true
            - name: prometheus-password
              mountPath: /var/run/secrets/kuberay-advisor/prometheus-password
              readOnly: true
            - name: prometheus-client
              mountPath: /var/run/secrets/kuberay-advisor/prometheus-client
              readOnly: true
            - mountPath: /extra
              name: extra
        - image: registry.example.com/beside:1
          name: beside
      volumes:
        - name: config
          configMap:
            name: advisor
        - name: history
          persistentVolumeClaim:
            claimName: advisor-history
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
        - name: login
          secret:
            secretName: advisor-login
            defaultMode: 0440
            items:
              - key: token
                path: token
        - name: watcher-login
          secret:
            secretName: advisor-watcher
            defaultMode: 0440
            items:
              - key: bearer
                path: token
        - name: slack
          secret:
            secretName: advisor-slack
            defaultMode: 0440
            items:
              - key: url
                path: url
        - name: webhook
          secret:
            secretName: advisor-webhook
            defaultMode: 0440
            items:
              - key: address
                path: url
        - name: prometheus-password
          secret:
            secretName: prometheus-reader
            defaultMode: 0440
            items:
              - key: password
                path: password
        - name: prometheus-client
          secret:
            secretName: prometheus-client
            defaultMode: 0440
            items:
              - key: tls.crt
                path: tls.crt
              - key: tls.key
                path: tls.key
        - emptyDir: {}
          name: extra
---
# Source: kuberay-advisor/templates/watcher-deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    rollingUpdate:
      maxSurge: 1
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  template:
    metadata:
      labels:
        app.kubernetes.io/component: watcher
        app.kubernetes.io/instance: advisor
        app.kubernetes.io/name: advisor
        app.kubernetes.io/part-of: kuberay-advisor
        app.kubernetes.io/version: 0.1.0
        team: ray
    spec:
      serviceAccountName: watcher
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: shared
        - name: own
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 10
      containers:
        - name: watcher
          args:
            - sidecar
            - --listen=0.0.0.0:8090
            - --login-token-file=/var/run/secrets/kuberay-advisor/watcher-login/token
            - --operator-metrics=http://kuberay-operator.ray-system.svc:8080/metrics
            - --scrape-pods
            - --operator-cpu-limit=0.1
            - --scrape-interval=10s
            - --log-pod=ray-system/app.kubernetes.io/instance=kuberay,app.kubernetes.io/name=kuberay-operator
            - --ray-logs
            - --api-server-metrics
            - --webhook-configurations
            - --qps=2.5
            - --burst=5
            - --keys=50
            - --max-series=1000
            - --cpu-budget=0.1
            - --memory-limit=160
            - --reconcile-concurrency=2
          image: registry.example.com/ray/kuberay-advisor@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          imagePullPolicy: Always
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - name: TZ
              value: UTC
          envFrom:
            - secretRef:
                name: proxies
                optional: true
          ports:
            - name: metrics
              containerPort: 8090
              protocol: TCP
          startupProbe:
            httpGet:
              path: /healthz
              port: metrics
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 30
            initialDelaySeconds: 0
            periodSeconds: 2
            successThreshold: 1
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 6
            initialDelaySeconds: 0
            periodSeconds: 10
            successThreshold: 1
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 3
            initialDelaySeconds: 0
            periodSeconds: 5
            successThreshold: 1
            timeoutSeconds: 5
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 96Mi
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            - name: watcher-login
              mountPath: /var/run/secrets/kuberay-advisor/watcher-login
              readOnly: true
            - mountPath: /extra
              name: extra
        - image: registry.example.com/beside:1
          name: beside
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
        - name: watcher-login
          secret:
            secretName: advisor-watcher
            defaultMode: 0440
            items:
              - key: bearer
                path: token
        - emptyDir: {}
          name: extra
---
# Source: kuberay-advisor/templates/serve-ingress.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
    example.com/timeout: 1m
spec:
  ingressClassName: nginx
  tls:
    - hosts:
      - advisor.example.com
      secretName: advisor-tls
  rules:
    - host: "advisor.example.com"
      http:
        paths:
          - path: /advisor
            pathType: Prefix
            backend:
              service:
                name: advisor
                port:
                  name: http
---
# Source: kuberay-advisor/templates/serve-httproute.yaml
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
    tier: tools
  annotations:
    example.com/owner: tools
spec:
  parentRefs:
    - name: public
      namespace: gateways
  hostnames:
    - advisor.gateway.example.com
  rules:
    - matches:
        - path:
            type: PathPrefix
            value: /advisor
      filters:
        - type: URLRewrite
          urlRewrite:
            path: {type: ReplacePrefixMatch, replacePrefixMatch: /}
        - type: RequestHeaderModifier
          requestHeaderModifier:
            set: [{name: X-Forwarded-Prefix, value: "/advisor"}]
        - responseHeaderModifier:
            set:
            - name: X-Robots-Tag
              value: noindex
          type: ResponseHeaderModifier
      backendRefs:
        - name: advisor
          port: 8095
---
# Source: kuberay-advisor/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: advisor
  namespace: monitoring
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    release: monitoring
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
spec:
  # as test_monitoring.py says
---
# Source: kuberay-advisor/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: advisor
  namespace: monitoring
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    release: monitoring
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
spec:
  jobLabel: app.kubernetes.io/name
  targetLabels:
    - team
  sampleLimit: 2000
  labelLimit: 30
  namespaceSelector:
    matchNames:
      - ray
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  endpoints:
    - port: http
      path: /metrics
      scheme: https
      interval: 30s
      scrapeTimeout: 10s
      bearerTokenFile: /var/run/token
      tlsConfig:
        insecureSkipVerify: true
      honorLabels: true
      relabelings:
        - replacement: prod-eu
          targetLabel: cluster
      metricRelabelings:
        - action: labeldrop
          regex: quality
---
# Source: kuberay-advisor/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: advisor-watcher
  namespace: monitoring
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    release: monitoring
    team: ray
    tier: tools
  annotations:
    example.com/owner: ray
spec:
  jobLabel: app.kubernetes.io/name
  targetLabels:
    - team
  sampleLimit: 2000
  labelLimit: 30
  namespaceSelector:
    matchNames:
      - ray
  selector:
    matchLabels:
      app.kubernetes.io/name: advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  endpoints:
    - port: metrics
      path: /metrics
      scheme: https
      interval: 30s
      scrapeTimeout: 10s
      bearerTokenFile: /var/run/token
      tlsConfig:
        insecureSkipVerify: true
      honorLabels: true
      relabelings:
        - targetLabel: namespace
          replacement: ray-system
          action: replace
        - replacement: prod-eu
          targetLabel: cluster
      metricRelabelings:
        - action: labeldrop
          regex: quality
---
# Source: kuberay-advisor/templates/tests/connection.yaml
apiVersion: v1
kind: Pod
metadata:
  name: advisor-test
  namespace: ray
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    team: ray
  annotations:
    example.com/owner: ray
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  imagePullSecrets:
    - name: shared
    - name: own
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: ask
      image: registry.example.com/ray/kuberay-advisor@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
      imagePullPolicy: Always
      command:
        - python
        - -c
        - |
          import os, sys, time, urllib.error, urllib.request
          def check(url):
              try:
                  urllib.request.urlopen(url, timeout=10).close()
              except urllib.error.HTTPError as error:
                  return f"{url}: {error.code}\n{error.read(4000).decode(errors='replace')}"
              except OSError as error:
                  return f"{url}: {error}"
          # The first scrape and the first lists take a moment after an installation.
          deadline = time.monotonic() + float(os.environ.get("WAIT_SECONDS", "60"))
          while (problems := list(filter(None, map(check, sys.argv[1:])))) and time.monotonic() < deadline:
              time.sleep(2)
          if problems:
              sys.exit("\n".join([*problems, "kuberay-advisor check also sees the operator, monitors and rules, and prints a fix for each."]))
          print("ok:", *sys.argv[1:])
        - http://advisor.ray.svc:8095/healthz
        - http://advisor-watcher.ray.svc:8090/v1/check
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources:
        requests:
          cpu: 10m
          memory: 32Mi
        limits:
          memory: 64Mi

