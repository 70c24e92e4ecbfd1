description: The head's container has a command of its own that does not end, so KubeRay's `ray start` after it never runs.
is_lean: true
before:
  - ray: {head_container: {command: [sleep, infinity]}}
  - {run: kubectl get events --namespace=team-a, until: Liveness probe failed}
why: {link: head, reason: probe-fails, texts: [log .*is empty, sleep +infinity], never: [more CPU, is usual]}
