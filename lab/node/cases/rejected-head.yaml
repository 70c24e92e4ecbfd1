description: The kubelet rejects each head Pod for a sysctl that it does not allow, and the operator replaces it without end.
is_lean: true
before:
  - ray: {head_pod: {securityContext: {sysctls: [{name: net.core.somaxconn, value: "1024"}]}}}
  - {run: kubectl get events --namespace=team-a, until: SysctlForbidden}
  - {run: sleep 15}
expected: {kind: container-config, object: RayCluster team-a/demo, message: somaxconn}
why: {link: head, reason: container-config, texts: [somaxconn, again and again, allowedUnsafeSysctls], never: [is usual here, Secret]}
