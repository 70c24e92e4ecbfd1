apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-28T15:00:59Z"
    generation: 1
    name: demo
    namespace: team-a
    resourceVersion: "1175"
    uid: 63b88d55-cf93-4b52-84c6-b92bddc880bb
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
            sysctls:
            - name: net.core.somaxconn
              value: "1024"
          terminationGracePeriodSeconds: 2
    rayVersion: 2.61.0
  status:
    conditions:
    - lastTransitionTime: "2026-12-28T15:00:59Z"
      message: ""
      reason: Unknown
      status: "False"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-28T15:00:59Z"
      message: RayCluster Pods are being provisioned for first time
      reason: RayClusterPodsProvisioning
      status: "False"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-28T15:00:59Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-28T15:00:59Z"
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
      podName: demo-head-kv55c
      serviceName: demo-head-svc
    lastUpdateTime: "2026-12-28T15:01:17Z"
    observedGeneration: 1
kind: List
metadata:
  resourceVersion: ""
