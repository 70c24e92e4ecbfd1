# Stand-in for the output of KubeRay's chart 1.7.0 with its settings in a ConfigMap.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kuberay-operator
  namespace: kuberay
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: kuberay-operator-config
  namespace: kuberay
data:
  config.yaml: |
    apiVersion: config.ray.io/v1alpha1
    kind: Configuration
    reconcileConcurrency: 4
    qps: 100
    burst: 200
    logStdoutEncoder: "json"
    logFileEncoder: "json"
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
        - name: operator-config
          configMap:
            name: kuberay-operator-config
      containers:
        - name: kuberay-operator
          securityContext:
            runAsNonRoot: true
          image: "quay.io/kuberay/operator:v1.7.0"
          volumeMounts:
            - name: operator-config
              mountPath: /etc/kuberay
              readOnly: true
          command:
            - /manager
          args:
            - --config
            - /etc/kuberay/config.yaml
            - --feature-gates=RayClusterStatusConditions=true,RayCronJob=false
          ports:
            - name: http
              containerPort: 8080
          resources:
            limits:
              cpu: 100m
              memory: 512Mi
