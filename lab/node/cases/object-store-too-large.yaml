description: The head's object store is larger than its memory limit.
before:
  - ray: {head_params: {object-store-memory: "4000000000"}}
  - {run: kubectl get events --namespace=team-a, until: Back-off restarting}
observe_seconds: 20
expected: {kind: invalid-spec, object: RayCluster team-a/demo, message: object.store, link: object}
