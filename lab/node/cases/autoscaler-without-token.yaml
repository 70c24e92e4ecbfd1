description: The head's Pod mounts no token, which the autoscaler needs.
runs_on_old_ray: true
before:
  - ray: {autoscaler: {}, head_pod: {automountServiceAccountToken: false}, worker_group: {replicas: 0}}
  - {run: kubectl get events --namespace=team-a, until: Back-off restarting|DeletedHeadPod}
observe_seconds: 20
expected: {kind: container-crashes, object: RayCluster team-a/demo, message: serviceaccount/token}
