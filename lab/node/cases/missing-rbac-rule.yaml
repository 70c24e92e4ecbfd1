description: The operator's ClusterRole lacks the verb create for Pods.
before:
  - run: >-
      kubectl patch clusterrole kuberay-operator --type=json --patch='[
      {"op": "test", "path": "/rules/2/resources", "value": ["pods"]},
      {"op": "test", "path": "/rules/2/verbs/0", "value": "create"},
      {"op": "remove", "path": "/rules/2/verbs/0"}]'
  - ray: {}
  - {run: kubectl get events --namespace=team-a, until: is forbidden}
expected: {kind: rbac-denied, object: RayCluster team-a/demo, message: cannot create resource "pods", link: operator}
