apiVersion: v1
items:
- apiVersion: ray.io/v1
  kind: RayCluster
  metadata:
    annotations:
      ray.io/hash-without-replicas-and-workers-to-delete: B8TMJ1VLNSE2KHQF3OL3KV9CG9RH0UVN
      ray.io/kuberay-version: v1.8.0
      ray.io/num-worker-groups: "0"
    creationTimestamp: "2026-12-27T11:10:20Z"
    generation: 1
    labels:
      ray.io/originated-from-cr-name: demo
      ray.io/originated-from-crd: RayService
    name: demo-bv76s
    namespace: team-a
    ownerReferences:
    - apiVersion: ray.io/v1
      blockOwnerDeletion: true
      controller: true
      kind: RayService
      name: demo
      uid: 6650e58c-5831-4ea2-b87f-0bab95142a6a
    resourceVersion: "1979"
    uid: b830647f-8324-4c0d-a53c-94d9aaf4210f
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
    - lastTransitionTime: "2026-12-27T11:10:48Z"
      message: ""
      reason: HeadPodRunningAndReady
      status: "True"
      type: HeadPodReady
    - lastTransitionTime: "2026-12-27T11:10:48Z"
      message: All Ray Pods are ready for the first time
      reason: AllPodRunningAndReadyFirstTime
      status: "True"
      type: RayClusterProvisioned
    - lastTransitionTime: "2026-12-27T11:10:21Z"
      message: ""
      reason: RayClusterSuspended
      status: "False"
      type: RayClusterSuspended
    - lastTransitionTime: "2026-12-27T11:10:21Z"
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
      podIP: 10.99.1.15
      podName: demo-bv76s-head-sp5rr
      serviceIP: 10.99.1.15
      serviceName: demo-bv76s-head-svc
    lastUpdateTime: "2026-12-27T11:10:48Z"
    observedGeneration: 1
    state: ready
    stateTransitionTimes:
      ready: "2026-12-27T11:10:48Z"
- apiVersion: ray.io/v1
  kind: RayService
  metadata:
    creationTimestamp: "2026-12-27T11:10:18Z"
    finalizers:
    - ray.io/rayservice-finalizer
    generation: 2
    name: demo
    namespace: team-a
    resourceVersion: "2068"
    uid: 6650e58c-5831-4ea2-b87f-0bab95142a6a
  spec:
    rayClusterConfig:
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
    serveConfigV2: 'applications: [{name: hello, import_path: ''helo:app''}]'
  status:
    activeServiceStatus:
      rayClusterStatus:
        desiredCPU: "0"
        desiredGPU: "0"
        desiredMemory: "0"
        desiredTPU: "0"
        head: {}
    conditions:
    - lastTransitionTime: "2026-12-27T11:10:18Z"
      message: RayService is initializing
      observedGeneration: 2
      reason: Initializing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-27T11:10:18Z"
      message: RayService is initializing
      observedGeneration: 2
      reason: Initializing
      status: "False"
      type: UpgradeInProgress
    lastUpdateTime: "2026-12-27T11:12:32Z"
    observedGeneration: 2
    pendingServiceStatus:
      applicationStatuses:
        hello:
          message: "Deploying app 'hello' failed with exception:\nTraceback (most
            recent call last):\n  File \"/usr/local/lib/python3.13/site-packages/ray/serve/_private/application_state.py\",
            line 938, in _reconcile_build_app_task\n    serialized_application_autoscaling_policy_def,
            args, err = ray.get(  # type: ignore[call-overload]\n                                                               ~~~~~~~^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^\n
            \       self._build_app_task_info.obj_ref\n        ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^\n
            \   )\n    ^\n  File \"/usr/local/lib/python3.13/site-packages/ray/_private/auto_init_hook.py\",
            line 22, in auto_init_wrapper\n    return fn(*args, **kwargs)\n  File
            \"/usr/local/lib/python3.13/site-packages/ray/_private/client_mode_hook.py\",
            line 134, in wrapper\n    return func(*args, **kwargs)\n  File \"/usr/local/lib/python3.13/site-packages/ray/_private/worker.py\",
            line 2996, in get\n    values, debugger_breakpoint = worker.get_objects(\n
            \                                 ~~~~~~~~~~~~~~~~~~^\n        object_refs,
            timeout, use_object_store=_use_object_store\n        ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^\n
            \   )\n    ^\n  File \"/usr/local/lib/python3.13/site-packages/ray/_private/worker.py\",
            line 1051, in get_objects\n    raise value.as_instanceof_cause()\nray.exceptions.RayTaskError(RuntimeError):
            \e[36mray::build_serve_application()\e[39m (pid=704, ip=10.99.1.15)\n
            \ File \"/usr/local/lib/python3.13/site-packages/ray/serve/_private/application_state.py\",
            line 1873, in build_serve_application\n    raise RuntimeError(err_str)
            from None\nRuntimeError: Traceback (most recent call last):\n  File \"/usr/local/lib/python3.13/site-packages/ray/serve/_private/application_state.py\",
            line 1755, in build_serve_application\n    import_attr(import_path), args\n
            \   ~~~~~~~~~~~^^^^^^^^^^^^^\n  File \"/usr/local/lib/python3.13/site-packages/ray/_common/utils.py\",
            line 113, in import_attr\n    return import_module_and_attr(full_path,
            reload_module=reload_module)[1]\n           ~~~~~~~~~~~~~~~~~~~~~~^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^\n
            \ File \"/usr/local/lib/python3.13/site-packages/ray/_common/utils.py\",
            line 90, in import_module_and_attr\n    module = importlib.import_module(module_name)\n
            \ File \"/usr/local/lib/python3.13/importlib/__init__.py\", line 88, in
            import_module\n    return _bootstrap._gcd_import(name[level:], package,
            level)\n           ~~~~~~~~~~~~~~~~~~~~~~^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^\n
            \ File \"<frozen importlib._bootstrap>\", line 1404, in _gcd_import\n
            \ File \"<frozen importlib._bootstrap>\", line 1369, in _find_and_load\n
            \ File \"<frozen importlib._bootstrap>\", line 1333, in _find_and_load_unlocked\nModuleNotFoundError:
            No module named 'helo'\n"
          status: DEPLOY_FAILED
      rayClusterName: demo-bv76s
      rayClusterStatus:
        conditions:
        - lastTransitionTime: "2026-12-27T11:10:48Z"
          message: ""
          reason: HeadPodRunningAndReady
          status: "True"
          type: HeadPodReady
        - lastTransitionTime: "2026-12-27T11:10:48Z"
          message: All Ray Pods are ready for the first time
          reason: AllPodRunningAndReadyFirstTime
          status: "True"
          type: RayClusterProvisioned
        - lastTransitionTime: "2026-12-27T11:10:21Z"
          message: ""
          reason: RayClusterSuspended
          status: "False"
          type: RayClusterSuspended
        - lastTransitionTime: "2026-12-27T11:10:21Z"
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
          podIP: 10.99.1.15
          podName: demo-bv76s-head-sp5rr
          serviceIP: 10.99.1.15
          serviceName: demo-bv76s-head-svc
        lastUpdateTime: "2026-12-27T11:10:48Z"
        observedGeneration: 1
        state: ready
        stateTransitionTimes:
          ready: "2026-12-27T11:10:48Z"
kind: List
metadata:
  resourceVersion: ""
