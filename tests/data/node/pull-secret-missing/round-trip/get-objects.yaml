apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-27T10:55:47Z"
    generation: 1
    name: demo
    namespace: team-a
    resourceVersion: "591"
    uid: 330b73d0-1758-4378-84d1-136f93631e9d
  spec:
    headGroupSpec:
      rayStartParams:
        num-cpus: "1"
        object-store-memory: "100000000"
      template:
        spec:
          containers:
          - image: registry.test/private/ray:2.61.0
            name: ray-head
            resources:
              limits:
                memory: 3Gi
              requests:
                cpu: 200m
                memory: 256Mi
          imagePullSecrets:
          - name: team-registry
          terminationGracePeriodSeconds: 2
    rayVersion: 2.61.0
  status:
    conditions:
    - lastTransitionTime: "2026-12-27T10:55:48Z"
      message: 'containers with unready status: [ray-head]; ray-head: Back-off pulling
        image "registry.test/private/ray:2.61.0": ErrImagePull: failed to pull and
        unpack image "registry.test/private/ray:2.61.0": failed to resolve reference
        "registry.test/private/ray:2.61.0": failed to do request: Head "https://registry.test/v2/private/ray/manifests/2.61.0":
        dial tcp: lookup registry.test on 10.255.255.53:53: dial udp 10.255.255.53:53:
        connect: network is unreachable'
      reason: ImagePullBackOff
      status: "False"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T10:55:48Z"
      message: RayCluster Pods are being provisioned for first time
      reason: RayClusterPodsProvisioning
      status: "False"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T10:55:48Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T10:55:48Z"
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
      podIP: 10.99.1.3
      podName: demo-head-66t85
      serviceIP: 10.99.1.3
      serviceName: demo-head-svc
    lastUpdateTime: "2026-12-27T10:56:01Z"
    observedGeneration: 1
kind: List
metadata:
  resourceVersion: ""
