description: The head's Redis does not exist.
before:
  - ray:
      cluster: {gcsFaultToleranceOptions: {redisAddress: "redis:6379"}}
  - {run: kubectl get pods --namespace=team-a --output=json, until: '"restartCount": [1-9]'}
after:
  - run: kubectl patch raycluster demo --namespace=team-a --type=merge --patch='{"spec":{"gcsFaultToleranceOptions":null},"metadata":{"finalizers":null}}'
observe_seconds: 20
expected: {kind: container-crashes, object: RayCluster team-a/demo, message: "[Rr]edis"}
