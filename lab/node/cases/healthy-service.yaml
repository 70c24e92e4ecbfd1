description: A RayService serves an application.
before:
  - ray:
      kind: RayService
      spec: {serveConfigV2: "applications: [{name: hello, import_path: 'hello:app'}]"}
  - {run: "kubectl get --raw /api/v1/namespaces/team-a/services/demo-serve-svc:8000/proxy/", until: hello}
observe_seconds: 30
