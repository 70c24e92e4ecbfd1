description: A job's task asks for a GPU, and no group of the autoscaler has one.
runs_on_old_ray: true
before:
  - ray:
      kind: RayJob
      spec: {entrypoint: "python -c 'import ray; ray.get(ray.remote(num_gpus=1)(lambda:42).remote())'"}
      autoscaler: {}
      worker_group: {replicas: 0}
  - {run: kubectl logs --namespace=team-a job/demo, until: No available node types}
why: {link: demand, reason: demand-unmet, texts: [no group offers .*1 GPU, nearest is the group workers]}
