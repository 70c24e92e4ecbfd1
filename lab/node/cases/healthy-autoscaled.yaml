description: Ray's autoscaler adds a worker for a task, and removes it when it is idle.
before:
  - ray:
      autoscaler: {idleTimeoutSeconds: 10}
      head_params: {num-cpus: "0"}
      worker_group: {replicas: 0}
  - {run: kubectl get rayclusters --namespace=team-a, until: ready}
  - run: >-
      kubectl exec --namespace=team-a service/demo-head-svc --container=ray-head --
      python -c 'import ray; print(ray.get(ray.remote(lambda: 42).remote()))'
  - run: kubectl get pods --namespace=team-a --output=name
    until: '\Apod/demo-head\S*\n\Z'
observe_seconds: 45
