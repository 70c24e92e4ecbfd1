description: The head of a RayService asks for a GPU, and the node has none.
before:
  - ray:
      kind: RayService
      spec: {serveConfigV2: "applications: [{name: hello, import_path: 'hello:app'}]"}
      head_container: {resources: {limits: {nvidia.com/gpu: 1}}}
  - {run: kubectl get events --namespace=team-a, until: FailedScheduling}
expected: {kind: unschedulable, object: 'RayService team-a/demo|RayCluster team-a/demo-\w+', message: Insufficient nvidia.com/gpu, is_ordinary_wait: true}
