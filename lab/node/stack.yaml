# What the advisor meets of kube-prometheus-stack, installed as the release prom, without Grafana and exporters. The selectors are the defaults
# of prometheus-community/helm-charts, charts/kube-prometheus-stack/templates/prometheus/prometheus.yaml.
apiVersion: v1
kind: Namespace
metadata: {name: monitoring}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: monitoring}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: monitoring, name: default}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus-operator}
spec:
  selector: {matchLabels: &operator {app: prometheus-operator}}
  template:
    metadata: {labels: *operator}
    spec:
      containers:
        - {name: operator, image: "$image", command: [prometheus-operator, "--prometheus-config-reloader=$image"]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: alertmanager}
spec:
  selector: {matchLabels: &alertmanager {app: alertmanager}}
  template:
    metadata: {labels: *alertmanager}
    spec:
      containers:
        - name: alertmanager
          image: "$image"
          command: [prometheus-alertmanager, --config.file=/etc/alertmanager.yaml, --storage.path=/tmp, --cluster.listen-address=]
---
apiVersion: v1
kind: Service
metadata: {name: alertmanager}
spec:
  selector: {app: alertmanager}
  ports: [{name: http-web, port: 9093}]
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: prom}
spec:
  image: "$image"
  version: v$version
  serviceMonitorSelector: &release {matchLabels: {release: prom}}
  podMonitorSelector: *release
  ruleSelector: *release
  serviceMonitorNamespaceSelector: {}
  podMonitorNamespaceSelector: {}
  ruleNamespaceSelector: {}
  alerting:
    alertmanagers: [{namespace: monitoring, name: alertmanager, port: http-web}]
