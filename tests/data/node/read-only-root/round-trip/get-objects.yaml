apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-27T10:56:51Z"
    generation: 1
    name: demo
    namespace: team-a
    resourceVersion: "788"
    uid: ab37cdd8-e35c-4e43-82ca-53867bc5eab8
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
            securityContext:
              readOnlyRootFilesystem: true
          terminationGracePeriodSeconds: 2
    rayVersion: 2.61.0
  status:
    conditions:
    - lastTransitionTime: "2026-12-27T10:56:51Z"
      message: 'containers with unready status: [ray-head]; ray-head: back-off 10s
        restarting failed container=ray-head pod=demo-head-cvkbr_team-a(388e985d-40b9-40e2-aabb-b872ae201ec7)'
      reason: CrashLoopBackOff
      status: "False"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T10:56:51Z"
      message: RayCluster Pods are being provisioned for first time
      reason: RayClusterPodsProvisioning
      status: "False"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T10:56:51Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T10:56:51Z"
      message: ""
      reason: RayClusterSuspending
      status: "False"
      type: RayClusterSuspending
    desiredCPU: 200m
    desiredGPU: "0"
    desiredMemory: 256Mi
    desiredTPU: "0"
    endpoints:
      client: "10001"
      dashboard: "8265"
      gcs-server: "6379"
      metrics: "8080"
      serve: "8000"
    head:
      podIP: 10.99.1.5
      podName: demo-head-cvkbr
      serviceIP: 10.99.1.5
      serviceName: demo-head-svc
    lastUpdateTime: "2026-12-27T10:57:42Z"
    observedGeneration: 1
kind: List
metadata:
  resourceVersion: ""
