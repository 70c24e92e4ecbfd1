description: A job's entrypoint asks for four CPUs, and the head has one.
before:
  - ray: {kind: RayJob, spec: {entrypoint: echo, entrypointNumCpus: 4}}
  - {run: kubectl get rayjobs --namespace=team-a, until: PENDING}
observe_seconds: 20
expected: {kind: invalid-spec, object: RayJob team-a/demo, message: entrypointNumCpus, link: object}
