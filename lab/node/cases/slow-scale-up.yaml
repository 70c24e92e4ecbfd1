description: The autoscaler asks for a worker while a throttled operator creates the Pods of another RayCluster.
runs_on_old_ray: true
before:
  - run: >-
      kubectl patch deployment kuberay-operator --namespace=kuberay --type=json --patch='[{"op": "add",
      "path": "/spec/template/spec/containers/0/args", "value": ["--qps=0.3", "--burst=20", "--enable-leader-election=false"]}]'
  - ray: {autoscaler: {}, head_params: {num-cpus: "0"}, worker_group: {replicas: 0}}
  - {run: kubectl get rayclusters --namespace=team-a, until: ready}
  - apply:
      apiVersion: ray.io/v1
      kind: RayCluster
      metadata: {name: big}
      spec:
        headGroupSpec:
          template: &gated {spec: {schedulingGates: [{name: example.com/never}], containers: [{name: ray, image: ray}]}}
        workerGroupSpecs: [{groupName: workers, replicas: 100, minReplicas: 0, maxReplicas: 100, template: *gated}]
  - run: >-
      kubectl exec --namespace=team-a service/demo-head-svc --container=ray-head -- ray job submit --no-wait --
      python -c 'import ray; ray.get(ray.remote(lambda:42).remote())'
  - {run: "kubectl get raycluster demo --namespace=team-a --output=jsonpath={..replicas}", until: "1"}
observe_seconds: 45
finding: client-throttled
may_raise: [qps, burst, concurrency, cpu_cores]
why: {link: operator, texts: [worker]}
