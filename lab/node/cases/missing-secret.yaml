description: The head of a RayJob reads a variable from a Secret that does not exist.
before:
  - ray:
      kind: RayJob
      spec: {entrypoint: python -c 1}
      head_container:
        env: [{name: HF_TOKEN, valueFrom: {secretKeyRef: {name: hf-token, key: token}}}]
  - {run: kubectl get pods --namespace=team-a, until: CreateContainerConfigError}
expected: {kind: container-config, object: 'RayJob team-a/demo|RayCluster team-a/demo-\w+', message: secret "hf-token" not found}
