description: The head mounts a claim whose StorageClass does not exist.
is_lean: true
before:
  - apply:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: models}
      spec: {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - ray:
      head_pod: {volumes: [{name: models, persistentVolumeClaim: {claimName: models}}]}
      head_container: {volumeMounts: [{name: models, mountPath: /models}]}
  - {run: kubectl get events --namespace=team-a, until: FailedScheduling}
expected: {kind: volume-failed, object: RayCluster team-a/demo, message: '"fast" not found'}
why: {link: head, reason: volume-failed, texts: ['"fast" not found'], never: [Add nodes]}
