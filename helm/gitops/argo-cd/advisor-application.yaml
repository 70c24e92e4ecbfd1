# An Argo CD Application for the advisor's own chart. Set repoURL to your copy of this repository, and the registry of your image.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: kuberay-advisor
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example.com/kuberay-advisor.git
    targetRevision: HEAD
    path: helm/kuberay-advisor
    helm:
      valuesObject:
        image:
          registry: registry.example.com
        watcher:
          # With these two, the advisor limits its steps behind an admission webhook that fails open.
          apiServerMetrics:
            enabled: true
          webhookConfigurations:
            enabled: true
          login:
            # Create this Secret first, with the key token: docs/install.md#the-watchers-login.
            existingSecret: advisor-watcher
        # Keeps the history when a sync replaces the Pod. It needs a default StorageClass of disks, or storageClass here.
        persistence:
          enabled: true
          annotations:
            # Also keeps it when the claim leaves the chart, or this Application is deleted.
            argocd.argoproj.io/sync-options: Prune=false,Delete=false
        monitoring:
          # The name of kube-prometheus-stack's release; remove `monitoring` if you have none.
          kubePrometheusStack: monitoring
          # Argo CD renders without the cluster, so the chart cannot see whether the operator has a ServiceMonitor.
          # Set false if Prometheus scrapes it already; `kuberay-advisor check` says so.
          operatorMonitor: true
  destination:
    server: https://kubernetes.default.svc
    # The operator's namespace; for another one, also set operator.namespace.
    namespace: kuberay
