# KubeRay's operator with the watcher, for Argo CD: the path of an Application, with this folder's component beside it.
# The Application needs the sync option ServerSideApply=true for KubeRay's CRDs; see application.yaml.
#
# Argo CD lets kustomize read charts with `kustomize.buildOptions: --enable-helm` in its ConfigMap argocd-cm:
# https://argo-cd.readthedocs.io/en/stable/user-guide/kustomize/#kustomizing-helm-charts
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
helmCharts:
  - name: kuberay-operator
    repo: https://ray-project.github.io/kuberay-helm/
    version: 1.7.0
    releaseName: kuberay-operator
    namespace: kuberay
    includeCRDs: true
    valuesInline:
      logging:
        baseDir: /var/log/kuberay
        fileName: operator.log
        fileEncoder: json
        sizeLimit: ""
components:
  # A copy of helm/kustomize/sidecar.
  - sidecar
images:
  - name: kuberay-advisor
    newName: registry.example.com/kuberay-advisor
    newTag: "0.1.0"
