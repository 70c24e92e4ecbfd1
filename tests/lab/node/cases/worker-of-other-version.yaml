description: The workers' image has an older Ray and Python than the head's.
is_lean: true
before:
  - ray:
      worker_group:
        replicas: 1
        template:
          spec:
            terminationGracePeriodSeconds: 2
            containers: [{name: ray-worker, image: "registry.test/old-ray:2.44.1", resources: {limits: {memory: 3Gi}}}]
  - run: kubectl get pods --namespace=team-a --selector=ray.io/node-type=worker --output=json
    until: '"restartCount": [2-9]'
expected: {kind: container-crashes, object: RayCluster team-a/demo, message: Version mismatch, link: workers}
why: {link: workers, reason: container-crashes, texts: [Version mismatch, same Ray and Python], never: [more CPU, network polic]}
