apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-27T10:58:41Z"
    generation: 1
    name: demo
    namespace: team-a
    resourceVersion: "932"
    uid: 41a564d2-eb45-406d-a893-7f9209ecd716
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
            volumeMounts:
            - mountPath: /models
              name: models
          terminationGracePeriodSeconds: 2
          volumes:
          - name: models
            persistentVolumeClaim:
              claimName: models
    rayVersion: 2.61.0
  status:
    conditions:
    - lastTransitionTime: "2026-12-27T10:58:41Z"
      message: ""
      reason: Unknown
      status: "False"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T10:58:41Z"
      message: RayCluster Pods are being provisioned for first time
      reason: RayClusterPodsProvisioning
      status: "False"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T10:58:41Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T10:58:41Z"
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
      podName: demo-head-hg58x
      serviceName: demo-head-svc
    lastUpdateTime: "2026-12-27T10:58:41Z"
    observedGeneration: 1
kind: List
metadata:
  resourceVersion: ""
