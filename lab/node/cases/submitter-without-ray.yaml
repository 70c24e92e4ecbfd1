description: The submitter cannot find the command ray.
before:
  - ray:
      kind: RayJob
      spec: {entrypoint: echo, submitterConfig: {backoffLimit: 0}}
      submitter_container: {command: [/bin/bash, -c, "PATH=/bin; ray job submit -- echo"]}
  - {run: kubectl get rayjobs --namespace=team-a, until: Failed}
observe_seconds: 20
expected: {kind: container-crashes, object: RayJob team-a/demo, message: "ray: command not found", link: submitter}
why: {state: failed, link: submitter, reason: container-crashes, texts: ["ray: command not found"]}
