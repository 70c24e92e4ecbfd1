description: A job's placement group has a bundle of two CPUs, each Pod has one, and there is no autoscaler.
before:
  - ray:
      kind: RayJob
      spec:
        entrypoint: python -c 'import ray; group = ray.util.placement_group([dict(CPU=2)]); print(41+1, "waits"); ray.get(group.ready())'
  - {run: kubectl logs --namespace=team-a job/demo, until: 42 waits}
why: {link: demand, reason: demand-unmet, texts: [no group offers 2 CPU, with 1 CPU]}
