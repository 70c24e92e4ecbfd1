# The Application for kustomization.yaml. Set repoURL and path to your copy of this folder.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: kuberay-operator
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example.com/platform.git
    targetRevision: HEAD
    path: kuberay-operator
  destination:
    server: https://kubernetes.default.svc
    namespace: kuberay
  syncPolicy:
    syncOptions:
      - CreateNamespace=true
      # KubeRay's CRDs exceed the 256 KiB of annotations in which a client-side apply stores each object:
      # https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/#server-side-apply
      - ServerSideApply=true
