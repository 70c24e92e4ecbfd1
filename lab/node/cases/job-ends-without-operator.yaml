description: A job succeeds while the operator is away for a minute, and KubeRay then marks it Failed.
is_lean: true
before:
  - ray: {kind: RayJob, spec: {entrypoint: sleep 15}}
  - {run: kubectl get rayjobs --namespace=team-a, until: RUNNING +Running}
  - run: kubectl scale --namespace=kuberay deployment/kuberay-operator --replicas=0
  - {run: kubectl logs --namespace=team-a job/demo, until: "Job '.*' succeeded"}
  - run: sleep 30
  - run: kubectl scale --namespace=kuberay deployment/kuberay-operator --replicas=1
  - {run: kubectl get rayjobs --namespace=team-a, until: FAILED +Failed, never: Complete}
why:
  state: failed
  link: operator
  texts: [the job succeeded in Ray, "Job '.*' succeeded", submitter finished at, 30 s, without asking Ray]
  never: [may have succeeded, did not end together]
