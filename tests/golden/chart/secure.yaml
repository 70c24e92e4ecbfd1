---
# Source: kuberay-advisor/templates/serve-serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: advisor-kuberay-advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
automountServiceAccountToken: false
---
# Source: kuberay-advisor/templates/watcher-serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: advisor-kuberay-advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
automountServiceAccountToken: false
---
# Source: kuberay-advisor/templates/serve-configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: advisor-kuberay-advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
data:
  config.toml: |
    [listen]
    host = "0.0.0.0"
    port = 8095

    [store]
    path = "/var/lib/kuberay-advisor/history.db"

    [[operators]]
    name = "ray/kuberay-operator"
    sidecar = { interval = "15s", url = "http://advisor-kuberay-advisor-watcher.ray.svc:8090" }
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ray-advisor-kuberay-advisor-metrics
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ray-advisor-kuberay-advisor-watch
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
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
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ray-advisor-kuberay-advisor-metrics
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ray-advisor-kuberay-advisor-metrics
subjects:
  - kind: ServiceAccount
    name: advisor-kuberay-advisor-watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ray-advisor-kuberay-advisor-watch
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ray-advisor-kuberay-advisor-watch
subjects:
  - kind: ServiceAccount
    name: advisor-kuberay-advisor-watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ray-advisor-kuberay-advisor-log
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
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
  name: ray-advisor-kuberay-advisor-log
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ray-advisor-kuberay-advisor-log
subjects:
  - kind: ServiceAccount
    name: advisor-kuberay-advisor-watcher
    namespace: ray
---
# Source: kuberay-advisor/templates/serve-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: advisor-kuberay-advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/component: service
  publishNotReadyAddresses: true
  ports:
    - name: http
      port: 8095
      targetPort: http
      protocol: TCP
      appProtocol: http
---
# Source: kuberay-advisor/templates/watcher-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: advisor-kuberay-advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/component: watcher
  publishNotReadyAddresses: true
  ports:
    - name: metrics
      port: 8090
      targetPort: metrics
      protocol: TCP
      appProtocol: http
---
# Source: kuberay-advisor/templates/serve-deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: advisor-kuberay-advisor
  namespace: ray
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  template:
    metadata:
      labels:
        app.kubernetes.io/component: service
        app.kubernetes.io/instance: advisor
        app.kubernetes.io/name: kuberay-advisor
        app.kubernetes.io/part-of: kuberay-advisor
        app.kubernetes.io/version: 0.1.0
      annotations:
        checksum/config: d4724774aed33c16b92d25e4e81193219b48f623f7a6a1fa3a568fa7df142072
    spec:
      serviceAccountName: advisor-kuberay-advisor
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
        - name: service
          args:
            - serve
            - --config=/etc/kuberay-advisor/config.toml
          image: kuberay-advisor:0.1.0
          imagePullPolicy: IfNotPresent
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
              value: advisor-kuberay-advisor,advisor-kuberay-advisor.ray,advisor-kuberay-advisor.ray.svc,advisor-kuberay-advisor.ray.svc.cluster.local,$(POD_IPS)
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
              memory: 768Mi
            requests:
              cpu: 100m
              memory: 192Mi
          volumeMounts:
            - name: config
              mountPath: /etc/kuberay-advisor
              readOnly: true
            - name: history
              mountPath: /var/lib/kuberay-advisor
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: config
          configMap:
            name: advisor-kuberay-advisor
        - name: history
          emptyDir:
            sizeLimit: 1Gi
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
---
# Source: kuberay-advisor/templates/watcher-deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: advisor-kuberay-advisor-watcher
  namespace: ray
  labels:
    app.kubernetes.io/component: watcher
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  template:
    metadata:
      labels:
        app.kubernetes.io/component: watcher
        app.kubernetes.io/instance: advisor
        app.kubernetes.io/name: kuberay-advisor
        app.kubernetes.io/part-of: kuberay-advisor
        app.kubernetes.io/version: 0.1.0
    spec:
      serviceAccountName: advisor-kuberay-advisor-watcher
      automountServiceAccountToken: true
      enableServiceLinks: false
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
            - --operator-metrics=https://kuberay-operator.ray.svc:8080/metrics
            - --operator-token-file=/var/run/secrets/kubernetes.io/serviceaccount/token
            - --operator-ca-file=/var/run/secrets/kuberay-advisor/operator-ca/ca.crt
            - --operator-server-name=operator.example.com
            - --scrape-pods
            - --operator-cpu-limit=0.1
            - --scrape-interval=5s
            - --log-pod=ray/
            - --qps=10
            - --burst=20
            - --keys=20
            - --max-series=850
            - --cpu-budget=1
            - --memory-limit=340
          image: kuberay-advisor:0.1.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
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
            - name: operator-ca
              mountPath: /var/run/secrets/kuberay-advisor/operator-ca
              readOnly: true
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
        - name: operator-ca
          configMap:
            name: our-ca
            items:
              - key: ca.pem
                path: ca.crt
---
# Source: kuberay-advisor/templates/operator-monitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: advisor-kuberay-advisor-operator
  namespace: ray
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  namespaceSelector:
    matchNames:
      - ray
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-operator
  endpoints:
    - port: monitoring-port
      path: /metrics
      scheme: https
      tlsConfig:
        ca:
          configMap:
            key: ca.pem
            name: our-ca
        serverName: operator.example.com
      authorization:
        credentials:
          key: bearer
          name: metrics-reader
        type: Bearer
      honorLabels: true
---
# Source: kuberay-advisor/templates/tests/connection.yaml
apiVersion: v1
kind: Pod
metadata:
  name: advisor-kuberay-advisor-test
  namespace: ray
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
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
      image: kuberay-advisor:0.1.0
      imagePullPolicy: IfNotPresent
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
        - http://advisor-kuberay-advisor.ray.svc:8095/healthz
        - http://advisor-kuberay-advisor-watcher.ray.svc:8090/v1/check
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

