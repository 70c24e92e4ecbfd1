apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    creationTimestamp: "2026-12-27T11:06:40Z"
    generation: 1
    labels:
      ray.io/job-submission-mode: K8sJobMode
      ray.io/originated-from-cr-name: demo
      ray.io/originated-from-crd: RayJob
    name: demo-kpgln
    namespace: team-a
    ownerReferences:
    - apiVersion: ray.io/v1
      blockOwnerDeletion: true
      controller: true
      kind: RayJob
      name: demo
      uid: 5d3cd25f-155f-425d-9393-99322112a213
    resourceVersion: "1658"
    uid: 7c03544d-7e58-414b-8dec-b387c436962e
  spec:
    headGroupSpec:
      rayStartParams:
        num-cpus: "1"
        object-store-memory: "100000000"
      template:
        metadata: {}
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
  status:
    conditions:
    - lastTransitionTime: "2026-12-27T11:07:23Z"
      message: ""
      reason: HeadPodRunningAndReady
      status: "True"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T11:07:23Z"
      message: All Ray Pods are ready for the first time
      reason: AllPodRunningAndReadyFirstTime
      status: "True"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T11:06:40Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T11:06:40Z"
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
      podIP: 10.99.1.12
      podName: demo-kpgln-head-djttt
      serviceIP: 10.99.1.12
      serviceName: demo-kpgln-head-svc
    lastUpdateTime: "2026-12-27T11:07:23Z"
    observedGeneration: 1
    state: ready
    stateTransitionTimes:
      ready: "2026-12-27T11:07:23Z"
- apiVersion: ray.io/v1
  kind: RayJob
  metadata:
    creationTimestamp: "2026-12-27T11:06:40Z"
    finalizers:
    - ray.io/rayjob-finalizer
    generation: 2
    name: demo
    namespace: team-a
    resourceVersion: "1764"
    uid: 5d3cd25f-155f-425d-9393-99322112a213
  spec:
    backoffLimit: 0
    entrypoint: python /app/train.py
    rayClusterSpec:
      headGroupSpec:
        rayStartParams:
          num-cpus: "1"
          object-store-memory: "100000000"
        template:
          metadata: {}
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
    submissionMode: K8sJobMode
    submitterConfig:
      backoffLimit: 0
    submitterPodTemplate:
      metadata: {}
      spec:
        containers:
        - image: registry.test/ray:2.61.0
          name: submitter
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
        restartPolicy: Never
        terminationGracePeriodSeconds: 2
    ttlSecondsAfterFinished: 0
  status:
    dashboardURL: demo-kpgln-head-svc.team-a.svc.cluster.local:8265
    endTime: "2026-12-27T11:08:52Z"
    failed: 1
    jobDeploymentStatus: Failed
    jobId: demo-8bb4m
    jobStatus: FAILED
    message: "Job entrypoint command failed with exit code 2, last available logs
      (truncated to 20,000 chars):\n2026-12-27 11:08:27,969\tINFO job_manager.py:588
      -- Runtime env is setting up.\nRunning entrypoint for job demo-8bb4m: python
      /app/train.py\npython: can't open file '/app/train.py': [Errno 2] No such file
      or directory\n"
    rayClusterName: demo-kpgln
    rayClusterStatus:
      conditions:
      - lastTransitionTime: "2026-12-27T11:07:23Z"
        message: ""
        reason: HeadPodRunningAndReady
        status: "True"
        type: HeadPodReady
      - lastTransitionTime: "2026-12-27T11:07:23Z"
        message: All Ray Pods are ready for the first time
        reason: AllPodRunningAndReadyFirstTime
        status: "True"
        type: RayClusterProvisioned
      - lastTransitionTime: "2026-12-27T11:06:40Z"
        message: ""
        reason: RayClusterSuspended
        status: "False"
        type: RayClusterSuspended
      - lastTransitionTime: "2026-12-27T11:06:40Z"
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
        podIP: 10.99.1.12
        podName: demo-kpgln-head-djttt
        serviceIP: 10.99.1.12
        serviceName: demo-kpgln-head-svc
      lastUpdateTime: "2026-12-27T11:07:23Z"
      observedGeneration: 1
      state: ready
      stateTransitionTimes:
        ready: "2026-12-27T11:07:23Z"
    rayJobInfo:
      endTime: "2026-12-27T11:08:42Z"
      startTime: "2026-12-27T11:08:27Z"
    reason: AppFailed
    startTime: "2026-12-27T11:06:40Z"
    succeeded: 0
kind: List
metadata:
  resourceVersion: ""
