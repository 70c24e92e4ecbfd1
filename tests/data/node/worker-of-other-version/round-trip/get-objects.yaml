apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-27T11:29:22Z"
    generation: 1
    name: demo
    namespace: team-a
    resourceVersion: "3496"
    uid: e17e1834-1460-4e96-b8f7-797171db28f9
  spec:
    headGroupSpec:
      rayStartParams:
        num-cpus: "1"
        object-store-memory: "100000000"
      template:
        spec:
          containers:
          - image: registry.test/ray:2.61.0
            name: ray-head
            resources:
              limits:
                memory: 3Gi
              requests:
                cpu: 200m
                memory: 256Mi
          terminationGracePeriodSeconds: 2
    rayVersion: 2.61.0
    workerGroupSpecs:
    - groupName: workers
      maxReplicas: 1
      minReplicas: 0
      numOfHosts: 1
      priority: 0
      rayStartParams:
        num-cpus: "1"
        object-store-memory: "100000000"
      replicas: 1
      template:
        spec:
          containers:
          - image: registry.test/old-ray:2.44.1
            name: ray-worker
            resources:
              limits:
                memory: 3Gi
          terminationGracePeriodSeconds: 2
  status:
    conditions:
    - lastTransitionTime: "2026-12-27T11:30:26Z"
      message: ""
      reason: HeadPodRunningAndReady
      status: "True"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T11:29:22Z"
      message: RayCluster Pods are being provisioned for first time
      reason: RayClusterPodsProvisioning
      status: "False"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T11:29:22Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T11:29:22Z"
      message: ""
      reason: RayClusterSuspending
      status: "False"
      type: RayClusterSuspending
    desiredCPU: 200m
    desiredGPU: "0"
    desiredMemory: 3328Mi
    desiredTPU: "0"
    desiredWorkerReplicas: 1
    endpoints:
      client: "10001"
      dashboard: "8265"
      gcs-server: "6379"
      metrics: "8080"
      serve: "8000"
    head:
      podIP: 10.99.1.27
      podName: demo-head-74j22
      serviceIP: 10.99.1.27
      serviceName: demo-head-svc
    lastUpdateTime: "2026-12-27T11:30:26Z"
    maxWorkerReplicas: 1
    observedGeneration: 1
kind: List
metadata:
  resourceVersion: ""
