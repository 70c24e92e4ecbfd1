description: The head's root file system is read-only, and no volume is mounted at /tmp.
is_lean: true
before:
  - ray: {head_container: {securityContext: {readOnlyRootFilesystem: true}}}
  - {run: kubectl get events --namespace=team-a, until: Back-off restarting}
expected: {kind: container-crashes, object: RayCluster team-a/demo, message: Read-only file system|No usable temporary directory}
why: {link: head, reason: container-crashes, texts: [Read-only file system|No usable temporary directory], never: [rayStartParams]}
