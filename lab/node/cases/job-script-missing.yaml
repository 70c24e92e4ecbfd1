description: A job's entrypoint names a script that the image does not have.
is_lean: true
before:
  - ray: {kind: RayJob, spec: {entrypoint: python /app/train.py, submitterConfig: {backoffLimit: 0}}}
  - {run: kubectl get rayjobs --namespace=team-a, until: FAILED +Failed}
expected: {kind: ray-error, object: RayJob team-a/demo, message: /app/train.py, link: job}
why: {state: failed, link: job, reason: ray-error, texts: ["can't open file '/app/train.py'"], never: [network polic]}
