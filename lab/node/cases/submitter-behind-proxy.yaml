description: The submitter has http_proxy without no_proxy, so its requests never reach the head.
is_lean: true
before:
  - ray:
      kind: RayJob
      spec: {entrypoint: echo}
      submitter_container: {env: [{name: http_proxy, value: "http://proxy.team-a.svc:3128"}]}
  - {run: kubectl logs --namespace=team-a job/demo, until: '(Waiting for Ray Dashboard.*\n){30}'}
why: {link: submitter, texts: [Waiting for Ray Dashboard, http_proxy], never: [let the operator reach, more CPU]}
