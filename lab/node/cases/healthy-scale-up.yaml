description: A RayJob's tasks wait for a worker that the autoscaler adds, and then for each other.
runs_on_old_ray: true
meanwhile:
  - ray:
      kind: RayJob
      spec:
        entrypoint: python -c 'import ray, time; ray.get([ray.remote(lambda:time.sleep(10)).remote() for _ in range(3)])'
      autoscaler: {}
      head_params: {num-cpus: "0"}
      worker_group: {replicas: 0}
  - {run: kubectl kuberay-advisor why rayjob/demo --namespace=team-a, until: has finished, never: BLOCKED|FAILED}
observe_seconds: 120
