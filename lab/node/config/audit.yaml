# Every request of the product: of the command line, and of the chart's Pods.
apiVersion: audit.k8s.io/v1
kind: Policy
rules:
  - level: Metadata
    users:
      - advisor
      - ray-user
      - system:serviceaccount:kuberay:kuberay-advisor
      - system:serviceaccount:kuberay:kuberay-advisor-watcher
