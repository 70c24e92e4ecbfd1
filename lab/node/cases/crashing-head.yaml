description: Ray refuses a misspelt start parameter, beside a worker that waits for the head.
before:
  - ray: {head_params: {num-cpu: "1"}, worker_group: {replicas: 1}}
  - {run: kubectl get events --namespace=team-a, until: Back-off restarting}
expected: {kind: container-crashes, object: RayCluster team-a/demo, message: "No such option.*--num-cpu"}
