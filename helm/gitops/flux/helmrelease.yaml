# KubeRay's operator with the watcher, for Flux, whose post-renderers are kustomize patches:
# https://fluxcd.io/flux/components/helm/helmreleases/#post-renderers
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: kuberay
  namespace: kuberay
spec:
  interval: 1h
  url: https://ray-project.github.io/kuberay-helm/
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: kuberay-operator
  namespace: kuberay
spec:
  interval: 10m
  chart:
    spec:
      chart: kuberay-operator
      version: 1.7.0
      sourceRef:
        kind: HelmRepository
        name: kuberay
  values:
    logging:
      baseDir: /var/log/kuberay
      fileName: operator.log
      fileEncoder: json
      sizeLimit: ""
  postRenderers:
    - kustomize:
        patches:
          - target: {group: apps, kind: Deployment, name: kuberay-operator}
            # The container of helm/kustomize/sidecar; the values above set the log up.
            patch: |
              - op: test
                path: /spec/template/spec/containers/0/name
                value: kuberay-operator
              - op: add
                path: /spec/template/spec/containers/-
                value:
                  name: kuberay-advisor-sidecar
                  image: registry.example.com/kuberay-advisor:0.1.0
                  imagePullPolicy: IfNotPresent
                  args:
                    - sidecar
                    - --log-file=/var/log/kuberay/operator.log
                    - --operator-metrics=http://127.0.0.1:8080/metrics
                    - --operator-cpu-limit=0.1
                  ports:
                    - name: advisor
                      containerPort: 8090
                      protocol: TCP
                  resources:
                    limits:
                      cpu: 100m
                      memory: 192Mi
                    requests:
                      cpu: 100m
                      memory: 192Mi
                  securityContext:
                    allowPrivilegeEscalation: false
                    capabilities:
                      drop:
                        - ALL
                    readOnlyRootFilesystem: true
                    runAsNonRoot: true
                    seccompProfile:
                      type: RuntimeDefault
                  terminationMessagePath: /dev/termination-log
                  terminationMessagePolicy: FallbackToLogsOnError
                  volumeMounts:
                    - name: kuberay-logs
                      mountPath: /var/log/kuberay
                      readOnly: true
