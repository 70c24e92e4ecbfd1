---
# Source: kuberay-advisor/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - ports:
        - protocol: TCP
          port: http
  egress:
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
    - ports:
        - protocol: TCP
          port: 9090
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/component: watcher
              app.kubernetes.io/instance: advisor
              app.kubernetes.io/name: kuberay-advisor
    - ports:
        - protocol: TCP
          port: 9090
---
# Source: kuberay-advisor/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - ports:
        - protocol: TCP
          port: metrics
  egress:
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
    - ports:
        - protocol: TCP
          port: 9443
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: ray
          podSelector:
            matchLabels:
              app.kubernetes.io/name: kuberay-operator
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
  annotations:
    example.com/role: none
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
    fleet = { url = "http://prometheus.monitoring:9090" }
    name = "prometheus"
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
    tier: tools
  annotations:
    example.com/internal: "true"
spec:
  type: LoadBalancer
  ipFamilyPolicy: SingleStack
  loadBalancerSourceRanges:
    - 10.0.0.0/8
  selector:
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/component: watcher
  publishNotReadyAddresses: true
  ports:
    - name: metrics
      port: 80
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
        checksum/config: bea93422e271795c383b2e331b76b1c8893530c39eba15ac9a9a2d3e8f642a7d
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
            sizeLimit: 200Mi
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
    tier: tools
  annotations:
    example.com/owner: tools
spec:
  replicas: 0
  revisionHistoryLimit: 1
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
        tier: tools
      annotations:
        example.com/owner: tools
    spec:
      serviceAccountName: advisor-kuberay-advisor-watcher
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
      terminationGracePeriodSeconds: 5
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
        - name: watcher
          args:
            - sidecar
            - --listen=[::]:9090
            - --operator-metrics=https://ray-operator.ray-system:9443/metrics
            - --operator-cpu-limit=0.1
            - --scrape-interval=5s
            - --no-watch
            - --qps=10
            - --burst=20
            - --keys=20
            - --max-series=850
            - --cpu-budget=1
            - --memory-limit=200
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
              containerPort: 9090
              protocol: TCP
          startupProbe:
            httpGet:
              path: /healthz
              port: metrics
              httpHeaders:
                - name: Host
                  value: localhost
            failureThreshold: 300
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
            periodSeconds: 20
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
            periodSeconds: 20
            successThreshold: 1
            timeoutSeconds: 5
          resources:
            limits:
              memory: 300Mi
            requests:
              cpu: 50m
              memory: 96Mi
          volumeMounts:
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
---
# Source: kuberay-advisor/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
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
  namespaceSelector:
    matchNames:
      - ray
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: service
  endpoints:
    - port: http
      path: /metrics
      scheme: http
      authorization:
        credentials:
          key: token
          name: all
---
# Source: kuberay-advisor/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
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
  namespaceSelector:
    matchNames:
      - ray
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-advisor
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/component: watcher
  endpoints:
    - port: metrics
      path: /metrics
      scheme: http
      authorization:
        credentials:
          key: token
          name: all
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
        - http://advisor-kuberay-advisor-watcher.ray.svc:80/v1/check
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

