description: A RayJob runs a task on a worker and succeeds, all while it is observed.
meanwhile:
  - ray:
      kind: RayJob
      spec:
        entrypoint: python -c 'import ray; print(ray.get(ray.remote(lambda:42).remote()))'
        shutdownAfterJobFinishes: true
      head_params: {num-cpus: "0"}
      worker_group: {replicas: 1}
  - {run: kubectl get rayjobs --namespace=team-a, until: SUCCEEDED +Complete}
observe_seconds: 120
