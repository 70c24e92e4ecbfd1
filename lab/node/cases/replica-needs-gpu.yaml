description: A Serve replica asks for a GPU that no group has.
before:
  - ray:
      kind: RayService
      spec:
        serveConfigV2: "applications: [{name: hello, import_path: 'hello:app', deployments: [{name: hello, ray_actor_options: {num_gpus: 1}}]}]"
  - {run: kubectl get rayservices --namespace=team-a --output=json, until: for each replica}
observe_seconds: 20
expected: {kind: demand-unmet, object: RayService team-a/demo, message: GPU, link: demand}
