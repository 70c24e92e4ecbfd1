description: The head's memory limit is too low for Ray to start.
before:
  - ray:
      head_container: {resources: {requests: {cpu: 200m}, limits: {memory: 400Mi}}}
  - {run: kubectl get pods --namespace=team-a --output=json, until: '"lastState": \{[^}]*OOMKilled'}
expected: {kind: container-oom-killed, object: RayCluster team-a/demo, message: OOMKilled}
