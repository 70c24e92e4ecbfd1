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
  # `ray health-check` compares the versions, so the worker never leaves its init container.
  - run: kubectl logs --namespace=team-a --selector=ray.io/node-type=worker --container=wait-gcs-ready --tail=100
    until: (?s)[Vv]ersion.*Still waiting for GCS
expected: {kind: waits-for-head, object: RayCluster team-a/demo, message: 2\.44\.1, link: workers}
why: {link: workers, reason: waits-for-head, texts: [2\.44\.1, same Ray and Python], never: [more CPU, network polic]}
