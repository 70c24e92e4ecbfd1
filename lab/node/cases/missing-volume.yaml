description: The head mounts a ConfigMap that does not exist.
before:
  - ray:
      head_pod: {volumes: [{name: code, configMap: {name: job-code}}]}
      head_container: {volumeMounts: [{name: code, mountPath: /code}]}
  - {run: kubectl get events --namespace=team-a, until: FailedMount}
expected: {kind: volume-failed, object: RayCluster team-a/demo, message: configmap "job-code" not found}
