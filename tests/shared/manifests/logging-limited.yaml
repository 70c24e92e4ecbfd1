# Stand-in for the output of KubeRay's chart 1.7.0 with a size limit for the log, and other settings.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kuberay-operator
  namespace: kuberay
---
apiVersion: v1
kind: Service
metadata:
  name: kuberay-operator
  namespace: kuberay
  labels:
    app.kubernetes.io/name: kuberay-operator
    app.kubernetes.io/instance: kuberay-operator
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kuberay-operator-1.7.0
spec:
  ports:
    - {name: http, port: 8080, targetPort: http}
  selector:
    app.kubernetes.io/name: kuberay-operator
    app.kubernetes.io/instance: kuberay-operator
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kuberay-operator
  namespace: kuberay
  labels:
    app.kubernetes.io/name: kuberay-operator
    app.kubernetes.io/instance: kuberay-operator
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kuberay-operator-1.7.0
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: kuberay-operator
      app.kubernetes.io/instance: kuberay-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kuberay-operator
        app.kubernetes.io/instance: kuberay-operator
        app.kubernetes.io/component: kuberay-operator
    spec:
      serviceAccountName: kuberay-operator
      volumes:
        - name: kuberay-logs
          emptyDir:
            sizeLimit: 6Gi
      containers:
        - name: kuberay-operator
          securityContext:
            runAsNonRoot: true
          image: "quay.io/kuberay/operator:v1.7.0"
          volumeMounts:
            - name: kuberay-logs
              mountPath: "/data/logs"
          command:
            - /manager
          args:
            - --log-file-path
            - /data/logs/kr.log
            - --log-stdout-encoder
            - json
            - --log-file-encoder
            - json
            - --enable-leader-election=true
            - --enable-metrics=true
            - --reconcile-concurrency=8
            - --qps=200
            - --burst=400
            - --feature-gates=RayClusterStatusConditions=true,RayCronJob=false
          ports:
            - name: http
              containerPort: 8080
          resources:
            limits:
              cpu: 100m
              memory: 512Mi
