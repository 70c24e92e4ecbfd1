{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.watcher }}
{{- if and .enabled .podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ "watcher") }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "watcher") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kuberay-advisor.selectorLabels" (list $ "watcher") | nindent 6 }}
{{- end }}
{{- end }}
