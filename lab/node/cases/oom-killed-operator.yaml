description: The operator's memory limit is too low for it to start, and a RayCluster waits.
before:
  - run: kubectl set resources --namespace=kuberay deployment/kuberay-operator --limits=memory=8Mi --requests=memory=8Mi
  - {run: kubectl get pods --namespace=kuberay --output=json, until: '"lastState": \{[^}]*OOMKilled'}
  - ray: {}
expected: {kind: operator-oom-killed, object: '\w+ kuberay/kuberay-operator.*', message: OOMKilled, link: operator}
# The status of the operator's Pod cannot be read from the object's namespace.
why: {link: operator}
paste_namespace: kuberay
may_raise: [memory_bytes]
