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
    [defaults.prometheus]
    last = "6h"

    [listen]
    host = "0.0.0.0"
    port = 8095

    [login]
    token_file = "/var/run/secrets/kuberay-advisor/login/token"

    [notify]
    cooldown = "6h"
    severities = ["critical", "warning"]
    slack_url_file = "/var/run/secrets/kuberay-advisor/slack/url"

    [schedule]
    at_a_time = 8
    interval = "2m"
    jitter = 0.2

    [store]
    keep_reports = "90d"
    path = "/var/lib/kuberay-advisor/history.db"

    [[operators]]
    fleet = { bearer_token_file = "/var/run/secrets/kuberay-advisor/prometheus-token/token", ca_file = "/var/run/secrets/kuberay-advisor/prometheus-ca/ca.crt", headers = { X-Team = "ray" }, matchers = ["env=\"prod\""], tenant = "platform", url = "https://mimir.example.com/prometheus" }
    name = "prometheus"

    [[operators]]
    args = ["--qps=100", "--burst=200"]
    name = "edge"
    scrape = { interval = "5s", urls = ["http://10.0.0.7:8080", "http://10.0.0.8:8080"] }
    version = "1.7.0"
---
# Source: kuberay-advisor/templates/serve-persistentvolumeclaim.yaml
apiVersion: v1
kind: PersistentVolumeClaim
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
  accessModes:
    - ReadWriteOnce
  storageClassName: fast
  resources:
    requests:
      storage: 2Gi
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
        checksum/config: a4a9bc1b492d06b028802acf0bd6dcfe114fce6c6a93d9fabbddbac9b0e95dbf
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
            name: advisor-kuberay-advisor
        - name: history
          persistentVolumeClaim:
            claimName: advisor-kuberay-advisor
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
        - name: slack
          secret:
            secretName: advisor-slack
            defaultMode: 0440
            items:
              - key: url
                path: url
        - name: prometheus-token
          secret:
            secretName: mimir
            defaultMode: 0440
            items:
              - key: token
                path: token
        - name: prometheus-ca
          configMap:
            name: our-ca
            items:
              - key: ca.crt
                path: ca.crt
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

