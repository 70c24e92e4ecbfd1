---
# Source: kuberay-advisor/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tuning
  namespace: tools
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
  ingress:
    - ports:
        - protocol: TCP
          port: http
---
# Source: kuberay-advisor/templates/serve-configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: tuning
  namespace: tools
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
    host = "::"
    port = 9095

    [login]
    token_file = "/var/run/secrets/kuberay-advisor/login/token"

    [notify]
    cooldown = "6h"
    severities = ["critical"]
    slack_url_file = "/var/run/secrets/kuberay-advisor/slack/url"

    [store]
    path = "/var/lib/kuberay-advisor/history.db"

    [[operators]]
    name = "ray-system/ray-operator"
    sidecar = { interval = "30s", url = "http://tuning-sidecar.ray-system.svc:9090" }

    [[operators]]
    fleet = { bearer_token_file = "/var/run/secrets/kuberay-advisor/prometheus-token/token", ca_file = "/var/run/secrets/kuberay-advisor/prometheus-ca/ca.crt", cluster = "prod-eu", url = "https://thanos.example.com" }
    name = "prometheus"
---
# Source: kuberay-advisor/templates/serve-persistentvolumeclaim.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: tuning
  namespace: tools
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    tier: tools
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes:
    - ReadWriteOncePod
  storageClassName: ""
  resources:
    requests:
      storage: 10Gi
---
# Source: kuberay-advisor/templates/serve-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: tuning
  namespace: tools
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
      port: 80
      targetPort: http
      protocol: TCP
      appProtocol: http
---
# Source: kuberay-advisor/templates/sidecar-service.yaml
apiVersion: v1
kind: Service
metadata:
  name: tuning-sidecar
  namespace: ray-system
  labels:
    app.kubernetes.io/component: sidecar
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    tier: tools
  annotations:
    example.com/owner: ray
spec:
  type: ClusterIP
  clusterIP: None
  selector:
    app.kubernetes.io/name: kuberay-operator
  publishNotReadyAddresses: true
  ports:
    - name: advisor
      port: 9090
      targetPort: 9090
      protocol: TCP
      appProtocol: http
---
# Source: kuberay-advisor/templates/serve-deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tuning
  namespace: tools
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  replicas: 0
  revisionHistoryLimit: 1
  strategy:
    type: Recreate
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
        checksum/config: e21a851f1989e168ce83318f3835c00af2d330358e7fb3a6774fbac83b7e5aeb
    spec:
      serviceAccountName: default
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      containers:
        - name: service
          args:
            - serve
            - --config=/etc/kuberay-advisor/config.toml
          image: registry.example.com/kuberay-advisor:1.2
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            privileged: false
            readOnlyRootFilesystem: true
          env:
            - name: POD_IPS
              valueFrom:
                fieldRef:
                  fieldPath: status.podIPs
            - name: KUBERAY_ADVISOR_LISTEN_ALLOWED_HOSTS
              value: tuning,tuning.tools,tuning.tools.svc,tuning.tools.svc.cluster.local,$(POD_IPS)
          ports:
            - name: http
              containerPort: 9095
              protocol: TCP
          startupProbe:
            httpGet:
              path: /healthz
              port: http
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
              port: http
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
              port: http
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
            - name: login
              mountPath: /var/run/secrets/kuberay-advisor/login
              readOnly: true
            - name: slack
              mountPath: /var/run/secrets/kuberay-advisor/slack
              readOnly: true
            - name: prometheus-token
              mountPath: /var/run/secrets/kuberay-advisor/prometheus-token
              readOnly: true
            - name: prometheus-ca
              mountPath: /var/run/secrets/kuberay-advisor/prometheus-ca
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: tuning
        - name: history
          persistentVolumeClaim:
            claimName: tuning
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        - name: login
          secret:
            secretName: advisor-login
            defaultMode: 0440
            items:
              - key: readers
                path: token
        - name: slack
          secret:
            secretName: advisor-slack
            defaultMode: 0440
            items:
              - key: address
                path: url
        - name: prometheus-token
          secret:
            secretName: thanos
            defaultMode: 0440
            items:
              - key: bearer
                path: token
        - name: prometheus-ca
          configMap:
            name: our-ca
            items:
              - key: bundle.pem
                path: ca.crt
---
# Source: kuberay-advisor/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: tuning
  namespace: monitoring
  labels:
    app.kubernetes.io/component: service
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    release: monitoring
  annotations:
    example.com/owner: ray
spec:
  jobLabel: app.kubernetes.io/component
  podTargetLabels:
    - team
  sampleLimit: 2000
  labelLimit: 30
  namespaceSelector:
    matchNames:
      - tools
  selector:
    matchLabels:
      app.kubernetes.io/component: service
      app.kubernetes.io/instance: advisor
      app.kubernetes.io/name: kuberay-advisor
  podMetricsEndpoints:
    - port: http
      path: /metrics
      scheme: https
      interval: 30s
      scrapeTimeout: 10s
      tlsConfig:
        insecureSkipVerify: true
      authorization:
        credentials:
          key: token
          name: all
      honorLabels: true
      relabelings:
        - replacement: prod-eu
          targetLabel: cluster
      metricRelabelings:
        - action: labeldrop
          regex: quality
---
# Source: kuberay-advisor/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: tuning-sidecar
  namespace: monitoring
  labels:
    app.kubernetes.io/component: sidecar
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
    release: monitoring
  annotations:
    example.com/owner: ray
spec:
  jobLabel: app.kubernetes.io/component
  podTargetLabels:
    - team
  sampleLimit: 2000
  labelLimit: 30
  namespaceSelector:
    matchNames:
      - ray-system
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-operator
  podMetricsEndpoints:
    - port: advisor
      path: /metrics
      scheme: https
      interval: 30s
      scrapeTimeout: 10s
      tlsConfig:
        insecureSkipVerify: true
      authorization:
        credentials:
          key: token
          name: all
      honorLabels: true
      relabelings:
        - replacement: prod-eu
          targetLabel: cluster
      metricRelabelings:
        - action: labeldrop
          regex: quality
---
# Source: kuberay-advisor/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: tuning
  namespace: tools
  labels:
    app.kubernetes.io/instance: advisor
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kuberay-advisor
    app.kubernetes.io/part-of: kuberay-advisor
    app.kubernetes.io/version: 0.1.0
    helm.sh/chart: kuberay-advisor-0.1.0
spec:
  # as test_monitoring.py says
---
# Source: kuberay-advisor/templates/tests/connection.yaml
apiVersion: v1
kind: Pod
metadata:
  name: tuning-test
  namespace: tools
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
    runAsUser: 1000
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: ask
      image: registry.example.com/kuberay-advisor:1.2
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
        - http://tuning.tools.svc:80/healthz
        - http://tuning-sidecar.ray-system.svc:9090/v1/check
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        privileged: false
        readOnlyRootFilesystem: true
      resources:
        requests:
          cpu: 10m
          memory: 32Mi
        limits:
          memory: 64Mi

