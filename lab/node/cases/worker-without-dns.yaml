description: The workers have a name server of their own, which does not know the head's Service.
is_lean: true
before:
  - ray:
      worker_group:
        replicas: 1
        template:
          spec:
            terminationGracePeriodSeconds: 2
            dnsPolicy: None
            dnsConfig: {nameservers: [127.0.0.1]}
            containers: [{name: ray-worker, image: "registry.test/ray:2.61.0", resources: {limits: {memory: 3Gi}}}]
  - {run: kubectl get pods --namespace=team-a, until: 'demo-head\S* +1/1'}
  - {run: kubectl logs --namespace=team-a --selector=ray.io/node-type=worker --container=wait-gcs-ready, until: Still waiting for GCS}
expected: {kind: waits-for-head, object: RayCluster team-a/demo, message: GCS|gcs, link: workers}
why: {link: workers, reason: waits-for-head, texts: [dnsPolicy, DNS], never: [more CPU, is usual]}
