# Values for KubeRay's own chart (kuberay-operator), with which the operator writes the log that the watcher reads:
#
#     helm list --all-namespaces --filter kuberay-operator
#     helm upgrade kuberay-operator kuberay/kuberay-operator --namespace NAMESPACE --version VERSION --reuse-values \
#       --values helm/kuberay-operator-values.yaml
#
# The first command shows the namespace, and the version behind the chart's name. Without --version Helm takes the newest chart, which
# fails on the values of an older one.
#
# They make the volume kuberay-logs and the argument --log-file-path, or logFile with configuration.enabled.
logging:
  baseDir: /var/log/kuberay
  fileName: operator.log
  # The watcher reads JSON, which is the chart's default from 1.4 on.
  fileEncoder: json
  # Up to 11 files of 500 MB are kept; a limit below that evicts the Pod when it is reached.
  sizeLimit: ""
