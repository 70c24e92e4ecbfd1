description: A job's runtime environment names a package that pip cannot get.
before:
  - ray: {kind: RayJob, spec: {entrypoint: echo, runtimeEnvYAML: "pip: [no-such-package]"}}
  - {run: kubectl get rayjobs --namespace=team-a, until: FAILED +Failed}
observe_seconds: 20
expected: {kind: ray-error, object: RayJob team-a/demo, message: No matching distribution, link: job}
why: {state: failed, link: job, reason: ray-error, texts: [No matching distribution found for no-such-package]}
